#include "sim/plans/cuts.h"

#include <inttypes.h>
#include <stdio.h>

#include "model/format/cut_message.h"
#include "model/format/txn_message.h"
#include "sim/clients/connection.h"
#include "sim/run_internal.h"

#define DATABASE 12u
#define OTHERS_DATABASE "11"
#define OTHERS_NUMBER 11u
#define PARTIAL_BACKUPS 2u
/* A write takes some time by itself, and slow probes raise the bound a little. */
#define PAUSE_US_MAX (2 * TXN_CUT_HOLD_MS * MS_US)
#define THINK_US_MAX (80 * MS_US)
#define GAP_US_MAX (20 * MS_US)
#define HARM_US_MIN (400 * MS_US)
#define HARM_US_MAX (1500 * MS_US)
/* Some harms outlast the timeout of a request. */
#define LONG_HARM_US (6 * SECOND_US)
#define LONG_HARM_PER_MILLE 100
#define AIM_US (200 * MS_US)
#define AIM_TICK_US 200u
#define TICK_US (10 * MS_US)
#define PATIENCE_US (40 * SECOND_US)
/* By then the founders have evened out their shares of the replicas. */
#define SHARES_US (3 * SECOND_US)
#define EPISODES 5u
#define CUTS_WANTED 8u
#define COMMAND_BYTES 128u

struct write {
    uint64_t sent_us;
    uint64_t acknowledged_us;
};

/* ---- clients --------------------------------------------------------------------------------- */

static uint32_t group_count(const struct cuts_story *s)
{
    return s->run->plan.env.groups;
}

static bool goes_on(struct cuts_client *c, uint64_t think_us_max)
{
    tool_sleep(&c->tool, prng_between(&c->tool.prng, 1, think_us_max));
    return !c->story->is_over && !tool_must_end(&c->tool);
}

static struct write *write_of(const struct cuts_client *c, uint64_t number)
{
    struct write *all = (void *)c->writes.data;
    return number < c->writes.size / sizeof *all ? &all[number] : NULL;
}

static void run_writer(void *ctx)
{
    struct cuts_client *c = ctx;
    struct world *w = c->tool.world;
    for (unsigned number = 0; goes_on(c, THINK_US_MAX); number++) {
        char text[COMMAND_BYTES];
        struct write write = {w->now_us, UINT64_MAX};
        uint32_t leader = watch_leader(&c->story->run->watch, c->group);
        buf_append(&c->writes, &write, sizeof write);
        (void)snprintf(text, sizeof text, "SELECT %u\nSET {%u}%u v\n", DATABASE, c->tag, number);
        tool_turn_to(&c->tool, leader != WATCH_NOBODY ? leader : 0);
        (void)tool_insist(&c->tool, bytes_of_text(text), 2);
        struct write *noted = write_of(c, number);
        ensure(noted != NULL);
        noted->acknowledged_us = w->now_us;
        if (write.sent_us >= c->healthy_us && w->now_us - write.sent_us > PAUSE_US_MAX) {
            world_fail(w,
                       "a write to the healthy group %u waits for %" PRIu64 " ms",
                       (unsigned)c->group,
                       (w->now_us - write.sent_us) / MS_US);
        }
    }
}

/* The moment is after the last write in the cut was sent, and before the next is acknowledged. */
struct moment {
    uint64_t earliest_us;
    uint64_t latest_us;
};

static void narrow(struct moment *m, const struct cuts_client *writer, uint64_t keys)
{
    const struct write *last = keys > 0 ? write_of(writer, keys - 1) : NULL;
    const struct write *next = write_of(writer, keys);
    m->earliest_us = MAX(m->earliest_us, last != NULL ? last->sent_us : 0);
    m->latest_us = MIN(m->latest_us, next != NULL ? next->acknowledged_us : UINT64_MAX);
    if (m->earliest_us > m->latest_us) {
        world_fail(writer->tool.world, "a cut has its groups at different moments");
    }
}

