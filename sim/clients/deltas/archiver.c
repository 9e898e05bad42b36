#include "sim/clients/deltas/archiver.h"

#include <stdio.h>

#include "base/mem.h"
#include "sim/checkers/excuses.h"
#include "sim/checkers/znodes/images.h"
#include "sim/clients/deltas/churn.h"
#include "sim/machine/backup_directory.h"

#define EVERY_MS_MIN 150u
#define EVERY_MS_MAX 700u
#define FOREVER_MS 86400000u
#define PATIENCE_MS 4000u /* amid faults */
#define GAP_US_MAX (300 * MS_US)
#define THINK_US_MAX (500 * MS_US)
#define EXPIRY_US (3 * SECOND_US) /* Nothing that churn lets expire lives longer. */
#define CALLS 500u
#define STRUCK_PER_MILLE 600
#define RELAY_STEPS 8u
#define RELAY_CUTS 2u /* Later attempts are left in peace. */
#define MOMENTS_AMID_FAULTS 12u
#define MOMENTS_MIN 5u
#define QUIET_CHURNS 2u

/* ---- judging --------------------------------------------------------------------------------- */

static void on_sent(struct tool *t, const struct bytes *args, size_t arg_count)
{
    struct archiver *a = container_of(t, struct archiver, tool);
    if (a->is_quiet || arg_count < 2) {
        return;
    }
    if (bytes_equal_text(args[1], "CUT")) {
        a->last_cut.start = backups_note_start(a->backups);
        a->last_cut.zxid = a->znodes->zxid;
        if (prng_chance(&t->prng, 30)) {
            tool_strike(t);
        }
    } else if (arg_count >= 4 && bytes_equal_text(args[2], "BEGIN") && a->cuts++ < RELAY_CUTS) {
        relay_go(&a->backups->relay, RELAY_STEPS);
    }
}

static void judge(struct archiver *a, struct saved_moment *m, const struct archiver_cut *cut)
{
    struct world *world = a->tool.world;
    a->cuts = 0;
    if (a->moments.breaks > 0 && !excuse_if(EXCUSE_NEW_CHAIN, a->may_break)) {
        world_fail(world, "the chain of deltas breaks without a reason");
    }
    if (!a->is_quiet) {
        m->steps = backups_judge(a->backups, &m->image, &cut->start);
        if (zk_image_zxid(&m->image) < cut->zxid ||
            !zk_image_is_modelled(&m->image, &a->znodes->tree)) {
            world_fail(world, "moment %u has a wrong tree of znodes", a->moments.last);
        }
    }
    a->backups->version_max = MAX(a->backups->version_max, m->image.version_max);
}

/* ---- the directory --------------------------------------------------------------------------- */

static struct archiver *archiver_of(struct backup_directory *d)
{
    return container_of(d, struct archiver, port);
}

/* These calls are few beside those of the link, so each has a chance of its own to be the last. */
static enum status pass(struct archiver *a, struct error *error)
{
    if (a->tool.faults->is_on &&
        (a->moments.last > 2 * MOMENTS_AMID_FAULTS || prng_chance(&a->tool.prng, 20))) {
        tool_kill(&a->tool);
    }
    return tool_is_dead(&a->tool) ? error_set(error, STATUS_IO, "the tool is killed") : STATUS_OK;
}

static enum status list_files(struct backup_directory *d, struct buf *names, struct error *error)
{
    struct backup_directory *inner = archiver_of(d)->directory;
    return inner->list(inner, names, error);
}

static enum status open_file(struct backup_directory *d,
                             const char *name,
                             struct backup_source **out_source,
                             struct error *error)
{
    struct backup_directory *inner = archiver_of(d)->directory;
    return inner->open(inner, name, out_source, error);
}

static void close_file(struct backup_directory *d, struct backup_source *source)
{
    struct backup_directory *inner = archiver_of(d)->directory;
    inner->close(inner, source);
}

static enum status create_file(struct backup_directory *d,
                               const char *name,
                               struct backup_sink **out_sink,
                               struct error *error)
{
    struct archiver *a = archiver_of(d);
    enum status s = a->directory->create(a->directory, name, out_sink, error);
    if (s == STATUS_OK) {
        (void)snprintf(a->last_cut.name.text, sizeof a->last_cut.name.text, "%s", name);
        omap_put(&a->writings,
                 bytes_of(out_sink, sizeof(void *)),
                 blob_copy(bytes_of(&a->last_cut, sizeof a->last_cut)));
    }
    return s;
}

