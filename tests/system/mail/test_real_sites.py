"""Mail hosts as administrators have them: the record is true, and no mail store changes.

Each test starts a Dovecot as a real site has it, fills it, starts a feed, and says what the node
must hold. At its end the store must be as it was when the feed came. The small size has four of
the tests. The full size runs all of them, also with the Dovecot and the Postfix of Debian 13. In
.ci/run those take turns.
"""
import os
import re
import shutil
import threading
import time
from pathlib import Path

import pytest

from lib.dovecot import OWNER, passwd_file
from lib.lab import run
from lib.real_site import ANNA, RealSite, with_own_files
from lib.wait import eventually

pytestmark = [pytest.mark.root, pytest.mark.seconds(12, full=8)]
in_turn = pytest.mark.in_turn
only_own = pytest.mark.parametrize("site", ["own"], indirect=True)
BO = "bo"
MESSAGE = "Subject: x\r\n\r\nx\r\n"


@pytest.fixture(params=["own", pytest.param("debian13", marks=in_turn)])
def site(request, cluster):
    site = RealSite(cluster, newest=request.param == "debian13")
    failed_before = request.session.testsfailed
    yield site
    if request.session.testsfailed == failed_before:
        if site.feed.is_running():
            site.feed.stop()
        assert site.changes() == [], "The store has changed while the feed ran."


def plugins(site, *names):
    return site.either(f"mail_plugins = {' '.join(names)}",
                       "mail_plugins {\n" + "".join(f"  {name} = yes\n" for name in names) + "}")


def block(head, *lines):
    return "\n".join([f"{head} {{", *lines, "}"])


def acl(site):
    return plugins(site, "acl"), site.either(block("plugin", "acl = vfile"), "acl_driver = vfile")


def layout_fs(site):
    return site.either("mail_location = maildir:~/Maildir:LAYOUT=fs", "mailbox_list_layout = fs")


def without_domains(site):
    return "auth_username_format = " + site.either("%Ln", "%{user | username | lower}")


def is_recorded(site, mail):
    """The feed starts, records this mail, and has no problem with it."""
    __tracebackhide__ = True
    site.start_feed()
    site.holds(mail)
    site.has_no_problem()


def deletion_is_recorded(site, mail, folder):
    site.start_feed()
    site.holds(mail)
    site.adm(f"mailbox delete -u {ANNA} {folder}")
    site.accept_changes()
    site.holds({name: count for name, count in mail.items() if name != folder})
    site.has_no_problem()


# ---- where and how the mail is stored

@in_turn
def test_a_plain_maildir_is_recorded(site):
    site.start()
    site.save({"INBOX": 3}, flags=r"\Seen")
    site.save({"Sent": 2})
    site.save({"Work/2026 & later": 1}, flags=r"\Flagged Important")
    is_recorded(site, {"INBOX": 3, "Sent": 2, "Work/2026 & later": 1})


@in_turn
def test_maildirs_may_lie_inside_one_another(site):
    site.start(layout_fs(site))
    site.save(mail := {"INBOX": 1, "Work/v1.2": 2})
    is_recorded(site, mail)


@in_turn
def test_names_that_are_only_in_an_index_may_have_any_character(site):
    odd = 'Work/v1.2 ~ 50% "new"'
    site.start(site.either("mail_location = sdbox:~/sdbox:LAYOUT=index",
                           "mail_driver = sdbox\nmail_path = ~/sdbox\nmailbox_list_layout = index"))
    site.save({"INBOX": 2, "Größe/日本": 1})
    site.save({odd: 3}, flags=r"\Flagged")
    site.start_feed()
    site.holds({"INBOX": 2, odd: 3, "Größe/日本": 1})
    site.adm(f"mailbox rename -u {ANNA} Größe/日本 Work/Japan")
    site.accept_changes()
    site.holds({"INBOX": 2, odd: 3, "Work/Japan": 1})
    site.has_no_problem()


@in_turn
def test_folders_that_a_lost_layout_hides_are_held(site):
    """An upgrade drops :LAYOUT=fs from the configuration."""
    def configure(old, new):
        site.edit_config(old, new)
        site.adm("reload")  # Dovecot 2.4 gives its programs the settings that it has loaded

    cluster, layout = site.cluster, layout_fs(site)
    site.feed.settings["dovecot.mass_deletions"] = "hold"
    site.start(layout)
    site.save(mail := {"INBOX": 3, "Sent": 2, "Work/2026": 4})
    site.start_feed()
    site.holds(mail)

    configure(layout, "# lost")
    site.says("HELD.* 6 messages in 2 mailboxes")
    assert site.folders() == mail
    held = cluster.ask(f"held list {ANNA}")["held"]
    assert sorted(row["mailbox"] for row in held if row["whole"]) == ["Sent", "Work/2026"]
    lost = cluster.ask("report lost-site beijing")["mailboxes"]
    assert [len(box["messages"]) for box in lost] == [3]

    configure("# lost", layout)
    site.holds(mail)
    site.says_not("HELD")

    configure(layout, "# lost")
    site.says("HELD.* 6 messages in 2 mailboxes")
    cluster.ctl(f"held release {ANNA} --confirm {ANNA} --reason test")
    site.counts({"INBOX": 3})
    site.says_not("HELD")


