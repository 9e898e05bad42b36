/* The files of src/messaging/wait share these definitions. */
#ifndef WAIT_WAITS_INTERNAL_H
#define WAIT_WAITS_INTERNAL_H

#include "base/omap.h"
#include "base/units.h"
#include "messaging/wait/record.h"
#include "messaging/wait/waits.h"
#include "replication/peer/channel.h"

/* These are about what each takes with its places in the maps, besides its name. */
#define WAIT_DEMAND_BYTES 192u
#define WAIT_REGISTRATION_BYTES 256u
#define WAIT_QUEUE_BYTES 320u

/* Counts the names that one gateway waits for. */
struct wait_load {
    uint64_t count;
    uint64_t bytes;
};

/* Holds what this node knows of a group as a gateway (waiters.c). */
struct wait_route {
    uint64_t term;      /* the highest that a leader has announced */
    uint32_t leader;    /* the node that has announced it; 0 while there is no link to it */
    struct list unsent; /* struct demand, to be registered there */
    struct list sent;
    struct list link;     /* in waits.unsent_routes */
    bool owes_registered; /* The leader waits for WAIT_REGISTERED. */
};

/* Holds what this node knows of a group as its leader (queues.c). */
struct wait_service {
    uint64_t term; /* 0 unless it leads */
    struct list queues;
    uint64_t opens_us; /* While this is not 0, no notice is sent. */
    bool is_awaited[LIMIT_NODES + 1];
};

struct waits {
    struct waits_options options;
    struct channel channel;
    struct buf own; /* the records from this node that it is handling */
    struct env_timer timer;
    uint64_t timer_us; /* when that fires; 0 if it is not running */
    bool has_output;   /* Some outbox may hold records. */
    bool is_held;      /* Some outbox has found no room. */
    bool is_stopped;

    struct wait_route *routes; /* by group number */
    struct list unsent_routes;
    struct omap demands;        /* id → struct demand */
    struct deadlines deadlines; /* of struct waiter */
    struct deadlines delays;    /* of their notices */
    struct wait_load load;
    uint64_t id_last;

    struct wait_service *services; /* by group number */
    struct omap queues;            /* name → struct wait_queue */
    struct omap registrations;     /* node and id → struct registration */
    struct list changed;           /* struct wait_queue, to be looked at in this turn */
    struct omap filled;            /* prefixes of the names of further such queues */
    struct list unsettled;         /* struct wait_queue, to be looked at when the timer fires */
    struct list promises;          /* struct registration with a notice, oldest first */
    struct list passed_over;       /* those whose promise has lapsed */
    uint64_t serial_last;
    struct wait_load loads[LIMIT_NODES + 1]; /* of each node's registrations here */
};

/* waits.c */
/* Adds a record to a node's outbox, if there is a link to it. */
void waits_tell(struct waits *w, uint32_t node, const struct wait_record *record);
/* Makes the timer fire no later than this. */
void waits_wake_at(struct waits *w, uint64_t due_us);

/* waiters.c */
void waiters_hear_leader(struct waits *w, uint32_t node, const struct wait_record *record);
/* Handles a ticket or a notice. */
void waiters_hear_answer(struct waits *w, uint32_t node, const struct wait_record *record);
void waiters_forget_node(struct waits *w, uint32_t node);
/* Puts a turn's share of the unsent registrations into the outboxes. */
void waiters_register(struct waits *w);
void waiters_tick(struct waits *w, uint64_t now_us);

/* queues.c */
void queues_register(struct waits *w, uint32_t node, const struct wait_record *record);
void queues_hear_registered(struct waits *w, uint32_t node, const struct wait_record *record);
void queues_leave(struct waits *w, uint32_t node, uint64_t id);
/* Announces the groups that this node leads. */
void queues_greet_node(struct waits *w, uint32_t node);
void queues_forget_node(struct waits *w, uint32_t node);
/* Sends the notices and tickets of all changed queues. */
void queues_serve(struct waits *w);
void queues_tick(struct waits *w, uint64_t now_us);
void queues_deinit(struct waits *w);

#endif
