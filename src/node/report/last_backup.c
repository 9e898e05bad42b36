/*
 * The times of the last backup and of the last delta are keys of the metadata group. A report
 * cannot wait, so it has what this node's replica showed when the row was last in the cache.
 */
#include "model/format/cut_message.h"
#include "node/node_internal.h"

/* An old look at the last delta would raise a false alarm, so it is repeated unasked. */
#define DELTA_LOOK_US (5 * SECOND_US)

/* Takes a number and the blank behind it. One that is missing is 0. */
static uint64_t take_number(struct bytes *text)
{
    size_t size = 0;
    int64_t number = 0;
    while (size < text->size && text->data[size] != ' ') {
        size++;
    }
    if (size == 0 || !bytes_to_i64(bytes_of(text->data, size), &number)) {
        return 0;
    }
    *text = bytes_from(*text, MIN(size + 1, text->size));
    return (uint64_t)number;
}

static void look(struct node *node, struct last_backup *b, const char *key)
{
    struct shard *metadata = node->groups[NODE_GROUP_METADATA].shard;
    if (metadata == NULL || !node->cluster.has_started_groups ||
        node->cluster.state != NODE_STATE_RUNNING) {
        *b = (struct last_backup){0};
        return;
    }
    struct buf text = buf_empty(LIMIT_VALUE_BYTES);
    b->is_fetching = shard_peek(metadata, 0, bytes_of_text(key), &text) == STATUS_NOT_CACHED;
    if (!b->is_fetching) {
        struct bytes rest = buf_bytes(&text);
        b->wall_ms = take_number(&rest);
        b->every_ms = take_number(&rest);
        b->is_awaited = take_number(&rest) != 0;
        b->due_us = env_now_us(node->env) + DELTA_LOOK_US;
        b->is_known = true;
    }
    buf_deinit(&text);
}

bool node_last_backup(struct node *node, uint64_t *out_wall_ms)
{
    look(node, &node->last_backup, LAST_BACKUP_KEY);
    *out_wall_ms = node->last_backup.wall_ms;
    return node->last_backup.is_known;
}

/* A time from when the clocks were ahead must not look fresh until they get there. */
static uint64_t age_ms(const struct node *node, uint64_t time_ms)
{
    uint64_t now_ms = env_time_ms(node->env);
    return MAX(now_ms, time_ms) - MIN(now_ms, time_ms);
}

struct delta_ages node_delta_ages(struct node *node)
{
    struct delta_ages ages = {0};
    const struct loading_order *standby = node_standby(node);
    look(node, &node->last_delta, LAST_DELTA_KEY);
    ages.every_ms = node->last_delta.every_ms;
    ages.delta_ms = ages.every_ms > 0 ? age_ms(node, node->last_delta.wall_ms) : 0;
    ages.is_standby = standby != NULL;
    ages.awaits_first = node->last_delta.is_awaited;
    if (standby != NULL) {
        uint64_t moment_ms = standby->delta.moment.time_ms;
        ages.standby_ms = age_ms(node, moment_ms);
        ages.is_switching_over = loading_can_be_undone(standby);
        look(node, &node->refused_loss, REFUSED_LOSS_KEY);
        ages.refuses_loss = moment_ms > 0 && node->refused_loss.wall_ms == moment_ms;
    }
    return ages;
}

/* A busy cache may have dropped the row again by the time of the next report. */
void node_last_backup_flush(struct node *node)
{
    struct last_backup *delta = &node->last_delta;
    if (node->last_backup.is_fetching) {
        look(node, &node->last_backup, LAST_BACKUP_KEY);
    }
    if (node->refused_loss.is_fetching) {
        look(node, &node->refused_loss, REFUSED_LOSS_KEY);
    }
    if (delta->is_fetching ||
        (node->maxmemory.history.time_ms > 0 && env_now_us(node->env) >= delta->due_us)) {
        look(node, delta, LAST_DELTA_KEY);
    }
}
