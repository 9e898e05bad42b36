/* A group's part in a load that takes deltas (format/loading.h). */
#ifndef SHARD_STANDBY_STANDBY_H
#define SHARD_STANDBY_STANDBY_H

#include "model/keyspace/effects.h"
#include "shard/shard_internal.h"

struct fill;

/*
 * A staged page has the number of a database, one of these, and then changes, whose effects
 * could not name the tree. The numbers are stored, so only append to them.
 */
enum staged_kind {
    STAGED_ROWS = 1,
    STAGED_NEW_PAGE = 2, /* It counts as garbage until its object's row follows. */
    STAGED_CHANGED_PAGE = 3,
};
#define STAGED_HEADER_BYTES 2u

/*
 * Each change brings along what would have to be looked up. If its row is in the overlay, the
 * effect only names that: it is a deletion, or an empty page.
 */
struct staged_change {
    struct effect effect;
    bool has_old;
    struct object old; /* The key has this. Its value has a size, but no bytes. */
};

/* ---- stage.c --------------------------------------------------------------------------------- */

/* Takes a change off the front of a staged page's rest. Returns false unless there is a valid one.
 */
MUST_CHECK bool staged_change_take(struct bytes *rest, struct staged_change *out);
/* Builds the key of the row that an effect changes in s->row_key. */
struct bytes standby_row_key(struct shard *s, uint8_t database, const struct effect *e);
/* Checks the records of a FILL, which may pause, and then stages their changes. */
MUST_CHECK bool standby_stage(struct fill *f, struct bytes records);

/* ---- apply.c --------------------------------------------------------------------------------- */

/* Returns a new reference to a staged page, or NULL as pages_get does. It selects that database. */
struct blob *standby_get_staged(struct shard *s, uint32_t number);
/* Applies the next of the staged changes. False means NOT_CACHED, and that nothing has changed. */
MUST_CHECK bool standby_apply(struct shard *s);
/* Reveals the overlay once all other changes are applied. */
void standby_end_entry(struct shard *s);
/* Has a leader propose the next changes, until none is left. */
void standby_propose(struct shard *s);
/* Returns true if the key has some pages of a delta, and still its earlier row. */
bool standby_is_patching(const struct shard *s, struct view_local *v, struct bytes key);

/* ---- stages.c -------------------------------------------------------------------------------- */

/* Follows an order about a delta of the present load, if it fits. False means NOT_CACHED. */
MUST_CHECK bool standby_follow(struct shard *s, const struct loading_order *order);
/* Returns false if a delta keeps the load from going to the phase of this order. */
bool standby_may_leave(const struct shard *s, const struct loading_order *order);
/* Notes that the group may have lost entries. */
void standby_recovered(struct shard *s);
/* Returns the error for a client's command, or NULL. A transaction must be in s->args. */
const char *standby_refusal(const struct shard *s, const struct command *command);
/* Returns true if a transaction may get a yes although the group has a decided delta. */
bool standby_may_vote(const struct shard *s, const struct txn_work *work);

static inline bool standby_is_applying(const struct shard *s)
{
    return s->state.load.order.delta.stage == DELTA_APPLYING;
}

/* Returns the number of the first staged page whose rows are in the overlay, or their end. */
static inline uint32_t standby_overlaid_from(const struct shard *s)
{
    return s->state.load.progress.staged.changes.count - s->state.overlay.staged_pages;
}

/* Returns true while clients must not see the rows (STANDBY-3). */
static inline bool standby_holds(const struct shard *s)
{
    return s->state.load.order.delta.stage >= DELTA_HOLDING && s->options.group != 0 &&
           !overlay_is_visible(&s->state.overlay);
}

static inline bool standby_holds_read(const struct shard *s, const struct command *command)
{
    return standby_holds(s) && command->argument != ARGUMENT_LOAD &&
           command->id != COMMAND_ID_REVOKE;
}

#endif
