/* Tries any bytes as what Postfix says to our milter, in pieces of the size that the first byte
 * names. The texts of each question end within their bounds, and each answer is a whole packet. */
#include <string.h>

#include "base/must.h"
#include "mailhost/shadow/milter.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define ENDS(text) (memchr(text, '\0', sizeof(text)) != NULL)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct milter m = {0};
    struct buffer in = {0}, out = {0};
    enum status s = OK;
    size_t at = 1;
    for (size_t n; s == OK && at < size; at += n) {
        n = size - at < data[0] + 1u ? size - at : data[0] + 1u;
        must(buffer_append(&in, data + at, n) == OK);
        while ((s = milter_input(&m, &in, &out)) == OK && m.question != MILTER_NOTHING) {
            must(ENDS(m.id) && ENDS(m.sender) && ENDS(m.client));
            bool allowed = milter_is_allowed(&m, "192.0.2.0/24 2001:db8::/32 a.test b@c.test");
            must(milter_answer(&m, allowed ? NULL : "451 later", &out) == OK);
        }
    }
    for (at = 0; at < out.size; at += 4 + get_be32(out.data + at)) {
    }
    must(at == out.size);
    buffer_deinit(&in);
    buffer_deinit(&out);
    return 0;
}
