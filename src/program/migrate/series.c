/*
 * Each step is done for all series before the next begins. So obstacles are named before the long
 * part of the pause, and no rule sees a sample whose bucket its destination has already.
 */
#include "program/migrate/series.h"

#include <inttypes.h>

#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "command/timeseries/handle.h"
#include "program/migrate/survey.h"
#include "program/migrate/uncertain.h"

/* One pipeline asks for at most so many series, and for about so many samples. */
#define ROUND_KEYS 1024u
#define ROUND_SAMPLES 65536u
/* The master serves nobody else while it writes a page. */
#define PAGE_SAMPLES 16384u
#define REPLIES_BYTES_MAX ((size_t)128 * MIB)
#define MADD_SAMPLES 1024u

enum stage {
    STAGE_NAMED,
    STAGE_FOUND,
    STAGE_DESCRIBED,
    STAGE_COPYING,
    STAGE_COPIED,
    STAGE_LEFT_OUT,
};

struct series {
    struct blob *name; /* the database in one byte, and the key */
    struct bytes key;
    uint8_t database;
    enum stage stage;
    uint64_t expires_ms; /* or 0 */
    struct blob *info;   /* the reply to TS.INFO */
    uint64_t unread;     /* about so many samples */
    uint64_t next_time;  /* It is 0 until there is a sample. */
};

struct copier {
    struct target *target;
    struct master master;
    struct series_pause *pause;
    struct master_info info;
    struct survey survey;
    struct omap by_name;
    struct buf all; /* pointers, in the order in which the series became known */
    uint64_t samples;
};

/* A step moves each series of its stage to a later one, or asks for it again. */
struct step {
    enum stage stage;
    void (*ask)(const struct copier *c, const struct series *s, struct batch *b);
    void (*take)(struct copier *c, struct series *s, struct bytes *replies);
};

/* ---- replies --------------------------------------------------------------------------------- */

/* A reply that ends early yields empty values. */
static struct resp_value take_value(struct bytes *reply)
{
    struct resp_value v = {0};
    return resp_value_read(reply, &v) == STATUS_OK ? v : (struct resp_value){0};
}

/* Takes a whole reply, and passes over those to SELECT. */
static struct bytes take_reply(struct bytes *replies)
{
    for (struct bytes reply; resp_reply_take(replies, &reply);) {
        if (!bytes_equal_text(reply, "+OK\r\n")) {
            return reply;
        }
    }
    return (struct bytes){0};
}

static struct resp_value value_of(struct bytes reply)
{
    return take_value(&reply);
}

static struct bytes elements_of(struct bytes reply)
{
    return take_value(&reply).type == RESP_TYPE_ARRAY ? reply : (struct bytes){0};
}

/* Older versions lack some fields, which are then no bytes. */
static struct bytes field_of(const struct series *s, const char *field)
{
    struct bytes rest = elements_of(blob_bytes(s->info));
    for (struct bytes name, value;
         resp_reply_take(&rest, &name) && resp_reply_take(&rest, &value);) {
        if (bytes_equal_text(value_of(name).text, field)) {
            return value;
        }
    }
    return (struct bytes){0};
}

static uint64_t number_of(const struct series *s, const char *field)
{
    return (uint64_t)value_of(field_of(s, field)).integer;
}

struct rule {
    struct bytes destination;
    uint64_t duration;
    struct bytes aggregator;
    uint64_t alignment;
};

static bool take_rule(struct bytes *rules, struct rule *out_rule)
{
    struct bytes rule;
    if (!resp_reply_take(rules, &rule)) {
        return false;
    }
    rule = elements_of(rule);
    out_rule->destination = take_value(&rule).text;
    out_rule->duration = (uint64_t)take_value(&rule).integer;
    out_rule->aggregator = take_value(&rule).text;
    out_rule->alignment = (uint64_t)take_value(&rule).integer;
    return true;
}

static bool is_known(const struct rule *r)
{
    const struct bytes args[] = {r->aggregator, bytes_of_text("1")};
    return ts_read_bucketing(args, COUNT_OF(args), &(struct ts_bucketing){0}) == NULL;
}

/* ---- the list of series ---------------------------------------------------------------------- */

static size_t count_of(const struct copier *c)
{
    return c->all.size / sizeof(struct series *);
}

