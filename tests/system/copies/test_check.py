"""`clusterctl doctor stores` finds what a copy would lose, before anything is copied."""
import pytest

from lib.cluster import EXIT_YELLOW, THREE_NODES
from lib.dovecot import with_attributes
from lib.wait import eventually

ANNA, ONLY_HOME, ONLY_COPY, LATE = (f"{name}@beijing.test"
                                    for name in ("anna", "only-home", "only-copy", "late"))


def with_quota(size, plugins=""):
    return lambda dovecot: {"2.3": f"""
mail_plugins = quota {plugins}
plugin {{
  quota = count:User quota
  quota_vsizes = yes
  quota_rule = *:storage={size}
}}""", "2.4": f"""
mail_plugins {{
  quota = yes
}}
quota "User quota" {{
  quota_storage_size = {size}
}}"""}[dovecot.version]


def with_sieve(dovecot):
    return {"2.3": "protocol lmtp {\n  mail_plugins = sieve\n}",
            "2.4": "protocol lmtp {\n  mail_plugins {\n    sieve = yes\n  }\n}"}[dovecot.version]


@pytest.mark.seconds(20)
def test_two_mail_hosts_pass_the_check_only_when_they_are_alike(sites, beijing, shanghai, cluster):
    def findings():
        return sorted(message["object"] for message in cluster.answer("doctor stores")["messages"])

    home, copy = beijing.dovecot, shanghai.dovecot
    copy.version = home.version
    only_at_home = [with_attributes, with_quota("2G", plugins="acl"), with_sieve]
    home.config += only_at_home
    copy.config += [with_quota("1G")]
    home.users, copy.users = [ONLY_HOME], [ONLY_COPY]
    for site in sites:
        del site.feed.settings["copy.listen"]
    copy.before_start = lambda: None
    sites.start(ANNA, format="maildir", paired=False, nodes=THREE_NODES)
    home.deliver(ONLY_HOME)
    eventually(findings, equals=["acl", "metadata", "quota", "retention", "sieve", "users"])
    eventually(lambda: f"copied: {ONLY_HOME}" in cluster.screen("doctor stores", code=EXIT_YELLOW))

    home.stop()
    home.config = [part for part in home.config if part not in only_at_home] + [with_quota("1G")]
    home.start(ONLY_COPY)
    copy.add_user(ONLY_HOME)
    # Our file counts only when Dovecot has read it.
    (copy.dir / "conf.d").mkdir()
    (copy.dir / "conf.d/ours.conf").write_text(shanghai.feed.configure("--print"))
    eventually(findings, equals=["retention"])
    copy.adm("reload")
    eventually(findings, equals=["probe"])  # --print makes no directory for kept mail
    copy.kept.mkdir(0o711)
    (copy.kept / ".mailquorum").touch()
    eventually(findings, equals=[])
    eventually(lambda: cluster.ctl("doctor stores"))

    # The list of users has a name before Dovecot knows it.
    home.add_user(LATE)
    with copy.users_file.open("a") as names:
        names.write(f"{LATE}\n")
    eventually(findings, equals=["users"])
    eventually(lambda: cluster.ctl("doctor stores", code=EXIT_YELLOW))
    copy.add_user(LATE)
    eventually(findings, equals=[])
    eventually(lambda: cluster.ctl("doctor stores"))
