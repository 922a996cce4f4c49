/* Writes frames to a file and reads them back. The reader checks every rule of the format: the
 * order, shards without gaps, the sizes and the end. */
#include "ctl/setup/snapshot_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "ctl/setup/snapshot_seal.h"
#include "proto/frame.h"
#include "proto/peer.pb-c.h"

#define PATH_BYTES      4096u
#define PAGE_BYTES      4096u
#define DIGEST_SIZE     16u
#define FRAME_BYTES_MAX (FRAME_HEAD_SIZE + FRAME_HEADER_MAX + FRAME_PAYLOAD_MAX)

/* One large sync at the end would hold up the Raft logs of a node that shares the disk. */
#define SYNC_BYTES (4u << 20)

struct snapshot_writer {
    char part[PATH_BYTES];
    int fd;
    bool named; /* the file is published, and must not be removed */
    struct snapshot_seal seal;
    struct buffer frame, out;
    bool open;                        /* a shard has begun and not ended */
    off_t begun_at;                   /* where that shard begins */
    uint8_t begun_tag[SEAL_TAG_SIZE]; /* of the piece before it */
    uint64_t size, offset, free_bytes_min;
};

static enum status disk_error(struct error *e, const char *path)
{
    return error_set(e, status_from_errno(errno), "%s: %s", path, strerror(errno));
}

/* ---- writing ---- */

static enum status write_all(struct snapshot_writer *w, struct error *e)
{
    for (size_t at = 0; at < w->out.size;) {
        ssize_t n = write(w->fd, w->out.data + at, w->out.size - at);
        if (n < 0 && errno != EINTR) {
            return disk_error(e, w->part);
        }
        at += n > 0 ? (size_t)n : 0;
    }
    buffer_clear(&w->out);
    return OK;
}

static enum status put(struct snapshot_writer *w, enum frame_kind kind, const ProtobufCMessage *m,
                       struct bytes payload, struct error *e)
{
    size_t size = protobuf_c_message_get_packed_size(m);
    uint8_t *header = malloc(size > 0 ? size : 1);
    enum status s = STATUS_NO_MEMORY;
    if (header != NULL) {
        protobuf_c_message_pack(m, header);
        buffer_clear(&w->frame);
        s = frame_encode(&w->frame, kind, (struct bytes){header, size}, payload);
    }
    free(header);
    if (s == OK) {
        s = snapshot_seal_close(&w->seal, (struct bytes){w->frame.data, w->frame.size}, &w->out);
    }
    return s == OK ? write_all(w, e) : error_set(e, s, "%s", status_text(s));
}

/* True if the file is empty or begins with our magic. Any other file must not be overwritten. */
static bool part_is_ours(int fd)
{
    uint8_t magic[SNAPSHOT_MAGIC_SIZE];
    ssize_t n = pread(fd, magic, sizeof(magic), 0);
    return n == 0 || (n == sizeof(magic) && memcmp(magic, SNAPSHOT_MAGIC, sizeof(magic)) == 0);
}

/* The writer holds the lock of FILE.part, and the lock ends with the process. So a file that a
 * killed save has left behind is started again. Another save may rename the file just before we get
 * the lock, so we check the name once more. */
