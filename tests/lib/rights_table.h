/* The tables of docs/security.md, and a message for each of their rows. The messages are made by
 * their descriptors: every name in them is the mail host's own (mx1 at beijing with store1), or
 * every name is another's.
 *
 *     rights_table_read();
 *     rights_table_each(try, arg);   try() gets each request of the wire, with its row or NULL */
#ifndef MQ_TESTS_LIB_RIGHTS_TABLE_H
#define MQ_TESTS_LIB_RIGHTS_TABLE_H

#include <stdbool.h>

#include "proto/api.pb-c.h"
#include "tests/lib/check.h"

#define RIGHTS_ROWS_MAX 128

enum rights_column {
    RIGHTS_HOST_OWN,
    RIGHTS_HOST_OTHER,
    RIGHTS_VIEWER,
    RIGHTS_OPERATOR,
    RIGHTS_ADMIN,
    RIGHTS_COLUMNS
};

struct rights_row {
    char section[64], request[64]; /* "Commands", "verify deep" */
    bool may[RIGHTS_COLUMNS], used;
};

static struct rights_row rights_rows[RIGHTS_ROWS_MAX];
static unsigned rights_rows_n;

/* ---- the document ---- */

static void rights_row_read(const char *line, const char *section)
{
    struct rights_row *r = &rights_rows[rights_rows_n];
    char cells[RIGHTS_COLUMNS][8];
    if (sscanf(line, "| `%63[^`]` | %7s | %7s | %7s | %7s | %7s |", r->request, cells[0], cells[1],
               cells[2], cells[3], cells[4]) != 1 + RIGHTS_COLUMNS) {
        return;
    }
    CHECK(++rights_rows_n < RIGHTS_ROWS_MAX);
    snprintf(r->section, sizeof(r->section), "%s", section);
    for (int i = 0; i < RIGHTS_COLUMNS; i++) {
        CHECK(strcmp(cells[i], "yes") == 0 || strcmp(cells[i], "no") == 0);
        r->may[i] = strcmp(cells[i], "yes") == 0;
    }
}

static void rights_table_read(const char *file)
{
    char line[512], section[64] = "";
    FILE *f = fopen(file, "r");
    CHECK(f != NULL);
    while (fgets(line, sizeof(line), f) != NULL) {
        (void)sscanf(line, "### %63[A-Za-z]", section);
        rights_row_read(line, section);
    }
    fclose(f);
    CHECK(rights_rows_n > 40);
}

static struct rights_row *rights_row_find(const char *section, const char *request)
{
    for (unsigned i = 0; i < rights_rows_n; i++) {
        struct rights_row *r = &rights_rows[i];
        if (strcmp(r->section, section) == 0 && strcmp(r->request, request) == 0) {
            r->used = true;
            return r;
        }
    }
    CHECK_FAIL("%s: docs/security.md has no row for `%s`", section, request);
}

/* ---- messages ---- */

static const char *rights_name(const char *field, const char *message, bool own)
{
    if (strcmp(field, "user") == 0 && strncmp(message, "queue", 5) == 0) {
        return own ? "queue/mx1" : "queue/mx2";
    }
    return strcmp(field, "store") == 0  ? own ? "store1" : "store2"
           : strcmp(field, "site") == 0 ? own ? "beijing" : "shanghai"
           : strcmp(field, "host") == 0 ? own ? "mx1" : "mx2"
                                        : "anna";
}

/* A message whose names are those of one host. flag: a field to set, or NULL. */
static void *rights_message(const ProtobufCFieldDescriptor *of, bool own, const char *flag)
{
    const ProtobufCMessageDescriptor *d = of->descriptor;
    uint8_t *m = calloc(1, d->sizeof_message);
    CHECK(m != NULL);
    protobuf_c_message_init(d, m);
    for (unsigned i = 0; i < d->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &d->fields[i];
        if (f->type == PROTOBUF_C_TYPE_STRING && f->label != PROTOBUF_C_LABEL_REPEATED) {
            *(const char **)(void *)(m + f->offset) = rights_name(f->name, of->name, own);
        } else if (flag != NULL && strcmp(f->name, flag) == 0) {
            CHECK_EQ(f->type, PROTOBUF_C_TYPE_BOOL);
            *(protobuf_c_boolean *)(void *)(m + f->offset) = 1;
        }
    }
    return m;
}

/* message: a Command, Query or Admin as this column's holder sends it. */
typedef void rights_try(void *arg, struct rights_row *row, enum rights_column column,
                        const void *message);

static void rights_try_one(const char *section, const ProtobufCMessageDescriptor *whole,
                           const ProtobufCFieldDescriptor *f, const char *flag, rights_try *try,
                           void *arg)
{
    char request[160];
    snprintf(request, sizeof(request), "%s%s%s", f->name, flag != NULL ? " " : "",
             flag != NULL ? flag : "");
    struct rights_row *row = rights_row_find(section, request);
    for (int column = 0; column < RIGHTS_COLUMNS; column++) {
        uint8_t *m = calloc(1, whole->sizeof_message);
        CHECK(m != NULL);
        protobuf_c_message_init(whole, m);
        void *inner = rights_message(f, column != RIGHTS_HOST_OTHER, flag);
        *(uint32_t *)(void *)(m + f->quantifier_offset) = f->id;
        *(void **)(void *)(m + f->offset) = inner;
        try(arg, row, (enum rights_column)column, m);
        free(inner);
        free(m);
    }
}

/* Every member of the oneof of `whole`, and once more for each flag that needs more rights. */
static void rights_table_each(const char *section, const ProtobufCMessageDescriptor *whole,
                              rights_try *try, void *arg)
{
    static const char *const flags[] = {"apply", "deep", "recompute", "repair"};
    for (unsigned i = 0; i < whole->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &whole->fields[i];
        rights_try_one(section, whole, f, NULL, try, arg);
        for (size_t n = 0; n < sizeof(flags) / sizeof(flags[0]); n++) {
            const ProtobufCFieldDescriptor *flag =
                protobuf_c_message_descriptor_get_field_by_name(f->descriptor, flags[n]);
            if (flag != NULL && flag->type != PROTOBUF_C_TYPE_UINT32) {
                rights_try_one(section, whole, f, flags[n], try, arg);
            }
        }
    }
}

#endif
