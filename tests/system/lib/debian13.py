"""Dovecot 2.4 on Debian 12: its programs run with the /usr of Debian 13, in a mount namespace.

The first use unpacks the packages from this machine's mirror into build/, which takes about 15 s
and needs root.
"""
import fcntl
import shutil
import subprocess
from pathlib import Path

DIR = Path(__file__).resolve().parents[3] / "build/debian13"
PACKAGES = ("dovecot-imapd,dovecot-pop3d,dovecot-lmtpd,dovecot-sieve,dovecot-managesieved,"
            "dovecot-submissiond,dovecot-sqlite,dovecot-ldap")
PROGRAMS = ("/usr/sbin/dovecot", "/usr/bin/doveadm")
WRAPPER = """#!/bin/sh
exec unshare -m sh -c 'mount --bind {usr} /usr && exec {program} "$@"' - "$@"
"""


def dovecot_programs():
    """Returns a directory with dovecot and doveadm."""
    DIR.mkdir(parents=True, exist_ok=True)
    with (DIR / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests run side by side
        if not (DIR / "bin").exists():
            _unpack()
    return DIR / "bin"


def _unpack():
    root, wrappers = DIR / "root", DIR / "root/wrappers"
    shutil.rmtree(root, ignore_errors=True)
    mirror = subprocess.check_output(
        ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages",
         "Codename: bookworm"], text=True).split()[0]
    subprocess.run(["mmdebstrap", "--quiet", "--variant=extract", f"--include={PACKAGES}",
                    "trixie", root, f"deb {mirror} trixie main"], check=True)
    wrappers.mkdir()
    for program in PROGRAMS:
        wrapper = wrappers / Path(program).name
        wrapper.write_text(WRAPPER.format(usr=root / "usr", program=program))
        wrapper.chmod(0o755)
    wrappers.rename(DIR / "bin")  # the last step, so that a half-done run starts again
