/*
 * DOUGONG CUT freezes the group for a backup. It locks all databases, so a transaction of it finds
 * all groups in one state of the serial history (BACKUP-1).
 */
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/cluster.h"
#include "model/format/partial_cut.h"
#include "shard/shard_internal.h"
#include "shard/snapshot/cuts.h"
#include "shard/txn/participant.h"

/* All votes that are open now are stranded or tentative. Sequenced ones may share their keys. */
static void append_doubts(const struct shard *s, struct buf *out)
{
    struct doubts *doubts = mem_alloc_zero(sizeof *doubts);
    struct omap listed = {0};
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        if (s->state.level >= LEVEL_HISTORY && participant_is_tentative(s->state.participant, &p)) {
            continue;
        }
        struct bytes rest = p.record.locks;
        struct txn_lock lock;
        for (struct bytes at = rest; txn_lock_next(&rest, &lock); at = rest) {
            struct bytes name = bytes_of(at.data, at.size - rest.size);
            if (lock.is_exclusive && !omap_has(&listed, name) && doubts_add(doubts, &lock)) {
                reached("cut: a key is in doubt");
                omap_put(&listed, name, NULL);
            }
        }
    }
    doubts_append(out, doubts);
    omap_deinit(&listed);
    mem_free(doubts);
}

enum status shard_cut_apply(struct shard *s, const struct command_call *call)
{
    struct cut_summary summary = {
        .name = {.index = s->progress.index,
                 .command = s->progress.commands,
                 .group = s->options.group},
        .operations = s->state.operations,
        .time_ms = s->state.time_ms,
        .history = history_end(&s->state.history),
        .slots = s->state.range,
        .level = (uint8_t)s->state.level,
    };
    if (!cluster_backup_id_read(call->args[2], &summary.name.backup, call->reply)) {
        return STATUS_OK;
    }
    bool is_partial = call->command->id == COMMAND_ID_PARTIALCUT;
    if (is_partial && lost_groups_of(call->args[3]).count == 0) {
        resp_write_error(call->reply, LOST_GROUPS_INVALID);
        return STATUS_OK;
    }
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        summary.keys[i] = s->state.databases[i].keys;
        summary.bytes += s->state.databases[i].bytes;
    }
    if (s->options.cuts != NULL) {
        cuts_freeze(s->options.cuts,
                    &summary.name,
                    s->saved.home,
                    s->state.databases,
                    &s->state.history);
    }
    struct buf encoded = buf_empty(BUF_UNBOUNDED);
    if (is_partial) {
        append_doubts(s, &encoded);
    }
    cut_summary_append(&encoded, &summary);
    resp_write_bulk(call->reply, buf_bytes(&encoded));
    buf_deinit(&encoded);
    return STATUS_OK;
}
