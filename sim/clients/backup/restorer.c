#include "sim/clients/backup/restorer.h"

#include <inttypes.h>

#include "program/backup/flush.h"
#include "program/backup/restore.h"
#include "sim/clients/connection.h"
#include "sim/clients/values.h"

/* No client of the old cluster uses this database. */
#define OUTSIDER_DATABASE 13u
#define OUTSIDER_SELECT "SELECT 13\n"
#define THINK_US_MAX (60 * MS_US)
#define GAP_US_MAX (300 * MS_US)
#define PATIENCE_MS 4000u
#define LOCK_DELAY_MS_MAX 500u
#define CALLS 70u
#define STRUCK_PER_MILLE 750

/* ---- the outsider ---------------------------------------------------------------------------- */

/* Returns the replies, or nothing unless they were all good. */
static struct bytes intrude(struct restorer *r, struct bytes commands, size_t count)
{
    struct tool *t = &r->outsider;
    enum restorer_phase before = r->phase;
    unsigned loads = r->loads;
    struct bytes replies = tool_ask(t, commands, count);
    bool was_closed = before == RESTORER_CLOSED && r->phase == before && r->loads == loads;
    if (tool_is_served(replies)) {
        bool is_awaited = t->faults->network->machines[0]->options.awaits_restore;
        if ((was_closed && r->aborts == 0) ||
            ((is_awaited || r->is_held) && r->phase < RESTORER_ENDING)) {
            world_fail(t->world, "a client is served while the cluster loads");
        }
        return replies;
    }
    if (tool_has_code(replies, "LOADING")) {
        r->has_refused = true;
    }
    return bytes_of_text("");
}

static void try_write(struct restorer *r)
{
    static const struct {
        const char *commands;
        size_t count;
    } writes[] = {
        {OUTSIDER_SELECT "SET a 1\n", 2},
        {OUTSIDER_SELECT "SET b 1\n", 2},
        {OUTSIDER_SELECT "MSET a 1 b 1 c 1\n", 2},
        {OUTSIDER_SELECT "SET a 1\nSET b 1\nSET d 1\nSET c 1\n", 5},
        {OUTSIDER_SELECT "MULTI\nSET c 1\nCOPY c d\nEXEC\n", 5},
        {OUTSIDER_SELECT "EVAL \"return redis.call('SET', KEYS[1], 1)\" 1 d\n", 2},
    };
    size_t i = prng_below(&r->outsider.prng, COUNT_OF(writes));
    bool is_done = intrude(r, bytes_of_text(writes[i].commands), writes[i].count).size > 0;
    if (is_done && r->is_racing && r->phase <= RESTORER_CLOSED) {
        r->has_written = true;
    }
}

/* Picks a key of database 0 that has no expiry. */
static bool pick_name(struct restorer *r, struct bytes *out_name)
{
    struct omap_item item;
    struct object object;
    uint64_t seen = 0;
    for (const struct omap_node *at = NULL; omap_next(&r->image.objects, &at, &item);) {
        if (item.key.data[0] == 0 && object_of_row(item.value, &object) == STATUS_OK &&
            object_due_ms(&object) == 0 && prng_below(&r->outsider.prng, ++seen) == 0) {
            *out_name = bytes_of(item.key.data + 1, item.key.size - 1);
        }
    }
    return seen > 0;
}

