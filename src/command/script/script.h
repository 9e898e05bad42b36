/*
 * This module decides when the scripts of a node pause and when they must end. It also encodes the
 * program that the gateway appends to EVAL and its kind.
 *
 * A script is the one thing that asks a clock how long it has worked, because no count of steps
 * bounds what Lua can do. That is safe: it runs once, and only its writes are logged (SCRIPT-1).
 */
#ifndef COMMAND_SCRIPT_SCRIPT_H
#define COMMAND_SCRIPT_SCRIPT_H

#include "base/env/env.h"
#include "base/list.h"
#include "command/command.h"
#include "command/sandbox/sandbox.h"
#include "command/script/functions.h"
#include "command/script/timestamps.h"
#include "command/script/trace.h"
#include "model/format/txn_message.h"

/* At most this many scripts of a node are paused at a time. Others that may pause wait for them. */
#define SCRIPTS_RUNNING_MAX 128u
/* KILL spares a script for this long, as it may only be waiting for a page. */
#define SCRIPT_KILL_AGE_MS 20u

#define SCRIPT_TIME_ARG_COUNT 4u

/* Each node has one of these. */
struct scripts {
    struct env *env;
    struct sandbox *sandbox;
    struct pubsub *pubsub;               /* The owner sets this if scripts may publish. */
    const struct command_server *server; /* Likewise, if they may call INFO or WAIT. */
    struct recency *recency;             /* Likewise, if their commands count as uses. */
    struct functions *functions;         /* Likewise, if functions are called by name. */
    struct timestamps timestamps;
    uint32_t time_limit_ms;
    struct list running; /* struct script, oldest first */
    uint32_t running_count;
    struct buf time_program; /* These two belong to script_time_args. */
    struct bytes time_args[SCRIPT_TIME_ARG_COUNT];
    uint64_t turn_cost; /* of all scripts in this turn, in nanoseconds */
};

/* Within one request a script may run for half of its timeout, so that the answer arrives in time.
 */
void scripts_init(struct scripts *s, struct env *env, uint32_t request_timeout_ms);
/* No script may be running. The struct may be all zeros. */
void scripts_deinit(struct scripts *s);
/* Returns true if scripts have used up this turn, so that no more should start. */
bool scripts_are_spent(const struct scripts *s);
static inline void scripts_end_turn(struct scripts *s)
{
    s->turn_cost = 0;
    timestamps_forget_void(&s->timestamps, s->env);
}
/* Ends the running functions, or the other scripts. Returns false if there are none. */
bool scripts_kill(struct scripts *s, bool are_functions);

/* ---- one script ------------------------------------------------------------------------------ */

enum script_end {
    SCRIPT_RETURNED, /* It has replied, perhaps with an error, and its writes stand. */
    SCRIPT_STOPPED,  /* The view or the runner could not go on. There is no reply. */
    /* After these, the reply is an error, and the whole transaction must have no effect. */
    SCRIPT_OVER_LIMIT,
    SCRIPT_FENCED, /* A command with COMMAND_GUARDS has failed, in a script or beside one. */
    SCRIPT_KILLED, /* by KILL or for its time */
};

struct script {
    struct sandbox_host host; /* script_begin sets the callbacks that name no command. */
    struct scripts *scripts;
    uint64_t started_us; /* The owner may set this back, to share a time limit. */
    /* The owner may set another limit, and lend a count of the time that comes on top of it. */
    uint32_t time_limit_ms;
    const uint64_t *granted_us;
    /* For FUNCTION STATS, the owner may borrow the function's name and the command to these. */
    struct bytes function;
    const struct bytes *args;
    size_t arg_count;
    /* private */
    struct list link; /* in scripts.running */
    struct view *view;
    uint64_t counted_us;   /* Its cost is counted up to this time, */
    uint64_t counted_work; /* and up to this work of the view. */
    uint64_t step_cost;
    bool is_killed;
    bool is_out_of_time;
};

/*
 * These enclose a call of the sandbox, whose work goes to the view. If script_begin returns false,
 * skip that call and pass SANDBOX_STOPPED. script_end writes the error of a killed script.
 */
MUST_CHECK bool script_begin(struct script *script, struct scripts *scripts, struct view *view);
enum script_end script_end(struct script *script, enum sandbox_result result, struct buf *reply);
/* Returns whether a KILL has hit the script that runs on this view. */
bool scripts_is_killed(const struct scripts *s, const struct view *view);
/* Returns for how long the oldest script or function has been running, or 0. */
uint64_t scripts_oldest_age_us(const struct scripts *s);
/* Returns the function that has been running longest, or NULL. */
const struct script *scripts_oldest_function(const struct scripts *s);

