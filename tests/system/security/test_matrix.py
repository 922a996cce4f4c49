"""Each kind of certificate may make exactly the requests that docs/security.md allows.

Each tries every request, on its own object and on that of another. Each refusal leaves a line with
its author.
"""
from pathlib import Path

import pytest

from lib.holder import Holder, addresses, start_one_shard
from lib.lab import run

DOCUMENT = Path(__file__).resolve().parents[3] / "docs/security.md"


@pytest.mark.sanitized()
@pytest.mark.seconds(15)
def test_each_certificate_may_do_what_the_document_says(cluster, lab):
    bj1, _, _ = start_one_shard(cluster, "anna")
    mx1 = Holder.host(cluster, "mx1", "store1")
    viewer, operator, admin = (Holder.operator(cluster, role, role)
                               for role in ("viewer", "operator", "admin"))
    print(run(lab.build / "rights_matrix", addresses(bj1), admin.ca, admin.certificate.parent,
              DOCUMENT).stdout)

    # A snapshot of the whole state has a protocol of its own.
    for holder in (mx1, viewer, operator):
        holder.is_refused(f"snapshot save {lab.dir}/snapshot")
        assert not (lab.dir / "snapshot").exists()
    admin.ctl(f"snapshot save {lab.dir}/snapshot")
