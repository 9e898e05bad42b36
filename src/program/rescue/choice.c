#include "program/rescue/choice.h"

/*
 * Of two groups with the same slot, the one with the higher number descends from the other, and has
 * begun with all that was committed there. Within a group, logs compare as in an election.
 */
static bool is_better(const struct node_copy *a, const struct node_copy *b)
{
    if (b == NULL) {
        return true;
    }
    if (a->group != b->group) {
        return a->group > b->group;
    }
    return a->base.term != b->base.term ? a->base.term > b->base.term
                                        : a->base.index > b->base.index;
}

void choice_make(struct choice *c, const struct node_copy *copies, size_t count)
{
    memset(c, 0, sizeof *c);
    c->copies = copies;
    c->copy_count = count;
    for (size_t i = 0; i < count; i++) {
        const struct node_copy *copy = &copies[i];
        if (!copy->is_split_off && is_better(copy, c->of_group[copy->group])) {
            c->of_group[copy->group] = copy;
        }
        for (uint32_t slot = copy->slots.first; slot < copy->slots.end; slot++) {
            if (is_better(copy, c->of_slot[slot])) {
                c->of_slot[slot] = copy;
            }
        }
    }
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        c->has_gaps = c->has_gaps || c->of_slot[slot] == NULL;
    }
}

bool choice_next(const struct choice *c, struct slot_range *inout_slots)
{
    uint16_t first = inout_slots->end;
    uint16_t end = first;
    while (end < SLOT_COUNT && c->of_slot[end] == c->of_slot[first]) {
        end++;
    }
    *inout_slots = (struct slot_range){first, end};
    return end > first;
}

static struct quorum quorum_without(const struct choice *c,
                                    const struct node_copy *copy,
                                    enum engine_side side)
{
    struct quorum q = {0};
    for (unsigned m = 0; m < copy->base.config.count; m++) {
        const struct engine_member *member = &copy->base.config.members[m];
        bool survives = false;
        for (size_t i = 0; i < c->copy_count && !survives; i++) {
            survives = c->copies[i].group == copy->group && c->copies[i].replica_id == member->id;
        }
        if (member->is_voter && member->side != side) {
            q.voters++;
            q.surviving += survives ? 1 : 0;
            q.is_voter = q.is_voter || member->id == copy->replica_id;
        }
    }
    return q;
}

/* Either set of a joint configuration may have gone on alone, so the one that is worse off counts.
 */
struct quorum choice_quorum(const struct choice *c, const struct node_copy *copy)
{
    struct quorum old_set = quorum_without(c, copy, ENGINE_INCOMING);
    return quorum_needed_survivors(old_set) ? quorum_without(c, copy, ENGINE_OUTGOING) : old_set;
}
