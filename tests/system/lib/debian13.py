"""Dovecot 2.4 and Postfix 3.10 on Debian 12: they run with the /usr of 13, in a mount namespace.

The first use unpacks the packages from this machine's mirror into build/, which takes about 15 s
and needs root.
"""
import fcntl
import hashlib
import shutil
import subprocess
from pathlib import Path

DIR = Path(__file__).resolve().parents[3] / "build/debian13"
PACKAGES = ("dovecot-imapd,dovecot-pop3d,dovecot-lmtpd,dovecot-sieve,dovecot-managesieved,"
            "dovecot-submissiond,dovecot-sqlite,dovecot-ldap,postfix,postfix-sqlite,"
            "dash,coreutils")  # for the commands in /etc/aliases
PROGRAMS = ("/usr/sbin/dovecot", "/usr/bin/doveadm", "/usr/bin/doveconf",
            "/usr/lib/postfix/sbin/master")
WRAPPER = Path(__file__).with_suffix(".c")
STAMP = hashlib.sha256(repr((PACKAGES, PROGRAMS, WRAPPER.read_text())).encode()).hexdigest()


def programs():
    """Returns a directory with the PROGRAMS."""
    DIR.mkdir(parents=True, exist_ok=True)
    with (DIR / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests run side by side
        if not (DIR / "bin" / STAMP).exists():
            _unpack()
    return DIR / "bin"


def unprivileged(lab, program):
    """Returns a wrapper for a user who can neither mount nor enter build/. It needs programs()."""
    usr, wrapper = lab.dir / "debian13", lab.dir / Path(program).name
    if not usr.exists():
        usr.mkdir()
        subprocess.run(["mount", "--bind", "-o", "ro", DIR / "root/usr", usr], check=True)
        lab.cleanups.append(lambda: subprocess.run(["umount", "-l", usr], check=True))
    loader = next(usr.glob("lib/*/ld-linux*"))
    wrapper.write_text(f'#!/bin/sh\nexec {loader} --library-path {loader.parent}:{usr}/lib/postfix '
                       f'{usr}/{program} "$@"\n')
    wrapper.chmod(0o755)
    return wrapper


def _unpack():
    root, wrappers = DIR / "root", DIR / "root/wrappers"
    shutil.rmtree(DIR / "bin", ignore_errors=True)
    shutil.rmtree(root, ignore_errors=True)
    mirror = subprocess.check_output(
        ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages",
         "Codename: bookworm"], text=True).split()[0]
    subprocess.run(["mmdebstrap", "--quiet", "--variant=extract", f"--include={PACKAGES}",
                    "trixie", root, f"deb {mirror} trixie main"], check=True)
    wrappers.mkdir()
    for program in PROGRAMS:
        subprocess.run(["gcc", "-static", "-D_GNU_SOURCE", f'-DUSR="{root}/usr"',
                        f'-DPROGRAM="{program}"', WRAPPER, "-o", wrappers / Path(program).name],
                       check=True)
    (wrappers / STAMP).touch()
    wrappers.rename(DIR / "bin")  # the last step, so that a half-done run starts again
