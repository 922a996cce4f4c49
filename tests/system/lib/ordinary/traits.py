"""What an ordinary site may have, and who lives there."""
import os
from random import Random

# The seed draws among these.
WORKING = {
    "stock_config": "Dovecot has Debian's conf.d, and the site's settings in one more file",
    "sql": "users and aliases are in SQLite, and Dovecot lists the users",
    "aliases": "one address leads to users of both sites and to a foreign host; a catch-all",
    "disabled_account": "an account with mail was disabled before Mailquorum came",
    "plus_addressing": "Sieve files the mail for USER+lists into a folder",
    "quota": "Postfix asks Dovecot, and refuses the mail for a full mailbox",
    "vacation": "Sieve answers each sender",
    "redirect": "Sieve keeps a message, and sends it on to a foreign host",
    "shared_folder": "a guest of the owner's site writes into a shared folder",
    "public_folder": "[copy] namespaces names a public folder, and a user of its home writes there",
    "master_user": "an administrator logs in as a user; the passdb has result_success = continue",
    "submission": "users send through port 587, with STARTTLS and Dovecot's SASL",
    "milter": "OpenDKIM signs the mail",
    "content_filter": "mail passes a filter by SMTP, and returns at another port",
    "etc_aliases": "/etc/aliases leads to a user, to a foreign host and to a pipe",
    "cron": "each host sends mail to root with sendmail",
}
# These show a fault of the product. Each is off unless it is named. A mended one moves up.
FAILING = {
    "leaver": "an account is disabled while Mailquorum runs",
    "vacation_memory": "a sender writes again, and must get no second answer",
    "guest_of_other_site": "the guest of the shared folder lives at the other site",
    "unnamed_public_folder": "[copy] namespaces is at its default",
    "plain_master_user": "the passdb of the master user has no result_success",
    "host_names": "mail for /etc/aliases has the name of its host as its domain",
    "handed_on_once": "around a failover, mail through the filter or /etc/aliases arrives once",
}
NEEDS = {"disabled_account": "sql", "leaver": "sql", "vacation_memory": "vacation",
         "guest_of_other_site": "shared_folder", "unnamed_public_folder": "public_folder",
         "plain_master_user": "master_user", "host_names": "cron"}
SHARE_DRAWN = 0.75

ANNA, BORIS, CHEN = "anna@beijing.test", "boris@beijing.test", "chen@shanghai.test"
AWAY, FORWARDS, FULL = "carla@beijing.test", "dave@beijing.test", "full@beijing.test"
DISABLED, LEAVER, POSTMASTER = "gone@beijing.test", "left@beijing.test", "postmaster@beijing.test"
USER_OF_TRAIT = {"vacation": AWAY, "redirect": FORWARDS, "quota": FULL, "leaver": LEAVER,
                 "public_folder": POSTMASTER}
MASTER, MASTER_PASSWORD = "admin", "other"


def draw(random: Random, switches: dict[str, bool], full: bool) -> set[str]:
    """The test's switches count first, then MQ_TRAITS="leaver -milter", then the seed.

    The full size has all traits that work.
    """
    named = {word.removeprefix("-"): not word.startswith("-")
             for word in os.environ.get("MQ_TRAITS", "").replace(",", " ").split()} | switches
    unknown = named.keys() - WORKING.keys() - FAILING.keys()
    assert not unknown, f"No trait is called {sorted(unknown)}. {__file__} names them."
    needed = {NEEDS[trait] for trait, is_on in named.items() if is_on and trait in NEEDS}
    off = {trait for trait, is_on in named.items() if not is_on}
    assert not needed & off, f"Another trait needs {sorted(needed & off)}. See NEEDS in {__file__}."
    drawn = {trait for trait in WORKING if random.random() < SHARE_DRAWN or full}
    traits = (drawn | named.keys() | needed) - off
    return {trait for trait in traits if NEEDS.get(trait, trait) in traits}
