/* The files of src/pubsub share these structures and functions. */
#ifndef PUBSUB_PUBSUB_INTERNAL_H
#define PUBSUB_PUBSUB_INTERNAL_H

#include "base/limits.h"
#include "pubsub/pubsub.h"
#include "store/omap.h"

/* Buffers that have grown larger than this are freed after use. */
#define PUBSUB_BYTES_KEPT (64u * KIB)

/* A topic exists while it has a subscriber on any node. It is the value of a row in `topics`. */
struct topic {
    struct list link;          /* in pubsub.by_kind */
    struct list subscriptions; /* of this node's clients, oldest first */
    struct topic_name id;      /* The name is borrowed from the key of the row. */
    uint64_t total;
    uint32_t *counts;   /* subscribers on each node, at [number - 1] */
    uint32_t node_last; /* length of `counts` */
};

/* This says how many messages one process of a node is known to have published. */
struct tally {
    uint32_t start_number;
    uint64_t count;
};

/* This is what a node knows of another one. Of its own link it uses only the tally. */
struct link {
    struct tally tally;
    uint64_t received;   /* the other node's position, as far as it has arrived here */
    uint64_t acked;      /* our position, as far as it has arrived there */
    uint64_t late_until; /* It is not waited for until it has acknowledged this position. */
    bool is_counted;     /* It is another node, and counts for majorities. */
    bool is_connected;
    bool is_greeted; /* Its greeting has come, so all that it publishes from then on arrives. */
    bool must_greet; /* It needs our greeting, and gets nothing else before. */
    bool must_ack;
    bool has_news; /* The other nodes have not been told of this tally yet. */
};

struct pubsub {
    struct pubsub_options options;
    struct omap topics;                    /* by kind and name */
    struct list by_kind[TOPIC_KIND_COUNT]; /* struct topic, oldest first */
    uint64_t topic_counts[TOPIC_KIND_COUNT];
    struct omap subscriptions;    /* by the addresses of subscriber and topic */
    uint64_t name_bytes;          /* of all subscriptions */
    uint64_t key_count;           /* subscriptions that keyspace notifications may reach */
    struct pubsub_record setting; /* the latest known; its count is 0 if there is none */
    struct list subscribers;      /* struct subscriptions that have not been dropped */
    struct buf key;               /* scratch for a key of `topics` */
    struct buf frame;             /* scratch for a push */
    struct buf outbox;            /* records for all nodes that are not sent yet */
    uint64_t position;            /* counts the messages and changes of interest of this process */
    struct list waiters;
    struct env_timer tick;
    bool is_ticking;
    bool is_stopped;
    uint32_t counted;               /* links with is_counted */
    uint32_t link_count;            /* the highest node number so far */
    struct link links[LIMIT_NODES]; /* at [number - 1] */
};

/* topics.c */
struct topic *topic_find(struct pubsub *p, struct topic_name id);
struct topic *topic_find_or_add(struct pubsub *p, struct topic_name id);
/* Sets the number of a node's subscribers. The topic is freed if it has none left anywhere. */
void topic_set_count(struct pubsub *p, struct topic *t, uint32_t node, uint32_t count);
void topics_forget_node(struct pubsub *p, uint32_t node);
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

/* subscribers.c */
void subscribers_deliver(struct pubsub *p, struct topic_name channel, struct bytes text);
void subscribers_drop_all(struct pubsub *p);

/* links.c */
struct link *links_of(struct pubsub *p, uint32_t node);
/* Adds a message or a change of interest to the outbox. */
void links_tell(struct pubsub *p, const struct pubsub_record *record);
/* Adopts a setting and passes it on, unless a later one is known. */
void links_take_setting(struct pubsub *p, const struct pubsub_record *setting);
/* Sends the outbox, and the greetings and acknowledgements that are due. */
void links_send(struct pubsub *p);
/* Adds the tallies that have changed to the outbox. */
void links_tell_news(struct pubsub *p);
/* Returns whether there is something to send that no event would bring up again. */
bool links_have_work(const struct pubsub *p);
void links_lose(struct pubsub *p, uint32_t node);
MUST_CHECK enum status links_receive(struct pubsub *p, uint32_t node, struct bytes message);

#endif
