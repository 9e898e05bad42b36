/* The files of src/messaging/pubsub share these structures and functions. */
#ifndef PUBSUB_PUBSUB_INTERNAL_H
#define PUBSUB_PUBSUB_INTERNAL_H

#include "base/omap.h"
#include "messaging/pubsub/pubsub.h"
#include "replication/peer/channel.h"

/* Buffers that have grown larger than this are freed after use. */
#define PUBSUB_BYTES_KEPT (64u * KIB)
/* The tallies of so many processes are kept for each node, because word of them may come late. */
#define PUBSUB_TALLIES 3u
/* For every so many nodes, a voter waits one more tick before it passes on its tallies. */
#define PUBSUB_NODES_PER_TICK 16u
/* Any other node waits this many more. */
#define PUBSUB_LAZY_TICKS 8u
/* After this many steps, which take 1 to 3 ms, a turn leaves its work to the work queue. */
#define PUBSUB_TURN_STEPS 500000u
/* Looking at a topic or a message takes about this many steps. */
#define PUBSUB_VISIT_STEPS 50u
/* Changing the count of a topic takes about this many, and one for each byte of its name. */
#define PUBSUB_INTEREST_STEPS 400u
/* What the work queue has beyond this size is done at once, however long that takes. */
#define PUBSUB_WORK_QUEUE_BYTES (64u * MIB)

/* A message to a topic with more subscribers here may take several turns. */
#define PUBSUB_FAN_OUT 1024u

/* A topic exists while it has a subscriber on any node. It is the value of a row in `topics`. */
struct topic {
    struct list link;          /* in pubsub.by_kind */
    struct list subscriptions; /* of this node's clients, oldest first */
    struct topic_name id;      /* The name is borrowed from the key of the row. */
    struct rest *rest;         /* those of them that the fan-out has not reached, or NULL */
    uint64_t total;
    uint32_t *counts;   /* subscribers on each node, at [number - 1] */
    uint32_t node_last; /* length of `counts` */
};

/* This says how many messages one process of a node is known to have published. */
struct tally {
    uint32_t start_number; /* 0 if the tally is unused */
    uint32_t grace_ticks;  /* for so long its messages have been missing */
    uint64_t nonce;        /* 0 if it is not known */
    uint64_t published;
    uint64_t settled; /* No subscriber here lacks any of these. It never exceeds `published`. */
    bool has_news;    /* The other nodes have not been told of this tally yet. */
    bool is_polled;   /* A poll has named this process, and the other nodes were told of it. */
};

/* This says how much farther a node is than the nearest majority, and so when it is waited for. */
enum distance {
    DISTANCE_NEAR,   /* always */
    DISTANCE_MIDDLE, /* for changes of interest, and for messages that have subscribers there */
    DISTANCE_FAR,    /* only while a majority lacks without it */
};

/* This is what a node knows of another one. Of its own link it uses only is_voter and held. */
struct link {
    struct tally tallies[PUBSUB_TALLIES];
    /* This is the process whose introduction has come, so that its later messages arrive, or NULL.
     */
    struct tally *linked;
    struct list held;     /* its records that wait in order.c, oldest first */
    struct topic *untold; /* It has yet to hear of our interest from this topic on; may be NULL. */
    uint64_t messages;    /* of that process, up to the last one that has arrived over this link */
    uint64_t received;    /* the other node's position, as far as it has taken effect here */
    uint64_t acked;       /* our position, as far as it has arrived there */
    uint64_t late_until;  /* It is not waited for until it has acknowledged this position. */
    uint64_t poll;        /* our position after the poll that will make it a witness, or 0 */
    uint64_t concerned;   /* our position after the last message for its subscribers */
    uint64_t sent;        /* the count of our messages when this connection last took any record */
    uint64_t patterns;    /* its subscriptions of patterns */
    uint32_t round_trip_ms;
    enum distance distance;
    bool is_counted; /* It is another node, and counts for majorities. */
    bool is_voter;
    bool is_witness; /* It is linked, and tells of all that it has acknowledged for subscribers. */
    bool must_ack;
};

struct recent_batch {
    struct buf records;
    uint64_t count;
    uint64_t begun_us;
};

struct recent {
    struct recent_batch older;
    struct recent_batch newer;
    uint64_t batch_us; /* A batch takes messages for so long. */
};

