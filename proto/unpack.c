#include "proto/unpack.h"

#include <stdbool.h>

static bool take_varint(struct bytes *b, uint64_t *out_v)
{
    *out_v = 0;
    for (unsigned shift = 0; shift < 64 && b->size > 0; shift += 7) {
        uint8_t byte = *b->data;
        b->data++;
        b->size--;
        *out_v |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0) {
            return true;
        }
    }
    return false;
}

/* Takes the value behind a field's key. The value of a varint is returned as empty. */
static bool take_value(struct bytes *b, unsigned wire, struct bytes *out_value)
{
    uint64_t size = wire == 1 ? 8 : wire == 5 ? 4 : 0;
    bool ok = wire == 0 || wire == 2 ? take_varint(b, &size) : wire == 1 || wire == 5;
    size = wire == 0 ? 0 : size;
    if (!ok || size > b->size) {
        return false;
    }
    *out_value = (struct bytes){b->data, (size_t)size};
    b->data += size;
    b->size -= (size_t)size;
    return true;
}

/* The recursion is as deep as the .proto files nest. */
static bool count(const ProtobufCMessageDescriptor *d, struct bytes b, uint32_t *left)
{
    while (b.size > 0) {
        uint64_t key;
        struct bytes value;
        if (*left == 0 || !take_varint(&b, &key) || !take_value(&b, key & 7, &value)) {
            return false;
        }
        --*left;
        const ProtobufCFieldDescriptor *f =
            (key & 7) == 2 && key >> 3 <= UINT32_MAX
                ? protobuf_c_message_descriptor_get_field(d, (unsigned)(key >> 3))
                : NULL;
        if (f != NULL && f->type == PROTOBUF_C_TYPE_MESSAGE && !count(f->descriptor, value, left)) {
            return false;
        }
    }
    return true;
}

void *unpack(const ProtobufCMessageDescriptor *d, ProtobufCAllocator *allocator, struct bytes b,
             uint32_t fields_max)
{
    return count(d, b, &fields_max) ? protobuf_c_message_unpack(d, allocator, b.size, b.data)
                                    : NULL;
}

struct block *pack_block(const ProtobufCMessage *m)
{
    struct block *b = block_new(protobuf_c_message_get_packed_size(m));
    if (b != NULL) {
        protobuf_c_message_pack(m, b->data);
    }
    return b;
}

enum status pack_append(const ProtobufCMessage *m, struct buffer *out)
{
    uint8_t *at;
    size_t n = protobuf_c_message_get_packed_size(m);
    enum status s = buffer_reserve(out, n, &at);
    if (s == OK) {
        out->size += protobuf_c_message_pack(m, at);
    }
    return s;
}
