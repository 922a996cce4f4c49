#include "ctl/model/copy_check.h"

#include <stdarg.h>
#include <string.h>

struct check {
    struct screen *screen;
    size_t refusals;
};

enum weight { WARNS, REFUSES };

static void say(struct check *c, enum weight weight, const char *object, const char *hint,
                const char *format, ...) __attribute__((format(printf, 5, 6)));

static void say(struct check *c, enum weight weight, const char *object, const char *hint,
                const char *format, ...)
{
    char text[900];
    va_list args;
    va_start(args, format);
    text_format_list(text, sizeof(text), format, args);
    va_end(args);
    if (weight == REFUSES) {
        size_t n = strlen(text);
        text_format(text + n, sizeof(text) - n, ". This forbids copy pair");
    }
    c->refusals += weight == REFUSES;
    for (size_t i = 0; i < json_array_size(c->screen->messages); i++) {
        const json_t *said = json_object_get(json_array_get(c->screen->messages, i), "text");
        if (json_is_string(said) && strcmp(json_string_value(said), text) == 0) {
            return; /* with three stores, each one is in two pairs */
        }
    }
    screen_message(c->screen, "COPY_CHECK", SEVERITY_YELLOW, object, text, hint);
}

/* ---- from a home to its copy ---- */

static void check_users(const struct copy_store *home, const struct copy_store *copy,
                        struct check *c)
{
    char user[TEXT_NAME_SIZE], others[48] = "";
    if (home->unknown == 0) {
        return;
    }
    if (home->unknown > 1) {
        snprintf(others, sizeof(others), " and %llu more", (unsigned long long)home->unknown - 1);
    }
    say(c, WARNS, "users",
        "add them to the user database there. The mailfeed there must follow them, too: see "
        "users_file, users and exclude_users in its configuration",
        "the mail host of store %s does not know these users of store %s, so their mail is not "
        "copied: %s%s",
        copy->name, home->name, text_name(home->unknown_user, user), others);
}

static void check_folders(const struct copy_store *home, const struct copy_store *copy,
                          struct check *c)
{
    uint32_t traits = home->facts.traits;
    if (((traits | copy->facts.traits) & STORE_INBOX_APART) != 0) {
        say(c, REFUSES, "location",
            "set mail_location instead, and remove location from the namespace with inbox = yes",
            "no mail is copied from store %s, because Dovecot 2.3 leaves out a namespace with a "
            "location of its own",
            home->name);
    }
    if ((traits & STORE_DOVEADM_PORT) != 0) {
        say(c, REFUSES, "doveadm_port",
            "remove doveadm_port there. If the replicator needs it, remove both together: "
            "docs/from-replicator.md",
            "no mail is copied from store %s while its Dovecot has the setting doveadm_port",
            home->name);
    }
    if ((traits & STORE_APART) != 0) {
        say(c, WARNS, "namespace",
            "add its prefix to [copy] namespaces in mailfeed.conf on both hosts",
            "store %s has a second namespace for the folders of users, and Dovecot does not copy "
            "it, because it has a location of its own",
            home->name);
    }
    if ((traits & STORE_PUBLIC) != 0) {
        say(c, WARNS, "public",
            "give them a user in mailfeed.conf on both hosts: [copy] namespaces = PREFIX=USER",
            "public mailboxes of store %s are not copied, because no user owns them", home->name);
    }
    if ((~traits & copy->facts.traits & STORE_DOTLESS) != 0) {
        say(c, WARNS, "dots", "store the copy in the same format as at home",
            "folders with a dot in their names get other names in store %s, because its format "
            "allows no dots",
            copy->name);
    }
}

static void check_plugins(const struct copy_store *home, const struct copy_store *copy,
                          struct check *c)
{
    static const struct {
        enum store_trait trait;
        const char *object, *what, *hint;
    } rows[] = {
        {STORE_SIEVE, "sieve", "Sieve scripts",
         "install the Sieve plugin there (Debian: dovecot-sieve), and configure it as at home"},
        {STORE_ACL, "acl", "ACLs of mailboxes", "add acl to mail_plugins there"},
        {STORE_METADATA, "metadata", "metadata of mailboxes",
         "configure a dictionary for them there: mail_attribute_dict in Dovecot 2.3, "
         "mail_attribute in 2.4"},
    };
    uint32_t lacks = home->facts.traits & ~copy->facts.traits;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        if ((lacks & rows[i].trait) != 0) {
            say(c, WARNS, rows[i].object, rows[i].hint,
                "%s are not copied from store %s, because the Dovecot of store %s does not use "
                "them",
                rows[i].what, home->name, copy->name);
        }
    }
}

