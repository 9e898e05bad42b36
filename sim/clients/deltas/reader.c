/* A reader of a standby asks for keys that the next delta changes, most often while that commits.
 */
#include <stdio.h>

#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "model/data/slot.h"
#include "node/node_loading.h"
#include "sim/clients/connection.h"
#include "sim/clients/deltas/replayer.h"

#define READS_MAX 4u
#define TICK_US_MAX (10 * MS_US)
#define TICKS_MAX 80u
#define HURRIED_READS_MAX 60u
#define STRIKES_PER_MILLE 15
#define SKEW_MS 5000u
#define COMMAND_BYTES 128u
#define IS_APPLYING "TRYAGAIN the standby is applying a delta"
#define COUNT_KEYS "DBSIZE\n"
#define LIST_KEYS "KEYS *\n"
#define SCRIPT "local r = {} for i, k in ipairs(KEYS) do r[i] = redis.call('DUMP', k) end return r"

enum form {
    FORM_PIPELINE, /* Only here may each read find a later moment than the one before. */
    FORM_MULTI,
    FORM_SCRIPT,
    FORM_COUNT,
};

struct batch {
    struct replayer *replayer;
    struct prng *prng;
    enum form form;
    uint8_t database; /* LIMIT_DATABASES until the first key is picked */
    unsigned count;
    unsigned base; /* Its keys differ between this moment and the next. */
    struct bytes keys[READS_MAX];
    struct buf reads[READS_MAX];
    bool is_of_all[READS_MAX]; /* The read names all keys, and not only its own. */
    struct bytes replies[READS_MAX];
    unsigned held[READS_MAX]; /* When it was sent, the key's group held reads for this moment. */
    uint64_t early_ms;        /* No clock showed less when it was sent. */
};

/* ---- looking at the groups ------------------------------------------------------------------- */

