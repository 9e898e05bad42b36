#include "sim/clients/deltas/replayer.h"

#include "base/mem.h"
#include "program/backup/replay/replay.h"
#include "sim/checkers/znodes/images.h"
#include "sim/machine/backup_directory.h"

#define GAP_US_MAX (300 * MS_US)
#define POLL_US (50 * MS_US)
#define LIMIT_US (500 * MS_US)
#define DOUBT_US (10 * SECOND_US) /* after healing, until no old command is on its way */
#define LATE_MS 60000u
#define LEAD_MS 60000u /* A promotion puts tokens at least so far ahead. */
#define PATIENCE_MS 4000u
#define LOCK_DELAY_MS_MAX 500u
#define CALLS 250u
#define PROMOTION_CALLS 30u
#define LOSS_CALLS 12u
#define STRUCK_PER_MILLE 750
#define DELTAS_MAX 6u

/* A moment may have been cut while all clocks were ahead, and what had expired then stays so. */
uint64_t replayer_late_ms(const struct replayer *r, const struct image *moment)
{
    const struct moments *m = &r->old->moments;
    uint64_t old_ms = MAX(moment->cut_ms, m->at[m->last].time_ms);
    return MAX(backup_wall_ms(&r->admin), old_ms) + LATE_MS;
}

/* ---- the tools ------------------------------------------------------------------------------- */

static bool is_command(const struct bytes *args,
                       size_t arg_count,
                       const char *noun,
                       const char *verb)
{
    return arg_count > 2 && bytes_equal_text(args[1], noun) && bytes_equal_text(args[2], verb);
}

static void on_follower_sent(struct tool *t, const struct bytes *args, size_t arg_count)
{
    struct replayer *r = container_of(t, struct replayer, follower);
    r->is_committing = is_command(args, arg_count, "STANDBY", "COMMIT");
    r->reached_before = r->reached;
    r->hurried_reads = 0;
    if (r->is_doomed && r->calls_until_loss == 0 &&
        is_command(args, arg_count, "STANDBY", "BEGIN")) {
        r->calls_until_loss = prng_between(&t->prng, 1, LOSS_CALLS);
    }
    if (r->calls_until_loss > 0 && (--r->calls_until_loss == 0 || r->is_committing)) {
        world_trace(t->world, "the tool and its directory are lost");
        r->is_stranded = true;
        tool_kill(t);
    }
    if (r->is_committing && prng_chance(&t->prng, r->is_stranded ? 700 : 200)) {
        tool_strike(t);
    }
}

static void on_admin_sent(struct tool *t, const struct bytes *args, size_t arg_count)
{
    struct replayer *r = container_of(t, struct replayer, admin);
    bool is_end = is_command(args, arg_count, "LOAD", "END");
    r->may_be_open |= is_end;
    if ((is_end || is_command(args, arg_count, "STANDBY", "COMMIT")) &&
        prng_chance(&t->prng, 150)) {
        tool_strike(t);
    }
}

static void ignore_note(const char *line)
{
    (void)line;
}

/*
 * A standby sees by itself how far its source's tokens are ahead. The manual asks for a floor only
 * if the source's clocks have gone further ahead than any of the standby's files has shown.
 */
static bool needs_floor(const struct replayer *r, const struct tool *t)
{
    if (r->options.story == REPLAYER_UNTIL) {
        return r->options.is_clock_behind;
    }
    uint64_t shown = r->old->moments.at[r->reached].image.version_max;
    return t == &r->admin && r->old->tool.faults->options.clocks == CLOCKS_ALL_AHEAD &&
           r->old->backups->version_max > shown + (uint64_t)LEAD_MS * VERSIONS_PER_MS;
}

