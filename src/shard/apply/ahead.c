/*
 * Read-ahead gets the rows of an entry at the end of the turn in which it enters the log. They are
 * then read during its sync, and beside the rows of earlier entries. Followers do the same, or they
 * would fall behind in applying.
 *
 * While all rows are cached, entries are not inspected early. A cache miss turns read-ahead on
 * until SHARD_AHEAD_COMMANDS commands in a row have had no miss.
 *
 * A rehearsal costs as much as its command, and one whose key is not cached reads that row a second
 * time. So only a wait for a page turns rehearsals on, for as many commands.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "model/format/script_message.h"
#include "shard/apply/parts.h"
#include "shard/txn/internal.h"

struct ahead_fetch {
    struct store_fetch fetch;
    struct list link; /* in read_ahead.fetches */
    struct shard *shard;
    uint64_t seed; /* This names the entry. One that is mistaken for it only waits longer. */
};

void shard_ahead_begin(struct shard *s)
{
    s->fetches->ahead.commands = SHARD_AHEAD_COMMANDS;
}

void shard_ahead_begin_rehearsals(struct shard *s)
{
    s->fetches->ahead.commands = s->fetches->ahead.rehearsals = SHARD_AHEAD_COMMANDS;
}

void shard_ahead_note_reads(struct shard *s, uint64_t fetched_before)
{
    if (s->store->stats.fetches != fetched_before) {
        shard_ahead_begin(s);
    }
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
    bool is_awaited = s->fetches->ahead.awaited == a;
    s->fetches->ahead.rows -= store_fetch_count(fetch);
    forget(a);
    if (is_awaited) {
        s->fetches->ahead.awaited = NULL;
        shard_resume_apply(s);
    }
}

bool shard_ahead_await(struct shard *s, struct bytes entry)
{
    struct read_ahead *ahead = &s->fetches->ahead;
    struct entry_reader reader;
    if (ahead->rows == 0 || entry_read(entry, &reader) != STATUS_OK) {
        return false;
    }
    list_each(link, &ahead->fetches) {
        struct ahead_fetch *a = container_of(link, struct ahead_fetch, link);
        if (a->seed == reader.header.seed) {
            ahead->awaited = a;
            store_fetch_hurry(&a->fetch);
            return true;
        }
    }
    return false;
}

static bool read_ahead(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct ahead_fetch *a = ctx;
    struct shard *s = a->shard;
    enum status damage = STATUS_OK;
    (void)is_written;
    if (shard_lacks_row(s, database, key, &damage)) {
        reached("shard: a row is read ahead of its entry");
        shard_ahead_begin(s);
        store_fetch_add(&a->fetch, buf_bytes(&s->row_key));
        s->fetches->ahead.rows++;
    }
    /* Damage is reported when the entry is applied. */
    return damage == STATUS_OK && s->fetches->ahead.rows < SHARD_AHEAD_MAX;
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
    struct ahead_fetch *a = mem_alloc(sizeof *a);
    *a = (struct ahead_fetch){
        .fetch = {.done = on_fetched,
                  .priority = STORE_PRIORITY_AHEAD,
                  .bytes_max = SHARD_AHEAD_BYTES},
        .shard = s,
        .seed = reader.header.seed,
    };
    list_append(&s->fetches->ahead.fetches, &a->link);
    for (uint32_t i = 0; i < reader.header.count && s->fetches->ahead.commands > 0; i++) {
        struct shard_command c;
        const uint8_t *at = reader.at;
        if (s->fetches->ahead.rows >= SHARD_AHEAD_MAX ||
            shard_read_command(s, &s->args, &reader, &c) != STATUS_OK) {
            break; /* An invalid command is reported when the entry is applied. */
        }
        s->fetches->ahead.commands--;
        if (!shard_fits_range(s, &c)) {
            continue; /* Its pages may be changing under the child. */
        }
        (void)shard_each_key(s, &c, read_ahead, a);
        if (s->fetches->ahead.rehearsals == 0) {
            continue;
        }
        s->fetches->ahead.rehearsals--;
        if (c.command->argument == ARGUMENT_WORK || c.command->argument == ARGUMENT_OUTCOMES) {
            rehearse_inside(s, c.command, s->args.list[1]);
        } else {
            shard_rehearse(s, bytes_of(at, (size_t)(reader.at - at)), &c, s->args.list);
        }
    }
    if (store_fetch_count(&a->fetch) > 0) {
        store_fetch_start(s->store, &a->fetch);
    } else {
        forget(a);
    }
}

void shard_entry_arrived(void *owner, struct bytes entry)
{
    struct shard *s = owner;
    if (s->fetches->ahead.commands > 0 && store_may_miss(s->store) && !s->is_stopped &&
        s->turn->ahead_us < SHARD_AHEAD_US) {
        uint64_t since_us = env_now_us(s->env);
        uint64_t fetched = s->store->stats.fetches;
        read_entry_ahead(s, entry);
        shard_ahead_note_reads(s, fetched);
        s->turn->ahead_us += env_now_us(s->env) - since_us;
    }
}

void shard_ahead_deinit(struct shard *s)
{
    list_each_safe(link, &s->fetches->ahead.fetches) {
        forget(container_of(link, struct ahead_fetch, link));
    }
}