static void judge_cut(struct cuts_story *s, struct bytes reply, uint64_t earliest_us)
{
    struct moment moment = {earliest_us, UINT64_MAX};
    if (group_count(s) > 1) {
        (void)asker_take(&reply);
    }
    for (uint32_t i = 0; i < group_count(s); i++) {
        struct decoder d = decoder_of(asker_take(&reply).text);
        struct cut_summary summary = cut_summary_decode(&d);
        ensure(decoder_is_done(&d) && summary.name.group == i + 1);
        narrow(&moment, &s->writers[i], summary.keys[DATABASE]);
    }
}

static void run_cutter(void *ctx)
{
    struct cuts_client *c = ctx;
    while (goes_on(c, GAP_US_MAX)) {
        uint64_t sent_us = c->tool.world->now_us;
        tool_turn_to(&c->tool, c->story->gateway);
        struct bytes reply = tool_ask(&c->tool, bytes_of_text("DOUGONG CUT 2\n"), 1);
        if (tool_is_served(reply)) {
            judge_cut(c->story, reply, sent_us);
            c->story->cuts_used++;
        } else {
            c->story->cuts_failed++;
        }
    }
}

static bool is_lost(const struct cuts_story *s, uint32_t group)
{
    return (s->lost & 1u << group) != 0;
}

/* While groups are lost, it writes other keys, in the others. */
static void write_rival(struct cuts_story *s, struct buf *text)
{
    const char *suffix = s->lost != 0 ? "h" : "";
    unsigned watched = 0;
    while (watched + 1 < group_count(s) && is_lost(s, watched + 1)) {
        watched++;
    }
    s->rival_value++;
    buf_clear(text, SIZE_MAX);
    /* A watched key keeps the transactions from being combined. */
    buf_printf(text,
               "SELECT %u\nWATCH {%u}still\nMULTI\nMSET",
               OTHERS_NUMBER,
               s->writers[watched].tag);
    for (uint32_t i = 0; i < group_count(s); i++) {
        if (!is_lost(s, i + 1)) {
            buf_printf(text, " {%u}%s %u", s->writers[i].tag, suffix, s->rival_value);
        }
    }
    buf_append_text(text, "\nEXEC\n");
}

static void run_rival(void *ctx)
{
    struct cuts_client *c = ctx;
    struct buf text = buf_empty(BUF_UNBOUNDED);
    while (goes_on(c, TICK_US)) {
        if (c->story->has_rivals) {
            write_rival(c->story, &text);
            (void)tool_ask(&c->tool, buf_bytes(&text), 5);
        }
    }
    buf_deinit(&text);
}

/* Listing its keys makes a script lock its database in all groups. */
static void run_scripter(void *ctx)
{
    static const char text[] = "SELECT " OTHERS_DATABASE "\n"
                               "EVAL \"return redis.call('set','n',#redis.call('keys','*'))\" 0\n";
    struct cuts_client *c = ctx;
    while (goes_on(c, TICK_US)) {
        if (c->story->has_scripts) {
            tool_turn_to(&c->tool, c->story->script_gateway);
            (void)tool_ask(&c->tool, bytes_of_text(text), 2);
        }
    }
}

/* ---- partial backups ------------------------------------------------------------------------- */

static bool is_in_doubt(const struct backup_manifest *m, struct bytes key)
{
    struct bytes locks = doubts_listed(&m->doubts);
    for (struct txn_lock l; txn_lock_next(&locks, &l);) {
        if (l.database == OTHERS_NUMBER && (l.is_database || bytes_equal(l.key, key))) {
            return true;
        }
    }
    return false;
}

/* Returns 0 if the key is absent. */
static int64_t number_in(struct image *image, uint8_t database, const char *verb, const char *key)
{
    char text[2 * COMMAND_BYTES];
    (void)snprintf(text, sizeof text, "%s %s\n", verb, key);
    struct bytes reply = image_run(image, database, bytes_of_text(text));
    struct resp_value v = asker_take(&reply);
    return v.type == RESP_TYPE_INTEGER || bytes_to_i64(v.text, &v.integer) ? v.integer : 0;
}