@in_turn
def test_other_files_may_lie_beside_mbox_files(site):
    site.start(site.either("mail_location = mbox:~/mail:INBOX=~/inbox",
                           "mail_driver = mbox\nmail_path = ~/mail\nmail_inbox_path = ~/inbox"))
    site.save(mail := {"INBOX": 2, "Work": 2, "Old": 1})
    (site.home / "mail/notes.txt").write_text("milk, bread\n")
    (site.home / "mail/backup.tgz").write_bytes(site.lab.random.randbytes(3000))
    site.chown_home()
    deletion_is_recorded(site, mail, "Old")


@in_turn
def test_an_mdbox_may_be_compressed_on_two_volumes_and_not_purged(site):
    site.start(plugins(site, site.either("zlib", "mail_compress")), site.either(
        "mail_location = mdbox:~/mdbox:ALT=~/alt\n" + block("plugin", "zlib_save = gz"),
        "mail_driver = mdbox\nmail_path = ~/mdbox\nmail_alt_path = ~/alt\n"
        "mail_compress_write_method = gz"))
    site.save({"INBOX": 3}, flags=r"\Seen")
    site.save({"Old/2019": 4})
    site.adm(f"altmove -u {ANNA} mailbox Old/2019 all")
    site.adm(f"expunge -u {ANNA} mailbox INBOX uid 2")
    is_recorded(site, {"INBOX": 2, "Old/2019": 4})


@in_turn
@only_own
@pytest.mark.dovecot23
def test_encrypted_mail_is_recorded_without_its_private_key(site):
    private = run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout").stdout
    public = site.lab.dir / "public.pem"
    public.write_text(run("openssl", "pkey", "-pubout", input=private).stdout)
    site.start(plugins(site, "mail_crypt"), block(
        "plugin", f"mail_crypt_global_public_key = <{public}", "mail_crypt_save_version = 2"))
    site.save(mail := {"INBOX": 3, "Sent": 2})
    run("grep", "-r", "Subject: INBOX", site.home, code=1)
    is_recorded(site, mail)


@in_turn
def test_indexes_and_control_files_may_lie_on_another_volume(site):
    fast = site.dovecot.homes
    site.start(site.either(
        f"mail_location = maildir:~/Maildir:INDEX={fast}/index/%u:CONTROL={fast}/control/%u",
        f"mail_index_path = {fast}/index/%{{user}}\nmail_control_path = {fast}/control/%{{user}}"))
    site.save({"INBOX": 3})
    site.save({"Sent": 2}, flags=r"\Seen")
    is_recorded(site, {"INBOX": 3, "Sent": 2})


@in_turn
def test_the_record_stays_while_indexes_are_only_in_memory(site):
    """Dovecot keeps them there when their volume is full."""
    in_memory = site.either("mail_location = maildir:~/Maildir:INDEX=MEMORY",
                            "mail_index_path = MEMORY")
    site.start("# on disk")
    site.save(mail := {"INBOX": 3, "Sent": 2})
    site.start_feed()
    site.holds(mail)
    site.edit_config("# on disk", in_memory)
    site.save({"INBOX": 2})
    site.accept_changes()
    site.says("indexes of [12] mailbox(es)? in memory only")
    assert site.folders() == mail
    site.edit_config(in_memory, "# on disk")
    site.says_not("in memory only")
    site.holds({"INBOX": 5, "Sent": 2})


@in_turn
def test_a_maildir_and_the_folder_of_a_colleague_may_be_symlinks(site):
    site.start(users=(ANNA, BO))
    site.save({"INBOX": 2})
    site.save({"INBOX": 1, "Projects": 3}, user=BO)
    site.maildir.symlink_to(site.maildir.rename(site.dovecot.homes / "volume"))
    (site.maildir / ".Projects").symlink_to(site.dovecot.home(BO) / "Maildir/.Projects")
    site.start_feed()
    site.holds({"INBOX": 2, "Projects": 3})
    site.holds({"INBOX": 1, "Projects": 3}, user=BO)
    site.has_no_problem()


@in_turn
def test_the_user_database_may_give_each_user_another_format(site):
    users = (ANNA, "old", "new")
    site.dovecot.set_userdb_fields("old", site.either(
        "userdb_mail=mbox:~/mail:INBOX=~/inbox",
        "userdb_mail_driver=mbox userdb_mail_path=~/mail userdb_mail_inbox_path=~/inbox"))
    site.dovecot.set_userdb_fields("new", site.either(
        "userdb_mail=sdbox:~/sdbox", "userdb_mail_driver=sdbox userdb_mail_path=~/sdbox"))
    site.start(users=users)
    for user in users:
        site.save({"INBOX": 2}, user=user)
        site.save({"Work": 3}, flags=r"\Seen", user=user)
    assert (site.dovecot.home("old") / "inbox").is_file()
    assert (site.dovecot.home("new") / "sdbox").is_dir()
    site.start_feed()
    for user in users:
        site.holds({"INBOX": 2, "Work": 3}, user=user)
    site.has_no_problem()


