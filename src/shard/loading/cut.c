/*
 * DOUGONG CUT freezes the group for a backup. It locks all databases, so a transaction of it finds
 * all groups in one state of the serial history (BACKUP-1).
 */
#include "command/admin/cluster.h"
#include "protocol/resp_writer.h"
#include "shard/shard_internal.h"
#include "snapshot/cuts.h"

enum status shard_cut_apply(struct shard *s, const struct command_call *call)
{
    struct cut_summary summary = {
        .name = {.index = s->progress.index,
                 .command = s->progress.commands,
                 .group = s->options.group},
        .operations = s->state.operations,
        .time_ms = s->state.time_ms,
        .slots = s->state.range,
        .level = (uint8_t)s->state.level,
    };
    if (!cluster_backup_id_read(call->args[2], &summary.name.backup, call->reply)) {
        return STATUS_OK;
    }
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        summary.keys[i] = s->state.databases[i].keys;
        summary.bytes += s->state.databases[i].bytes;
    }
    if (s->options.cuts != NULL) {
        cuts_freeze(s->options.cuts, &summary.name, s->saved.home, s->state.databases);
    }
    struct buf encoded = buf_empty(BUF_UNBOUNDED);
    cut_summary_append(&encoded, &summary);
    resp_write_bulk(call->reply, buf_bytes(&encoded));
    buf_deinit(&encoded);
    return STATUS_OK;
}
