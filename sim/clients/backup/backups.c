#include "sim/clients/backup/backups.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/protocol/resp_reply.h"
#include "program/backup/take.h"
#include "program/backup/versions.h"
#include "shard/snapshot/cuts.h"
#include "sim/checkers/expiry.h"
#include "sim/clients/connection.h"
#include "sim/clients/values.h"
#include "sim/machine/env_scrub.h"

#define GAP_US_MAX (800 * MS_US)
#define PATIENCE_MS 4000u /* amid faults */
#define CALLS 40u
#define STRUCK_PER_MILLE 300
#define RELAY_STEPS 14u
#define RELAY_CUTS 3u   /* Later attempts are left in peace. */
#define FILES_SPARED 2u /* for the time after healing */
#define COMPARED_KEYS 24u
#define SOON_MS 30000u        /* No comparison takes so long. */
#define SILENCE_PER_MILLE 80u /* These runs wait until the nodes give up by themselves. */
#define LOOK_US (100 * MS_US)
#define COMMAND_BYTES 64u

/* ---- files ----------------------------------------------------------------------------------- */

enum status saved_file_take(struct saved_file *file, struct tool *t)
{
    struct backup_writer_config config = {
        .sink = &file->memory.sink,
        .secret = file->secret,
        .block_bytes = prng_between(&t->prng, 4, 64) * KIB,
        .has_cheap_key = true,
    };
    struct backup_take_options options = {.patience_ms = t->faults->is_on ? PATIENCE_MS : 0};
    struct backup_reader *base = NULL;
    struct backup_memory versions;
    backup_memory_init(&versions, "versions");
    options.versions = &versions.source;
    options.may_be_partial = file->may_be_partial;
    options.chunk_bytes = KIB << prng_below(&t->prng, 7);
    options.pulls_ahead = (uint32_t)prng_below(&t->prng, 6);
    tool_fill_randomly(t, config.salt, sizeof config.salt);
    tool_fill_randomly(t, options.id, sizeof options.id);
    if (file->base != NULL) {
        enum status s =
            backup_reader_open(&file->base->memory.source, file->secret, &base, &t->link.error);
        if (s == STATUS_OK) {
            s = backup_versions_list(base, &versions.sink, &t->link.error);
        }
        ensure(s == STATUS_OK); /* It has been read before. */
        options.base = backup_reader_manifest(base);
    }
    struct backup_writer *writer = backup_writer_create(&config);
    tool_begin_process(t, CALLS, STRUCK_PER_MILLE);
    enum status status = backup_take(&t->link, writer, &options);
    if (tool_end_process(t) && status != STATUS_OK) {
        status = STATUS_IO;
    }
    world_trace(t->world, "backup: %s", status == STATUS_OK ? "done" : t->link.error.text);
    backup_writer_destroy(writer);
    backup_reader_close(base);
    backup_memory_deinit(&versions);
    return status;
}

bool backup_may_fail(const struct tool *t, enum status s)
{
    return s == STATUS_IO || s == STATUS_BUSY || s == STATUS_NOT_FOUND ||
           (s == STATUS_CORRUPT && tool_may_have_missed_rows(t));
}

struct backup_chain *saved_file_open(struct saved_file *file, struct tool *t)
{
    struct backup_source *sources[BACKUPS_MAX];
    struct backup_chain *chain = NULL;
    size_t count = 0;
    for (struct saved_file *f = file; f != NULL; f = f->base) {
        sources[count++] = &f->memory.source;
    }
    if (backup_chain_open(sources, count, file->secret, &chain, &t->link.error) != STATUS_OK) {
        world_fail(t->world, "a backup cannot be opened: %s", t->link.error.text);
    }
    return chain;
}

bool saved_file_read(struct saved_file *file, struct tool *t, struct image *out_image)
{
    struct backup_chain *chain = saved_file_open(file, t);
    if (chain != NULL && image_read(out_image, chain, &t->link.error) != STATUS_OK) {
        world_fail(t->world, "a backup cannot be read: %s", t->link.error.text);
    }
    backup_chain_close(chain);
    return !tool_must_end(t);
}

/* ---- asking a quiet cluster ------------------------------------------------------------------ */