/* Two keys are mostly in two groups, which open one after the other. */
static void try_read(struct restorer *r, struct buf *read)
{
    static const char head[] = "SELECT 0\n";
    bool is_pair = prng_chance(&r->outsider.prng, 500);
    bool may_be_empty = r->phase == RESTORER_EMPTY;
    unsigned loads = r->loads;
    struct bytes name = bytes_of_text("none");
    buf_printf(read, "%s%s", head, is_pair ? "EXISTS" : "DUMP");
    for (unsigned i = 0; i < (is_pair ? 2 : 1); i++) {
        (void)pick_name(r, &name);
        buf_printf(read, " %.*s", (int)name.size, (const char *)name.data);
    }
    buf_append_text(read, "\n");
    struct bytes told = intrude(r, buf_bytes(read), 2);
    (void)asker_take(&told);
    buf_drop_front(read, strlen(head));
    may_be_empty = may_be_empty || r->phase == RESTORER_EMPTY || r->loads != loads || r->aborts > 0;
    bool is_empty = bytes_equal_text(told, is_pair ? ":0\r\n" : "$-1\r\n");
    bool is_whole = bytes_equal(told, image_run(&r->image, 0, buf_bytes(read)));
    if (told.size > 0 && !(is_empty && may_be_empty) &&
        !(is_whole && r->phase >= RESTORER_ENDING)) {
        world_fail(r->outsider.world, "a client sees a part of a backup");
    }
}

static void run_outsider(void *ctx)
{
    static const char *const looks[] = {"DBSIZE\n",
                                        "KEYS *\n",
                                        "SCAN 0\n",
                                        "RANDOMKEY\n",
                                        "WATCH a\n"};
    struct restorer *r = ctx;
    struct tool *t = &r->outsider;
    struct buf read;
    buf_init(&read, KIB);
    while (r->phase != RESTORER_OPEN && !tool_must_end(t)) {
        tool_sleep(t, prng_below(&t->prng, THINK_US_MAX));
        buf_clear(&read, SIZE_MAX);
        if ((r->is_racing || r->phase == RESTORER_CLOSED) && prng_chance(&t->prng, 400)) {
            try_write(r);
        } else if (prng_chance(&t->prng, 700)) {
            try_read(r, &read);
        } else {
            size_t i = prng_below(&t->prng, COUNT_OF(looks));
            (void)intrude(r, bytes_of_text(looks[i]), 1);
            tool_hang_up(t);
        }
    }
    buf_deinit(&read);
}

/* ---- restoring ------------------------------------------------------------------------------- */

static void on_sent(struct tool *t, const struct bytes *args, size_t arg_count)
{
    struct restorer *r = container_of(t, struct restorer, tool);
    bool is_load = arg_count > 3 && bytes_equal_text(args[1], "LOAD");
    r->awaits_begin = is_load && bytes_equal_text(args[2], "BEGIN");
    r->awaits_abort = is_load && bytes_equal_text(args[2], "ABORT");
    if (r->awaits_begin && r->begins++ == 0) {
        r->is_racing = prng_chance(&t->prng, 300);
    } else if (r->awaits_abort) {
        r->phase = RESTORER_EMPTY;
        r->aborts++;
        r->is_held = false;
    } else if (is_load && bytes_equal_text(args[2], "FLUSH")) {
        r->is_held = bytes_equal_text(args[arg_count - 1], "HOLD");
    } else if (is_load && bytes_equal_text(args[2], "END")) {
        r->phase = RESTORER_ENDING;
    }
    if (is_load && prng_chance(&t->prng, 250)) {
        tool_strike(t);
    }
}

static void on_received(struct tool *t, struct bytes reply)
{
    struct restorer *r = container_of(t, struct restorer, tool);
    if (r->awaits_abort && tool_is_served(reply)) {
        r->aborts--;
    } else if (r->awaits_begin && tool_is_served(reply) && r->phase == RESTORER_EMPTY) {
        r->phase = RESTORER_CLOSED;
        r->loads++;
        if (r->must_resume || (r->must_abort && !r->has_aborted)) {
            tool_kill(t);
        }
        r->is_racing = false;
        if (r->has_written) {
            world_fail(t->world, "a load begins in a cluster that is not empty");
        }
    }
}

