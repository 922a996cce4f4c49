/* Lines of Postfix' log. See showq(8), postsuper(1) and the log lines of 3.7. */
#include "mailhost/queue/maillog.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* ---- reading ---- */

struct reader {
    const char *at, *end;
};

static bool skip(struct reader *r, const char *word)
{
    size_t n = strlen(word);
    if ((size_t)(r->end - r->at) < n || memcmp(r->at, word, n) != 0) {
        return false;
    }
    r->at += n;
    return true;
}

static bool at_end(const struct reader *r)
{
    return r->at == r->end;
}

static bool at_digit(const struct reader *r)
{
    return !at_end(r) && *r->at >= '0' && *r->at <= '9';
}

static bool read_number(struct reader *r, unsigned digits, int *out_v)
{
    *out_v = 0;
    for (; digits > 0 && at_digit(r); digits--) {
        *out_v = *out_v * 10 + (*r->at++ - '0');
    }
    return digits == 0;
}

/* ---- time ---- */

/* "13:42:59", maybe with a fraction. */
static bool read_clock(struct reader *r, struct tm *tm)
{
    if (!read_number(r, 2, &tm->tm_hour) || !skip(r, ":") || !read_number(r, 2, &tm->tm_min) ||
        !skip(r, ":") || !read_number(r, 2, &tm->tm_sec)) {
        return false;
    }
    if (skip(r, ".") || skip(r, ",")) {
        while (at_digit(r)) {
            r->at++;
        }
    }
    return true;
}

/* "Nov 24 13:42:59": local time, no year. */
static bool traditional_time(struct reader *r, uint64_t now, time_t *out_at)
{
    static const char *const months[] = {"Jan ", "Feb ", "Mar ", "Apr ", "May ", "Jun ",
                                         "Jul ", "Aug ", "Sep ", "Oct ", "Nov ", "Dec "};
    struct tm tm = {.tm_isdst = -1}, today;
    time_t t = (time_t)now;
    while (tm.tm_mon < 12 && !skip(r, months[tm.tm_mon])) {
        tm.tm_mon++;
    }
    if (tm.tm_mon == 12 || !read_number(r, skip(r, " ") ? 1 : 2, &tm.tm_mday) || !skip(r, " ") ||
        !read_clock(r, &tm) || localtime_r(&t, &today) == NULL) {
        return false;
    }
    tm.tm_year = today.tm_year;
    struct tm copy = tm;
    *out_at = mktime(&tm);
    if (*out_at > t + 86400) { /* of last year */
        copy.tm_year--;
        *out_at = mktime(&copy);
    }
    return true;
}

/* "Z", "+01:00" or "+0100". false: there is none. */
static bool read_zone(struct reader *r, int *out_s)
{
    struct reader zone = *r;
    int hours = 0, minutes = 0;
    int sign = skip(&zone, "+") ? 1 : skip(&zone, "-") ? -1 : 0;
    if (sign == 0) {
        *out_s = 0;
        return skip(r, "Z");
    }
    bool ok = read_number(&zone, 2, &hours);
    skip(&zone, ":");
    if (!ok || !read_number(&zone, 2, &minutes)) {
        return false;
    }
    *out_s = sign * (hours * 3600 + minutes * 60);
    *r = zone;
    return true;
}

/* "2026-11-24T13:42:59.123456+01:00", or with a blank instead of the T. Without a zone it is local
 * time. */
static bool iso_time(struct reader *r, time_t *out_at)
{
    struct tm tm = {.tm_isdst = -1};
    int zone_s = 0;
    if (!read_number(r, 4, &tm.tm_year) || !skip(r, "-") || !read_number(r, 2, &tm.tm_mon) ||
        !skip(r, "-") || !read_number(r, 2, &tm.tm_mday) || !(skip(r, "T") || skip(r, " ")) ||
        !read_clock(r, &tm)) {
        return false;
    }
    tm.tm_year -= 1900;
    tm.tm_mon -= 1;
    *out_at = read_zone(r, &zone_s) ? timegm(&tm) - zone_s : mktime(&tm);
    return true;
}

static bool read_time(struct reader *r, uint64_t now, uint64_t *out_at)
{
    struct reader iso = *r;
    time_t t = 0;
    bool ok = iso_time(&iso, &t);
    if (ok) {
        *r = iso;
    } else {
        ok = traditional_time(r, now, &t);
    }
    *out_at = t > 0 ? (uint64_t)t : 0;
    return ok && skip(r, " ");
}

/* ---- tag and text ---- */

static struct maillog_part read_word(struct reader *r)
{
    while (skip(r, " ")) {
    }
    const char *from = r->at, *end = memchr(from, ' ', (size_t)(r->end - from));
    r->at = end != NULL ? end : r->end;
    return (struct maillog_part){from, (size_t)(r->at - from)};
}

/* "mx postfix/smtp[77]: text". The host may be missing, and facility and priority may stand beside
 * it. */
