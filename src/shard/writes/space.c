/*
 * This file decides which writes the disks have space for, and lists the ranges that can be
 * reclaimed. Deletions are still accepted on nearly full disks; otherwise only the operator could
 * free space.
 */
#include "base/assert.h"
#include "model/evict/census.h"
#include "model/format/ancestry.h"
#include "model/format/cut_message.h"
#include "shard/txn/internal.h"

/* Requests wait so long for the next portion of a spent disk, and are refused at once from then. */
#define PORTION_US (2 * SECOND_US)
/* After so long without a refusal, the disk may have had space in between. */
#define SPENT_FORGOTTEN_US (10 * SECOND_US)

/* ---- space for writes ------------------------------------------------------------------------ */

enum shard_space shard_space(const struct shard *s)
{
    return s->options.space != NULL ? s->options.space(s->options.owner, s->options.group)
                                    : SHARD_SPACE_ENOUGH;
}

bool shard_is_out_of_space(const struct shard *s)
{
    return shard_space(s) == SHARD_SPACE_NONE;
}

/* Returns true if the command, judged by its arguments, cannot grow the state. Reads qualify. */
static bool only_frees(struct shard *s, const struct shard_command *c, const struct bytes *args)
{
    if (c->command->frees_with == NULL) {
        return (c->command->flags & (COMMAND_FREES | COMMAND_READ)) != 0;
    }
    struct command_call call = {
        .command = c->command,
        .args = args,
        .arg_count = (size_t)c->head.arg_count + 1,
        .reply = &s->scratch_reply,
        .now_ms = shard_now_ms(s),
    };
    bool frees = c->command->frees_with(&call);
    buf_clear(&s->scratch_reply, 0);
    return frees;
}

static bool effects_only_free(struct bytes effects)
{
    for (struct effect e; effect_take(&effects, &e) == STATUS_OK;) {
        if (e.kind == EFFECT_PUT || e.kind == EFFECT_PAGE) {
            return false;
        }
    }
    return true;
}

/*
 * Returns true if only_frees holds for every command of a transaction. Only the effects of a large
 * one can qualify; others come from commands that write out data read elsewhere.
 */
static bool work_only_frees(struct shard *s, const struct txn_work *work)
{
    if ((work->flags & TXN_IS_EFFECTS) != 0) {
        return (work->flags & TXN_IS_LARGE) != 0 && effects_only_free(work->body);
    }
    for (struct body b = body_of(work); body_next(s, &b);) {
        if (!only_frees(s, &b.c, s->body_args.list)) {
            return false;
        }
    }
    return true;
}

bool shard_has_space_for_work(struct shard *s, const struct txn_work *work)
{
    enum shard_space space = shard_space(s);
    return space == SHARD_SPACE_ENOUGH ||
           (space == SHARD_SPACE_TO_FREE && work_only_frees(s, work));
}

/* A backup logs a few hundred bytes, and is needed most when the disks are full (BACKUP-10). */
static bool is_of_backup(struct shard *s, const struct command *command)
{
    if (command->argument == ARGUMENT_WORK) {
        struct txn_work work = shard_work_in(s->args.list[1]);
        struct body b = body_of(&work);
        return work.command_count == 1 && body_next(s, &b) && COMMAND_ID_IS_CUT(b.c.command->id);
    }
    return COMMAND_ID_IS_CUT(command->id) ||
           (s->options.group == 0 && command->type == OBJECT_TYPE_ZSET &&
            bytes_equal_text(s->args.list[1], ANCESTRY_KEY)) ||
           (s->options.group == 0 && command->id == COMMAND_ID_SET &&
            (bytes_equal_text(s->args.list[1], LAST_BACKUP_KEY) ||
             bytes_equal_text(s->args.list[1], LAST_DELTA_KEY)));
}

static bool request_only_frees(struct shard *s, const struct shard_command *c)
{
    if (c->command->argument == ARGUMENT_WORK) {
        struct txn_work work = shard_work_in(s->args.list[1]);
        return work_only_frees(s, &work);
    }
    return only_frees(s, c, s->args.list);
}

