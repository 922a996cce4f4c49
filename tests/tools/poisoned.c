/* mailquorumd with a fault: it can't apply a dictionary transaction whose key begins with "poison".
 * The linker calls __wrap_ here in the place of the product's function (CMakeLists.txt), so the
 * product has no line for it. */
#include <string.h>

#include "node/mailquorumd_main.c"
#include "storage/apply.h"

enum status __real_apply_dict(struct apply *a, const Mq__DictTransaction *c);
enum status __wrap_apply_dict(struct apply *a, const Mq__DictTransaction *c);

enum status __wrap_apply_dict(struct apply *a, const Mq__DictTransaction *c)
{
    if (c->n_ops > 0 && c->ops[0]->key.len >= 6 && memcmp(c->ops[0]->key.data, "poison", 6) == 0) {
        rows_fail(a->rows, STATUS_CORRUPT);
        return STATUS_CORRUPT;
    }
    return __real_apply_dict(a, c);
}