static bool read_tag(struct reader *r, struct maillog_part *out_tag)
{
    for (unsigned i = 0; i <= MAILLOG_WORDS_BEFORE_TAG; i++) {
        struct maillog_part word = read_word(r);
        if (word.size > 0 && word.data[word.size - 1] == ':') {
            const char *pid = memchr(word.data, '[', word.size);
            size_t size = pid != NULL ? (size_t)(pid - word.data) : word.size - 1;
            *out_tag = (struct maillog_part){word.data, size};
            return (pid == NULL || word.data[word.size - 2] == ']') && skip(r, " ");
        }
    }
    return false;
}

/* RFC 5424: "mx postfix/smtp 77 - - text". A line with structured data is refused, because Postfix
 * sends none. */
static bool read_tag_5424(struct reader *r, struct maillog_part *out_tag)
{
    read_word(r);
    *out_tag = read_word(r);
    read_word(r);
    read_word(r);
    return skip(r, " - ");
}

bool maillog_line(const char *line, size_t size, uint64_t now, struct maillog_entry *out_e)
{
    struct reader r = {line, line + size};
    bool rfc_5424 = false;
    if (skip(&r, "<")) { /* "<22>": facility and priority */
        while (at_digit(&r)) {
            r.at++;
        }
        if (!skip(&r, ">")) {
            return false;
        }
        rfc_5424 = skip(&r, "1 ");
    }
    if (!read_time(&r, now, &out_e->at) ||
        !(rfc_5424 ? read_tag_5424(&r, &out_e->tag) : read_tag(&r, &out_e->tag))) {
        return false;
    }
    out_e->text = (struct maillog_part){r.at, (size_t)(r.end - r.at)};
    return true;
}

static const char *member(const json_t *o, const char *name)
{
    const char *s = json_string_value(json_object_get(o, name));
    return s == NULL ? "" : s;
}

bool maillog_journal(const char *line, size_t size, char *space, struct maillog_entry *out_e,
                     char *out_cursor)
{
    json_t *o = json_loadb(line, size, JSON_REJECT_DUPLICATES, NULL);
    const char *tag = member(o, "SYSLOG_IDENTIFIER"), *text = member(o, "MESSAGE");
    const char *cursor = member(o, "__CURSOR");
    size_t tag_n = strlen(tag), text_n = strlen(text);
    if (strlen(cursor) > 0 && strlen(cursor) <= MAILLOG_CURSOR_MAX) {
        memcpy(out_cursor, cursor, strlen(cursor) + 1);
    }
    bool ok = tag_n > 0 && text_n > 0 && tag_n + text_n <= MAILLOG_LINE_MAX;
    if (ok) {
        memcpy(space, tag, tag_n);
        memcpy(space + tag_n, text, text_n);
        out_e->at = strtoull(member(o, "__REALTIME_TIMESTAMP"), NULL, 10) / 1000000;
        out_e->tag = (struct maillog_part){space, tag_n};
        out_e->text = (struct maillog_part){space + tag_n, text_n};
    }
    json_decref(o);
    return ok;
}

/* ---- events ---- */

/* Letters and digits. */
static bool read_id(struct reader *r, char out[POSTQUEUE_ID_MAX + 1])
{
    size_t n = 0;
    while (r->at + n < r->end && n <= POSTQUEUE_ID_MAX &&
           ((r->at[n] >= '0' && r->at[n] <= '9') || (r->at[n] >= 'A' && r->at[n] <= 'Z') ||
            (r->at[n] >= 'a' && r->at[n] <= 'z'))) {
        n++;
    }
    if (n == 0 || n > POSTQUEUE_ID_MAX) {
        return false;
    }
    memcpy(out, r->at, n);
    out[n] = '\0';
    r->at += n;
    return true;
}

/* "<...>": a quoted local part may hold anything. out may be NULL. false: unfinished, or longer
 * than the cluster takes. */
static bool read_address(struct reader *r, char *out)
{
    bool quoted = false;
    const char *from = r->at + 1, *p = from;
    if (at_end(r) || *r->at != '<') {
        return false;
    }
    for (; p < r->end && (quoted || *p != '>'); p++) {
        if (*p == '\\' && p + 1 < r->end) {
            p++;
        } else if (*p == '"') {
            quoted = !quoted;
        }
    }
    size_t n = (size_t)(p - from);
    if (p >= r->end || (out != NULL && n > POSTQUEUE_ADDRESS_MAX)) {
        return false;
    }
    if (out != NULL) {
        memcpy(out, from, n);
        out[n] = '\0';
        feed_text_clean(out, POSTQUEUE_ADDRESS_MAX);
    }
    r->at = p + 1;
    return true;
}

static bool find(struct reader *r, const char *word)
{
    const char *at = memmem(r->at, (size_t)(r->end - r->at), word, strlen(word));
    if (at == NULL) {
        return false;
    }
    r->at = at + strlen(word);
    return true;
}

