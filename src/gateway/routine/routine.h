/*
 * A routine runs on a fiber, so it reads as one function although it waits for groups and for other
 * nodes. The rooms above register services: the commands that they prepare with routines, and the
 * questions that they answer.
 */
#ifndef GATEWAY_ROUTINE_ROUTINE_H
#define GATEWAY_ROUTINE_ROUTINE_H

#include "base/fiber.h"
#include "base/omap.h"
#include "base/protocol/resp_writer.h"
#include "gateway/call/call.h"
#include "replication/peer/channel.h"

#define ROUTINE_SERVICES_MAX 10u

struct routine;
typedef void (*routine_fn)(struct routine *routine);

struct peer_question {
    enum question_kind kind;
    uint32_t node;           /* that asks; 0 for this one */
    uint64_t correlation_id; /* 0 if nobody waits for the answer */
    struct bytes about;
    struct buf *text; /* takes the text of the answer */
};

/* A row has either `answer`, which returns yes or no, or `report`, which always says yes. */
struct question_row {
    bool (*answer)(void *state, const struct peer_question *q);
    void (*report)(void *state, struct buf *text);
    uint32_t level;   /* An older build is not asked. Any other says no if it lacks the row. */
    bool gathers;     /* routine.out gets the text of each node, as a bulk string. */
    bool ends_at_yes; /* The first yes ends the wait, even if it has no text. */
    bool is_deferred; /* A yes is not sent: the service uses question_answer_late, if anything. */
    bool is_bulk;     /* Clients decide how often a yes is sent, so it must not delay heartbeats. */
};

struct preparation_row {
    routine_fn run;
    /* This is optional. It returns true if it has prepared the command without a routine. */
    bool (*try_at_once)(void *state,
                        const struct command *command,
                        const struct bytes *args,
                        size_t arg_count,
                        struct buf *out);
    size_t args_copied; /* The routine reads only this many arguments; 0 stands for all. */
};

/* Each function is optional, and gets the state with which the service was registered. */
struct service {
    struct preparation_row preparations[PREPARE_COUNT];
    struct question_row questions[QUESTION_COUNT];
    void (*init)(void *state);
    void (*connected)(void *state, uint32_t node);
    /* Takes an answer that no routine waits for. Node 0 is this one. */
    void (*answered)(void *state, uint32_t node, uint64_t id, bool is_yes, struct bytes text);
    void (*stop)(void *state);
    void (*deinit)(void *state); /* All routines have ended by then. */
};

struct registered_service {
    const struct service *service;
    void *state;
};

/* Each node has one of these. The owner sets the first four fields, and services read all. */
struct routines {
    struct env *env;
    struct router *router;
    uint32_t node;         /* the number of this one */
    const uint32_t *level; /* that all nodes have confirmed */
    struct channel channel;
    struct registered_service services[ROUTINE_SERVICES_MAX + 1]; /* ends with an empty one */
    const struct registered_service *answerers[UINT8_MAX + 1]; /* by question_kind; may be NULL */
    struct list list;
    uint32_t count;       /* the length of `list` */
    struct omap reserved; /* Each name belongs to one living routine, see routine_reserve. */
    bool is_stopped;      /* No routine may use the env or the router any more. */
};

#define services_each(s, all)                                                                      \
    for (const struct registered_service *s = (all)->services; (s)->service != NULL; (s)++)

/* The caller owns the request, and keeps it alive until it is done or cancelled. */
struct routine_request {
    /* Set by the caller: */
    uint8_t resp;
    bool may_repeat;     /* The client sends the same command to each node (SLOTS-6). */
    uint16_t pass;       /* of the connection (format/loading.h); DOUGONG LOAD changes it */
    uint8_t database;    /* that the connection has selected */
    struct bytes rights; /* of its user; a routine that is started copies them */
    /* A running transaction sets these two, which are copied likewise (txn/fetched/consult.c). */
    struct bytes locks;
    struct bytes brief;  /* what the command's handler tells its routine */
    struct buf prepared; /* receives a program, or a reply */
    void (*done)(struct routine_request *r);
    void (*answered)(struct routine_request *r, uint32_t node, struct bytes text); /* optional */
    struct routine *routine; /* NULL unless the request is unfinished; callers only read this */
};

/*
 * Each call that waits returns false if the routine must end at once; the reply is then complete.
 * Nothing that was borrowed from a service's state is valid after such a call.
 *
 * A routine waits for one thing at a time: its call, a worker, or its timer, which the answers
 * of peers may cut short. It ends with no reservation.
 */
