/* Listeners and waiters are told about the changes of keys. */
#ifndef SHARD_APPLY_CHANGES_H
#define SHARD_APPLY_CHANGES_H

#include "command/events.h"
#include "format/txn_message.h"
#include "notify/znodes.h"
#include "shard/shard.h"

/* Holds the changes of keys that are still to be reported (apply/changes.c). */
struct shard_changes {
    struct changes *out;         /* NULL while nobody listens */
    struct changes *znodes;      /* likewise, for ZooKeeper's tree */
    struct event_namer direct;   /* observes apply.view, and adds to `out` */
    struct event_namer deferred; /* observes the write set, and adds to `pending` */
    struct changes pending;
    struct omap prepared; /* transaction id → the records of its changes */
};

/* Reads the rows of keys that clients wait for. The maps hold names of waits. */
struct available_fetch {
    struct store_fetch fetch;
    struct omap fetching; /* empty unless that fetch runs */
    struct omap missed;   /* for the next one */
};

void shard_changes_init(struct shard *s);
void shard_changes_deinit(struct shard *s);
/* Says that the state has been replaced. */
void shard_changes_lose(struct shard *s);
/* Call this before each run of a logged command. */
void shard_changes_begin(struct shard *s, const struct command *command);
/* Says which request makes the following changes, if not that of the command. */
void shard_changes_origin(struct shard *s, const struct request_id *id);
/* Names no more changes of the apply view until the next command. */
void shard_changes_mute(struct shard *s);
/* Reports the changes of the write set, which has been committed. */
void shard_changes_commit(struct shard *s);
/* Reports a change of the tree that has taken effect (ZK-13). */
void shard_changes_znode(struct shard *s, const struct znode_change *change);
/* These keep the changes of a yes vote, report them at COMMIT, and free them at either outcome. */
void shard_changes_prepare(struct shard *s, const struct txn_work *work);
void shard_changes_release(struct shard *s, const struct txn_id *id, struct bytes effects);
void shard_changes_forget(struct shard *s, const struct txn_id *id);
void shard_available_deinit(struct shard *s);

#endif
