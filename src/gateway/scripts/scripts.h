/* This service finds the programs for EVAL and FCALL, and carries out SCRIPT and FUNCTION. */
#ifndef GATEWAY_SCRIPTS_SCRIPTS_H
#define GATEWAY_SCRIPTS_SCRIPTS_H

#include "command/script/script.h"
#include "gateway/routine/routine.h"
#include "gateway/scripts/libraries.h"
#include "gateway/scripts/texts.h"

/* This hash maps digests to what SCRIPT LOAD has stored. Each value is a SCRIPT record's bytes. */
#define SCRIPTS_KEY "scripts"
/* The newest version of this series is the bytes of a backup's LIBRARIES record. */
#define LIBRARIES_KEY "libraries"

/* The refresher is the routine that reads the libraries for those who run functions. */
struct refresher {
    uint64_t wanted;    /* the highest refresh that has been asked for */
    bool is_for_leader; /* A leader has asked since the last look for an announcement. */
    bool has_routine;
    int64_t unstable;    /* the last version that could not be trusted */
    uint64_t restate_us; /* when to store that version anew */
};

/* The owner sets the first two fields. */
struct gateway_scripts {
    struct routines *routines;
    struct scripts *scripts;
    struct texts seen;   /* came by EVAL, and may exist nowhere else */
    struct texts loaded; /* copies of what SCRIPT LOAD has stored */
    uint64_t flushes;    /* how often those have been forgotten */
    struct libraries libraries;
    int64_t libraries_version;  /* It never falls. Version 0 has no libraries. */
    bool are_changes_announced; /* That version has LIBRARIES_FORMAT_ANNOUNCED. */
    struct functions functions;
    struct refresher refresher;
    struct series series; /* of the libraries */
};

extern const struct service scripts_service;

static inline struct gateway_scripts *scripts_of(const struct routine *routine)
{
    return routine_state(routine, &scripts_service);
}

static inline uint64_t scripts_cached_bytes(const struct gateway_scripts *g)
{
    return g->seen.bytes + g->loaded.bytes;
}

/* Returns true if the function has `no-writes` in this node's copy, which may be old. */
bool function_only_reads(const struct gateway_scripts *g, struct bytes name);
static inline bool command_changes_libraries(const struct command *command)
{
    return command->preparation == PREPARE_FUNCTION_DELETE ||
           command->preparation == PREPARE_FUNCTION_FLUSH ||
           command->preparation == PREPARE_FUNCTION_LOAD ||
           command->preparation == PREPARE_FUNCTION_RESTORE;
}

/* Brings this node's libraries to the newest version that was stored before the call. */
MUST_CHECK bool libraries_read(struct routine *routine);
MUST_CHECK bool libraries_flush(struct routine *routine);
/* These check the libraries of a delta, and replace all with them. Empty bytes stand for none. */
MUST_CHECK bool libraries_check(struct routine *routine, struct bytes stored);
MUST_CHECK bool libraries_replace(struct routine *routine, struct bytes stored);
/* These store the routine's last argument, and write its reply. */
void scripts_load(struct routine *routine);
void libraries_restore(struct routine *routine);

#endif
