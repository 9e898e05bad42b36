#include "sim/clients/series/batch.h"

#include "base/protocol/resp_reply.h"

#define TIME_FIRST 100000
#define STEP_MAX 12u
#define DURATION_MAX 200
#define QUARTERS_MAX (1u << 30) /* Such values fill chunks quickly. */
#define SIBLINGS_MAX 2u
#define RANGE_MAX 40u

/* Each command is the number of its words and those words. A fault can only precede all writes. */
#define SCRIPT                                                                                     \
    "\"local r, i = {}, 1 while i <= #ARGV do local n = tonumber(ARGV[i]) "                        \
    "local v = redis.pcall(unpack(ARGV, i + 1, i + n)) "                                           \
    "if type(v) == 'table' and v.err and not v.err:find('TSDB') then return v end "                \
    "r[#r + 1] = v i = i + n + 1 end return r\""

static unsigned draw(struct prng *p, unsigned end)
{
    return (unsigned)prng_below(p, end);
}

static int64_t draw_between(struct prng *p, int64_t least, int64_t most)
{
    return (int64_t)prng_between(p, (uint64_t)least, (uint64_t)MAX(least, most));
}

static struct series_command *append(struct series_batch *b,
                                     enum series_verb verb,
                                     enum series_member member)
{
    struct series_command *c = &b->commands[b->count++];
    *c = (struct series_command){verb, member, .to = SERIES_TIME_END};
    return c;
}

struct series_family series_draw_family(struct prng *p, unsigned name)
{
    struct series_family f = {name, .alignment = draw(p, 5)};
    f.retention = prng_chance(p, 400) ? draw_between(p, 3 * DURATION_MAX, 6000) : 0;
    f.durations[SERIES_FINE] = draw_between(p, 5, 25);
    f.durations[SERIES_COARSE] = draw_between(p, 40, DURATION_MAX);
    series_family_add(&f, series_state_copy(NULL));
    return f;
}

/* ---- reads ----------------------------------------------------------------------------------- */

/* Most ranges are near the time, where something has just changed. */
static struct series_command *draw_read(struct series_batch *b, struct prng *p, int64_t time)
{
    static const enum series_verb verbs[] = {SERIES_OTHER,
                                             SERIES_INFO,
                                             SERIES_GET,
                                             SERIES_GET,
                                             SERIES_RANGE,
                                             SERIES_RANGE,
                                             SERIES_RANGE,
                                             SERIES_MGET,
                                             SERIES_MRANGE,
                                             SERIES_QUERYINDEX};
    enum series_verb verb = verbs[draw(p, COUNT_OF(verbs))];
    unsigned member = prng_chance(p, 500) ? SERIES_FINE + draw(p, 2) : draw(p, SERIES_MEMBERS);
    struct series_command *c = append(b, verb, member);
    c->colour = draw(p, SERIES_COLOURS + 1);
    c->is_latest = prng_chance(p, 500);
    c->is_reverse = prng_chance(p, 500);
    time = prng_chance(p, 250) ? draw_between(p, TIME_FIRST, time) : MAX(time, TIME_FIRST);
    if (prng_chance(p, 700)) {
        c->from = time - draw(p, DURATION_MAX);
        c->to = time + draw(p, DURATION_MAX);
    }
    c->count = c->from == 0 || prng_chance(p, 200) ? 1 + draw(p, RANGE_MAX) : 0;
    return c;
}

static void begin(struct series_batch *b, struct prng *p, const struct series_family *f)
{
    b->family = f->name;
    b->form = prng_chance(p, 650) ? SERIES_PIPELINE : SERIES_MULTI + draw(p, 2);
    b->count = 0;
}

void series_draw_reads(struct series_batch *b,
                       struct prng *p,
                       const struct series_family *f,
                       unsigned later)
{
    int64_t time = series_newest(&f->states[f->count - 1].members[SERIES_SOURCE]).time;
    begin(b, p, f);
    for (unsigned left = 1 + draw(p, 3); left > 0; left--) {
        struct series_command *c = draw_read(b, p, time);
        c->verb = c->verb == SERIES_OTHER ? SERIES_GET : c->verb;
        c->siblings = b->form == SERIES_PIPELINE ? draw(p, MIN(later, SIBLINGS_MAX) + 1) : 0;
    }
}

