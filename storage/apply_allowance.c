#include "storage/apply_allowance.h"

#include <string.h>

#include <xxhash.h>

static void name_taker(const struct apply *a, struct allowance_row *out_r)
{
    struct bytes name = a->author.name;
    out_r->kind = a->author.kind;
    out_r->name_size = (uint8_t)(name.size < sizeof(out_r->name) ? name.size : sizeof(out_r->name));
    if (out_r->name_size > 0) {
        memcpy(out_r->name, name.data, out_r->name_size);
    }
}

uint64_t allowance_taker(const struct apply *a)
{
    struct allowance_row who = {0};
    name_taker(a, &who);
    return XXH3_64bits(who.name, who.name_size) + who.kind;
}

/* A zeroed row when the table has none. */
static struct allowance_row load(struct apply *a, const struct key *k)
{
    struct bytes value;
    struct allowance_row row = {0};
    if (rows_get(a->rows, TABLE_ALLOWANCE, k, &value)) {
        rows_fail(a->rows, allowance_row_decode(value, &row));
    }
    return row;
}

bool allowance_has_room(struct apply *a, enum allowance_table t, uint32_t owner, uint64_t used,
                        uint64_t max, uint64_t more)
{
    struct key k = key_allowance((uint8_t)t, owner, allowance_taker(a));
    return allowance_allows(load(a, &k).used, used, max, more);
}

void allowance_change(struct apply *a, enum allowance_table t, uint32_t owner, uint64_t taker,
                      int64_t more)
{
    uint8_t bytes[ALLOWANCE_ROW_BYTES_MAX];
    struct key k = key_allowance((uint8_t)t, owner, taker);
    if (more == 0) {
        return;
    }
    struct allowance_row row = load(a, &k);
    if (row.used == 0) {
        name_taker(a, &row);
    }
    row.used += (uint64_t)more;
    if (row.used == 0) {
        rows_delete(a->rows, TABLE_ALLOWANCE, &k);
        return;
    }
    rows_put(a->rows, TABLE_ALLOWANCE, &k,
             (struct bytes){bytes, allowance_row_encode(&row, bytes)});
}
