/* This file has the readers of the change feed, and judges what they get. */
#include <inttypes.h>

#include "command/words.h"
#include "gateway/changes/position.h"
#include "sim/clients/changes/changes.h"
#include "sim/clients/values.h"

#define THINK_US_MAX (150 * MS_US)
#define ABSENCE_US_MAX (6 * SECOND_US)
#define BLOCK_MS_MAX 1500u
#define COUNT_FEW_MAX 20u
#define WORDS_MAX 10u
#define COMPARISONS_MAX 20u

static void check(const struct feed_client *c, bool is_true, const char *otherwise)
{
    if (!is_true) {
        asker_fail(&c->asker, otherwise);
    }
}

/* ---- asking ---------------------------------------------------------------------------------- */

static void add_read(struct feed_client *c)
{
    struct prng *p = &c->all->prng;
    bool is_last = c->all->is_reading_all;
    struct buf line = buf_empty(BUF_UNBOUNDED);
    c->count = (unsigned)prng_between(p, 1, COUNT_FEW_MAX);
    c->count = is_last || prng_chance(p, 400) ? LIMIT_FEED_CHANGES : c->count;
    c->blocks = !is_last && prng_chance(p, 500);
    c->wants_whole = is_last || prng_chance(p, c->wants_whole ? 950 : 150);
    buf_printf(&line, "CHANGES.READ %.*s", (int)c->position.size, (const char *)c->position.data);
    buf_printf(&line, " COUNT %u %s", c->count, c->has_prefix ? "PREFIX " FEED_ACCOUNT : "ALLDB");
    if (c->blocks) {
        buf_printf(&line, " BLOCK %u", (unsigned)prng_between(p, 1, BLOCK_MS_MAX));
    }
    buf_append_text(&line, c->wants_whole ? " WHOLE" : "");
    struct bytes words[WORDS_MAX];
    size_t count = 0;
    for (struct bytes rest = buf_bytes(&line); words_next(&rest, &words[count]);) {
        count++;
    }
    asker_add_words(&c->asker, words, count);
    buf_deinit(&line);
}

static void retire(struct feed_client *c)
{
    asker_hang_up(&c->asker);
    c->is_active = false;
}

static void fire_read(void *owner, void *item, uint64_t tag)
{
    struct feed_client *c = owner;
    struct feed_clients *f = c->all;
    struct asker *a = &c->asker;
    (void)item;
    (void)tag;
    if (f->is_draining && !f->is_reading_all) {
        retire(c);
        return;
    }
    if (!f->is_draining && prng_chance(&f->prng, 100)) {
        asker_hang_up(a);
        a->node = (unsigned)prng_below(&f->prng, f->workload->network->machine_count);
    }
    c->sent = feed_moment_now(f);
    asker_add(a, "SELECT %u", FEED_DATABASE);
    if (c->position.size == 0) {
        asker_add(a, "CHANGES.POSITION");
    } else {
        add_read(c);
    }
    for (unsigned database = 0; c->is_comparing && database < LIMIT_DATABASES; database++) {
        if ((c->databases >> database & 1u) != 0) {
            asker_add(a, "SELECT %u", database);
            asker_add(a, "KEYS *");
        }
    }
    bool is_impatient = !f->is_draining && prng_chance(&f->prng, 20);
    asker_send(a, is_impatient ? prng_between(&f->prng, 1, THINK_US_MAX) : FEED_PATIENCE_US);
}

static void read_later(struct feed_client *c)
{
    struct feed_clients *f = c->all;
    struct world *w = f->workload->world;
    uint64_t most_us = prng_chance(&f->prng, 300) ? MS_US : THINK_US_MAX;
    bool is_absent = !f->is_draining && prng_chance(&f->prng, 10);
    uint64_t us = is_absent ? prng_below(&f->prng, ABSENCE_US_MAX)
                            : workload_rest_us(f->workload, &f->prng, most_us);
    world_schedule(w, us, fire_read, c, NULL, 0);
}

void feed_client_start(struct feed_client *c)
{
    ensure(!c->is_active);
    c->is_active = true;
    read_later(c);
}

/* ---- changes --------------------------------------------------------------------------------- */