void series_read_whole(struct series_batch *b, const struct series_family *f)
{
    b->family = f->name;
    b->form = SERIES_PIPELINE;
    b->count = 0;
    for (unsigned i = 0; i < 2 * SERIES_MEMBERS; i++) {
        enum series_verb verb = i < SERIES_MEMBERS ? SERIES_INFO : SERIES_RANGE;
        append(b, verb, i % SERIES_MEMBERS)->is_latest = true;
    }
}

/* ---- writes ---------------------------------------------------------------------------------- */

/*
 * Hidden samples stay for the rules that were there when they were hidden. For a later rule it
 * depends on the chunks whether they count, so then no write comes near them.
 */
static int64_t earliest(const struct series_state *s, unsigned member)
{
    bool has_first_rules =
        s->rules == 2 && s->members[SERIES_FINE].rule > 0 && s->members[SERIES_COARSE].rule > 0;
    int64_t floor = s->members[member].floor;
    return MAX(TIME_FIRST, floor + (has_first_rules ? 0 : DURATION_MAX));
}

static int64_t draw_past(struct prng *p, const struct series_state *s, unsigned member)
{
    int64_t newest = series_newest(&s->members[member]).time;
    int64_t least = earliest(s, member);
    if (prng_chance(p, 100)) {
        return least;
    }
    return draw_between(p, prng_chance(p, 600) ? MAX(least, newest - 60) : least, newest);
}

static void draw_samples(struct series_command *c, struct prng *p, const struct series_state *s)
{
    int64_t newest[SERIES_MEMBERS];
    bool is_bulk = c->count > RANGE_MAX;
    for (unsigned m = 0; m < SERIES_MEMBERS; m++) {
        newest[m] = MAX(series_newest(&s->members[m]).time, TIME_FIRST);
    }
    for (unsigned i = 0; i < c->count; i++) {
        unsigned m = c->verb == SERIES_MADD && prng_chance(p, 100) ? SERIES_PLAIN : c->member;
        const struct modelled_series *own = &s->members[m];
        struct series_sample *it = &c->added[i];
        c->targets[i] = (uint8_t)m;
        it->value = (1 + draw(p, prng_chance(p, 800) ? QUARTERS_MAX : 40)) / 4.0;
        /* Later samples would raise the floor. */
        if (prng_chance(p, 350) && i < (is_bulk ? 1 : 3)) {
            it->time = draw_past(p, s, m) + (i > 0 ? i * STEP_MAX : 0);
            size_t next = series_rank(own, it->time);
            bool is_duplicate = next < series_size(own) && prng_chance(p, 400);
            it->time = is_duplicate ? series_at(own, next)->time : it->time;
        } else {
            it->time = newest[m] + 1 + draw(p, STEP_MAX);
        }
        newest[m] = MAX(newest[m], it->time);
    }
}

static void draw_add(struct series_batch *b, struct prng *p, const struct series_state *s)
{
    unsigned choice = draw(p, 10);
    enum series_verb verb = choice < 5 ? SERIES_ADD : choice < 8 ? SERIES_MADD : SERIES_INCRBY;
    struct series_command *c = append(b, verb, prng_chance(p, 950) ? SERIES_SOURCE : SERIES_PLAIN);
    c->policy = draw(p, SERIES_POLICIES);
    c->count = verb != SERIES_MADD ? 1 : 2 + draw(p, 8);
    if (verb == SERIES_MADD && prng_chance(p, series_size(s->members) < 900 ? 500 : 50)) {
        c->count = SERIES_ADDED_MAX - draw(p, SERIES_ADDED_MAX / 2);
    }
    draw_samples(c, p, s);
}