enum job_type {
    JOB_RECORDS,     /* Deliver the messages of `node`, and note its interest. */
    JOB_FORGET,      /* Forget all interest of `node`. */
    JOB_LEAVE,       /* End the subscriptions of `leaver`, and free it. */
    JOB_EVICT,       /* Carry out `eviction`, and free it. */
    JOB_ACKNOWLEDGE, /* Acknowledge `position` to `node`, if `connection` still stands. */
    JOB_WAIT,        /* Let `waiter` begin to wait for the other nodes. */
};

struct job {
    struct list link;
    enum job_type type;
    uint32_t node;
    struct buf records;
    size_t taken; /* bytes of `records` that are done */
    struct subscriptions *leaver;
    struct eviction *eviction;
    struct pubsub_waiter *waiter;
    uint64_t position;
    uint64_t connection;
};

struct work_queue {
    struct list jobs; /* oldest first */
    uint64_t bytes;
    uint64_t added; /* These two count jobs. */
    uint64_t done;
    uint64_t steps; /* of this turn */
};

/* This message has reached only some of its subscribers. The work queue waits for it. */
struct fan_out {
    struct list rests; /* struct rest, one for each topic; empty if there is no such message */
    struct buf channel;
    struct buf text;
};

/* These messages are owed to all present subscriptions of the topic, in either protocol. */
struct bundle {
    struct topic *topic; /* Invariant: it is NULL exactly if the buffers are empty. */
    struct buf resp2;
    struct buf resp3;
};

/* This is what a node knows of one group's commits that publish. */
struct commits {
    uint64_t count;       /* The group has at least so many. */
    uint64_t passed;      /* No subscriber here lacks a message of these. */
    uint64_t announced;   /* the highest count that a leader has published */
    uint32_t grace_ticks; /* for so long the next one has been missing */
    bool is_known;
};

struct order {
    struct commits groups[LIMIT_GROUPS + 1];
    uint32_t group_last; /* the highest that is known */
    struct omap waiting; /* held records, by what they wait for */
    uint64_t held_bytes;
    uint64_t arrivals;
    uint64_t asked_us;     /* when a client first wanted to subscribe */
    bool has_begun;        /* Clients may subscribe. */
    bool has_released_own; /* A waiter may have become settled. */
    struct buf scratch;
};

/* The gateway is answering the requests of this commit. */
struct open_commit {
    bool is_open;
    struct publisher own; /* one of its numbers, or zeros if none is known */
    struct buf places;    /* struct commit_place; empty while `own` is zeros */
    struct buf encoded;   /* scratch */
};

struct pubsub {
    struct pubsub_options options;
    struct omap topics;                    /* by kind and name */
    struct list by_kind[TOPIC_KIND_COUNT]; /* struct topic, oldest first */
    uint64_t topic_counts[TOPIC_KIND_COUNT];
    uint64_t subscription_count;
    struct hash_index subscriptions; /* by the addresses of subscriber and topic */
    uint64_t name_bytes;             /* of all subscriptions */
    uint64_t reserved_count;         /* see pubsub_reserve */
    uint64_t reserved_bytes;
    uint64_t key_count;           /* subscriptions that keyspace notifications may reach */
    struct pubsub_record setting; /* the latest known; its count is 0 if there is none */
    uint64_t setting_heard_us;
    bool passes_setting_on;
    struct list subscribers; /* struct subscriptions that have not been dropped */
    struct buf key;          /* scratch for a key of `topics` */
    struct buf frame;        /* scratch for a push */
    struct buf outbox;       /* records for all nodes that are not sent yet */
    uint64_t position;       /* counts the messages and changes of interest of this process */
    struct tally own;
    struct recent recent;
    struct list waiters;
    struct work_queue work_queue;
    struct fan_out fan_out;
    struct bundle bundle;
    struct order order;
    struct open_commit commit;
    struct topic *unforgotten; /* A job that walks all topics goes on here. Otherwise it is NULL. */
    struct env_timer again;    /* forces another turn */
    struct env_timer tick;
    uint64_t concerns_all; /* the position after the last record that was no message */
    uint64_t full_us;      /* when a near link was last seen to be full */
    uint64_t measures_us;  /* when the distances are next looked at */
    bool has_farther;      /* Some link is not DISTANCE_NEAR. */
    bool has_understated;  /* see links_told_count */
    bool is_stopped;
    bool is_quiet;         /* No link needs a look before something happens, such as a tick. */
    uint32_t quiet_level;  /* the cluster's, when is_quiet was set */
    uint32_t untold_ticks; /* since a tick has passed on the tallies */
    uint32_t counted;      /* links with is_counted */
    uint32_t voters;       /* links with is_voter */
    uint32_t link_count;   /* the highest node number so far */
    struct link links[LIMIT_NODES]; /* at [number - 1] */
    struct channel channel;         /* A link with a gap gets nothing before its introduction. */
};

