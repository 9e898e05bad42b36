#include "sim/clients/searchers.h"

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
    if (!s->is_on) {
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

static struct bytes vector_of(unsigned n, float room[2])
{
    room[0] = (float)n;
    room[1] = 0;
    return bytes_of(room, 2 * sizeof(float));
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
                  "{\"n\":%u,\"revision\":%u,\"colours\":\"%s\",\"words\":\"%s\",\"v\":[%u,0],"
                  "\"padding\":\"%0*d\"}",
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
                          vector_of(k->n, vector)};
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
                  s->has_json ? "JSON.SET %s $.colours \"%s\"" : "HSET %s colours %s",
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
    unsigned choice = k->kind == SEARCHED_DOCUMENT && k->expires_ms == 0 ? draw(s, 10) : draw(s, 5);
    (void)snprintf(key, sizeof key, "found:{%u}:%u", f->name, i);
    if (choice < 4) {
        asker_add(&s->writer, "DEL %s", key);
        *k = (struct searched_key){.kind = SEARCHED_ABSENT};
    }
    if (choice < 3) {
        put_document(s, key, k);
    } else if (choice == 4) {
        asker_add(&s->writer, "SET %s other", key);
        *k = (struct searched_key){.kind = SEARCHED_OTHER};
    } else if (choice == 5) {
        asker_add(&s->writer, "RENAME %s found:{%u}:%u", key, f->name, other);
        f->keys[other] = *k;
        *k = (struct searched_key){.kind = SEARCHED_ABSENT};
    } else if (choice == 6) {
        k->expires_ms = slowest_clock_ms(s) + 1 + draw(s, 300);
        asker_add(&s->writer, "PEXPIREAT %s %" PRIu64, key, k->expires_ms);
    } else if (choice > 6) {
        edit_document(s, key, k);
    }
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
    s->written_families = 0;
    asker_add(&s->writer, "MULTI");
    for (unsigned left = 1 + draw(s, 3), family = draw(s, SEARCH_FAMILIES); left > 0; left--) {
        s->written_families |= 1u << family;
        change_key(s, &next->families[family]);
        family = prng_chance(&s->prng, 200) ? draw(s, SEARCH_FAMILIES) : family;
    }
    asker_add(&s->writer, "EXEC");
    asker_send(&s->writer, PATIENCE_US);
}

/* A refused write is a step to the same state. No error inside EXEC can be foreseen. */
static void on_written(void *owner, enum fate fate, struct bytes replies)
{
    struct searchers *s = owner;
    struct searched_state *next = &s->ring[(s->settled + 1) % SEARCH_STATES];
    while (fate == FATE_TOLD && replies.size > 0) {
        struct resp_value reply = asker_take(&replies);
        if (reply.type == RESP_TYPE_ERROR) {
            fate = asker_fate_of_error(&s->writer, &reply);
            fate = replies.size == 0 ? fate : FATE_UNKNOWN;
        }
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

/* ---- searching ------------------------------------------------------------------------------- */

static void ask_search(struct searchers *s)
{
    static const char *const tail[] =
        {"RETURN", "2", "n", "revision", "LIMIT", "0", "5000", "DIALECT", "2", "PARAMS", "2", "v"};
    struct bytes words[COUNT_OF(tail) + 6] = {bytes_of_text("FT.SEARCH")};
    struct buf query = buf_empty(BUF_UNBOUNDED);
    char name[NAME_BYTES];
    float vector[2];
    size_t count = 3;
    (void)snprintf(name, sizeof name, "found%u", s->index);
    model_query_append(&query, &s->query);
    words[1] = bytes_of_text(name);
    words[2] = buf_bytes(&query);
    for (size_t i = 0; i < COUNT_OF(tail); i++) {
        words[count++] = bytes_of_text(tail[i]);
    }
    words[count++] = vector_of(s->query.low, vector);
    words[count++] = bytes_of_text("SORTBY");
    words[count++] = bytes_of_text("n");
    asker_add_words(&s->searcher, words, s->query.is_sorted ? count : count - 2);
    buf_deinit(&query);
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
    s->query = model_query_draw(&s->prng);
    /* After a jump the cluster may rightly go by another time than its machines. */
    bool has_jumped = s->writer.workload->world->fault_count[SIM_FAULT_CLOCK_JUMP] > 0;
    s->query.expired_ms = has_jumped ? 0 : slowest_clock_ms(s);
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
    } else if (s->query.shape == SHAPE_KEYS) {
        asker_add(&s->searcher, "KEYS found:*");
    } else {
        ask_search(s);
    }
    asker_send(&s->searcher, PATIENCE_US);
}

static void judge(struct searchers *s, struct bytes reply)
{
    uint64_t last = s->settled + (s->writer.is_busy ? 1 : 0);
    const char *fault = model_query_judge(&s->query, reply, s->ring, s->asked_at, last);
    if (fault != NULL) {
        asker_fail(&s->searcher, fault);
    }
    tally_add(&s->checked, s->searcher.workload->world, 1);
    s->final_left -= s->final_left > 0 ? 1 : 0;
    s->step = s->is_on && prng_chance(&s->prng, 15) ? SEARCHER_DROPS : SEARCHER_SEARCHES;
}

/* A drop with an unknown outcome may come at any time, so the next index has another name. */
static void on_searched(void *owner, enum fate fate, struct bytes replies)
{
    struct searchers *s = owner;
    struct bytes rest = replies;
    struct resp_value reply = fate == FATE_TOLD ? asker_take(&rest) : (struct resp_value){0};
    bool exists =
        s->step == SEARCHER_CREATES && bytes_equal_text(reply.text, "Index already exists");
    if (bytes_has_prefix(reply.text, bytes_of_text("ERR the search has taken more than")) &&
        s->is_on) {
        fate = FATE_REFUSED; /* A fault has held up its worker. */
    } else if (fate == FATE_TOLD && reply.type == RESP_TYPE_ERROR && !exists) {
        fate = asker_fate_of_error(&s->searcher, &reply);
    }
    if (s->step == SEARCHER_DROPS) {
        s->index++;
        s->step = SEARCHER_CREATES;
    } else if (fate == FATE_TOLD && s->step == SEARCHER_CREATES) {
        s->step = SEARCHER_SEARCHES;
    } else if (fate == FATE_TOLD) {
        judge(s, replies);
    }
    act_later(s, fire_search);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void searchers_init(struct searchers *s, struct workload *workload, bool is_on)
{
    *s = (struct searchers){.is_on = is_on, .prng = world_prng(workload->world, PURPOSE_SEARCHERS)};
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
    if (s->is_on) {
        act_later(s, fire_write);
        act_later(s, fire_search);
    }
}

void searchers_stop(struct searchers *s)
{
    s->is_on = false;
}

void searchers_read_all(struct searchers *s, unsigned node)
{
    if (s->checked.done > 0) {
        s->final_left = FINAL_SEARCHES;
        s->searcher.node = node;
        act_later(s, fire_search);
    }
}