# ---- namespaces

def test_all_folders_may_lie_below_the_inbox(site):
    """Cyrus and Courier had them there."""
    site.separator = "."
    site.start(block("namespace inbox", "prefix = INBOX.", "separator = ."))
    site.save({"INBOX": 1, "INBOX.Work": 2})
    site.save({"INBOX.Work.2026": 1}, flags=r"\Flagged")
    site.adm(f"mailbox subscribe -u {ANNA} INBOX.Work")
    is_recorded(site, {"INBOX": 1, "INBOX/Work": 2, "INBOX/Work/2026": 1})


@in_turn
def test_the_record_has_a_slash_where_the_separator_is_a_dot(site):
    site.separator = "."
    site.start(block("namespace inbox", "separator = ."))
    site.save({"INBOX": 1, "Work.2026": 2})
    is_recorded(site, {"INBOX": 1, "Work/2026": 2})


@in_turn
def test_an_alias_for_an_old_prefix_adds_no_folders(site):
    site.start(block("namespace old", "prefix = INBOX/", "separator = /",
                     site.either("location = maildir:~/Maildir", "mail_path = ~/Maildir"),
                     "hidden = yes", "list = no", "alias_for ="))
    site.save(mail := {"INBOX": 1, "Sent": 2})
    is_recorded(site, mail)


@in_turn
def test_a_second_personal_namespace_is_recorded(site):
    site.start(block("namespace archive", "prefix = Archive/", "separator = /",
                     site.either("location = maildir:~/archive", "mail_path = ~/archive")))
    site.save({"INBOX": 1, "Sent": 1})
    site.save({"Archive/2025": 2}, flags=r"\Seen")
    is_recorded(site, {"INBOX": 1, "Sent": 1, "Archive/2025": 2})


@in_turn
@only_own
@pytest.mark.dovecot23
def test_status_names_an_unlisted_namespace_with_mail_of_its_own(site):
    hidden = block("namespace hidden", "prefix = Hidden/", "separator = /", "list = no",
                   "location = maildir:~/hidden")
    site.start(hidden, block("namespace compat", "prefix = INBOX/", "separator = /", "list = no",
                             "hidden = yes"))
    site.save(mail := {"INBOX": 1, "Hidden/Old": 2})
    site.start_feed()
    site.holds({"INBOX": 1})
    site.says("MQ-FEED-NAMESPACE: .*Hidden/")
    site.says_not("INBOX/")
    site.edit_config(hidden, hidden.replace("list = no", "list = children"))
    site.adm("reload")
    site.says_not("MQ-FEED-NAMESPACE")
    site.counts(mail)


@in_turn
def test_public_folders_belong_to_no_user(site):
    public = site.dovecot.make_directory(site.dovecot.dir / "public")
    site.start(block(
        "namespace public", "type = public", "prefix = Public/", "separator = /",
        "subscriptions = no", site.either(
            f"location = maildir:{public}:INDEXPVT=~/public",
            f"mail_driver = maildir\nmail_path = {public}\nmail_index_private_path = ~/public")),
        users=(ANNA, BO))
    site.save({"INBOX": 2, "Public/News": 3})
    site.save({"INBOX": 1}, user=BO)
    site.start_feed()
    for _ in range(2):
        site.counts({"INBOX": 2})
        site.counts({"INBOX": 1}, user=BO)
        site.has_no_problem()


@in_turn
def test_a_shared_folder_is_recorded_only_with_its_owner(site):
    shares = site.dovecot.make_directory(site.dovecot.dir / "shares") / "dict"
    site.start(*acl(site), site.either(
        block("plugin", f"acl_shared_dict = file:{shares}"),
        block("acl_sharing_map", block("dict file", f"path = {shares}"))
    ), block(
        "namespace shared", "type = shared", "separator = /", "subscriptions = no",
        "list = children", site.either(
            "prefix = Shared/%%u/\nlocation = maildir:%%h/Maildir:INDEXPVT=~/shared/%%u",
            "prefix = Shared/$user/\nmail_path = %{owner_home}/Maildir\n"
            "mail_index_private_path = ~/shared/%{owner_user}")), users=(ANNA, BO))
    site.save(mail := {"INBOX": 1, "Team": 3})
    site.save({"INBOX": 2}, user=BO)
    site.adm(f"acl set -u {ANNA} Team user={BO} lookup read")
    assert f"Shared/{ANNA}/Team" in site.adm(f"mailbox list -u {BO} * *").splitlines()
    site.start_feed()
    site.holds(mail)
    site.counts({"INBOX": 2}, user=BO)
    site.has_no_problem()
    assert site.folders(BO) == {"INBOX": 2}


