/*
 * A namer observes a view, and turns what each command does to keys into the events of Redis. The
 * handlers need not know of it, so none can change a key unnoticed (NOTIFY-1).
 */
#ifndef COMMAND_EVENTS_H
#define COMMAND_EVENTS_H

#include "command/command.h"
#include "messaging/notify/changes.h"

#define EVENTS_ANNOUNCED_MAX 4u

struct event_namer {
    struct view_observer observer; /* The owner puts this into the view. */
    struct changes *out;
    uint64_t index; /* These two are copied into each change. */
    uint64_t origin;
    /* private */
    const struct command_call *call; /* NULL between commands */
    enum event announced[EVENTS_ANNOUNCED_MAX];
    unsigned announced_count;
    bool has_emptied; /* A move has taken the last element of its source. */
};

void event_namer_init(struct event_namer *n, struct changes *out);
/* This is observer.touched. An owner that puts its own function there passes touches on to it. */
void event_namer_touched(struct view_observer *observer, const struct touch *t);
/* Runs the handler of a call whose view may have a namer as its observer. */
enum command_result command_run_named(struct command_call *call);
/*
 * Names an event of the handler's next put or delete. It is for commands whose events depend on
 * what they find, and whose rule therefore says ANNOUNCES.
 */
void command_announce(struct command_call *call, enum event event);
/* Returns false for a write whose changes would invalidate, but reach no subscriber. */
bool command_has_events(const struct command *command);

#endif