/* A series with a retention keeps a sample that is not hidden. */
static void draw_deletion(struct series_batch *b, struct prng *p, const struct series_state *s)
{
    const struct modelled_series *source = &s->members[SERIES_SOURCE];
    struct series_command *c = append(b, SERIES_DELETE, SERIES_SOURCE);
    size_t kept = series_rank(source, earliest(s, SERIES_SOURCE));
    c->from = draw_past(p, s, SERIES_SOURCE);
    if (source->floor > 0 && kept < series_size(source)) {
        c->from = MAX(c->from, series_at(source, kept)->time + 1);
    }
    c->to = c->from + draw(p, prng_chance(p, 800) ? 80 : 1000);
}

static void draw_setup(struct series_batch *b, struct prng *p, enum series_verb verb, unsigned m)
{
    struct series_command *c = append(b, verb, m);
    c->colour = draw(p, SERIES_COLOURS);
    c->aggregator = draw(p, prng_chance(p, 600) ? SERIES_COUNT + 1 : SERIES_AGGREGATORS);
}

/* These writes make sense only in exactly this state. */
static void draw_any(struct series_batch *b,
                     struct prng *p,
                     const struct series_family *f,
                     const struct series_state *s)
{
    unsigned m = SERIES_FINE + draw(p, 2);
    unsigned any = draw(p, SERIES_MEMBERS);
    unsigned choice = draw(p, 100);
    int64_t too_old = series_newest(&s->members[SERIES_SOURCE]).time - f->retention - 1;
    if (s->members[m].rule == 0 && choice < 50) {
        draw_setup(b, p, s->members[m].exists ? SERIES_LINK : SERIES_CREATE, m);
    } else if (choice < 4) {
        draw_setup(b, p, choice < 1 ? SERIES_DROP : SERIES_UNLINK, m);
    } else if (choice < 14 && s->members[any].exists) {
        draw_setup(b, p, SERIES_RELABEL, any);
    } else if (choice < 24) {
        draw_deletion(b, p, s);
    } else if (choice < 26 && f->retention > 0 && too_old > 0) {
        struct series_command *c = append(b, SERIES_ADD, SERIES_SOURCE);
        c->count = 1;
        c->added[0] = (struct series_sample){too_old, 1};
    } else {
        draw_add(b, p, s);
    }
}

static void draw_founding(struct series_batch *b, struct prng *p, const struct series_state *s)
{
    b->form = SERIES_MULTI + draw(p, 2);
    for (unsigned m = 0; m < SERIES_MEMBERS; m++) {
        draw_setup(b, p, s->members[m].exists ? SERIES_RELABEL : SERIES_CREATE, m);
    }
    draw_setup(b, p, SERIES_LINK, SERIES_FINE);
    draw_setup(b, p, SERIES_LINK, SERIES_COARSE);
}

void series_draw_writes(struct series_batch *b, struct prng *p, const struct series_family *f)
{
    const struct series_state *last = &f->states[f->count - 1];
    begin(b, p, f);
    if (!last->members[SERIES_SOURCE].exists) {
        draw_founding(b, p, last);
        return;
    }
    struct series_state s = series_state_copy(last);
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    for (unsigned left = 1 + draw(p, SERIES_WRITES_MAX); left > 0; left--) {
        const struct series_command *c = &b->commands[b->count];
        if (left == 1 && b->count > 0 && prng_chance(p, 40)) {
            append(b,
                   SERIES_DROP,
                   SERIES_SOURCE); /* The earlier writes have just queued buckets. */
        } else if (b->form != SERIES_PIPELINE || b->count == 0) {
            draw_any(b, p, f, &s);
        } else {
            draw_add(b, p, &s);
        }
        series_run(f, &s, c, &reply);
        int64_t time = c->count > 0 ? c->added[0].time : c->from;
        for (unsigned reads = draw(p, 3); reads > 0; reads--) {
            draw_read(b, p, time > 0 ? time : series_newest(&s.members[SERIES_SOURCE]).time);
        }
    }
    buf_deinit(&reply);
    series_state_deinit(&s);
}

/* ---- sending and judging --------------------------------------------------------------------- */