bool shard_has_space_for(struct shard *s, const struct shard_request *r)
{
    enum shard_space space = shard_space(s);
    if (space == SHARD_SPACE_ENOUGH) {
        return true; /* This is the fast path, as every write comes through here. */
    }
    struct shard_command c;
    shard_decode(s, r->bytes, &c);
    if (!command_has_trait(c.command, TRAIT_NEEDS_SPACE) || is_of_backup(s, c.command)) {
        return true;
    }
    s->spent.until_us = space == SHARD_SPACE_NONE ? s->spent.until_us : 0;
    return space == SHARD_SPACE_TO_FREE && request_only_frees(s, &c);
}

/* A spent disk takes deletions and the locks of reads in portions, with a sync between two. */
static bool awaits_next_portion(struct shard *s, const struct shard_request *r)
{
    struct shard_command c;
    uint64_t now_us = env_now_us(s->env);
    if (r == NULL || !shard_is_out_of_space(s)) {
        return false;
    }
    if (now_us >= s->spent.until_us) {
        s->spent.since_us = now_us;
    }
    s->spent.until_us = now_us + SPENT_FORGOTTEN_US;
    shard_decode(s, r->bytes, &c);
    return now_us < s->spent.since_us + PORTION_US && request_only_frees(s, &c);
}

enum shard_verdict shard_no_space_verdict(struct shard *s, const struct shard_request *r)
{
    if (awaits_next_portion(s, r)) {
        reached("shard: a deletion waits for the next portion");
        return SHARD_REFUSED;
    }
    if (replica_is_transferring(s->replica)) {
        reached("shard: write refused until another node leads");
        return SHARD_REFUSED; /* The retry goes to a leader with a better disk. */
    }
    if (s->options.census != NULL && s->options.census->awaits_disk) {
        reached("evict: a write is retried until the disk has space");
        return SHARD_REFUSED;
    }
    reached("shard: write refused, disks are full");
    return SHARD_NO_SPACE;
}

/* ---- space to reclaim ------------------------------------------------------------------------ */

/* Other groups may still use the earlier epochs of a home, so there each needs a range. */
#define HOME_EPOCHS_LISTED 8u

static void append_flushed(struct keyspace space, enum row_kind kind, struct buf *out_drops)
{
    struct buf from = buf_empty(ROW_KEY_PREFIX_BYTES);
    struct buf to = buf_empty(ROW_KEY_PREFIX_BYTES);
    for (unsigned i = 0; i < HOME_EPOCHS_LISTED && space.epoch > 0; i++) {
        space.epoch--;
        row_key_range(&space, kind, &from, &to);
        if (space.bounds.end == 0) {
            space.epoch = 0;
            buf_clear(&from, SIZE_MAX);
            row_key_append_space(&from, &space, kind);
        }
        store_drops_append(out_drops, buf_bytes(&from), buf_bytes(&to));
    }
    buf_deinit(&from);
    buf_deinit(&to);
}

static void append_trimmed(const struct shard *s, struct buf *out_drops)
{
    struct buf from = buf_empty(ROW_KEY_HISTORY_BYTES);
    struct buf to = buf_empty(ROW_KEY_HISTORY_BYTES);
    row_key_append_history(&from, &s->saved.home, 0);
    row_key_append_history(&to, &s->saved.home, history_row_of(s->state.history.start));
    store_drops_append(out_drops, buf_bytes(&from), buf_bytes(&to));
    buf_deinit(&from);
    buf_deinit(&to);
}

void shard_flushed_rows(const struct shard *s, struct buf *out_drops)
{
    if (history_row_of(s->state.history.start) > 0) {
        append_trimmed(s, out_drops);
    }
    for (uint8_t i = 0; i < DATABASES_STORED; i++) {
        struct keyspace now = shard_keyspace(s, i);
        if (!loans_was_home(s->options.loans, now.group, now.generation)) {
            now.bounds = (struct slot_range){0};
        }
        for (unsigned kind = 0; kind < DATABASE_KINDS; kind++) {
            append_flushed(now, database_kind(kind), out_drops);
        }
    }
}
