/*
 * This room brings settings to all nodes, by one rule: of a CONFIG SET and a start with an edited
 * option the later wins, and any other start changes nothing.
 */
#ifndef GATEWAY_SETTINGS_SETTINGS_H
#define GATEWAY_SETTINGS_SETTINGS_H

#include "command/admin/settings_table.h"
#include "gateway/routine/routine.h"
#include "gateway/settings/edits.h"
#include "messaging/pubsub/record.h"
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

/* ---- remembered settings --------------------------------------------------------------------- */

#define SHARED_VERSION_MAX (UINT64_C(1) << 62)
#define SHARED_AGE_MS_MAX (UINT64_C(1) << 48)

/* This is the latest CONFIG SET of one setting that this node has heard of. */
struct shared_setting {
    const struct setting *setting;
    uint64_t version;    /* 0 if there has been none */
    int64_t set_ms;      /* by this node's monotonic clock, so it may be negative */
    uint64_t configured; /* the value with which the node that took the command had started */
    struct buf text;
    struct setting_value value; /* If it has a problem here, this node only passes it on. */
    bool is_overridden;         /* This node has started with an edited option, and tells nobody. */
};

/* The owner sets all but `shared`, gives the changes their versions, and sends them. */
struct remembered {
    struct env *env;
    const struct command_admin *admin;
    const struct option_edits *edits;
    struct settings configured; /* as they were at the start */
    struct shared_setting shared[sizeof(struct settings) / sizeof(int64_t)]; /* by field */
};

/* Returns NULL unless the setting is one that remembered_append sends. Accepts NULL. */
struct shared_setting *remembered_find(struct remembered *m, const struct setting *s);
/* Notes that a client of this node has changed such a setting. */
void remembered_note(struct remembered *m, const struct setting *s, uint64_t version);
void remembered_append(const struct remembered *m, struct buf *out);
/* Takes one setting from another node. Returns its version if it is news, and else 0. */
uint64_t remembered_take(struct remembered *m, struct decoder *d);
/* Appends why this node has refused a setting of that version, if it has. */
void remembered_append_refusal(const struct remembered *m, uint64_t version, struct buf *out);
/* This implements pubsub_options.take_setting. */
bool remembered_take_events(void *remembered, const struct pubsub_record *r);

#endif