static struct series *series_at(const struct copier *c, size_t i)
{
    return ((struct series *const *)(const void *)c->all.data)[i];
}

static struct series *find_or_add(struct copier *c, uint8_t database, struct bytes key)
{
    struct blob *name = blob_create(1 + key.size);
    name->data[0] = database;
    key = bytes_copy(name->data + 1, key);
    struct series *s = omap_get_pointer(&c->by_name, blob_bytes(name));
    if (s != NULL) {
        blob_unref(name);
        return s;
    }
    s = mem_alloc(sizeof *s);
    *s = (struct series){.name = name, .key = key, .database = database};
    omap_put_pointer(&c->by_name, blob_bytes(name), s);
    buf_append(&c->all, &s, sizeof(struct series *));
    return s;
}

static bool commit_if_full(struct copier *c)
{
    struct target *t = c->target;
    return batch_is_full(&t->batch) ? target_commit_soon(t, false, false) : target_is_good(t);
}

static struct batch *begin(struct copier *c, const struct series *s, const char *words)
{
    (void)commit_if_full(c);
    batch_begin(&c->target->batch, s->database, words);
    batch_add(&c->target->batch, s->key);
    return &c->target->batch;
}

static void leave_out(struct copier *c, struct series *s, const char *why)
{
    survey_list_key(&c->survey, master_address(c->master), s->database, s->key, why);
    s->stage = STAGE_LEFT_OUT;
    if (c->target->options->skips) {
        c->target->checkpoint.has_skipped = true;
        target_skip_key(c->target, s->database, s->key);
    }
}

static void note_hidden(struct copier *c, struct series *s)
{
    s->stage = STAGE_LEFT_OUT;
    c->pause->hidden[s->database]++;
    if (s->key.size <= LIMIT_KEY_BYTES) {
        (void)begin(c, s, "DEL");
    }
}

/* ---- asking ---------------------------------------------------------------------------------- */

static void ask_about(const struct series *s, struct batch *b, const char *words)
{
    batch_begin(b, s->database, words);
    batch_add(b, s->key);
}

static enum status ask_round(struct copier *c,
                             const struct step *step,
                             struct series *const *round,
                             size_t count,
                             struct error *error)
{
    struct import_source *source = c->master.all->source;
    struct buf replies = buf_empty(REPLIES_BYTES_MAX);
    struct batch questions;
    batch_init(&questions);
    for (size_t i = 0; i < count; i++) {
        step->ask(c, round[i], &questions);
    }
    enum status s = source->ask_all(source, master_address(c->master), &questions, &replies, error);
    struct bytes rest = buf_bytes(&replies);
    for (size_t i = 0; i < count && s == STATUS_OK; i++) {
        step->take(c, round[i], &rest);
    }
    batch_deinit(&questions);
    buf_deinit(&replies);
    return s;
}

static void ask_existence(const struct copier *c, const struct series *s, struct batch *b)
{
    (void)c;
    ask_about(s, b, "TYPE");
}

static void take_existence(struct copier *c, struct series *s, struct bytes *replies)
{
    if (bytes_equal_text(value_of(take_reply(replies)).text, "none")) {
        note_hidden(c, s);
    }
}

/* A series may expire amid the pause. So a round that fails is halved until it shows the key. */
static bool run_round(struct copier *c,
                      const struct step *step,
                      struct series *const *round,
                      size_t count)
{
    static const struct step existence = {.ask = ask_existence, .take = take_existence};
    struct error error;
    struct error later;
    for (size_t part = count; count > 0; part = MIN(part, count)) {
        if (!target_is_good(c->target) || !c->pause->renew(c->pause)) {
            return false;
        }
        enum status s = ask_round(c, step, round, part, &error);
        if (s == STATUS_INVALID && part > 1) {
            part /= 2;
            continue;
        }
        if (s != STATUS_OK &&
            (s != STATUS_INVALID || ask_round(c, &existence, round, 1, &later) != STATUS_OK ||
             round[0]->stage != STAGE_LEFT_OUT)) {
            return target_fail(c->target,
                               "%s, at the key %s",
                               error.text,
                               target_quote(round[0]->key).text);
        }
        target_keep_alive(c->target);
        if (!commit_if_full(c)) {
            return false;
        }
        round += part;
        count -= part;
        part *= 2;
    }
    return true;
}