static void discard_file(struct backup_directory *d, struct backup_sink *sink)
{
    struct backup_directory *inner = archiver_of(d)->directory;
    inner->discard(inner, sink);
}

static enum status commit_file(struct backup_directory *d,
                               struct backup_sink *sink,
                               struct error *error)
{
    struct archiver *a = archiver_of(d);
    struct omap_item item;
    if (pass(a, error) != STATUS_OK) {
        discard_file(d, sink);
        return STATUS_IO;
    }
    bool is_known = omap_get(&a->writings, bytes_of(&sink, sizeof(void *)), &item);
    enum status s = a->directory->commit(a->directory, sink, error);
    a->amid_faults += a->tool.faults->is_on;
    ensure(is_known && s == STATUS_OK);
    struct archiver_cut cut;
    memcpy(&cut, item.value->data, sizeof cut);
    const char *name = cut.name.text;
    struct saved_moment *m =
        moments_add(&a->moments,
                    name,
                    buf_bytes(backup_memory_directory_bytes(a->directory, name)));
    if (m != NULL) {
        judge(a, m, &cut);
    }
    return pass(a, error);
}

static enum status remove_file(struct backup_directory *d, const char *name, struct error *error)
{
    struct archiver *a = archiver_of(d);
    if (pass(a, error) != STATUS_OK) {
        return STATUS_IO;
    }
    moments_prune(&a->moments, name, a->options.keep_ms);
    return a->directory->remove(a->directory, name, error);
}

/* ---- following ------------------------------------------------------------------------------- */

static void fill_randomly(void *owner, uint8_t *out_bytes, size_t size)
{
    tool_fill_randomly(owner, out_bytes, size);
}

static void on_warning(void *owner, const char *text)
{
    world_trace(((struct tool *)owner)->world, "archiver warns: %s", text);
}

static void begin_process(struct archiver *a)
{
    struct backup_follow_options *o = &a->options;
    struct tool *t = &a->tool;
    o->every_ms = world_paced(t->world, prng_between(&t->prng, EVERY_MS_MIN, EVERY_MS_MAX));
    o->full_every_ms = 1;
    if (t->faults->is_on && prng_chance(&t->prng, 600)) {
        o->full_every_ms = o->every_ms * prng_between(&t->prng, 2, 6);
    }
    o->chunk_bytes = 2 * KIB << prng_below(&t->prng, 7);
    o->pulls_ahead = (uint32_t)prng_between(&t->prng, 1, 6);
    o->block_bytes = prng_between(&t->prng, 4, 64) * KIB;
    o->patience_ms = t->faults->is_on ? (uint32_t)world_paced(t->world, PATIENCE_MS) : 0;
    o->changed_bytes_max = a->is_unsettled && prng_chance(&t->prng, 300) ? 4 * KIB : 0;
    tool_begin_process(t, CALLS, STRUCK_PER_MILLE);
    a->process = backup_follower_create(&t->link, o);
}

static void end_process(struct archiver *a)
{
    if (a->process != NULL) {
        backup_follower_destroy(a->process);
        a->process = NULL;
        a->kills += tool_end_process(&a->tool);
    }
}

static void turn_history_on(struct tool *t)
{
    (void)tool_insist(t, bytes_of_text("CONFIG SET history-time 1h history-size 1gb\n"), 1);
}

static bool step(struct archiver *a)
{
    struct tool *t = &a->tool;
    if (a->process == NULL) {
        begin_process(a);
    }
    enum status s = backup_follower_step(a->process);
    world_trace(t->world, "archiver: %s", s == STATUS_OK ? "done" : t->link.error.text);
    if (tool_is_dead(t)) {
        end_process(a);
        tool_sleep(t, prng_below(&t->prng, GAP_US_MAX));
    } else if (s == STATUS_INVALID && a->is_unsettled) {
        end_process(a);
        turn_history_on(t);
    } else if (s != STATUS_OK && !backup_may_fail(t, s)) {
        world_fail(t->world, "backup --follow fails: %s", t->link.error.text);
    }
    return s == STATUS_OK;
}