struct routine {
    struct list link; /* in routines.list */
    struct routines *all;
    struct routine_request *request; /* It points back here, and is NULL once it is cancelled. */
    const struct command *command;
    struct bytes *args;
    size_t arg_count;
    uint8_t resp;
    bool may_repeat;  /* see routine_request */
    uint16_t pass;    /* that its writes carry, and that the request gets back */
    uint8_t database; /* see routine_request, also for the next three */
    struct buf rights;
    struct buf locks;
    struct buf brief;
    struct buf out; /* what the request gets */
    uint64_t deadline_us;
    struct view view;  /* only takes the routine's work */
    struct call call;  /* to the metadata group */
    struct buf answer; /* the text in the first yes of a peer */
    bool is_renewal;   /* Its calls renew a lease, and so overtake data (ROUTER-33). */
    /* private */
    routine_fn run;
    struct buf arg_bytes;
    struct execution execution;
    struct fiber *fiber;
    struct env_timer timer;
    bool *is_alive;                      /* see routine_start_once; may be NULL */
    const struct question_row *question; /* NULL after routine_await_answers */
    uint64_t correlation_id;             /* of the open question to the peers, or 0 */
    uint32_t awaited;      /* peers that have not answered it; above 0 while the routine waits */
    uint32_t yes_node;     /* that has said the first yes; 0 for this one */
    uint32_t reservations; /* its names in routines.reserved */
    bool is_running;       /* Nothing may wake a routine from its own fiber. */
    bool has_yes;
    bool is_ahead; /* The series that it has read last lacks a version that some node has. */
};

static inline struct bytes routine_last_arg(const struct routine *routine)
{
    return routine->args[routine->arg_count - 1];
}

/* routine.c */
void routines_init(struct routines *all, struct channels *channels);
/* Borrows both pointers. Services hear of events in the order in which they were registered. */
void routines_register(struct routines *all, const struct service *service, void *state);
/* Stops all timers, for a clean shutdown. */
void routines_stop(struct routines *all);
/*
 * Runs all routines to their end, with each wait cut short. What they read must still be there, but
 * the router must be gone. Accepts NULL, and a struct of zeros.
 */
void routines_unwind(struct routines *all);
/* Does the same, and frees the services. Accepts a struct of zeros. */
void routines_deinit(struct routines *all);
/* Returns the state of a service. A routine may pass through the functions of several. */
void *routine_state(const struct routine *routine, const struct service *service);

/*
 * Prepares a command that has passed command_resolve. Returns true if that is done already.
 * Otherwise done() is called later, unless the node stops first. The arguments are copied.
 */
MUST_CHECK bool routine_prepare(struct routines *all,
                                struct routine_request *r,
                                const struct command *command,
                                const struct bytes *args,
                                size_t arg_count);
/* Forgets an unfinished request. What it has begun to change may still be changed. */
void routine_cancel(struct routine_request *r);
/* Starts a routine for the request, unless the node stops or has too many. done() comes later. */
MUST_CHECK bool routine_submit(struct routines *all, struct routine_request *r, routine_fn run);
/* Starts a routine without a request, in a later turn. */
struct routine *routine_start(struct routines *all, routine_fn run, uint64_t delay_ms);
/* Does the same unless the node stops or *is_alive is set, which it is until the routine ends. */
void routine_start_once(struct routines *all, bool *is_alive, routine_fn run, uint64_t delay_ms);
/* Delays the end of such a routine, and so the start of the next. */
void routine_linger(struct routine *routine, uint64_t delay_ms);
/* Gives the routine the whole request timeout from now on. */
void routine_renew(struct routine *routine);
/* Writes an error reply and returns false. */
bool routine_fail(struct routine *routine, const char *text);
/* Writes OK if the command is done. Otherwise it has its error reply already. */
void routine_confirm(struct routine *routine, bool is_done);
/* Returns false, with that error reply, unless all nodes have confirmed the level. */
MUST_CHECK bool routine_has_level(struct routine *routine, uint32_t level, const char *error);
/* Returns false, with an error reply, once the request timeout has passed. */
MUST_CHECK bool routine_has_time(struct routine *routine);
/* Waits for this time, or until routine_wake. */
MUST_CHECK bool routine_sleep(struct routine *routine, uint64_t delay_ms);
/* Lets a sleeping routine go on. It may be freed afterwards. */
void routine_wake(struct routine *routine);
/*
 * Runs a command on a key of the metadata group; `args` follow its key. The result is in
 * routine->call.value. An error of the group becomes the routine's reply.
 */
MUST_CHECK bool routine_ask_metadata(struct routine *routine,
                                     enum command_id id,
                                     const char *key,
                                     const struct bytes args[2]);
