/* A group's part in a load (format/loading.h). */
#ifndef SHARD_LOADING_LOADING_H
#define SHARD_LOADING_LOADING_H

#include "shard/shard_keys.h"

/* loading/loading.c */
shard_run_fn shard_loading_step;
shard_run_fn shard_loading_look;
shard_run_fn shard_loading_facts;
shard_run_fn shard_loading_shorten_delay;
MUST_CHECK enum status shard_loading_validate(struct bytes argument);
/*
 * Returns true, after writing an error, if a command with this pass must not run now (LOAD-1). Ask
 * at the moment at which it would take effect.
 */
bool shard_shuts_out(const struct shard *s,
                     const struct command *command,
                     uint16_t pass,
                     struct buf *reply);
/* Works like that for the command in s->args that is being applied, and notes it if it runs. */
bool shard_shuts_out_logged(struct shard *s, const struct shard_command *c, struct buf *reply);
/* Works like that for the LOCKREAD in s->args. */
bool shard_shuts_out_lock_read(struct shard *s, const struct shard_command *c, struct buf *reply);
/* Returns false if the script of an outcome in the running SCRIPTED must run again. */
bool shard_admits_outcome(struct shard *s, bool writes);
/* Ends state.is_new, unless the command is one that nodes send by themselves. */
void shard_note_use(struct shard *s, const struct command *command);

/* loading/fill.c */
shard_run_fn shard_fill;
/* Gives up the pages of an object that has not come whole. */
void shard_fill_end(struct shard *s);

#endif
