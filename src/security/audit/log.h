/* The audit log of a node. Any room writes to it through its env, as it does to the other log. */
#ifndef AUDIT_LOG_H
#define AUDIT_LOG_H

#include "base/env/appender.h"
#include "base/env/env.h"
#include "base/units.h"
#include "security/audit/line.h"

#define AUDIT_PERIOD_MS 60000u
/* So much may wait for the disk. Only changes may use the second half. */
#define AUDIT_WAITING_BYTES ((uint64_t)8 * MIB)
/* A file that takes nothing for so long counts as failing. */
#define AUDIT_STALL_MS 5000u

struct audit_options {
    struct appender *appender; /* borrowed */
    uint64_t free_bytes_min;   /* With less on its disk, only changes are written. */
    uint32_t (*node_number)(void *owner);
    void *owner;
};

struct audit_figures {
    uint64_t lines;
    uint64_t dropped; /* beyond an allowance */
    uint64_t lost;    /* because of the disk */
    bool is_failing;
};

/* This sets env->audit. */
void audit_start(struct env *env, const struct audit_options *options);

static inline bool audit_is_on(const struct env *env)
{
    return env->audit != NULL;
}

/* Returns a number that ties the lines of one command together. The log must be on. */
uint64_t audit_new_id(struct env *env);

/* The remaining functions do nothing if the log is off. */
void audit_write(struct env *env, const struct audit_line *line);
/* Writes a line about what the node has done by itself. */
void audit_note(struct env *env,
                enum audit_event event,
                const char *object,
                const char *format,
                ...) __attribute__((format(printf, 4, 5)));
void audit_reopen(struct env *env);
struct audit_figures audit_figures(const struct env *env);
/* Gives the appender the last counts, and turns the log off. */
void audit_stop(struct env *env);

#endif
