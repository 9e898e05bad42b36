/*
 * A switch-over makes a standby the source, and the source its standby, without losing a write. It
 * takes its deltas straight from one cluster to the other. Both store how far it has come, so the
 * same call goes on where a killed one has ended.
 */
#ifndef BACKUP_REPLAY_SWITCHOVER_H
#define BACKUP_REPLAY_SWITCHOVER_H

#include "program/backup/restore.h"

struct switchover_options {
    struct client_link *source;
    struct client_link *standby;
    struct restore_options restore; /* Its `note` is needed. */
    bool has_lock_delay;            /* Otherwise that is the longest lease of the source. */
    void *owner;
    void (*random)(void *owner, uint8_t *out_bytes, size_t size);
    /* Gives an empty temporary file, which replaces the one before. */
    enum status (*create_file)(void *owner,
                               struct backup_sink **out_sink,
                               struct backup_source **out_source,
                               struct error *error);
};

struct switchover_result {
    uint64_t paused_ms;     /* So long has this call kept both clusters from taking writes. */
    uint64_t lock_delay_ms; /* with which a cluster has opened */
    unsigned full_copies;
    bool was_complete;  /* There was nothing left to do. */
    bool lacks_source;  /* It could not connect to that, or log in. */
    struct error error; /* It also says which cluster takes writes now. */
};

/* Failures are those of backup/restore.h. After one, the source opens again if that is safe. */
MUST_CHECK enum status backup_switchover(const struct switchover_options *options,
                                         struct switchover_result *out_result);
/* Opens the source of an unfinished switch-over, unless it has handed over. The standby may be
 * lost. */
MUST_CHECK enum status backup_switchover_abort(const struct switchover_options *options,
                                               struct switchover_result *out_result);

#endif