/* Returns the latest moment for which a leader of the key, or with NULL any leader, holds. */
static unsigned held_moment(const struct replayer *r, const struct bytes *key)
{
    const struct sim_network *network = r->admin.faults->network;
    uint16_t slot = key != NULL ? slot_of_key(*key) : 0;
    unsigned latest = 0;
    for (unsigned i = 0; i < network->machine_count; i++) {
        const struct sim_env *e = network->machines[i];
        bool is_up = sim_env_is_running(e) && e->number > 0;
        for (uint32_t g = 1; is_up && g < node_group_count(e->node); g++) {
            struct slot_range slots;
            const struct loading_state *load = node_led_loading(e->node, g, &slots);
            if (load != NULL && load->order.delta.stage >= DELTA_HOLDING &&
                (key == NULL || (slot >= slots.first && slot < slots.end))) {
                /* The name of a moment begins with its id. */
                unsigned moment = moments_find(&r->old->moments, load->order.delta.moment.name);
                latest = MAX(latest, moment);
            }
        }
    }
    return latest;
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* Images share the rows that a delta has left alone. */
static struct bytes pick_key(struct batch *b)
{
    const struct replayer *r = b->replayer;
    const struct moments *m = &r->old->moments;
    unsigned now = b->base;
    const struct omap *sides[] = {&m->at[now].image.objects,
                                  &m->at[MIN(now + 1, m->last)].image.objects};
    bool takes_any = now == m->last || prng_chance(b->prng, 100);
    struct bytes name = {0};
    struct omap_item other;
    uint64_t seen = 0;
    for (unsigned side = 0; side < 2; side++) {
        omap_each(item, sides[side]) {
            uint8_t database = item.key.data[0];
            if ((b->database < LIMIT_DATABASES ? database == b->database
                                               : database < b->database) &&
                (takes_any || !omap_get(sides[1 - side], item.key, &other) ||
                 other.value != item.value) &&
                prng_below(b->prng, ++seen) == 0) {
                name = item.key;
            }
        }
    }
    b->database = name.size > 0 ? name.data[0] : b->database % LIMIT_DATABASES;
    return name.size > 0 ? bytes_from(name, 1) : bytes_of_text("none");
}

static void put_keys(const struct bytes *keys, unsigned count, struct buf *out)
{
    for (unsigned i = 0; i < count; i++) {
        resp_write_bulk(out, keys[i]);
    }
}

static void pick_reads(struct batch *b)
{
    const struct replayer *r = b->replayer;
    /* Only the keys of the last delta can show that a read has gone back. */
    b->base = r->reached - (r->reached > 0 && prng_chance(b->prng, 500) ? 1 : 0);
    b->base = MAX(r->is_committing ? r->reached_before : b->base, r->first);
    for (unsigned i = 0; i < READS_MAX; i++) {
        b->keys[i] = pick_key(b);
    }
    /* A transaction may take longer than the delta, and its reader then sees nothing of that. */
    bool is_quick = r->is_committing && prng_chance(b->prng, 500);
    b->form = is_quick ? FORM_PIPELINE : (enum form)prng_below(b->prng, FORM_COUNT);
    b->count = (unsigned)prng_between(b->prng, 1, READS_MAX);
    for (unsigned i = 0; i < b->count; i++) {
        bool is_dump = is_quick || b->form == FORM_SCRIPT || prng_chance(b->prng, 400);
        const char *of_all = prng_chance(b->prng, 700) ? "MGET" : "EXISTS";
        b->is_of_all[i] = !is_dump;
        b->held[i] = held_moment(r, &b->keys[i]);
        b->reads[i] = buf_empty(BUF_UNBOUNDED);
        if (!is_dump && prng_chance(b->prng, 200)) {
            buf_append_text(&b->reads[i], prng_chance(b->prng, 500) ? COUNT_KEYS : LIST_KEYS);
            continue;
        }
        resp_write_array(&b->reads[i], is_dump ? 2 : 1 + READS_MAX);
        resp_write_bulk_text(&b->reads[i], is_dump ? "DUMP" : of_all);
        put_keys(is_dump ? &b->keys[i] : b->keys, is_dump ? 1 : READS_MAX, &b->reads[i]);
    }
}

/* Returns the number of the commands. */
static size_t put_batch(const struct batch *b, struct buf *out)
{
    buf_printf(out, "SELECT %u\n%s", b->database, b->form == FORM_MULTI ? "MULTI\n" : "");
    if (b->form == FORM_SCRIPT) {
        char digit = (char)('0' + b->count);
        resp_write_array(out, 3 + b->count);
        resp_write_bulk_text(out, prng_chance(b->prng, 500) ? "EVAL" : "EVAL_RO");
        resp_write_bulk_text(out, SCRIPT);
        resp_write_bulk(out, bytes_of(&digit, 1));
        put_keys(b->keys, b->count, out);
        return 2;
    }
    for (unsigned i = 0; i < b->count; i++) {
        buf_append_bytes(out, buf_bytes(&b->reads[i]));
    }
    buf_append_text(out, b->form == FORM_MULTI ? "EXEC\n" : "");
    return b->count + (b->form == FORM_MULTI ? 3 : 1);
}

/* ---- judging --------------------------------------------------------------------------------- */

/* A standby counts expired keys, but does not list them. Its promotion may delete any key. */
static bool explains_count(const struct batch *b, const struct image *m, struct bytes reply)
{
    struct resp_value v;
    int64_t all = 0;
    int64_t lasting = 0;
    omap_each(item, &m->objects) {
        struct object object;
        if (item.key.data[0] == b->database && object_of_row(item.value, &object) == STATUS_OK) {
            all++;
            lasting += object_due_ms(&object) == 0 ? 1 : 0;
        }
    }
    if (b->replayer->may_be_open || resp_value_read(&reply, &v) != STATUS_OK) {
        return b->replayer->may_be_open;
    }
    return v.type == RESP_TYPE_ARRAY ? v.count >= lasting && v.count <= all : v.integer == all;
}

/* Any reply will do if the clocks may disagree about an expiry, or fields may have been purged. */
static bool explains(const struct batch *b, struct image *m, unsigned read)
{
    struct bytes command = buf_bytes(&b->reads[read]);
    if (bytes_equal_text(command, COUNT_KEYS) || bytes_equal_text(command, LIST_KEYS)) {
        return explains_count(b, m, b->replies[read]);
    }
    m->now_ms = b->early_ms;
    struct blob *early = blob_copy(image_run(m, b->database, command));
    m->now_ms = replayer_late_ms(b->replayer, m);
    bool is_explained = bytes_equal(blob_bytes(early), b->replies[read]) ||
                        !bytes_equal(blob_bytes(early), image_run(m, b->database, command));
    struct buf name = buf_empty(BUF_UNBOUNDED);
    is_explained |= b->replayer->may_be_open &&
                    image_hides_fields(m, key_name(&name, b->database, b->keys[read]));
    buf_deinit(&name);
    blob_unref(early);
    return is_explained;
}

/* Returns the earliest moment at which the reads can have ended, if none was before `at`. */
static unsigned find_moment(const struct batch *b, unsigned at)
{
    struct replayer *r = b->replayer;
    for (unsigned read = 0; read < b->count && at <= r->copied;) {
        if (explains(b, &r->old->moments.at[at].image, read)) {
            read++;
        } else {
            at = MAX(at + 1, r->first);
            read = b->form == FORM_PIPELINE ? read : 0;
        }
    }
    return at;
}

/*
 * A hold binds only the keys of its group. If the delta leaves the held key alone, the others may
 * have been read before their groups held, and no second round is due (TXN-14).
 */
static bool fits_hold(const struct batch *b, unsigned at, unsigned read)
{
    if (at >= b->held[read] || !b->is_of_all[read]) {
        return at >= b->held[read];
    }
    struct image *before = &b->replayer->old->moments.at[at].image;
    struct image *after = &b->replayer->old->moments.at[b->held[read]].image;
    struct buf dump = buf_empty(BUF_UNBOUNDED);
    resp_write_array(&dump, 2);
    resp_write_bulk_text(&dump, "DUMP");
    resp_write_bulk(&dump, b->keys[read]);
    before->now_ms = after->now_ms = b->early_ms;
    struct blob *was = blob_copy(image_run(before, b->database, buf_bytes(&dump)));
    bool is_same = bytes_equal(blob_bytes(was), image_run(after, b->database, buf_bytes(&dump)));
    blob_unref(was);
    buf_deinit(&dump);
    return is_same;
}

/*
 * Other groups may show the new moment as soon as one holds (STANDBY-3). They all apply within a
 * round, so two replies alone would hardly ever prove that a read has gone back.
 */
static void check_holds(const struct batch *b, unsigned reached)
{
    struct replayer *r = b->replayer;
    for (unsigned i = 0; i < b->count; i++) {
        unsigned at = MIN(reached, b->held[i]);
        while (b->held[i] > 0 && at <= r->copied &&
               !(fits_hold(b, at, i) && explains(b, &r->old->moments.at[at].image, i))) {
            at++;
        }
        if (at > r->copied) {
            world_fail(r->admin.world, "a read passes the hold for moment %u", b->held[i]);
        }
    }
}

static void judge(struct batch *b, struct bytes replies, size_t commands, unsigned reached)
{
    struct replayer *r = b->replayer;
    struct world *world = r->admin.world;
    for (size_t i = 0; i < (b->form == FORM_PIPELINE ? 1 : commands); i++) {
        (void)asker_take(&replies);
    }
    for (unsigned i = 0; i < b->count; i++) {
        if (!resp_reply_take(&replies, &b->replies[i])) {
            world_fail(world, "a read of a standby has too few replies");
        }
    }
    unsigned found = find_moment(b, reached);
    if (found > r->copied) {
        bool is_stale = find_moment(b, 0) <= r->copied;
        world_fail(world,
                   "after moment %u a read finds %s",
                   reached,
                   is_stale ? "an earlier one" : "none");
        return;
    }
    check_holds(b, reached);
    if (found > r->reached) {
        world_trace(world, "a read finds moment %u", found);
        r->reached = found;
    }
    tally_add(&r->reads, world, found > 0 && !r->may_be_open ? 1 : 0);
}

static bool is_turned_away(struct bytes replies)
{
    return tool_has_code(replies, "LOADING") || tool_has_code(replies, "READONLY");
}

/* That error is only for reads in the log. All others must wait for the delta. */
static bool is_not_held(struct bytes replies)
{
    for (struct resp_value v; resp_value_read(&replies, &v) == STATUS_OK;) {
        if (v.type == RESP_TYPE_ERROR && bytes_equal_text(v.text, IS_APPLYING)) {
            return true;
        }
    }
    return false;
}

static void try_read(struct replayer *r, struct tool *t)
{
    struct batch b = {r,
                      &t->prng,
                      .database = LIMIT_DATABASES,
                      .early_ms = backup_wall_ms(t) - SKEW_MS};
    struct buf commands = buf_empty(BUF_UNBOUNDED);
    unsigned reached = r->reached;
    pick_reads(&b);
    size_t count = put_batch(&b, &commands);
    struct bytes replies = tool_ask(t, buf_bytes(&commands), count);
    if (tool_is_served(replies)) {
        judge(&b, replies, count, reached);
    } else if (reached > r->first && is_turned_away(replies)) {
        world_fail(t->world, "a standby refuses a read");
    } else if (b.form == FORM_PIPELINE && is_not_held(replies)) {
        world_fail(t->world, "a read does not wait for a delta");
    }
    for (unsigned i = 0; i < b.count; i++) {
        buf_deinit(&b.reads[i]);
    }
    buf_deinit(&commands);
}

static void try_write(struct replayer *r, struct tool *t)
{
    static const char *const writes[] = {
        "SET a 1",
        "MSET a 1 b 1 c 1",
        "EVAL \"return redis.call('SET', KEYS[1], 1)\" 1 d",
        "FLUSHDB",
        "LOCK.ACQUIRE a me TTL 100",
    };
    char text[COMMAND_BYTES];
    const char *write = writes[prng_below(&t->prng, COUNT_OF(writes))];
    (void)snprintf(text, sizeof text, "SELECT %u\n%s\n", REPLAYER_DATABASE, write);
    if (tool_is_served(tool_ask(t, bytes_of_text(text), 2)) && !r->may_be_open) {
        world_fail(t->world, "a standby takes %s", write);
    }
}

/* A commit that faults hold up is not worth reads without end. Half of them await its hold. */
static bool hurries(const struct replayer *r)
{
    return r->is_committing && r->hurried_reads < HURRIED_READS_MAX &&
           (r->hurried_reads < HURRIED_READS_MAX / 2 || held_moment(r, NULL) > 0);
}

static void think(struct replayer *r, struct tool *t)
{
    for (uint64_t ticks = prng_between(&t->prng, 1, TICKS_MAX); ticks > 0; ticks--) {
        if (hurries(r)) {
            r->hurried_reads++;
            if (prng_chance(&t->prng, STRIKES_PER_MILLE)) { /* This reaches its later stages. */
                tool_strike(t);
            }
            return;
        }
        tool_sleep(t, world_paced(t->world, prng_between(&t->prng, 1, TICK_US_MAX)));
    }
}

void standby_reader_run(void *ctx)
{
    struct standby_reader *reader = ctx;
    struct replayer *r = reader->replayer;
    struct tool *t = &reader->tool;
    struct series_clients *series = r->old->backups->series;
    while (!r->is_open && !tool_must_end(t)) {
        think(r, t);
        if (prng_chance(&t->prng, 200)) {
            tool_hang_up(t);
        }
        if (r->reached > 0 && !r->may_be_open && prng_chance(&t->prng, 100)) {
            try_write(r, t);
        } else if (r->reached > 0 && r->options.searchers != NULL && prng_chance(&t->prng, 300)) {
            standby_search(r, t, backup_wall_ms(t) - SKEW_MS);
        } else if (r->reached > 0 && series->count > 0 && prng_chance(&t->prng, 400)) {
            series_read_standby(series, t, r);
        } else {
            try_read(r, t);
        }
    }
}
