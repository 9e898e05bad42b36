/*
 * Read-ahead fetches the rows that entries will need. A worker reads the rows of a single fetch
 * serially, so on a slow disk an entry would wait for the sum of its reads, and the next entry
 * would only then begin its own. Here each row gets its own fetch as soon as its entry enters the
 * log. Followers do the same, or they would fall behind in applying.
 *
 * While all rows are cached, entries are not inspected early. A cache miss turns read-ahead on
 * until SHARD_AHEAD_COMMANDS commands in a row have had no miss.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "format/script_message.h"
#include "shard/apply/parts.h"
#include "shard/txn/internal.h"

struct ahead_fetch {
    struct store_fetch fetch;
    struct list link; /* in read_ahead.buckets */
    struct shard *shard;
    /* This hash identifies the row. A row that collides is read when its entry is applied. */
    uint32_t hash;
    bool is_awaited;
};

void shard_ahead_begin(struct shard *s)
{
    s->fetches->ahead.commands = SHARD_AHEAD_COMMANDS;
}

static void forget(struct ahead_fetch *a)
{
    list_remove(&a->link);
    store_fetch_deinit(&a->fetch);
    mem_free(a);
}

static void on_fetched(struct store_fetch *fetch)
{
    struct ahead_fetch *a = container_of(fetch, struct ahead_fetch, fetch);
    struct shard *s = a->shard;
    bool is_awaited = a->is_awaited;
    s->fetches->ahead.count--;
    s->fetches->ahead.awaited -= is_awaited ? 1 : 0;
    ensure(s->fetches->ahead.awaited <= s->fetches->ahead.count);
    forget(a);
    if (is_awaited) {
        shard_resume_apply(s);
    }
}

static struct ahead_fetch *find(struct shard *s, uint32_t hash)
{
    list_each(link, &s->fetches->ahead.buckets[hash % SHARD_AHEAD_BUCKETS]) {
        struct ahead_fetch *a = container_of(link, struct ahead_fetch, link);
        if (a->hash == hash) {
            return a;
        }
    }
    return NULL;
}

/* Finds or starts the fetch of this row. Returns NULL if there are too many fetches. */
static struct ahead_fetch *start(struct shard *s, struct bytes row_key)
{
    uint32_t hash = row_key_hash(row_key);
    struct ahead_fetch *a = find(s, hash);
    if (a != NULL || s->fetches->ahead.count >= SHARD_AHEAD_MAX) {
        return a;
    }
    a = mem_alloc_zero(sizeof *a);
    a->fetch.done = on_fetched;
    a->fetch.priority = STORE_PRIORITY_AHEAD;
    a->shard = s;
    a->hash = hash;
    list_append(&s->fetches->ahead.buckets[hash % SHARD_AHEAD_BUCKETS], &a->link);
    s->fetches->ahead.count++;
    store_fetch_add(&a->fetch, row_key);
    store_fetch_start(s->store, &a->fetch);
    return a;
}

bool shard_ahead_await(struct shard *s, struct bytes row_key)
{
    struct ahead_fetch *a = start(s, row_key);
    if (a != NULL && !a->is_awaited) {
        a->is_awaited = true;
        s->fetches->ahead.awaited++;
    }
    return a != NULL;
}

static bool read_ahead(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct shard *s = ctx;
    enum status damage = STATUS_OK;
    (void)is_written;
    if (shard_lacks_row(s, database, key, &damage)) {
        reached("shard: a row is read ahead of its entry");
        shard_ahead_begin(s);
        (void)start(s, buf_bytes(&s->row_key));
    }
    return damage == STATUS_OK; /* Damage is reported when the entry is applied. */
}

static void rehearse_body(struct shard *s, const struct txn_work *work)
{
    for (struct body b = body_of(work); body_try_next(s, &b);) {
        shard_rehearse(s, b.encoded, &b.c, s->body_args.list);
    }
}

static void rehearse_inside(struct shard *s, const struct command *command, struct bytes argument)
{
    struct txn_work work;
    struct script_outcome o;
    if (argument.size > LIMIT_ENTRY_BYTES) {
        return;
    }
    if (command->argument == ARGUMENT_OUTCOMES) {
        while (script_outcome_take(&argument, &o) == STATUS_OK) {
            rehearse_body(s, &o.work);
        }
    } else if (txn_work_open(argument, &work) == STATUS_OK) {
        rehearse_body(s, &work);
    }
}

static void read_entry_ahead(struct shard *s, struct bytes entry)
{
    struct entry_reader reader;
    if (entry_read(entry, &reader) != STATUS_OK) {
        return;
    }
    for (uint32_t i = 0; i < reader.header.count && s->fetches->ahead.commands > 0; i++) {
        struct shard_command c;
        const uint8_t *at = reader.at;
        if (s->fetches->ahead.count >= SHARD_AHEAD_MAX ||
            shard_read_command(s, &s->args, &reader, &c) != STATUS_OK) {
            return; /* An invalid command is reported when the entry is applied. */
        }
        s->fetches->ahead.commands--;
        if (!shard_fits_range(s, &c)) {
            continue; /* Its pages may be changing under the child. */
        }
        (void)shard_each_key(s, &c, read_ahead, s);
        if (c.command->argument == ARGUMENT_WORK || c.command->argument == ARGUMENT_OUTCOMES) {
            rehearse_inside(s, c.command, s->args.list[1]);
        } else {
            shard_rehearse(s, bytes_of(at, (size_t)(reader.at - at)), &c, s->args.list);
        }
    }
}

void shard_entry_arrived(void *owner, struct bytes entry)
{
    struct shard *s = owner;
    if (s->fetches->ahead.commands > 0 && store_may_miss(s->store) &&
        s->turn->ahead_us < SHARD_AHEAD_US) {
        uint64_t since_us = env_now_us(s->env);
        read_entry_ahead(s, entry);
        s->turn->ahead_us += env_now_us(s->env) - since_us;
    }
}

void shard_ahead_deinit(struct shard *s)
{
    for (unsigned i = 0; i < SHARD_AHEAD_BUCKETS; i++) {
        while (!list_is_empty(&s->fetches->ahead.buckets[i])) {
            forget(container_of(s->fetches->ahead.buckets[i].next, struct ahead_fetch, link));
        }
    }
}