static struct replay_options pick_options(const struct replayer *r, struct tool *t)
{
    struct replay_options o = {
        .restore.token_floor = needs_floor(r, t) ? r->old->backups->version_max : 0,
        .restore.patience_ms = t->faults->is_on ? world_paced(t->world, PATIENCE_MS) : 0,
        .restore.keeps_settings = r->options.keeps_settings,
        .restore.accepts_loss = r->accepts_loss && t == &r->follower,
        .restore.note = ignore_note,
        .directory = r->is_stranded ? NULL : r->directory,
        .secret = r->old->moments.secret,
    };
    o.restore.lock_delay_ms = prng_below(&t->prng, LOCK_DELAY_MS_MAX);
    o.restore.batch_bytes = 2 * KIB << prng_below(&t->prng, 6);
    o.gap_ms = prng_chance(&t->prng, 500) ? 1 : 0;
    o.held_files_max = prng_below(&t->prng, 4);
    o.merged_max = o.restore.lock_delay_ms % 4;
    return o;
}

static void expect_passing(struct tool *t, enum status s)
{
    world_trace(t->world, "%s: %s", t->name, t->link.error.text);
    if (!tool_is_dead(t) && s != STATUS_IO && s != STATUS_BUSY) {
        world_fail(t->world, "the %s fails: %s", t->name, t->link.error.text);
    }
}

static void note_moment(struct replayer *r, const struct replay *process, unsigned least)
{
    unsigned named = moments_find(&r->old->moments, replay_result(process)->id);
    if (named < least || named > r->copied) {
        world_fail(r->admin.world, "a tool names moment %u, not %u to %u", named, least, r->copied);
    }
    r->reached = MAX(r->reached, named);
}

static bool follow_once(struct replayer *r, struct replay *process)
{
    struct tool *t = &r->follower;
    enum status s = replay_follow(process);
    r->is_committing = false;
    if (s == STATUS_OK) {
        note_moment(r, process, r->first);
    } else if (strstr(t->link.error.text, "may lack writes") != NULL) {
        if (r->old->lost == 0) {
            world_fail(t->world, "a standby sees a loss where there is none");
        }
        reached("replayer: a standby refuses a loss");
        r->accepts_loss = true;
        tool_kill(t);
    } else if (s == STATUS_EXISTS && r->may_be_open && replay_result(process)->was_complete) {
        return false;
    } else if (s != STATUS_TOO_LARGE || !r->has_limit) {
        expect_passing(t, s);
    }
    tool_sleep(t, world_paced(t->world, prng_below(&t->prng, GAP_US_MAX)));
    return !r->is_stranded;
}

/* It must find out by itself that the standby has been promoted. */
static void run_follower(void *ctx)
{
    struct replayer *r = ctx;
    struct tool *t = &r->follower;
    for (bool goes_on = true; goes_on && !tool_must_end(t);) {
        struct replay_options options = pick_options(r, t);
        struct replay *process = replay_create(&t->link, &options);
        tool_begin_process(t, CALLS, STRUCK_PER_MILLE);
        while (goes_on && !tool_is_dead(t)) {
            goes_on = follow_once(r, process);
        }
        r->kills += tool_end_process(t);
        replay_destroy(process);
    }
}

static void open_cluster(struct replayer *r, uint64_t until_ms)
{
    struct tool *t = &r->admin;
    bool is_until = r->options.story == REPLAYER_UNTIL;
    while (!r->is_open && !tool_must_end(t)) {
        struct replay_options options = pick_options(r, t);
        struct replay *process = replay_create(&t->link, &options);
        tool_begin_process(t, is_until ? CALLS : PROMOTION_CALLS, STRUCK_PER_MILLE);
        enum status s = is_until ? replay_until(process, until_ms) : replay_promote(process);
        /* After the END of a killed process, a reader's transaction may have used the cluster. */
        bool is_used = is_until && r->may_be_open && s == STATUS_EXISTS &&
                       strstr(t->link.error.text, "restored into it completely") != NULL;
        if (s == STATUS_OK || is_used) {
            note_moment(r, process, r->is_stranded ? r->reached : r->copied);
            r->copied = r->reached;
            r->is_open = true;
        } else {
            expect_passing(t, s);
        }
        r->kills += tool_end_process(t);
        replay_destroy(process);
        tool_sleep(t, prng_below(&t->prng, GAP_US_MAX));
    }
}

