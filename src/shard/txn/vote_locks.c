/* This file finds the locks that a PREPARE needs, in the order in which its record lists them. */
#include <stdlib.h>

#include "base/level.h"
#include "base/mem.h"
#include "shard/txn/internal.h"

struct locks {
    struct txn_lock *keys; /* They borrow from the work, and may repeat. */
    size_t count;
    size_t capacity;
    uint32_t databases; /* bit mask of the locked databases, whose keys need no locks */
    uint32_t exclusive; /* the subset of `databases` that is locked exclusively */
    uint32_t named;     /* bit mask of the databases of all keys */
};

static bool add_lock(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct locks *l = ctx;
    l->named |= 1u << database;
    if ((l->databases & 1u << database) != 0) {
        l->exclusive |= is_written ? 1u << database : 0;
        return true;
    }
    if (l->count == l->capacity) {
        l->capacity *= 2;
        l->keys = mem_realloc(l->keys, l->capacity * sizeof l->keys[0]);
    }
    l->keys[l->count++] =
        (struct txn_lock){.database = database, .is_exclusive = is_written, .key = key};
    return true;
}

static int compare_locks(const void *left, const void *right)
{
    const struct txn_lock *a = left;
    const struct txn_lock *b = right;
    return a->database != b->database ? a->database - b->database : bytes_compare(a->key, b->key);
}

static uint32_t append_database_locks(const struct locks *l, struct buf *out)
{
    uint32_t count = 0;
    for (uint8_t i = 0; l->databases >> i != 0; i++) {
        if ((l->databases & 1u << i) != 0) {
            struct txn_lock lock = {
                .database = i,
                .is_exclusive = (l->exclusive & 1u << i) != 0,
                .is_database = true,
            };
            txn_lock_append(out, &lock);
            count++;
        }
    }
    return count;
}

static uint32_t append_key_locks(struct locks *l, struct buf *out)
{
    uint32_t count = 0;
    qsort(l->keys, l->count, sizeof l->keys[0], compare_locks);
    for (size_t i = 0; i < l->count; count++) {
        struct txn_lock lock = l->keys[i];
        while (++i < l->count && compare_locks(&lock, &l->keys[i]) == 0) {
            lock.is_exclusive = lock.is_exclusive || l->keys[i].is_exclusive;
        }
        txn_lock_append(out, &lock);
    }
    return count;
}

uint32_t shard_collect_locks(struct shard *s,
                             const struct txn_work *work,
                             struct buf *out,
                             uint32_t *out_databases)
{
    struct shard_databases databases = shard_work_databases(work);
    if (s->state.level < LEVEL_ZOOKEEPER) {
        databases.read &= ~(1u << DATABASE_ZNODES); /* An older build could not read the record. */
    }
    struct locks l = {
        .capacity = (size_t)work->compare_count + work->command_count + 1,
        .databases = shard_any_database(databases),
        .exclusive = databases.written,
    };
    l.keys = mem_alloc(l.capacity * sizeof l.keys[0]);
    (void)shard_each_work_key(s, work, add_lock, &l);
    uint32_t count = append_database_locks(&l, out);
    count += append_key_locks(&l, out);
    mem_free(l.keys);
    *out_databases = l.named;
    return count;
}