/* A refused restore must leave the cluster open, and with the key that was in its way. */
static void clear_the_way(struct restorer *r)
{
    struct tool *t = &r->tool;
    r->is_racing = false;
    if (r->has_written) {
        struct bytes told = tool_insist(t, bytes_of_text(OUTSIDER_SELECT "DBSIZE\n"), 2);
        if (bytes_equal_text(told, "+OK\r\n:0\r\n")) {
            world_fail(t->world, "a refused restore has deleted a client's key");
        }
    }
    r->has_written = false;
    (void)tool_ask(t, bytes_of_text(OUTSIDER_SELECT "FLUSHDB\n"), 2);
}

static void ignore_note(const char *line)
{
    (void)line;
}

/* Leaves keys in several groups, and has a flush delete them. */
static void rehearse(struct restorer *r)
{
    struct tool *t = &r->tool;
    struct flush_options options = {"", ignore_note, PATIENCE_MS, prng_chance(&t->prng, 500)};
    bool is_written =
        tool_is_served(tool_ask(t, bytes_of_text(OUTSIDER_SELECT "MSET a 1 b 1 c 1 d 1\n"), 2));
    (void)tool_ask(t, bytes_of_text("LOCK.ACQUIRE rehearsed me TTL 1000 DELAY 500\n"), 1);
    enum status s = STATUS_IO;
    while (s != STATUS_OK && s != STATUS_UNSUPPORTED && !tool_must_end(t)) {
        tool_sleep(t, prng_below(&t->prng, GAP_US_MAX));
        s = backup_flush(&t->link, &options);
    }
    r->is_held = r->is_held && s == STATUS_OK;
    if (s == STATUS_OK && is_written && !r->is_held) {
        struct bytes told = tool_insist(t, bytes_of_text(OUTSIDER_SELECT "DBSIZE\n"), 2);
        if (tool_is_served(told) && !bytes_equal_text(told, "+OK\r\n:0\r\n")) {
            world_fail(t->world, "a flush has left keys");
        }
    }
}

static bool wants_abort(struct restorer *r)
{
    return (r->must_abort && !r->has_aborted) ||
           (r->tool.faults->is_on && prng_chance(&r->tool.prng, 300));
}

static enum status restore_once(struct restorer *r, const struct restore_options *options)
{
    struct tool *t = &r->tool;
    struct restore_result result = {0};
    struct backup_chain *chain = saved_file_open(r->file, t);
    bool was_closed = r->phase == RESTORER_CLOSED;
    tool_begin_process(t, CALLS, STRUCK_PER_MILLE);
    enum status s = chain != NULL ? backup_restore(&t->link, chain, options, &result) : STATUS_IO;
    if (tool_end_process(t) && s != STATUS_OK) {
        s = STATUS_IO;
    }
    world_trace(t->world, "restore: %s", s == STATUS_OK ? "done" : t->link.error.text);
    r->has_resumed = s == STATUS_OK && was_closed;
    backup_chain_close(chain);
    return s;
}

static void run(void *ctx)
{
    struct restorer *r = ctx;
    struct tool *t = &r->tool;
    struct restore_options options = {
        .token_floor = r->is_clock_behind ? r->old->version_max : 0,
        .lock_delay_ms = prng_below(&t->prng, LOCK_DELAY_MS_MAX),
        .patience_ms = PATIENCE_MS,
        .keeps_settings = r->keeps_settings,
    };
    if (prng_chance(&t->prng, 300)) {
        rehearse(r);
    }
    if (saved_file_read(r->file, t, &r->image)) {
        tool_start(&r->outsider, run_outsider, r);
    }
    while (r->phase != RESTORER_OPEN && !tool_must_end(t)) {
        tool_sleep(t, prng_below(&t->prng, GAP_US_MAX));
        options.batch_bytes = KIB << prng_below(&t->prng, 6);
        enum status s = restore_once(r, &options);
        /* The outsider's write may come between the end and a process that has not seen it. */
        if (s == STATUS_OK || (s == STATUS_EXISTS && r->phase == RESTORER_ENDING &&
                               strstr(t->link.error.text, "completely") != NULL)) {
            r->phase = RESTORER_OPEN;
        } else if (s == STATUS_EXISTS && r->is_held && r->phase == RESTORER_EMPTY) {
            world_fail(t->world, "a flushed cluster is refused: %s", t->link.error.text);
        } else if (s == STATUS_EXISTS) {
            clear_the_way(r);
        } else if (s != STATUS_IO && s != STATUS_BUSY && r->aborts == 0 &&
                   r->phase != RESTORER_ENDING) {
            world_fail(t->world, "a restore fails: %s", t->link.error.text);
        } else if (r->phase == RESTORER_CLOSED && wants_abort(r)) {
            bool awaits = false;
            r->has_aborted |= backup_restore_abort(&t->link, &options, &awaits) == STATUS_OK;
        }
    }
}

