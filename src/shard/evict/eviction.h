/*
 * The leader tells the node's census (evict/census.h) what the group holds. By that it admits
 * writes, and evicts keys.
 */
#ifndef SHARD_EVICT_EVICTION_H
#define SHARD_EVICT_EVICTION_H

#include "model/evict/settings.h"
#include "shard/writes/proposals.h"

enum shard_room {
    SHARD_ROOM_ENOUGH,
    SHARD_ROOM_SOON, /* Ask again after shard_eviction_flush. */
    SHARD_ROOM_NONE,
};

/* Says whether the leader may propose a write that adds about so many bytes. */
enum shard_room shard_room(struct shard *s, uint64_t bytes);
/* Call this once for such a write, as it is gathered. */
void shard_room_take(struct shard *s, uint64_t bytes);
/* Takes up to a window more for the write that was just gathered, which may add that too. */
void shard_room_guess(struct shard *s, uint64_t bytes);
/* Returns what the group's unapplied writes have taken, without guesses. */
uint64_t shard_room_taken(const struct shard *s);
/* Returns how many bytes this node may have in flight. */
uint64_t shard_room_window(const struct shard *s);

/* Call this for each proposal that is applied or lost. */
void shard_eviction_settle(struct shard *s, const struct proposal *p);
/* Takes the group out of the census, because leadership has changed. */
void shard_eviction_resign(struct shard *s);
/* The node calls these for its data groups in each turn, before and after census_update. */
void shard_eviction_report(struct shard *s, uint64_t settings_version);
void shard_eviction_flush(struct shard *s);

MUST_CHECK enum status shard_evict_validate(const struct shard *s, struct bytes argument);
bool shard_evict_each_key(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx);
shard_run_fn shard_evict_apply;

/* ---- admission.c ----------------------------------------------------------------------------- */
/* Returns false if writes may go past admission, because there is no limit and none waits. */
bool admission_is_needed(const struct shard *s);
/* Returns true if growing writes with this pass must ask for room. */
bool admission_is_limited(const struct shard *s, uint16_t pass);
/* Takes a validated write, and passes it on now or later, or denies it. */
void admission_submit(struct shard *s, struct shard_request *r);
/*
 * Gathers or denies a write of the lock queue, decoded in s->args, whose keys are free. Returns
 * false if it must stay there until admission_resume (EVICT-18).
 */
MUST_CHECK bool admission_release(struct shard *s,
                                  struct shard_request *r,
                                  struct shard_command *c);
void admission_resume(struct shard *s);
/* Lets the waiting writes go for which there is room. */
void admission_flush(struct shard *s);
/* Refuses all waiting writes, which must not overtake one that was refused ahead of them (ORD-7).
 */
void admission_refuse(struct shard *s);
/* Returns true if the script with this ticket must wait before it adds so many bytes. */
bool admission_holds_script(struct shard *s, uint64_t ticket, uint64_t bytes);

/* ---- limit.c --------------------------------------------------------------------------------- */
const struct evict_settings *shard_limit(const struct shard *s);
/* A leader proposes these settings if its group has older ones. Repeated calls are cheap. */
void shard_offer_limit(struct shard *s, const struct evict_settings *settings);
MUST_CHECK enum status shard_limit_validate(struct bytes argument);
MUST_CHECK enum status shard_limit_apply(struct shard *s, const struct command_call *call);
MUST_CHECK enum status shard_deny_apply(struct shard *s, const struct command_call *call);

#endif