@in_turn
def test_virtual_folders_add_no_messages(site):
    site.start(plugins(site, "virtual"), block(
        "namespace virtual", "prefix = Virtual/", "separator = /", site.either(
            "location = virtual:~/virtual", "mail_driver = virtual\nmail_path = ~/virtual")))
    site.save(mail := {"INBOX": 2, "Sent": 1})
    (site.home / "virtual/All").mkdir(parents=True)
    (site.home / "virtual/All/dovecot-virtual").write_text("INBOX\nSent\n  all\n")
    site.chown_home()
    assert site.dovecot.number(ANNA, "messages", "Virtual/All") == 3
    site.start_feed()
    site.counts(mail)
    site.has_no_problem()
    assert site.folders() == mail


# ---- names of folders, and keywords

@in_turn
def test_names_may_be_long_or_have_special_characters(site):
    names = ["INBOX", "50% off", "a*b", 'a"b', r"a\b", "it's", "R&D", "#1", "(old)", "{1}", "x~",
             " blank", "x" * 200, "Lists/" + "x" * 200, "inbox2"]
    site.start()
    site.save(mail := {name: n % 3 + 1 for n, name in enumerate(names)})
    is_recorded(site, mail)


@in_turn
def test_names_in_a_maildir_may_have_escaped_dots(site):
    site.start(site.either(plugins(site, "listescape"), r'mailbox_list_storage_escape_char = "\\"'))
    site.save(mail := {"INBOX": 1, "example.org/v1.2": 2})
    is_recorded(site, mail)


@in_turn
def test_a_composed_name_and_that_of_a_mac_stay_apart(site):
    site.start()
    site.save({"INBOX": 1, "Caf\u00e9": 2})
    site.copy_folder("Caf&AOk-", "Cafe&AwE-")
    is_recorded(site, {"INBOX": 1, "Caf\u00e9": 2, "Cafe\u0301": 2})


@in_turn
def test_names_on_the_disk_may_be_utf8_or_latin1(site):
    site.start()
    site.save({"INBOX": 1, "Plain": 2, "Entwürfe": 1})
    site.copy_folder("Plain", "Entwürfe", os.fsdecode(b"Gr\xfc\xdfe"), "R&D", "a&b-c")
    # The first look has renamed some of them. No client can open a folder that Dovecot cannot open.
    mail = {box["mailbox"]: int(box["messages"]) for box in site.listed()}
    assert len(mail) >= 4
    is_recorded(site, mail)


@in_turn
@pytest.mark.parametrize("utf7", ["&AAk-", "&AAo-"], ids=["tab", "newline"])
def test_a_control_character_in_a_name_becomes_a_question_mark(site, utf7):
    site.start()
    site.save({"INBOX": 1, "Plain": 2})
    site.copy_folder("Plain", f"a{utf7}b")
    site.start_feed()
    site.counts({"INBOX": 1, "Plain": 2, "a?b": 2})
    site.has_no_problem()


@in_turn
def test_the_maildirs_of_an_old_courier_are_recorded(site):
    site.start()
    site.save({"INBOX": 2, "Plain": 3})
    (site.maildir / "courierimapsubscribed").write_text("INBOX.Sent\nINBOX.Trash\nGone\n")
    (site.maildir / "courierimapkeywords").mkdir()
    site.copy_folder("Plain", "INBOX.Sent", "INBOX", "Old.", ".Twice")
    is_recorded(site, {"INBOX": 2, "Plain": 3, "INBOX/Sent": 3})


@in_turn
def test_subscriptions_may_name_folders_that_do_not_exist(site):
    site.start()
    site.save(mail := {"INBOX": 1, "Work/2025/Q1": 2, "Work/2026": 1})
    site.adm(f"mailbox subscribe -u {ANNA} Gone Work Work/2025/Q1")
    site.start_feed()
    site.holds(mail)
    site.adm(f"mailbox subscribe -u {ANNA} Work/2026")
    site.adm(f"mailbox unsubscribe -u {ANNA} Work/2025/Q1")
    site.accept_changes()
    site.holds(mail)
    site.has_no_problem()


@in_turn
def test_a_message_may_have_more_keywords_than_a_file_name_can_tell(site):
    site.start()
    site.save({"INBOX": 3})
    keywords = " ".join(f"tag{n}" for n in range(40))
    site.adm(f"flags add -u {ANNA} '{keywords}' mailbox INBOX uid 1:2")
    is_recorded(site, {"INBOX": 3})


@in_turn
def test_keywords_that_imap_cannot_write_are_dropped(site):
    site.start()
    site.save({"INBOX": 1})
    (site.maildir / "dovecot-keywords").write_text("0 a(b\n1 c\x01d\n2 e)f\n3 Größe\n4 $Fine\n")
    for letters in (*"abcde", "abcde"):
        (site.maildir / f"cur/1000.{letters}.host,S=18,W=18:2,S{letters}").write_text(MESSAGE)
    site.chown_home()
    site.start_feed()
    eventually(lambda: site.feed.events("feed.keywords_dropped"))
    site.counts({"INBOX": 7})
    assert sorted(each["keywords"] for each in site.inbox()) == [[]] * 5 + [["$Fine"]] * 2
    site.has_no_problem()


