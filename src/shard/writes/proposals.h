/* The leader gathers writes into entries, and keeps those until they are applied. */
#ifndef SHARD_WRITES_PROPOSALS_H
#define SHARD_WRITES_PROPOSALS_H

#include "shard/shard_keys.h"

/* Proposals are numbered in such steps, which leaves numbers for those that pass others. */
#define PROPOSAL_STRIDE (UINT64_C(1) << 20)

/* A proposal is a log entry that is being filled, is full, or is proposed but not yet applied. */
struct proposal {
    struct list link;    /* in proposals.gathered or proposals.proposed */
    uint64_t number;     /* increases in the order of the log */
    uint64_t index;      /* log index, once proposed */
    uint32_t count;      /* number of commands */
    uint32_t arg_count;  /* of all commands */
    uint64_t rows_bytes; /* estimate of what the commands write beyond their own size */
    uint64_t since_us;
    struct buf bytes;      /* the entry until it is proposed, unless `memory` is set */
    struct shared *memory; /* holds the entry of a single large write, at entry_at */
    size_t entry_at;
    size_t entry_size;
    struct list writes; /* struct shard_request, in entry order */
    /* The lock queue keeps these: the entry's PREPAREs, and the keys that they may lock. */
    uint32_t prepare_count;
    uint32_t sequenced_count;
    struct buf lock_names;
    size_t indexed_bytes; /* So much of lock_names is in the lock queue's `tail`. */
    /* Under a limit, its writes add about so many bytes, and its evictions free so many. */
    uint64_t admitted;
    uint64_t leaving;
    uint64_t guessed; /* They take so much more of the window, to be safe. */
    uint32_t holds;   /* It has a bit for each hold that has made it wait. */
    bool is_closed;   /* It takes no further command. */
    /* These keep coordination commands from waiting for data (AHEAD-6, AHEAD-7). */
    bool is_urgent; /* Invariant: so are all gathered proposals before it. */
    bool has_barrier;
    bool has_locks;  /* It may change named locks. */
    uint32_t others; /* commands whose role is not ROLE_DATA */
    /* These are the bytes of such writes in it, and in all that were proposed before it. */
    uint64_t lane_bytes;
    uint64_t lane_offset;
};

static inline struct proposal *proposal_of(struct list *link)
{
    return container_of(link, struct proposal, link);
}

struct proposals {
    struct list gathered;    /* struct proposal; the last one is still filling */
    struct list proposed;    /* struct proposal, in index order */
    uint64_t gathered_bytes; /* Invariant: the size of the commands in `gathered`. */
    uint64_t last;           /* the highest number given out */
    uint64_t applied;        /* All up to this one are applied or lost. Invariant: <= last. */
    uint64_t barrier;        /* the last with has_barrier */
    /* These are the last that were proposed: at all, with data, with has_locks, and beyond the
     * window. */
    uint64_t sent;
    uint64_t data;
    uint64_t locking;
    uint64_t spare;
    uint64_t slow_token;   /* the order token of the last write that was not urgent */
    bool is_stuck;         /* The last attempt to propose has found no room. */
    bool is_paced;         /* Entries may have to wait for the runahead (AHEAD-8). */
    uint64_t exempt;       /* Those up to this one do not. */
    uint64_t exempt_token; /* of the run with which that has begun in this turn */
    uint64_t lane_bytes;   /* of all that were ever proposed */
};

void shard_proposals_init(struct shard *s);
void shard_proposals_deinit(struct shard *s);
/* Sets r->write.is_urgent. Call it for each write as it arrives. */
void shard_judge_urgency(struct shard *s, struct shard_request *r, const struct command *command);
/* Adds a write that need not wait to the next entry. A PREPARE must be decoded in s->args. */
void shard_gather_write(struct shard *s, struct shard_request *r, const struct shard_command *c);
/* Gathers DENY in the place of the write. */
void shard_gather_denial(struct shard *s, struct shard_request *r, const struct shard_command *c);
/*
 * Adds a command of the shard's own to the next entry and returns the proposal's number. The
 * command must be harmless if it runs twice.
 */
uint64_t shard_gather_own(struct shard *s,
                          enum command_id id,
                          uint8_t database,
                          const struct bytes *args,
                          size_t count);
/* Does the same for a command that gets an entry to itself. */
uint64_t shard_gather_alone(struct shard *s, enum command_id id, struct bytes argument);
/* Does the same for a SCRIPTED, whose commands write about rows_bytes. */
uint64_t shard_gather_outcomes(struct shard *s, struct bytes outcomes, uint64_t rows_bytes);
/* Makes all gathered proposals urgent. */
void shard_hurry_gathered(struct shard *s);
/* Ends all writes of a list without a reply. */
void shard_fail_writes(struct list *writes, enum shard_verdict verdict);
/* Counts that the next entry waits, if there is one. Each entry counts once for each cause. */
void shard_count_hold(struct shard *s, enum hold hold);
/* Proposes what the window has room for. A node that does not lead refuses, and returns false. */
MUST_CHECK bool shard_propose(struct shard *s);
/* Ends all writes, because leadership has changed. */
void shard_proposals_lose(struct shard *s);
/* Finds our proposal for this index. Returns NULL if the entry is from another leadership. */
struct proposal *shard_find_proposal(struct shard *s, uint64_t index);
/* Does the same for an entry that is not the next to be applied. */
struct proposal *shard_find_later_proposal(struct shard *s, uint64_t index);
void shard_finish_proposal(struct shard *s, struct proposal *p);
void shard_proposals_check(const struct shard *s);

#endif
