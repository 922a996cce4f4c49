#include "node/health/pager.h"

#include <string.h>

#include "base/hash.h"
#include "base/text.h"

/* ---- the memory ---- */

static struct pager_page *page_find(struct pager *p, uint64_t key)
{
    for (unsigned i = 0; i < p->pages_n; i++) {
        if (p->pages[i].key == key) {
            return &p->pages[i];
        }
    }
    return NULL;
}

/* When the memory is full, the oldest of the least severe pages gives way. Ends go first. */
static void remember(struct pager *p, const struct pager_page *page)
{
    struct pager_page *at = page_find(p, page->key);
    if (at == NULL && p->pages_n < PAGER_PAGES_MAX) {
        p->pages[p->pages_n++] = *page;
        return;
    }
    if (at != NULL) {
        *at = page->told_ms > at->told_ms ? *page : *at;
        return;
    }
    at = p->pages;
    for (struct pager_page *x = p->pages; x < p->pages + PAGER_PAGES_MAX; x++) {
        if (x->severity != at->severity ? x->severity < at->severity : x->told_ms < at->told_ms) {
            at = x;
        }
    }
    *at = *page;
}

static void forget_ends(struct pager *p, uint64_t wall_ms)
{
    for (unsigned i = p->pages_n; i > 0; i--) {
        struct pager_page *x = &p->pages[i - 1];
        if (x->severity == SEVERITY_OK && x->told_ms + PAGER_FORGET_MS < wall_ms) {
            *x = p->pages[--p->pages_n];
        }
    }
}

void pager_learn(struct pager *p, const Mq__NodeView *other, enum node_role role)
{
    for (size_t i = 0; role != ROLE_WITNESS && i < other->n_pages && i < PAGER_PAGES_MAX; i++) {
        const Mq__PagerPage *m = other->pages[i];
        struct pager_page page = {
            .key = m->key,
            .source = m->source,
            .told_ms = m->told_ms,
            .severity = m->severity < SEVERITY_COUNT ? (enum severity)m->severity : SEVERITY_RED,
            .users = m->users};
        text_format(page.name, sizeof(page.name), "%s", m->name);
        for (; page.named_n < m->n_named && page.named_n < FINDING_NAMED_MAX; page.named_n++) {
            page.named[page.named_n] = m->named[page.named_n];
        }
        remember(p, &page);
    }
}

void pager_encode(const struct pager_page *page, Mq__PagerPage *out_m)
{
    out_m->key = page->key;
    out_m->told_ms = page->told_ms;
    out_m->severity = page->severity;
    if (page->severity != SEVERITY_OK) {
        out_m->source = page->source;
        out_m->name = (char *)(uintptr_t)page->name;
        out_m->users = page->users;
        out_m->n_named = page->named_n;
        out_m->named = (uint32_t *)(uintptr_t)page->named;
    }
}

/* ---- findings as pages ---- */

static uint64_t hash_text(uint64_t hash, const char *text)
{
    return hash_bytes(hash, text, strlen(text) + 1);
}

/* A mail host and a node may have the same name. */
static uint64_t source_of(const char *what, const char *name)
{
    return hash_text(hash_text(HASH_START, what), name);
}

/* The findings of the verdict, the most severe one first; the mail comes last. NULL at the end. */
static const struct finding *finding_at(const struct verdict *v, unsigned i)
{
    return i < v->findings.n ? &v->findings.items[i] : i == v->findings.n ? &v->mail : NULL;
}

/* The users in a finding of a feed come and go, so its host names it. */
static struct pager_page page_of(const struct pager_sight *s, const struct finding *f)
{
    const char *object = f->feed != 0 ? s->view->feeds[f->feed - 1]->status->host : f->object;
    struct pager_page page = {.severity = f->severity, .users = f->users, .named_n = f->named_n};
    memcpy(page.named, f->named, sizeof(page.named));
    text_format(page.name, sizeof(page.name), "%s%s%s", f->id, object[0] != '\0' ? " " : "",
                object);
    page.key = hash_text(hash_text(HASH_START, f->id), object);
    page.key = hash_bytes(page.key, &(uint8_t){(uint8_t)f->cause}, 1);
    if (f->kind != FINDING_FEED_SILENT && f->kind != FINDING_HOME_DOWN) {
        page.source = source_of(f->feed != 0 ? "feed" : "node", object);
    }
    return page;
}