static bool run_step(struct copier *c, const struct step *step)
{
    struct series *round[ROUND_KEYS];
    for (size_t first = 0; first < count_of(c);) {
        size_t count = 0;
        uint64_t samples = 0;
        if (series_at(c, first)->stage != step->stage) {
            first++;
            continue;
        }
        for (size_t i = first; i < count_of(c) && count < ROUND_KEYS && samples < ROUND_SAMPLES;
             i++) {
            struct series *s = series_at(c, i);
            if (s->stage == step->stage) {
                round[count++] = s;
                samples += MIN(s->unread, PAGE_SAMPLES);
            }
        }
        if (!run_round(c, step, round, count)) {
            return false;
        }
    }
    return true;
}

/* ---- types and descriptions ------------------------------------------------------------------ */

/* PEXPIRETIME came with the functions, in Redis 7. */
static void ask_type(const struct copier *c, const struct series *s, struct batch *b)
{
    ask_about(s, b, "TYPE");
    ask_about(s, b, c->info.has_functions ? "PEXPIRETIME" : "PTTL");
}

/* Any other type is left to results.c. */
static void take_type(struct copier *c, struct series *s, struct bytes *replies)
{
    struct bytes type = value_of(take_reply(replies)).text;
    int64_t expiry = value_of(take_reply(replies)).integer;
    uint64_t base_ms = c->info.has_functions ? 0 : c->info.time_ms;
    bool is_series = bytes_equal_text(type, type_ops(OBJECT_TYPE_TIMESERIES)->name);
    const struct uncertain_key *u =
        uncertain_find(c->target, c->master.number, s->database, s->key);
    s->expires_ms = expiry < 0 ? 0 : base_ms + (uint64_t)expiry;
    s->stage = is_series ? STAGE_FOUND : STAGE_LEFT_OUT;
    if (u != NULL && u->is_series && bytes_equal_text(type, "none")) {
        note_hidden(c, s);
    } else if (is_series != (u != NULL && u->is_series)) {
        (void)commit_if_full(c);
        uncertain_note_type(c->target, c->master.number, s->database, s->key, is_series);
    }
}

static void ask_info(const struct copier *c, const struct series *s, struct batch *b)
{
    (void)c;
    ask_about(s, b, "TS.INFO");
}

static const char *find_obstacle(const struct series *s)
{
    struct bytes labels = elements_of(field_of(s, "labels"));
    size_t bytes = 0;
    for (struct bytes label; resp_reply_take(&labels, &label);) {
        label = elements_of(label);
        struct bytes name = take_value(&label).text;
        struct bytes value = take_value(&label).text;
        bytes += 2 * sizeof(uint32_t) + name.size + value.size;
        if (!ts_is_label(name, value)) {
            return "a label has the name of an option in capitals, or a value that is not allowed";
        }
    }
    return bytes > LIMIT_SERIES_LABELS_BYTES ? "its labels have more than 64 KiB"
           : s->key.size > LIMIT_KEY_BYTES   ? "the key is longer than 64 KiB"
           : target_is_own_key(s->key)       ? "the import needs this key itself"
           : field_of(s, "labels").size == 0 ? "the reply to TS.INFO is not that of a time series"
                                             : NULL;
}

static void list_rule(struct copier *c, const struct series *s, const struct rule *r)
{
    c->survey.obstacles++;
    target_note(c->target,
                "%s: cannot store the rule from %s to %s of database %u: %s",
                master_address(c->master),
                target_quote(s->key).text,
                target_quote(r->destination).text,
                s->database,
                is_known(r) ? "a series has at most 32 rules" : "its aggregator is missing here");
}

/* A default rule of the master creates its destination, which no command of the stream names. */
static void take_info(struct copier *c, struct series *s, struct bytes *replies)
{
    s->info = blob_copy(take_reply(replies));
    s->unread = number_of(s, "totalSamples");
    s->stage = STAGE_DESCRIBED;
    struct bytes rules = elements_of(field_of(s, "rules"));
    unsigned count = 0;
    for (struct rule r; take_rule(&rules, &r);) {
        (void)find_or_add(c, s->database, r.destination);
        if (!is_known(&r) || count++ >= LIMIT_SERIES_RULES) {
            list_rule(c, s, &r);
        }
    }
    if (find_obstacle(s) != NULL) {
        leave_out(c, s, find_obstacle(s));
    }
}

