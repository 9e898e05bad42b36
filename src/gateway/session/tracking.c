/* This file tells a connection's tracker which keys its commands read and write. */
#include "base/codec.h"
#include "base/level.h"
#include "base/mem.h"
#include "command/admin/client_tracking.h"
#include "command/script/script.h"
#include "gateway/session/internal.h"

struct marking {
    struct tracker *tracker;
    size_t count;
    size_t bytes;
};

/* A request of a tracking client may have changed these keys. */
struct own_writes {
    struct buf keys; /* each behind its size */
    size_t count;
    bool is_all;
};

static bool is_read(const struct command *command)
{
    return (command->flags & (COMMAND_READ | COMMAND_SCRIPT)) != 0;
}

/* Before LEVEL_TRACES a script does not say which keys it has read, so the declared ones count. */
static bool tells_reads(const struct txn_command *c)
{
    return (c->command->flags & COMMAND_SCRIPT) != 0 &&
           script_program_asks(c->args[c->arg_count - 1], TRACE_READS);
}

static bool wants_marks(const struct tracker *t)
{
    unsigned exempts = tracker_has(t, TRACKING_CACHING) ? TRACKING_OPTOUT : TRACKING_OPTIN;
    return !tracker_has(t, TRACKING_BCAST | exempts);
}

static bool mark(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct marking *m = ctx;
    (void)database; /* As in Redis, an invalidation names no database. */
    (void)is_written;
    m->bytes += key.size;
    if (++m->count > LIMIT_TRACKED_READ_KEYS || m->bytes > LIMIT_TRACKED_READ_BYTES) {
        return false;
    }
    tracker_mark(m->tracker, key);
    return true;
}

static void begin_read(struct session_request *r, const struct txn_command *commands, size_t count)
{
    struct marking m = {.tracker = r->session->client.tracker};
    bool is_marking = r->marks_keys;
    for (const struct txn_command *c = commands; c < commands + count; c++) {
        /* A queued CLIENT CACHING runs too late. Only its YES matters, as a mark does no harm. */
        if (c->command->handler == client_caching_run && tracker_has(m.tracker, TRACKING_OPTIN)) {
            is_marking = true;
        }
        if (!is_read(c->command)) {
            continue;
        }
        if (r->tracked_read == 0) {
            r->tracked_read = tracker_begin_read(m.tracker);
            r->route.read_index = 0;
        }
        if (is_marking && tells_reads(c)) {
            r->marks_late = true;
            tracker_expect_late_marks(m.tracker);
        } else if (is_marking &&
                   !command_each_key(c->command, c->args, c->arg_count, 0, mark, &m)) {
            tracker_invalidate_all(m.tracker);
            return;
        }
    }
}

void session_tracking_write(struct session_request *r, const struct bytes *key)
{
    if (!tracker_has(r->session->client.tracker, TRACKING_ON)) {
        return;
    }
    if (r->own_writes == NULL) {
        r->own_writes = mem_alloc_zero(sizeof *r->own_writes);
        buf_init(&r->own_writes->keys, BUF_UNBOUNDED);
    }
    struct own_writes *w = r->own_writes;
    size_t before = w->keys.size;
    w->is_all = w->is_all || key == NULL || ++w->count > LIMIT_TRACKED_READ_KEYS ||
                before + key->size > LIMIT_TRACKED_READ_BYTES;
    if (!w->is_all) {
        buf_append_sized(&w->keys, *key);
        r->session->own_writes_bytes += w->keys.size - before;
    }
}

static bool note_write(void *ctx, uint8_t database, struct bytes key, bool is_written)
{
    struct session_request *r = ctx;
    (void)database;
    if (is_written) {
        session_tracking_write(r, &key);
    }
    return r->own_writes == NULL || !r->own_writes->is_all;
}

/* Before LEVEL_TRACED_WRITES a script does not say what it has written, so all its keys count. */
static void begin_write(struct session_request *r, const struct txn_command *c)
{
    bool is_script = (c->command->flags & COMMAND_SCRIPT) != 0;
    if ((c->command->flags & COMMAND_WRITE) == 0 ||
        (is_script && r->session->server->level >= LEVEL_TRACED_WRITES)) {
        return;
    }
    if (command_is_of_databases(c->command)) {
        session_tracking_write(r, NULL);
    } else {
        (void)command_each_key(c->command, c->args, c->arg_count, 0, note_write, r);
    }
}

void session_tracking_drop_writes(struct session_request *r)
{
    if (r->own_writes != NULL) {
        r->session->own_writes_bytes -= r->own_writes->keys.size;
        buf_deinit(&r->own_writes->keys);
        mem_free(r->own_writes);
        r->own_writes = NULL;
    }
}

void session_tracking_note_error(struct session_request *r)
{
    /* A script keeps what it has written before its error. */
    if (r->own_writes != NULL && (r->command->flags & COMMAND_SCRIPT) == 0 &&
        reply_kind_of(buf_bytes(&r->reply)) != REPLY_UNKNOWN) {
        session_tracking_drop_writes(r);
    }
}

void session_tracking_end_write(struct session_request *r)
{
    if (r->own_writes->is_all) {
        tracker_wrote_all(r->session->client.tracker);
    } else {
        tracker_wrote(r->session->client.tracker, buf_bytes(&r->own_writes->keys));
    }
    session_tracking_drop_writes(r);
}

void session_tracking_start(struct session_request *r,
                            const struct txn_command *commands,
                            size_t count)
{
    r->marks_keys = wants_marks(r->session->client.tracker);
    begin_read(r, commands, count);
    for (size_t i = 0; i < count; i++) {
        begin_write(r, &commands[i]);
    }
}

void session_tracking_read_again(struct session_request *r, const struct txn_command *c)
{
    if (tracker_has(r->session->client.tracker, TRACKING_ON)) {
        begin_read(r, c, 1);
    }
}

void session_tracking_update(struct session_request *r)
{
    struct client *c = &r->session->client;
    /* CLIENT CACHING holds for a whole transaction, and outlasts other CLIENT commands. */
    if (!c->is_multi &&
        (r->command == NULL || command_container_role(r->command) != ROLE_OF_CLIENTS)) {
        c->tracker->mode &= ~(unsigned)TRACKING_CACHING;
    }
    r->session->pipeline.writer = tracker_writer(c->tracker);
}