/* Would this node see the finding if it still held? A feed finds its problems again only some
 * time after its start. */
static bool in_sight(const struct pager_sight *s, const struct pager_page *told)
{
    for (const struct observed_node *n = s->o->nodes; n < s->o->nodes + s->o->nodes_n; n++) {
        if (!n->speaks && told->source == source_of("node", n->name)) {
            return false;
        }
    }
    for (size_t i = 0; i < s->view->n_feeds; i++) {
        const Mq__FeedView *f = s->view->feeds[i];
        bool starts = (f->status->sweep_end_ms == 0 && f->status->store[0] != '\0') ||
                      f->status->started_ms + s->view->delay_max_ms > s->view->as_of_ms;
        if ((f->silent || starts) && told->source == source_of("feed", f->status->host)) {
            return false;
        }
    }
    return s->verdict->whole;
}

/* If the last page could not name all users, a new name may be one that it has only counted. */
static bool has_new_user(const struct pager_page *now, const struct pager_page *told)
{
    for (unsigned i = 0; told->named_n >= told->users && i < now->named_n; i++) {
        unsigned k = 0;
        while (k < told->named_n && told->named[k] != now->named[i]) {
            k++;
        }
        if (k == told->named_n) {
            return true;
        }
    }
    return now->users > told->users;
}

/* told: NULL when there was no page. now: has the severity OK when the finding is gone. */
static enum page_change change_of(const struct pager_sight *s, const struct pager_page *now,
                                  const struct pager_page *told)
{
    enum severity before = told != NULL ? told->severity : SEVERITY_OK;
    bool red = now->severity == SEVERITY_RED;
    if (now->severity > before || (red && has_new_user(now, told))) {
        return red || s->view->quorum ? PAGE_NEWS : PAGE_SAME;
    }
    if (before == SEVERITY_OK || !in_sight(s, told)) {
        return PAGE_SAME;
    }
    if (now->severity == SEVERITY_OK) {
        return PAGE_ENDED;
    }
    return now->severity < before || (red && now->users < told->users) ? PAGE_EASED : PAGE_SAME;
}

/* ---- who pages ---- */

static bool comes_first(const struct pager *p, const struct pager_sight *s)
{
    const struct observed_node *self = &s->o->nodes[s->o->self];
    for (size_t i = 0; i < s->view->n_nodes; i++) {
        const Mq__NodeView *n = s->view->nodes[i];
        if (n->node == self->node || !n->up || n->role == ROLE_WITNESS) {
            continue;
        }
        if (self->role == ROLE_WITNESS
                ? n->pager_rank > PAGER_NONE
                : n->pager_rank > p->rank || (n->pager_rank == p->rank && n->node < self->node)) {
            return false;
        }
    }
    return p->rank != PAGER_NONE;
}

/* Sets the rank. True: this node pages now. */
static bool take_turn(struct pager *p, const struct pager_sight *s)
{
    bool witness = s->o->nodes[s->o->self].role == ROLE_WITNESS;
    if (p->ready_ms == 0 || !s->o->bootstrapped) {
        p->ready_ms = s->now_ms + PAGER_LASTS_MS;
    }
    p->rank = s->now_ms < p->ready_ms ? PAGER_NONE
              : s->view->quorum       ? PAGER_READY
                                      : PAGER_NO_QUORUM;
    p->first_ms = !comes_first(p, s) ? 0 : p->first_ms != 0 ? p->first_ms : s->now_ms;
    return p->first_ms != 0 &&
           s->now_ms - p->first_ms >= (witness ? PAGER_ALONE_MS : PAGER_FIRST_MS);
}

/* ---- a step ---- */