/* The leader or the gateway provides this for each run of a transaction with scripts. */
struct script_runner {
    struct scripts *scripts;
    /* Runs a command on keys that the script has called. NOT_CACHED stops the script. */
    enum command_result (*run)(struct script_runner *r, struct command_call *call);
    /*
     * Has the command's routine carried out under the locks of the transaction, and appends its
     * reply. False means NOT_CACHED. Only a gateway has this, for COMMAND_BY_INDEX.
     */
    bool (*consult)(struct script_runner *r,
                    const struct command_call *call,
                    struct bytes brief,
                    struct buf *out);
    struct bytes rights; /* of the user of the running command, for consult */
    /*
     * At a gateway, a read may store what it has learned from other keys (SERIES-2), and then says
     * so. If a group refuses that, as with a full disk, the next attempt does without it.
     */
    bool may_catch_up;
    bool has_caught_up;
    bool is_catch_up_refused;
    /* Is asked wherever Redis would answer OOM above maxmemory. It may be NULL. */
    bool (*is_out_of_memory)(struct script_runner *r, const struct command_call *call);
    /*
     * If `first_us` is not 0, it is the answer to the first TIME, which otherwise sets it. A key
     * that is built from the time is then the same in the run that has fetched it.
     */
    struct told_time told;
    uint64_t floor_us[2]; /* TIME exceeds these, unless they are void. */
    bool has_published;
    uint32_t time_limit_ms;   /* of all its scripts together */
    uint64_t granted_us;      /* This comes on top, and may grow while they run. */
    bool is_out_of_time;      /* That is why the last script was killed. */
    bool is_strict;           /* An error undoes the transaction, and so also its messages. */
    uint64_t published_steps; /* of all its scripts, for LIMIT_PUBLISH_STEPS */
    struct trace_budget traces;
    enum script_end end; /* of the last script */
    /* private */
    uint64_t started_us; /* of the first script, because all share one time limit */
};

/* Call this after each command of a transaction that has a runner. */
static inline void script_runner_note_guard(struct script_runner *r,
                                            const struct command *command,
                                            enum command_result result)
{
    if (result == COMMAND_ERROR && (command->flags & COMMAND_GUARDS) != 0) {
        r->end = SCRIPT_FENCED;
    }
}

/* ---- the prepared argument ------------------------------------------------------------------- */

/* Returns true for EVAL and EVAL_RO, whose program has no text because args[1] is that. */
static inline bool script_brings_text(const struct command *command)
{
    return command->id == COMMAND_ID_EVAL || command->id == COMMAND_ID_EVAL_RO;
}

/* In place of a program, the argument may be the error reply that the command is to give. */
static inline bool script_is_refusal(struct bytes prepared)
{
    return prepared.size > 0 && prepared.data[0] == '-';
}

void script_program_append(struct buf *out, const struct sandbox_program *program, unsigned flags);
/* Appends an empty program, which leaves it to the runner's node to find the function. */
void script_program_append_by_name(struct buf *out);
/*
 * Returns the arguments of an EVAL_RO that answers as TIME does. In its place, a transaction gets
 * its time where it runs. They are valid as long as `s`.
 */
const struct bytes *script_time_args(struct scripts *s);
/* Returns true if the command is an FCALL whose last argument is such a program. */
bool script_is_by_name(const struct command *command, struct bytes last_arg);
/* Returns a number that tells a prepared script or function from most others. */
uint64_t script_mark(const struct command *command, const struct bytes *args, size_t arg_count);
/*
 * Gives the script its user's rights, in the place of any that it has. So the node that runs it
 * need not know the users.
 */
void script_program_restrict(struct buf *program, struct bytes rights);
/*
 * Outside a script, the last argument of a command with COMMAND_BY_INDEX is an empty program with
 * such rights. This gives them to the runner, and returns the call without that argument.
 */
struct command_call script_take_rights(const struct command_call *call);
/* Only the gateway could act on no-cluster, so its bit tells the runner of CLIENT NO-TOUCH. */
#define SCRIPT_NO_TOUCH ((unsigned)SANDBOX_NO_CLUSTER)
/* Asks for these parts of a trace (enum trace_part), or for SCRIPT_NO_TOUCH. */
void script_program_ask(struct buf *program, unsigned parts);
bool script_program_asks(struct bytes prepared, enum trace_part part);
bool script_program_only_reads(struct bytes prepared);
/* The results borrow from the argument. Returns false if that is malformed. */
MUST_CHECK bool script_program_read(struct bytes prepared,
                                    struct sandbox_program *out_program,
                                    unsigned *out_flags,
                                    struct bytes *out_rights);

#endif