/* Does the same for any call. */
MUST_CHECK bool routine_ask_group(struct routine *routine, const struct call_request *request);
/* Returns false if the call has failed, which then becomes the routine's reply. */
MUST_CHECK bool routine_has_value(struct routine *routine, const struct call *call);
/*
 * Keeps many routines from fetching the same text at once. If another has reserved the name, this
 * waits until it has released it, and returns false: the text is probably in memory then.
 */
MUST_CHECK bool routine_reserve(struct routine *routine, struct bytes name);
void routine_release(struct routine *routine, struct bytes name);

/* questions.c: Node 0 is this one. */
extern const struct channel_protocol question_protocol;
/* Returns false if there is no room. Node 0 takes only deferred questions, and may refuse them. */
bool question_send(struct routines *all,
                   uint32_t node,
                   enum question_kind kind,
                   uint64_t correlation_id,
                   struct bytes about);
/* Says yes to a deferred question. The text travels like the copy of a group. */
void question_answer_late(struct routines *all, uint32_t node, uint64_t id, struct bytes text);
/*
 * Asks this node and all connected ones. Afterwards routine->has_yes says if one has said yes.
 * Unless the row gathers, the first text ends the wait, and is then in routine->answer.
 */
MUST_CHECK bool routine_ask_nodes(struct routine *routine,
                                  enum question_kind kind,
                                  struct bytes about);
/* Asks one node a deferred question. routine->answer gets the text, or stays empty. */
MUST_CHECK bool routine_ask_node(struct routine *routine,
                                 uint32_t node,
                                 enum question_kind kind,
                                 struct bytes about,
                                 uint64_t wait_ms);

/*
 * Until the routine ends, each answer to its correlation_id goes to request->answered and wakes it.
 * The routine asks with question_send, and keeps track of the nodes itself.
 */
void routine_await_answers(struct routine *routine);

/* each_group.c */
struct group_answer {
    uint32_t group;
    struct resp_value value;
};
/* This callback may wait. If it returns false, no further answer is handed over. */
typedef bool (*routine_take_fn)(struct routine *routine, struct group_answer answer, void *context);
/*
 * Sends the request to all groups from request->group on, many at once, and hands over their
 * answers in that order. Groups behind one that ends the round may have got it too.
 */
MUST_CHECK bool routine_ask_each_group(struct routine *routine,
                                       const struct call_request *request,
                                       routine_take_fn take,
                                       void *context);
typedef bool (*routine_call_fn)(struct routine *routine, size_t i, const struct call *c, void *ctx);
/* Sends all requests at once, and hands over their calls in order, however those have ended. */
MUST_CHECK bool routine_ask_many(struct routine *routine,
                                 const struct call_request *requests,
                                 size_t count,
                                 routine_call_fn take,
                                 void *context);
/* Fills an empty buffer with the groups that answer no read in that time, as in "0,3,7". */
MUST_CHECK bool routine_find_lost_groups(struct routine *routine,
                                         const char *metadata_key, /* is read in group 0 */
                                         uint64_t patience_ms,
                                         struct buf *out);
/* Works like routine_ask_group, but asks again if the group has split. */
MUST_CHECK bool routine_ask_past_splits(struct routine *routine,
                                        const struct call_request *request);

/* series.c */
struct series {
    const char *key;
    const int64_t *known; /* the version that this node has */
    /* Installs a version, unless the node has a newer one by now. False is an error. */
    bool (*take)(struct routine *routine, struct bytes stored, int64_t version);
    /* Writes this node's copy, so that it can be stored as this version. False is an error. */
    bool (*restate)(struct routine *routine, int64_t version, struct buf *out);
    uint64_t floor; /* A recovery has found this version in use, so no change may take it. */
};
/* Runs a command on the field of a version. */
MUST_CHECK bool routine_ask_version(struct routine *routine,
                                    const char *key,
                                    enum command_id id,
                                    int64_t version,
                                    struct bytes value);
/* Brings this node to the newest version that was stored before the call. */
MUST_CHECK bool routine_read_series(struct routine *routine, const struct series *series);
/* Returns true if the value has become this version. If another has, the routine has no reply. */
MUST_CHECK bool routine_extend_series(struct routine *routine,
                                      const struct series *series,
                                      int64_t version,
                                      struct bytes value);
/* These two leave their result in routine->call.value. A version that is trimmed is empty. */
MUST_CHECK bool routine_ask_newest(struct routine *routine, const char *key);
MUST_CHECK bool routine_read_version(struct routine *routine, const char *key, int64_t version);
/* Empties a version that the newest does not need. Version 0 is not stored, and is left alone. */
void routine_trim_series(struct routine *routine, const struct series *series, int64_t version);

/* Stores this node's copy as each missing version up to this one (RECOVER-7). */
void routine_restate_series(struct routine *routine, const struct series *series, int64_t last);

#endif