/* Below this level, other nodes neither answer polls nor wait for the voters. */
static inline bool pubsub_has_level(const struct pubsub *p)
{
    return *p->options.level >= LEVEL_FAREWELL;
}

static inline uint64_t pubsub_grace_ms(const struct pubsub *p)
{
    return env_patience_ms(p->options.env, PUBSUB_GRACE_MS, PUBSUB_GRACE_TRIPS);
}

static inline bool pubsub_votes(const struct pubsub *p)
{
    return p->links[p->options.node - 1].is_voter;
}

/* These are the other nodes that are linked, or that have acknowledged something. */
struct quorum {
    uint32_t counted;
    uint32_t voters;
};

static inline void quorum_add(struct quorum *q, const struct link *l)
{
    q->counted += l->is_counted ? 1 : 0;
    q->voters += l->is_voter ? 1 : 0;
}

/* distances.c */
void distances_update(struct pubsub *p, uint64_t now_us);
/* Call this for the message at the present position, if has_farther is set. */
void distances_note_message(struct pubsub *p, struct topic_name channel);

/* pubsub.c */
bool pubsub_is_majority(const struct pubsub *p, struct quorum others);
/* Makes the messages that wait for a majority need new acknowledgements (PUBSUB-8). */
void pubsub_renew_waiters(struct pubsub *p);
void pubsub_await_others(struct pubsub *p, struct pubsub_waiter *w);

/* publish.c */
/* Appends what this node knows of the groups' counts, for an introduction. */
void publish_append_counts(const struct pubsub *p, struct buf *out);

/* order.c */
void pubsub_order_init(struct pubsub *p);
void pubsub_order_deinit(struct pubsub *p);
/* Takes a record with places, from any node. */
void pubsub_order_take(struct pubsub *p, uint32_t node, const struct pubsub_record *r);
/* Gives the job to the work queue once the records that have come before it are there. */
void pubsub_order_acknowledge(struct pubsub *p, struct job acknowledgement);
/* Returns whether a record of this process, up to that position, is still held here. */
bool pubsub_order_holds_own(const struct pubsub *p, uint64_t position);
bool pubsub_order_lacks_commits(const struct pubsub *p);
/* Drops the subscribers if a commit has been missing for too long. */
void pubsub_order_tick(struct pubsub *p);

/* work_queue.c */
/* These two do the work at once, as far as nothing waits and the turn has steps left. */
void work_queue_add(struct pubsub *p, struct job job);
void work_queue_add_record(struct pubsub *p, uint32_t node, const struct pubsub_record *r);
/* Spends the remaining steps of this turn. */
void work_queue_work(struct pubsub *p);
void work_queue_deinit(struct pubsub *p);

static inline bool work_queue_is_empty(const struct work_queue *b)
{
    return list_is_empty(&b->jobs);
}

/* topics.c */
/* Walks the topics of all kinds. NULL stands before the first and after the last. */
struct topic *topic_after(const struct pubsub *p, const struct topic *t);
struct topic *topic_find(struct pubsub *p, struct topic_name id);
struct topic *topic_find_or_add(struct pubsub *p, struct topic_name id);
/* Sets the number of a node's subscribers. The topic is freed if it has none left anywhere. */
void topic_set_count(struct pubsub *p, struct topic *t, uint32_t node, uint32_t count);
void topics_take_interest(struct pubsub *p, uint32_t node, const struct pubsub_record *r);
/* Forgets the node's interest in one topic. Returns false after the last. */
bool topics_forget_next(struct pubsub *p, uint32_t node);
void topics_deinit(struct pubsub *p);
/* Adds to *steps. Beyond LIMIT_MATCH_STEPS nothing matches any more. */
bool topic_matches(const struct topic *pattern, struct bytes channel, uint64_t *steps);

