/*
 * A placed read is a read that goes into the log. A pipeline that alternates between writes and
 * reads would need a round trip for each switch, so short reads join the entry of the writes around
 * them. There they see all earlier commands and no later ones. This holds even if another leader
 * has to answer them, because their replies are remembered like those of writes.
 */
#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "shard/reads/parts.h"
#include "shard/txn/internal.h"

/*
 * Limits the total size of the rows of a placed read. Every replica builds the reply, and a long
 * one would not be remembered.
 */
#define PLACED_ROWS_BYTES_MAX (CLIENT_SESSION_REPLY_BYTES_MAX / 4)

bool shard_can_have_place(const struct command *command)
{
    /* A slow command would stall all replicas at once. */
    return (command->flags & COMMAND_READ) != 0 && (command->flags & COMMAND_FAST) != 0 &&
           command->handler != NULL && command->keys.first != 0;
}

bool shard_has_place(const struct shard_command *c)
{
    return (c->command->flags & COMMAND_WRITE) == 0 && c->head.request.sequence != 0;
}

struct sum {
    struct shard *shard;
    uint64_t bytes;
};

static bool add_row(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct sum *sum = ctx;
    struct shard *s = sum->shard;
    struct blob *row = NULL;
    struct object object;
    (void)is_written;
    enum status status = store_get(s->store, shard_row_key(s, database, key), &row);
    sum->bytes += status == STATUS_OK ? row->size : ROW_KEY_PREFIX_BYTES;
    bool is_whole = status == STATUS_OK && object_of_row(row, &object) == STATUS_OK &&
                    !object_has_pages(&object);
    return (is_whole || status == STATUS_NOT_FOUND) && sum->bytes <= PLACED_ROWS_BYTES_MAX;
}

bool shard_gives_place(struct shard *s, struct bytes encoded)
{
    struct shard_command c;
    if (s->state.level < LEVEL_READS || overlay_is_visible(&s->state.overlay)) {
        return false;
    }
    shard_decode(s, encoded, &c);
    struct sum sum = {.shard = s};
    return shard_can_have_place(c.command) && shard_each_key(s, &c, add_row, &sum);
}

void shard_write_lost(struct buf *reply, const struct command *command, const char *why)
{
    bool is_write = (command->flags & COMMAND_WRITE) != 0;
    resp_write_errorf(reply,
                      "%s the command %s",
                      status_prefix(is_write ? STATUS_OUTCOME_UNKNOWN : STATUS_BUSY),
                      why);
}

void shard_bound_placed(struct shard *s, struct buf *reply, size_t before)
{
    size_t size = reply->size - before;
    if (size > CLIENT_SESSION_REPLY_BYTES_MAX && s->reads->reply_bytes > SHARD_TURN_REPLY_BYTES) {
        reached("shard: values that grew behind reads with a place");
        reply->size = before;
        resp_write_errorf(reply,
                          "%s the value has just grown, and this pipeline reads too much at once",
                          status_prefix(STATUS_BUSY));
    }
    s->reads->reply_bytes += reply->size - before;
}
