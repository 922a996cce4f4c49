"""The settings of Dovecot 2.3 and 2.4 for each trait."""
import shutil
from pathlib import Path

from lib import debian13
from lib.dovecot import OWNER, Dovecot, passwd_file, versions
from lib.ordinary.accounts import QUOTA_BYTES
from lib.ordinary.traits import MASTER, MASTER_PASSWORD, POSTMASTER

ALL_RIGHTS = "lrwstipekxa"
# Each guide changes these lines of the stock files.
STOCK_EDITS = {"!include auth-system": "#!include auth-system",
               "  auth_username_format = %{user | username | lower}": "",
               "mail_inbox_path = /var/mail/%{user}": "",
               "mail_home = /home": "#mail_home = /home"}


def configure(dovecot: Dovecot, traits: set[str], database: Path, private: Path,
              smtp_port: int) -> None:
    """`private` is that directory of Postfix's queue. Sieve sends its mail to `smtp_port`."""
    def either(of_23: str, of_24: str) -> str:
        return {"2.3": of_23, "2.4": of_24}[dovecot.version]

    def plugins(*names: str) -> str:
        return either(f"mail_plugins = $mail_plugins {' '.join(names)}",
                      block("mail_plugins", *(f"{name} = yes" for name in names)))

    def socket(service: str, name: str, *more: str) -> str:
        return block(f"service {service}", *more, block(
            f"unix_listener {private / name}", "mode = 0660", "user = postfix", "group = postfix"))

    has_acl, has_quota = bool(traits & {"shared_folder", "public_folder"}), "quota" in traits
    own = ["acl"] * has_acl + ["quota"] * has_quota
    parts = [
        plugins(*own), block("protocol imap", plugins(*(f"imap_{name}" for name in own))),
        block("protocol lmtp", plugins("sieve")), socket("lmtp", "dovecot-lmtp"),
        "auth_mechanisms = plain login", f"submission_host = 127.0.0.1:{smtp_port}"]
    if has_acl:
        file = dovecot.make_directory(dovecot.dir / "dict") / "shared"
        # With acl_user, a master user has the rights of the owner.
        parts.append(either(block("plugin", "acl = vfile", "acl_user = %u",
                                  f"acl_shared_dict = file:{file}"),
                            "acl_driver = vfile\nacl_user = %{user}\n"
                            + block("acl_sharing_map", block("dict file", f"path = {file}"))))
    if has_quota:
        answers = ("quota_status_success = DUNNO\nquota_status_nouser = DUNNO\n"
                   "quota_status_overquota = 552 5.2.2 Mailbox is full\n"
                   "quota_status_toolarge = 552 5.2.2 Mailbox is full")
        parts += [socket("quota-status", "quota-status", "executable = quota-status -p postfix"),
                  either(block("plugin", "quota = count:User quota", "quota_vsizes = yes",
                               f"quota_rule = *:bytes={QUOTA_BYTES}", answers),
                         f"quota_storage_size = {QUOTA_BYTES}\nquota_storage_grace = 0\n"
                         f"{answers}\n{block('quota user')}")]
    if "shared_folder" in traits:
        parts.append(block(
            "namespace shared", "type = shared", "separator = /", "subscriptions = no",
            "list = children",
            either(f"prefix = Shared/%%u/\nlocation = {dovecot.format}:%%h/Maildir",
                   "prefix = Shared/$user/\nmail_path = %{owner_home}/Maildir")))
    if "public_folder" in traits:
        path = dovecot.make_directory(dovecot.dir / "public")
        parts.append(block(
            "namespace public", "type = public", "separator = /", "subscriptions = no",
            "prefix = Public/",
            either(f"location = maildir:{path}",
                   f"mail_driver = maildir\nmail_path = {path}\n"
                   + block(f"acl user={POSTMASTER}", f"rights = {ALL_RIGHTS}"))))
        (path / "dovecot-acl").write_text(f"user={POSTMASTER} {ALL_RIGHTS}\n")  # 2.3 reads it
    if "submission" in traits:
        parts.append(socket("auth", "auth"))
    dovecot.config += parts

    logins = sql(dovecot, database) if "sql" in traits else passwd_file(dovecot)
    if "master_user" in traits:
        (file := dovecot.dir / "masters").write_text(f"{MASTER}:{{PLAIN}}{MASTER_PASSWORD}\n")
        logins = "auth_master_user_separator = *\n" + block(
            either("passdb", "passdb masters"), "driver = passwd-file",
            either(f"args = {file}", f"passwd_file_path = {file}"), "master = yes",
            "result_success = continue" * ("plain_master_user" not in traits)) + "\n" + logins
    dovecot.passdb = logins
    if "stock_config" in traits:
        install_stock_files(dovecot)