static void judge_rivals(struct cuts_story *s,
                         const struct backup_manifest *m,
                         struct image *image,
                         const char *suffix)
{
    int64_t common = -1;
    for (const struct cuts_client *c = s->writers; c < s->writers + group_count(s); c++) {
        char key[COMMAND_BYTES];
        (void)snprintf(key, sizeof key, "{%u}%s", c->tag, suffix);
        bool is_there = backup_manifest_range(m, slot_of_key(bytes_of_text(key))) != NULL;
        bool is_doubted = is_in_doubt(m, bytes_of_text(key));
        if (is_there == is_lost(s, c->group) || m->has_catalog == is_lost(s, 0)) {
            world_fail(&s->run->world, "a partial backup lacks other groups than the lost ones");
        } else if (is_doubted && suffix[0] != '\0' && m->has_catalog && !s->has_scripts) {
            world_fail(&s->run->world, "a transaction of healthy groups is in doubt");
        } else if (is_there && !is_doubted) {
            int64_t value = number_in(image, OTHERS_NUMBER, "GET", key);
            if (common >= 0 && value != common) {
                world_fail(&s->run->world, "a partial backup has half a transaction");
            }
            common = value;
        }
    }
}

static void judge_partial(struct cuts_story *s, struct saved_file *file, struct moment moment)
{
    struct image image;
    struct backup_reader *reader = NULL;
    image_init(&image);
    if (saved_file_read(file, &s->saver.tool, &image) &&
        backup_reader_open(&file->memory.source, file->secret, &reader, NULL) == STATUS_OK) {
        judge_rivals(s, backup_reader_manifest(reader), &image, "");
        judge_rivals(s, backup_reader_manifest(reader), &image, "h");
    }
    for (const struct cuts_client *c = s->writers; c < s->writers + group_count(s); c++) {
        char key[COMMAND_BYTES];
        unsigned next = 0;
        do {
            (void)snprintf(key, sizeof key, "{%u}%u", c->tag, next++);
        } while (number_in(&image, DATABASE, "EXISTS", key) == 1);
        if (!is_lost(s, c->group)) {
            narrow(&moment, c, next - 1);
        }
    }
    backup_reader_close(reader);
    image_deinit(&image);
}

static void run_saver(void *ctx)
{
    struct cuts_client *c = ctx;
    struct world *w = c->tool.world;
    bool is_any_left = (c->story->lost | 1u) != (2u << group_count(c->story)) - 1;
    for (unsigned i = 0; i < PARTIAL_BACKUPS && !tool_must_end(&c->tool); i++) {
        struct saved_file file = {.may_be_partial = true};
        struct moment moment = {w->now_us, UINT64_MAX};
        backup_memory_init(&file.memory, "partial");
        if (saved_file_take(&file, &c->tool) == STATUS_OK) {
            judge_partial(c->story, &file, moment);
        } else if (is_any_left) {
            world_fail(w, "a partial backup fails: %s", c->tool.link.error.text);
        }
        backup_memory_deinit(&file.memory);
    }
}

/* ---- harms ----------------------------------------------------------------------------------- */

enum cut_harm {
    HARM_HUNG_DISKS,
    HARM_LOST_GROUP,
    HARM_HUNG_GATEWAY,
    HARM_HUNG_LINK,
    HARM_LONG_SCRIPT, /* Lua takes no virtual time, so the script's gateway pauses instead. */
    HARM_KINDS,
};

static bool is_voter(const struct run *r, uint32_t group, unsigned node)
{
    const struct node_group *seen = watch_seen(&r->watch, group, node);
    return seen->is_here && seen->is_voter;
}

static unsigned pick_voter(struct run *r, uint32_t group, unsigned except)
{
    unsigned node;
    do {
        node = run_pick_node(r);
    } while (node == except || !is_voter(r, group, node));
    return node;
}

/* A group stays healthy if it loses one follower. The two machines may be the same. */
static void excuse_groups(struct cuts_story *s, unsigned a, unsigned b)
{
    for (struct cuts_client *c = s->writers; c < s->writers + group_count(s); c++) {
        uint32_t leader = watch_leader(&s->run->watch, c->group);
        if (leader == a || leader == b || leader == WATCH_NOBODY ||
            (a != b && is_voter(s->run, c->group, a) && is_voter(s->run, c->group, b))) {
            c->healthy_us = UINT64_MAX;
        }
    }
}

