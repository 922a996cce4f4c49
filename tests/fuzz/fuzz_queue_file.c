/* Tries any bytes as a queue file. The reader ends, and all that it names lies within the file. A
 * Message-ID has only visible characters, because it goes into a file of lines. */
#include <string.h>

#include "base/must.h"
#include "mailhost/shadow/queue_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void inside(struct bytes part, struct bytes file)
{
    must(part.size == 0 ||
         (part.data >= file.data && part.data + part.size <= file.data + file.size));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes file = {data, size};
    struct queue_file f;
    struct buffer text = {0};
    enum status s = queue_file_read(file, &f, &text);
    must(s == OK || (s == STATUS_WRONG_FORMAT && f.why[0] != '\0'));
    must(text.size <= 2 * size + 2);
    inside(f.sender, file);
    inside(f.envelope_id, file);
    for (size_t i = 0; i < f.recipients_n; i++) {
        inside(f.recipients[i].address, file);
        inside(f.recipients[i].original, file);
    }
    must(strnlen(f.message_id, sizeof(f.message_id)) <= MESSAGE_ID_MAX);
    for (const char *c = f.message_id; *c != '\0'; c++) {
        must(*c > ' ' && *c < 0x7f);
    }
    queue_file_deinit(&f);
    buffer_deinit(&text);
    return 0;
}
