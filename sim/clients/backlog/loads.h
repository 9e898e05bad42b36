/* A load keeps the tree's group busy with far more commands of one kind than it can serve. */
#ifndef SIM_CLIENTS_BACKLOG_LOADS_H
#define SIM_CLIENTS_BACKLOG_LOADS_H

#include "sim/clients/connection.h"

/* These are the tags of the first slot, which stays with the tree, and of one in the upper half. */
#define BACKLOG_NEAR "{06S}"
#define BACKLOG_FAR "{a}"
#define BACKLOG_ROWS 2000u

enum backlog_bottleneck {
    BOTTLENECK_CPU,
    BOTTLENECK_DISK,
    BOTTLENECK_LINK,
};

enum backlog_extra {
    BACKLOG_PLAIN,
    BACKLOG_BACKUP,
    BACKLOG_SNAPSHOT,
    BACKLOG_SPLIT,
};

/* A request is the head, then bodies, then tails. A final # gets the number of a row. */
struct backlog_kind {
    const char *name;
    unsigned connections;
    unsigned depth; /* Each connection keeps so many requests unanswered. */
    const char *head;
    const char *body;
    unsigned repeats;
    const char *tail;
    unsigned tail_repeats; /* 0 for once */
    bool needs_groups;
    bool is_forwarded; /* All connections go to one node, which has no replica of the group. */
    enum backlog_bottleneck bottleneck;
    enum backlog_extra extra;
};

struct backlog_load {
    struct backlog_kind kind;
    uint64_t served; /* This and the next count replies. */
    uint64_t errors;
    /* private */
    struct workload *workload;
    struct backlog_sender *senders;
    struct buf request;
    unsigned replies; /* to one request */
    unsigned row;
};

#define BACKLOG_KINDS 20u
extern const struct backlog_kind backlog_kinds[BACKLOG_KINDS];

/* The connections go to the machines in turn, from first_node on. */
void backlog_load_init(struct backlog_load *l,
                       struct workload *workload,
                       const struct backlog_kind *kind,
                       unsigned first_node);
/* Resets the connections. */
void backlog_load_deinit(struct backlog_load *l);
/* Connects, and replaces the requests that have been answered. */
void backlog_load_tick(struct backlog_load *l);

#endif
