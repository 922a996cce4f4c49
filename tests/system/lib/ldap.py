"""A private slapd for a Dovecot, at port 389 of that Dovecot's address. It needs root."""
from lib.dovecot import PASSWORD, passwd_file
from lib.lab import Process, run


def ldap(dovecot):
    """A passdb. Dovecot binds as the user, and so never sees a password."""
    uris = f"uris = ldap://{dovecot.address}\n"
    (dovecot.dir / "ldap.conf").write_text(
        f"{uris}auth_bind = yes\nbase = dc=test\npass_filter = (mail=%u)\npass_attrs = mail=user\n")
    return passwd_file(dovecot, ["userdb"]) + {
        "2.3": f"passdb {{\n  driver = ldap\n  args = {dovecot.dir}/ldap.conf\n}}",
        "2.4": f"ldap_{uris}" "ldap_base = dc=test\npassdb ldap {\n  bind = yes\n"
               "  filter = (mail=%{user})\n  fields {\n    user = %{ldap:mail}\n  }\n}"
    }[dovecot.version]


class Slapd(Process):
    def __init__(self, lab, address, users):
        super().__init__(lab, f"slapd-{address}")
        self.address, directory = address, lab.dir / self.name
        self.config, entries = directory / "slapd.conf", directory / "users.ldif"
        directory.mkdir()
        self.config.write_text("".join(f"include /etc/ldap/schema/{name}.schema\n"
                                       for name in ("core", "cosine", "inetorgperson"))
                               + f"database ldif\nsuffix dc=test\ndirectory {directory}/db\n")
        (directory / "db").mkdir()
        entries.write_text("dn: dc=test\nobjectClass: domain\n\n" + "".join(
            f"dn: cn={user},dc=test\nobjectClass: inetOrgPerson\nsn: x\nmail: {user}\n"
            f"userPassword: {PASSWORD}\n\n" for user in users))
        run("/usr/sbin/slapadd", "-f", self.config, "-l", entries)
        self.start()

    def start(self):
        self.spawn("/usr/sbin/slapd", "-d", "0", "-f", self.config, "-h", f"ldap://{self.address}")
        self.wait_for_port(389, self.address)


def start_slapds(lab, users):
    """Returns those of Beijing and Shanghai, at the addresses that lib/routing.py gives them."""
    return [Slapd(lab, address, users) for address in ("127.0.0.2", "127.0.0.3")]
