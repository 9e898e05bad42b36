/*
 * Each machine has a publisher and two subscribers, one of its messages and one of key events. A
 * subscriber must get all that is acknowledged after its confirmation, or be disconnected in time
 * (PUBSUB-1, NOTIFY-3).
 */
#ifndef SIM_CLIENTS_SUBSCRIBERS_H
#define SIM_CLIENTS_SUBSCRIBERS_H

#include "sim/checkers/tally.h"
#include "sim/clients/connection.h"

/* In some runs a machine has this many. The further ones hear messages. */
#define SUBSCRIBERS_OF_MACHINE 5u

struct subscribers_options {
    bool is_on;
    bool has_key_events;
    bool is_crowded;       /* Each machine has more subscribers, which share bundles. */
    uint64_t think_us_max; /* between two batches of a publisher; 0 for the default */
};

/* A subscriber hears either what is published, or the events of the keys that are set. */
enum news_kind {
    NEWS_MESSAGE,
    NEWS_KEY_EVENT,
    NEWS_KIND_COUNT
};

struct sim_publisher {
    struct subscribers *all;
    unsigned machine;
    bool is_quiet; /* It publishes nothing for now. */
    struct asker asker;
    uint32_t connection; /* counts its connections */
    uint32_t first;      /* The batch in flight has the news from this number on. */
    uint32_t count;
};

struct sim_subscriber {
    struct subscribers *all;
    unsigned machine;
    enum news_kind kind;
    struct sim_conn *conn;
    uint64_t boot; /* that of the machine when it connected */
    bool is_connected;
    bool is_confirmed;
    bool is_pinging;
    struct buf input;
    struct buf got;               /* a byte for each number of news: 1 if it has arrived */
    uint32_t owed;                /* It is owed nothing below this number. */
    uint32_t overdue;             /* the first acknowledged news that it lacked at the last PING */
    unsigned pongs;               /* since it has lacked that one */
    uint32_t last[SIM_NODES_MAX]; /* the last number from each publisher, plus 1 */
};

struct subscribers {
    struct workload *workload;
    struct subscribers_options options;
    struct tally heard;
    uint64_t dropped; /* subscribers that a running node has disconnected */
    uint64_t dropped_from_keys[SIM_NODES_MAX]; /* those of key events, by machine */
    uint64_t copies_had[SIM_NODES_MAX];        /* also of groups that were born meanwhile */
    bool must_stay; /* Only `victim` may disconnect a subscriber of messages. */
    const struct sim_env *victim;
    struct sim_publisher publishers[SIM_NODES_MAX];
    /* private */
    struct sim_subscriber subscribers[SIM_NODES_MAX][SUBSCRIBERS_OF_MACHINE];
    struct prng prng;
    struct buf news; /* struct news, by number */
    bool is_draining;
};

void subscribers_init(struct subscribers *s,
                      struct workload *workload,
                      const struct subscribers_options *options);
void subscribers_deinit(struct subscribers *s);
void subscribers_start(struct subscribers *s);
/* The publishers stop, and each subscriber leaves once it has all that it is owed. */
void subscribers_drain(struct subscribers *s);
bool subscribers_are_idle(const struct subscribers *s);

#endif
