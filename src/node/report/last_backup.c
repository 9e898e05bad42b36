/*
 * The time of the last backup is a key of the metadata group. A report cannot wait, so it has the
 * time that this node's replica showed when the row was last in the cache.
 */
#include "format/cut_message.h"
#include "node/node_internal.h"

static void look(struct node *node)
{
    struct last_backup *b = &node->last_backup;
    struct shard *metadata = node->groups[NODE_GROUP_METADATA].shard;
    if (metadata == NULL || !node->cluster.has_started_groups ||
        node->cluster.state != NODE_STATE_RUNNING) {
        *b = (struct last_backup){0};
        return;
    }
    struct buf text = buf_empty(LIMIT_VALUE_BYTES);
    enum status s = shard_peek(metadata, 0, bytes_of_text(LAST_BACKUP_KEY), &text);
    b->is_fetching = s == STATUS_NOT_CACHED;
    if (!b->is_fetching) {
        int64_t wall_ms = 0;
        b->wall_ms =
            s == STATUS_OK && bytes_to_i64(buf_bytes(&text), &wall_ms) ? (uint64_t)wall_ms : 0;
        b->is_known = true;
    }
    buf_deinit(&text);
}

bool node_last_backup(struct node *node, uint64_t *out_wall_ms)
{
    look(node);
    *out_wall_ms = node->last_backup.wall_ms;
    return node->last_backup.is_known;
}

/* A busy cache may have dropped the row again by the time of the next report. */
void node_last_backup_flush(struct node *node)
{
    if (node->last_backup.is_fetching) {
        look(node);
    }
}
