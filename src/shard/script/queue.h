/* The scripts that the leader has been asked to run. */
#ifndef SHARD_SCRIPT_QUEUE_H
#define SHARD_SCRIPT_QUEUE_H

#include "shard/shard_keys.h"

/* Says that something may no longer have to wait. */
void script_queue_wake(struct shard *s);
/* Takes the validated SCRIPTRUN in s->args. This node must lead. */
void script_queue_submit(struct shard *s, struct shard_request *r, const struct entry_command *c);
/* Runs the scripts that are ready, at the end of a turn and before entries are proposed. */
void script_queue_flush(struct shard *s);
/* Answers the scripts whose outcome is applied or whose read round is confirmed. */
void script_queue_deliver(struct shard *s);
/* Ends all scripts, because leadership has changed. Call it before lock_queue_refuse. */
void script_queue_refuse(struct shard *s);
/* Does the same, but lets the jobs that have their reply deliver it. */
void script_queue_refuse_unanswered(struct shard *s);
/* Returns true if a writing script with at most this ticket needs a task and may still succeed. */
bool script_queue_has_long(struct shard *s, uint64_t ticket);
/* Notes the keys of a write that has joined a proposal, as long as scripts come. */
void script_keys_note_write(struct shard *s, struct bytes write, uint64_t proposal);
/* Does the same for one key, at any time. */
void script_keys_note_key(struct shard *s, uint8_t database, struct bytes key, uint64_t proposal);
/* Returns true if a script with this ticket or an earlier one waits for the key, or runs on it. */
bool script_key_is_held(struct shard *s, uint8_t database, struct bytes key, uint64_t ticket);
bool script_keys_are_held(const struct shard *s);
/* Calls fn with the keys of each waiting script, as txn_key_append writes them. */
void script_keys_each_awaited(struct shard *s, void (*fn)(struct shard *s, struct bytes keys));
/* Returns true if such a script waits for some key of the database. */
bool script_database_is_awaited(const struct shard *s, uint8_t database, uint64_t ticket);
/* Hands the old version of a page to the scripts that run alone. */
void script_page_changes(struct shard *s, const struct page_name *name, struct bytes row_key);
MUST_CHECK enum status script_functions_revoke(struct shard *s, const struct command_call *call);
MUST_CHECK enum status script_apply(struct shard *s, const struct command_call *call);

#endif
