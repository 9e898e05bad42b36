#include "sim/clients/switchover/sites.h"

#include "base/mem.h"
#include "program/backup/follow.h"
#include "program/backup/replay/replay.h"
#include "sim/machine/backup_directory.h"

#define EVERY_MS_MIN 1000u
#define EVERY_MS_MAX 6000u
#define FOREVER_MS 86400000u
#define POLL_US SECOND_US
#define CALLS 300u
#define STRUCK_PER_MILLE 500

static const struct {
    const char *names[SITES];
    void (*run)(void *ctx);
} roles[SITE_ROLES] = {
    [SITE_OPERATOR] = {{"operator at A", "operator at B"}, site_operator_run},
    [SITE_PAYER_1] = {{"payer 1 at A", "payer 1 at B"}, site_payer_run},
    [SITE_PAYER_2] = {{"payer 2 at A", "payer 2 at B"}, site_payer_run},
    [SITE_LOCKER] = {{"locker at A", "locker at B"}, site_locker_run},
    [SITE_CHURNER] = {{"churner at A", "churner at B"}, site_churner_run},
};

void site_ignore_note(const char *line)
{
    (void)line;
}

void site_expect_passing(struct tool *t, enum status s, const struct error *error)
{
    if (s == STATUS_OK) {
        return;
    }
    world_trace(t->world, "%s: %s", t->name, error->text);
    bool may_pass = s == STATUS_IO || s == STATUS_BUSY || s == STATUS_NOT_FOUND;
    if (!tool_is_dead(t) && (!may_pass || strstr(error->text, "may lack writes") != NULL)) {
        world_fail(t->world, "the %s fails: %s", t->name, error->text);
    }
}

/* ---- the tools that follow ------------------------------------------------------------------- */

static bool goes_on(const struct site *site, const struct tool *t)
{
    return site->has_tools && !tool_is_dead(t);
}

/* Returns false at the end of the run. */
static bool begin_process(const struct site *site, struct tool *t)
{
    (void)tool_end_process(t);
    while (!site->has_tools && !tool_must_end(t)) {
        tool_sleep(t, POLL_US);
    }
    tool_begin_process(t, CALLS, STRUCK_PER_MILLE);
    return !tool_must_end(t);
}

static void fill_randomly(void *owner, uint8_t *out_bytes, size_t size)
{
    tool_fill_randomly(owner, out_bytes, size);
}

static void run_writer(void *ctx)
{
    struct site *site = ctx;
    struct tool *t = &site->writer;
    struct backup_follow_options options = {
        .directory = site->directory,
        .every_ms = prng_between(&t->prng, EVERY_MS_MIN, EVERY_MS_MAX),
        .full_every_ms = FOREVER_MS,
        .keep_ms = FOREVER_MS,
        .owner = t,
        .random = fill_randomly,
        .pulls_ahead = 4,
        .patience_ms = SITES_PATIENCE_MS,
    };
    while (begin_process(site, t)) {
        struct backup_follower *process = backup_follower_create(&t->link, &options);
        while (goes_on(site, t)) {
            site_expect_passing(t, backup_follower_step(process), &t->link.error);
        }
        backup_follower_destroy(process);
    }
}

static void run_follower(void *ctx)
{
    struct site *site = ctx;
    struct tool *t = &site->follower;
    struct replay_options options = {
        .restore = {.patience_ms = SITES_PATIENCE_MS, .note = site_ignore_note},
        .directory = site->directory,
    };
    while (begin_process(site, t)) {
        struct replay *process = replay_create(&t->link, &options);
        while (goes_on(site, t)) {
            enum status s = replay_follow(process);
            site_expect_passing(t, s, &t->link.error);
            site->has_followed |= replay_result(process)->time_ms > 0;
            tool_sleep(t, prng_below(&t->prng, 2 * POLL_US));
        }
        replay_destroy(process);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct sites *sites_create(void)
{
    struct sites *s = mem_alloc_zero(sizeof *s);
    s->has_arrived = true;
    return s;
}

void sites_add(struct sites *s, unsigned site, struct faults *faults, const struct admin *admin)
{
    struct site *own = &s->at[site];
    own->directory = backup_memory_directory_create(site == 0 ? "deltas of A" : "deltas of B");
    tool_init(&own->writer, site == 0 ? "writer at A" : "writer at B", faults, admin);
    tool_init(&s->at[1 - site].follower,
              site == 0 ? "follower at A" : "follower at B",
              faults,
              admin);
    own->writer.round_trip_us = SITES_ROUND_TRIP_US;
    for (unsigned i = 0; i < SITE_ROLES; i++) {
        struct site_user *u = &s->users[i];
        u->sites = s;
        tool_init(&u->links[site], roles[i].names[site], faults, admin);
        u->links[site].process = &u->links[0];
    }
}

void sites_start(struct sites *s)
{
    for (struct site *site = s->at; site < s->at + SITES; site++) {
        tool_start(&site->writer, run_writer, site);
        tool_start(&site->follower, run_follower, site);
    }
    for (unsigned i = 0; i < SITE_ROLES; i++) {
        tool_start(&s->users[i].links[0], roles[i].run, &s->users[i]);
    }
}

void sites_destroy(struct sites *s)
{
    for (unsigned site = 0; site < SITES; site++) {
        tool_deinit(&s->at[site].writer);
        tool_deinit(&s->at[site].follower);
        backup_memory_directory_destroy(s->at[site].directory);
        for (unsigned i = 0; i < SITE_ROLES; i++) {
            tool_deinit(&s->users[i].links[site]);
        }
    }
    mem_free(s);
}