static struct history_record take_change(struct bytes *replies)
{
    static const char *const names[] = {"", "set", "del", "expired", "evicted", "", "flushed"};
    struct history_record change = {0};
    int64_t version = 0;
    (void)asker_take(replies);
    struct bytes event = asker_take(replies).text;
    for (unsigned kind = 0; kind < COUNT_OF(names); kind++) {
        change.kind = bytes_equal_text(event, names[kind]) ? kind : change.kind;
    }
    change.database = (uint8_t)asker_take(replies).integer;
    change.key = asker_take(replies).text;
    (void)asker_take(replies);
    (void)bytes_to_i64(asker_take(replies).text, &version);
    change.version = (uint64_t)version;
    change.value = asker_take(replies).text;
    if (change.kind == HISTORY_FLUSHED) {
        change.slots.first = (uint16_t)asker_take(replies).integer;
        change.slots.end = (uint16_t)(asker_take(replies).integer + 1);
    }
    return change;
}

static void judge_own_key(struct feed_client *c, const struct history_record *change)
{
    struct mirrored_key old;
    int64_t value = 0;
    bool is_known = mirror_find(&c->mirror, change->database, change->key, &old);
    if (starts_with(change->key, FEED_BRIEF)) {
        check(c,
              change->kind == HISTORY_EXPIRED || (change->kind == HISTORY_SET && !old.is_present),
              "an expiry is missing");
    } else if (bytes_equal_text(change->key, FEED_JOURNAL)) {
        c->journal_lead++;
        tally_add(&c->all->journal_changes, c->all->workload->world, 1);
    } else if (starts_with(change->key, FEED_COUNTER) && bytes_to_i64(change->value, &value)) {
        check(c, !is_known || value == old.number + 1, "a change of a pipeline is missing");
    } else if (starts_with(change->key, FEED_ACCOUNT)) {
        unsigned account = change->key.data[change->key.size - 1] - (unsigned)'0';
        check(c, bytes_to_i64(change->value, &value), "an account has no value");
        int64_t before = feed_writes_of(value) - 1;
        check(c, !is_known || before == feed_writes_of(old.number), "a change is missing");
        if (change->database == FEED_DATABASE) {
            c->journal_lead -= account == 0 && !c->has_prefix ? 1 : 0;
            check(c,
                  is_known || feed_moment_of(c->all, account, before).us <= c->began_us,
                  "the first change behind a position is missing");
        }
    }
}

static void apply(struct feed_client *c, const struct history_record *change)
{
    struct world *w = c->all->workload->world;
    world_trace(w,
                "reader %u has change %u of %u:%.*s, version %" PRIu64,
                (unsigned)(c - c->all->readers),
                change->kind,
                change->database,
                (int)change->key.size,
                change->key.size > 0 ? (const char *)change->key.data : "",
                change->version);
    check(c,
          !c->has_prefix ||
              (change->database == FEED_DATABASE && starts_with(change->key, FEED_ACCOUNT)),
          "a change is not asked for");
    if (change->database == FEED_DATABASE || change->database == FEED_FLUSHED_DATABASE) {
        judge_own_key(c, change);
    }
    const char *wrong = mirror_apply(&c->mirror, &c->all->mirrors, change);
    check(c, wrong == NULL, wrong);
    tally_add(&c->all->kinds[change->kind], w, c->all->is_draining ? 0 : 1);
}

/* ---- states ---------------------------------------------------------------------------------- */

static bool find_account(const struct feed_client *c, uint8_t database, unsigned i, int64_t *out)
{
    char key[] = FEED_ACCOUNT "0";
    struct mirrored_key found;
    key[strlen(FEED_ACCOUNT)] = (char)('0' + i);
    bool is_known = mirror_find(&c->mirror, database, bytes_of_text(key), &found);
    *out = found.number;
    return is_known;
}

static bool has_writes_of(const struct feed_client *c, const struct feed_moment *moment)
{
    bool has = true;
    for (unsigned i = 0; i < FEED_ACCOUNTS; i++) {
        int64_t value = 0;
        has = has && (find_account(c, FEED_DATABASE, i, &value)
                          ? feed_writes_of(value) >= moment->writes[i]
                          : feed_moment_of(c->all, i, moment->writes[i]).us <= c->began_us);
    }
    return has;
}

static void judge_whole(struct feed_client *c, uint8_t database)
{
    int64_t sum = 0;
    for (unsigned i = 0; i < FEED_ACCOUNTS; i++) {
        int64_t value = 0;
        if (!find_account(c, database, i, &value)) {
            return;
        }
        struct feed_moment sent = feed_moment_of(c->all, i, feed_writes_of(value));
        check(c,
              database != FEED_DATABASE || has_writes_of(c, &sent),
              "a whole position has a write without an earlier one");
        sum += value;
    }
    check(c, sum % FEED_STEP == 0, "a whole position has a part of a transaction");
    tally_add(&c->all->wholes, c->all->workload->world, c->all->is_draining ? 0 : 1);
}

