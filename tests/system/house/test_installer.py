"""The installer brings all packages to fresh Debian 12 and 13, and starts none. Needs Docker.

The configuration of apt and the machine's policy-rc.d are as before, also after TERM and KILL in
the middle. If another mail server is installed, the installer stops before it changes anything.
"""
import re
import time

import pytest

from lib.containers import Fresh
from lib.wait import eventually

pytestmark = [pytest.mark.container, pytest.mark.seconds(100)]
POLICY = "/usr/sbin/policy-rc.d"
OWN_POLICY = "#!/bin/sh\n# mine\nexit 0\n"
SERVERS = "dovecot|master|exim4|anvil|slapd|haproxy|opendkim"
EXIT_OTHER_SERVER = 3


class Debian(Fresh):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.remember_apt()

    def installer(self, what, code=0, before=""):
        __tracebackhide__ = True
        return self.sh(f"{before} tools/install-deps.sh {what}", code=code)

    def install(self, packages):
        self.sh("apt-get update -qq; DEBIAN_FRONTEND=noninteractive "
                f"apt-get install -y -qq --no-install-recommends {packages} || true")

    def version(self, package):
        return self.sh(f"dpkg-query -W -f '${{Version}}' {package} 2>/dev/null || true").strip()

    def servers(self):
        return re.findall(f"(?m)^(?:{SERVERS})$", self.sh("cat /proc/[0-9]*/comm", code=None))

    def remember_apt(self):
        self.sh("rm -rf /srv/apt; cp -a /etc/apt /srv/apt")

    def apt_is_unchanged(self):
        self.sh("diff -r /srv/apt /etc/apt")
        return "backports" not in self.sh("ls /var/lib/apt/lists")


@pytest.fixture
def debian(request, lab, run, image_tag):
    return Debian(lab, run, getattr(request, "param", 12))


@pytest.mark.seconds(200)
@pytest.mark.parametrize("debian", (12, 13), indirect=True)
def test_it_brings_everything_and_starts_nothing(debian, full):
    debian.write("/usr/sbin/mine", OWN_POLICY)
    debian.sh(f"ln -s mine {POLICY}")
    debian.installer("all")
    assert debian.version("libraft-dev").startswith("0.22.")
    assert "bpo" not in debian.version("dovecot-core") + debian.version("postfix")
    assert debian.servers() == [] and debian.apt_is_unchanged()
    assert debian.sh(f"readlink {POLICY}") == "mine\n"
    debian.sh("test ! -e /etc/postfix/main.cf")
    assert not re.search("(?m)^S..(dovecot|postfix|slapd|haproxy)", debian.sh("ls /etc/rc[2-5].d"))
    assert "enabled" not in debian.sh("systemctl is-enabled dovecot postfix slapd haproxy",
                                      code=None).split()

    began = time.monotonic()
    debian.installer("all", before="setpriv --reuid nobody")
    assert time.monotonic() - began <= 3 or not full
    debian.sh("cmake --preset gcc")


def test_apt_alone_would_start_dovecot(debian):
    debian.write(POLICY, OWN_POLICY)
    debian.install("dovecot-imapd")
    eventually(debian.servers)


def test_another_mail_server_stops_the_demo_but_not_the_build(debian):
    debian.install("exim4-daemon-light")
    assert "exim4-daemon-light" in debian.installer("demo", code=EXIT_OTHER_SERVER)
    assert debian.version("postfix") == debian.version("dovecot-core") == ""
    debian.installer("build")
    assert debian.version("libraft-dev").startswith("0.22.")
    assert debian.version("exim4-daemon-light")


def test_another_imap_server_stops_the_demo(debian):
    debian.install("courier-imap postfix")
    assert debian.version("courier-imap")
    assert "courier-imap" in debian.installer("demo", code=EXIT_OTHER_SERVER)


def test_it_reads_a_sources_file_with_its_key(debian):
    lists = debian.sh("cat /etc/apt/sources.list.d/*.list")
    debian.sh("rm -rf /etc/apt/sources.list.d/*.list /etc/apt/trusted.gpg.d/*")
    debian.write("/etc/apt/sources.list.d/debian.sources", "".join(
        f"Types: deb\nURIs: {mirror}\nSuites: {suite}\nComponents: main\n"
        "Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg\n\n"
        for mirror, suite in re.findall(r"(?m)^deb (?:\[.*?\] )?(\S+) (\S+)", lists)))
    debian.remember_apt()
    debian.installer("build")
    assert debian.version("libraft-dev").startswith("0.22.") and debian.apt_is_unchanged()


def test_the_policy_of_the_machine_returns_after_term_and_kill(debian):
    def interrupt(signal):
        debian.sh(f"""setsid tools/install-deps.sh build & pid=$!
            until grep -qs mailquorum {POLICY}; do kill -0 $pid; sleep 0.05; done
            kill -{signal} -- -$pid; wait $pid || true; dpkg --configure -a || true""")

    debian.write(POLICY, OWN_POLICY)
    interrupt("TERM")
    assert debian.sh(f"cat {POLICY}") == OWN_POLICY
    interrupt("KILL")
    debian.installer("build")
    assert debian.sh(f"cat {POLICY}") == OWN_POLICY and debian.apt_is_unchanged()


def test_a_mirror_without_backports_gets_an_explanation(debian):
    debian.sh("apt-get update -qq")
    debian.write("/usr/local/bin/apt-get", """#!/bin/sh
        case "$*" in *sourceparts=*--error-on=any*) exit 100 ;; esac
        exec /usr/bin/apt-get "$@"
        """)
    assert "no usable bookworm-backports" in debian.installer("build", code=1)
    assert debian.version("libraft-dev") == "" and debian.apt_is_unchanged()
    debian.sh(f"test ! -e {POLICY}")