/* ---- comparing ------------------------------------------------------------------------------- */

static void expect_higher(struct restorer *r, const char *what, uint64_t number)
{
    if (number <= r->old->version_max) {
        world_fail(r->tool.world,
                   "the new cluster has %s %" PRIu64 ", and the old one has had %" PRIu64,
                   what,
                   number,
                   r->old->version_max);
    }
}

/* Only a backup shows all versions, marks, scripts and hashes of passwords. */
static void compare_new_backup(struct restorer *r)
{
    struct tool *t = &r->tool;
    struct image image;
    image_init(&image);
    image.now_ms = r->image.now_ms;
    /* Ephemeral znodes end with a restore, which changes their parents. */
    if (backup_take_image(t, &image) &&
        !image_is_equal(&r->image,
                        &image,
                        1u << OUTSIDER_DATABASE | 1u << DATABASE_ZNODES,
                        &t->link.error)) {
        world_fail(t->world, "a restore has changed %s", t->link.error.text);
    }
    if (!zk_image_has_lasting(&image, r->tree, zk_image_zxid(&r->image))) {
        world_fail(t->world, "a restore has changed the tree of znodes");
    }
    expect_higher(r, "version", image.version_min);
    image_deinit(&image);
}

static void run_last(void *ctx)
{
    struct restorer *r = ctx;
    tool_await_restarts(&r->tool);
    /* This is a flush from before the restore that arrives late. */
    (void)tool_ask(&r->tool, bytes_of_text("DOUGONG LOAD FLUSH 0\n"), 1);
    backup_compare(&r->image, &r->tool, OUTSIDER_DATABASE);
    series_compare(r->old->series, &r->tool, &r->image);
    compare_new_backup(r);
    relay_try(&r->old->relay, &r->tool, r->file->steps);
    for (unsigned i = 0; i < BACKUP_TOKENS; i++) {
        expect_higher(r, "token", backup_draw_token(&r->tool, i));
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void restorer_init(struct restorer *r, struct faults *faults, const struct admin *admin)
{
    *r = (struct restorer){0};
    image_init(&r->image);
    tool_init(&r->tool, "restore", faults, admin);
    tool_init(&r->outsider, "stranger", faults, admin);
    r->tool.sent = on_sent;
    r->tool.received = on_received;
}

void restorer_deinit(struct restorer *r)
{
    tool_deinit(&r->tool);
    tool_deinit(&r->outsider);
    image_deinit(&r->image);
}

/* Only the last backup has no key that expires soon, about which the clocks would disagree. */
void restorer_start(struct restorer *r, struct backups *old, bool is_clock_behind)
{
    r->old = old;
    r->is_clock_behind = is_clock_behind;
    r->file = &old->files[is_clock_behind ? old->count - 1 : prng_below(&r->tool.prng, old->count)];
    tool_start(&r->tool, run, r);
}

void restorer_finish(struct restorer *r)
{
    tool_start(&r->tool, run_last, r);
}

bool restorer_is_idle(const struct restorer *r)
{
    return tool_is_idle(&r->tool) && tool_is_idle(&r->outsider);
}
