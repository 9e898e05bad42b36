/*
 * This process takes the lock and renews its lease, and verbs/guard.h runs the command. Times count
 * from when the last confirmed request was sent, in parts of the lease that its reply named:
 *
 *   0 ───── 1/4 ─────────────── 2/3 ─────── 5/6 ─────── 7/8
 *           renew, on any node  SIGTERM     SIGKILL     the lease may end (docs/reference/locks.md)
 */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/protocol/resp_reply.h"
#include "program/verbs/exit.h"
#include "program/verbs/guard.h"
#include "program/verbs/net/ask.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

#define RETRY_MS 50u
/* A wait outlasts a time without a working node up to this length, such as that of a restart. */
#define OUTAGE_MS 30000u
/* A node answers within its request timeout, which is 5 s unless it was raised. */
#define ANSWER_MS (2u * ASK_TIMEOUT_MS)
/* So many grants may come too late to be used, before the lease is taken to be too short. */
#define STALE_GRANTS_MAX 3u
#define NUMBER_BYTES 24u
#define OWNER_BYTES (HOST_NAME_MAX + 2 * NUMBER_BYTES)

struct lock {
    struct options_lock options;
    struct asker asker;
    char owner[OWNER_BYTES];
    char token[NUMBER_BYTES];
    uint64_t since_ms; /* The lease counts from here. */
    uint64_t lease_ms;
    bool has_worked;  /* The node was seen to work during the last wait. */
    bool may_recover; /* Some node has answered, so --connect is not simply wrong. */
    bool is_lost;     /* The cluster has said that the token does not hold the lock. */
};

static struct guard_deadline deadline_of(const struct lock *l)
{
    return (struct guard_deadline){.term_ms = l->since_ms + l->lease_ms * 2 / 3,
                                   .kill_ms = l->since_ms + l->lease_ms * 5 / 6};
}

