/* Dovecot's answer may have any size, so it is read word by word as it comes. */
#include "mailhost/helper/received.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mailhost/base/queue_id.h"

#define EARLIER_S 86400u /* a message may be so much older than its ID, by a wrong clock */

struct wanted {
    char id[QUEUE_ID_SIZE];
    enum received found;
};

struct scan {
    struct wanted wanted[RECEIVED_IDS_MAX];
    size_t wanted_n;
    uint64_t oldest_us;
    struct uid_set *uids; /* NULL: the answer has no UIDs */
    uint32_t uid;
    char word[64];
    size_t word_n;
    bool escaped, in_header, after_id;
    bool counts;    /* the next ID follows a UID, or the line of a replay */
    bool of_replay; /* this line is that of a replay */
};

static int compare(const void *a, const void *b)
{
    return strcmp(a, b);
}

static struct scan *begin(const char *ids, struct uid_set *uids)
{
    static struct scan scan; /* a process is one worker */
    memset(&scan, 0, sizeof(scan));
    scan.uids = uids;
    scan.oldest_us = UINT64_MAX;
    for (int n; scan.wanted_n < RECEIVED_IDS_MAX &&
                sscanf(ids, " %31s%n", scan.wanted[scan.wanted_n].id, &n) == 1;
         ids += n) {
        uint64_t us = queue_id_us(scan.wanted[scan.wanted_n++].id);
        scan.oldest_us = us != 0 && us < scan.oldest_us ? us : scan.oldest_us;
    }
    qsort(scan.wanted, scan.wanted_n, sizeof(*scan.wanted), compare);
    return &scan;
}

static void take_word(struct scan *s)
{
    size_t n = s->word_n, helo = strlen(REPLAY_HELO);
    s->word[n] = '\0';
    s->word_n = 0;
    if (s->uids != NULL && !s->in_header) {
        s->uid = (uint32_t)strtoul(s->word, NULL, 10);
        s->counts = true;
        s->of_replay = false;
    } else if (s->after_id && (s->counts || s->uids == NULL) && queue_id_us(s->word) != 0) {
        struct wanted *w = bsearch(s->word, s->wanted, s->wanted_n, sizeof(*w), compare);
        if (w != NULL && w->found != RECEIVED_REPLAY) {
            w->found = s->counts ? RECEIVED_REPLAY : RECEIVED_ORIGINAL;
        }
        if (w != NULL && s->uids != NULL) {
            (void)uid_set_add(s->uids, s->uid); /* it fits, because the whole set did */
        }
        s->counts = s->of_replay && w == NULL;
        s->of_replay = false;
    }
    s->of_replay |= n >= helo && strcmp(s->word + n - helo, REPLAY_HELO) == 0;
    s->after_id = strcmp(s->word, "id") == 0;
}

/* A tab ends a value. Inside one, the byte 1 and a letter stand for a tab or the end of a line. */
static void take(void *arg, const char *data, size_t size)
{
    struct scan *s = arg;
    for (const char *c = data; c < data + size; c++) {
        if (!s->escaped && (isalnum((unsigned char)*c) || *c == '.')) {
            s->word[s->word_n] = *c;
            s->word_n += s->word_n < sizeof(s->word) - 1;
        } else if (s->word_n > 0) {
            take_word(s);
        }
        s->escaped = *c == '\1';
        s->in_header ^= *c == '\t';
        s->counts &= *c != '\t' || s->uids != NULL;
    }
}

bool received_find_ids(struct doveadm_server *s, const char *ids, char *out)
{
    struct scan *scan = begin(ids, NULL);
    char since[24];
    snprintf(since, sizeof(since), "%llu",
             (unsigned long long)(scan->oldest_us / 1000000 - EARLIER_S));
    (void)doveadm_server_stream(s, WORDS("fetch", "hdr.received", "since", since), take, scan);
    (void)doveadm_server_stream(
        s, WORDS("fetch", "hdr.received", "mailbox", KEPT_PREFIX "*", "since", since), take, scan);
    if (s->lost || s->fd < 0) { /* half an answer would let the shadows replay mail */
        return false;
    }
    *out = '\0';
    for (const struct wanted *w = scan->wanted; w < scan->wanted + scan->wanted_n; w++) {
        if (w->found != RECEIVED_NEVER) {
            *out = (char)w->found;
            out = stpcpy(out + 1, w->id);
        }
    }
    return true;
}

bool received_find_uids(struct doveadm_server *s, const struct uuid *mailbox, const char *uids,
                        const char *ids, struct uid_set *out)
{
    char guid[UUID_TEXT_SIZE];
    uuid_format(mailbox, guid);
    out->n = out->size = 0;
    return doveadm_server_stream(
        s, WORDS("fetch", "uid hdr.received", "mailbox-guid", guid, "uid", uids), take,
        begin(ids, out));
}
