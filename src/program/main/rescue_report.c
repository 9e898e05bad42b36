#include "program/main/rescue_report.h"

#include <inttypes.h>
#include <stdio.h>

#include "command/monitor_text.h"
#include "program/backup/timestamp.h"
#include "program/rescue/standby.h"

static void append_time(uint64_t time_ms, struct buf *out)
{
    if (time_ms > 0) {
        buf_printf(out, ", last written at %s UTC", timestamp_format("%F %T", time_ms).text);
    }
}

/* Returns true if no write to these slots could be acknowledged without a survivor. */
static bool append_copy(const struct rescue *r,
                        const struct node_copy *copy,
                        struct slot_range slots,
                        struct buf *out)
{
    const struct survivor *holder = rescue_holder(r, copy);
    const struct node_copy *best = r->choice.of_group[copy->group];
    struct quorum q = choice_quorum(&r->choice, copy);
    if (copy->group == 0) {
        buf_append_text(out, "Users, libraries and scripts");
    } else {
        buf_printf(out, "Slots %u-%u", (unsigned)slots.first, slots.end - 1u);
    }
    buf_printf(out,
               " (group %u) come from node %" PRIu32
               " in %s, which was %s.\n  Its copy ends with entry %" PRIu64 " of term %" PRIu64,
               (unsigned)copy->group,
               node_rescue_identity(holder->node)->number,
               holder->dir,
               q.is_voter ? "a voter" : "no voter",
               copy->base.index,
               copy->base.term);
    append_time(shard_rescue_state(copy->shard)->time_ms, out);
    if (copy->is_half_loaded) {
        buf_append_text(out, ".\n  An import was still filling it, so only its znodes are saved");
    }
    bool is_outdated = slots.first != copy->slots.first || slots.end != copy->slots.end ||
                       (best != NULL && best->base.index != copy->base.index);
    if (is_outdated) {
        buf_append_text(out, ".\n  The group split after that, so later writes are missing.\n");
        return false;
    }
    buf_printf(out,
               ".\n  With %" PRIu32 " of %" PRIu32 " voters here, %s.\n",
               q.surviving,
               q.voters,
               quorum_needed_survivors(q) ? "it has every acknowledged write"
                                          : "later writes may be missing");
    return quorum_needed_survivors(q);
}

/* Returns true if the copies of all slots have every acknowledged write. */
static bool append_copies(const struct rescue *r, struct buf *out)
{
    const struct choice *c = &r->choice;
    bool is_any_whole = false;
    bool are_all_whole = true;
    if (c->of_group[0] != NULL) {
        is_any_whole = append_copy(r, c->of_group[0], c->of_group[0]->slots, out);
    } else {
        buf_append_text(out, "Users, libraries and scripts (group 0) have no copy here.\n");
    }
    for (struct slot_range slots = {0}; choice_next(c, &slots);) {
        const struct node_copy *copy = c->of_slot[slots.first];
        bool is_whole = copy != NULL && append_copy(r, copy, slots, out);
        if (copy == NULL) {
            buf_printf(out,
                       "Slots %u-%u have no copy here. All their keys are missing.\n",
                       (unsigned)slots.first,
                       slots.end - 1u);
            buf_append_text(out,
                            slots.first == 0 ? "  So are the znodes, if there were any.\n" : "");
        }
        is_any_whole = is_any_whole || is_whole;
        are_all_whole = are_all_whole && is_whole;
    }
    if (is_any_whole) {
        buf_append_text(
            out,
            "\n\"Every acknowledged write\" does not hold for an old copy of a directory, or if a "
            "group\ngot other voters after these nodes last heard of it.\n");
    }
    return are_all_whole;
}

/* A gap is a delta that a recovery has lost. Copies that are of no standby may have later writes.
 */
static void append_moments(const struct choice *c, struct buf *out)
{
    const struct loading_delta *first = NULL;
    struct buf list = buf_empty(BUF_UNBOUNDED);
    bool is_torn = false;
    for (struct slot_range slots = {0}; choice_next(c, &slots);) {
        const struct node_copy *copy = c->of_slot[slots.first];
        if (copy == NULL) {
            continue;
        }
        const struct loading_delta *at = rescue_standby_moment(c, copy);
        bool has_gap = shard_rescue_state(copy->shard)->load.has_gap;
        if (first == NULL) {
            first = at;
        }
        is_torn |= at == NULL || has_gap || at->decided != first->decided ||
                   at->moment.time_ms != first->moment.time_ms;
        buf_printf(&list,
                   "  slots %u-%u: %s%s\n",
                   (unsigned)slots.first,
                   slots.end - 1u,
                   at != NULL ? timestamp_text(at->moment.time_ms).text
                              : "the cluster's own writes",
                   has_gap ? ", but without an earlier delta" : "");
    }
    if (first != NULL && is_torn) {
        buf_append_text(out,
                        "\nThe cluster was a standby. These copies are not of one moment of its "
                        "source, so any\ntransaction between their moments may be torn:\n");
        buf_append_bytes(out, buf_bytes(&list));
    } else if (first != NULL) {
        buf_printf(out,
                   "\nThe cluster was a standby. These copies have the moment %s of its "
                   "source,\nand none of that cluster's later writes.\n",
                   timestamp_text(first->moment.time_ms).text);
    }
    buf_deinit(&list);
}

