/*
 * A master is *lost* if it does not answer, or no longer has the writes that the copy has of it.
 * The copy may then be the only one. So only --replace lets such a master overwrite it (IMPORT-7),
 * and --accept-loss makes the switch without that master (IMPORT-8).
 */
#include <inttypes.h>
#include <stdio.h>

#include "program/migrate/follow.h"
#include "program/migrate/uncertain.h"

#define NOTE_MS 10000u

/*
 * A master also takes a new id when it drops its backlog. It keeps counting its offset then, and
 * has no previous id. If it has one, it has been a replica meanwhile, perhaps of an empty server.
 */
static bool continues(const struct master_info *info, const struct import_position *p)
{
    const struct import_position *now = &info->position;
    bool is_same_process =
        p->process != 0 && p->process == now->process && info->previous.offset == 0;
    return ((is_same_process || strcmp(now->id, p->id) == 0) && now->offset >= p->offset) ||
           (strcmp(info->previous.id, p->id) == 0 && info->previous.offset > p->offset);
}

/* After slots have moved, the masters have other numbers than in the checkpoint. */
static bool is_continued(const struct follower *f, uint32_t number)
{
    const struct import_position *p = &f->target->checkpoint.positions[number];
    bool is_found = p->id[0] == '\0';
    for (uint32_t i = 0; i < f->masters.count && !is_found; i++) {
        is_found = (i == number || follow_have_slots_moved(f)) && continues(&f->infos[i], p);
    }
    return is_found;
}

bool follow_may_replace(struct follower *f)
{
    struct target *t = f->target;
    bool is_asked = t->options->replaces && !f->has_followed;
    bool is_all = follow_have_slots_moved(f);
    for (uint32_t i = 0; i < t->checkpoint.master_count && !is_asked; i++) {
        if ((is_all || f->stages[i] == FOLLOW_DUMPED) && !is_continued(f, i)) {
            return target_fail(
                t,
                "%s has restarted or is another server, and may lack writes that the "
                "copy has. The copy is kept: --switch --accept-loss opens it as it "
                "is, and --replace overwrites it with what the source has now",
                is_all ? "a master of the source" : f->masters.address[i]);
        }
    }
    return true;
}

/* ---- the switch without them ----------------------------------------------------------------- */

/* Without the slots that the copy was made with, no master can add anything to it. */
static void lose_all(struct follower *f)
{
    const struct checkpoint *c = &f->target->checkpoint;
    f->layout = c->layout;
    f->masters.count = c->master_count > 0 ? c->master_count : 1;
    f->masters.is_cluster = false;
    for (uint32_t i = 0; i < f->masters.count; i++) {
        f->stages[i] = FOLLOW_LOST;
        (void)snprintf(f->masters.address[i], ADDRESS_BYTES, "master %u", i + 1);
    }
    if (f->masters.count == 1) {
        (void)snprintf(f->masters.address[0], ADDRESS_BYTES, "the source");
    }
}

static bool find_lost(struct follower *f)
{
    struct target *t = f->target;
    struct error error;
    for (uint32_t i = 0; i < f->masters.count; i++) {
        enum status s = master_info((struct master){&f->masters, i}, &f->infos[i], &error);
        if (s == STATUS_IO) {
            target_note(t, "%s", error.text);
            f->stages[i] = FOLLOW_LOST;
        } else if (s != STATUS_OK) {
            return target_fail(t, "%s", error.text);
        }
    }
    bool is_any_lost = f->masters.count == 0 || follow_count_at(f, FOLLOW_LOST) > 0;
    for (uint32_t i = 0; i < t->checkpoint.master_count; i++) {
        if (!is_continued(f, i)) {
            f->stages[i] = FOLLOW_LOST;
            is_any_lost = true;
        }
    }
    if (is_any_lost && (f->masters.count == 0 || follow_have_slots_moved(f))) {
        lose_all(f);
    }
    return is_any_lost;
}

/* The run that follows lets go of a master only when it has stored all that it got from there. */
static void await_other_run(struct follower *f, uint32_t i)
{
    struct target *t = f->target;
    uint64_t note_ms = target_now_ms(t) + NOTE_MS;
    while (!t->is_owner && t->checkpoint.is_receiving[i] && follow_step(f)) {
        if (target_now_ms(t) >= note_ms) {
            note_ms += NOTE_MS;
            target_note(t,
                        "waiting: the running import still receives from %s; if that lives, name "
                        "it in --follow",
                        f->masters.address[i]);
        }
    }
}

static bool has_copy_of_lost(struct follower *f)
{
    struct target *t = f->target;
    for (uint32_t i = 0; i < f->masters.count; i++) {
        if (f->stages[i] == FOLLOW_LOST && t->checkpoint.positions[i].id[0] == '\0') {
            return target_fail(
                t,
                "%s is lost, and its dump was never stored whole, so there is no copy to open",
                f->masters.address[i]);
        }
    }
    return true;
}

static void note_what_is_lost(struct follower *f, uint32_t i)
{
    struct target *t = f->target;
    const struct import_position *p = &t->checkpoint.positions[i];
    const char *address = f->masters.address[i];
    target_note(t,
                "%s is lost: the copy has its writes up to offset %" PRIu64 "%s%s",
                address,
                p->offset,
                p->is_in_block ? ", which is inside a transaction or script" : "",
                p->needs_dump ? "; a full sync was due" : "");
    for (struct uncertain_key *u = uncertain_first(t, i); u != NULL; u = uncertain_next(t, u)) {
        target_note(
            t,
            "%s of database %u is missing, or may differ from the result that the source had",
            target_quote(u->key).text,
            u->database);
    }
    for (struct uncertain_key *u = uncertain_first_series(t, i); u != NULL;
         u = uncertain_next(t, u)) {
        target_note(t,
                    "the time series %s of database %u is missing or incomplete",
                    target_quote(u->key).text,
                    u->database);
    }
}

bool follow_give_up_lost(struct follower *f)
{
    struct target *t = f->target;
    if (!find_lost(f)) {
        return target_is_good(t);
    }
    for (uint32_t i = 0; i < f->masters.count; i++) {
        if (f->stages[i] == FOLLOW_LOST) {
            await_other_run(f, i);
        }
    }
    /* A refusal should leave the other run alone, but that may go on until it is taken over. */
    if (!has_copy_of_lost(f) || !follow_take_over(f) || !has_copy_of_lost(f)) {
        return false;
    }
    if (follow_have_slots_moved(f)) {
        return target_fail(t, "the masters have just changed");
    }
    if (t->checkpoint.layout == 0) {
        target_note(t, "slots were moving, so keys that were on their way may be missing");
    }
    for (uint32_t i = 0; i < f->masters.count; i++) {
        if (f->stages[i] == FOLLOW_LOST) {
            note_what_is_lost(f, i);
        }
    }
    return true;
}