/* Returns how many keys of the mirror are present although not listed, or the other way round. */
static unsigned count_differences(const struct feed_client *c, struct bytes replies)
{
    struct mirrored_key key;
    unsigned differences = 0;
    omap_each(item, &c->mirror.keys) {
        memcpy(&key, item.value->data, sizeof key);
        differences += key.is_present;
    }
    for (uint8_t database = 0; database < LIMIT_DATABASES; database++) {
        if ((c->databases >> database & 1u) == 0) {
            continue;
        }
        (void)asker_take(&replies);
        for (int64_t left = asker_take(&replies).count; left > 0; left--) {
            if (mirror_find(&c->mirror, database, asker_take(&replies).text, &key)) {
                differences = key.is_present ? differences - 1 : differences + 1;
            }
        }
    }
    return differences;
}

/* A key may expire between a read and the listing, so only a lasting difference counts. */
static void compare(struct feed_client *c, struct bytes listings)
{
    if (c->is_comparing && count_differences(c, listings) == 0) {
        c->is_comparing = false;
        c->comparisons = 0;
        retire(c);
        return;
    }
    check(c, ++c->comparisons < COMPARISONS_MAX, "a mirror does not become like the keys");
    c->is_comparing = true;
    omap_each(item, &c->mirror.keys) {
        c->databases |= 1u << item.key.data[0];
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

static void take_read(struct feed_client *c, struct bytes replies)
{
    buf_clear(&c->position, SIZE_MAX);
    buf_append_bytes(&c->position, asker_take(&replies).text);
    bool is_whole = asker_take(&replies).integer == 1;
    int64_t count = asker_take(&replies).count;
    check(c, count <= c->count, "a reply has too many changes");
    for (; count > 0 && !c->all->workload->world->is_failed; count--) {
        struct history_record change = take_change(&replies);
        apply(c, &change);
    }
    bool is_current = asker_take(&replies).integer == 0;
    if (is_current && (c->wants_whole || !c->blocks)) {
        check(c, has_writes_of(c, &c->sent), "a reader that is not behind misses a write");
    }
    if (is_whole) {
        judge_whole(c, FEED_DATABASE);
        judge_whole(c, FEED_FLUSHED_DATABASE);
        check(c, c->journal_lead == 0 || !c->has_been_whole, "a large object is out of step");
        c->journal_lead = 0;
        c->has_been_whole = true;
    }
    if (is_whole && is_current && c->all->is_reading_all) {
        compare(c, replies);
    }
}

static void start_over(struct feed_client *c)
{
    buf_clear(&c->position, 0);
    omap_deinit(&c->mirror.keys);
    c->has_been_whole = c->is_comparing = false;
}

/* The reader may have come to a child that its position lacks. */
static void take_gone(struct feed_client *c, struct bytes error)
{
    struct feed_position p;
    bool is_trimmed =
        c->all->options.may_be_off && starts_with(error, "GONE the cluster keeps no history");
    check(c, feed_position_read(buf_bytes(&c->position), &p), "a position cannot be read");
    for (uint32_t g = 1; g <= LIMIT_GROUPS; g++) {
        is_trimmed = is_trimmed || history_position_get(&p.at, g).offset < c->all->trimmed[g];
    }
    check(c, is_trimmed, "a position is gone that no trim has passed");
    feed_position_deinit(&p);
    c->all->gone += c->all->is_draining ? 0 : 1;
    start_over(c);
}

void feed_client_told(void *owner, enum fate fate, struct bytes replies)
{
    struct feed_client *c = owner;
    struct bytes rest = replies;
    (void)asker_take(&rest);
    struct resp_value v = asker_take(&rest);
    if (fate == FATE_TOLD && v.type == RESP_TYPE_ERROR && starts_with(v.text, "GONE ")) {
        take_gone(c, v.text);
    } else if (fate == FATE_TOLD && c->position.size == 0 && c->all->options.may_be_off &&
               starts_with(v.text, "ERR the cluster keeps no history")) {
        start_over(c); /* There is no position until the history is on again. */
    } else if (!feed_is_answered(&c->asker, fate, replies)) {
        c->is_comparing = false;
    } else if (c->position.size == 0) {
        buf_append_bytes(&c->position, v.text);
        c->began_us = c->all->workload->world->now_us;
    } else {
        take_read(c, rest);
    }
    /* One reader keeps taking new positions, so that some of them meet a split. */
    if (c == &c->all->readers[1] && !c->all->is_draining && prng_chance(&c->all->prng, 100)) {
        start_over(c);
    }
    if (c->is_active) {
        read_later(c);
    }
}
