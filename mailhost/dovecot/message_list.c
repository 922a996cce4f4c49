/* `doveadm -f tab fetch 'uid guid'`, line by line. */
#include "mailhost/dovecot/message_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "mailhost/dovecot/doveadm.h"

static void take_line(struct message_list *l)
{
    char *end;
    l->line[l->line_n] = '\0';
    if (!l->head) {
        l->head = true;
        l->status = strcmp(l->line, "uid\tguid") == 0 ? OK : STATUS_MALFORMED;
        return;
    }
    unsigned long uid = strtoul(l->line, &end, 10);
    if (*end != '\t' || uid == 0 || uid > UINT32_MAX) {
        l->status = STATUS_MALFORMED;
        return;
    }
    size_t at = (size_t)(end + 1 - l->line);
    l->status =
        l->message(l, (uint32_t)uid, (struct bytes){(const uint8_t *)l->line + at, l->line_n - at});
}

static void on_output(struct child *c, const uint8_t *data, size_t size)
{
    struct message_list *l = c->arg;
    for (size_t i = 0; i < size && l->status == OK; i++) {
        if (data[i] == '\n') {
            take_line(l);
            l->line_n = 0;
        } else if (l->line_n + 1 < sizeof(l->line)) {
            l->line[l->line_n++] = (char)data[i];
        } else {
            l->status = STATUS_MALFORMED;
        }
    }
}

static void on_ended(struct child *c)
{
    struct message_list *l = c->arg;
    bool whole = child_succeeded(c) && l->line_n == 0;
    l->done(l, l->status != OK ? l->status : whole ? OK : STATUS_IO);
}

enum status message_list_start(struct message_list *l, uv_loop_t *loop, const struct feed_config *f,
                               const char *user, const struct uuid *mailbox)
{
    l->child.output = on_output;
    l->child.ended = on_ended;
    l->child.arg = l;
    return doveadm_start_messages(&l->child, loop, f, user, mailbox);
}

size_t message_guid(struct bytes guid, char out[MESSAGE_GUID_MAX + 1])
{
    if (guid.size == 0) {
        return 0; /* the record has no GUID of an unreadable dbox file; data may be NULL */
    }
    if (guid.size <= MESSAGE_GUID_MAX) {
        memcpy(out, guid.data, guid.size);
        return guid.size;
    }
    XXH128_hash_t h = XXH3_128bits(guid.data, guid.size);
    snprintf(out, MESSAGE_GUID_MAX + 1, "%.31s:%016llx%016llx", (const char *)guid.data,
             (unsigned long long)h.high64, (unsigned long long)h.low64);
    return MESSAGE_GUID_MAX;
}
