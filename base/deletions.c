#include "base/deletions.h"

#include <string.h>
#include <strings.h>

/* What common clients and servers call them. Dovecot's listing does not tell the special use. */
static const char *const trash[] = {
    "Trash",
    "Deleted",
    "Deleted Items",
    "Deleted Messages",
    "Bin",
    "Junk",
    "Junk E-mail",
    "Junk Email",
    "Spam",
    "Bulk Mail",
    "Papierkorb",
    "Gel\u00f6schte Elemente",
    "Gel\u00f6schte Objekte",
    "Corbeille",
    "\u00c9l\u00e9ments supprim\u00e9s",
    "Courrier ind\u00e9sirable",
    "Papelera",
    "Elementos eliminados",
    "Correo no deseado",
    "Cestino",
    "Posta eliminata",
    "Posta indesiderata",
    "Prullenbak",
    "Verwijderde items",
    "Lixeira",
    "Itens Exclu\u00eddos",
    "Kosz",
    "Elementy usuni\u0119te",
    "\u041a\u043e\u0440\u0437\u0438\u043d\u0430",
    "\u0421\u043f\u0430\u043c",
    "\u5df2\u5220\u9664",
    "\u5df2\u5220\u9664\u90ae\u4ef6",
    "\u5783\u573e\u90ae\u4ef6",
};

static bool is_trash(const char *part, size_t size)
{
    for (size_t i = 0; i < sizeof(trash) / sizeof(trash[0]); i++) {
        if (strlen(trash[i]) == size && strncasecmp(part, trash[i], size) == 0) {
            return true;
        }
    }
    return false;
}

enum mailbox_use deletions_use(const char *name)
{
    for (const char *part = name; part != NULL;) {
        const char *end = strchr(part, '/');
        if (is_trash(part, end == NULL ? strlen(part) : (size_t)(end - part))) {
            return MAILBOX_TRASH;
        }
        part = end == NULL ? NULL : end + 1;
    }
    return strcasecmp(name, "INBOX") == 0 ? MAILBOX_INBOX : MAILBOX_KEEPS;
}

void deletions_init(struct deletions *d, const struct deletions_day *day)
{
    *d = (struct deletions){.day = *day};
}

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* How many of the messages that it had are gone, if none of the new ones is? */
static uint64_t not_among(const struct deletions_box *b)
{
    return minus(b->had, minus(b->has, b->came));
}

void deletions_count(struct deletions *d, const struct deletions_box *b)
{
    uint64_t lost = minus(b->had, b->has);
    uint64_t replaced = not_among(b) - lost;
    uint64_t had_today = b->had + b->lost_today;
    bool half =
        lost > 0 && had_today > DELETIONS_MAILBOX_MIN && lost + b->lost_today >= had_today / 2;
    d->went_back |= b->went_back;
    d->had += b->had;
    d->has += b->has;
    d->gained += minus(b->has, b->had);
    d->folders_had += b->use != MAILBOX_INBOX && b->had > 0;
    d->folders_lost += b->use != MAILBOX_INBOX && b->had > 0 && b->gone;
    if (b->use == MAILBOX_KEEPS) {
        d->keeps_had += b->had;
        d->keeps_lost += lost;
        d->keeps_replaced += replaced;
        d->half |= half;
    } else if (b->use == MAILBOX_INBOX) {
        d->inbox_lost += lost;
        d->inbox_replaced += replaced;
        d->inbox_half |= half;
        d->inbox_kept |= b->had * 2 > b->ever;
    }
}

static bool by_pop3(const struct deletions *d)
{
    return !d->inbox_kept && d->keeps_had < DELETIONS_POP3_KEEPS &&
           d->inbox_lost <= DELETIONS_POP3_MAX;
}

static bool folders_vanished(const struct deletions *d)
{
    return d->folders_lost >= DELETIONS_FOLDERS_MIN && d->folders_lost * 2 > d->folders_had;
}

static bool percent(uint64_t part, uint64_t whole, uint64_t least)
{
    return part * 100 >= whole * least;
}

static uint64_t shrunk(const struct deletions *d)
{
    return d->keeps_lost + (by_pop3(d) ? 0 : d->inbox_lost);
}

static uint64_t swapped(const struct deletions *d)
{
    return d->keeps_replaced + (by_pop3(d) ? 0 : d->inbox_replaced);
}

/* A user may move old mail away while new mail comes. Then another mailbox has gained it. */
static uint64_t replaced(const struct deletions *d)
{
    uint64_t n = minus(swapped(d), minus(d->gained, shrunk(d)));
    return n >= DELETIONS_REPLACED_MIN && percent(n, d->had, DELETIONS_USER_PERCENT) ? n : 0;
}

uint64_t deletions_lost(const struct deletions *d)
{
    return replaced(d) + minus(shrunk(d), d->gained);
}

enum deletions_limit deletions_judge(const struct deletions *d, const struct deletions_day *store)
{
    uint64_t lost = deletions_lost(d);
    uint64_t day = d->day.lost + lost;
    uint64_t had = d->day.since_ms != 0 ? d->day.had : d->had;
    uint64_t all = store->lost + lost;
    if (d->went_back) {
        return DELETIONS_WENT_BACK;
    }
    if (lost == 0) {
        return DELETIONS_PASS;
    }
    if (folders_vanished(d)) {
        return DELETIONS_OF_FOLDERS;
    }
    if (replaced(d) > 0) {
        return DELETIONS_REPLACED;
    }
    if (lost > DELETIONS_FEW && day >= DELETIONS_MAILBOX_MIN / 2 &&
        (d->half || (d->inbox_half && !by_pop3(d)))) {
        return DELETIONS_OF_MAILBOX;
    }
    if (day >= DELETIONS_USER_MAX ||
        (day >= DELETIONS_USER_MIN && percent(day, had, DELETIONS_USER_PERCENT))) {
        return DELETIONS_OF_USER;
    }
    bool many = all >= DELETIONS_STORE_MIN && percent(all, store->had, DELETIONS_STORE_PERCENT);
    return many && (lost >= DELETIONS_STORE_USER || d->folders_lost > 0) ? DELETIONS_OF_STORE
                                                                         : DELETIONS_PASS;
}

const char *deletions_limit_name(enum deletions_limit limit)
{
    static const char *const names[] = {"none",     "folders", "mailbox", "user",
                                        "replaced", "store",   "uidnext"};
    return names[limit];
}

void deletions_pass_day(struct deletions_day *day, uint64_t now_ms)
{
    if (day->since_ms != 0 && now_ms - day->since_ms >= DELETIONS_DAY_MS) {
        *day = (struct deletions_day){0};
    }
}

void deletions_note(struct deletions_day *day, uint64_t now_ms, uint64_t had, uint64_t lost)
{
    deletions_pass_day(day, now_ms);
    if (lost == 0) {
        return;
    }
    if (day->since_ms == 0) {
        *day = (struct deletions_day){.since_ms = now_ms, .had = had};
    }
    day->lost += lost;
}
