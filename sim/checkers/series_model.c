#include "sim/checkers/series_model.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/decimal_double.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"

#define NAME_BYTES 32u

static const char *const aggregators[] = {"SUM", "COUNT", "AVG", "MIN", "MAX", "FIRST", "LAST"};
static const char *const policies[] = {"", " ON_DUPLICATE LAST", " ON_DUPLICATE BLOCK"};

/* ---- states ---------------------------------------------------------------------------------- */

struct series_state series_state_copy(const struct series_state *s)
{
    struct series_state copy = s != NULL ? *s : (struct series_state){0};
    copy.until_us = UINT64_MAX;
    for (unsigned m = 0; m < SERIES_MEMBERS; m++) {
        struct bytes samples = buf_bytes(&copy.members[m].samples);
        copy.members[m].samples = buf_empty(BUF_UNBOUNDED);
        buf_append_bytes(&copy.members[m].samples, samples);
    }
    return copy;
}

void series_state_deinit(struct series_state *s)
{
    for (unsigned m = 0; m < SERIES_MEMBERS; m++) {
        buf_deinit(&s->members[m].samples);
    }
}

void series_family_add(struct series_family *f, struct series_state s)
{
    f->states = mem_realloc(f->states, (f->count + 1) * sizeof s);
    f->states[f->count++] = s;
}

void series_family_deinit(struct series_family *f)
{
    for (size_t i = 0; i < f->count; i++) {
        series_state_deinit(&f->states[i]);
    }
    mem_free(f->states);
}

void series_family_since(struct series_family *f, uint64_t us)
{
    for (size_t i = 0; i < f->count; i++) {
        f->states[i].is_possible = f->states[i].until_us >= us;
    }
}

/* ---- samples --------------------------------------------------------------------------------- */

