/*
 * The history has what ZooKeeper's clients have sent, and what the first replica has made of it.
 * history.c replays the applied orders on the model, and packets.c judges what the clients get.
 * Everything in it lives until the run ends.
 */
#ifndef SIM_CHECKERS_ZNODES_HISTORY_H
#define SIM_CHECKERS_ZNODES_HISTORY_H

#include "model/format/zk_message.h"
#include "sim/checkers/tally.h"
#include "sim/checkers/znodes/imports.h"
#include "sim/checkers/znodes/watches.h"

struct zk_past_session {
    struct list link;
    uint64_t id;
    uint8_t password[ZK_PASSWORD_BYTES];
    struct zk_talk *talk; /* the connection that it has last been given to */
    uint64_t touched_us;  /* when its client last sent something, or it moved */
    uint64_t believed_us; /* Its client may count on it until then. */
    uint64_t ended_us;    /* 0 while it lives */
    uint64_t login_us;    /* when a login was last stored, or 0 */
    uint64_t orphaned_us; /* when the deletion of that user was acknowledged, or 0 */
    bool is_revoked;
    bool is_closed; /* It has ended at the wish of its client. */
};

struct zk_past_request {
    struct zk_past_request *next;
    int32_t xid;
    int32_t opcode;
    struct bytes bytes; /* from the opcode on */
    uint64_t sent_us;
    int64_t zxid_min; /* the last that was applied by then */
    /* The rest is the model's reply. A write has it from when it is applied. */
    int64_t zxid;
    bool has_changed;
    bool is_refused; /* for lack of space */
    int32_t error;
    struct buf body;
};

/* A talk is all that passes over one connection. */
struct zk_talk {
    struct list link;
    struct zk_history *history;
    uint64_t id; /* in the trace */
    /* The last three digits tell which connection an order that begins or moves a session is for.
     */
    uint32_t timeout_ms;
    struct zk_past_session *session; /* NULL until a new one is opened */
    uint64_t version;                /* 0 until it has got the session */
    uint64_t begun_us;
    bool is_greeted;
    int64_t zxid; /* of the last reply */
    int64_t event_zxid;
    struct zk_past_request *first;
    struct zk_past_request *last;
    struct zk_past_request *unanswered; /* the first such, or NULL */
    struct zk_past_request *applied;    /* the last such write, or NULL */
    uint64_t applied_count;
    struct model_watches watches;
    struct buf early_events; /* They have come before the reply to setWatches2. */
};

struct zk_history {
    struct world *world;
    struct model_tree tree;
    struct model_imports imports;
    bool may_lack_space;
    bool may_lose_users;
    int64_t zxid;
    struct list sessions;
    struct tally writes;
    struct tally reads;
    struct tally events;
    uint64_t missed;  /* events that were told after a reconnect */
    uint64_t expired; /* ephemerals of sessions that have run out */
    uint64_t swept;
    uint64_t verdicts[ZK_VERDICT_END]; /* on writes */
    /* private */
    struct list talks; /* the newest first */
    uint32_t talk_count;
    struct omap orders; /* each applied one, with its index and answer */
    uint64_t index;
};

void zk_history_init(struct zk_history *h, struct world *world);
void zk_history_deinit(struct zk_history *h);
/* Takes an order that any replica has applied. One without a verb has the step of an import. */
void zk_history_see(struct zk_history *h,
                    uint64_t index,
                    uint64_t time_ms,
                    const struct zk_order *order,
                    const struct zk_answer *answer);
/* Fails the run if the session has ended while its client could count on it. */
void zk_history_check_belief(const struct zk_history *h, const struct zk_past_session *s);

/* Call this for each handshake. The caller then fills in `id`, `session` and `zxid`. */
struct zk_talk *zk_talk_begin(struct zk_history *h, uint32_t timeout_s, bool has_login);
/* Notes a request for the tree, or a close. Returns its xid. */
int32_t zk_talk_ask(struct zk_talk *t, struct bytes request);
/* Returns whether an equal write is under way, from which this one could not be told apart. */
bool zk_talk_has_twin(const struct zk_talk *t, struct bytes request);
void zk_talk_fail(const struct zk_talk *t, const char *why);
bool zk_is_write(int32_t opcode);

/* Judges a packet that the node has sent at sent_us. Returns true if it says the session is over.
 */
bool zk_talk_hear(struct zk_talk *t, struct bytes packet, uint64_t sent_us);

/* A client gives its connection up after so long a silence. Until then it trusts its locks. */
static inline uint64_t zk_talk_patience_us(const struct zk_talk *t)
{
    return (uint64_t)t->timeout_ms * MS_US * 2 / 3;
}

#endif