static void run_churner(void *ctx)
{
    static const char *const settings[] = {
        "CONFIG SET history-time 0\n",
        "CONFIG SET history-time 1s\n",
        "CONFIG SET history-size 8kb history-value-bytes 1kb\n",
    };
    struct archiver *a = ctx;
    struct tool *t = &a->churner;
    while (!a->has_recovered && !tool_must_end(t)) {
        bool is_unsettling = a->is_unsettled && t->faults->is_on && prng_chance(&t->prng, 150);
        size_t i = prng_below(&t->prng, COUNT_OF(settings));
        if (is_unsettling) {
            (void)tool_ask(t, bytes_of_text(settings[i]), 1);
        }
        tally_add(&a->churned, t->world, churn(t));
        if (is_unsettling && i == 0) {
            turn_history_on(t);
        }
        tool_sleep(t, world_paced(t->world, prng_below(&t->prng, THINK_US_MAX)));
    }
}

static void run(void *ctx)
{
    struct archiver *a = ctx;
    struct tool *t = &a->tool;
    turn_history_on(t);
    while (t->faults->epoch == 0 && !tool_must_end(t)) {
        if (a->moments.last < MOMENTS_AMID_FAULTS) {
            (void)step(a);
        } else {
            tool_sleep(t, GAP_US_MAX);
        }
    }
    end_process(a);
    while ((!step(a) || a->moments.last < MOMENTS_MIN) && !tool_must_end(t)) {
    }
    end_process(a);
    a->has_recovered = true;
}

static void run_quietly(void *ctx)
{
    struct archiver *a = ctx;
    struct tool *t = &a->tool;
    if (prng_chance(&t->prng, 300)) {
        (void)tool_insist(t, bytes_of_text("FLUSHALL\nFUNCTION FLUSH\n"), 2);
    }
    (void)tool_insist(t, bytes_of_text("INCR quiet\n"), 1);
    for (unsigned i = 0; i < QUIET_CHURNS; i++) {
        (void)churn(t);
    }
    tool_sleep(t, EXPIRY_US);
    while (!step(a) && !tool_must_end(t)) {
    }
    end_process(a);
    backup_compare(&a->moments.at[a->moments.last].image, t, DATABASE_MARKS);
    for (unsigned i = 0; i < BACKUP_TOKENS && !tool_must_end(t); i++) {
        uint64_t token = backup_draw_token(t, i);
        a->backups->version_max = MAX(a->backups->version_max, token);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct archiver *archiver_create(struct backups *backups, const struct zk_history *znodes)
{
    struct archiver *a = mem_alloc_zero(sizeof *a);
    struct tool *t = &a->tool;
    a->backups = backups;
    a->znodes = znodes;
    tool_init(t, "archiver", a->backups->tool.faults, a->backups->tool.admin);
    tool_init(&a->churner, "churner", t->faults, t->admin);
    t->sent = on_sent;
    a->is_unsettled = prng_chance(&t->prng, 250);
    /* If all clocks jump beyond history-time, the history ends as it would after that time. */
    a->may_break = a->is_unsettled || t->faults->options.clocks == CLOCKS_ALL_AHEAD;
    a->directory = backup_memory_directory_create("archive");
    a->port = (struct backup_directory){
        .list = list_files,
        .open = open_file,
        .close = close_file,
        .create = create_file,
        .commit = commit_file,
        .discard = discard_file,
        .remove = remove_file,
        .name = a->directory->name,
    };
    a->options = (struct backup_follow_options){
        .directory = &a->port,
        .secret = bytes_of_text(prng_chance(&t->prng, 200) ? "the simulator's secret" : ""),
        .owner = t,
        .random = fill_randomly,
        .warn = on_warning,
        .has_cheap_key = true,
    };
    a->options.keep_ms = prng_chance(&t->prng, 500) ? prng_between(&t->prng, 1, 5000) : FOREVER_MS;
    moments_init(&a->moments, t->world, a->options.secret);
    return a;
}

void archiver_destroy(struct archiver *a)
{
    if (a != NULL) {
        tool_deinit(&a->tool);
        tool_deinit(&a->churner);
        moments_deinit(&a->moments);
        omap_deinit(&a->writings);
        backup_memory_directory_destroy(a->directory);
        mem_free(a);
    }
}

bool archiver_is_idle(const struct archiver *a)
{
    return a == NULL || (tool_is_idle(&a->tool) && tool_is_idle(&a->churner));
}

void archiver_start(struct archiver *a)
{
    tool_start(&a->tool, run, a);
    tool_start(&a->churner, run_churner, a);
}

void archiver_add_quietly(struct archiver *a)
{
    a->is_quiet = true;
    tool_start(&a->tool, run_quietly, a);
}
