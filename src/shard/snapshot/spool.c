#include "shard/snapshot/spool.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/mem.h"

#define PREFIX "spool."
#define PATH_BYTES 1024u

/* ---- on a worker ----------------------------------------------------------------------------- */

static struct cipher_message message_of(struct spool_block *b)
{
    return (struct cipher_message){
        .number = b->number,
        .text = b->bytes.data,
        .size = b->size,
        .tag = b->tag,
    };
}

static void protect(struct spool_block *b)
{
    if (!b->spool->is_encrypted) {
        b->crc = crc32c(0, b->bytes.data, b->size);
        return;
    }
    struct cipher *c = cipher_create(b->spool->key.bytes);
    cipher_seal(c, message_of(b));
    cipher_destroy(c);
}

/* Returns false if the bytes are not those that protect() has left. */
static bool unprotect(struct spool_block *b)
{
    if (!b->spool->is_encrypted) {
        return crc32c(0, b->bytes.data, b->size) == b->crc;
    }
    struct cipher *c = cipher_create(b->spool->key.bytes);
    bool is_genuine = cipher_open(c, message_of(b));
    cipher_destroy(c);
    return is_genuine;
}

static enum status write_file(struct env *env, const char *path, struct spool_block *b)
{
    struct env_file *file = NULL;
    buf_append_bytes(&b->bytes, b->tail);
    protect(b);
    enum status status = env_file_open(env, path, ENV_OPEN_CREATE, &file);
    if (status == STATUS_OK) {
        status = env_file_write(env, file, 0, buf_bytes(&b->bytes));
    }
    if (status == STATUS_OK) {
        /* The kernel would otherwise write many files at once later, and stall the log. */
        status = env_file_sync(env, file);
    }
    env_file_close(env, file);
    if (status != STATUS_OK) {
        bool is_restored = unprotect(b); /* The owner reads a refused block from memory. */
        ensure(is_restored);
    }
    return status;
}

static enum status read_file(struct env *env, const char *path, struct spool_block *b)
{
    struct env_file *file = NULL;
    size_t size = 0;
    enum status status = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (status == STATUS_OK) {
        status = env_file_read(env, file, 0, buf_reserve(&b->bytes, b->size), b->size, &size);
    }
    env_file_close(env, file);
    if (status != STATUS_OK) {
        return status;
    }
    buf_extend(&b->bytes, size);
    return size == b->size && unprotect(b) ? STATUS_OK : STATUS_CORRUPT;
}

static void job_run(struct env_work *work)
{
    struct spool_block *b = container_of(work, struct spool_block, work);
    char path[PATH_BYTES];
    int size = snprintf(path, sizeof path, "%s/" PREFIX "%" PRIu64, b->spool->dir, b->number);
    ensure(size > 0 && (size_t)size < sizeof path);
    if (b->state == SPOOL_WRITING) {
        b->status = write_file(b->spool->env, path, b);
    } else if (b->state == SPOOL_READING) {
        b->status = read_file(b->spool->env, path, b);
    } else {
        b->status = env_file_remove(b->spool->env, path);
    }
}

/* ---- on the loop ----------------------------------------------------------------------------- */

static bool has_job(const struct spool_block *b)
{
    return b->state == SPOOL_WRITING || b->state == SPOOL_READING || b->state == SPOOL_REMOVING;
}

static void job_start(struct spool_block *b, enum spool_state state)
{
    b->state = state;
    b->spool->jobs++;
    env_work_submit(b->spool->env, &b->work);
}

static void remove_next(struct spool *s)
{
    if (list_is_empty(&s->dropped)) {
        return;
    }
    struct spool_block *b = container_of(s->dropped.next, struct spool_block, link);
    if (!has_job(b)) {
        job_start(b, SPOOL_REMOVING);
    }
}

static void block_destroy(struct spool_block *b)
{
    b->spool->bytes -= b->size;
    shared_unref(b->tail_memory);
    buf_deinit(&b->bytes);
    mem_free(b);
}

