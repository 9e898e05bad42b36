#include "program/backup/flush.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/level.h"
#include "model/format/loading.h"
#include "model/lock/table.h"
#include "program/client/retry.h"

/* The pause after each round of breaking locks is twice the one before. */
#define LEASE_ROUNDS 7u
#define FIRST_PAUSE_MS 70u
#define RIGHTS "--flush needs the rights ~* +flushall +function|flush +fencemin"

_Static_assert(FIRST_PAUSE_MS << (LEASE_ROUNDS - 1) > LOCK_PLACE_MS,
               "the places of dead waiters end");

struct flush {
    struct client_link *link;
    const struct flush_options *options;
    struct loading_report sum; /* with the state and the level of the metadata group */
    bool is_sent; /* From then on the sum stays, so that each retry names the same load. */
};

static enum status look(struct flush *f)
{
    struct client_reply reply;
    enum status s = client_call(f->link, &reply, NULL, "LOAD STATE");
    if (s != STATUS_OK) {
        return s;
    }
    struct decoder d = decoder_of(reply.value.text);
    loading_report_decode(&d, &f->sum);
    while (d.rest.size > 0 && !d.has_failed) {
        struct loading_report report;
        loading_report_decode(&d, &report);
        loading_report_add(&f->sum, &report);
    }
    return d.has_failed ? client_refuse_reply(f->link) : STATUS_OK;
}

/* Sends a command with at most one argument, and copies the elements of its reply. */
static enum status fetch(struct client_link *l,
                         const char *name,
                         struct bytes cursor,
                         struct buf *out)
{
    struct client_reply reply = {0};
    enum status s =
        l->send(l, (struct bytes[]){bytes_of_text(name), cursor}, cursor.size > 0 ? 2 : 1);
    s = s == STATUS_OK ? client_receive(l, &reply) : s;
    if (s == STATUS_OK) {
        buf_clear(out, SIZE_MAX);
        buf_append_bytes(out, reply.rest);
    }
    return s;
}

/* Sends the command for each string among the values. */
static enum status end_each(struct client_link *l, const char *command, struct bytes values)
{
    struct client_reply reply;
    enum status s = STATUS_OK;
    size_t owed = 0;
    for (struct resp_value v; s == STATUS_OK && resp_value_read(&values, &v) == STATUS_OK;) {
        if (v.type == RESP_TYPE_BULK) {
            s = l->send(l, (struct bytes[]){bytes_of_text(command), v.text}, 2);
            owed++;
        }
    }
    for (; owed > 0 && s == STATUS_OK; owed--) {
        s = client_receive(l, &reply);
    }
    return s;
}

static enum status end_listed(struct client_link *l)
{
    struct buf page = buf_empty(BUF_UNBOUNDED);
    struct resp_value cursor = {0};
    enum status s = fetch(l, "SESSION.LIST", cursor.text, &page);
    s = s == STATUS_OK ? end_each(l, "SESSION.CLOSE", buf_bytes(&page)) : s;
    while (s == STATUS_OK && !bytes_equal_text(cursor.text, "0")) {
        s = fetch(l, "LOCK.LIST", cursor.text, &page);
        struct bytes rest = buf_bytes(&page);
        if (s == STATUS_OK) {
            s = resp_value_read(&rest, &cursor) == STATUS_OK ? end_each(l, "LOCK.BREAK", rest)
                                                             : client_refuse_reply(l);
        }
    }
    buf_deinit(&page);
    return s;
}

/* Only a held flush ends the leases by itself. A second round here lifts a DELAY. */
static enum status end_leases(struct flush *f)
{
    struct client_link *l = f->link;
    enum status s = STATUS_OK;
    for (unsigned round = 0; s == STATUS_OK && f->sum.leases > 0; round++) {
        if (round == LEASE_ROUNDS) {
            return error_set(&l->error,
                             STATUS_EXISTS,
                             "clients keep taking named locks, so no key was deleted; stop them");
        }
        s = end_listed(l);
        l->sleep(l, (uint64_t)FIRST_PAUSE_MS << round);
        s = s == STATUS_OK ? look(f) : s;
    }
    return s;
}