static inline struct topic *topic_of(struct list *link)
{
    return container_of(link, struct topic, link);
}

static inline uint32_t topic_count_at(const struct topic *t, uint32_t node)
{
    return node <= t->node_last ? t->counts[node - 1] : 0;
}

/* bundle.c */
bool bundle_takes(const struct pubsub *p, const struct topic *t, size_t message_bytes);
/* Returns the steps that the delivery of this message will take. */
uint64_t bundle_add(struct pubsub *p, struct topic *t, struct bytes channel, struct bytes text);

/* subscribers.c */
void subscribers_write_frame(struct buf *out,
                             const struct topic *t,
                             struct bytes channel,
                             struct bytes text);
void subscribers_give_bundle(struct pubsub *p, struct bundle *b);
/* Ends one subscription of a subscriber that has left. Returns false after the last. */
bool subscribers_end_next(struct pubsub *p, struct subscriptions *all);
bool subscribers_evict_next(struct pubsub *p, struct eviction *eviction);
/* These return the steps that they have taken. The second goes on with the fan-out of the first. */
uint64_t subscribers_deliver(struct pubsub *p, struct topic_name channel, struct bytes text);
uint64_t subscribers_deliver_more(struct pubsub *p);

static inline bool subscribers_are_owed(const struct pubsub *p)
{
    return !list_is_empty(&p->fan_out.rests);
}

void subscribers_disconnect_all(struct pubsub *p);

/* links.c */
struct link *links_of(struct pubsub *p, uint32_t node);
/* Adds a record to the outbox, and counts it in the position. */
void links_tell(struct pubsub *p, const struct pubsub_record *record);
/* Returns the count of subscribers to tell. Older builds take a higher one for a broken message. */
uint32_t links_told_count(struct pubsub *p, uint32_t count);
/* Tells all interest anew once the level allows the true counts. */
void links_correct_counts(struct pubsub *p);
/* Hands a setting to the owner, unless a later one is known. */
void links_take_setting(struct pubsub *p, const struct pubsub_record *setting);
/* Sends the outbox, and the introductions and acknowledgements that are due. */
void links_send(struct pubsub *p);
/* Sends one piece of the interest that introductions have left out, after links_send. False: none.
 */
bool links_send_untold(struct pubsub *p);
void links_acknowledge(struct pubsub *p, const struct job *job);
/* Returns whether there is something to send that no event would bring up again. */
bool links_have_work(const struct pubsub *p);
void links_lose(struct pubsub *p, uint32_t node);
MUST_CHECK enum status links_receive(struct pubsub *p, uint32_t node, struct bytes message);

/* recent.c */
void recent_init(struct recent *r);
void recent_deinit(struct recent *r);
void recent_add(struct recent *r, struct bytes record, uint64_t now_us);
/* Appends the records of at most so many latest messages, and returns their number. */
uint64_t recent_append(const struct recent *r, uint64_t now_us, uint64_t most, struct buf *out);

/* tallies.c */
struct pubsub_record tally_record(const struct tally *t, uint32_t node, bool has_nonce);
const struct tally *tallies_newest(const struct link *l);
/* Takes the tally by which an introduction says where the messages of its sender begin. */
void tallies_link(struct pubsub *p, const struct pubsub_record *r);
/* Takes any other tally. */
void tallies_hear(struct pubsub *p, const struct pubsub_record *r);
/* Counts a message that has come over the link. Returns false if it must not be delivered again. */
bool tallies_count_message(struct link *l);
/* Adds the tallies that have changed to the outbox. */
void tallies_tell_news(struct pubsub *p);
/* Does that if it is due. Call it at each tick. */
void tallies_tick(struct pubsub *p);
/* Drops the subscribers if messages are missing that will not come any more. */
void tallies_settle(struct pubsub *p, bool is_tick);
bool tallies_have_work(const struct link *l);

/* witnesses.c */
/* Makes all linked nodes witnesses, which is right only while there is no subscriber. */
void witnesses_begin(struct pubsub *p);
/* Makes witnesses of the nodes whose polls are answered. */
void witnesses_admit(struct pubsub *p);
void witnesses_forget_polls(struct pubsub *p);
bool witnesses_need_poll(const struct pubsub *p, const struct link *l);
/* Drops the subscribers if there are too few witnesses, and polls for new ones. */
void witnesses_check(struct pubsub *p);

#endif