bool backup_take_image(struct tool *t, struct image *out_image)
{
    struct saved_file file = {0};
    backup_memory_init(&file.memory, "new backup");
    if (saved_file_take(&file, t) != STATUS_OK) {
        world_fail(t->world, "a backup of a quiet cluster fails: %s", t->link.error.text);
    }
    bool is_read = !tool_must_end(t) && saved_file_read(&file, t, out_image);
    backup_memory_deinit(&file.memory);
    return is_read;
}

uint64_t backup_wall_ms(const struct tool *t)
{
    const struct sim_env *e = t->faults->network->machines[0];
    return SIM_WALL_START_MS + (uint64_t)e->options.wall_offset_ms + t->world->now_us / MS_US;
}

/* The keys go in batches, because the smallest buffers of a node hold no longer pipeline. */
static void compare_database(struct image *m, struct tool *t, uint8_t database, struct buf *reads)
{
    struct omap_item item;
    const struct omap_node *at = NULL;
    buf_printf(reads, "SELECT %u\nKEYS *\n", (unsigned)database);
    struct bytes told = tool_insist(t, buf_bytes(reads), 2);
    (void)asker_take(&told);
    if ((uint64_t)asker_take(&told).count != image_count(m, database)) {
        world_fail(t->world,
                   "cluster and backup have other keys in database %u",
                   (unsigned)database);
    }
    for (bool has_more = true; has_more && !tool_must_end(t);) {
        struct bytes names[COMPARED_KEYS];
        size_t keys = 0;
        buf_clear(reads, SIZE_MAX);
        buf_printf(reads, "SELECT %u\n", (unsigned)database);
        size_t head = reads->size;
        while (keys < COMPARED_KEYS && has_more) {
            has_more = omap_next(&m->objects, &at, &item);
            if (has_more && item.key.data[0] == database) {
                image_put_reads(m, item.key, image_hides_fields(m, item.key), reads);
                names[keys++] = bytes_from(item.key, 1);
            }
        }
        told = tool_insist(t, buf_bytes(reads), 1 + keys * IMAGE_KEY_READS);
        (void)asker_take(&told);
        struct bytes saved = image_run(m, database, bytes_from(buf_bytes(reads), head));
        for (size_t i = 0; i < keys * IMAGE_KEY_READS && !tool_must_end(t); i++) {
            struct bytes name = names[i / IMAGE_KEY_READS];
            struct bytes a;
            struct bytes b;
            if (!resp_reply_take(&told, &a) || !resp_reply_take(&saved, &b) || !bytes_equal(a, b)) {
                world_fail(t->world,
                           "cluster and backup differ in key %.*s of database %u",
                           (int)name.size,
                           (const char *)name.data,
                           (unsigned)database);
            }
        }
    }
}

/* A key that expired amid a comparison would be in the image, and not in the cluster. */
static void await_expiries(const struct image *m, struct tool *t)
{
    uint64_t now_ms = backup_wall_ms(t);
    uint64_t until_ms = now_ms;
    omap_each(item, &m->objects) {
        struct object object;
        if (object_of_row(item.value, &object) == STATUS_OK &&
            object_due_ms(&object) < now_ms + SOON_MS) {
            until_ms = MAX(until_ms, object_due_ms(&object) + EXPIRY_ERROR_MS);
        }
    }
    tool_sleep(t, (until_ms - now_ms) * MS_US);
}

void backup_compare(struct image *m, struct tool *t, uint8_t ignored)
{
    struct buf reads;
    buf_init(&reads, SIZE_MAX / 2);
    await_expiries(m, t);
    /* What had expired by the time of a backup stays expired where the clocks are behind. */
    m->now_ms = MAX(backup_wall_ms(t), m->cut_ms);
    for (uint8_t database = 0; database < LIMIT_DATABASES && !tool_must_end(t); database++) {
        buf_clear(&reads, SIZE_MAX);
        if (database != ignored) {
            compare_database(m, t, database, &reads);
        }
    }
    buf_deinit(&reads);
    tool_hang_up(t);
}

uint64_t backup_draw_token(struct tool *t, unsigned number)
{
    char command[COMMAND_BYTES];
    int64_t token = 0;
    (void)snprintf(command, sizeof command, "LOCK.ACQUIRE %u:token me TTL 100 WAIT 9000\n", number);
    struct bytes reply = tool_insist(t, bytes_of_text(command), 1);
    while (reply.size > 0 && !bytes_to_i64(asker_take(&reply).text, &token)) {
    }
    if (token == 0) {
        world_fail(t->world, "a free lock is not granted");
    }
    return (uint64_t)token;
}