struct step {
    struct pager *p;
    const struct pager_sight *s;
    bool speaks, ordered;
    struct pager_order *order;
    unsigned changes_n;
    struct pager_change changes[PAGER_PAGES_MAX + FINDINGS_MAX + 1];
};

/* Notes a difference, and returns how long it has lasted. */
static uint64_t note(struct step *t, uint64_t key, enum page_change change)
{
    uint64_t since_ms = t->s->now_ms;
    for (unsigned i = 0; i < t->p->changes_n; i++) {
        const struct pager_change *c = &t->p->changes[i];
        since_ms = c->key == key && c->change == change ? c->since_ms : since_ms;
    }
    t->changes[t->changes_n++] = (struct pager_change){key, since_ms, change};
    return t->s->now_ms - since_ms;
}

static void write_subject(struct step *t, const struct finding *f)
{
    struct sentence s;
    sentence_init(&s, t->order->subject, sizeof(t->order->subject));
    if (f != NULL) {
        sentence_add(&s, "%s: %s%s%s", f->id, f->text, f->next[0] != '\0' ? ". Next: " : "",
                     f->next);
    } else {
        sentence_add(&s, "ENDED: %s. The status is now %s", t->order->page.name,
                     severity_word(t->s->verdict->summary_severity));
    }
    text_clean(t->order->subject);
}

/* f: NULL when the finding is gone. */
static void compare(struct step *t, struct pager_page now, const struct finding *f)
{
    const struct observation *o = t->s->o;
    const struct pager_page *told = page_find(t->p, now.key);
    enum page_change change = change_of(t->s, &now, told);
    if (change == PAGE_SAME || note(t, now.key, change) < PAGER_LASTS_MS) {
        return;
    }
    bool ends_own = change == PAGE_ENDED && told->own && t->p->rank != PAGER_NONE &&
                    o->nodes[o->self].role == ROLE_WITNESS;
    now.own = true;
    now.told_ms = told != NULL && told->told_ms >= o->wall_ms ? told->told_ms + 1 : o->wall_ms;
    if (t->speaks && change == PAGE_EASED) {
        remember(t->p, &now);
    } else if ((t->speaks || ends_own) && !t->ordered) {
        t->ordered = true;
        t->order->page = now;
        write_subject(t, f);
    }
}

static bool is_among(const uint64_t *keys, unsigned n, uint64_t key)
{
    while (n > 0 && keys[n - 1] != key) {
        n--;
    }
    return n > 0;
}

bool pager_step(struct pager *p, const struct pager_sight *s, struct pager_order *out_order)
{
    struct step t = {.p = p, .s = s, .speaks = take_turn(p, s), .order = out_order};
    uint64_t keys[FINDINGS_MAX + 1];
    unsigned keys_n = 0;
    const struct finding *f;
    forget_ends(p, s->o->wall_ms);
    for (unsigned i = 0; (f = finding_at(s->verdict, i)) != NULL; i++) {
        struct pager_page now = page_of(s, f);
        if (f->severity > SEVERITY_BLUE && !is_among(keys, keys_n, now.key)) {
            keys[keys_n++] = now.key;
            compare(&t, now, f);
        }
    }
    for (unsigned i = 0; i < p->pages_n; i++) {
        struct pager_page end = p->pages[i];
        end.severity = SEVERITY_OK;
        if (!is_among(keys, keys_n, end.key)) {
            compare(&t, end, NULL);
        }
    }
    memcpy(p->changes, t.changes, t.changes_n * sizeof(t.changes[0]));
    p->changes_n = t.changes_n;
    p->rank = t.ordered ? PAGER_TELLS : p->rank;
    return t.ordered;
}

void pager_told(struct pager *p, const struct pager_page *page)
{
    remember(p, page);
    for (unsigned i = 0; i < p->changes_n; i++) {
        if (p->changes[i].key == page->key) {
            p->changes[i].change = PAGE_SAME; /* further news about it have to last, too */
        }
    }
}

void pager_failed(struct pager *p, uint64_t now_ms)
{
    p->rank = PAGER_NONE;
    p->ready_ms = now_ms + PAGER_AGAIN_MS;
}