static bool describe(struct copier *c)
{
    static const struct step types = {STAGE_NAMED, ask_type, take_type};
    static const struct step infos = {STAGE_FOUND, ask_info, take_info};
    for (size_t known = 0; known < count_of(c);) {
        known = count_of(c);
        if (!run_step(c, &types) || !run_step(c, &infos)) {
            return false;
        }
    }
    return survey_permits(&c->survey);
}

/* ---- samples --------------------------------------------------------------------------------- */

static void add_option(struct batch *b, const char *option, struct bytes value)
{
    if (value.size > 0) {
        batch_add_all(b, (struct bytes[]){bytes_of_text(option), value}, 2);
    }
}

/* IGNORE has to wait, because it might drop samples. */
static void create(struct copier *c, struct series *s)
{
    struct bytes labels = elements_of(field_of(s, "labels"));
    uint64_t chunk_size = number_of(s, "chunkSize");
    (void)begin(c, s, "DEL");
    struct batch *b = begin(c, s, "TS.CREATE");
    batch_add_words(b, "RETENTION %" PRIu64, number_of(s, "retentionTime"));
    if (ts_is_chunk_size(chunk_size)) {
        batch_add_words(b, "CHUNK_SIZE %" PRIu64, chunk_size);
    }
    add_option(b, "ENCODING", value_of(field_of(s, "chunkType")).text);
    add_option(b, "DUPLICATE_POLICY", value_of(field_of(s, "duplicatePolicy")).text);
    batch_add_words(b, "LABELS");
    for (struct bytes label; resp_reply_take(&labels, &label);) {
        label = elements_of(label);
        batch_add(b, take_value(&label).text);
        batch_add(b, take_value(&label).text);
    }
    s->stage = STAGE_COPYING;
}

static void ask_page(const struct copier *c, const struct series *s, struct batch *b)
{
    (void)c;
    ask_about(s, b, "TS.RANGE");
    batch_add_words(b, "%" PRIu64 " + COUNT %u", s->next_time, PAGE_SAMPLES);
}

/* An error of one sample would not fail TS.MADD, so each is checked here. */
static void take_page(struct copier *c, struct series *s, struct bytes *replies)
{
    struct bytes page = take_reply(replies);
    struct resp_value head = take_value(&page);
    struct batch *b = &c->target->batch;
    if (head.type != RESP_TYPE_ARRAY) {
        leave_out(c, s, "the reply to TS.RANGE is not a list of samples");
        return;
    }
    for (int64_t i = 0; i < head.count; i++, c->samples++) {
        bool is_pair = take_value(&page).count == 2;
        int64_t time = take_value(&page).integer;
        struct bytes value = take_value(&page).text;
        if (!is_pair || time < 0 || (uint64_t)time < s->next_time ||
            !ts_read_value(value, &(double){0})) {
            leave_out(c, s, "a sample is out of order, or its value is not a finite number");
            return;
        }
        if (i % MADD_SAMPLES == 0 || batch_is_full(b)) {
            (void)begin(c, s, "TS.MADD");
        } else {
            batch_add(b, s->key);
        }
        batch_add_words(b, "%" PRId64, time);
        batch_add(b, value);
        s->next_time = (uint64_t)time + 1;
    }
    s->unread -= MIN(s->unread, (uint64_t)head.count);
    if (head.count < (int64_t)PAGE_SAMPLES || s->next_time > TS_TIME_MAX) {
        s->stage = STAGE_COPIED;
    }
}

/* ---- rules ----------------------------------------------------------------------------------- */

/* Redis may list a rule whose destination has been replaced, until it next uses that. */
static bool leads_to(const struct series *s, const struct series *destination)
{
    return destination->stage == STAGE_COPIED &&
           bytes_equal(value_of(field_of(destination, "sourceKey")).text, s->key);
}

static void note_short_retention(struct copier *c, const struct series *s, const struct rule *r)
{
    uint64_t retention = number_of(s, "retentionTime");
    if (retention > 0 && retention < r->duration && s->next_time > 0) {
        target_note(c->target,
                    "%s of database %u keeps its samples for less than a bucket, so the next "
                    "bucket of %s may lack some",
                    target_quote(s->key).text,
                    s->database,
                    target_quote(r->destination).text);
    }
}

