/* This service brings the settings of CONFIG SET and of the nodes' options to all nodes. */
#ifndef GATEWAY_SETTINGS_SETTINGS_H
#define GATEWAY_SETTINGS_SETTINGS_H

#include "gateway/routine/routine.h"
#include "model/evict/settings.h"

/* These are the node's options for the stored settings, on their way to the cluster (EVICT-5). */
struct limit_options {
    struct evict_change given;
    uint64_t binary_bytes; /* an earlier build's reading of the limit; 0 if that is the same */
    bool is_exact;         /* Its record gets the mark that says so. */
    uint8_t deferred;      /* These fields are named only once the cluster has LEVEL_HISTORY. */
    bool are_inherited;
    bool has_routine;
    bool has_late_routine; /* for the deferred fields */
    bool are_applied;
    bool are_noted;
};

/* The owner sets the fields up to `owner`. */
struct gateway_settings {
    struct routines *routines;
    struct evict_settings *stored; /* the node's copy, whose version only rises */
    /* Returns true if a replica here shows that the group has this version of them. */
    bool (*has_limit)(void *owner, uint32_t group, uint64_t version);
    void *owner;
    struct limit_options limit;
};

extern const struct service settings_service;

static inline struct gateway_settings *settings_of(const struct routine *routine)
{
    return routine_state(routine, &settings_service);
}

/*
 * Takes the node's options. If they are inherited, they are only noted, unless the node has had
 * others before. `binary_bytes` is maxmemory as builds before 0.3.0 read it.
 */
void settings_set_options(struct gateway_settings *g,
                          const struct evict_change *options,
                          uint64_t binary_bytes,
                          bool are_inherited);
/* Brings those options to the cluster once it can take them. Repeated calls are cheap. */
void settings_bring_options(struct gateway_settings *g);
/* Takes settings that a group has, and tells the other nodes if they are news here. */
void settings_adopt(struct gateway_settings *g, const struct evict_settings *settings);

#endif