static void note_voting(void *ctx, const struct txn_shown *shown)
{
    *(bool *)ctx |= strcmp(shown->state, "voting") == 0;
}

/* Most harms are to strike just after this machine has asked for votes. */
static void aim(struct run *r, unsigned node)
{
    bool is_voting = false;
    run_for(r, prng_below(&r->prng, AIM_US));
    for (uint64_t us = 0; us < AIM_US && !is_voting && !r->world.is_failed; us += AIM_TICK_US) {
        run_for(r, AIM_TICK_US);
        node_each_txn(r->nodes[node].node, note_voting, &is_voting);
    }
}

static void strike(struct sim_env *e, enum cut_harm harm, uint64_t us)
{
    if (harm == HARM_HUNG_DISKS) {
        sim_env_slow_disk(e, HARM_US_MIN, us);
        e->slow_job_us_min = us;
    } else {
        e->is_kept_down = true;
        sim_env_crash(e, SIM_CRASH_KILL);
    }
}

static void do_harm(struct cuts_story *s, enum cut_harm harm, uint64_t us)
{
    struct run *r = s->run;
    uint32_t group = (uint32_t)prng_between(&r->prng, 1, group_count(s));
    unsigned a = pick_voter(r, group, s->gateway);
    unsigned b = pick_voter(r, group, a);
    s->script_gateway = a;
    s->has_scripts = harm == HARM_LONG_SCRIPT;
    unsigned coordinator = s->has_scripts ? a : s->gateway;
    aim(r, coordinator);
    world_trace(&r->world, "cuts: harm %d, n%u and n%u", (int)harm, a + 1, b + 1);
    if (r->world.is_failed) {
        return;
    }
    if (harm == HARM_HUNG_DISKS || harm == HARM_LOST_GROUP) {
        excuse_groups(s, a, b);
        strike(&r->nodes[a], harm, us);
        strike(&r->nodes[b], harm, us);
    } else if (harm == HARM_HUNG_LINK) {
        excuse_groups(s, a, s->gateway);
        links_cut_between(&r->faults.links, s->gateway, a, us);
    } else {
        excuse_groups(s, coordinator, coordinator);
        sim_env_pause(&r->nodes[coordinator], us);
    }
    run_for(r, us);
    s->has_scripts = false;
    sim_env_release(&r->nodes[a]);
    sim_env_release(&r->nodes[b]);
    run_for(r, HARM_US_MIN);
}

/* ---- the story ------------------------------------------------------------------------------- */

static bool is_recovered(const struct run *r)
{
    for (unsigned a = 0; a < r->plan.nodes; a++) {
        for (unsigned b = 0; b < a; b++) {
            if (!sim_network_is_linked(&r->network, a, b)) {
                return false;
            }
        }
        if (!watch_can_spare(&r->watch, a)) {
            return false;
        }
    }
    return watch_can_commit(&r->watch) && watch_is_placed(&r->watch);
}

static void await_cuts(struct cuts_story *s)
{
    struct run *r = s->run;
    uint64_t until_us = r->world.now_us + PATIENCE_US;
    s->cuts_used = s->cuts_failed = 0;
    while (!r->world.is_failed && (s->cuts_used < CUTS_WANTED || !is_recovered(r))) {
        if (r->world.now_us > until_us) {
            world_fail(&r->world, "cuts do not succeed although nothing hangs");
        }
        run_for(r, TICK_US);
    }
    for (struct cuts_client *c = s->writers; c < s->writers + group_count(s); c++) {
        c->healthy_us = MIN(c->healthy_us, r->world.now_us);
    }
}

static void start(struct cuts_story *s, struct cuts_client *c, const char *name, void (*fn)(void *))
{
    c->story = s;
    c->healthy_us = UINT64_MAX;
    buf_init(&c->writes, SIZE_MAX / 2);
    tool_init(&c->tool, name, &s->run->faults, &s->run->admin);
    c->tool.prng = world_prng(&s->run->world, prng_next(&s->run->prng));
    tool_turn_to(&c->tool, run_pick_node(s->run));
    tool_start(&c->tool, fn, c);
}

