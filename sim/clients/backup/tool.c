#include "sim/clients/backup/tool.h"

#include <ctype.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/crc.h"
#include "base/fiber.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"

#define TOOLS_CLIENT (SIM_CLIENTS_MAX - 1)
#define PATIENCE_US (30 * SECOND_US)
/* Amid faults a tool gives a node up much sooner than the real one, or it would do little else. */
#define SHORT_PATIENCE_US (3 * SECOND_US)
#define RETRY_US (100 * MS_US)
#define CUT_US_MAX (3 * SECOND_US)
#define DELIVERIES_MAX 40u
#define SHOWN_BYTES 140u

static struct tool *tool_of(struct client_link *l)
{
    return container_of(l, struct tool, link);
}

static void trace(struct tool *t, const char *what, struct bytes bytes)
{
    char text[SHOWN_BYTES + 1] = "";
    for (size_t i = 0; i < bytes.size && i < SHOWN_BYTES; i++) {
        text[i] = (char)(isprint(bytes.data[i]) ? bytes.data[i] : ' ');
    }
    world_trace(t->world, "%s %s n%u: %s", t->name, what, t->node + 1, text);
}

/* ---- waiting --------------------------------------------------------------------------------- */

static void fire_wake(void *owner, void *item, uint64_t wait)
{
    struct tool *t = owner;
    (void)item;
    if (wait != t->wait || tool_is_idle(t)) {
        return;
    }
    t->wait++;
    if (fiber_resume(t->fiber)) {
        fiber_destroy(t->fiber);
        t->fiber = NULL;
        tool_hang_up(t);
    }
}

static void wake_in(struct tool *t, uint64_t us)
{
    world_schedule(t->world, us, fire_wake, t->process, NULL, t->process->wait);
}

/* Waits for news of the connection. Returns false instead if the time has come. */
static bool wait_until(struct tool *t, uint64_t until_us)
{
    if (tool_is_dead(t) || t->world->now_us >= until_us) {
        return false;
    }
    wake_in(t, until_us - t->world->now_us);
    return fiber_pause(t->process->fiber);
}

void tool_sleep(struct tool *t, uint64_t us)
{
    for (uint64_t until_us = t->world->now_us + us; wait_until(t, until_us);) {
    }
}

/* A node may take seconds to stop, and counts as up meanwhile. */
static bool is_restarting(const struct sim_env *e)
{
    return !sim_env_is_away(e) && (!e->is_up || e->is_stopping);
}

void tool_await_restarts(struct tool *t)
{
    const struct sim_network *n = t->faults->network;
    for (unsigned i = 0; i < n->machine_count; i++) {
        while (is_restarting(n->machines[i]) && !tool_must_end(t)) {
            tool_sleep(t, SECOND_US);
        }
    }
}

static uint64_t deadline_us(const struct tool *t)
{
    return t->world->now_us +
           world_paced(t->world, t->faults->is_on ? SHORT_PATIENCE_US : PATIENCE_US);
}

/* ---- the connection -------------------------------------------------------------------------- */

static void on_connected(void *owner)
{
    ((struct tool *)owner)->is_connected = true;
    wake_in(owner, 0);
}

static void on_read(void *owner, struct bytes bytes)
{
    buf_append_bytes(&((struct tool *)owner)->input, bytes);
    wake_in(owner, 0);
}

static void on_ended(void *owner)
{
    struct tool *t = owner;
    t->conn = NULL;
    t->is_connected = false;
    wake_in(t, 0);
}

void tool_hang_up(struct tool *t)
{
    if (t->conn != NULL) {
        if (t->is_connected && t->input.size > t->lent) {
            sim_conn_reset(t->conn);
        } else {
            sim_conn_hangup(t->conn);
        }
    }
    t->conn = NULL;
    t->is_connected = false;
    t->lent = t->input.size;
    buf_clear(&t->due_us, SIZE_MAX);
}

void tool_turn_to(struct tool *t, unsigned node)
{
    unsigned count = t->faults->network->machine_count;
    if (!t->is_connected || t->node != node) {
        tool_hang_up(t);
        t->node = (node + count - 1) % count; /* Dialling begins with the next. */
    }
}

static enum status lose(struct tool *t)
{
    tool_hang_up(t);
    trace(t, "loses", bytes_of_text(t->is_killed ? "it is killed" : "no answer"));
    return error_set(&t->link.error, STATUS_IO, "the connection is lost");
}

