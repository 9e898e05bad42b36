/* This header is for engine*.c and tests only: the engine's state and conversions for libraft. */
#ifndef CONSENSUS_ENGINE_INTERNAL_H
#define CONSENSUS_ENGINE_INTERNAL_H

#include <raft.h>

#include "replication/consensus/engine.h"
#include "replication/consensus/engine_guards.h"

#define ENGINE_ADDRESS_BYTES 24u
/* Terms and indices above this limit are rejected, so that their sums never overflow. */
#define ENGINE_NUMBER_MAX (UINT64_MAX >> 2)

struct engine {
    struct raft raft;
    struct raft_update update; /* result of the last step; libraft keeps a pointer to it */
    struct engine_events events;
    void *owner;
    uint64_t id;
    uint32_t max_inflight;
    uint64_t now_ms;
    bool is_started;
    bool is_halted; /* A step failed, so libraft's state is inconsistent. */
    bool is_yielding;
    struct guard_tie tie;
    /* These are the values that were last reported to the owner. */
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
    enum engine_role role;
    uint64_t leads_since_ms; /* when this member became leader */
    uint64_t raft_commit;    /* libraft's commit index; ahead of `commit` during an install */
    uint64_t last_index;     /* last index of the owner's log */
    /* The current step may append these entries, of which the first has offered_index. */
    const struct engine_entry *offered;
    uint32_t offered_count;
    uint64_t offered_index;
    uint64_t dropped_count;
};

/* engine_step.c */
/* Records the time. Every event calls this first. */
void engine_begin(struct engine *e, uint64_t now_ms);
/* Sets the entries that the next step may append. They are borrowed until engine_tell. */
void engine_offer(struct engine *e,
                  const struct engine_entry *entries,
                  uint32_t count,
                  uint64_t index);
/* Gives libraft one event and returns its code. The owner is not told about e->update yet. */
MUST_CHECK int engine_step(struct engine *e, struct raft_event *event);
/* Reports the step's effects to the owner. Returns CORRUPT if engine_step's result rv is not 0. */
MUST_CHECK enum status engine_tell(struct engine *e, int rv);
/* Returns true if the last step set this RAFT_UPDATE_ flag. */
bool engine_has(const struct engine *e, unsigned flag);

/* engine_joint.c */
/*
 * In a joint configuration each address begins with this letter plus the member's side. So the
 * sides go wherever libraft takes a configuration, also back at a truncation.
 */
#define ENGINE_SIDE_LETTER 'a'
static inline bool engine_is_joint(const struct raft_configuration *config)
{
    return config->n > 0 && config->servers[0].address[0] >= ENGINE_SIDE_LETTER;
}
/* Takes the place of raft_step while the configuration in force is joint. */
MUST_CHECK int engine_joint_step(struct engine *e, struct raft_event *event);

/* engine_heap.c: libraft allocates through base/mem. */
void engine_heap_use(void);
/* Returns how many blocks libraft holds, over all engines of the process. */
uint64_t engine_heap_blocks(void);

/* engine_config.c */
/* Checks for 1 to ENGINE_MEMBERS_MAX members with distinct nonzero ids and at least one voter. */
bool engine_config_is_valid(const struct engine_config *config);
/* Returns true if `to` may follow `from` (engine_change), and keeps the order of the members. */
bool engine_config_is_one_change(const struct engine_config *from, const struct engine_config *to);
/* The caller must free `out` with raft_configuration_close or hand it to libraft. */
void engine_config_to_raft(const struct engine_config *config, struct raft_configuration *out);
void engine_config_from_raft(const struct raft_configuration *config,
                             uint64_t index,
                             struct engine_config *out);
/*
 * Fills out[count]. Returns the one block that holds the payloads of all CHANGE entries in
 * libraft's encoding, to be freed by raft_free; never NULL. Payloads must decode.
 */
void *engine_entries_to_raft(const struct engine_entry *entries,
                             size_t count,
                             struct raft_entry *out);

/* engine_message.c */
/* Writes the id in decimal. libraft requires an address for each member, but we never use it. */
void engine_address(uint64_t id, char out[ENGINE_ADDRESS_BYTES]);
/* Returns true if a correct peer could have sent `m`, judging by the message alone. */
bool engine_message_is_sane(const struct engine_message *m);
/* These convert everything except append.entries and install.config, which the caller fills in. */
void engine_message_to_raft(const struct engine_message *m,
                            const char *address,
                            struct raft_message *out);
void engine_message_from_raft(const struct raft_message *m, struct engine_message *out);

#endif