/* What stands in the brackets behind the status. */
static void read_reply(struct reader *r, char out[POSTQUEUE_REPLY_MAX + 1])
{
    char text[POSTQUEUE_REPLY_MAX + 5];
    size_t n;
    if (!skip(r, " (")) {
        out[0] = '\0';
        return;
    }
    n = (size_t)(r->end - r->at);
    n -= n > 0 && r->end[-1] == ')' ? 1 : 0;
    n = n < sizeof(text) - 1 ? n : sizeof(text) - 1;
    memcpy(text, r->at, n);
    text[n] = '\0';
    feed_text_clean(text, POSTQUEUE_REPLY_MAX);
    memcpy(out, text, strlen(text) + 1);
}

/* local logs "sent" for a message that goes on under another id, and discard for one that it throws
 * away. */
static bool sent_event(const struct reader *service, struct maillog_event *e)
{
    struct reader tag = *service;
    struct reader reply = {e->reply, e->reply + strlen(e->reply)};
    struct reader agent = *service, queued = reply;
    e->kind = MAILLOG_SENT;
    e->by_smtp = skip(&agent, "smtp") && at_end(&agent);
    while (find(&queued, " queued as ") && !(read_id(&queued, e->successor) && at_end(&queued))) {
        e->successor[0] = '\0';
    }
    if (skip(&tag, "discard") && at_end(&tag)) {
        e->kind = MAILLOG_DISCARDED;
    } else if (skip(&tag, "local") && at_end(&tag) && skip(&reply, "forwarded as ")) {
        e->kind = MAILLOG_FORWARDED;
        return read_id(&reply, e->successor) && at_end(&reply);
    }
    return true;
}

/* "to=<a@b>, orig_to=<c@d>, relay=..., delay=..., dsn=..., status=sent (250 ok)": nothing before
 * the status can hold a comma but the addresses. */
static bool recipient_event(const struct reader *service, struct reader *r, struct maillog_event *e)
{
    struct reader tag = *service;
    if (!read_address(r, e->recipient) || e->recipient[0] == '\0') {
        return false;
    }
    if (skip(r, ", orig_to=") && !read_address(r, e->orig_recipient)) {
        return false;
    }
    if (e->orig_recipient[0] == '\0' && skip(&tag, "local") && at_end(&tag)) {
        memcpy(e->orig_recipient, e->recipient, sizeof(e->recipient));
    }
    if (!find(r, ", status=")) {
        return false;
    }
    if (skip(r, "sent")) {
        e->kind = MAILLOG_SENT;
    } else if (skip(r, "bounced")) {
        e->kind = MAILLOG_BOUNCED;
    } else if (skip(r, "expired")) {
        e->kind = MAILLOG_BOUNCED;
    } else if (skip(r, "deferred")) {
        e->kind = MAILLOG_DEFERRED;
    } else {
        return false;
    }
    if (!at_end(r) && *r->at != ' ') {
        return false;
    }
    read_reply(r, e->reply);
    return e->kind != MAILLOG_SENT || sent_event(service, e);
}

static bool qmgr_event(struct reader *r, struct maillog_event *e)
{
    if (skip(r, "removed") && at_end(r)) {
        e->kind = MAILLOG_REMOVED;
        return true;
    }
    if (!skip(r, "from=") || !read_address(r, NULL)) {
        return false;
    }
    e->kind = MAILLOG_EXPIRED;
    return skip(r, ", status=expired,") || skip(r, ", status=force-expired,");
}

/* "NEW: uid=0 from=<...> orig_id=OLD" */
static bool pickup_event(struct reader *r, struct maillog_event *e)
{
    memcpy(e->successor, e->id, sizeof(e->successor));
    e->kind = MAILLOG_REQUEUED;
    return skip(r, "uid=") && find(r, " from=") && read_address(r, NULL) && skip(r, " orig_id=") &&
           read_id(r, e->id) && at_end(r);
}

bool maillog_event(const struct maillog_entry *entry, struct maillog_event *out_e)
{
    struct reader r = {entry->text.data, entry->text.data + entry->text.size};
    const char *slash = memrchr(entry->tag.data, '/', entry->tag.size);
    memset(out_e, 0, sizeof(*out_e));
    out_e->at = entry->at;
    if (slash == NULL || !read_id(&r, out_e->id) || !skip(&r, ": ")) {
        return false;
    }
    struct reader tag = {slash + 1, entry->tag.data + entry->tag.size};
    const struct reader service = tag;
    if ((skip(&tag, "qmgr") || skip(&tag, "oqmgr") || skip(&tag, "nqmgr")) && at_end(&tag)) {
        return qmgr_event(&r, out_e);
    }
    if (skip(&tag, "postsuper") && at_end(&tag)) {
        out_e->kind = MAILLOG_DELETED;
        return skip(&r, "removed") && at_end(&r);
    }
    if (skip(&tag, "pickup") && at_end(&tag)) {
        return pickup_event(&r, out_e);
    }
    if (skip(&r, "hold: ") || skip(&r, "milter-hold: ")) {
        out_e->kind = MAILLOG_HELD;
        return true;
    }
    return skip(&r, "to=") && recipient_event(&service, &r, out_e);
}
