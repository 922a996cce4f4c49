/* `doveadm fetch`, whose answer is hashed while it comes. */
#include "mailhost/helper/reader.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/hash.h"
#include "base/text.h"

enum column { NAME, UID, FLAGS, TEXT };

struct parser {
    struct reading *out;
    XXH3_state_t *hash;
    struct read_message message;
    enum column column;
    bool escaped; /* the last byte was \001 */
    size_t n;
    char value[8192]; /* of the text: the part that is not hashed yet */
};

uint64_t reader_flag(const char *flag, size_t size)
{
    uint64_t hash = HASH_START;
    for (size_t i = 0; i < size; i++) {
        hash = hash_bytes(hash, &(char){(char)tolower((unsigned char)flag[i])}, 1);
    }
    return size == strlen("\\Recent") && memcmp(flag, "\\Recent", size) == 0 ? 0 : hash;
}

static void end_value(struct parser *p)
{
    XXH128_canonical_t hash;
    p->value[p->n] = '\0';
    switch (p->column) {
        case NAME:
            text_format(p->out->mailbox, sizeof(p->out->mailbox), "%s", p->value);
            break;
        case UID:
            p->message = (struct read_message){(uint32_t)strtoul(p->value, NULL, 10), true, {0}, 0};
            break;
        case FLAGS:
            for (const char *at = p->value; *(at += strspn(at, " ")) != '\0';) {
                p->message.flags += reader_flag(at, strcspn(at, " "));
                at += strcspn(at, " ");
            }
            XXH3_128bits_reset(p->hash);
            break;
        case TEXT:
            XXH3_128bits_update(p->hash, p->value, p->n);
            XXH128_canonicalFromHash(&hash, XXH3_128bits_digest(p->hash));
            memcpy(p->message.hash, hash.digest, sizeof(p->message.hash));
            if (p->out->n < READER_MESSAGES_MAX) {
                p->out->messages[p->out->n++] = p->message;
            }
            break;
    }
    p->column = p->column == TEXT ? NAME : p->column + 1;
    p->n = 0;
}

static char unescaped(char letter)
{
    return letter == 't'   ? '\t'
           : letter == 'n' ? '\n'
           : letter == 'r' ? '\r'
                           : (char)(letter - '0');
}

static void take(void *arg, const char *data, size_t size)
{
    struct parser *p = arg;
    for (const char *at = data; at < data + size; at++) {
        char c = p->escaped ? unescaped(*at) : *at;
        p->escaped = !p->escaped && *at == '\001';
        if (*at == '\t') {
            end_value(p);
            continue;
        }
        if (p->n == sizeof(p->value) - 1 && p->column == TEXT) {
            XXH3_128bits_update(p->hash, p->value, p->n);
            p->n = 0;
        }
        if (!p->escaped && c != '\r' && p->n < sizeof(p->value) - 1) {
            p->value[p->n++] = c;
        }
    }
}

/* A failure leaves out a value somewhere, so nothing of that answer counts. It may also have ended
 * Dovecot's process. */
static bool fetch(struct doveadm_server *s, const char *guid, const char *uids, struct reading *out)
{
    uint32_t before = out->n;
    struct parser p = {.out = out, .hash = XXH3_createState()};
    bool whole = p.hash != NULL &&
                 doveadm_server_stream(
                     s, WORDS("fetch", "mailbox uid flags text", "mailbox-guid", guid, "uid", uids),
                     take, &p) &&
                 p.column == NAME;
    XXH3_freeState(p.hash);
    if (!whole) {
        out->n = before;
        doveadm_server_disconnect(s);
    }
    return whole;
}

/* doveadm-server writes its errors to Dovecot's log only. */
static void ask_why(struct doveadm_server *s, const char *guid, const char *uid,
                    char out[READER_WHY_SIZE])
{
    char said[4096];
    (void)doveadm_server_spawn(
        s, WORDS("fetch", "-u", s->user, "text", "mailbox-guid", guid, "uid", uid), STDERR_FILENO,
        said, sizeof(said));
    char *error = strstr(said, "Error: ");
    error = error != NULL ? error : strstr(said, "Panic: ");
    if (error != NULL) {
        error[strcspn(error, "\n")] = '\0';
        error += strlen("Error: ");
        for (char *at; (at = strstr(error, ") failed: ")) != NULL;) { /* behind long paths */
            error = at + strlen(") failed: ");
        }
        text_format(out, READER_WHY_SIZE, "%s", error);
    }
}

/* A message is unreadable only if Dovecot answers, and still lists it. */
static bool read_one(struct doveadm_server *s, const char *guid, uint32_t uid, struct reading *out)
{
    char number[16];
    snprintf(number, sizeof(number), "%u", uid);
    if (fetch(s, guid, number, out)) {
        return true;
    }
    if (!doveadm_server_run(s, WORDS("fetch", "mailbox", "mailbox-guid", guid, "uid", number))) {
        return false;
    }
    const char *name = doveadm_server_value(s);
    if (name != NULL && out->n < READER_MESSAGES_MAX) {
        text_format(out->mailbox, sizeof(out->mailbox), "%s", name);
        out->messages[out->n++] = (struct read_message){.uid = uid};
        if (out->why[0] == '\0') {
            ask_why(s, guid, number, out->why);
        }
    }
    return true;
}

bool reader_read(struct doveadm_server *s, const struct uuid *mailbox, const char *uids,
                 struct reading *out)
{
    char guid[UUID_TEXT_SIZE];
    uint32_t listed[READER_MESSAGES_MAX], n = 0;
    const char *value;
    uuid_format(mailbox, guid);
    memset(out, 0, sizeof(*out));
    if (fetch(s, guid, uids, out)) {
        return true;
    }
    bool answers = doveadm_server_run(s, WORDS("fetch", "uid", "mailbox-guid", guid, "uid", uids));
    while (answers && n < READER_MESSAGES_MAX && (value = doveadm_server_value(s)) != NULL) {
        listed[n++] = (uint32_t)strtoul(value, NULL, 10);
    }
    for (uint32_t i = 0; answers && i < n; i++) {
        answers = read_one(s, guid, listed[i], out);
    }
    return answers;
}

bool reader_drop_unreadable(struct doveadm_server *s, const struct uuid *mailbox, const char *uids,
                            uint64_t *dropped)
{
    static struct reading r;
    char guid[UUID_TEXT_SIZE], uid[16], said[256];
    bool done = reader_read(s, mailbox, uids, &r);
    uuid_format(mailbox, guid);
    for (const struct read_message *x = r.messages; done && x < r.messages + r.n; x++) {
        snprintf(uid, sizeof(uid), "%u", x->uid);
        *dropped += !x->readable;
        done = x->readable ||
               doveadm_server_spawn(
                   s, WORDS("expunge", "-u", s->user, "mailbox-guid", guid, "uid", uid),
                   STDERR_FILENO, said, sizeof(said)) ||
               doveadm_server_fail(s, DSYNC_FAILED, "cannot remove a damaged message: %s", said);
    }
    return done;
}
