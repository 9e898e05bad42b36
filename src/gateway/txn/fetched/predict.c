/*
 * A script that runs at the gateway pays a round trip for each key that it misses. But most scripts
 * with many keys build them in a loop, so a few misses give the others away. A *series* is a row of
 * keys that differ in one place only, where they have a counter or the words of a list. The lists
 * are the script's arguments and its latest replies with several elements.
 *
 *     reply to SMEMBERS      ann   bob   eve   joe
 *                             │     │     │     └──► user:joe:age   predicted
 *                             │     │     └────────► user:eve:age   predicted
 *                             │     └──────────────► user:bob:age   missed now
 *                             └────────────────────► user:ann:age   the last key of a series
 *
 * For each miss we try every word and every number that its key contains. One matches if the last
 * key of some series is the same around it, and has a nearby word or number in its place. The
 * longest match wins, and the order of the two gives the direction. A miss without a match begins a
 * new series. Each prediction of a series is PREDICT_GROWTH times as long as the one before, so a
 * long loop waits rarely and a short one wastes little. A wrong key costs only its fetch
 * (SCRIPT-8).
 */
#include "gateway/txn/fetched/predict.h"

#include <inttypes.h>
#include <string.h>

#include "base/protocol/resp_reply.h"

#define REPLY_BYTES ((size_t)4 * MIB)
/* Two keys of a series may be so far apart, because a script may skip some words or numbers. */
#define NEAR 16
/* One miss tries at most so many places at which a word stands in its key. */
#define TRIES_MAX 256u
#define DIGITS_MAX 18u

/* The missed key continues a series, and only `size` bytes from `at` on vary in that. */
struct match {
    struct predict_series *series; /* NULL if there is no match */
    size_t at;
    size_t size;
    const struct bytes *words; /* NULL for a counter */
    int64_t position;          /* the index of the word, or the counter */
    int64_t end;               /* All positions are below this. */
    int64_t step;              /* 1 or -1 */
};

void predictor_init(struct predictor *p)
{
    *p = (struct predictor){0};
    for (size_t i = 0; i < PREDICT_REPLIES; i++) {
        buf_init(&p->replies[i].text, REPLY_BYTES);
        buf_init(&p->replies[i].words, PREDICT_WORDS * sizeof(struct bytes));
    }
    for (size_t i = 0; i < PREDICT_SERIES; i++) {
        buf_init(&p->series[i].key, BUF_UNBOUNDED);
    }
}

void predictor_deinit(struct predictor *p)
{
    for (size_t i = 0; i < PREDICT_REPLIES; i++) {
        buf_deinit(&p->replies[i].text);
        buf_deinit(&p->replies[i].words);
    }
    for (size_t i = 0; i < PREDICT_SERIES; i++) {
        buf_deinit(&p->series[i].key);
    }
}

/* ---- lists of words -------------------------------------------------------------------------- */

void predictor_note_reply(struct predictor *p, struct bytes reply)
{
    struct resp_value head;
    struct predict_reply *r = p->replies;
    if (resp_value_read(&reply, &head) != STATUS_OK || head.count < 2) {
        return;
    }
    for (size_t i = 1; i < PREDICT_REPLIES; i++) {
        if (p->replies[i].rank < r->rank) {
            r = &p->replies[i];
        }
    }
    buf_clear(&r->text, SIZE_MAX);
    buf_clear(&r->words, SIZE_MAX);
    buf_append(&r->text, reply.data, MIN(reply.size, REPLY_BYTES));
    r->rank = ++p->reply_count;
}

/* Returns the number of words. */
static size_t split(struct predict_reply *r)
{
    struct bytes rest = r->words.size == 0 ? buf_bytes(&r->text) : (struct bytes){0};
    struct resp_value v;
    for (size_t i = 0;
         i < PREDICT_WORDS && rest.size > 0 && resp_value_read(&rest, &v) == STATUS_OK;
         i++) {
        if (v.type == RESP_TYPE_BULK && v.text.size > 0) {
            buf_append(&r->words, &v.text, sizeof v.text);
        }
    }
    return r->words.size / sizeof(struct bytes);
}

/* Returns what `other` has in place of the varying bytes, or nothing if it differs elsewhere. */
static struct bytes varying_in(struct bytes other, struct bytes key, const struct match *m)
{
    size_t tail = key.size - m->at - m->size;
    bool is_alike = other.size > m->at + tail && memcmp(other.data, key.data, m->at) == 0 &&
                    memcmp(other.data + other.size - tail, key.data + key.size - tail, tail) == 0;
    return is_alike ? bytes_of(other.data + m->at, other.size - m->at - tail) : (struct bytes){0};
}

/* Completes a match if the last key of some series has a neighbour of its word. */
static bool find_neighbour(struct predictor *p, struct bytes key, struct match *m)
{
    for (struct predict_series *s = p->series; s < p->series + PREDICT_SERIES; s++) {
        struct bytes word = varying_in(buf_bytes(&s->key), key, m);
        for (int64_t i = m->position - NEAR; word.size > 0 && i <= m->position + NEAR; i++) {
            if (i >= 0 && i < m->end && i != m->position && bytes_equal(m->words[i], word)) {
                m->series = s;
                m->step = i < m->position ? 1 : -1;
                return true;
            }
        }
    }
    return false;
}

