/*
 * Named locks and ZooKeeper's tree depend on no key. So while a backlog of data commands waits to
 * be applied, the *runahead* computes what their commands behind it will do, and answers them.
 */
#ifndef SHARD_RUNAHEAD_RUNAHEAD_H
#define SHARD_RUNAHEAD_RUNAHEAD_H

#include "model/format/state_row.h"
#include "shard/apply/apply.h"

/* ---- lane.c ---------------------------------------------------------------------------------- */

/* Says what a command has to do with named locks and the tree. */
enum lane_role {
    ROLE_DATA,         /* It changes nothing that they depend on. */
    ROLE_COORDINATION, /* It uses only them, and what struct lane has (AHEAD-1). */
    ROLE_BARRIER,      /* It may change them in a way that depends on the data. */
};

extern const uint8_t shard_roles[COMMAND_ID_COUNT];

static inline enum lane_role role_of(const struct command *command)
{
    return (enum lane_role)shard_roles[command->id];
}

/* A coordination command runs in one of two lanes: that of apply, or that of the runahead. */
struct lane {
    struct lock_table *locks;
    uint64_t *counter; /* supplies tokens, zxids and the numbers of leases */
    uint64_t time_ms;
    const struct progress *at;
    bool is_ahead;
    bool is_repeat; /* The runahead has run the command before, and has reported its changes. */
};

/* Returns the lane to which this view belongs. */
struct lane shard_lane(struct shard *s, const struct view *view);
/* Moves a lane's clock to the entry of which it has run so many commands. */
void lane_clock_advance(struct lane_clock *clock, const struct entry_header *header, uint32_t done);
/* Lets the clock of apply's lane catch up with the operation counter and with group time. */
void shard_align_lane(struct shard *s);
/* Applies an internal command, and keeps the two counters in step. */
MUST_CHECK enum status shard_run_internal(struct shard *s, const struct command_call *call);

/* ---- runahead.c ------------------------------------------------------------------------------ */

/* Begins or continues the runahead if apply lags. Call it at the end of each turn. */
void runahead_flush(struct shard *s);
/* While it runs, call this before apply begins a command. It ends if apply has caught up. */
void runahead_meet(struct shard *s);
/* Ends it, because the state is replaced or freed. */
void runahead_discard(struct shard *s);
/* Returns the newer of the two lanes' lock tables. Only that one has deadlines. */
struct lock_table *shard_newest_locks(const struct shard *s);
/* Returns the last proposal whose coordination commands have all run, in either lane. */
uint64_t shard_coordinated_proposal(const struct shard *s);
/* Returns for how long apply has lagged, or 0 unless the runahead runs. */
uint64_t shard_backlog_ms(const struct shard *s);
/* Returns true if no PREPARE up to the runahead's place can lock a key of the command in s->args.
 */
bool runahead_finds_free(struct shard *s, const struct shard_command *c);

/* ---- pace.c ---------------------------------------------------------------------------------- */

struct proposal;

/* Call the first for each write that is gathered, and the second after proposing. */
void runahead_note_write(struct shard *s, const struct proposal *p, uint64_t order_token);
void runahead_pace(struct shard *s);
/* Returns false if that proposal must wait, unless it is urgent. */
bool runahead_has_room(const struct shard *s, uint64_t proposal);
size_t runahead_urgent_bytes_max(const struct shard *s);

/* ---- reads.c --------------------------------------------------------------------------------- */

/* Takes a leader's read over if its run begins with a coordination command, and then returns true.
 */
bool runahead_take_read(struct shard *s, struct shard_request *r, bool begins_run);
void runahead_refuse_reads(struct shard *s);
/* Returns for how long the oldest read of the lock table has waited for the runahead. */
uint64_t runahead_lock_wait_us(const struct shard *s);

#endif