/* ---- the stories ----------------------------------------------------------------------------- */

/* A full backup beside a delta may come late or never, and would spare the tool that delta. */
static void copy(struct replayer *r, unsigned sequence)
{
    const struct moments *m = &r->old->moments;
    bool is_break = m->at[sequence].delta.bytes == NULL;
    world_trace(r->admin.world, "moment %u is copied", sequence);
    moments_copy(m, sequence, true, r->directory);
    if (sequence == r->first || is_break || prng_chance(&r->admin.prng, 150)) {
        moments_copy(m, sequence, false, r->directory);
    }
    r->has_crossed_break |= is_break && r->reached > 0;
    r->copied = MAX(r->copied, sequence);
}

static void await_moment(struct replayer *r, unsigned sequence)
{
    while (r->reached < sequence && !r->is_stranded && !tool_must_end(&r->admin)) {
        tool_sleep(&r->admin, POLL_US);
    }
}

/* A standby must evict nothing, however far above its limit it is. */
static void tempt_eviction(struct replayer *r)
{
    struct tool *t = &r->admin;
    r->has_limit = true;
    bool is_sure = tool_is_served(
        tool_ask(t, bytes_of_text("CONFIG SET maxmemory 1 maxmemory-policy allkeys-random\n"), 1));
    while (!is_sure && t->faults->is_on && !tool_must_end(t)) {
        tool_sleep(t, POLL_US);
    }
    tool_sleep(t, world_paced(t->world, is_sure ? LIMIT_US : DOUBT_US));
    (void)tool_insist(t, bytes_of_text("CONFIG SET maxmemory 0\n"), 1);
}

static void keep_standby(struct replayer *r, unsigned last)
{
    struct tool *t = &r->admin;
    copy(r, r->first);
    tool_start(&r->follower, run_follower, r);
    await_moment(r, r->first);
    if (r->options.keeps_settings && prng_chance(&t->prng, 500)) {
        tempt_eviction(r);
    }
    while (r->copied + 1 < last) {
        unsigned next = r->copied + 1;
        if (next + 1 < last && prng_chance(&t->prng, 150)) { /* Files may overtake each other. */
            copy(r, next + 1);
            tool_sleep(t, world_paced(t->world, GAP_US_MAX));
        }
        copy(r, next);
        await_moment(r, r->copied - (unsigned)prng_below(&t->prng, 2));
    }
    bool meets_loss = r->old->lost == r->copied;
    await_moment(r, meets_loss ? r->copied : 0);
    r->is_doomed = r->options.story == REPLAYER_STRANDED;
    copy(r, last);
    await_moment(r, r->is_doomed || meets_loss ? last : 0);
    if (meets_loss && last > r->old->lost && !r->accepts_loss) {
        world_fail(t->world, "a standby follows its source into a loss");
    }
    tool_sleep(t, prng_below(&t->prng, POLL_US));
    open_cluster(r, REPLAY_LATEST);
}

static void restore_until(struct replayer *r, unsigned last)
{
    const struct moments *m = &r->old->moments;
    uint64_t until_ms = m->at[last].time_ms;
    if (last < m->last && m->at[last + 1].time_ms > until_ms && prng_chance(&r->admin.prng, 500)) {
        until_ms = m->at[last + 1].time_ms - 1;
    }
    /* If the time was set back, the later occurrence counts, unless a moment has the exact time. */
    for (unsigned i = r->first; i <= m->last; i++) {
        bool is_exact = m->at[last].time_ms == until_ms;
        copy(r, i);
        if (i > last && (is_exact ? m->at[i].time_ms == until_ms : m->at[i].time_ms <= until_ms)) {
            last = i;
        }
    }
    r->first = r->copied = last;
    open_cluster(r, until_ms);
}