# ---- plugins and settings

@in_turn
def test_mail_is_recorded_although_an_acl_hides_it_from_its_owner(site):
    site.start(*acl(site))
    site.save(mail := {"INBOX": 1, "Archive": 3, "Locked": 2})
    site.adm(f"acl set -u {ANNA} Archive owner lookup read")
    site.adm(f"acl set -u {ANNA} Locked owner lookup")
    is_recorded(site, mail)


@in_turn
def test_the_record_follows_deleted_mail_into_the_folder_of_lazy_expunge(site):
    site.start(plugins(site, "lazy_expunge"),
               site.either(block("plugin", "lazy_expunge = EXPUNGED"),
                           "lazy_expunge_mailbox = EXPUNGED"),
               block("namespace inbox", block("mailbox EXPUNGED", "autoexpunge = 7days",
                                              "autoexpunge_max_mails = 1")))
    site.save({"INBOX": 4})
    site.start_feed()
    site.holds({"INBOX": 4})
    site.adm(f"expunge -u {ANNA} mailbox INBOX uid 2:3")
    site.accept_changes()
    site.holds({"INBOX": 2, "EXPUNGED": 2})
    site.has_no_problem()


@in_turn
def test_a_look_sets_off_no_autoexpunge_no_last_login_and_no_quota_file(site):
    last_login = site.dovecot.homes / "last-login"
    site.start(plugins(site, "quota", "last_login"), *site.either(
        [block("plugin", "quota = maildir:User quota", "quota_rule = *:storage=1M",
               f"last_login_dict = file:{last_login}")],
        [block('quota "User quota"', "quota_storage_size = 1M"),
         block("last_login", block("dict file", f"path = {last_login}"))]
    ), block("namespace inbox", block("mailbox Trash", "autoexpunge = 1s"),
             block("mailbox Old/*", "autoexpunge = 1s"),
             block('mailbox "Sent Items"', "autoexpunge_max_mails = 1")))
    site.save(mail := {"INBOX": 2, "Trash": 3, "Old/2019": 2, "Sent Items": 4})
    last_login.unlink(missing_ok=True)
    site.start_feed()
    site.counts(mail)
    site.has_no_problem()
    assert site.changes() == []

    # A real session shows that the traps were set.
    site.adm(f"exec imap -u {ANNA}", input="a LOGOUT\r\n", code=None)
    site.holds({"INBOX": 2, "Trash": 0, "Old/2019": 0, "Sent Items": 1})
    site.accept_changes()


@in_turn
def test_debug_lines_and_warnings_of_dovecot_are_no_problem(site):
    site.start(site.either("mail_debug = yes\nssl_protocols = !SSLv3",
                           "log_debug = category=mail OR category=storage"))
    site.save(mail := {"INBOX": 2, "Old": 1})
    (site.home / "sieve").mkdir()
    (site.home / "sieve/main.sieve").write_text("keep;\n")
    (site.maildir / ".dovecot.sieve").symlink_to("../sieve/main.sieve")
    deletion_is_recorded(site, mail, "Old")


@in_turn
def test_a_sieve_script_that_dovecot_lists_as_a_folder_is_no_problem(site):
    site.start()
    site.save(mail := {"INBOX": 1, "Old": 1})
    (site.maildir / "main.sieve").write_text("keep;\n")
    (site.maildir / ".dovecot.sieve").symlink_to("main.sieve")
    deletion_is_recorded(site, mail, "Old")


# ---- damaged stores

def test_the_record_follows_a_maildir_from_a_backup(site):
    site.start()
    site.save(yesterday := {"INBOX": 3, "Sent": 2})
    run("cp", "-a", site.maildir, site.home / "backup")
    site.save({"INBOX": 2}, flags=r"\Seen")
    site.adm(f"expunge -u {ANNA} mailbox INBOX uid 1")
    site.save({"Drafts": 1})
    site.start_feed()
    site.holds({"INBOX": 4, "Sent": 2, "Drafts": 1})

    site.feed.stop()  # a look between the two moves would make Dovecot create an empty Maildir
    site.maildir.rename(site.home / "lost")
    (site.home / "backup").rename(site.maildir)
    site.start_feed()
    site.counts(yesterday)

    site.save({"INBOX": 2})  # under UIDs that other messages had
    site.says('new messages have the numbers .* One is "?INBOX')
    uidvalidity = site.dovecot.number(ANNA, "uidvalidity") + 100
    site.adm(f"mailbox update --uid-validity {uidvalidity} -u {ANNA} INBOX")
    site.accept_changes()
    site.holds({"INBOX": 5, "Sent": 2})
    site.says_not("MQ-FEED-USER")


