"""Both hosts have synced the file and its directory before the client gets its 250.

strace slows the syncs of one host at a time. A feed that did not wait for them would answer early.
"""
import re
import time

import pytest

from lib import shadows
from lib.lab import Process
from lib.shadows import REMOTE
from lib.wait import eventually

pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


def syncs_of(name, directory):
    """Returns the ends of the sync of the file, and of that of its directory after the rename."""
    for file in directory.glob("calls.*"):  # one for each thread
        if found := re.search(
                rf"^(\S+) fdatasync\(\d+<.*/shadows/{name}\.new>\) += 0.* <(\S+)>\n"
                rf'.*renameat2?\(.*"{name}".*\) += 0.*\n'
                r"(\S+) fsync\(\d+<.*/shadows>\) += 0.* <(\S+)>$", file.read_text(), re.MULTILINE):
            return float(found[1]) + float(found[2]), float(found[3]) + float(found[4])
    return None


@pytest.mark.seconds(35)
def test_the_250_waits_for_both_disks(sites, beijing, shanghai, lab, ledger, full):
    outside = shadows.start(sites, ledger, full)
    for slow, side in ((beijing, "own"), (shanghai, "partner")):
        strace, directory = Process(lab, f"strace-{side}"), lab.dir / side
        directory.mkdir()
        strace.spawn("strace", "-ff", "-ttt", "-T", "-y", "-o", directory / "calls",
                     "-e", "trace=fsync,fdatasync,renameat,renameat2",
                     "-e", "inject=fsync,fdatasync:delay_enter=300ms", "-p", slow.feed.pid)
        eventually(lambda: "attached" in strace.log())
        outside.gets_mail(REMOTE, at=beijing)
        answered = time.time()
        id = eventually(lambda: re.findall(r"(\w+): message-id=", beijing.postfix.log())
                        [side == "partner"])
        assert max(eventually(lambda: syncs_of(f"{side}.{id}", directory), seconds=10)) < answered
        strace.stop()