static enum status part_open(struct snapshot_writer *w, struct error *e)
{
    struct stat mine, named;
    w->fd = open(w->part, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (w->fd < 0) {
        return disk_error(e, w->part);
    }
    if (flock(w->fd, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK
                   ? error_set(e, STATUS_EXISTS, "another snapshot is being taken into %s", w->part)
                   : disk_error(e, w->part);
    }
    if (fstat(w->fd, &mine) != 0 || stat(w->part, &named) != 0 || mine.st_ino != named.st_ino ||
        mine.st_dev != named.st_dev) {
        return error_set(e, STATUS_EXISTS, "another snapshot was taken into %s just now", w->part);
    }
    /* Whoever put it there, or had it open before, could change or delete the snapshot later. */
    bool private = mine.st_uid == geteuid() && (mine.st_mode & 077) == 0;
    if (!S_ISREG(mine.st_mode) || !private || !part_is_ours(w->fd)) {
        return error_set(
            e, STATUS_EXISTS,
            "%s exists, and is not an unfinished snapshot of yours. What to do: give another "
            "name",
            w->part);
    }
    return ftruncate(w->fd, 0) == 0 ? OK : disk_error(e, w->part);
}

static enum status name_is_free(const char *path, struct error *e)
{
    return access(path, F_OK) != 0
               ? OK
               : error_set(e, STATUS_EXISTS, "%s exists; give another name", path);
}

enum status snapshot_writer_open(const char *path, const struct seal *keys,
                                 const Mq__SnapshotFileHead *head, struct snapshot_writer **out_w,
                                 struct error *e)
{
    struct snapshot_writer *w = calloc(1, sizeof(*w));
    if (w == NULL) {
        return error_set(e, STATUS_NO_MEMORY, "out of memory");
    }
    w->fd = -1;
    if (snprintf(w->part, sizeof(w->part), "%s.part", path) >= (int)sizeof(w->part)) {
        free(w);
        return error_set(e, STATUS_INVALID, "the path is longer than %u bytes", PATH_BYTES - 6);
    }
    enum status s = name_is_free(path, e);
    s = s == OK ? part_open(w, e) : s;
    if (s != OK) {
        if (w->fd >= 0) {
            close(w->fd); /* another's file: it stays */
        }
        free(w);
        return s;
    }
    s = snapshot_seal_begin(&w->seal, keys, &w->out) == OK
            ? put(w, FRAME_SNAPSHOT_FILE_HEAD, &head->base, (struct bytes){NULL, 0}, e)
            : error_set(e, STATUS_NO_MEMORY, "out of memory");
    if (s != OK) {
        snapshot_writer_free(w);
        return s;
    }
    *out_w = w;
    return OK;
}

void snapshot_writer_keep_free(struct snapshot_writer *w, uint64_t bytes)
{
    w->free_bytes_min = bytes;
}

static bool has_room(const struct snapshot_writer *w, uint64_t size)
{
    struct statvfs disk;
    if (w->free_bytes_min == 0 || fstatvfs(w->fd, &disk) != 0) {
        return true;
    }
    uint64_t free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    return free_bytes >= size && free_bytes - size >= w->free_bytes_min;
}

static bool shard_good(const Mq__SnapshotFileShard *m)
{
    if (m->state != MQ__SNAPSHOT_STATE__SNAPSHOT_CONFIRMED &&
        m->state != MQ__SNAPSHOT_STATE__SNAPSHOT_UNCONFIRMED) {
        return m->state == MQ__SNAPSHOT_STATE__SNAPSHOT_MISSING && m->size == 0;
    }
    return m->digest.len == DIGEST_SIZE && m->environment.len == 16 && m->size != 0 &&
           m->size % PAGE_BYTES == 0 && m->index != 0;
}

enum status snapshot_writer_shard(struct snapshot_writer *w, const Mq__SnapshotFileShard *shard,
                                  struct error *e)
{
    if (w->open) {
        return error_set(e, STATUS_INVALID, "the shard before has not ended");
    }
    if (!shard_good(shard)) {
        return error_set(e, STATUS_MALFORMED, "the description of a shard cannot be read");
    }
    if (!has_room(w, shard->size)) {
        return error_set(e, STATUS_NO_SPACE,
                         "%s would fill its disk. What to do: make room, or use another disk",
                         w->part);
    }
    w->begun_at = lseek(w->fd, 0, SEEK_CUR);
    memcpy(w->begun_tag, w->seal.tag, SEAL_TAG_SIZE);
    w->open = shard->size > 0;
    w->size = shard->size;
    w->offset = 0;
    return put(w, FRAME_SNAPSHOT_FILE_SHARD, &shard->base, (struct bytes){NULL, 0}, e);
}

enum status snapshot_writer_data(struct snapshot_writer *w, uint64_t offset, struct bytes data,
                                 bool last, struct error *e)
{
    Mq__SnapshotData m = MQ__SNAPSHOT_DATA__INIT;
    if (!w->open || offset != w->offset || data.size == 0 || data.size > w->size - w->offset ||
        last != (offset + data.size == w->size)) {
        return error_set(e, STATUS_MALFORMED, "the pages of a shard come out of order");
    }
    m.offset = offset;
    m.last = last;
    w->offset += data.size;
    enum status s = put(w, FRAME_SNAPSHOT_DATA, &m.base, data, e);
    if (s == OK && offset / SYNC_BYTES != w->offset / SYNC_BYTES && fdatasync(w->fd) != 0) {
        s = disk_error(e, w->part);
    }
    if (s == OK && last) {
        w->open = false;
    }
    return s;
}

enum status snapshot_writer_undo(struct snapshot_writer *w, struct error *e)
{
    if (!w->open) {
        return OK;
    }
    w->open = false;
    buffer_clear(&w->out);
    memcpy(w->seal.tag, w->begun_tag, SEAL_TAG_SIZE);
    if (ftruncate(w->fd, w->begun_at) != 0 || lseek(w->fd, w->begun_at, SEEK_SET) < 0) {
        return disk_error(e, w->part);
    }
    return OK;
}

void snapshot_writer_free(struct snapshot_writer *w)
{
    if (w == NULL) {
        return;
    }
    if (w->fd >= 0) {
        if (!w->named) {
            (void)unlink(w->part); /* while its lock is ours */
        }
        close(w->fd);
    }
    snapshot_seal_deinit(&w->seal);
    buffer_deinit(&w->frame);
    buffer_deinit(&w->out);
    free(w);
}

/* The name itself must survive a power cut too. */
static enum status sync_directory(const char *path, struct error *e)
{
    char directory[PATH_BYTES] = ".";
    const char *slash = strrchr(path, '/');
    if (slash != NULL) {
        size_t size = slash == path ? 1 : (size_t)(slash - path);
        memcpy(directory, path, size);
        directory[size] = '\0';
    }
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool synced = fd >= 0 && fsync(fd) == 0;
    enum status s = synced ? OK : disk_error(e, directory);
    if (fd >= 0) {
        close(fd);
    }
    return s;
}

enum status snapshot_writer_publish(struct snapshot_writer *w, const char *path, struct error *e)
{
    enum status s = name_is_free(path, e);
    if (s == OK && rename(w->part, path) != 0) {
        s = disk_error(e, w->part);
    }
    w->named = s == OK;
    return s == OK ? sync_directory(path, e) : s;
}

/* ---- reading ---- */

struct scan {
    int fd;
    const char *path;
    const struct snapshot_visitor *visitor;
    struct snapshot_seal *seal;
    struct buffer in, frame;
    bool head, open, ended;
    uint64_t size, offset;
    struct error *e;
};

static enum status corrupt(struct scan *r, const char *what)
{
    return error_set(r->e, STATUS_CORRUPT, "%s is damaged, or no snapshot: %s", r->path, what);
}

static enum status fill(struct scan *r, size_t size, bool *out_end)
{
    while (r->in.size < size) {
        uint8_t *at;
        size_t more = size - r->in.size;
        if (buffer_reserve(&r->in, more, &at) != OK) {
            return error_set(r->e, STATUS_NO_MEMORY, "out of memory");
        }
        ssize_t n = read(r->fd, at, more);
        if (n < 0 && errno != EINTR) {
            return disk_error(r->e, r->path);
        }
        if (n == 0) {
            *out_end = r->in.size == 0;
            return *out_end ? OK : corrupt(r, "it ends in the middle");
        }
        r->in.size += n > 0 ? (size_t)n : 0;
    }
    return OK;
}

/* Only the size of a piece is used before its tag is checked. */
static enum status next_frame(struct scan *r, struct frame *out_f, bool *out_end)
{
    *out_end = false;
    buffer_clear(&r->in);
    enum status s = fill(r, SNAPSHOT_PIECE_HEAD_SIZE, out_end);
    if (s != OK || *out_end) {
        return s;
    }
    size_t size = get_le32(r->in.data), used = 0;
    if (size < FRAME_HEAD_SIZE || size > FRAME_BYTES_MAX) {
        return corrupt(r, "a part has an impossible size");
    }
    s = fill(r, SNAPSHOT_PIECE_HEAD_SIZE + size, out_end);
    if (s != OK) {
        return s;
    }
    s = snapshot_seal_open(r->seal, (struct bytes){r->in.data, r->in.size}, &r->frame);
    if (s != OK) {
        return s == STATUS_CORRUPT ? corrupt(r, "a part was changed, moved or removed") : s;
    }
    s = frame_decode((struct bytes){r->frame.data, size}, out_f, &used);
    return s == OK && used == size ? OK : corrupt(r, "bytes that are no frame");
}

static enum status take_head(struct scan *r, const struct frame *f)
{
    Mq__SnapshotFileHead *m = mq__snapshot_file_head__unpack(NULL, f->header.size, f->header.data);
    enum status s = OK;
    if (m == NULL || m->cluster_id.len != 16 || r->head) {
        s = corrupt(r, "its head cannot be read");
    } else if (m->version > SNAPSHOT_VERSION) {
        s = error_set(r->e, STATUS_VERSION, "%s was made by a later version (format %u)", r->path,
                      m->version);
    } else if (r->visitor->head != NULL) {
        s = r->visitor->head(r->visitor->arg, m);
    }
    r->head = true;
    mq__snapshot_file_head__free_unpacked(m, NULL);
    return s;
}

static enum status take_shard(struct scan *r, const struct frame *f)
{
    Mq__SnapshotFileShard *m =
        mq__snapshot_file_shard__unpack(NULL, f->header.size, f->header.data);
    enum status s = OK;
    if (m == NULL || !shard_good(m)) {
        s = corrupt(r, "the description of a shard cannot be read");
    } else {
        r->open = m->size > 0;
        r->size = m->size;
        r->offset = 0;
        s = r->visitor->shard != NULL ? r->visitor->shard(r->visitor->arg, m) : OK;
    }
    mq__snapshot_file_shard__free_unpacked(m, NULL);
    return s;
}

static enum status take_data(struct scan *r, const struct frame *f)
{
    Mq__SnapshotData *m = mq__snapshot_data__unpack(NULL, f->header.size, f->header.data);
    bool good = m != NULL && m->offset == r->offset && f->payload.size > 0 &&
                f->payload.size <= r->size - r->offset &&
                (m->last != 0) == (m->offset + f->payload.size == r->size);
    enum status s = good ? OK : corrupt(r, "pages of a shard are missing");
    if (good) {
        r->offset += f->payload.size;
        r->open = r->offset < r->size;
        if (r->visitor->data != NULL) {
            s = r->visitor->data(r->visitor->arg, m->offset, f->payload, m->last);
        }
    }
    mq__snapshot_data__free_unpacked(m, NULL);
    return s;
}

static enum status take(struct scan *r, const struct frame *f)
{
    if (r->ended || (!r->head && f->kind != FRAME_SNAPSHOT_FILE_HEAD)) {
        return corrupt(r, r->ended ? "it continues after its end" : "it has no head");
    }
    if (r->open != (f->kind == FRAME_SNAPSHOT_DATA)) {
        return corrupt(r, "its parts are out of order");
    }
    switch ((int)f->kind) {
        case FRAME_SNAPSHOT_FILE_HEAD:
            return take_head(r, f);
        case FRAME_SNAPSHOT_FILE_SHARD:
            return take_shard(r, f);
        case FRAME_SNAPSHOT_DATA:
            return take_data(r, f);
        case FRAME_SNAPSHOT_FILE_END:
            r->ended = true;
            return OK;
        default:
            return corrupt(r, "a part that no snapshot has");
    }
}

/* Reads from the first piece to the end of the file. */
static enum status scan(struct scan *r)
{
    enum status s = OK;
    bool end = false;
    *r->e = (struct error){0};
    while (s == OK && !end) {
        struct frame f;
        s = next_frame(r, &f, &end);
        s = s == OK && !end ? take(r, &f) : s;
    }
    if (s != OK && r->e->status == OK) {
        (void)error_set(r->e, s, "%s: %s", r->path, status_text(s));
    }
    buffer_deinit(&r->in);
    buffer_deinit(&r->frame);
    return s == OK && !r->ended ? corrupt(r, "it is not whole") : s;
}

/* After OK the caller closes r->fd. */
static enum status scan_open(struct scan *r, uint8_t out_preface[SNAPSHOT_PREFACE_SIZE])
{
    r->fd = open(r->path, O_RDONLY | O_CLOEXEC);
    ssize_t n = r->fd >= 0 ? read(r->fd, out_preface, SNAPSHOT_PREFACE_SIZE) : -1;
    if (n == SNAPSHOT_PREFACE_SIZE &&
        memcmp(out_preface, SNAPSHOT_MAGIC, SNAPSHOT_MAGIC_SIZE) == 0) {
        return OK;
    }
    enum status s = n < 0 ? disk_error(r->e, r->path) : corrupt(r, "it does not begin like one");
    if (r->fd >= 0) {
        close(r->fd);
    }
    return s;
}

enum status snapshot_file_key_id(const char *path, uint64_t *out_id, struct error *e)
{
    struct scan r = {.path = path, .e = e};
    uint8_t preface[SNAPSHOT_PREFACE_SIZE] = {0};
    enum status s = scan_open(&r, preface);
    if (s == OK) {
        close(r.fd);
        *out_id = get_le64(preface + SNAPSHOT_MAGIC_SIZE);
    }
    return s;
}

enum status snapshot_file_read(const char *path, const struct seal *keys,
                               const struct snapshot_visitor *v, struct error *e)
{
    struct snapshot_seal seal;
    struct scan r = {.path = path, .visitor = v, .seal = &seal, .e = e};
    uint8_t preface[SNAPSHOT_PREFACE_SIZE] = {0};
    enum status s = scan_open(&r, preface);
    if (s != OK) {
        return s;
    }
    s = snapshot_seal_init(&seal, keys, preface);
    s = s == OK ? scan(&r) : error_set(e, s, "%s: %s", path, status_text(s));
    snapshot_seal_deinit(&seal);
    close(r.fd);
    return s;
}

enum status snapshot_writer_finish(struct snapshot_writer *w, const struct snapshot_visitor *v,
                                   struct error *e)
{
    struct scan r = {.fd = w->fd, .path = w->part, .visitor = v, .seal = &w->seal, .e = e};
    Mq__SnapshotFileEnd end = MQ__SNAPSHOT_FILE_END__INIT;
    if (w->open) {
        return error_set(e, STATUS_INVALID, "a shard has not ended");
    }
    enum status s = put(w, FRAME_SNAPSHOT_FILE_END, &end.base, (struct bytes){NULL, 0}, e);
    if (s == OK && (fsync(w->fd) != 0 || lseek(w->fd, SNAPSHOT_PREFACE_SIZE, SEEK_SET) < 0)) {
        s = disk_error(e, w->part);
    }
    memset(w->seal.tag, 0, SEAL_TAG_SIZE);
    return s == OK ? scan(&r) : s;
}