/* A duplicate has the rules aggregate its bucket anew. With FIRST it is never stored or ignored. */
static void add_rules(struct copier *c, const struct series *s)
{
    struct bytes rules = elements_of(field_of(s, "rules"));
    unsigned count = 0;
    for (struct rule r; take_rule(&rules, &r) && count < LIMIT_SERIES_RULES;) {
        if (is_known(&r) && leads_to(s, find_or_add(c, s->database, r.destination))) {
            struct batch *b = begin(c, s, "TS.CREATERULE");
            batch_add(b, r.destination);
            add_option(b, "AGGREGATION", r.aggregator);
            batch_add_words(b, "%" PRIu64 " %" PRIu64, r.duration, r.alignment);
            note_short_retention(c, s, &r);
            count++;
        }
    }
    if (count > 0 && s->next_time > 0) {
        batch_add_words(begin(c, s, "TS.ADD"),
                        "%" PRIu64 " 0 ON_DUPLICATE FIRST",
                        s->next_time - 1);
    }
}

static void complete(struct copier *c, const struct series *s)
{
    struct bytes change = value_of(field_of(s, "ignoreMaxValDiff")).text;
    uint64_t time = number_of(s, "ignoreMaxTimeDiff");
    add_rules(c, s);
    if (change.size > 0 && (time > 0 || !bytes_equal_text(change, "0"))) {
        struct batch *b = begin(c, s, "TS.ALTER");
        batch_add_words(b, "IGNORE %" PRIu64, time);
        batch_add(b, change);
    }
    if (s->expires_ms != 0) {
        batch_add_words(begin(c, s, "PEXPIREAT"), "%" PRIu64, s->expires_ms);
    }
}

static bool copy_all(struct copier *c)
{
    static const struct step pages = {STAGE_COPYING, ask_page, take_page};
    struct target *t = c->target;
    uint64_t copied = 0;
    bool is_good = master_info(c->master, &c->info, &t->error) == STATUS_OK && describe(c);
    for (size_t i = 0; i < count_of(c) && is_good; i++) {
        if (series_at(c, i)->stage == STAGE_DESCRIBED) {
            create(c, series_at(c, i));
            is_good = target_is_good(t) && c->pause->renew(c->pause);
        }
    }
    is_good = is_good && run_step(c, &pages) && survey_permits(&c->survey);
    for (size_t i = 0; i < count_of(c) && is_good; i++) {
        if (series_at(c, i)->stage == STAGE_COPIED) {
            complete(c, series_at(c, i));
            copied++;
            is_good = target_is_good(t) && c->pause->renew(c->pause);
        }
    }
    is_good = target_commit_soon(t, false, true) && is_good;
    if (is_good && copied > 0) {
        target_note(t,
                    "%s: its time series are stored: %" PRIu64 ", samples: %" PRIu64,
                    master_address(c->master),
                    copied,
                    c->samples);
    }
    return is_good;
}

/* A master without series need not allow TYPE. If it has one after all, results.c finds that. */
static bool is_needed(struct copier *c)
{
    struct error error;
    if (count_of(c) == 0 || uncertain_first_series(c->target, c->master.number) != NULL) {
        return count_of(c) > 0;
    }
    const char *words[] = {"TYPE", TARGET_CHECKPOINT_KEY, NULL};
    return master_ask(c->master, words, &(struct bytes){0}, &error) == STATUS_OK;
}

/* A run that has taken over does not know which of the uncertain keys are series. */
bool series_copy(struct target *t, struct master m, struct series_pause *pause)
{
    struct copier c = {.target = t, .master = m, .pause = pause, .all = buf_empty(SIZE_MAX)};
    struct uncertain_key *firsts[] = {uncertain_first(t, m.number),
                                      uncertain_first_series(t, m.number)};
    for (size_t i = 0; i < COUNT_OF(firsts); i++) {
        for (struct uncertain_key *u = firsts[i]; u != NULL; u = uncertain_next(t, u)) {
            (void)find_or_add(&c, u->database, u->key);
        }
    }
    survey_init(&c.survey, t);
    bool is_good = !is_needed(&c) || copy_all(&c);
    survey_deinit(&c.survey);
    for (size_t i = 0; i < count_of(&c); i++) {
        blob_unref(series_at(&c, i)->name);
        blob_unref(series_at(&c, i)->info);
        mem_free(series_at(&c, i));
    }
    omap_deinit(&c.by_name);
    buf_deinit(&c.all);
    return is_good;
}