static bool dial(struct tool *t)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    struct sim_network *n = t->faults->network;
    for (unsigned i = 0; i < n->machine_count && !t->is_connected && !tool_is_dead(t); i++) {
        uint64_t until_us = deadline_us(t);
        tool_hang_up(t);
        t->node = (t->node + 1) % n->machine_count;
        if (sim_env_is_away(n->machines[t->node])) {
            continue;
        }
        const char *address = n->machines[t->node]->addresses[SIM_PORT_CLIENT];
        t->conn = sim_connect(n, sim_host_of_client(TOOLS_CLIENT), address, &events, t);
        while (t->conn != NULL && !t->is_connected && wait_until(t, until_us)) {
        }
    }
    return t->is_connected;
}

static enum status put(struct tool *t, struct bytes commands)
{
    if (!t->is_connected || tool_is_dead(t)) {
        return lose(t);
    }
    trace(t, "asks", commands);
    sim_conn_send(t->conn, commands);
    return STATUS_OK;
}

static enum status take(struct tool *t, size_t count, struct bytes *out_replies)
{
    uint64_t until_us = deadline_us(t);
    size_t end = 0;
    buf_drop_front(&t->input, t->lent);
    t->lent = 0;
    while (count > 0) {
        size_t size = 0;
        if (!tool_is_dead(t) && end < t->input.size &&
            resp_reply_size(bytes_of(t->input.data + end, t->input.size - end), &size) ==
                STATUS_OK) {
            end += size;
            count--;
        } else if (!t->is_connected || !wait_until(t, until_us)) {
            return lose(t);
        }
    }
    t->lent = end;
    *out_replies = bytes_of(t->input.data, end);
    trace(t, "hears from", *out_replies);
    return STATUS_OK;
}

struct bytes tool_ask(struct tool *t, struct bytes commands, size_t count)
{
    struct bytes replies = bytes_of_text("");
    (void)dial(t);
    if (put(t, commands) == STATUS_OK) {
        (void)take(t, count, &replies);
    }
    return replies;
}

bool tool_is_served(struct bytes replies)
{
    struct resp_value v = {.type = RESP_TYPE_ERROR};
    while (resp_value_read(&replies, &v) == STATUS_OK && v.type != RESP_TYPE_ERROR) {
    }
    return v.type != RESP_TYPE_ERROR;
}

static bool has_error(struct bytes replies, bool (*matches)(struct bytes error))
{
    for (struct resp_value v; resp_value_read(&replies, &v) == STATUS_OK;) {
        if (v.type == RESP_TYPE_ERROR && matches(v.text)) {
            return true;
        }
    }
    return false;
}

struct bytes tool_insist(struct tool *t, struct bytes commands, size_t count)
{
    return tool_insist_unless(t, commands, count, NULL);
}

struct bytes tool_insist_unless(struct tool *t,
                                struct bytes commands,
                                size_t count,
                                bool (*is_final)(struct bytes error))
{
    struct bytes replies = tool_ask(t, commands, count);
    while (!tool_is_served(replies) && !tool_is_dead(t) &&
           (is_final == NULL || !has_error(replies, is_final))) {
        tool_hang_up(t);
        tool_sleep(t, RETRY_US);
        replies = tool_ask(t, commands, count);
    }
    return replies;
}

bool tool_has_code(struct bytes replies, const char *code)
{
    struct resp_value v = {0};
    while (resp_value_read(&replies, &v) == STATUS_OK && !resp_value_has_code(&v, code)) {
    }
    return resp_value_has_code(&v, code);
}

/* ---- faults ---------------------------------------------------------------------------------- */

static uint64_t pick_call(struct tool *t, uint64_t calls, unsigned per_mille)
{
    return prng_chance(&t->prng, per_mille) ? prng_between(&t->prng, 1, calls) : 0;
}

void tool_begin_process(struct tool *t, uint64_t calls, unsigned per_mille)
{
    tool_hang_up(t);
    t->rebuilds = t->world->fault_count[SIM_FAULT_REBUILD];
    t->calls_until_kill = pick_call(t, calls, per_mille);
    t->calls_until_fault = pick_call(t, calls, per_mille);
}

bool tool_end_process(struct tool *t)
{
    bool was_killed = tool_is_dead(t);
    tool_hang_up(t);
    t->is_killed = false;
    t->calls_until_kill = t->calls_until_fault = 0;
    return was_killed;
}

bool tool_may_have_missed_rows(const struct tool *t)
{
    const struct sim_network *n = t->faults->network;
    const struct world *w = t->world;
    bool may =
        w->fault_count[SIM_FAULT_LOSE_ROWS] > 0 && w->fault_count[SIM_FAULT_REBUILD] > t->rebuilds;
    for (unsigned i = 0; i < n->machine_count; i++) {
        may = may || (n->machines[i]->loses_rows && n->machines[i]->is_rotten);
    }
    return may;
}

