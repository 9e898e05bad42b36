/*
 * A piece that starts with a STAGE effect brings further pages of a new extent. They are written
 * with its vote, where no key leads to them, and count as garbage until the outcome. The record
 * keeps only the STAGE, and replaces that of the extent's previous piece (PIECE-9).
 */
#include "base/level.h"
#include "model/keyspace/chores.h"
#include "shard/txn/parts.h"

static bool take_stage(struct bytes *effects, struct effect *out_stage)
{
    return effect_take(effects, out_stage) == STATUS_OK && out_stage->kind == EFFECT_STAGE;
}

static bool stage_of_work(const struct txn_work *work,
                          struct effect *out_stage,
                          struct bytes *out_pages)
{
    *out_pages = work->body;
    return work->piece > 0 && (work->flags & TXN_IS_EFFECTS) != 0 &&
           take_stage(out_pages, out_stage);
}

static bool stage_of_record(const struct shard *s,
                            const struct txn_id *id,
                            struct effect *out_stage)
{
    struct txn_record record;
    return participant_find(s->state.participant, id, &record) && record.piece > 0 &&
           take_stage(&record.effects, out_stage);
}

static bool is_flushed(const struct shard *s, const struct effect *stage)
{
    return stage->epoch != s->state.databases[stage->database].epoch;
}

static bool is_same_extent(const struct effect *a, const struct effect *b)
{
    return a->database == b->database && a->name.slot == b->name.slot &&
           bytes_equal(extent_id_bytes(&a->name.extent), extent_id_bytes(&b->name.extent));
}

/* Returns how many pages of this extent are staged and, if any are, which piece says so. */
static uint32_t count_staged(const struct shard *s,
                             const struct txn_work *work,
                             const struct effect *stage,
                             struct txn_id *out_id)
{
    struct txn_id head = txn_head_of(&work->id, work->piece);
    struct effect earlier;
    *out_id = head;
    while (participant_next_piece(s->state.participant, &head, out_id->sequence, out_id)) {
        if (stage_of_record(s, out_id, &earlier) && is_same_extent(&earlier, stage)) {
            return is_flushed(s, &earlier) ? 0 : earlier.name.number + 1;
        }
    }
    return 0;
}

static bool has_lost_pages(const struct shard *s, const struct txn_id *head)
{
    struct effect stage;
    struct txn_id id = *head;
    while (participant_next_piece(s->state.participant, head, id.sequence, &id)) {
        if (stage_of_record(s, &id, &stage) && is_flushed(s, &stage)) {
            return true;
        }
    }
    return false;
}

bool shard_staging_allows(const struct shard *s, const struct txn_work *work)
{
    struct effect stage;
    struct bytes pages;
    struct txn_id previous;
    if (!stage_of_work(work, &stage, &pages)) {
        return work->piece > 0 || !has_lost_pages(s, &work->id);
    }
    uint64_t count = count_staged(s, work, &stage, &previous);
    for (struct effect e; effect_take(&pages, &e) == STATUS_OK; count++) {
        if (e.kind != EFFECT_PAGE || !is_same_extent(&e, &stage) || e.name.number != count) {
            return false;
        }
    }
    return count == (uint64_t)stage.name.number + 1 && count <= UINT32_MAX &&
           work->compare_count == 0 && stage.database < LIMIT_DATABASES &&
           s->state.level >= LEVEL_SPLITS;
}

struct bytes shard_staging_kept(const struct shard *s,
                                const struct txn_work *work,
                                struct buf *scratch)
{
    struct effect stage;
    struct bytes pages;
    if (!stage_of_work(work, &stage, &pages)) {
        return work->body;
    }
    stage.epoch = s->state.databases[stage.database].epoch;
    effect_append(scratch, &stage);
    return buf_bytes(scratch);
}

bool shard_staging_write(struct shard *s, const struct txn_work *work)
{
    struct effect stage;
    struct bytes pages;
    struct txn_id previous;
    if (!stage_of_work(work, &stage, &pages)) {
        return true;
    }
    if (effects_apply(pages, &s->apply.view.base) != STATUS_OK) {
        return false;
    }
    uint32_t before = count_staged(s, work, &stage, &previous);
    s->state.databases[stage.database].garbage += stage.name.number + 1 - before;
    if (before > 0) {
        reached("shard: pages are staged in several pieces");
        participant_settle(s->state.participant, &previous, false);
        shard_prepared_remove(s, &previous);
    }
    return true;
}

void shard_staging_end(struct shard *s, const struct txn_id *id, bool is_commit)
{
    struct effect stage;
    if (!stage_of_record(s, id, &stage) || is_flushed(s, &stage)) {
        return;
    }
    struct extent extent = {
        .id = stage.name.extent,
        .count = stage.name.number + 1,
        .slot = stage.name.slot,
    };
    s->state.databases[stage.database].garbage -= extent.count;
    if (!is_commit) {
        reached("shard: staged pages are given up");
        shard_view_begin(s, &s->apply.view, stage.database);
        chores_remove(&s->apply.view, &extent);
    }
}