static void append_doubt(const struct ledger_row *row, struct verdict verdict, struct buf *out)
{
    static const char *const texts[][2] = {
        [DOUBT_PART_LOST] = {"was committed, but its part in group",
                             "is missing.\nIts other parts wrote"},
        [DOUBT_OUTCOME_LOST] = {"is taken as committed, but group",
                                "may have aborted it.\nIt wrote"},
        [DOUBT_NO_UNPROVEN] = {"is left out for a vote against it, but group",
                               "may have committed it.\nIt would have written"},
        [DOUBT_ORDER_LOST] = {"was committed, but its place in the order of group",
                              "is lost.\nIt wrote"},
        [DOUBT_VOTE_LOST] = {"is left out, because the vote of group",
                             "is lost.\nIt would have written"},
    };
    const struct omap_node *at = NULL;
    struct omap_item item;
    buf_printf(out,
               "\nTransaction %" PRIu32 ".%" PRIu32 ".%" PRIu64 " %s %u %s:\n",
               row->id.node,
               row->id.start_number,
               row->id.sequence,
               texts[verdict.doubt][0],
               (unsigned)verdict.group,
               texts[verdict.doubt][1]);
    while (omap_next(&row->keys, &at, &item)) {
        struct txn_lock lock = ledger_key_of(item.key);
        if (lock.is_database) {
            buf_append_text(out, "  all keys");
        } else {
            monitor_append_quoted("  ", lock.key, LIMIT_KEY_BYTES, out);
        }
        buf_printf(out, " in database %u\n", (unsigned)lock.database);
    }
}

/* A transaction that writes nothing here cannot be half there. */
static void append_transactions(const struct ledger *l, struct buf *out)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    uint64_t open = 0;
    uint64_t committed = 0;
    uint64_t doubts = 0;
    while (omap_next(&l->rows, &at, &item)) {
        const struct ledger_row *row = omap_pointer_of(&item);
        struct verdict verdict = verdict_of(&row->evidence);
        open += row->evidence.is_prepared ? 1 : 0;
        committed += row->evidence.is_prepared && verdict.is_commit ? 1 : 0;
        if (verdict.doubt != DOUBT_NONE && (row->keys.count > 0 || l->has_overflowed)) {
            append_doubt(row, verdict, out);
            doubts++;
        }
    }
    buf_printf(out,
               "\nTransactions over several groups: %" PRIu64 " open, of which %" PRIu64
               " now committed; %" PRIu64 " may be torn.\n",
               open,
               committed,
               doubts);
    if (l->has_overflowed) {
        buf_append_text(
            out,
            "Not all could be listed, so more transactions and keys may be affected.\n");
    }
}

void rescue_report(const struct rescue *r, const struct backup_counts *counts)
{
    const struct backup_manifest *m = &r->manifest;
    struct buf text;
    buf_init(&text, BUF_UNBOUNDED); /* LEDGER_BYTES_MAX bounds it. */
    bool is_whole = append_copies(r, &text);
    if (m->range_count > 1 || r->choice.has_gaps) {
        append_transactions(&r->ledger, &text);
        buf_append_text(&text,
                        is_whole ? "" : "Those that are older than the logs cannot be checked.\n");
    }
    if (r->choice.has_gaps) {
        buf_append_text(&text, "Finished ones that also wrote to missing slots are not listed.\n");
    }
    append_moments(&r->choice, &text);
    buf_printf(&text,
               "\nRescued %s. Writes that were never acknowledged may be among them.\n"
               "Keep the old nodes stopped, start a new cluster on empty directories, and fill it "
               "with\n`dougong restore`.\n",
               backup_counts_text(counts).text);
    if (r->choice.has_gaps || !m->has_catalog) {
        buf_append_text(
            &text,
            "For what has no copy, give it an older backup as well, or --accept-loss.\n");
    }
    (void)fwrite(text.data, 1, text.size, stdout);
    buf_deinit(&text);
}
