#include "sim/faults/keys.h"

#include <inttypes.h>

#include "base/crc.h"
#include "base/level.h"
#include "cluster/disk/space.h"
#include "cluster/identity/identity.h"
#include "sim/machine/disk_image.h"
#include "sim/machine/internal.h"
#include "storage/log/log_format.h"

#define REKEY_OPERATIONS_MAX 16u

static void begin_process(struct sim_env *e)
{
    ensure(!e->is_up);
    sim_env_begin(e);
    e->place = SIM_PLACE_START;
}

static void end_process(struct sim_env *e, enum sim_crash kind)
{
    e->place = SIM_PLACE_OUTSIDE;
    sim_disk_crash(e, kind);
}

static void expect_refusal(struct sim_env *e, uint64_t secret, enum status expected)
{
    struct error error = {.text = "it has started"};
    struct node_options options = sim_env_node_options(e);
    options.data_secret = sim_secret(&secret);
    begin_process(e);
    e->node = node_create(&e->env, &options);
    if (node_start(e->node, &error) != expected) {
        world_fail(e->world,
                   "%s does not refuse with '%s': %s",
                   e->name,
                   status_text(expected),
                   error.text);
    }
    world_trace(e->world, "%s refuses to start: %s", e->name, error.text);
    e->place = SIM_PLACE_OUTSIDE;
    sim_env_end(e, SIM_CRASH_KILL);
}

static uint32_t crc_of_files(const struct sim_env *e)
{
    const struct sim_names *names = &e->disk.names.now;
    uint32_t crc = 0;
    for (const struct sim_name *n = names->items; n < names->items + names->count; n++) {
        crc = crc32c(crc, n->path, strlen(n->path));
        if (n->inode != NULL && n->inode->now.size > 0) {
            crc = crc32c(crc, n->inode->now.data, n->inode->now.size);
        }
    }
    return crc;
}

void keys_try_wrong(struct sim_env *e, uint64_t secret)
{
    uint32_t before = crc_of_files(e);
    expect_refusal(e, secret, STATUS_INVALID);
    if (crc_of_files(e) != before) {
        world_fail(e->world, "a start of %s with a wrong key has changed its files", e->name);
    }
}

/* ---- rekey ----------------------------------------------------------------------------------- */

static bool opens(struct sim_env *e, uint64_t secret)
{
    struct identity identity = {0};
    struct error error;
    begin_process(e);
    bool is_open = identity_load(&e->env, e->dir, LEVEL_NEWEST, &identity, &error) == STATUS_OK &&
                   identity_unlock(&identity, e->dir, sim_secret(&secret), &error) == STATUS_OK;
    identity_deinit(&identity);
    end_process(e, SIM_CRASH_KILL);
    return is_open;
}

/* After a kill the operator repeats the command, as a loss of power might still undo it. */
void keys_rekey(struct sim_env *e, struct prng *p)
{
    const uint64_t old = e->options.secret;
    const uint64_t new = old + 1;
    for (bool is_over = false; !is_over && !e->world->is_failed;) {
        struct error error = {.text = ""};
        enum sim_crash kind = prng_chance(p, 400) ? SIM_CRASH_KILL : SIM_CRASH_POWER_LOSS;
        begin_process(e);
        sim_env_plan_crash_in_job(e,
                                  kind,
                                  prng_between(p, 1, REKEY_OPERATIONS_MAX),
                                  0,
                                  SIM_CALLS_ALL);
        enum status s = node_rekey(&e->env, e->dir, sim_secret(&old), sim_secret(&new), &error);
        bool has_crashed = e->disk.is_dead;
        end_process(e, kind);
        bool is_new = opens(e, new);
        world_trace(e->world, "%s rekey crashed=%d new=%d", e->name, has_crashed, is_new);
        if (is_new == opens(e, old)) {
            world_fail(e->world,
                       "after rekey, %s opens %s",
                       is_new ? "each key" : "no key",
                       e->name);
        } else if (!has_crashed && (s != STATUS_OK || !is_new)) {
            world_fail(e->world, "rekey of %s has no effect: %s", e->name, error.text);
        }
        e->options.secret = is_new ? new : old;
        is_over = !has_crashed || (kind == SIM_CRASH_POWER_LOSS && prng_chance(p, 300));
    }
}

/* ---- forgeries ------------------------------------------------------------------------------- */

struct batch {
    struct buf *segment;
    struct log_place place;
    uint64_t offset;
    struct log_batch_header header;
};

static bool decode_whole(struct batch *b)
{
    const struct buf *s = b->segment;
    bool is_whole = log_batch_decode(s->data, s->size, b->offset, &b->place, &b->header);
    uint64_t at = b->offset + LOG_BATCH_HEADER_BYTES;
    for (uint32_t i = 0; is_whole && i < b->header.count; i++) {
        uint64_t number = 0;
        struct log_record record;
        struct bytes payload = {0};
        is_whole = log_record_decode(s->data, s->size, at, &b->place, &number, &record, &payload);
        at += log_record_size(payload.size);
    }
    return is_whole;
}

/* Half of the picks are the last batch with records, which alone could pass for torn. */
static struct batch pick_batch(struct sim_env *e, struct prng *p)
{
    char dir[DISK_PATH_BYTES];
    disk_path(dir, e->dir, "log");
    bool wants_last = prng_chance(p, 500);
    struct batch picked = {0};
    uint64_t seen = 0;
    for (const struct sim_name *n = sim_names_next_file(&e->disk.names.now, dir, ""); n != NULL;
         n = sim_names_next_file(&e->disk.names.now, dir, n->path)) {
        struct log_segment_header h;
        struct batch b = {.segment = &n->inode->now, .offset = LOG_SEGMENT_HEADER_BYTES};
        if (strcmp(strrchr(n->path, '.'), ".log") != 0 ||
            log_segment_header_decode(b.segment->data, &h) != STATUS_OK) {
            continue;
        }
        b.place = (struct log_place){.segment = h.id, .salt = h.salt};
        for (; decode_whole(&b); b.offset += LOG_BATCH_HEADER_BYTES + b.header.size) {
            if (b.header.count > 0 && (wants_last || prng_below(p, ++seen) == 0)) {
                picked = b;
            }
        }
    }
    ensure(picked.segment != NULL);
    return picked;
}

/* The size stays, because without it the batch is not whole, and as good as erased. */
static void flip(uint8_t *batch, uint32_t count, struct prng *p)
{
    const uint8_t *record = batch + LOG_BATCH_HEADER_BYTES;
    for (uint64_t i = prng_below(p, count); i > 0; i--) {
        record = log_record_next(record);
    }
    struct bytes part = log_record_payload(record);
    if (part.size == 0 || prng_chance(p, 300)) {
        part = log_record_fields(record);
        part = bytes_of(part.data + sizeof(uint32_t), part.size - sizeof(uint32_t));
    }
    size_t at = (size_t)(part.data - batch) + prng_below(p, part.size);
    batch[at] ^= (uint8_t)(1u << prng_below(p, 8));
}

void keys_forge(struct sim_env *e, struct prng *p)
{
    struct sim_image genuine;
    sim_image_init(&genuine);
    sim_image_take(&genuine, e, false);
    struct batch b = pick_batch(e, p);
    world_trace(e->world, "%s gets a forgery in batch %" PRIu64, e->name, b.header.number);
    flip(b.segment->data + b.offset, b.header.count, p);
    log_batch_finish(b.segment->data + b.offset, &b.header, &b.place, b.offset);
    expect_refusal(e, e->options.secret, STATUS_CORRUPT);
    sim_image_restore(&genuine, e);
    sim_image_deinit(&genuine);
}
