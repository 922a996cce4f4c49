/* Fuzzes a snapshot file. Reading ends with a status and a sentence, and a visitor sees nothing out
 * of order. The input is the frames in clear, and the target seals them, to reach the code behind
 * the check of the tags. If the first byte is odd, it then damages the file. */
#include "ctl/setup/snapshot_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/must.h"
#include "ctl/setup/snapshot_seal.h"
#include "proto/frame.h"

#define SIZE_MAX_FUZZED 65536u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct seen {
    bool head;
    uint64_t size, offset;
    uint32_t shards;
};

static enum status on_head(void *arg, const Mq__SnapshotFileHead *m)
{
    struct seen *s = arg;
    must(!s->head && m->cluster_id.len == 16);
    s->head = true;
    return OK;
}

static enum status on_shard(void *arg, const Mq__SnapshotFileShard *m)
{
    struct seen *s = arg;
    must(s->head && s->offset == s->size);
    must(m->state == MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING
             ? m->size == 0
             : m->size > 0 && m->digest.len == 16 && m->environment.len == 16);
    s->size = m->size;
    s->offset = 0;
    return OK;
}

static enum status on_data(void *arg, uint64_t offset, struct bytes data, bool last)
{
    struct seen *s = arg;
    must(offset == s->offset && data.size > 0 && data.size <= s->size - s->offset);
    s->offset += data.size;
    must(last == (s->offset == s->size));
    s->shards += last;
    return OK;
}

/* The bytes behind the last whole frame become one piece. */
static void seal_frames(const struct seal *keys, struct bytes in, struct buffer *out)
{
    struct snapshot_seal seal;
    struct frame f;
    must(snapshot_seal_begin(&seal, keys, out) == OK);
    for (size_t at = 0, step = 0; at < in.size; at += step) {
        if (frame_decode((struct bytes){in.data + at, in.size - at}, &f, &step) != OK) {
            step = in.size - at;
        }
        must(snapshot_seal_close(&seal, (struct bytes){in.data + at, step}, out) == OK);
    }
    snapshot_seal_deinit(&seal);
}

/* The upper six bits of `how` say where. The bit below them says whether the file ends there. */
static void damage(struct buffer *file, uint8_t how)
{
    size_t at = file->size * (how >> 2) / 64;
    file->data[at] ^= 0x80;
    file->size = (how & 2) != 0 ? at : file->size;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char line[] =
        "mailquorum-log-key-1 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
    static struct seal *keys;
    char path[40];
    struct seen seen = {0};
    struct error e = {0};
    struct buffer file = {0};
    const struct snapshot_visitor v = {on_head, on_shard, on_data, &seen};
    if (size < 1 || size > SIZE_MAX_FUZZED) {
        return 0;
    }
    bool damaged = (data[0] & 1) != 0;
    int fd = memfd_create("snapshot", MFD_CLOEXEC);
    must(fd >= 0 && (keys != NULL || seal_parse(line, strlen(line), &keys, &e) == OK));
    seal_frames(keys, (struct bytes){data + 1, size - 1}, &file);
    if (damaged) {
        damage(&file, data[0]);
    }
    must(write(fd, file.data, file.size) == (ssize_t)file.size);
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    enum status s = snapshot_file_read(path, keys, &v, &e);
    must((s == OK) == (e.text[0] == '\0'));
    must(s != OK || (!damaged && seen.head && seen.offset == seen.size));
    close(fd);
    buffer_deinit(&file);
    return 0;
}