/* Returns true if the list has a better match. The longest word wins, as "5" is also in "1025". */
static bool match_words(struct predictor *p,
                        struct bytes key,
                        const struct bytes *words,
                        size_t count,
                        struct match *best)
{
    struct match m = {.words = words, .end = (int64_t)MIN(count, PREDICT_WORDS)};
    size_t size_before = best->size;
    for (unsigned tries = 0; m.position < m.end && tries < TRIES_MAX; m.position++) {
        struct bytes word = words[m.position];
        m.size = word.size;
        for (m.at = 0; m.size > best->size && m.at + m.size <= key.size; m.at++, tries++) {
            const uint8_t *found = memmem(key.data + m.at, key.size - m.at, word.data, word.size);
            if (found == NULL) {
                break;
            }
            m.at = (size_t)(found - key.data);
            if (find_neighbour(p, key, &m)) {
                *best = m;
            }
        }
    }
    return best->size > size_before;
}

/* ---- counters -------------------------------------------------------------------------------- */

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* Unlike bytes_to_i64, this takes leading zeros. */
static bool read_counter(struct bytes digits, int64_t *out_value)
{
    *out_value = 0;
    for (size_t i = 0; i < digits.size; i++) {
        if (i == DIGITS_MAX || !is_digit(digits.data[i])) {
            return false;
        }
        *out_value = 10 * *out_value + (digits.data[i] - '0');
    }
    return digits.size > 0;
}

/* The series whose counter is closest wins. */
static struct match match_counter(struct predictor *p, struct bytes key)
{
    struct match best = {0};
    int64_t closest = NEAR + 1;
    for (struct match m = {.end = INT64_MAX}; m.at < key.size; m.at += m.size + 1) {
        m.size = 0;
        while (m.at + m.size < key.size && is_digit(key.data[m.at + m.size])) {
            m.size++;
        }
        bool is_counter = read_counter(bytes_of(key.data + m.at, m.size), &m.position);
        for (m.series = p->series; is_counter && m.series < p->series + PREDICT_SERIES;
             m.series++) {
            int64_t last = 0;
            bool is_alike = read_counter(varying_in(buf_bytes(&m.series->key), key, &m), &last);
            m.step = last <= m.position ? 1 : -1;
            int64_t distance = (m.position - last) * m.step;
            if (is_alike && distance > 0 && distance < closest) {
                closest = distance;
                best = m;
            }
        }
    }
    return best;
}

/* ---- series ---------------------------------------------------------------------------------- */

static struct match find_match(struct predictor *p, const struct prediction *wanted)
{
    struct match best = {0};
    struct predict_reply *source = NULL;
    (void)match_words(p, wanted->missed, p->args, p->arg_count, &best);
    for (struct predict_reply *r = p->replies; r < p->replies + PREDICT_REPLIES; r++) {
        size_t count = split(r);
        if (match_words(p, wanted->missed, (const void *)r->words.data, count, &best)) {
            source = r;
        }
    }
    struct match counter = match_counter(p, wanted->missed);
    if (counter.size > best.size) {
        return counter;
    }
    if (source != NULL) {
        /* The list must outlast the replies that the script gets for the predicted keys. */
        source->rank = p->reply_count + (uint64_t)PREDICT_SERIES * wanted->keys_max;
    }
    return best;
}

static struct predict_series *new_series(struct predictor *p)
{
    struct predict_series *s = p->series;
    for (size_t i = 1; i < PREDICT_SERIES; i++) {
        if (p->series[i].rank < s->rank) {
            s = &p->series[i];
        }
    }
    s->window = 0;
    return s;
}

/* Moves the series on to its next key. Returns false at its end. */
static bool advance(struct match *m, struct bytes key)
{
    struct buf *out = &m->series->key;
    m->position += m->step;
    if (m->position < 0 || m->position >= m->end ||
        (m->words != NULL && key.size - m->size + m->words[m->position].size > PREDICT_KEY_BYTES)) {
        return false;
    }
    buf_clear(out, SIZE_MAX);
    buf_append(out, key.data, m->at);
    if (m->words != NULL) {
        buf_append_bytes(out, m->words[m->position]);
    } else {
        buf_printf(out, "%0*" PRId64, key.data[m->at] == '0' ? (int)m->size : 1, m->position);
    }
    buf_append(out, key.data + m->at + m->size, key.size - m->at - m->size);
    return true;
}

void predictor_predict(struct predictor *p, const struct prediction *wanted)
{
    if (wanted->missed.size == 0 || wanted->missed.size > PREDICT_KEY_BYTES) {
        return;
    }
    struct match m = find_match(p, wanted);
    struct predict_series *s = m.series != NULL ? m.series : new_series(p);
    s->rank = ++p->miss_count;
    buf_clear(&s->key, SIZE_MAX);
    buf_append_bytes(&s->key, wanted->missed);
    if (m.series == NULL) {
        return;
    }
    if (m.words == NULL && s->window == 0 && wanted->keys_min == 0) {
        s->window = 1; /* Two numbers are often all, as when one job ends and the next begins. */
        return;
    }
    uint32_t window = PREDICT_GROWTH * (s->window > 0 ? s->window : 1);
    window = MAX(window, wanted->keys_min);
    s->window = MIN(window, wanted->keys_max);
    for (uint32_t i = 0; i < s->window && advance(&m, wanted->missed); i++) {
        wanted->fn(wanted->ctx, buf_bytes(&s->key));
    }
}