static uint64_t left_until(uint64_t end_ms)
{
    uint64_t now_ms = guard_now_ms();
    return end_ms > now_ms ? end_ms - now_ms : 0;
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* Asks the current node. An error reply gives BUSY if another try may mend it, else INVALID. */
static enum status ask(struct asker *a, const struct question *q)
{
    enum status s = ask_node(a, ask_current(a), q);
    if (client_error_is_of_guest(a->refusal)) {
        return a->error.code = STATUS_IO;
    }
    if (s != STATUS_OK || a->refusal == CLIENT_NO_ERROR) {
        return s;
    }
    bool may_pass = client_error_is_transient(a->refusal) || a->refusal == CLIENT_LOADING;
    s = may_pass ? STATUS_BUSY : STATUS_INVALID;
    return ask_explain(&a->error, s, ask_current(a), a->head.text, NULL);
}

/* Sends LOCK.EXTEND or LOCK.RELEASE to the current node, and gives the number that it answers. */
static enum status ask_as_holder(struct lock *l,
                                 const char *command,
                                 uint64_t timeout_ms,
                                 uint64_t *out_number)
{
    unsigned ms = timeout_ms < ASK_TIMEOUT_MS ? (unsigned)timeout_ms : ASK_TIMEOUT_MS;
    struct question q = {.words = {command, l->options.name, l->owner, l->token}, .timeout_ms = ms};
    enum status s = ask(&l->asker, &q);
    struct resp_value v = l->asker.head;
    if (s == STATUS_OK && (v.type != RESP_TYPE_INTEGER || v.integer < 0)) {
        s = ask_refuse_reply(&l->asker, ask_current(&l->asker));
    }
    *out_number = (uint64_t)v.integer;
    return s;
}

/* ---- taking the lock ------------------------------------------------------------------------- */

/*
 * A node that hangs or is cut off would never end a wait. Asking it to extend a token that holds
 * nothing shows that it works and reaches the leader, and needs no further rights.
 */
static bool is_node_of_use(void *owner)
{
    struct lock *l = owner;
    uint64_t none = 0;
    enum status s = ask_as_holder(l, "LOCK.EXTEND", ASK_TIMEOUT_MS, &none);
    l->has_worked = l->has_worked || s == STATUS_OK;
    return s != STATUS_IO && (s != STATUS_BUSY || l->asker.nodes->count == 1);
}

static enum status take_grant(struct lock *l, struct bytes rest, uint64_t sent_ms)
{
    struct resp_value token = {0};
    struct resp_value lease = {0};
    struct resp_value waited = {0};
    int64_t number = 0;
    if (resp_value_read(&rest, &token) != STATUS_OK || !bytes_to_i64(token.text, &number) ||
        resp_value_read(&rest, &lease) != STATUS_OK || lease.integer < 0 ||
        lease.integer > LIMIT_LEASE_MS || resp_value_read(&rest, &waited) != STATUS_OK ||
        waited.integer < 0) {
        return ask_refuse_reply(&l->asker, ask_current(&l->asker));
    }
    (void)snprintf(l->token, sizeof l->token, "%" PRId64, number);
    uint64_t granted_ms = sent_ms + (uint64_t)waited.integer;
    uint64_t now_ms = guard_now_ms();
    l->since_ms = MIN(granted_ms, now_ms);
    l->lease_ms = (uint64_t)lease.integer;
    return STATUS_OK;
}

/* Asks the current node once. Returns INCOMPLETE if the lock is not granted within that time. */
static enum status ask_for_lock(struct lock *l, uint64_t wait_ms)
{
    char ttl[NUMBER_BYTES];
    char wait[NUMBER_BYTES];
    wait_ms = MIN(wait_ms, LIMIT_LEASE_MS);
    (void)snprintf(ttl, sizeof ttl, "%" PRIu32, l->options.ttl_ms);
    (void)snprintf(wait, sizeof wait, "%" PRIu64, wait_ms);
    const char *mode = l->options.is_shared ? "SHARED" : NULL;
    struct question q = {
        .words = {"LOCK.ACQUIRE", l->options.name, l->owner, "TTL", ttl, "WAIT", wait, mode},
        .timeout_ms = (unsigned)wait_ms + ANSWER_MS,
        .keeps_waiting = is_node_of_use,
        .owner = l,
    };
    uint64_t sent_ms = guard_now_ms();
    enum status s = ask(&l->asker, &q);
    if (s != STATUS_OK || resp_value_is_null(&l->asker.head)) {
        return s == STATUS_OK ? STATUS_INCOMPLETE : s;
    }
    return l->asker.head.type == RESP_TYPE_ARRAY
               ? take_grant(l, l->asker.rest, sent_ms)
               : ask_refuse_reply(&l->asker, ask_current(&l->asker));
}

/* Asks the nodes in turn, and again while the wait lasts. It is safe to repeat the request. */
static enum status acquire(struct lock *l, uint64_t end_ms)
{
    uint32_t failures = 0;
    uint64_t give_up_ms = 0;
    for (;;) {
        l->has_worked = false;
        enum status s = ask_for_lock(l, left_until(end_ms));
        if (s == STATUS_OK || (s == STATUS_INCOMPLETE && left_until(end_ms) == 0)) {
            return s;
        }
        if (s == STATUS_INCOMPLETE || l->has_worked || give_up_ms == 0) {
            failures = 0;
            give_up_ms = guard_now_ms() + OUTAGE_MS;
        }
        l->may_recover = l->may_recover || l->has_worked || s == STATUS_BUSY;
        if (s == STATUS_INCOMPLETE) {
            continue;
        }
        failures++;
        bool is_hopeful = l->may_recover && (s == STATUS_IO || s == STATUS_BUSY) &&
                          left_until(end_ms) > 0 && left_until(give_up_ms) > 0;
        if (failures >= l->asker.nodes->count && !is_hopeful) {
            return s;
        }
        ask_turn_to_next(&l->asker);
        (void)poll(NULL, 0, RETRY_MS);
    }
}

/* Returns OK once the lock is held with time to spare. Asking again renews the lease. */
static enum status take(struct lock *l)
{
    bool is_endless = l->options.wait_ms == OPTIONS_WAIT_FOR_EVER;
    uint64_t end_ms = is_endless ? UINT64_MAX : guard_now_ms() + l->options.wait_ms;
    for (unsigned i = 0; i < STALE_GRANTS_MAX; i++) {
        enum status s = acquire(l, end_ms);
        if (s != STATUS_OK || left_until(l->since_ms + l->lease_ms / 3) > 0) {
            return s;
        }
    }
    return error_set(&l->asker.error, STATUS_BUSY, "the cluster answers too slowly; raise --ttl");
}

/* ---- holding it ------------------------------------------------------------------------------ */

/* Asks one node to renew the lease, and returns when to ask next. */
static uint64_t renew(struct lock *l)
{
    uint64_t sent_ms = guard_now_ms();
    uint64_t left_ms = left_until(deadline_of(l).term_ms);
    if (left_ms == 0) {
        return UINT64_MAX;
    }
    /* A node that hangs must leave time for the others. */
    uint64_t timeout_ms = l->asker.nodes->count > 1 ? left_ms / 2 + 1 : left_ms;
    uint64_t lease_ms = 0;
    if (ask_as_holder(l, "LOCK.EXTEND", timeout_ms, &lease_ms) != STATUS_OK) {
        ask_turn_to_next(&l->asker);
        return guard_now_ms() + MIN(left_ms / 8, RETRY_MS);
    }
    if (lease_ms == 0) {
        /* The next holder may be at work already, so there is no time for SIGTERM. */
        l->is_lost = true;
        guard_set_deadline((struct guard_deadline){0});
        return UINT64_MAX;
    }
    l->asker.error = (struct error){0};
    l->since_ms = sent_ms;
    l->lease_ms = MIN(lease_ms, l->options.ttl_ms);
    guard_set_deadline(deadline_of(l));
    return l->since_ms + l->lease_ms / 4;
}

/* Returns false if no node has confirmed it. The lease then ends by itself. */
static bool release(struct lock *l)
{
    for (uint32_t i = 0; i < l->asker.nodes->count; i++) {
        uint64_t count = 0;
        if (ask_as_holder(l, "LOCK.RELEASE", l->options.ttl_ms, &count) == STATUS_OK) {
            /* An earlier try may have released it. */
            l->is_lost = count == 0 && i == 0 && left_until(deadline_of(l).kill_ms) > 0;
            return true;
        }
        ask_turn_to_next(&l->asker);
    }
    return false;
}

static void say(const struct lock *l, const char *what, const char *why)
{
    char name[ASK_PRINTABLE_BYTES];
    ask_printable(bytes_of_text(l->options.name), name);
    (void)
        fprintf(stderr, "dougong: lock %s: %s%s%s\n", name, what, why[0] != '\0' ? ": " : "", why);
}

static int hold(struct lock *l)
{
    int exit_status = EXIT_CANNOT_RUN;
    enum guard_end end = GUARD_RUNS;
    l->asker.error = (struct error){0};
    if (setenv("DOUGONG_TOKEN", l->token, 1) != 0 ||
        setenv("DOUGONG_LOCK", l->options.name, 1) != 0 ||
        guard_start(l->options.command, deadline_of(l), &l->asker.error) != STATUS_OK) {
        say(l, "the command cannot be started", l->asker.error.text);
        (void)release(l);
        return exit_status;
    }
    uint64_t next_ms = l->since_ms + l->lease_ms / 4;
    while ((end = guard_wait(next_ms, &exit_status)) == GUARD_RUNS) {
        next_ms = renew(l);
    }
    if (end == GUARD_DIED) {
        say(l, "the command was ended, because its guard was killed", "");
    } else if (end == GUARD_CUT && l->is_lost) {
        say(l, "the command was ended, because the lock was lost", "");
    } else if (end == GUARD_CUT) {
        say(l,
            "the command was ended, because the lease was not renewed in time",
            l->asker.error.text);
    }
    if (!l->is_lost && !release(l)) {
        say(l, "it may stay held until its lease ends", l->asker.error.text);
    } else if (end == GUARD_DONE && l->is_lost) {
        say(l, "it was lost before it could be released", "");
    }
    return end == GUARD_DONE ? exit_status : EXIT_LOCK_LOST;
}

/* `dougong locks` shows the owner. Containers may share a host name and a process id. */
static enum status name_owner(struct lock *l)
{
    char host[HOST_NAME_MAX + 1] = "";
    uint64_t chance = 0;
    if (gethostname(host, HOST_NAME_MAX) != 0 || getentropy(&chance, sizeof chance) != 0) {
        return error_set(&l->asker.error, STATUS_IO, "no name for its owner: %s", strerror(errno));
    }
    (void)snprintf(l->owner, sizeof l->owner, "%s:%ld:%016" PRIx64, host, (long)getpid(), chance);
    return STATUS_OK;
}

int lock_run(struct command_line *line)
{
    struct lock l = {.token = "1"};
    if (options_parse_lock(line, &l.options) != STATUS_OK ||
        asker_init(&l.asker, &l.options.access, line) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    enum status s = name_owner(&l);
    s = s == STATUS_OK ? take(&l) : s;
    int exit_status = EXIT_UNAVAILABLE;
    if (s == STATUS_OK) {
        exit_status = hold(&l);
    } else if (s == STATUS_INCOMPLETE) {
        say(&l, "not granted within --wait", "");
        exit_status = EXIT_FAILURE;
    } else {
        say(&l, "the command was not run", l.asker.error.text);
    }
    asker_deinit(&l.asker);
    return exit_status;
}