@in_turn
def test_status_names_two_folders_with_one_guid(site):
    site.start()
    site.save(mail := {"INBOX": 1, "Work": 3})
    run("cp", "-a", site.maildir / ".Work", site.maildir / ".Work-restored")
    site.start_feed()
    site.counts(mail)
    site.says("Work.*Work-restored|Work-restored.*Work")
    site.has_no_problem()


def test_a_folder_full_of_unreadable_messages_is_recorded(site):
    site.start()
    site.save({"INBOX": 1, "Secret": 1})
    for n in range(1001, 1021):
        (file := site.maildir / f".Secret/cur/{n}.M1.host:2,S").write_text(MESSAGE)
        file.chmod(0)
    site.chown_home()
    site.start_feed()
    site.counts({"INBOX": 1, "Secret": 21})
    site.says("cannot read messages? in mailbox")
    site.has_no_problem()


@in_turn
def test_an_unreadable_message_has_no_size_until_its_repair(site):
    def without_size():
        return [int(each["uid"]) for each in site.inbox() if int(each["size_bytes"]) == 0]

    site.start()
    site.save(mail := {"INBOX": 5, "Work": 2})
    site.rename_messages(unwanted=",.*")  # without a size in its name, Dovecot must read the file
    (third := site.file_of(uid=3)).chmod(0)
    site.start_feed()
    site.counts(mail)
    assert without_size() == [3]
    site.says(r"UID 3\b")
    site.has_no_problem()
    third.chmod(0o600)
    site.cluster.ctl(f"mailbox touch {ANNA}")  # by itself the feed tries it once an hour
    site.says_not(r"UID 3\b")
    assert without_size() == []


@in_turn
def test_status_names_a_message_that_a_virus_scanner_has_changed(site):
    site.start()
    site.save({"INBOX": 4})
    site.rename_messages(unwanted=r",W=\d+")
    with site.file_of(uid=1).open("a") as file:  # the size in its name is wrong now
        file.write("X-Virus: none found\n")
    site.start_feed()
    site.counts({"INBOX": 4})
    site.says(r"UID 1\b")
    site.has_no_problem()


# ---- users

@in_turn
def test_names_of_users_may_have_blanks_umlauts_and_plus_signs(site):
    users = [ANNA, "anna smith", "anna smith jr", "anna+news@example.org", "müller@example",
             "anna@example.org"]
    site.start("auth_username_chars =", users=users)
    for n, user in enumerate(users, 1):
        site.save({"INBOX": n}, user=user)
    site.start_feed()
    for n, user in enumerate(users, 1):
        site.counts({"INBOX": n}, user=user)
    site.save({"Sent": 2}, user="anna smith")
    site.accept_changes()
    site.counts({"INBOX": 2, "Sent": 2}, user="anna smith")
    site.has_no_problem()


@in_turn
def test_the_list_of_users_may_spell_a_name_otherwise_than_dovecot(site):
    listed = "Anna@Example.Org"
    site.start(without_domains(site), assigned=[listed])
    site.save({"INBOX": 1})
    site.dovecot.users_file.write_text(f"{listed}\n")
    site.start_feed()
    site.holds({"INBOX": 1}, user=listed)
    site.save({"INBOX": 2, "Sent": 1})
    site.accept_changes()
    site.holds({"INBOX": 3, "Sent": 1}, user=listed)
    site.has_no_problem()


@in_turn
def test_accounts_without_mail_or_without_a_home_are_no_problem(site):
    site.dovecot.set_userdb_fields("homeless", f"userdb_home={site.dovecot.dir}/nowhere/homeless")
    site.start(users=(ANNA, BO, "homeless"))
    assert "/nowhere/" in site.adm("user -f home homeless")
    site.save({"INBOX": 1})
    is_recorded(site, {"INBOX": 1})
    site.says_not("MQ-FEED")
    site.save({"INBOX": 2}, user=BO)
    site.accept_changes()
    site.holds({"INBOX": 2}, user=BO)


@in_turn
def test_a_user_who_gets_a_shard_late_is_recorded_without_a_sweep(site):
    site.start(assigned=[])
    site.save({"INBOX": 2})
    site.cluster.change(f"config set users.shard '{ANNA}=none *=home'", confirm="users.shard")
    site.feed.settings["dovecot.sweep_interval"] = "10m"
    site.start_feed()
    site.says(f"clusterctl user assign {ANNA} SHARD")
    site.assign(ANNA)
    site.holds({"INBOX": 2})
    site.says_not(f"user assign {ANNA}")


@in_turn
def test_the_users_of_two_databases_are_each_recorded_once(site):
    more = site.dovecot.dir / "more"
    more.write_text("".join(f"{user}::{OWNER.pw_uid}:{OWNER.pw_gid}::{site.dovecot.home(user)}::\n"
                            for user in (ANNA, BO)))
    site.start(block(site.either("userdb", "userdb second"), "driver = passwd-file",
                     site.either(f"args = {more}", f"passwd_file_path = {more}")))
    site.save({"INBOX": 2})
    site.save({"INBOX": 3}, user=BO)
    site.start_feed(iterate=True)
    site.holds({"INBOX": 2})
    site.holds({"INBOX": 3}, user=BO)
    site.has_no_problem()