static void check_crypt(const struct copy_store *home, const struct copy_store *copy,
                        struct check *c)
{
    uint32_t traits = home->facts.traits;
    if ((traits & STORE_CRYPT_PASSWORD) != 0) {
        say(c, REFUSES, "mail_crypt",
            "let mail_crypt use keys that Dovecot can open without the user",
            "encrypted mail of store %s is not copied, because its keys need the passwords of the "
            "users",
            home->name);
    } else if ((traits & ~copy->facts.traits & STORE_CRYPT) != 0) {
        say(c, WARNS, "mail_crypt", "configure mail_crypt there, too",
            "mail is encrypted in store %s, and its copy in store %s would not be", home->name,
            copy->name);
    }
}

static void check_room(const struct copy_store *home, const struct copy_store *copy,
                       struct check *c)
{
    char a[SPAN_TEXT_SIZE], b[SPAN_TEXT_SIZE];
    const struct store_facts *from = &home->facts, *to = &copy->facts;
    if (to->free_bytes <= home->sole_bytes) {
        say(c, WARNS, "space", "make room on this disk before you copy",
            "%s of mail in store %s is not copied yet, and the disk of store %s has only %s left",
            size_format(home->sole_bytes, a), home->name, copy->name,
            size_format(to->free_bytes, b));
    }
    if (to->quota_bytes != 0 && (from->quota_bytes == 0 || to->quota_bytes < from->quota_bytes)) {
        say(c, WARNS, "quota", "set the same quota for both",
            "the quota is smaller in store %s (%s) than in store %s (%s). All mail is copied, but "
            "full mailboxes take no new mail when the copy becomes the home",
            copy->name, size_format(to->quota_bytes, b), home->name,
            from->quota_bytes == 0 ? "none" : size_format(from->quota_bytes, a));
    }
}

/* ---- both ways ---- */

static bool is_known(const struct copy_store *x, struct check *c)
{
    bool known = x->feed != NULL && x->facts.version != 0;
    if (!known) {
        say(c, REFUSES, "dovecot",
            "mailfeed must run there, in the same release as clusterctl. It finds this out after "
            "each look at all mailboxes: clusterctl feed list",
            "it is not known how Dovecot of store %s is configured", x->name);
    }
    return known;
}

static void check_version(const struct copy_store *x, struct check *c)
{
    uint32_t version = x->facts.version;
    if (version != 203 && version != 204) {
        say(c, REFUSES, "version", "install one of them",
            "store %s has Dovecot %u.%u, and mail is copied with Dovecot 2.3 and 2.4 only", x->name,
            version / 100, version % 100);
    }
}

/* A feed tries the message only if Dovecot has our file, and only until the store has a partner. */
static void check_probe(const struct copy_store *x, struct check *c)
{
    static const char *const rows[STORE_PROBES][2] = {
        [STORE_PROBE_NOT_SAVED] = {"save",
                                   "read the log of Dovecot there, and correct what it names"},
        [STORE_PROBE_NOT_READ] = {"read back",
                                  "with mail_crypt, give Dovecot the private key that fits its "
                                  "public key. Otherwise give IMAP and doveadm the same plugins "
                                  "and the same location of mail"},
        [STORE_PROBE_NOT_KEPT] = {"delete and keep",
                                  "run mailfeed configure there. The owner of the mail must be "
                                  "able to reach [copy] kept_directory. Dovecot's log has more"},
    };
    char reason[TEXT_NAME_SIZE];
    enum store_probe result = x->facts.probe;
    if (result > STORE_PROBE_PASSED) {
        say(c, REFUSES, "probe", rows[result][1],
            "Dovecot of store %s could not %s a probe message: %s", x->name, rows[result][0],
            text_name(x->facts.probe_reason, reason));
    } else if (result == STORE_PROBE_UNTRIED && x->feed->copy_to[0] == '\0') {
        say(c, REFUSES, "probe",
            "wait for the next look at all mailboxes. Dovecot there must know at least one user",
            "the feed of store %s has not tried a probe message yet", x->name);
    }
}

