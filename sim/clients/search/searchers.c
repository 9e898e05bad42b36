#include "sim/clients/search/searchers.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/level.h"

#define PURPOSE_SEARCHERS 0x736561726368u
#define THINK_US_MAX (40 * MS_US)
#define PATIENCE_US (12 * SECOND_US)
#define NAME_BYTES 48u
#define TEXT_BYTES 128u
/* With so much, a hash has pages. */
#define PADDING_BYTES 5000
#define FINAL_SEARCHES 8u
#define OWN_SEARCHES_PER_MILLE 150
#define FLUSHES_PER_MILLE 60
#define LONG_TTL_S 1000000u /* It does not end, even if all clocks go ahead by six days. */

static void fire_write(void *owner, void *item, uint64_t tag);
static void fire_search(void *owner, void *item, uint64_t tag);

static unsigned draw(struct searchers *s, unsigned end)
{
    return (unsigned)prng_below(&s->prng, end);
}

static void act_later(struct searchers *s, void (*fire)(void *owner, void *item, uint64_t tag))
{
    uint64_t us = workload_rest_us(s->writer.workload, &s->prng, THINK_US_MAX);
    world_schedule(s->writer.workload->world, s->final_left > 0 ? MS_US : us, fire, s, NULL, 0);
}

/* Returns false if the asker must rest now. */
static bool may_ask(struct searchers *s,
                    struct asker *a,
                    void (*fire)(void *owner, void *item, uint64_t tag))
{
    struct sim_network *network = a->workload->network;
    if (a->is_busy || (a == &s->searcher && s->final_left > 0)) {
        return !a->is_busy;
    }
    if (!s->options.is_on) {
        asker_hang_up(a);
        return false;
    }
    if (!sim_cluster_has_level(network, LEVEL_SEARCH)) {
        act_later(s, fire);
        return false;
    }
    if (prng_chance(&s->prng, 100)) {
        asker_hang_up(a);
        a->node = draw(s, network->machine_count);
    }
    return true;
}

static uint64_t slowest_clock_ms(const struct searchers *s)
{
    const struct sim_network *network = s->writer.workload->network;
    uint64_t ms = UINT64_MAX;
    for (unsigned i = 0; i < network->machine_count; i++) {
        ms = MIN(ms, sim_env_wall_us(network->machines[i]) / MS_US);
    }
    return ms;
}

static void draw_query(struct searchers *s, struct model_query *q)
{
    const struct world *world = s->writer.workload->world;
    *q = model_query_draw(&s->prng);
    /* After a jump the cluster may rightly go by another time than its machines. */
    q->expired_ms = world->fault_count[SIM_FAULT_CLOCK_JUMP] > 0 ? 0 : slowest_clock_ms(s);
    q->sent_us = world->now_us;
}

static void add_query(struct searchers *s, struct asker *a, const struct model_query *q)
{
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof name, "found%u", s->index);
    model_query_append(asker_add_encoded(a), q, name);
}

static bool is_missing(const struct resp_value *reply)
{
    return reply->type == RESP_TYPE_ERROR &&
           (bytes_equal_text(reply->text, "Unknown index name") ||
            bytes_has_prefix(reply->text, bytes_of_text("ERR found")));
}