@in_turn
def test_a_static_user_database_needs_a_file_of_names(site):
    user, ids = "anna@example.org", (f"uid={OWNER.pw_uid}", f"gid={OWNER.pw_gid}")
    home = f"home={site.dovecot.homes}/" + site.either("%n", "%{user | username}")
    site.dovecot.passdb = passwd_file(site.dovecot, kinds=["passdb"])
    site.start(site.either(
        block("userdb", "driver = static", f"args = {' '.join(ids)} {home} allow_all_users=yes"),
        block("userdb static", block("fields", *ids, home), "userdb_static_allow_all_users = yes")),
        users=[user])
    site.save({"INBOX": 2}, user=user)
    site.start_feed(iterate=True)
    site.says("users_file")
    site.feed.stop()
    site.start_feed()
    site.holds({"INBOX": 2}, user=user)
    site.says_not("MQ-FEED")
    site.has_no_problem()


@in_turn
def test_the_accounts_of_debians_default_dovecot_appear_without_a_command(site):
    """It has PAM, mbox files, and the accounts of the system. Only Dovecot sees our accounts."""
    dovecot, uid = site.dovecot, 23456
    passwd, spool = site.lab.dir / "passwd", site.lab.dir / "spool"
    passwd.write_text(Path("/etc/passwd").read_text()
                      + f"{ANNA}:x:{uid}:{uid}::{site.home}:/bin/bash\n")
    for directory in (spool, site.home, site.home / "mail"):
        directory.mkdir()
    spool.chmod(0o1777)
    run("chown", "-R", f"{uid}:{uid}", site.home)
    dovecot.program = {name: with_own_files(dovecot.program(name), site.lab.dir / "bin" / name,
                                            {"/etc/passwd": passwd, "/var/mail": spool})
                       for name in ("dovecot", "doveadm")}.get
    dovecot.passdb = site.either(block("passdb", "driver = pam"), block("passdb pam"))
    site.start(site.either(block("userdb", "driver = passwd"), block("userdb passwd")), site.either(
        "mail_location = mbox:~/mail:INBOX=/var/mail/%u",
        "mail_driver = mbox\nmail_path = ~/mail\nmail_inbox_path = /var/mail/%{user}"),
        "mail_privileged_group = mail", "first_valid_uid = 500", users=[])
    assert "nobody" in site.adm("user *").split()
    site.save(mail := {"INBOX": 2, "Sent": 1})
    site.start_feed(iterate=True)
    site.holds(mail)
    site.says_not("nobody|systemd|polkitd|MQ-FEED")
    assert site.cluster.ctl("user show nobody", code=None).returncode != 0
    site.cluster.ctl(f"user show {ANNA}")


# ---- Postfix

def only_queued(postfix, but=None):
    """Waits for the id. A listing can miss a message that moves on, or show it twice."""
    id, = eventually(lambda: {item["queue_id"] for item in postfix.queue()} - {but})
    return id


def restart_and_flush(postfix):
    postfix.kill()
    postfix.start()
    eventually(lambda: postfix.tool("postqueue", "-f"), equals="")  # its SMTP port opens first


def test_mail_for_an_alias_is_followed_under_its_new_id(site):
    """One of the two people cannot be reached, and queue ids are short."""
    site.start(users=[])
    site.start_sink(port := site.lab.port())
    postfix = site.start_postfix(
        {"mx.test": "local:", "ok.test": f"smtp:[127.0.0.1]:{port}"},
        services=["local unix - n n - - local"], enable_long_queue_ids="no",
        alias_maps="inline:{{team = a@ok.test, b@slow.test}}", defer_transports="local")
    site.start_feed()
    site.has_fate(first := site.send("team@mx.test"), "deferred")
    del postfix.settings["defer_transports"]
    restart_and_flush(postfix)
    site.has_fate(first, "requeued")
    site.has_fate(second := only_queued(postfix, but=first), "deferred")
    assert "b@slow.test" in [each["address"] for each in site.item(second)["recipients"]]
    postfix.tool("postsuper", "-d", second)
    site.has_fate(second, "deleted")


@in_turn
def test_mail_is_followed_through_a_content_filter_that_was_down(site):
    site.start(users=[])
    port = site.lab.port()
    postfix = site.start_postfix({}, content_filter=f"smtp:[127.0.0.1]:{port}")
    site.start_feed()
    site.has_fate(first := site.send("r@slow.test"), "deferred")
    # This filter gives each message back to Postfix at once.
    postfix.services.append(f"127.0.0.1:{port} inet n - n - - smtpd -o content_filter=")
    restart_and_flush(postfix)
    site.has_fate(first, "delivered")
    site.has_fate(only_queued(postfix, but=first), "deferred")


