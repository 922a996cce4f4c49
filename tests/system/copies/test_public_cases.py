"""Settings from public reports: each one is copied well, or refused before pairing.

The small size gives all cases to one pair of sites at once. The full size also tries each alone.
"""
import pytest

from lib.cluster import THREE_NODES
from lib.dovecot import OWNER
from lib.wait import eventually

ANNA = "anna@beijing.test"


def by_version(for_2_3, for_2_4):
    return lambda dovecot: {"2.3": for_2_3, "2.4": for_2_4}[dovecot.version]


def plugin(name, dovecot):
    return by_version(f"mail_plugins = $mail_plugins {name}\n",
                      f"mail_plugins {{\n  {name} = yes\n}}\n")(dovecot)


def together_and_alone(cases):
    alone = [pytest.param([name], id=name, marks=pytest.mark.full_only) for name in cases]
    return pytest.mark.parametrize("names", [pytest.param(list(cases), id="all"), *alone])


# ---- cases that must work

def with_virtual_folder(dovecot):
    folder = dovecot.make_directory(dovecot.make_directory(dovecot.dir / "virtual") / "All")
    (folder / "dovecot-virtual").write_text("*\n  all\n")
    place = by_version(f"location = virtual:{folder.parent}:INDEX=~/virtual",
                       f"mail_driver = virtual\n  mail_path = {folder.parent}\n"
                       "  mail_index_path = ~/virtual")(dovecot)
    return plugin("virtual", dovecot) + f"""
namespace virtual {{
  prefix = Virtual/
  separator = /
  {place}
}}"""


def with_lazy_expunge(dovecot):
    return plugin("lazy_expunge", dovecot) + by_version(
        "plugin {\n  lazy_expunge = EXPUNGED\n}", "lazy_expunge_mailbox = EXPUNGED")(dovecot)


def with_doveadm_as_vmail(dovecot):
    """Dovecot 2.4 cannot start such a doveadm-server unless that may read the configuration."""
    user = f"user = {OWNER.pw_name}"
    return f"service doveadm {{\n  {user}\n}}\n" + by_version(
        "", f"service config {{\n  unix_listener config {{\n    {user}\n  }}\n}}")(dovecot)


WORK = {
    "doveadm-as-vmail": with_doveadm_as_vmail,
    "virtual": with_virtual_folder,
    "lazy-expunge": with_lazy_expunge,
}


@together_and_alone(WORK)
@pytest.mark.seconds(20)
def test_mail_and_deletions_are_copied(sites, beijing, shanghai, cluster, ledger, names):
    def stored(site):
        """Reads no virtual folder, whose messages would count twice."""
        return [row for pattern in ("INBOX", "EXPUNGE*")
                for row in site.dovecot.fetch(ANNA, "mailbox uid guid", f"mailbox {pattern}")]

    for site in sites:
        site.dovecot.config += [WORK[name] for name in names]
    sites.start(ANNA, format=beijing.dovecot.format, paired=False, nodes=THREE_NODES)
    anna = ledger.client(ANNA)
    ids = anna.gets_mail_by_lmtp(at=beijing, count=6)
    eventually(lambda: cluster.ctl("copy check"))
    sites.pair()
    eventually(lambda: stored(shanghai), equals=stored(beijing))

    anna.deletes(ids[:3], at=beijing)
    assert len(stored(beijing)) == (6 if "lazy-expunge" in names else 3)
    eventually(lambda: stored(shanghai), equals=stored(beijing))
    eventually(cluster.says_all_mail_is_twice)


# ---- cases that must be refused; only Beijing has the setting

REFUSED = {
    "pop3-format": ("pop3_uidl_format", by_version("pop3_uidl_format = %v.%u",
                                                   "pop3_uidl_format = %{uidvalidity}.%{uid}")),
    "mbox-drafts": ("mbox", by_version("mail_location = mbox:~/mail", "mail_driver = mbox")),
}


@together_and_alone(REFUSED)
@pytest.mark.seconds(12)
def test_the_pair_is_refused(sites, beijing, cluster, names):
    def findings():
        return sorted(message["object"] for message in cluster.answer("copy check")["messages"])

    beijing.dovecot.config += [REFUSED[name][1] for name in names]
    sites.start(ANNA, format="mdbox", paired=False, nodes=THREE_NODES)
    eventually(findings, equals=sorted(REFUSED[name][0] for name in names))
    eventually(lambda: "this would be refused" in
               cluster.screen("copy pair --confirm beijing --reason test"))
