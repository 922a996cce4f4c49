/* One LMDB environment: the only file that knows LMDB. It is opened without syncs, so what survives
 * a crash is only what the recipe below keeps (measured and crash-tested; each step is there
 * because leaving it out lost data):
 *
 *   birth   env_create() -> the owner writes, commits, then makes the first checkpoint before
 *           anything relies on it
 *   start   env_open() puts meta N (of the durable side file) into both slots, syncs, unlinks
 *           lock.mdb, opens, and pins N before anybody can write. Nothing is looked at before that:
 *           a bad image answers with SIGBUS
 *   pin     env_pin_new() right after a commit and before the next begin: a read transaction, then
 *           both metas read by pread; the larger txnid must be the reader's
 *   sync    env_sync() on a descriptor of our own, opened before the first write and kept. An error
 *           means the environment is lost: the kernel marked its pages clean
 *
 * The invariant, kept by checkpoint.c: the transaction named by the durable side file is pinned
 * whenever a write transaction runs. One directory may be open once a process. Write transactions
 * belong to one thread; read transactions and pins may be passed between threads.
 *
 * Each env_ function may fail with NO_SPACE (map or disk; the transaction is then dead, the
 * environment is not), CORRUPT, IO, NO_MEMORY, BUSY, or another status of base/disk.h. */
#ifndef MQ_STORAGE_ENV_H
#define MQ_STORAGE_ENV_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/disk.h"
#include "base/error.h"
#include "base/status.h"

#define ENV_META_BYTES    136u /* what LMDB keeps in a meta page behind its 16-byte head */
#define ENV_MAP_BYTES     (256ull << 30) /* address space only; never changed while open */
#define ENV_KEY_BYTES_MAX 511u
#define ENV_DATABASES_MAX 24u
#define ENV_DATA_FILE     "data.mdb"
#define ENV_LOCK_FILE     "lock.mdb"

struct env;
struct env_txn;
struct env_cursor;

struct env_options {
    const char *directory; /* exists */
    struct disk *disk;
    uint64_t map_bytes; /* 0 = ENV_MAP_BYTES */
    const char *const *databases;
    uint32_t database_count;
};

/* A meta page: which transaction, and how far its pages reach. */
struct env_meta {
    uint8_t bytes[ENV_META_BYTES];
};
uint64_t env_meta_txnid(const struct env_meta *m);
uint32_t env_meta_page_size(const struct env_meta *m);
/* The size of a snapshot: (last page + 1) * page size. */
uint64_t env_meta_size(const struct env_meta *m);
/* Magic, version, page size and last page make sense. */
bool env_meta_plausible(const struct env_meta *m);
/* The page size of environments that this machine creates. */
uint32_t env_page_size(void);
/* The meta page for slot 0 or 1, `page_size` bytes. */
void env_meta_page(const struct env_meta *m, unsigned slot, uint8_t *page);

/* Checks whether LMDB may read the pages of m (env_pages.c). `file` must be complete except for its
 * two meta pages. OK, CORRUPT, or a failure of the disk. Pages that this process wrote itself need
 * no check. */
struct env_pages_visit {
    /* NULL, or called for each pair whose page was found good. table: its index in `databases`.
     * Borrowed for the call. */
    void (*pair)(void *arg, uint32_t table, struct bytes key, struct bytes value);
    enum status (*go_on)(void *arg); /* every few pages; anything but OK ends the check with it */
    const char *const *databases;
    uint32_t database_count;
    void *arg;
};
/* visit: NULL when only the answer counts. */
enum status env_check_pages(struct disk *disk, struct disk_file *file, const struct env_meta *m,
                            const struct env_pages_visit *visit);

/* A transaction held open so that its pages are not reused. */
struct env_pin;

/* A new environment with its (empty) databases, committed but not synced. */
enum status env_create(const struct env_options *o, struct env **out_env, struct error *e);
/* Puts it back to exactly m and pins it; *out_pin is the caller's. WRONG_FORMAT: m has another page
 * size than this machine. */
enum status env_open(const struct env_options *o, const struct env_meta *m, struct env **out_env,
                     struct env_pin **out_pin, struct error *e);
/* NULL is ok. No transaction or pin may be left. */
void env_close(struct env *env);

enum status env_pin_new(struct env *env, struct env_pin **out_pin);
const struct env_meta *env_pin_meta(const struct env_pin *p);
/* NULL is ok; any thread. */
void env_pin_free(struct env_pin *p);
enum status env_sync(struct env *env, const char *site);

enum status env_begin_write(struct env *env, struct env_txn **out_txn);
/* Any thread. */
enum status env_begin_read(struct env *env, struct env_txn **out_txn);
/* Frees the transaction whatever comes back. */
enum status env_commit(struct env_txn *txn);
/* NULL is ok. */
void env_abort(struct env_txn *txn);

/* Values are borrowed until the next write of the transaction. Get and delete return NOT_FOUND for
 * an absent key. */
enum status env_get(struct env_txn *txn, uint32_t table, struct bytes key, struct bytes *out_value);
/* `is_new`: the caller knows that the key is absent. EXISTS if it is not. */
enum status env_put(struct env_txn *txn, uint32_t table, struct bytes key, struct bytes value,
                    bool is_new);
enum status env_delete(struct env_txn *txn, uint32_t table, struct bytes key);

enum status env_cursor_open(struct env_txn *txn, uint32_t table, struct env_cursor **out_c);
void env_cursor_close(struct env_cursor *c);
/* First pair at or after key (empty key: the first of all). NOT_FOUND at the end. */
enum status env_cursor_seek(struct env_cursor *c, struct bytes key, struct bytes *out_key,
                            struct bytes *out_value);
enum status env_cursor_next(struct env_cursor *c, struct bytes *out_key, struct bytes *out_value);
/* The pair before key (empty key: the last of all). */
enum status env_cursor_before(struct env_cursor *c, struct bytes key, struct bytes *out_key,
                              struct bytes *out_value);

/* The size that the data file needs for all its pages, used and free, after the last commit. Any
 * thread. */
uint64_t env_used_bytes(const struct env *env);
uint64_t env_map_bytes(const struct env *env);
/* How much of that is free pages that the next write transaction may use: pages that no reader at
 * or after the transaction `oldest` sees. Stops counting at `enough`. Any thread. */
uint64_t env_spare_bytes(const struct env *env, uint64_t oldest, uint64_t enough);
/* Takes disk space for `bytes` behind the used pages, so that later commits have room even on a
 * full disk. Asks the file system only when less than half of that is left, and only for space that
 * it has not given yet. Only the thread of the write transactions may call it. NO_SPACE: the disk
 * is full. Any other failure: this file system can't do it, or not now. Space that was taken before
 * stays. */
enum status env_reserve(struct env *env, uint64_t bytes);
/* How much of that space is left. Same thread. */
uint64_t env_reserved_bytes(const struct env *env);
/* Bytes of the pages that all commits since env_create or env_open have freed or allocated. Any
 * thread. */
uint64_t env_churn_bytes(const struct env *env);

#endif
