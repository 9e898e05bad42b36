#include "sim/checkers/fences.h"

#include <inttypes.h>
#include <stdio.h>

#include "model/data/slot.h"

/* A tag is the number of a write plus this, so that all have the same length. */
#define TAG_FIRST 10000u
#define TAG_BYTES 5u
#define LOCK_NAME_BYTES 16u

struct write {
    const struct ledger_claim *claim;
    unsigned key;
    bool is_script;
    bool is_guard_first;
    enum fate fate;
    uint64_t sent_us;
    uint64_t end; /* the length of the key just after it; 0 if that is not known */
};

struct sighting {
    unsigned key;
    uint64_t sent_us;
    uint64_t bytes;
};

void fences_init(struct fences *f, struct world *world)
{
    *f = (struct fences){.world = world};
    buf_init(&f->writes, SIZE_MAX / 2);
    buf_init(&f->sightings, SIZE_MAX / 2);
}

void fences_deinit(struct fences *f)
{
    buf_deinit(&f->writes);
    buf_deinit(&f->sightings);
}

static size_t count_writes(const struct fences *f)
{
    return f->writes.size / sizeof(struct write);
}

static struct write *write_at(const struct fences *f, size_t number)
{
    return (struct write *)(void *)f->writes.data + number;
}

static bool is_marked(unsigned key)
{
    return key % FENCE_KEYS_OF_LOCK == FENCE_MARKED;
}

/* Returns whether two slots are in different groups, if there are several. */
static bool are_apart(unsigned a, unsigned b)
{
    return (a < SLOT_COUNT / 2) != (b < SLOT_COUNT / 2) && (a > b ? a - b : b - a) > SLOT_COUNT / 3;
}

const char *fences_key_name(unsigned key, char out_name[FENCE_KEY_BYTES])
{
    unsigned name = key / FENCE_KEYS_OF_LOCK;
    const char *suffix = is_marked(key) ? "marked" : "near";
    (void)snprintf(out_name, FENCE_KEY_BYTES, "{" LEDGER_NAME "}%s", name, suffix);
    unsigned slot = slot_of_key(bytes_of_text(out_name));
    bool is_far = key % FENCE_KEYS_OF_LOCK == FENCE_FAR;
    for (unsigned i = 0; is_far && !are_apart(slot, slot_of_key(bytes_of_text(out_name))); i++) {
        (void)snprintf(out_name, FENCE_KEY_BYTES, "far%u:%u", i, name);
    }
    return out_name;
}