static void job_done(struct env_work *work)
{
    struct spool_block *b = container_of(work, struct spool_block, work);
    struct spool *s = b->spool;
    s->jobs--;
    shared_unref(b->tail_memory);
    b->tail_memory = NULL;
    if (b->status == STATUS_IO) {
        env_halt(s->env, "%s: the disk cannot be used: %s", s->dir, status_text(b->status));
        return;
    }
    if (b->state == SPOOL_REMOVING) {
        list_remove(&b->link);
        block_destroy(b);
    } else if (b->state == SPOOL_READING) {
        b->state = b->status == STATUS_OK ? SPOOL_LOADED : SPOOL_DAMAGED;
    } else if (b->status == STATUS_OK) {
        b->state = SPOOL_STORED;
        buf_clear(&b->bytes, 0);
    } else {
        b->state = SPOOL_REFUSED;
    }
    remove_next(s);
}

uint64_t spool_room(const struct spool *s)
{
    return s->spare > s->bytes ? (s->spare - s->bytes) / 2 : 0;
}

struct spool_block *spool_write(struct spool *s,
                                struct buf *head,
                                struct bytes tail,
                                struct shared *memory)
{
    ensure(head->size > 0 && head->size + tail.size <= spool_room(s));
    struct spool_block *b = mem_alloc_zero(sizeof *b);
    b->size = head->size + tail.size;
    b->bytes = *head;
    buf_init(head, head->size_max);
    if (memory != NULL) {
        b->tail = tail;
        b->tail_memory = shared_ref(memory);
    } else {
        buf_append_bytes(&b->bytes, tail);
    }
    b->spool = s;
    b->number = ++s->number_last;
    b->work = (struct env_work){.run = job_run, .done = job_done};
    list_append(&s->blocks, &b->link);
    s->bytes += b->size;
    job_start(b, SPOOL_WRITING);
    return b;
}

void spool_read(struct spool_block *b)
{
    ensure(b->state == SPOOL_STORED);
    job_start(b, SPOOL_READING);
}

void spool_drop(struct spool_block *b)
{
    if (!has_job(b)) {
        buf_clear(&b->bytes, 0);
    }
    list_remove(&b->link);
    list_append(&b->spool->dropped, &b->link);
    remove_next(b->spool);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void spool_init(struct spool *s, struct env *env, const char *dir)
{
    *s = (struct spool){.env = env, .dir = dir};
    list_init(&s->blocks);
    list_init(&s->dropped);
}

void spool_encrypt(struct spool *s)
{
    ensure(s->number_last == 0);
    s->is_encrypted = true;
    cipher_random(s->env, s->key.bytes, sizeof s->key.bytes);
}

void spool_deinit(struct spool *s)
{
    list_move_all(&s->dropped, &s->blocks);
    list_drain(item, &s->dropped) {
        block_destroy(container_of(item, struct spool_block, link));
    }
    ensure(s->bytes == 0);
}

struct removal {
    struct env *env;
    const char *dir;
    enum status status;
};

static void remove_if_block(void *ctx, const char *name)
{
    struct removal *r = ctx;
    if (r->status != STATUS_OK || strncmp(name, PREFIX, strlen(PREFIX)) != 0) {
        return;
    }
    const char *number = name + strlen(PREFIX);
    char path[PATH_BYTES];
    int size = snprintf(path, sizeof path, "%s/%s", r->dir, name);
    if (number[strspn(number, "0123456789")] == '\0' && (size_t)size < sizeof path) {
        r->status = env_file_remove(r->env, path);
    }
}

enum status spool_remove_files(struct env *env, const char *dir)
{
    struct removal r = {.env = env, .dir = dir};
    enum status status = env_dir_list(env, dir, remove_if_block, &r);
    return status == STATUS_OK ? r.status : status;
}