static void run(void *ctx)
{
    struct replayer *r = ctx;
    const struct moments *m = &r->old->moments;
    unsigned last =
        (unsigned)prng_between(&r->admin.prng, DELTAS_MAX / 2, m->last + DELTAS_MAX / 2);
    last = MIN(last, m->last);
    r->first = last > DELTAS_MAX ? last - DELTAS_MAX : 1;
    while (m->at[r->first].full.bytes == NULL) {
        r->first--;
    }
    if (r->options.story == REPLAYER_UNTIL) {
        restore_until(r, last);
    } else {
        keep_standby(r, last);
    }
}

/* ---- comparing ------------------------------------------------------------------------------- */

static void compare_images(struct replayer *r, struct image *old, struct image *new)
{
    struct tool *t = &r->admin;
    /* A delta that was dropped may have left its scripts. */
    omap_each(script, &new->scripts) {
        omap_put(&old->scripts, script.key, NULL);
    }
    old->now_ms = new->now_ms = replayer_late_ms(r, old);
    if (!image_is_equal(old,
                        new,
                        1u << REPLAYER_DATABASE | 1u << DATABASE_ZNODES,
                        &t->link.error)) {
        world_fail(t->world, "a replay has changed %s", t->link.error.text);
    }
    if (!zk_image_has_lasting(new, &r->old->znodes->tree, zk_image_zxid(old))) {
        world_fail(t->world, "a replay has changed the tree of znodes");
    }
}

static void run_last(void *ctx)
{
    struct replayer *r = ctx;
    struct tool *t = &r->admin;
    struct saved_moment *moment = &r->old->moments.at[r->reached];
    struct image image;
    tool_await_restarts(t);
    if (!r->options.is_clock_behind) {
        backup_compare(&moment->image, t, REPLAYER_DATABASE);
    }
    series_compare(r->old->backups->series, t, &moment->image);
    image_init(&image);
    if (backup_take_image(t, &image)) {
        compare_images(r, &moment->image, &image);
    }
    image_deinit(&image);
    relay_try(&r->old->backups->relay, t, moment->steps);
    for (unsigned i = 0; i < BACKUP_TOKENS && !tool_must_end(t); i++) {
        if (backup_draw_token(t, i) <= r->old->backups->version_max) {
            world_fail(t->world, "a token is not above all of the old cluster");
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct replayer *replayer_create(struct archiver *old,
                                 struct faults *faults,
                                 const struct admin *admin,
                                 const struct replayer_options *options)
{
    static const char *const names[REPLAYER_READERS] = {"reader 1", "reader 2"};
    struct replayer *r = mem_alloc_zero(sizeof *r);
    r->old = old;
    r->options = *options;
    r->directory = backup_memory_directory_create("copy");
    tool_init(&r->admin, "opening tool", faults, admin);
    tool_init(&r->follower, "following tool", faults, admin);
    r->admin.sent = on_admin_sent;
    r->follower.sent = on_follower_sent;
    for (unsigned i = 0; i < REPLAYER_READERS; i++) {
        r->readers[i].replayer = r;
        tool_init(&r->readers[i].tool, names[i], faults, admin);
    }
    return r;
}

void replayer_destroy(struct replayer *r)
{
    if (r == NULL) {
        return;
    }
    tool_deinit(&r->admin);
    tool_deinit(&r->follower);
    for (unsigned i = 0; i < REPLAYER_READERS; i++) {
        tool_deinit(&r->readers[i].tool);
    }
    backup_memory_directory_destroy(r->directory);
    mem_free(r);
}

bool replayer_is_idle(const struct replayer *r)
{
    bool is_idle = r == NULL || (tool_is_idle(&r->admin) && tool_is_idle(&r->follower));
    for (unsigned i = 0; r != NULL && i < REPLAYER_READERS; i++) {
        is_idle = is_idle && tool_is_idle(&r->readers[i].tool);
    }
    return is_idle;
}

void replayer_start(struct replayer *r)
{
    tool_start(&r->admin, run, r);
    for (unsigned i = 0; i < REPLAYER_READERS; i++) {
        tool_start(&r->readers[i].tool, standby_reader_run, &r->readers[i]);
    }
}

void replayer_finish(struct replayer *r)
{
    tool_start(&r->admin, run_last, r);
}