unsigned fences_key_of(const struct fences *f, size_t number)
{
    return write_at(f, number)->key;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* A guard that comes last must undo the write, even if the script catches its error. */
static void add_commands(struct asker *a, const struct write *w, size_t tag)
{
    char key[FENCE_KEY_BYTES];
    char lock[LOCK_NAME_BYTES];
    (void)snprintf(lock, sizeof lock, LEDGER_NAME, w->claim->name);
    (void)fences_key_name(w->key, key);
    const char *guard = is_marked(w->key) ? "FENCEMIN" : "FENCE";
    const char *guarded = is_marked(w->key) ? key : lock;
    if (w->is_script) {
        asker_add(a,
                  "EVAL \"%s local n=redis.call('APPEND',KEYS[2],ARGV[3]) %s return n\" "
                  "2 %s %s %s %" PRIu64 " %zu",
                  w->is_guard_first ? "redis.call(ARGV[1],KEYS[1],ARGV[2])" : "",
                  w->is_guard_first ? "" : "redis.pcall(ARGV[1],KEYS[1],ARGV[2])",
                  guarded,
                  key,
                  guard,
                  w->claim->token,
                  tag);
        return;
    }
    asker_add(a, "MULTI");
    for (unsigned i = 0; i < 2; i++) {
        if (w->is_guard_first == (i == 0)) {
            asker_add(a, "%s %s %" PRIu64, guard, guarded, w->claim->token);
        } else {
            asker_add(a, "APPEND %s %zu", key, tag);
        }
    }
    asker_add(a, "EXEC");
}

size_t fences_ask(struct fences *f, struct asker *a, const struct ledger_claim *c, struct prng *p)
{
    static const enum fence_key kinds[] = {FENCE_NEAR, FENCE_FAR, FENCE_FAR, FENCE_MARKED};
    struct write w = {.claim = c, .fate = FATE_UNKNOWN, .sent_us = f->world->now_us};
    size_t number = count_writes(f);
    w.key = c->name * FENCE_KEYS_OF_LOCK + kinds[prng_below(p, COUNT_OF(kinds))];
    w.is_script = prng_chance(p, 250);
    w.is_guard_first = prng_chance(p, 600);
    if (is_marked(w.key) && c->token > f->highest[c->name]) {
        f->highest[c->name] = c->token;
    }
    buf_append(&f->writes, &w, sizeof w);
    add_commands(a, &w, TAG_FIRST + number);
    return number;
}

static enum fate take_error(struct fences *f,
                            struct asker *a,
                            const struct write *w,
                            const struct resp_value *error)
{
    const struct ledger_claim *c = w->claim;
    if (!resp_value_has_code(error, "FENCED")) {
        return asker_fate_of_error(a, error);
    }
    if (is_marked(w->key) ? c->token >= f->highest[c->name] : !ledger_has_ended(c)) {
        asker_fail(a, "a good token is refused");
    }
    f->fenced++;
    return FATE_REFUSED;
}

/* The first error or number tells the outcome, whether it is inside the reply of EXEC or not. */
bool fences_take(struct fences *f,
                 struct asker *a,
                 size_t number,
                 enum fate fate,
                 struct bytes replies)
{
    struct write *w = write_at(f, number);
    struct resp_value v = {.type = RESP_TYPE_SIMPLE};
    w->fate = fate;
    while (fate == FATE_TOLD && (v.type == RESP_TYPE_SIMPLE || v.count == 2)) {
        v = asker_take(&replies);
    }
    if (v.type == RESP_TYPE_ERROR) {
        w->fate = take_error(f, a, w, &v);
    } else if (v.type == RESP_TYPE_INTEGER && v.integer > 0) {
        w->end = (uint64_t)v.integer;
    } else if (fate == FATE_TOLD) {
        asker_fail(a, "a fenced write cannot have this reply");
    }
    return w->fate == FATE_TOLD;
}

/* ---- checking -------------------------------------------------------------------------------- */

unsigned fences_key_in_doubt(const struct fences *f, const struct ledger_claim *c)
{
    for (size_t i = count_writes(f); i > 0 && write_at(f, i - 1)->sent_us >= c->granted_us; i--) {
        const struct write *w = write_at(f, i - 1);
        if (w->claim == c && w->fate == FATE_UNKNOWN && !is_marked(w->key)) {
            return w->key;
        }
    }
    return FENCE_KEYS;
}

void fences_sight(struct fences *f, unsigned key, uint64_t sent_us, uint64_t bytes)
{
    buf_append(&f->sightings, &(struct sighting){key, sent_us, bytes}, sizeof(struct sighting));
}

static void fail(const struct fences *f, const struct write *w, const char *what)
{
    char key[FENCE_KEY_BYTES];
    world_fail(f->world,
               "write %zu to %s with token %" PRIu64 " %s",
               TAG_FIRST + (size_t)(w - write_at(f, 0)),
               fences_key_name(w->key, key),
               w->claim->token,
               what);
}

/* Whoever looks after the end of a claim must see all of its writes (LOCK-9). */
static bool is_late(const struct fences *f, const struct write *w)
{
    const struct sighting *sightings = (const void *)f->sightings.data;
    for (size_t i = 0; i < f->sightings.size / sizeof sightings[0]; i++) {
        const struct sighting *s = &sightings[i];
        if (s->key == w->key && s->sent_us > w->claim->ended_us && s->bytes < w->end) {
            return true;
        }
    }
    return false;
}

/* Each write is also a sighting of the key as it was just before. */
static void place_writes(struct fences *f, unsigned key, struct bytes value)
{
    uint64_t token = 0;
    for (size_t at = 0; at < value.size && !f->world->is_failed; at += TAG_BYTES) {
        int64_t tag = 0;
        if (at + TAG_BYTES > value.size ||
            !bytes_to_i64(bytes_of(value.data + at, TAG_BYTES), &tag) ||
            (uint64_t)tag - TAG_FIRST >= count_writes(f)) {
            world_fail(f->world, "a guarded key has bytes that nobody wrote");
            return;
        }
        struct write *w = write_at(f, (size_t)tag - TAG_FIRST);
        if (w->key != key || w->fate == FATE_REFUSED || (w->end != 0 && w->end != at + TAG_BYTES)) {
            fail(f, w, "was refused, or is not where it was said to be");
        }
        if (is_marked(key) && w->claim->token < token) {
            fail(f, w, "has passed FENCEMIN after a higher one");
        }
        token = w->claim->token;
        w->end = at + TAG_BYTES;
        w->fate = FATE_SILENT;
        fences_sight(f, key, w->sent_us, at);
    }
}

void fences_check(struct fences *f, unsigned key, struct bytes value)
{
    place_writes(f, key, value);
    for (size_t i = 0; i < count_writes(f); i++) {
        const struct write *w = write_at(f, i);
        if (w->key == key && w->fate == FATE_TOLD) {
            fail(f, w, "is lost");
        } else if (w->key == key && !is_marked(key) && is_late(f, w)) {
            fail(f, w, "has taken effect after the end of its claim");
        }
    }
}
