/*
 * Which writes there is room for, and what gives room back. When disks are nearly full, deletions
 * still go through: nobody but the operator could make space otherwise.
 */
#include "base/assert.h"
#include "shard/shard_txn.h"

/* ---- room for writes ------------------------------------------------------------------------- */

static enum shard_space space_of(const struct shard *s)
{
    return s->options.space != NULL ? s->options.space(s->options.owner, s->options.group)
                                    : SHARD_SPACE_ENOUGH;
}

bool shard_is_out_of_space(const struct shard *s)
{
    return space_of(s) == SHARD_SPACE_NONE;
}

/* The command does not make the state larger, by what its words say; a read does neither. */
static bool only_frees(struct shard *s,
                       const struct command *command,
                       const struct entry_command *c,
                       const struct bytes *args)
{
    if (command->frees_with == NULL) {
        return (command->flags & (COMMAND_FREES | COMMAND_READ)) != 0;
    }
    uint64_t wall_ms = env_wall_ms(s->env);
    struct command_call call = {
        .command = command,
        .args = args,
        .arg_count = (size_t)c->arg_count + 1,
        .reply = &s->scratch_reply,
        .now_ms = wall_ms > s->time_ms ? wall_ms : s->time_ms,
    };
    bool frees = command->frees_with(&call);
    buf_clear(&s->scratch_reply, 0);
    return frees;
}

/* Each command of a transaction. Effects are of commands that write what others have read. */
static bool work_only_frees(struct shard *s, struct bytes argument)
{
    struct txn_work work;
    struct entry_reader reader;
    struct entry_command c;
    const struct command *command = NULL;
    enum status status = txn_work_read(argument, &work);
    ensure(status == STATUS_OK); /* shard_txn_check */
    if ((work.flags & TXN_IS_EFFECTS) != 0) {
        return false;
    }
    entry_reader_of(work.body, &reader);
    for (uint32_t i = 0; i < work.command_count; i++) {
        status = shard_read_body(s, &reader, &c, &command);
        ensure(status == STATUS_OK); /* shard_txn_check */
        if (!only_frees(s, command, &c, s->body_args.list)) {
            return false;
        }
    }
    return true;
}

bool shard_has_room_for(struct shard *s, const struct shard_request *r)
{
    enum shard_space space = space_of(s);
    if (space == SHARD_SPACE_ENOUGH) {
        return true; /* asked for every write */
    }
    struct entry_reader reader;
    struct entry_command c;
    const struct command *command = NULL;
    entry_reader_of(r->bytes, &reader);
    enum status status = shard_read_command(s, &reader, &c, &command);
    ensure(status == STATUS_OK); /* encoded or checked by our router */
    bool is_work = command->id == COMMAND_ID_EXEC || command->id == COMMAND_ID_TXNPREPARE;
    if (command->handler == NULL && !is_work) {
        return true; /* outcomes and marks end locks, and rows go with them: they wait for space */
    }
    return space == SHARD_SPACE_TO_FREE && (is_work ? work_only_frees(s, s->args.list[1])
                                                    : only_frees(s, command, &c, s->args.list));
}

enum shard_verdict shard_without_room(const struct shard *s)
{
    if (replica_is_transferring(s->replica)) {
        reached("shard: write refused until another node leads");
        return SHARD_REFUSED; /* it is asked again, and that one's disk is better */
    }
    reached("shard: write refused, disks are full");
    return SHARD_NO_SPACE;
}

/* ---- room that comes back -------------------------------------------------------------------- */

static void append_flushed(const struct keyspace *now, enum row_kind kind, struct buf *out_drops)
{
    struct keyspace first = *now;
    struct buf from;
    struct buf to;
    first.epoch = 0;
    buf_init(&from, ROW_KEY_SPACE_BYTES);
    buf_init(&to, ROW_KEY_SPACE_BYTES);
    row_key_append_space(&from, &first, kind);
    row_key_append_space(&to, now, kind);
    store_drops_append(out_drops, buf_bytes(&from), buf_bytes(&to));
    buf_deinit(&from);
    buf_deinit(&to);
}

void shard_flushed_rows(const struct shard *s, struct buf *out_drops)
{
    for (uint8_t i = 0; i < LIMIT_DATABASES; i++) {
        struct keyspace now = shard_space(s, i);
        if (now.epoch > 0) {
            append_flushed(&now, ROW_KIND_OBJECT, out_drops);
            append_flushed(&now, ROW_KIND_EXPIRY, out_drops);
        }
    }
}
