/* This is one transaction client, with its connection, current deal and awaited replies. */
#ifndef SIM_CLIENTS_TXN_CLIENT_H
#define SIM_CLIENTS_TXN_CLIENT_H

#include "sim/clients/client.h"
#include "sim/clients/txn/transactions.h"

#define TXN_CLIENT_ITEMS_MAX 64u
#define TXN_CLIENT_WATCHED_MAX 4u
#define TXN_CLIENT_NO_DEAL UINT32_MAX
#define TXN_CLIENT_NO_LINK SIZE_MAX
#define TXN_CLIENT_AUDITED_GROUP 1u
#define TXN_CLIENT_AUDIT_US (40 * MS_US)
#define TXN_CLIENT_NAME_BYTES 24

enum deal_kind {
    DEAL_SINGLE, /* APPEND or GET; RPUSH or LRANGE */
    DEAL_MGET,
    DEAL_MULTI,
    DEAL_READS,  /* MULTI that only reads */
    DEAL_WATCH,  /* WATCH, GET, then MULTI */
    DEAL_STRICT, /* MULTI STRICT, with an error half of the time */
    DEAL_FAULTY, /* MULTI with an error among its commands */
    DEAL_DISCARD,
    DEAL_TOUCH,      /* WATCH, the same key is written, MULTI */
    DEAL_EXPIRE,     /* WATCH, the key expires, MULTI */
    DEAL_TRANSFER,   /* WATCH, GET, MULTI SET SET or MSET */
    DEAL_COUNT,      /* MULTI DECRBY INCRBY */
    DEAL_SUM,        /* reads all accounts */
    DEAL_FIND,       /* reads all places, then moves the token */
    DEAL_TRIO_WRITE, /* MSET, MSETNX, DEL */
    DEAL_TRIO_READ,
    DEAL_SHELF, /* MULTI that flushes, fills, counts or lists a database */
    DEAL_KIND_COUNT,
    DEAL_FINAL = DEAL_KIND_COUNT, /* reads everything */
    DEAL_SCRIPTS,                 /* scripts.h */
    DEAL_LISTING,
};

/* How a list is stored (transactions.h). */
enum shape {
    SHAPE_STRING,
    SHAPE_LIST,
    SHAPE_SET,
    SHAPE_SORTED_SET,
};

enum item_kind {
    ITEM_OK,
    ITEM_QUEUED,
    ITEM_EXEC,
    ITEM_APPEND,     /* or RPUSH, or ZUNIONSTORE */
    ITEM_GET,        /* or LRANGE, or ZRANGE */
    ITEM_WRONG_TYPE, /* the error of INCR on another type */
    ITEM_MGET,
    ITEM_NO_INTEGER, /* the error of INCR on a text */
    ITEM_INTEGER,
    ITEM_BRIEF, /* GET of a key that expires */
    ITEM_ACCOUNT,
    ITEM_ACCOUNTS,
    ITEM_PLACES,
    ITEM_MOVED, /* RENAME's OK, RENAMENX's 1 or 0, or "no such key" */
    ITEM_TRIO,
    ITEM_TRIO_COUNT,   /* EXISTS or DEL */
    ITEM_QUEUED_WHOLE, /* a queued whole-database command; refused while a build is old */
    ITEM_SHELF_COUNT,
    ITEM_SHELF_KEYS, /* KEYS, which must match the preceding count */
    ITEM_ADDED,      /* SADD or ZADD of a new member */
    ITEM_MEMBERS,
    ITEM_SORT,    /* strings of tags, as from MGET */
    ITEM_LOAD,    /* `step` is the number of the load. */
    ITEM_SCRIPT,  /* an array of the `count` items of `inside` from `step` on */
    ITEM_PASSING, /* a script that was never loaded and returns `step` */
    ITEM_RAISED,  /* the error of a script whose writes stand */
    ITEM_LINK,    /* a read of a chain; `step` is the link */
    ITEM_LINKS,   /* writes to `count` chains; `step` is the first link, or TXN_CLIENT_NO_LINK */
};

