/*
 * The ledger records each grant of a named lock and each end of a claim, at the moment when the
 * first replica applies it. That is the order of the log. It checks the rules of locks against what
 * the clients have asked for and have been promised.
 */
#ifndef SIM_CHECKERS_LOCK_HOLDERS_H
#define SIM_CHECKERS_LOCK_HOLDERS_H

#include "base/list.h"
#include "model/lock/notice.h"
#include "model/lock/request.h"
#include "sim/machine/world.h"

/* Lock i is called "lock:i". The last one is a semaphore. */
#define LEDGER_NAMES 5u
#define LEDGER_NAME "lock:%u"
#define LEDGER_SEMAPHORE (LEDGER_NAMES - 1)
#define LEDGER_PERMITS 2u
#define LEDGER_NEVER UINT64_MAX

/* A holding is the life of one owner, which is a session or has leases of its own. */
struct holding {
    struct list link;
    char id[LOCK_SESSION_ID_BYTES_MAX + 1];
    bool is_session;
    bool is_shared;  /* It has asked for SHARED, and asks for nothing else any more. */
    bool is_closing; /* SESSION.CLOSE was sent. */
    bool is_unsure;  /* An ACQUIRE had an unknown outcome, and may take effect at any time. */
    uint32_t ttl_ms;
    uint32_t delay_ms;
    unsigned wanted;      /* a bit for each name that it may have a claim to */
    uint64_t promised_us; /* until when the session lives */
};

/* The ledger learns of a claim only when it is granted or leaves the queue. */
struct ledger_claim {
    struct list link;
    struct holding *holding;
    unsigned name;
    uint64_t number; /* gives its place in the queue */
    uint64_t token;  /* 0 if it was never granted */
    uint64_t granted_us;
    uint64_t ended_us;
    enum lock_event end;
    bool is_excused;      /* It has ended by RELEASE or CLOSE, or may have by BREAK. */
    bool is_releasing;    /* RELEASE was sent with its owner and token. */
    uint64_t promised_us; /* until when its client may rely on it; 0 if that was never told */
};

struct ledger_lock {
    struct list claims;
    const struct ledger_claim *last_granted;
    unsigned holders;
    unsigned breaks;    /* the BREAKs that may still take effect */
    uint64_t closed_us; /* A delay lasts at least until then. */
    uint64_t freed_us;  /* when a holder last ended */
    bool may_be_delayed;
};

struct ledger {
    struct world *world;
    struct list holdings;
    struct ledger_lock locks[LEDGER_NAMES];
    uint64_t lost; /* holders whose lease has run out or that were broken */
    uint64_t left; /* waiters that have left without a grant */
};

void ledger_init(struct ledger *l, struct world *world);
void ledger_deinit(struct ledger *l);
/* Returns a copy that lives as long as the ledger. */
struct holding *ledger_add_holding(struct ledger *l, const struct holding *holding);
/* Takes the notice of any replica. Returns the claim if it is news that this holder has ended. */
const struct ledger_claim *ledger_see(struct ledger *l, const struct lock_notice *notice);

/* Returns the claim that was granted with this token, or NULL. */
struct ledger_claim *ledger_find(const struct ledger *l, unsigned name, uint64_t token);
bool ledger_is_held_by(const struct ledger *l, unsigned name, const struct holding *holding);
/* Returns whether the lock has had neither a holder nor a delay since then. */
bool ledger_was_free(const struct ledger *l, unsigned name, uint64_t since_us);
/* Says that a request sent at from_us has confirmed a lease of this length (LOCK-6). */
void ledger_promise(struct ledger *l, struct ledger_claim *c, uint64_t from_us, uint64_t ms);
/* Call the first before a BREAK is sent, and the second once it cannot take effect any more. */
void ledger_begin_break(struct ledger *l, unsigned name);
void ledger_end_break(struct ledger *l, unsigned name);

/* Returns for how long a client may rely on a lease. */
static inline uint64_t ledger_reliable_us(uint64_t ms)
{
    return ms * MS_US * 7 / 8;
}

static inline bool ledger_has_ended(const struct ledger_claim *c)
{
    return c->ended_us != LEDGER_NEVER;
}

#endif