def make_public_folder(dovecot: Dovecot, name: str) -> None:
    """Before the start. Each user may write there."""
    folder = dovecot.make_directory(dovecot.dir / f"public/.{name}")
    for part in ("cur", "new", "tmp"):
        dovecot.make_directory(folder / part)
    (folder / "dovecot-acl").write_text(f"authenticated lrwi\nuser={POSTMASTER} {ALL_RIGHTS}\n")
    shutil.chown(folder / "dovecot-acl", OWNER.pw_uid, OWNER.pw_gid)


def block(head: str, *lines: str) -> str:
    return "\n".join([f"{head} {{", *lines, "}"])


def quota_field(dovecot: Dovecot) -> tuple[str, str]:
    """Returns the field of the userdb that limits one user, and the text before its bytes."""
    return {"2.3": ("quota_rule", "*:bytes="), "2.4": ("quota_storage_size", "")}[dovecot.version]


def sql(dovecot: Dovecot, database: Path) -> str:
    field, prefix = quota_field(dovecot)
    where = "FROM mailbox WHERE email = '%{user}' AND active = 1"
    password = f"SELECT password {where}"
    user = (f"SELECT email AS user, '{prefix}' || quota AS {field}, {OWNER.pw_uid} AS uid, "
            f"{OWNER.pw_gid} AS gid, '{dovecot.homes}/' || email AS home {where}")
    iterate = "iterate_query = SELECT email AS user FROM mailbox WHERE active = 1"
    if dovecot.version == "2.4":
        return "\n".join([
            f"sql_driver = sqlite\nsqlite_path = {database}\nsqlite_journal_mode = delete",
            block("passdb sql", f"query = {password}"),
            block("userdb sql", f"query = {user}", iterate)])
    file = dovecot.dir / "dovecot-sql.conf.ext"
    file.write_text(f"driver = sqlite\nconnect = {database}\npassword_query = {password}\n"
                    f"user_query = {user}\n{iterate}\n")
    return "\n".join(block(kind, "driver = sql", f"args = {file}") for kind in ("passdb", "userdb"))


def install_stock_files(dovecot: Dovecot) -> None:
    """The package installs /etc/dovecot from these templates."""
    dovecot.program("dovecot")  # it unpacks Debian 13
    root = Path("/") if dovecot.version == versions()[0] else debian13.DIR / "root"
    templates = root / "usr/share/dovecot"
    shutil.copy(templates / "dovecot.conf", dovecot.config_file)
    shutil.copytree(templates / "conf.d", dovecot.dir / "conf.d")
    edits = STOCK_EDITS | {"/etc/dovecot/private/dovecot.pem": f"{dovecot.dir}/tls.crt",
                           "/etc/dovecot/private/dovecot.key": f"{dovecot.dir}/tls.key"}
    for file in dovecot.dir.glob("conf.d/*.conf"):
        text = file.read_text()
        for old, new in edits.items():
            text = text.replace(old, new)
        file.write_text(text)
    dovecot.site_file = dovecot.dir / "conf.d/99-local.conf"