/* A reply that is awaited, or a part of it. */
struct item {
    enum item_kind kind;
    uint32_t deal; /* the deal whose fate the reply decides, or TXN_CLIENT_NO_DEAL */
    size_t step;   /* the first of `count` steps in the history */
    unsigned count;
    bool is_write;
    bool is_loaded; /* This and the next describe a script. */
    bool is_conditional;
};

struct items {
    struct item items[TXN_CLIENT_ITEMS_MAX];
    size_t first;
    size_t count;
};

struct txn_client {
    struct deals *deals;
    unsigned index;
    bool is_final;
    bool is_auditor; /* It only reads by script, and only from leaders that have been replaced. */
    struct prng prng;
    struct sim_conn *conn;
    unsigned node;
    struct buf input;
    uint64_t life;  /* counts lost connections, to invalidate older timers */
    uint64_t batch; /* counts sends, to invalidate older timeouts */
    uint64_t sent_us;
    uint64_t sent_boot; /* the node's `boot` when the commands were sent */
    bool is_active;
    bool is_connected;
    bool is_own_in_doubt;  /* a write to the client's private key may still take effect */
    unsigned own_given_up; /* private keys that were replaced for that reason */
    /* The remaining fields describe the current deal. */
    enum deal_kind kind;
    unsigned round;
    uint64_t began_us; /* when the first round was sent */
    struct items direct;
    struct items inside; /* the expected elements of EXEC's reply */
    bool has_trouble;    /* this round got an error, so no round follows */
    bool must_fail;      /* EXEC must answer an error */
    bool must_change;    /* EXEC must answer nil */
    bool is_untold;      /* DEAL_TOUCH: the group may miss a create and delete */
    bool may_change;     /* EXEC may answer nil */
    uint32_t watched[TXN_CLIENT_WATCHED_MAX]; /* the watched lists */
    int64_t lengths[TXN_CLIENT_WATCHED_MAX];  /* their lengths as read */
    unsigned watched_count;
    unsigned accounts[2];
    int64_t balances[2];
    unsigned told_count; /* lengths or balances received */
    int64_t shelf_count; /* keys that this transaction counted */
    int64_t place;       /* where the token was found; -1 if nowhere */
    uint32_t final_next; /* the final reader's next key */
    uint32_t groups[DEALS_GROUPS_MAX];
    unsigned group_count;
};

/* Picks the kind of the next deal at random, by fixed weights. */
enum deal_kind txn_client_pick_kind(struct prng *p);
/* Begins a deal in the history, and returns it. */
uint32_t txn_client_begin(struct txn_client *c);
void txn_client_pick_accounts(struct txn_client *c);
/* Returns the i-th of the lists in use. */
uint32_t txn_client_list_at(struct txn_client *c, unsigned i);
uint32_t txn_client_pick_list(struct txn_client *c);
/* Picks up to `most` distinct lists and returns their number. */
unsigned txn_client_pick_lists(struct txn_client *c, uint32_t *out_lists, unsigned most);
enum shape txn_client_shape(const struct txn_client *c, uint32_t list);
/* Returns whether the key that is named after the list holds a string of tags. */
static inline bool shape_has_string(enum shape shape)
{
    return shape == SHAPE_STRING || shape == SHAPE_SET;
}
void txn_client_act_later(struct txn_client *c, uint64_t us);
/* Appends the deal's next round of commands to out, or nothing if the deal is over. */
void deal_ask(struct txn_client *c, struct buf *out);
/* Returns how long the client waits before its next round. */
uint64_t deal_pause_us(struct txn_client *c);
/* Returns whether v and the values after it are a valid reply to a command that was executed. */
bool deal_take_value(struct txn_client *c,
                     const struct item *item,
                     const struct resp_value *v,
                     struct bytes *rest);
/* Consumes and checks all complete replies in the input. */
void deal_take_replies(struct txn_client *c);

#endif
