"""Names that could deceive do so in no screen, format, log or manual page.

Users, senders and mail hosts have about 40 such names: formulas, escape sequences, direction marks,
forged fields and shell commands.
"""

import pytest


@pytest.mark.root
@pytest.mark.seconds(60)
def test_no_name_deceives(run):
    run("evil_names.sh")