/* ---- judging --------------------------------------------------------------------------------- */

/* The operations on a key must be in the order of their calls, so the reads are added now. */
struct backup_start backups_note_start(struct backups *b)
{
    struct workload *w = b->deals->workload;
    struct backup_start s = {
        .us = w->world->now_us,
        .faults = faults_count(w->world),
        .objects = objects_known(b->objects),
        .steps = b->relay.done,
    };
    struct linear_operation read = {.session = w->session_next++,
                                    .kind = LINEAR_GET,
                                    .call_us = s.us};
    for (unsigned i = 0; i < w->options.keys; i++) {
        s.reads[i] = history_key_add(&w->history.keys[i], &read);
        w->history.keys[i].is_void[s.reads[i]] = true;
    }
    return s;
}

static struct linear_value value_of(struct workload *w, struct bytes reply)
{
    struct resp_value v = asker_take(&reply);
    struct linear_value value = {.type = LINEAR_ABSENT};
    if (!resp_value_is_null(&v) && !value_parse(v.text, &value)) {
        world_fail(w->world, "a backup has a value that nobody has set");
    }
    return value;
}

static void judge_keys(struct workload *w, struct image *m, const struct backup_start *s)
{
    for (unsigned i = 0; i < w->options.keys; i++) {
        struct history_key *key = &w->history.keys[i];
        key->operations[s->reads[i]].value = value_of(w, image_ask(m, "GET %s", key->name));
        key->operations[s->reads[i]].return_us = w->world->now_us;
        key->is_void[s->reads[i]] = false;
    }
    for (unsigned pair = 0; pair < w->order.pair_count; pair++) {
        struct order_sight sight = {.pair = pair};
        sight.flag = value_of(w, image_ask(m, "GET flag:%u", pair)).number;
        sight.data = value_of(w, image_ask(m, "GET data:%u", pair)).number;
        order_saw(&w->order, sight);
    }
}

unsigned backups_judge(struct backups *b, struct image *m, const struct backup_start *s)
{
    unsigned steps = relay_judge(&b->relay, m, s->steps);
    judge_keys(b->deals->workload, m, s);
    deals_judge_backup(b->deals, m, s->us);
    objects_judge_backup(b->objects, m, &s->objects);
    series_judge_backup(b->series, m, s->us);
    b->version_max = MAX(b->version_max, m->version_max);
    return steps;
}

/* ---- taking ---------------------------------------------------------------------------------- */

/* The relay runs around each cut, and some faults are aimed at it. */
static void on_sent(struct tool *t, const struct bytes *args, size_t arg_count)
{
    struct backups *b = container_of(t, struct backups, tool);
    if (bytes_equal_text(args[1], "CUT")) {
        b->files[b->count].groups = t->faults->watch->slots.group_count;
        if (prng_chance(&t->prng, 100)) {
            tool_strike(t);
        }
    } else if (arg_count == 4 && bytes_equal_text(args[2], "BEGIN")) {
        if (b->cuts++ == 0) {
            buf_printf(&b->ends,
                       "DOUGONG BACKUP END %.*s\n",
                       (int)args[3].size,
                       (const char *)args[3].data);
            b->end_count++;
        }
        if (b->cuts <= RELAY_CUTS && !b->has_recovered) {
            relay_go(&b->relay, RELAY_STEPS);
        }
    }
}

static void pick_file(struct backups *b, struct saved_file *file)
{
    struct prng *p = &b->tool.prng;
    *file = (struct saved_file){
        .secret = bytes_of_text(prng_chance(p, 200) ? "the simulator's secret" : "")};
    backup_memory_init(&file->memory, "backup");
    if (b->count > 0 && prng_chance(p, 700)) {
        file->base = &b->files[prng_chance(p, 700) ? b->count - 1 : prng_below(p, b->count)];
        file->secret = file->base->secret;
    }
}