void tool_kill(struct tool *t)
{
    t->process->is_killed = true;
    t->calls_until_kill = 0;
}

void tool_strike(struct tool *t)
{
    const struct sim_network *n = t->faults->network;
    unsigned any = (unsigned)prng_below(&t->prng, n->machine_count);
    struct sim_env *e = n->machines[prng_chance(&t->prng, 400) ? t->node : any];
    enum sim_crash kind = prng_chance(&t->prng, 500) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS;
    if (!t->faults->is_on) {
        return;
    }
    if (n->machine_count > 1 && prng_chance(&t->prng, 250)) {
        uint64_t us = prng_below(&t->prng, CUT_US_MAX);
        (void)links_partition(&t->faults->links, LINKS_ISOLATE, e->index, us);
    } else if (e->is_up && admin_may_kill(t->admin, e)) {
        sim_env_plan_crash(e, kind, prng_between(&t->prng, 1, DELIVERIES_MAX));
    }
}

static void count_call(struct tool *t)
{
    if (t->calls_until_fault > 0 && --t->calls_until_fault == 0) {
        tool_strike(t);
    }
    if (t->calls_until_kill > 0 && --t->calls_until_kill == 0) {
        t->process->is_killed |= t->faults->is_on;
    }
}

/* ---- the link -------------------------------------------------------------------------------- */

static enum status link_connect(struct client_link *l)
{
    struct tool *t = tool_of(l);
    tool_hang_up(t);
    if (tool_is_served(tool_ask(t, bytes_of_text("HELLO 3\n"), 1))) {
        return STATUS_OK;
    }
    return tool_is_dead(t) ? error_set(&l->error, STATUS_INVALID, "the tool is killed") : lose(t);
}

static enum status link_send(struct client_link *l, const struct bytes *args, size_t arg_count)
{
    struct tool *t = tool_of(l);
    struct buf command;
    buf_init(&command, SIZE_MAX / 2);
    resp_write_array(&command, arg_count);
    for (size_t i = 0; i < arg_count; i++) {
        resp_write_bulk(&command, args[i]);
    }
    count_call(t);
    enum status status = put(t, buf_bytes(&command));
    buf_append_u64(&t->due_us, t->world->now_us + t->round_trip_us);
    if (status == STATUS_OK && t->sent != NULL) {
        t->sent(t, args, arg_count);
    }
    buf_deinit(&command);
    return status;
}

static enum status link_receive(struct client_link *l, struct bytes *out_reply)
{
    struct tool *t = tool_of(l);
    count_call(t);
    if (t->due_us.size > 0) {
        uint64_t due_us = get_u64_le(t->due_us.data);
        buf_drop_front(&t->due_us, sizeof due_us);
        tool_sleep(t, MAX(due_us, t->world->now_us) - t->world->now_us);
    }
    enum status status = take(t, 1, out_reply);
    if (status == STATUS_OK && t->received != NULL) {
        t->received(t, *out_reply);
    }
    return status;
}

static void link_sleep(struct client_link *l, uint64_t duration_ms)
{
    tool_sleep(tool_of(l), duration_ms * MS_US);
}

static uint64_t link_now_ms(struct client_link *l)
{
    return tool_of(l)->world->now_us / MS_US;
}

static void link_progress(struct client_link *l, uint64_t done, uint64_t total)
{
    (void)l;
    (void)done;
    (void)total;
}

void tool_fill_randomly(struct tool *t, uint8_t *out_bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        out_bytes[i] = (uint8_t)prng_next(&t->prng);
    }
}

void tool_init(struct tool *t, const char *name, struct faults *faults, const struct admin *admin)
{
    *t = (struct tool){.world = faults->world, .name = name, .faults = faults, .admin = admin};
    t->link = (struct client_link){
        .connect = link_connect,
        .send = link_send,
        .receive = link_receive,
        .sleep = link_sleep,
        .now_ms = link_now_ms,
        .progress = link_progress,
    };
    t->prng = world_prng(t->world, crc32c(0, name, strlen(name)));
    t->node = (unsigned)prng_below(&t->prng, faults->network->machine_count);
    t->process = t;
    buf_init(&t->due_us, SIZE_MAX / 2);
    buf_init(&t->input, SIZE_MAX / 2);
}

void tool_deinit(struct tool *t)
{
    t->is_destroyed = true;
    fiber_destroy(t->fiber);
    buf_deinit(&t->input);
    buf_deinit(&t->due_us);
}

void tool_start(struct tool *t, void (*run)(void *ctx), void *ctx)
{
    if (!tool_must_end(t)) {
        ensure(tool_is_idle(t));
        t->fiber = fiber_create_deep(run, ctx);
        wake_in(t, 0);
    }
}
