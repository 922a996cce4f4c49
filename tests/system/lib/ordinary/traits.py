"""What an ordinary site may have, and who lives there."""
import os
from random import Random

# The seed draws among these.
WORKING = {
    "stock_config": "Dovecot has Debian's conf.d, and the site's settings in one more file",
    "sql": "users and aliases are in SQLite, and Dovecot lists the users",
    "aliases": "one address leads to users of both sites and to a foreign host; a catch-all",
    "disabled_account": "an account with mail was disabled before Mailquorum came",
    "leaver": "an account is disabled while Mailquorum runs",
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
# These show a fault of the product. Each is off unless it is named. A fixed one moves up.
FAILING = {
    "vacation_memory": "a sender writes again after a move: Sieve answers a second time",
    "guest_of_other_site": "the guest of the shared folder lives there: a UID names two messages",
    "unnamed_public_folder": "[copy] namespaces is at its default: the folder has no copy",
    "plain_master_user": "its passdb has no result_success: the master user writes into the copy",
    "host_names": "mail for /etc/aliases has its host's name as domain: the survivor sends it back",
    "handed_on_once": "the ledger allows no double: a failover repeats the filter and /etc/aliases",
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
    """The test's switches count first, then MQ_TRAITS="host_names -milter", then the seed.

    The full size has all traits that work.
    """
    words = os.environ.get("MQ_TRAITS", "").replace(",", " ").split()
    named = {word.removeprefix("-"): not word.startswith("-") for word in words} | switches
    for trait, is_on in named.items():
        assert trait in WORKING | FAILING, f"No trait is called {trait}. {__file__} names them."
        assert not {trait, f"-{trait}"} <= set(words), f"MQ_TRAITS switches {trait} on and off."
        assert not is_on or named.get(NEEDS.get(trait), True), f"{trait} needs {NEEDS[trait]}."
    needed = {NEEDS[trait] for trait, is_on in named.items() if is_on and trait in NEEDS}
    off = {trait for trait, is_on in named.items() if not is_on}
    drawn = {trait for trait in WORKING if random.random() < SHARE_DRAWN or full}
    traits = (drawn | named.keys() | needed) - off
    return {trait for trait in traits if NEEDS.get(trait, trait) in traits}
