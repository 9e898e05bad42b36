/* The operator switches there and back, with a tool that is killed at any call of its two links. */
#include "program/backup/replay/switchover.h"
#include "sim/clients/backup/backups.h"
#include "sim/clients/switchover/sites.h"

#define ROUNDS 20u /* ten times there, and ten times back */
#define POLL_US (100 * MS_US)
#define EXPIRY_US (3 * SECOND_US) /* Nothing that churn lets expire lives longer. */
#define CALLS 700u
#define STRUCK_PER_MILLE 200
#define DECISION_PER_MILLE 40

struct site_operator {
    struct site_user *user;
    struct backup_memory file;
};

static void fill_randomly(void *owner, uint8_t *out_bytes, size_t size)
{
    struct site_operator *o = owner;
    tool_fill_randomly(o->user->links, out_bytes, size);
}

static enum status create_file(void *owner,
                               struct backup_sink **out_sink,
                               struct backup_source **out_source,
                               struct error *error)
{
    struct site_operator *o = owner;
    (void)error;
    backup_memory_deinit(&o->file);
    backup_memory_init(&o->file, "temporary file");
    *out_sink = &o->file.sink;
    *out_source = &o->file.source;
    return STATUS_OK;
}

/* The commands that decide something are few, so each has a chance of its own to meet a fault. */
static void on_sent(struct tool *t, const struct bytes *args, size_t arg_count)
{
    bool decides = arg_count > 3 &&
                   (bytes_equal_text(args[2], "DEMOTE") || bytes_equal_text(args[2], "COMMIT") ||
                    (bytes_equal_text(args[1], "LOAD") && bytes_equal_text(args[2], "END")));
    if (decides && prng_chance(&t->prng, DECISION_PER_MILLE)) {
        tool_strike(t);
    }
    if (decides && t->faults->is_on && prng_chance(&t->prng, DECISION_PER_MILLE)) {
        tool_kill(t);
    }
}

static bool run_tool(struct site_operator *o, bool aborts)
{
    struct sites *s = o->user->sites;
    struct tool *links = o->user->links;
    struct switchover_result result;
    struct switchover_options options = {
        .source = &links[1 - s->round % SITES].link,
        .standby = &links[s->round % SITES].link,
        .restore = {.patience_ms = SITES_PATIENCE_MS, .note = site_ignore_note},
        .owner = o,
        .random = fill_randomly,
        .create_file = create_file,
    };
    uint64_t far = prng_below(&links->prng, SITES);
    for (unsigned i = 0; i < SITES; i++) {
        links[i].round_trip_us = i == far ? SITES_ROUND_TRIP_US : 0;
        links[i].sent = on_sent;
        tool_begin_process(&links[i], CALLS, STRUCK_PER_MILLE);
    }
    world_trace(links->world, "switch-over %u %s", s->round, aborts ? "is given up" : "begins");
    enum status status =
        aborts ? backup_switchover_abort(&options, &result) : backup_switchover(&options, &result);
    /* The abort of a process that is gone may arrive late, and a hand-over cannot be given up. */
    if (strstr(result.error.text, aborts ? "handed over" : "somebody") == NULL) {
        site_expect_passing(links, status, &result.error);
    }
    if (result.full_copies > 0 && s->round > 1) {
        world_fail(links->world, "a switch-over copies all data without a reason");
    }
    for (unsigned i = 0; i < SITES; i++) {
        (void)tool_end_process(&links[i]);
    }
    return status == STATUS_OK;
}

static void await_rise(struct tool *t, const uint64_t *count)
{
    for (uint64_t before = *count; *count == before && !tool_must_end(t);) {
        tool_sleep(t, POLL_US);
    }
}

static void switch_over(struct site_operator *o)
{
    struct sites *s = o->user->sites;
    struct tool *t = o->user->links;
    s->round++;
    s->has_arrived = false;
    while (!run_tool(o, false) && !tool_must_end(t)) {
        tool_sleep(t, prng_below(&t->prng, SECOND_US));
        if (prng_chance(&t->prng, 400) && run_tool(o, true)) {
            reached("switchover: one is given up");
            tool_sleep(t, SECOND_US);
            if (s->has_arrived) {
                world_fail(t->world, "the standby takes writes after an abort");
            }
        }
    }
    s->has_arrived = true;
}

/* ---- the end --------------------------------------------------------------------------------- */

static void await_quiet(struct sites *s, struct tool *t)
{
    s->is_quiet = true;
    for (unsigned i = SITE_OPERATOR + 1; i < SITE_ROLES; i++) {
        while (!tool_is_idle(s->users[i].links) && !tool_must_end(t)) {
            tool_sleep(t, POLL_US);
        }
    }
    tool_sleep(t, EXPIRY_US);
}

/* The former source must find its way from the moment of the switch-over into the files. */
static void await_standby(struct site_user *u)
{
    unsigned source = u->sites->round % SITES;
    struct tool *standby = &u->links[1 - source];
    u->sites->at[1 - source].has_tools = false;
    u->sites->at[source].has_tools = true;
    (void)tool_insist(&u->links[source], bytes_of_text("SET last 1\n"), 1);
    while (!bytes_equal_text(tool_ask(standby, bytes_of_text("EXISTS last\n"), 1), ":1\r\n") &&
           !tool_must_end(standby)) {
        tool_sleep(standby, SECOND_US);
    }
    u->sites->at[source].has_tools = false;
}

static void compare_sites(struct site_user *u)
{
    struct image images[SITES];
    struct tool *t = u->links;
    bool are_taken = true;
    for (unsigned i = 0; i < SITES; i++) {
        image_init(&images[i]);
        tool_await_restarts(&u->links[i]);
        are_taken = are_taken && !tool_must_end(t) && backup_take_image(&u->links[i], &images[i]);
        images[i].now_ms = MAX(backup_wall_ms(&u->links[0]), backup_wall_ms(&u->links[1]));
    }
    if (are_taken && !image_is_equal(&images[0], &images[1], 0, &t->link.error)) {
        world_fail(t->world, "the two clusters differ in %s", t->link.error.text);
    }
    image_deinit(&images[0]);
    image_deinit(&images[1]);
}

void site_operator_run(void *ctx)
{
    struct site_operator o = {.user = ctx};
    struct sites *s = o.user->sites;
    struct tool *t = o.user->links;
    unsigned tools_per_mille = (unsigned)prng_below(&t->prng, 1000);
    backup_memory_init(&o.file, "temporary file");
    (void)tool_insist(t, bytes_of_text("CONFIG SET history-time 1h history-size 1gb\n"), 1);
    s->at[0].has_tools = true;
    while (!s->at[0].has_followed && !tool_must_end(t)) {
        tool_sleep(t, POLL_US);
    }
    while (s->round < ROUNDS && !tool_must_end(t)) {
        switch_over(&o);
        s->at[s->round % SITES].has_tools = prng_chance(&t->prng, tools_per_mille);
        await_rise(t, prng_chance(&t->prng, 400) ? &s->grants : &s->transfers);
    }
    await_quiet(s, t);
    await_standby(o.user);
    compare_sites(o.user);
    backup_memory_deinit(&o.file);
    s->is_over = true;
}