static void announce(const struct flush *f)
{
    char line[KIB];
    (void)snprintf(line,
                   sizeof line,
                   "--flush deletes keys: %" PRIu64 ", marks of FENCEMIN: %" PRIu64
                   ", leases of named locks and sessions: %" PRIu64
                   "; and all functions and indexes%s",
                   loading_report_keys(&f->sum),
                   f->sum.keys[DATABASE_MARKS],
                   f->sum.leases,
                   f->options->takes_tree ? " and znodes" : "");
    f->options->note(line);
    if (f->sum.level < LEVEL_CHECKED_LOADS) {
        f->options->note("until all nodes are upgraded, a client that writes can prevent the load");
    }
}

/* A hold keeps clients out until the load begins (LOAD-15). */
static bool can_hold(const struct flush *f)
{
    return f->sum.level >= LEVEL_CHECKED_LOADS;
}

static enum status give_up(struct flush *f, struct bytes id)
{
    struct client_reply reply;
    struct bytes args[] = {bytes_of_text("DOUGONG"),
                           bytes_of_text("LOAD"),
                           bytes_of_text("ABORT"),
                           id,
                           bytes_of_text("HOLD")};
    f->options->note("--flush gives up an unfinished restore or import");
    enum status s = f->link->send(f->link, args, COUNT_OF(args) - !can_hold(f));
    return s == STATUS_OK ? client_receive(f->link, &reply) : s;
}

static enum status send_flush(struct flush *f, uint32_t latest)
{
    struct client_reply reply;
    const char *tree = f->options->takes_tree ? " ZNODES" : "";
    const char *hold = can_hold(f) ? " HOLD" : "";
    return client_call(f->link, &reply, NULL, "LOAD FLUSH %" PRIu32 "%s%s", latest, tree, hold);
}

/* No lock is broken for a flush that is forbidden. One that names no load is judged, but fails. */
static enum status check_rights(struct flush *f)
{
    enum status s = send_flush(f, UINT32_MAX);
    enum client_error kind = client_last_error(f->link, s);
    if (kind == CLIENT_NO_PERMISSION) {
        return error_advise(&f->link->error,
                            s,
                            f->options->takes_tree ? RIGHTS " +zk|write +zk|super" : RIGHTS);
    }
    return kind == CLIENT_NOT_EMPTY ? STATUS_OK : s;
}

/* Returns NOT_FOUND if the caller's own load is under way. */
static enum status prepare(struct flush *f)
{
    enum status s = look(f);
    const struct loading_state state = f->sum.state;
    struct bytes id = loading_id(&state.order);
    if (s != STATUS_OK) {
        return s;
    }
    if (loading_is_closed(&state) && bytes_equal_text(id, f->options->id)) {
        return STATUS_NOT_FOUND;
    }
    if (f->sum.level < LEVEL_HOSTS) {
        return error_set(&f->link->error,
                         STATUS_UNSUPPORTED,
                         "--flush works once all nodes are upgraded");
    }
    if (loading_is_unsettled(&state)) {
        return error_set(&f->link->error, STATUS_BUSY, "another load is beginning or ending");
    }
    if (!f->options->takes_tree && !loading_is_closed(&state) && f->sum.keys[DATABASE_ZNODES] > 0) {
        return error_set(&f->link->error,
                         STATUS_EXISTS,
                         "an import from ZooKeeper is unfinished, so nothing was deleted; finish "
                         "it, or give it up with `dougong restore --abort`");
    }
    s = check_rights(f);
    if (s != STATUS_OK) {
        return s;
    }
    announce(f);
    if (loading_is_closed(&state)) {
        return give_up(f, id);
    }
    if (can_hold(f)) {
        return STATUS_OK;
    }
    s = end_leases(f);
    f->sum.state = state; /* A load that has begun meanwhile is not the one that was announced. */
    return s;
}

static enum status attempt(void *context)
{
    struct flush *f = context;
    enum status s = f->is_sent ? STATUS_OK : prepare(f);
    if (s != STATUS_OK) {
        return s == STATUS_NOT_FOUND ? STATUS_OK : s;
    }
    f->is_sent = true;
    return send_flush(f, f->sum.state.order.number);
}

enum status backup_flush(struct client_link *link, const struct flush_options *options)
{
    struct flush f = {.link = link, .options = options};
    struct client_retry retry = client_retry_of(link, STATUS_BUSY, options->patience_ms);
    enum status s = client_connect(&retry);
    return s == STATUS_OK ? client_persist(&retry, attempt, &f) : s;
}
