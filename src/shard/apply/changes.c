/*
 * This file reports the changes of keys as entries make them take effect (NOTIFY-1). Those on the
 * write set wait for its commit, and those of a vote for COMMIT. Nothing here is part of the
 * group's state, and no reply depends on it.
 */
#include "model/keyspace/timeseries/outbox.h"
#include "shard/apply/parts.h"
#include "shard/txn/internal.h"

/* A delta does not say which commands have changed a key. */
static void report_copy(struct shard_changes *c, const struct touch *t)
{
    struct key_change change = {
        .event = t->object != NULL ? EVENT_RESTORE : EVENT_DEL,
        .database = t->database,
        .key = t->key,
        .index = c->direct.index,
    };
    if (t->database < LIMIT_DATABASES) {
        changes_add(c->direct.out, &change);
    }
}

/* Waiters hear of every change. Events are named only while somebody listens. */
static void on_applied(struct view_observer *observer, const struct touch *t)
{
    struct shard *s = container_of(observer, struct shard_changes, direct.observer)->shard;
    if (t->database >= LIMIT_DATABASES) {
        if (t->database == DATABASE_ZNODES) {
            return; /* The tree has a feed of its own. */
        }
        if (s->options.outbox != NULL && replica_is_leader(s->replica)) {
            ts_outbox_note(s->options.outbox, t);
        }
    }
    if (t->object != NULL && t->object->expires_ms != 0) {
        s->timed_databases |= 1u << t->database;
    }
    if (s->options.key_changed != NULL) {
        const struct bytes *key = t->kind != TOUCH_FLUSHED ? &t->key : NULL;
        enum object_type type = t->object != NULL ? t->object->type : 0;
        s->options.key_changed(s->options.owner, t->database, key, type);
    }
    if (s->changes->direct.out == NULL) {
        return;
    }
    if (loading_is_standby(&s->state.load) && t->kind != TOUCH_FLUSHED) {
        report_copy(s->changes, t);
    } else {
        event_namer_touched(observer, t);
    }
}

void shard_changes_init(struct shard *s)
{
    struct shard_changes *c = s->changes;
    changes_init(&c->pending);
    c->shard = s;
    event_namer_init(&c->direct, NULL);
    event_namer_init(&c->deferred, &c->pending);
    c->direct.observer.touched = on_applied;
    s->apply.view.base.observer = &c->direct.observer;
}

void shard_changes_deinit(struct shard *s)
{
    changes_deinit(&s->changes->pending);
    omap_deinit(&s->changes->prepared);
}

/* A paused command keeps its namer, and with it the buffer that it began with. */
void shard_watch(struct shard *s, struct changes *out)
{
    s->changes->out = out;
}

void shard_watch_znodes(struct shard *s, struct changes *out)
{
    s->changes->znodes = out;
    s->coordinates = s->coordinates || out != NULL;
}

void shard_changes_znode_at(struct shard *s, uint64_t index, const struct znode_change *change)
{
    if (s->changes->znodes != NULL) {
        changes_add_znode(s->changes->znodes, index, change);
    }
}

void shard_changes_znode(struct shard *s, const struct znode_change *change)
{
    shard_changes_znode_at(s, s->progress.index, change);
}

void shard_changes_lose(struct shard *s)
{
    omap_deinit(&s->changes->prepared);
    if (s->changes->out != NULL) {
        changes_lose(s->changes->out);
    }
    if (s->changes->znodes != NULL) {
        changes_lose(s->changes->znodes);
    }
}

void shard_changes_origin(struct shard *s, const struct request_id *id)
{
    uint64_t origin = change_origin(s->options.group, id->node, id->start_number, id->sequence);
    s->changes->direct.origin = origin;
    s->changes->deferred.origin = origin;
}

/* A vote is always observed, because somebody may begin to listen before its COMMIT. */
void shard_changes_begin(struct shard *s, const struct command *command)
{
    struct shard_changes *c = s->changes;
    bool is_observed = c->out != NULL || command->id == COMMAND_ID_TXNPREPARE;
    c->direct.out = c->out;
    c->direct.index = s->progress.index;
    s->apply.write_set.base.observer = is_observed ? &c->deferred.observer : NULL;
    if (is_observed) {
        changes_clear(&c->pending);
        shard_changes_origin(s, &s->progress.request);
    }
}

void shard_changes_mute(struct shard *s)
{
    s->changes->direct.out = NULL;
}

static void report(struct shard_changes *c, struct bytes records)
{
    for (struct key_change change; change_take(&records, &change);) {
        change.index = c->direct.index;
        changes_add(c->out, &change);
    }
}

void shard_changes_commit(struct shard *s)
{
    struct shard_changes *c = s->changes;
    if (c->out == NULL || s->apply.write_set.base.observer == NULL) {
        return; /* This entry was committed before anybody listened. */
    }
    if (c->pending.has_gap) {
        changes_lose(c->out);
    }
    report(c, buf_bytes(&c->pending.records));
    changes_clear(&c->pending);
}

/* ---- votes ----------------------------------------------------------------------------------- */

/* Where a transaction has run at its gateway, the events come with the effects. */
static void take_events(struct shard_changes *c, struct bytes effects)
{
    for (struct effect e; effect_take(&effects, &e) == STATUS_OK;) {
        if (e.kind == EFFECT_EVENT) {
            enum event event = e.event < EVENT_COUNT ? (enum event)e.event : EVENT_CHANGED;
            changes_add(&c->pending,
                        &(struct key_change){event, e.database, 0, c->deferred.origin, e.key});
        }
    }
}

void shard_changes_prepare(struct shard *s, const struct txn_work *work)
{
    struct shard_changes *c = s->changes;
    if ((work->flags & TXN_IS_EFFECTS) != 0) {
        take_events(c, work->body);
    }
    struct bytes records = buf_bytes(&c->pending.records);
    if (records.size > 0 && !c->pending.has_gap &&
        c->prepared.bytes + records.size <= LIMIT_CHANGES_BYTES) {
        struct blob *blob = blob_create(records.size);
        memcpy(blob->data, records.data, records.size);
        omap_put(&c->prepared, txn_id_name(&work->id), blob);
    }
    changes_clear(&c->pending);
}

static bool changes_keys(struct bytes effects)
{
    for (struct effect e; effect_take(&effects, &e) == STATUS_OK;) {
        if (e.database < LIMIT_DATABASES) {
            return true;
        }
    }
    return false;
}

void shard_changes_release(struct shard *s, const struct txn_id *id, struct bytes effects)
{
    struct shard_changes *c = s->changes;
    struct omap_item item;
    if (c->out == NULL) {
        return;
    }
    if (omap_get(&c->prepared, txn_id_name(id), &item)) {
        report(c, blob_bytes(item.value));
    } else if (changes_keys(effects)) {
        changes_lose(c->out); /* The vote was restored from rows, or had too many events. */
    }
}

void shard_changes_forget(struct shard *s, const struct txn_id *id)
{
    omap_remove(&s->changes->prepared, txn_id_name(id));
}

void shard_changes_check(const struct shard *s)
{
    ensure(s->changes->prepared.count <= participant_prepared_count(s->state.participant));
}