static bool take_one(struct backups *b, bool is_quiet)
{
    struct saved_file *file = &b->files[b->count];
    struct backup_start start = backups_note_start(b);
    struct tool *t = &b->tool;
    struct image image;
    pick_file(b, file);
    b->cuts = 0;
    enum status s = saved_file_take(file, t);
    if (s != STATUS_OK) {
        if (is_quiet || !backup_may_fail(t, s)) {
            world_fail(t->world, "a backup fails: %s", t->link.error.text);
        }
        backup_memory_deinit(&file->memory);
        return false;
    }
    b->count++;
    image_init(&image);
    if (saved_file_read(file, t, &image)) {
        file->steps = backups_judge(b, &image, &start);
        b->has_survived |= faults_count(b->tool.world) > start.faults;
        b->has_crossed |= file->base != NULL && file->base->groups < file->groups;
        if (is_quiet) {
            backup_compare(&image, t, DATABASE_MARKS);
        }
    }
    image_deinit(&image);
    return true;
}

static void run(void *ctx)
{
    struct backups *b = ctx;
    while (!b->has_recovered && !tool_must_end(&b->tool)) {
        tool_sleep(&b->tool, prng_between(&b->tool.prng, 1, GAP_US_MAX));
        bool is_healed = b->tool.faults->epoch > 0;
        if (is_healed || b->count < BACKUPS_MAX - FILES_SPARED) {
            b->has_recovered = take_one(b, false) && is_healed;
        }
    }
}

static void expect_thaw(struct tool *t, uint64_t patience_us)
{
    const struct sim_network *n = t->faults->network;
    uint64_t until_us = t->world->now_us + patience_us;
    for (unsigned i = 0; i < n->machine_count; i++) {
        const struct sim_env *e = n->machines[i];
        while (sim_env_has_frozen_rows(e) && !tool_must_end(t)) {
            if (t->world->now_us > until_us) {
                world_fail(t->world, "%s keeps rows frozen", e->name);
            }
            tool_sleep(t, LOOK_US);
        }
    }
}

/* Clocks that are behind can agree only about keys that do not expire near the last backup. */
static void await_last_expiries(struct tool *t)
{
    struct image image;
    image_init(&image);
    if (backup_take_image(t, &image)) {
        await_expiries(&image, t);
    }
    image_deinit(&image);
}

static void run_last(void *ctx)
{
    struct backups *b = ctx;
    struct tool *t = &b->tool;
    bool is_silent = prng_chance(&t->prng, SILENCE_PER_MILLE);
    if (is_silent) {
        (void)tool_insist(t, bytes_of_text("DOUGONG BACKUP BEGIN 2\nDOUGONG CUT 2\n"), 2);
    } else {
        (void)tool_insist(t, buf_bytes(&b->ends), b->end_count);
    }
    expect_thaw(t, is_silent ? (uint64_t)CUTS_SILENCE_MS * MS_US + SECOND_US : SECOND_US);
    t->sent = NULL;
    await_last_expiries(t);
    t->sent = on_sent;
    (void)take_one(b, true);
    expect_thaw(t, SECOND_US);
    for (unsigned i = 0; i < BACKUP_TOKENS; i++) {
        uint64_t token = backup_draw_token(t, i);
        b->version_max = MAX(b->version_max, token);
    }
    tool_sleep(t, SECOND_US); /* The leases end. */
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void backups_init(struct backups *b,
                  struct deals *deals,
                  struct objects *objects,
                  struct faults *faults,
                  const struct admin *admin)
{
    *b = (struct backups){.deals = deals, .objects = objects};
    tool_init(&b->tool, "backup", faults, admin);
    tool_init(&b->relay.tool, "relay", faults, admin);
    buf_init(&b->ends, SIZE_MAX / 2);
    b->tool.sent = on_sent;
    b->relay.has_users = deals->workload->options.has_users;
}

void backups_deinit(struct backups *b)
{
    tool_deinit(&b->tool);
    tool_deinit(&b->relay.tool);
    buf_deinit(&b->ends);
    for (unsigned i = 0; i < b->count; i++) {
        backup_memory_deinit(&b->files[i].memory);
    }
}

void backups_start(struct backups *b)
{
    tool_start(&b->tool, run, b);
}

void backups_finish(struct backups *b)
{
    tool_start(&b->tool, run_last, b);
}

bool backups_are_idle(const struct backups *b)
{
    return tool_is_idle(&b->tool) && tool_is_idle(&b->relay.tool);
}