def act_as_syslog(postfix, file, end):
    """Writes lines such as "2026-11-24 13:42:59 mx mail.info postfix-slow/smtp[77]: ..."."""
    with postfix.log_file.open() as source, file.open("a", buffering=1) as log:
        while not end.wait(0.02):
            log.write(re.sub(r"(?m)^\w{3} [ \d]{2} ([\d:]{8} \S+)",
                             time.strftime("%F") + r" \1 mail.info", source.read()))


@in_turn
def test_a_log_may_have_another_format_and_a_transport_its_own_name(site):
    port, log, end = site.lab.port(), site.lab.dir / "mail.log", threading.Event()
    site.start(users=[])
    postfix = site.start_postfix({"ok.test": f"slow:[127.0.0.1]:{port}"},
                                 services=["slow unix - - n - - smtp -o syslog_name=postfix-slow"])
    log.touch()
    site.lab.cleanups.append(end.set)
    threading.Thread(target=act_as_syslog, args=(postfix, log, end), daemon=True).start()
    site.feed.settings["postfix.log"] = log
    site.start_feed()
    site.has_fate(id := site.send("r@ok.test"), "deferred")
    site.start_sink(port)
    postfix.tool("postqueue", "-f")
    site.has_fate(id, "delivered")
    assert re.search(f"mail.info postfix-slow/smtp.* {id}: .*status=sent", log.read_text())


@in_turn
def test_mail_for_a_full_mailbox_waits_and_then_arrives(site):
    site.start(plugins(site, "quota"), "quota_full_tempfail = yes", without_domains(site),
               site.either(block("plugin", "quota = count:User quota", "quota_vsizes = yes",
                                 "quota_rule = *:messages=2"),
                           block('quota "User quota"', "quota_message_count = 2")))
    site.save({"INBOX": 2})
    postfix = site.start_postfix({"mx.test": f"lmtp:inet:127.0.0.1:{site.dovecot.lmtp_port}"})
    site.start_feed()
    site.holds({"INBOX": 2})
    site.has_fate(id := site.send(f"{ANNA}@mx.test"), "deferred")
    site.adm(f"expunge -u {ANNA} mailbox INBOX uid 1")
    postfix.tool("postqueue", "-f")
    site.has_fate(id, "delivered")
    site.accept_changes()
    site.holds({"INBOX": 2})
    site.has_no_problem()


@in_turn
def test_one_instance_may_take_mail_and_another_one_send_it(site):
    between, port = site.lab.port(), site.lab.port()
    site.start(users=[])
    site.start_postfix({"ok.test": f"smtp:[127.0.0.1]:{between}"})
    out = site.start_postfix({"ok.test": f"smtp:[127.0.0.1]:{port}"}, name="out",
                             services=[f"127.0.0.1:{between} inet n - n - - smtpd"])
    site.start_feed()
    site.send("r@ok.test")
    site.has_fate(id := only_queued(out), "deferred")
    site.start_sink(port)
    out.tool("postqueue", "-f")
    site.has_fate(id, "delivered")


# ---- the machine

@in_turn
def test_status_names_a_stopped_dovecot_and_a_stopped_postfix(site):
    host = site.feed.name
    site.start()
    site.save({"INBOX": 2})
    postfix = site.start_postfix({})
    site.start_feed()
    site.holds({"INBOX": 2})
    site.says_not(f"on {host} does not")
    site.dovecot.stop()
    postfix.stop()
    site.says(f"Dovecot on {host} does not answer")
    site.says(f"Postfix on {host} does not run")
    site.says_not("input/output error|could not be reported")
    site.dovecot.start()
    postfix.start()
    site.says_not(f"on {host} does not")
    site.holds({"INBOX": 2})


@in_turn
def test_the_first_address_of_each_name_may_be_dead(site):
    """The cluster bootstraps itself, and the feed reports. Only our programs know the name."""
    lab, cluster = site.lab, site.cluster
    hosts, topology = lab.dir / "hosts", lab.dir / "topology.ini"
    hosts.write_text(Path("/etc/hosts").read_text() + "127.0.0.2 two.test\n127.0.0.1 two.test\n")
    for program in ("bin/mailquorumd", "bin/mailfeed", "bin/clusterctl"):
        with_own_files(lab.build / program, lab.dir / program, {"/etc/hosts": hosts})
    lab.build = lab.dir
    cluster.create({"bj1": "beijing", "sh1": "shanghai", "sz1": "shenzhen"},
                   shards="[shard mail]\npreference = beijing shanghai\n")
    shutil.rmtree(cluster.dir)
    topology.write_text(re.sub(r"address = (127.0.0.1:(\d+))",
                               r"address = two.test:\2\nlisten = \1", topology.read_text()))
    run(lab.build / "bin/clusterctl", "init", "--from", topology, "--out", cluster.dir)
    cluster.tune_nodes()
    site.feed.settings["feed.nodes"] = f"bj1@two.test:{cluster.nodes['bj1'].port}"
    site.start()
    site.save({"INBOX": 2})
    site.start_feed()
    site.holds({"INBOX": 2})
