"""Each kind of certificate may make exactly the requests that docs/security.md allows.

Each tries every request, on its own object and on that of another. Each refusal leaves a line with
its author.
"""

import pytest


@pytest.mark.seconds(15)
def test_each_certificate_may_do_what_the_document_says(run):
    run("matrix.sh")