/* A fault may hold up its worker. */
static bool is_given_up(const struct searchers *s, const struct resp_value *reply)
{
    return bytes_has_prefix(reply->text, bytes_of_text("ERR the search has taken more than")) &&
           s->options.is_on;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void join(char out[TEXT_BYTES], const char *const *names, unsigned bits, const char *between)
{
    size_t size = 0;
    out[0] = '\0';
    for (unsigned i = 0; bits >> i != 0; i++) {
        if ((bits >> i & 1) != 0) {
            size += (size_t)
                snprintf(out + size, TEXT_BYTES - size, "%s%s", size > 0 ? between : "", names[i]);
        }
    }
}

static void put_document(struct searchers *s, const char *key, struct searched_key *k)
{
    char colours[TEXT_BYTES];
    char words[TEXT_BYTES];
    float vector[2];
    *k = (struct searched_key){SEARCHED_DOCUMENT, .revision = (unsigned)s->settled + 1};
    k->n = draw(s, SEARCH_NUMBER_END);
    k->colours = 1 + draw(s, (1u << SEARCH_COLOURS) - 1);
    k->words = 1 + draw(s, (1u << SEARCH_WORDS) - 1);
    join(colours, search_colours, k->colours, ",");
    join(words, search_words, k->words, ".");
    int padding = prng_chance(&s->prng, 200) ? PADDING_BYTES : 1;
    if (s->has_json) {
        asker_add(&s->writer,
                  "JSON.SET %s $ "
                  "'{\"n\":%u,\"revision\":%u,\"colours\":\"%s\",\"words\":\"%s\",\"v\":[%u,0],"
                  "\"padding\":\"%0*d\"}'",
                  key,
                  k->n,
                  k->revision,
                  colours,
                  words,
                  k->n,
                  padding,
                  0);
        return;
    }
    asker_add(&s->writer,
              "HSET %s n %u revision %u colours %s words %s padding %0*d",
              key,
              k->n,
              k->revision,
              colours,
              words,
              padding,
              0);
    struct bytes set[] = {bytes_of_text("HSET"),
                          bytes_of_text(key),
                          bytes_of_text("v"),
                          model_vector(k->n, vector)};
    asker_add_words(&s->writer, set, COUNT_OF(set));
}

static void edit_document(struct searchers *s, const char *key, struct searched_key *k)
{
    char colours[TEXT_BYTES];
    k->colours = 1 + draw(s, (1u << SEARCH_COLOURS) - 1);
    join(colours, search_colours, k->colours, ",");
    if (prng_chance(&s->prng, 150)) {
        asker_add(&s->writer, s->has_json ? "JSON.SET %s $.n true" : "HSET %s n wrong", key);
        k->kind = SEARCHED_OTHER;
    } else {
        asker_add(&s->writer,
                  s->has_json ? "JSON.SET %s $.colours '\"%s\"'" : "HSET %s colours %s",
                  key,
                  colours);
    }
}

static void change_key(struct searchers *s, struct searched_family *f)
{
    char key[NAME_BYTES];
    unsigned i = draw(s, SEARCH_MEMBERS);
    unsigned other = (i + 1 + draw(s, SEARCH_MEMBERS - 1)) % SEARCH_MEMBERS;
    struct searched_key *k = &f->keys[i];
    /* A key that may have vanished can only be replaced as a whole. */
    bool is_sure = k->expires_ms == 0 && !s->options.has_evictions && !s->is_flush_in_doubt;
    unsigned choice = draw(s, k->kind == SEARCHED_DOCUMENT && is_sure ? 10 : 5);
    (void)snprintf(key, sizeof key, SEARCHED_KEY, f->name, i);
    if (choice < 4) {
        asker_add(&s->writer, "DEL %s", key);
        *k = (struct searched_key){.kind = SEARCHED_ABSENT};
    }
    if (choice < 3) {
        put_document(s, key, k);
        if (s->options.has_evictions) { /* All policies may evict such a key. */
            asker_add(&s->writer, "EXPIRE %s %u", key, LONG_TTL_S);
        }
    } else if (choice == 4) {
        asker_add(&s->writer, "SET %s other", key);
        *k = (struct searched_key){.kind = SEARCHED_OTHER};
    } else if (choice == 5) {
        asker_add(&s->writer, "RENAME %s " SEARCHED_KEY, key, f->name, other);
        f->keys[other] = *k;
        *k = (struct searched_key){.kind = SEARCHED_ABSENT};
    } else if (choice == 6) {
        k->expires_ms = slowest_clock_ms(s) + 1 + draw(s, 300);
        asker_add(&s->writer, "PEXPIREAT %s %" PRIu64, key, k->expires_ms);
    } else if (choice > 6) {
        edit_document(s, key, k);
    }
}

static void send_flush(struct searchers *s, struct searched_state *next)
{
    for (unsigned i = 0; i < SEARCH_FAMILIES; i++) {
        next->families[i] = (struct searched_family){.name = next->families[i].name};
    }
    s->written_families = (1u << SEARCH_FAMILIES) - 1;
    s->doom.precedes_flush = s->step != SEARCHER_CREATES;
    asker_add(&s->writer, "FLUSH%s", prng_chance(&s->prng, 500) ? "ALL" : "DB");
    asker_send(&s->writer, PATIENCE_US);
}

static void end_flush(struct searchers *s, enum fate fate)
{
    s->is_flushing = false;
    s->is_flush_in_doubt |= fate == FATE_UNKNOWN;
    s->doom.may_be_gone |= fate != FATE_REFUSED;
    s->doom.is_gone |= fate == FATE_TOLD && s->doom.precedes_flush;
}

static void fire_write(void *owner, void *item, uint64_t tag)
{
    struct searchers *s = owner;
    struct searched_state *next = &s->ring[(s->settled + 1) % SEARCH_STATES];
    (void)item;
    (void)tag;
    if (!may_ask(s, &s->writer, fire_write)) {
        return;
    }
    *next = s->ring[s->settled % SEARCH_STATES];
    s->is_flushing = s->options.has_flushes && prng_chance(&s->prng, FLUSHES_PER_MILLE);
    s->is_searching = !s->is_flushing && prng_chance(&s->prng, OWN_SEARCHES_PER_MILLE);
    if (s->is_flushing) {
        send_flush(s, next);
        return;
    }
    s->written_families = 0;
    asker_add(&s->writer, "MULTI");
    for (unsigned left = 1 + draw(s, 3), family = draw(s, SEARCH_FAMILIES); left > 0; left--) {
        s->written_families |= 1u << family;
        change_key(s, &next->families[family]);
        family = prng_chance(&s->prng, 200) ? draw(s, SEARCH_FAMILIES) : family;
    }
    if (s->is_searching) {
        draw_query(s, &s->own_query);
        add_query(s, &s->writer, &s->own_query);
    }
    asker_add(&s->writer, "EXEC");
    asker_send(&s->writer, PATIENCE_US);
}

/*
 * A search in a transaction shows exactly the state that this leads to. Its index may have just
 * been dropped. Returns the replies without that of the search.
 */
static struct bytes judge_own_search(struct searchers *s, struct bytes replies)
{
    struct bytes rest = replies;
    struct bytes last = {0};
    while (rest.size > 0 && resp_reply_take(&rest, &last)) {
    }
    rest = last;
    if (asker_take(&rest).type != RESP_TYPE_ARRAY) {
        return replies;
    }
    while (rest.size > 0 && resp_reply_take(&rest, &last)) {
    }
    struct resp_value v = asker_take(&(struct bytes){last.data, last.size});
    const char *fault = is_missing(&v) || is_given_up(s, &v) ? NULL : "only a search has failed";
    if (v.type != RESP_TYPE_ERROR) {
        s->own_query.may_lack_keys = s->is_flush_in_doubt;
        fault = model_query_judge(&s->own_query, last, s->ring, s->settled + 1, s->settled + 1);
        tally_add(&s->checked_within, s->writer.workload->world, 1);
    }
    if (fault != NULL) {
        asker_fail(&s->writer, fault);
    }
    return bytes_of(replies.data, replies.size - last.size);
}

/* A refused write is a step to the same state. No error inside EXEC can be foreseen. */
static void on_written(void *owner, enum fate fate, struct bytes replies)
{
    struct searchers *s = owner;
    struct searched_state *next = &s->ring[(s->settled + 1) % SEARCH_STATES];
    replies = fate == FATE_TOLD && s->is_searching ? judge_own_search(s, replies) : replies;
    while (fate == FATE_TOLD && replies.size > 0) {
        struct resp_value reply = asker_take(&replies);
        if (reply.type == RESP_TYPE_ERROR) {
            fate = asker_fate_of_error(&s->writer, &reply);
            fate = replies.size == 0 ? fate : FATE_UNKNOWN;
        }
    }
    if (s->is_flushing) {
        end_flush(s, fate);
    }
    if (fate == FATE_REFUSED) {
        *next = s->ring[s->settled % SEARCH_STATES];
    }
    for (unsigned i = 0; fate != FATE_TOLD && fate != FATE_REFUSED && i < SEARCH_FAMILIES; i++) {
        if ((s->written_families >> i & 1) != 0) {
            next->families[i] = (struct searched_family){.name = s->name_next++};
        }
    }
    s->settled++;
    act_later(s, fire_write);
}

/* Amid a write of its family, it is unknown which of the two states the key had. */
void searchers_note_eviction(struct searchers *s, struct bytes key)
{
    struct searched_state *now = &s->ring[s->settled % SEARCH_STATES];
    struct searched_state *next = &s->ring[(s->settled + 1) % SEARCH_STATES];
    for (unsigned i = 0; s->options.has_evictions && i < SEARCH_FAMILIES * SEARCH_MEMBERS; i++) {
        unsigned family = i / SEARCH_MEMBERS;
        unsigned member = i % SEARCH_MEMBERS;
        char name[NAME_BYTES];
        (void)snprintf(name, sizeof name, SEARCHED_KEY, now->families[family].name, member);
        if (bytes_equal_text(key, name)) {
            bool is_unsure = s->writer.is_busy && (s->written_families >> family & 1) != 0;
            uint64_t us = is_unsure ? UINT64_MAX : s->writer.workload->world->now_us;
            now->families[family].keys[member].evicted_us = us;
            next->families[family].keys[member].evicted_us = us;
            s->evicted++;
        }
    }
}

/* ---- searching ------------------------------------------------------------------------------- */

static void take_next_index(struct searchers *s)
{
    s->index++;
    s->step = SEARCHER_CREATES;
    memset(&s->doom, 0, sizeof s->doom);
}

static void fire_search(void *owner, void *item, uint64_t tag)
{
    struct searchers *s = owner;
    const char *at = s->has_json ? "$." : "";
    (void)item;
    (void)tag;
    if (!may_ask(s, &s->searcher, fire_search)) {
        return;
    }
    draw_query(s, &s->query);
    s->doom.was_gone = s->doom.is_gone;
    s->asked_at = s->settled;
    if (s->step == SEARCHER_CREATES) {
        asker_add(&s->searcher,
                  "FT.CREATE found%u ON %s PREFIX 1 found: SCHEMA %sn AS n NUMERIC %srevision AS "
                  "revision NUMERIC NOINDEX "
                  "%scolours AS colours TAG SEPARATOR , %swords AS words TEXT %sv AS v VECTOR FLAT "
                  "6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
                  s->index,
                  s->has_json ? "JSON" : "HASH",
                  at,
                  at,
                  at,
                  at,
                  at);
    } else if (s->step == SEARCHER_DROPS) {
        asker_add(&s->searcher, "FT.DROPINDEX found%u", s->index);
    } else {
        add_query(s, &s->searcher, &s->query);
    }
    asker_send(&s->searcher, PATIENCE_US);
}

static void judge(struct searchers *s, struct bytes reply)
{
    uint64_t last = s->settled + (s->writer.is_busy ? 1 : 0);
    s->query.may_lack_keys = s->is_flush_in_doubt;
    const char *fault = model_query_judge(&s->query, reply, s->ring, s->asked_at, last);
    if (s->doom.was_gone && s->query.shape != SHAPE_KEYS) {
        fault = "an index has outlasted a flush";
    }
    if (fault != NULL) {
        asker_fail(&s->searcher, fault);
    }
    tally_add(&s->checked, s->searcher.workload->world, 1);
    s->searcher.workload->operations += s->options.has_flushes ? 1 : 0; /* It has no clients. */
    s->final_left -= s->final_left > 0 ? 1 : 0;
    s->step = s->options.is_on && prng_chance(&s->prng, 15) ? SEARCHER_DROPS : SEARCHER_SEARCHES;
}

/* The flush in flight may yet be refused, so the searcher asks again until that is over. */
static void miss_index(struct searchers *s)
{
    if (s->doom.may_be_gone || s->is_flush_in_doubt) {
        s->flushed++;
        take_next_index(s);
    } else if (s->is_flushing) {
        s->step = SEARCHER_SEARCHES;
    } else {
        asker_fail(&s->searcher, "an index is gone that nothing has removed");
    }
}

/*
 * A drop with an unknown outcome may come at any time, so the next index has another name. So may
 * such a creation, even after a flush.
 */
static void on_searched(void *owner, enum fate fate, struct bytes replies)
{
    struct searchers *s = owner;
    struct bytes rest = replies;
    struct resp_value reply = fate == FATE_TOLD ? asker_take(&rest) : (struct resp_value){0};
    bool exists =
        s->step == SEARCHER_CREATES && bytes_equal_text(reply.text, "Index already exists");
    if (is_missing(&reply)) {
        miss_index(s);
        act_later(s, fire_search);
        return;
    }
    if (is_given_up(s, &reply)) {
        fate = FATE_REFUSED;
    } else if (fate == FATE_TOLD && reply.type == RESP_TYPE_ERROR && !exists) {
        fate = asker_fate_of_error(&s->searcher, &reply);
    }
    if (s->step == SEARCHER_DROPS ||
        (s->step == SEARCHER_CREATES && fate == FATE_UNKNOWN && s->options.has_flushes)) {
        take_next_index(s);
    } else if (fate == FATE_TOLD && s->step == SEARCHER_CREATES) {
        s->step = SEARCHER_SEARCHES;
    } else if (fate == FATE_TOLD) {
        judge(s, replies);
    }
    act_later(s, fire_search);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void searchers_init(struct searchers *s,
                    struct workload *workload,
                    const struct searchers_options *options)
{
    *s = (struct searchers){.options = *options,
                            .prng = world_prng(workload->world, PURPOSE_SEARCHERS)};
    s->has_json = prng_chance(&s->prng, 500);
    for (; s->name_next < SEARCH_FAMILIES; s->name_next++) {
        s->ring[0].families[s->name_next].name = s->name_next;
    }
    asker_init(&s->writer, workload, prng_next(&s->prng), on_written, s);
    asker_init(&s->searcher, workload, prng_next(&s->prng), on_searched, s);
}

void searchers_deinit(struct searchers *s)
{
    asker_deinit(&s->writer);
    asker_deinit(&s->searcher);
}

void searchers_start(struct searchers *s)
{
    if (s->options.is_on) {
        act_later(s, fire_write);
        act_later(s, fire_search);
    }
}

void searchers_stop(struct searchers *s)
{
    s->options.is_on = false;
}

void searchers_read_all(struct searchers *s, unsigned node)
{
    if (s->checked.done > 0) {
        s->final_left = FINAL_SEARCHES;
        s->searcher.node = node;
        act_later(s, fire_search);
    }
}
