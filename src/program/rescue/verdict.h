/* This module decides a transaction by what the survivors know of it (RESCUE-4). */
#ifndef RESCUE_VERDICT_H
#define RESCUE_VERDICT_H

#include "model/format/txn_record.h"

/* Evidence begins as all zeros. A group of 0 stands for none, so the sequencer has its own fields.
 */
struct evidence {
    uint16_t without_yes;  /* a participant whose copy has no vote, or a no */
    uint16_t forgetful;    /* one that has had the outcome, and keeps no record of it */
    uint16_t without_copy; /* one that is lost */
    bool has_head;         /* The participants have been looked up. */
    bool has_no;           /* One of them has voted no. */
    bool is_prepared;      /* A chosen copy waits for the outcome. */
    bool was_committed;    /* Some record or entry has this outcome. */
    bool was_aborted;
    bool is_sequenced;
    bool has_sequencer;   /* There is a copy of the sequencer. */
    enum txn_state place; /* the state in that copy */
};

void evidence_add_vote(struct evidence *e, uint16_t group, enum txn_state state);

enum doubt {
    DOUBT_NONE,
    DOUBT_PART_LOST,    /* It was committed, and this group's copy lacks its part. */
    DOUBT_OUTCOME_LOST, /* It is committed now, though this group may have aborted it. */
    DOUBT_NO_UNPROVEN,  /* It is aborted now for a no, though this group may have committed it. */
    DOUBT_VOTE_LOST,    /* It is aborted now, though this lost group may have voted yes. */
    DOUBT_ORDER_LOST,   /* It is committed, and the sequencer no longer says after which others. */
};

struct verdict {
    enum doubt doubt;
    uint16_t group;
    bool is_commit;
};

struct verdict verdict_of(const struct evidence *e);

#endif
