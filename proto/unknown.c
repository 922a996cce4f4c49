/* Walks along the descriptor of the message. The recursion is as deep as the .proto files nest. */
#include "proto/unknown.h"

#include <stdint.h>

/* The values of a field that holds strings or messages. Each is a pointer, and may be NULL. */
static void *const *values_of(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f,
                              size_t *out_n)
{
    const void *value = (const uint8_t *)m + f->offset;
    const void *quantifier = (const uint8_t *)m + f->quantifier_offset;
    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        *out_n = *(const size_t *)quantifier;
        return *(void *const *const *)value;
    }
    bool one_of = (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
    *out_n = !one_of || *(const uint32_t *)quantifier == f->id;
    return value;
}

bool unknown_fields_ok(const ProtobufCMessage *m)
{
    for (unsigned i = 0; i < m->n_unknown_fields; i++) {
        if (m->unknown_fields[i].tag == 0) {
            return false;
        }
    }
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        size_t n = 0;
        void *const *inner = f->type == PROTOBUF_C_TYPE_MESSAGE ? values_of(m, f, &n) : NULL;
        for (size_t k = 0; k < n; k++) {
            if (inner[k] != NULL && !unknown_fields_ok(inner[k])) {
                return false;
            }
        }
    }
    return true;
}

void unknown_texts_clear(ProtobufCMessage *m)
{
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        bool text = f->type == PROTOBUF_C_TYPE_STRING;
        size_t n = 0;
        void *const *inner =
            text || f->type == PROTOBUF_C_TYPE_MESSAGE ? values_of(m, f, &n) : NULL;
        for (size_t k = 0; k < n; k++) {
            if (inner[k] != NULL && !text) {
                unknown_texts_clear(inner[k]);
            } else if (inner[k] != NULL && *(char *)inner[k] != '\0') { /* "" is read-only */
                *(char *)inner[k] = '\0';
            }
        }
    }
}