size_t series_rank(const struct modelled_series *s, int64_t time)
{
    size_t low = 0;
    for (size_t high = series_size(s); low < high;) {
        size_t middle = (low + high) / 2;
        if (series_at(s, middle)->time < time) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct series_sample *find(const struct modelled_series *s, int64_t time)
{
    size_t at = series_rank(s, time);
    return at < series_size(s) && series_at(s, at)->time == time ? series_at(s, at) : NULL;
}

static void put(struct modelled_series *s, struct series_sample sample)
{
    size_t at = series_rank(s, sample.time);
    if (find(s, sample.time) == NULL) {
        buf_append(&s->samples, &sample, sizeof sample);
        memmove(series_at(s, at + 1), series_at(s, at), (series_size(s) - 1 - at) * sizeof sample);
    }
    *series_at(s, at) = sample;
}

/* Removes the samples with from <= time < end, and returns their number. */
static size_t cut(struct modelled_series *s, int64_t from, int64_t end)
{
    size_t first = series_rank(s, from);
    size_t behind = MAX(first, series_rank(s, end));
    if (first < behind) {
        size_t bytes = (series_size(s) - behind) * sizeof(struct series_sample);
        memmove(series_at(s, first), series_at(s, behind), bytes);
        s->samples.size -= (behind - first) * sizeof(struct series_sample);
    }
    return behind - first;
}

/* ---- rules ----------------------------------------------------------------------------------- */

/* All times lie far behind the alignment. */
static int64_t bucket_of(const struct series_family *f, unsigned m, int64_t time)
{
    return time - (time - f->alignment) % f->durations[m];
}

/* Aggregates the samples of a bucket from some time on. Returns false if there are none. */
static bool aggregate(const struct series_family *f,
                      const struct series_state *s,
                      unsigned m,
                      int64_t from,
                      struct series_sample *out)
{
    const struct modelled_series *source = &s->members[SERIES_SOURCE];
    int64_t bucket = bucket_of(f, m, from);
    size_t first = series_rank(source, from);
    size_t end = series_rank(source, bucket + f->durations[m]);
    double all[SERIES_AGGREGATORS] = {0};
    for (size_t i = first; i < end; i++) {
        double value = series_at(source, i)->value;
        all[SERIES_SUM] += value;
        all[SERIES_COUNT]++;
        all[SERIES_AVG] = all[SERIES_SUM] / all[SERIES_COUNT];
        all[SERIES_MIN] = i == first ? value : MIN(all[SERIES_MIN], value);
        all[SERIES_MAX] = i == first ? value : MAX(all[SERIES_MAX], value);
        all[SERIES_FIRST] = series_at(source, first)->value;
        all[SERIES_LAST] = value;
    }
    *out = (struct series_sample){bucket, all[s->members[m].aggregator]};
    return first < end;
}

static bool aggregate_open(const struct series_family *f,
                           const struct series_state *s,
                           unsigned m,
                           struct series_sample *out)
{
    int64_t newest = series_newest(&s->members[SERIES_SOURCE]).time;
    int64_t since = s->members[m].since;
    return s->members[m].rule > 0 && newest > 0 && newest >= since &&
           aggregate(f, s, m, MAX(bucket_of(f, m, newest), since), out);
}

/* The bucket of this time has changed other than by a new sample at the end. */
static void correct(const struct series_family *f, struct series_state *s, unsigned m, int64_t time)
{
    struct series_sample bucket;
    if (bucket_of(f, m, time) + f->durations[m] > series_newest(&s->members[SERIES_SOURCE]).time) {
        s->members[m].since = 0;
    } else if (aggregate(f, s, m, bucket_of(f, m, time), &bucket)) {
        put(&s->members[m], bucket);
    }
}

/* ---- writes ---------------------------------------------------------------------------------- */

static int64_t retention_of(const struct series_family *f, unsigned m)
{
    return m == SERIES_SOURCE ? f->retention : 0;
}

static void add(const struct series_family *f,
                struct series_state *s,
                unsigned member,
                struct series_sample sample,
                enum series_policy policy,
                struct buf *out)
{
    struct modelled_series *own = &s->members[member];
    const struct series_sample *old = find(own, sample.time);
    int64_t newest = series_newest(own).time;
    int64_t retention = retention_of(f, member);
    struct series_sample open;
    if (retention > 0 && sample.time < newest - retention) {
        resp_write_error(out, "ERR TSDB: Timestamp is older than retention");
        return;
    }
    if (old != NULL && policy == SERIES_BLOCKS) {
        resp_write_error(out,
                         "ERR TSDB: Error at upsert, update is not supported when "
                         "DUPLICATE_POLICY is set to BLOCK mode");
        return;
    }
    sample.value += old != NULL && policy == SERIES_ADDS_UP ? old->value : 0;
    for (unsigned m = 0; member == SERIES_SOURCE && m < SERIES_MEMBERS; m++) {
        if (aggregate_open(f, s, m, &open) && sample.time >= open.time + f->durations[m]) {
            put(&s->members[m], open);
        }
    }
    put(own, sample);
    for (unsigned m = 0; member == SERIES_SOURCE && m < SERIES_MEMBERS; m++) {
        if (s->members[m].rule > 0 && sample.time <= newest) {
            correct(f, s, m, sample.time);
        }
    }
    own->floor = retention > 0 ? MAX(own->floor, sample.time - retention) : 0;
    resp_write_integer(out, sample.time);
}

/* If the newest samples go, the bucket before them is open again, and leaves the destination. */
static size_t delete_span(const struct series_family *f,
                          struct series_state *s,
                          const struct series_command *c)
{
    struct modelled_series *own = &s->members[c->member];
    int64_t from = MAX(c->from, own->floor);
    int64_t to = MIN(c->to, series_newest(own).time);
    size_t removed = cut(own, from, to + 1);
    int64_t newest = series_newest(own).time;
    from = newest > 0 ? MIN(from, newest) : from;
    for (unsigned m = 0; removed > 0 && c->member == SERIES_SOURCE && m < SERIES_MEMBERS; m++) {
        if (s->members[m].rule > 0) {
            cut(&s->members[m], bucket_of(f, m, from), bucket_of(f, m, to) + f->durations[m]);
            correct(f, s, m, from);
            correct(f, s, m, to);
        }
    }
    return removed;
}

/* The rules of a source end with it, but its destinations keep each bucket that it has closed. */
static unsigned drop(struct series_state *s, unsigned member)
{
    struct modelled_series *own = &s->members[member];
    unsigned dropped = own->exists ? 1 : 0;
    own->samples.size = 0;
    *own = (struct modelled_series){.samples = own->samples};
    if (member == SERIES_SOURCE) {
        s->rules = s->members[SERIES_FINE].rule = s->members[SERIES_COARSE].rule = 0;
    }
    return dropped;
}

static void run_write(const struct series_family *f,
                      struct series_state *s,
                      const struct series_command *c,
                      struct buf *out)
{
    struct modelled_series *own = &s->members[c->member];
    struct series_sample next = {c->added[0].time, c->added[0].value + series_newest(own).value};
    if (c->verb == SERIES_ADD) {
        add(f, s, c->member, c->added[0], c->policy, out);
    } else if (c->verb == SERIES_MADD) {
        resp_write_array(out, c->count);
        for (unsigned i = 0; i < c->count; i++) {
            add(f, s, c->targets[i], c->added[i], SERIES_ADDS_UP, out);
        }
    } else if (c->verb == SERIES_INCRBY && next.time < series_newest(own).time) {
        resp_write_error(
            out,
            "TSDB: timestamp must be equal to or higher than the maximum existing timestamp");
    } else if (c->verb == SERIES_INCRBY) {
        add(f, s, c->member, next, SERIES_REPLACES, out);
    } else if (c->verb == SERIES_DELETE) {
        resp_write_integer(out, (int64_t)delete_span(f, s, c));
    } else if (c->verb == SERIES_DROP) {
        resp_write_integer(out, drop(s, c->member));
    } else if (c->verb == SERIES_LINK || c->verb == SERIES_UNLINK) {
        own->rule = c->verb == SERIES_LINK ? ++s->rules : 0;
        own->aggregator = c->aggregator;
        own->since = series_newest(&s->members[SERIES_SOURCE]).time + 1;
        resp_write_simple(out, "OK");
    } else {
        own->exists = true;
        own->colour = c->colour;
        resp_write_simple(out, "OK");
    }
}

/* ---- reads ----------------------------------------------------------------------------------- */

static void write_key(struct buf *out, unsigned family, unsigned member)
{
    char key[NAME_BYTES];
    (void)snprintf(key, sizeof key, SERIES_KEY, family, member);
    resp_write_bulk_text(out, key);
}

/* Its value is the first letter of its name, and a number. */
static void write_label(struct buf *out, const char *name, unsigned number)
{
    char value[NAME_BYTES];
    (void)snprintf(value, sizeof value, "%c%u", name[0], number);
    resp_write_array(out, 2);
    resp_write_bulk_text(out, name);
    resp_write_bulk_text(out, value);
}

static void write_sample(struct buf *out, struct series_sample sample)
{
    char text[DECIMAL_DOUBLE_BYTES + 1];
    text[decimal_of_double(sample.value, text)] = '\0';
    resp_write_array(out, 2);
    resp_write_integer(out, sample.time);
    resp_write_simple(out, text);
}

static void write_samples(const struct series_family *f,
                          const struct series_state *s,
                          unsigned m,
                          const struct series_command *c,
                          struct buf *out)
{
    const struct modelled_series *own = &s->members[m];
    struct series_sample open = {0};
    bool has_open =
        c->is_latest && aggregate_open(f, s, m, &open) && open.time > series_newest(own).time;
    if (c->verb == SERIES_GET || c->verb == SERIES_MGET) {
        if (has_open || series_size(own) > 0) {
            write_sample(out, has_open ? open : series_newest(own));
        } else {
            resp_write_array(out, 0);
        }
        return;
    }
    size_t first = series_rank(own, MAX(c->from, own->floor));
    size_t end = MAX(first, series_rank(own, MIN(c->to, SERIES_TIME_END - 1) + 1));
    size_t all = end - first + (has_open && open.time >= c->from && open.time <= c->to ? 1 : 0);
    size_t count = c->count > 0 ? MIN(all, c->count) : all;
    resp_write_array(out, count);
    for (size_t i = 0; i < count; i++) {
        size_t at = first + (c->is_reverse ? all - 1 - i : i);
        write_sample(out, at < end ? *series_at(own, at) : open);
    }
}

static void write_labels(const struct series_family *f, unsigned colour, struct buf *out)
{
    resp_write_array(out, 2);
    write_label(out, "metric", f->name);
    write_label(out, "colour", colour);
}

static void write_rules(const struct series_family *f,
                        const struct series_state *s,
                        struct buf *out)
{
    bool is_swapped = s->members[SERIES_COARSE].rule < s->members[SERIES_FINE].rule;
    resp_write_array(out,
                     (s->members[SERIES_FINE].rule > 0 ? 1u : 0u) +
                         (s->members[SERIES_COARSE].rule > 0 ? 1u : 0u));
    for (unsigned i = 0; i < 2; i++) {
        unsigned m = (i == 0) == is_swapped ? SERIES_COARSE : SERIES_FINE;
        if (s->members[m].rule > 0) {
            resp_write_array(out, 4);
            write_key(out, f->name, m);
            resp_write_integer(out, f->durations[m]);
            resp_write_simple(out, aggregators[s->members[m].aggregator]);
            resp_write_integer(out, f->alignment);
        }
    }
}

/* It has only the values of these fields. */
static const char *const info_fields[] = {"totalSamples",
                                          "firstTimestamp",
                                          "lastTimestamp",
                                          "retentionTime",
                                          "labels",
                                          "sourceKey",
                                          "rules"};

static void write_info(const struct series_family *f,
                       const struct series_state *s,
                       unsigned m,
                       struct buf *out)
{
    const struct modelled_series *own = &s->members[m];
    size_t first = series_rank(own, own->floor);
    resp_write_integer(out, (int64_t)(series_size(own) - first));
    resp_write_integer(out, first < series_size(own) ? series_at(own, first)->time : 0);
    resp_write_integer(out, series_newest(own).time);
    resp_write_integer(out, retention_of(f, m));
    write_labels(f, own->colour, out);
    if (own->rule > 0) {
        write_key(out, f->name, SERIES_SOURCE);
    } else {
        resp_write_null(out, 2);
    }
    if (m == SERIES_SOURCE) {
        write_rules(f, s, out);
    } else {
        resp_write_array(out, 0);
    }
}

static bool matches(const struct modelled_series *s, const struct series_command *c)
{
    return s->exists && (c->colour == SERIES_COLOURS || c->colour == s->colour);
}

static void write_match(const struct series_family *f,
                        const struct series_state *s,
                        unsigned m,
                        const struct series_command *c,
                        struct buf *out)
{
    if (c->verb != SERIES_QUERYINDEX) {
        resp_write_array(out, 3);
    }
    write_key(out, f->name, m);
    if (c->verb != SERIES_QUERYINDEX) {
        write_labels(f, s->members[m].colour, out);
        write_samples(f, s, m, c, out);
    }
}

void series_run(const struct series_family *f,
                struct series_state *s,
                const struct series_command *c,
                struct buf *out)
{
    size_t found = 0;
    if (series_is_write(c)) {
        run_write(f, s, c, out);
    } else if (c->verb == SERIES_OTHER) {
        resp_write_integer(out, 0);
    } else if (c->verb >= SERIES_MGET) {
        for (unsigned m = 0; m < SERIES_MEMBERS; m++) {
            found += matches(&s->members[m], c) ? 1 : 0;
        }
        resp_write_array(out, found);
        for (unsigned m = 0; m < SERIES_MEMBERS; m++) {
            if (matches(&s->members[m], c)) {
                write_match(f, s, m, c, out);
            }
        }
    } else if (!s->members[c->member].exists) {
        resp_write_error(out, "ERR TSDB: the key does not exist");
    } else if (c->verb == SERIES_INFO) {
        write_info(f, s, c->member, out);
    } else {
        write_samples(f, s, c->member, c, out);
    }
}

/* ---- the words of commands ------------------------------------------------------------------- */

static void print_read(const struct series_family *f,
                       const struct series_command *c,
                       struct buf *out)
{
    static const char *const names[][2] = {
        [SERIES_OTHER] = {"HDEL", "EXISTS"},
        [SERIES_INFO] = {"TS.INFO", "TS.INFO"},
        [SERIES_GET] = {"TS.GET", "TS.GET"},
        [SERIES_RANGE] = {"TS.RANGE", "TS.REVRANGE"},
        [SERIES_MGET] = {"TS.MGET", "TS.MGET"},
        [SERIES_MRANGE] = {"TS.MRANGE", "TS.MREVRANGE"},
        [SERIES_QUERYINDEX] = {"TS.QUERYINDEX", "TS.QUERYINDEX"},
    };
    bool is_range = c->verb == SERIES_RANGE || c->verb == SERIES_MRANGE;
    buf_append_text(out, names[c->verb][c->is_reverse]);
    if (c->verb == SERIES_OTHER) {
        buf_printf(out, " " SERIES_KEY " metric:none", f->name, SERIES_MEMBERS + c->member);
    } else if (c->verb < SERIES_MGET) {
        buf_printf(out, " " SERIES_KEY, f->name, c->member);
    }
    if (is_range) {
        buf_printf(out, " %" PRId64 " %" PRId64, c->from, c->to);
    }
    if (c->is_latest && c->verb > SERIES_INFO && c->verb != SERIES_QUERYINDEX) {
        buf_append_text(out, " LATEST");
    }
    if (is_range && c->count > 0) {
        buf_printf(out, " COUNT %u", c->count);
    }
    if (c->verb < SERIES_MGET) {
        return;
    }
    buf_append_text(out, c->verb == SERIES_QUERYINDEX ? " metric=" : " WITHLABELS FILTER metric=");
    for (unsigned i = 0; i <= c->siblings; i++) {
        buf_printf(out, "%sm%u", i > 0 ? "," : c->siblings > 0 ? "(" : "", f->name + i);
    }
    buf_append_text(out, c->siblings > 0 ? ")" : "");
    if (c->colour < SERIES_COLOURS) {
        buf_printf(out, " colour=c%u", c->colour);
    }
}

static void print_samples(const struct series_family *f,
                          const struct series_command *c,
                          struct buf *out)
{
    buf_append_text(out, c->verb == SERIES_ADD ? "TS.ADD" : "TS.MADD");
    for (unsigned i = 0; i < c->count; i++) {
        const struct series_sample *it = &c->added[i];
        buf_printf(out, " " SERIES_KEY, f->name, (unsigned)c->targets[i]);
        buf_printf(out, " %" PRId64 " %.2f", it->time, it->value);
    }
    buf_append_text(out, c->verb == SERIES_ADD ? policies[c->policy] : "");
}

void series_print(const struct series_family *f, const struct series_command *c, struct buf *out)
{
    char key[NAME_BYTES];
    (void)snprintf(key, sizeof key, SERIES_KEY, f->name, c->member);
    if (!series_is_write(c)) {
        print_read(f, c, out);
    } else if (c->verb == SERIES_ADD || c->verb == SERIES_MADD) {
        print_samples(f, c, out);
    } else if (c->verb == SERIES_INCRBY) {
        const struct series_sample *it = c->added;
        buf_printf(out, "TS.INCRBY %s %.2f TIMESTAMP %" PRId64, key, it->value, it->time);
    } else if (c->verb == SERIES_DELETE) {
        buf_printf(out, "TS.DEL %s %" PRId64 " %" PRId64, key, c->from, c->to);
    } else if (c->verb == SERIES_DROP) {
        buf_printf(out, "DEL %s", key);
    } else if (c->verb == SERIES_UNLINK) {
        buf_printf(out, "TS.DELETERULE " SERIES_KEY " %s", f->name, SERIES_SOURCE, key);
    } else if (c->verb == SERIES_LINK) {
        buf_printf(out, "TS.CREATERULE " SERIES_KEY " %s", f->name, SERIES_SOURCE, key);
        buf_printf(out, " AGGREGATION %s", aggregators[c->aggregator]);
        buf_printf(out, " %" PRId64 " %" PRId64, f->durations[c->member], f->alignment);
    } else {
        buf_printf(out, "TS.%s %s", c->verb == SERIES_CREATE ? "CREATE" : "ALTER", key);
        if (c->verb == SERIES_CREATE) {
            int64_t retention = retention_of(f, c->member);
            buf_printf(out, " RETENTION %" PRId64 " DUPLICATE_POLICY SUM", retention);
        }
        buf_printf(out, " LABELS metric m%u colour c%u", f->name, c->colour);
    }
}

/* ---- judging --------------------------------------------------------------------------------- */

static bool is_same_info(struct bytes told, struct bytes wanted)
{
    struct resp_value v;
    struct bytes value;
    struct bytes modelled;
    size_t field = 0;
    if (resp_value_read(&told, &v) != STATUS_OK || v.type != RESP_TYPE_ARRAY) {
        return false;
    }
    while (field < COUNT_OF(info_fields) && resp_value_read(&told, &v) == STATUS_OK &&
           resp_reply_take(&told, &value)) {
        if (bytes_equal_text(v.text, info_fields[field])) {
            if (!resp_reply_take(&wanted, &modelled) || !bytes_equal(value, modelled)) {
                return false;
            }
            field++;
        }
    }
    return field == COUNT_OF(info_fields);
}

bool series_agrees(const struct series_family *f,
                   struct series_state *s,
                   const struct series_command *commands,
                   const struct bytes *replies,
                   size_t count)
{
    struct buf wanted = buf_empty(BUF_UNBOUNDED);
    bool agrees = true;
    for (size_t i = 0; i < count && agrees; i++) {
        buf_clear(&wanted, SIZE_MAX);
        series_run(f, s, &commands[i], &wanted);
        agrees = bytes_equal(replies[i], buf_bytes(&wanted)) ||
                 (commands[i].verb == SERIES_INFO && is_same_info(replies[i], buf_bytes(&wanted)));
    }
    buf_deinit(&wanted);
    return agrees;
}

bool series_explains(const struct series_family *f,
                     const struct series_command *reads,
                     const struct bytes *replies,
                     size_t count)
{
    for (size_t i = f->count; i > 0; i--) {
        struct series_state *s = &f->states[i - 1];
        if (s->is_possible && series_agrees(f, s, reads, replies, count)) {
            return true;
        }
    }
    return false;
}

/* Returns the element of a query's reply that is about this member, or no bytes. */
static struct bytes find_match(const struct series_family *f, unsigned m, struct bytes elements)
{
    char key[NAME_BYTES];
    (void)snprintf(key, sizeof key, SERIES_KEY, f->name, m);
    for (struct bytes element; resp_reply_take(&elements, &element);) {
        struct bytes rest = element;
        struct resp_value v = {0};
        while (resp_value_read(&rest, &v) == STATUS_OK && v.type == RESP_TYPE_ARRAY) {
        }
        if (bytes_equal_text(v.text, key)) {
            return element;
        }
    }
    return (struct bytes){0};
}

static bool explains_match(const struct series_family *f,
                           unsigned m,
                           const struct series_command *query,
                           struct bytes element)
{
    struct buf wanted = buf_empty(BUF_UNBOUNDED);
    bool is_explained = false;
    for (const struct series_state *s = f->states; s < f->states + f->count && !is_explained; s++) {
        buf_clear(&wanted, SIZE_MAX);
        if (s->is_possible && matches(&s->members[m], query)) {
            write_match(f, s, m, query, &wanted);
        }
        is_explained = s->is_possible && bytes_equal(element, buf_bytes(&wanted));
    }
    buf_deinit(&wanted);
    return is_explained;
}

bool series_explains_each(const struct series_family *f,
                          const struct series_command *query,
                          struct bytes reply)
{
    struct resp_value head;
    if (resp_value_read(&reply, &head) != STATUS_OK || head.type != RESP_TYPE_ARRAY) {
        return false;
    }
    for (const struct series_family *it = f; it <= f + query->siblings; it++) {
        for (unsigned m = 0; m < SERIES_MEMBERS; m++) {
            struct bytes element = find_match(it, m, reply);
            if (!explains_match(it, m, query, element)) {
                return false;
            }
            head.count -= element.size > 0 ? 1 : 0;
        }
    }
    return head.count == 0;
}