/* A script names only the keys of its commands, and not the other ends of their rules. */
static void put_keys(const struct series_batch *b, struct buf *out)
{
    unsigned members = 0;
    for (const struct series_command *c = b->commands; c < b->commands + b->count; c++) {
        unsigned own = c->member + (c->verb == SERIES_OTHER ? SERIES_MEMBERS : 0);
        members |= c->verb < SERIES_MGET ? 1u << own : 0;
        members |= c->verb == SERIES_LINK || c->verb == SERIES_UNLINK ? 1u << SERIES_SOURCE : 0;
        members |= c->verb == SERIES_MADD ? 1u << SERIES_PLAIN : 0;
    }
    buf_printf(out, " %d", __builtin_popcount(members));
    for (unsigned m = 0; members >> m != 0; m++) {
        if ((members >> m & 1) != 0) {
            buf_printf(out, " " SERIES_KEY, b->family, m);
        }
    }
}

size_t series_batch_put(const struct series_batch *b,
                        const struct series_family *f,
                        struct buf *out)
{
    struct buf text = buf_empty(BUF_UNBOUNDED);
    buf_append_text(out, b->form == SERIES_MULTI ? "MULTI\r\n" : "");
    if (b->form == SERIES_SCRIPT) {
        buf_append_text(out, "EVAL " SCRIPT);
        put_keys(b, out);
    }
    for (unsigned i = 0; i < b->count; i++) {
        unsigned words = 1;
        buf_clear(&text, SIZE_MAX);
        series_print(f, &b->commands[i], &text);
        for (size_t at = 0; at < text.size; at++) {
            words += text.data[at] == ' ' ? 1 : 0;
        }
        if (b->form == SERIES_SCRIPT) {
            buf_printf(out, " %u ", words);
        }
        buf_append_bytes(out, buf_bytes(&text));
        buf_append_text(out, b->form == SERIES_SCRIPT ? "" : "\r\n");
    }
    buf_append_text(out, b->form == SERIES_MULTI ? "EXEC\r\n" : "");
    buf_append_text(out, b->form == SERIES_SCRIPT ? "\r\n" : "");
    buf_deinit(&text);
    return b->form == SERIES_SCRIPT ? 1 : b->count + (b->form == SERIES_MULTI ? 2 : 0);
}

bool series_is_fault(struct bytes reply)
{
    return bytes_has_prefix(reply, bytes_of_text("-")) &&
           !bytes_has_prefix(reply, bytes_of_text("-ERR TSDB: ")) &&
           !bytes_has_prefix(reply, bytes_of_text("-TSDB: "));
}

struct bytes series_batch_take(struct series_batch *b, struct bytes told)
{
    struct bytes fault = {0};
    struct bytes reply = {0};
    struct resp_value head;
    memset(b->replies, 0, sizeof b->replies);
    for (unsigned i = 0; resp_reply_take(&told, &reply); i++) {
        if (series_is_fault(reply)) {
            fault = fault.size > 0 ? fault : reply;
        } else if (b->form == SERIES_PIPELINE) {
            b->replies[i] = reply;
        }
    }
    if (b->form == SERIES_PIPELINE || fault.size > 0 || reply.size == 0) {
        return fault;
    }
    struct bytes rest = reply;
    if (resp_value_read(&rest, &head) != STATUS_OK || head.count != b->count) {
        return reply; /* No fault explains it. */
    }
    for (unsigned i = 0; i < b->count && resp_reply_take(&rest, &b->replies[i]); i++) {
    }
    return fault;
}

const struct series_command *series_batch_judge(const struct series_batch *b,
                                                const struct series_family *f)
{
    if (b->form != SERIES_PIPELINE) {
        bool is_good =
            b->replies[0].size == 0 || series_explains(f, b->commands, b->replies, b->count);
        return is_good ? NULL : b->commands;
    }
    for (unsigned i = 0; i < b->count; i++) {
        const struct series_command *c = &b->commands[i];
        if (b->replies[i].size > 0 &&
            !(c->verb >= SERIES_MGET ? series_explains_each(f, c, b->replies[i])
                                     : series_explains(f, c, &b->replies[i], 1))) {
            return c;
        }
    }
    return NULL;
}
