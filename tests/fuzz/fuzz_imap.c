/* Feeds any bytes from an IMAP server, in pieces of any size, through the parser and through a
 * whole pull. The code does not crash, its memory stays within the stated maxima, and the pages are
 * in order. The target also tries the bytes as a mailbox name: a name that decodes must encode to
 * the same bytes.
 *
 *   input: u8 size of the pieces less one, u8 options, then the bytes of the server. The options:
 *     bit 2      the bytes begin with the greeting; otherwise they follow the answer to EXAMINE
 *     bit 3      the first ~ stands for so many digits that its response is too long
 *     bits 4..7  the cursor */
#include <stdlib.h>
#include <string.h>

#include "base/must.h"
#include "mailhost/dovecot/message_list.h"
#include "mailhost/dovecot/imap_pull.h"
#include "mailhost/dovecot/listing.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_page(const struct imap_pull *p)
{
    const struct pull_page *page = &p->page;
    must(page->first_uid >= 1);
    must(page->first_uid <= page->last_uid);
    must(page->messages_n <= PULL_PAGE_MESSAGES_MAX);
    for (uint32_t i = 0; i < page->messages_n; i++) {
        must(page->messages[i].uid >= page->first_uid && page->messages[i].uid <= page->last_uid);
        must(i == 0 || page->messages[i].uid > page->messages[i - 1].uid);
        must(page->messages[i].guid_n <= MESSAGE_GUID_MAX);
    }
    for (uint32_t i = 0; i < page->vanished_n; i++) {
        must(page->vanished[i].first <= page->vanished[i].last);
        must(page->vanished[i].last >= page->first_uid &&
             page->vanished[i].first <= page->last_uid);
        must(i == 0 || page->vanished[i].first > page->vanished[i - 1].last + 1);
    }
}

static void pull(const uint8_t *data, size_t size, size_t piece, const struct pull_cursor *c)
{
    struct imap_pull p;
    must(imap_pull_init(&p) == OK);
    size_t at = 0, events = 0;
    while (events < 4 * size + 16) {
        size_t n = size - at < piece ? size - at : piece, used;
        enum pull_event e = imap_pull_input(&p, data + at, n, &used);
        must(used <= n);
        at += used;
        events++;
        imap_pull_written(&p, imap_pull_output(&p).size);
        if (e == PULL_FAILED || (e == PULL_MORE && at == size)) {
            break;
        }
        if (e == PULL_PAGE) {
            check_page(&p);
        } else if (e == PULL_READY || e == PULL_DONE) {
            must(!imap_pull_subscribed(&p, "INBOX") || p.subscriptions_n > 0);
            must(imap_pull_mailbox(&p, "INBOX", 1, c) == OK);
        }
    }
    imap_pull_end(&p);
    imap_pull_deinit(&p);
}

static void names(const uint8_t *data, size_t size)
{
    char utf8[MAILBOX_NAME_MAX + 1], imap[MAILBOX_NAME_IMAP_MAX + 1], again[MAILBOX_NAME_MAX + 1];
    if (mailbox_name_from_imap((const char *)data, size, utf8) == OK) {
        must(mailbox_name_to_imap(utf8, imap) == OK);
        must(mailbox_name_from_imap(imap, strlen(imap), again) == OK);
        must(strcmp(utf8, again) == 0);
        mailbox_name_swap_separator(again, '.');
        must(strlen(again) == strlen(utf8) && strchr(again, '\n') == NULL);
    }
}

static void count_row(void *arg, const struct listing_row *row)
{
    must(strlen(row->name) <= MAILBOX_NAME_MAX);
    (*(size_t *)arg)++;
}

static void listing(const uint8_t *data, size_t size)
{
    size_t rows = 0;
    struct listing l;
    listing_init(&l, count_row, &rows);
    if (listing_input(&l, data, size / 2) == OK) {
        listing_input(&l, data + size / 2, size - size / 2);
    }
    listing_end(&l);
    must(rows <= size);
    listing_deinit(&l);
}

/* An input that really held a response over the maximum would slow down all fuzzing. */
static void append(struct buffer *b, const uint8_t *data, size_t size, bool stretch)
{
    const uint8_t *mark = stretch ? memchr(data, '~', size) : NULL;
    size_t before = mark != NULL ? (size_t)(mark - data) : size;
    must(buffer_append(b, data, before) == OK);
    if (mark != NULL) {
        uint8_t *digits;
        must(buffer_reserve(b, IMAP_RESPONSE_MAX, &digits) == OK);
        memset(digits, '1', IMAP_RESPONSE_MAX);
        b->size += IMAP_RESPONSE_MAX;
        must(buffer_append(b, mark + 1, size - before - 1) == OK);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct pull_cursor cursors[] = {
        {0},
        {.uidvalidity = 1, .uidnext = 1, .modseq = 1},
        {.uidvalidity = 1,
         .uidnext = 1,
         .modseq = 1,
         .in_progress = true,
         .from_modseq = 1,
         .to_modseq = 2,
         .next_uid = 7},
        {.uidvalidity = 1, .uidnext = 5, .modseq = 3},
        {.uidvalidity = 1, .uidnext = 5},
        {.uidvalidity = 2, .uidnext = 5, .modseq = 3},
        {.sizeless = 2},
        {.uidvalidity = 1, .uidnext = 5, .modseq = 3, .sizeless = 2},
    };
    static const char start[] =
        "* PREAUTH hi\r\nm1 OK e\r\n* NAMESPACE ((\"\" \"/\")) NIL NIL\r\nm2 OK n\r\n"
        "* LIST () \"/\" INBOX\r\nm3 OK l\r\n* 3 EXISTS\r\n* OK [UIDVALIDITY 1] v\r\n"
        "* OK [UIDNEXT 9] n\r\n* OK [HIGHESTMODSEQ 5] h\r\nm4 OK e\r\n";
    if (size < 3) {
        return 0;
    }
    names(data, size);
    listing(data, size);
    size_t piece = (size_t)data[0] + 1;
    const struct pull_cursor *c = &cursors[(data[1] >> 4) % (sizeof(cursors) / sizeof(*c))];
    struct buffer all = {0};
    if ((data[1] & 4) == 0) {
        must(buffer_append(&all, start, sizeof(start) - 1) == OK);
    }
    append(&all, data + 2, size - 2, (data[1] & 8) != 0);
    if (all.size > IMAP_RESPONSE_MAX) {
        piece += 65536; /* small pieces would take too long */
    }
    uint8_t *exact = malloc(all.size); /* the sanitizer sees a read behind its end */
    must(exact != NULL);
    pull(memcpy(exact, all.data, all.size), all.size, piece, c);
    free(exact);
    buffer_deinit(&all);
    return 0;
}