/* A store may be a home or a copy tomorrow, so these count whatever it is today. */
static void check_store(const struct copy_store *x, struct check *c)
{
    static const struct {
        enum store_trait trait;
        enum weight weight;
        const char *object, *what, *hint;
    } rows[] = {
        {STORE_MBOX, REFUSES, "mbox",
         "has the format mbox. There two drafts can get one GUID, and a copy then loses one of "
         "them",
         "convert the mail to Maildir or mdbox, as docs/copying.md says. If your userdb names "
         "another format for all users, name it in mail_location (2.4: mail_driver), too"},
        {STORE_NO_INDEX, REFUSES, "index",
         "has its indexes in memory only, so Dovecot cannot tell what has changed",
         "remove INDEX=MEMORY from mail_location (2.4: mail_index_path = MEMORY)"},
        {STORE_PLUGIN_MISSING, REFUSES, "plugins",
         "has acl, listescape, mail_crypt or zlib in mail_plugins, but not for doveadm. So copies "
         "would be read or written in another way than the mail of clients",
         "set the global mail_plugins before each protocol doveadm, and so before "
         "conf.d/zz-mailquorum.conf. Compare with: doveconf -f protocol=doveadm mail_plugins"},
        {STORE_VIRTUAL_COPIED, REFUSES, "virtual",
         "has a virtual namespace in [copy] namespaces. Dovecot cannot copy it, and then copies "
         "nothing",
         "remove its prefix there, and restart mailfeed. Virtual folders need no copy"},
        {STORE_DOVEADM_OPEN, WARNS, "inet_listener",
         "has an open TCP port for doveadm. Whoever learns its password is root on that host",
         "unless another program needs it, set port = 0 in the inet_listener of service doveadm, "
         "and remove doveadm_password"},
    };
    if ((x->facts.traits & STORE_RETENTION) == 0) {
        say(c, REFUSES, "retention", "run mailfeed configure on its mail host, as root",
            "Dovecot of store %s does not keep deleted mail, so its copies cannot follow a "
            "deletion",
            x->name);
    } else {
        check_probe(x, c);
    }
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        if ((x->facts.traits & rows[i].trait) != 0) {
            say(c, rows[i].weight, rows[i].object, rows[i].hint, "store %s %s", x->name,
                rows[i].what);
        }
    }
}

static const char *prefix(const struct copy_store *x, char out[TEXT_NAME_SIZE])
{
    const char *text = x->facts.prefix;
    return text[0] == '\0' ? "no prefix" : text_name(text, out);
}

static void check_names(const struct copy_store *a, const struct copy_store *b, struct check *c)
{
    char pa[TEXT_NAME_SIZE], pb[TEXT_NAME_SIZE];
    const struct store_facts *fa = &a->facts, *fb = &b->facts;
    if (strcmp(fa->prefix, fb->prefix) != 0) {
        say(c, REFUSES, "prefix", "set the same prefix for both, in the namespace with inbox = yes",
            "folders are not copied, or get other names, because the namespace of the INBOX has %s "
            "in store %s, and %s in store %s",
            prefix(a, pa), a->name, prefix(b, pb), b->name);
    }
    if (fa->separator != fb->separator) {
        say(c, REFUSES, "separator",
            "set the same separator for both, in the namespace with inbox = yes",
            "mail clients would download folders again when the copy becomes the home, because "
            "store %s separates their names by \"%c\", and store %s by \"%c\"",
            a->name, fa->separator, b->name, fb->separator);
    }
    if (fa->uidl_format != fb->uidl_format) {
        say(c, REFUSES, "pop3_uidl_format",
            "give both the format that the clients know already: doveconf pop3_uidl_format",
            "POP3 clients would fetch all mail again when the copy becomes the home, because "
            "stores %s and %s differ in pop3_uidl_format",
            a->name, b->name);
    }
}

static void check_one_way(const struct copy_store *home, const struct copy_store *copy,
                          struct check *c)
{
    if (home->homes == 0 && copy->homes > 0) {
        return; /* no user would miss anything */
    }
    check_users(home, copy, c);
    check_folders(home, copy, c);
    check_plugins(home, copy, c);
    check_crypt(home, copy, c);
    check_room(home, copy, c);
}

size_t copy_check_pair(const struct copy_store *a, const struct copy_store *b, struct screen *s)
{
    struct check *c = &(struct check){.screen = s};
    bool known = is_known(a, c);
    if (!is_known(b, c) || !known) {
        return c->refusals;
    }
    check_version(a, c);
    check_version(b, c);
    check_store(a, c);
    check_store(b, c);
    check_names(a, b, c);
    check_one_way(a, b, c);
    check_one_way(b, a, c);
    const struct store_facts *fa = &a->facts, *fb = &b->facts;
    if (a->unknown == 0 && b->unknown == 0 &&
        memcmp(fa->users, fb->users, sizeof(fa->users)) != 0) {
        say(c, WARNS, "users", "compare what doveadm user '*' lists on both mail hosts",
            "the mail hosts of store %s (%llu users) and store %s (%llu users) do not know the "
            "same "
            "users",
            a->name, (unsigned long long)a->feed->users, b->name,
            (unsigned long long)b->feed->users);
    }
    return c->refusals;
}