static void finish(struct cuts_client *c)
{
    while (!tool_is_idle(&c->tool) && !c->tool.world->is_failed) {
        run_for(c->story->run, TICK_US);
    }
    tool_deinit(&c->tool);
    buf_deinit(&c->writes);
}

static unsigned find_tag(const struct slot_table *slots, uint32_t group)
{
    char text[COMMAND_BYTES];
    unsigned tag = 0;
    do {
        (void)snprintf(text, sizeof text, "%u", ++tag);
    } while (slots->owners[slot_of_key(bytes_of_text(text))] != group);
    return tag;
}

static void lose_groups(struct cuts_story *s)
{
    struct run *r = s->run;
    uint32_t group = (uint32_t)prng_between(&r->prng, 1, group_count(s));
    unsigned a = pick_voter(r, group, s->gateway);
    unsigned b = pick_voter(r, group, a);
    s->has_rivals = true;
    s->has_scripts = prng_below(&r->prng, 4) == 0;
    s->script_gateway = a;
    aim(r, a);
    excuse_groups(s, a, b);
    for (uint32_t g = 0; g <= group_count(s); g++) {
        int margin = 0;
        for (unsigned node = 0; node < r->plan.nodes; node++) {
            margin += is_voter(r, g, node) * (node == a || node == b ? -1 : 1);
        }
        s->lost |= margin <= 0 ? 1u << g : 0;
    }
    world_trace(&r->world, "cuts: the groups 0x%x are lost", (unsigned)s->lost);
    strike(&r->nodes[a], HARM_LOST_GROUP, 0);
    strike(&r->nodes[b], HARM_LOST_GROUP, 0);
    start(s, &s->saver, "saver", run_saver);
    finish(&s->saver);
    s->has_rivals = s->has_scripts = false;
    sim_env_release(&r->nodes[a]);
    sim_env_release(&r->nodes[b]);
    await_cuts(s);
}

static void tell(struct cuts_story *s)
{
    struct run *r = s->run;
    await_cuts(s);
    s->has_rivals = true;
    await_cuts(s);
    s->has_rivals = false;
    if (s->cuts_failed > CUTS_WANTED / 2) {
        world_fail(&r->world, "%u cuts fail beside short transactions", s->cuts_failed);
    }
    backups_start(&r->backups);
    for (unsigned i = 0; i < EPISODES && !r->world.is_failed; i++) {
        uint64_t us = prng_between(&r->prng, HARM_US_MIN, HARM_US_MAX);
        enum cut_harm harm = (enum cut_harm)prng_below(&r->prng, HARM_KINDS);
        s->gateway = run_pick_node(r);
        do_harm(s, harm, prng_chance(&r->prng, LONG_HARM_PER_MILLE) ? LONG_HARM_US : us);
        await_cuts(s);
    }
    if (!r->world.is_failed) {
        lose_groups(s);
    }
}

void run_cuts(struct run *r)
{
    struct cuts_story *s = &r->cuts;
    *s = (struct cuts_story){.run = r};
    run_for(r, SHARES_US);
    for (uint32_t i = 0; i < group_count(s); i++) {
        s->writers[i].group = i + 1;
        s->writers[i].tag = find_tag(&r->watch.slots, i + 1);
        start(s, &s->writers[i], "writer", run_writer);
    }
    for (unsigned i = 0; i < CUTS_RIVALS; i++) {
        start(s, &s->rivals[i], "rival", run_rival);
    }
    start(s, &s->scripter, "scripter", run_scripter);
    start(s, &s->cutter, "cutter", run_cutter);
    tell(s);
    s->is_over = true;
    finish(&s->cutter);
    finish(&s->scripter);
    for (unsigned i = 0; i < CUTS_RIVALS; i++) {
        finish(&s->rivals[i]);
    }
    for (uint32_t i = 0; i < group_count(s); i++) {
        finish(&s->writers[i]);
    }
}
