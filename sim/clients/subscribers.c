#include "sim/clients/subscribers.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/level.h"
#include "sim/clients/values.h"

#define PURPOSE_SUBSCRIBERS 9500u
#define SUBSCRIBERS_CLIENT (SIM_CLIENTS_MAX - 1)
#define THINK_US_MAX (600 * MS_US)
#define PATIENCE_US (6 * SECOND_US)
#define BATCH_MAX 4u
#define PING_US SECOND_US
/*
 * A node may need 5 s to give up a silent link, and then waits for the publisher to come back.
 * Answers are counted instead of time, because a node that stands still cannot tell anybody.
 */
#define PONGS_MAX 14u
#define NONE UINT32_MAX
#define PREFIX "news:"

struct news {
    enum news_kind kind;
    enum fate fate;
    bool is_answered;
    unsigned publisher;
    uint32_t connection;
};

static struct world *world_of(const struct subscribers *s)
{
    return s->workload->world;
}

static const struct sim_env *machine_of(const struct subscribers *s, unsigned machine)
{
    return s->workload->network->machines[machine];
}

static uint32_t news_count(const struct subscribers *s)
{
    return (uint32_t)(s->news.size / sizeof(struct news));
}

static struct news *news_at(const struct subscribers *s, uint32_t number)
{
    return (struct news *)(void *)s->news.data + number;
}

static bool can_serve(const struct sim_env *e)
{
    return !sim_env_is_away(e) && e->number != 0 && sim_env_has_level(e, LEVEL_PUBSUB);
}

static bool has_got(const struct sim_subscriber *sub, uint32_t number)
{
    return number < sub->got.size && sub->got.data[number] != 0;
}

/* ---- publishers ------------------------------------------------------------------------------ */

static void add_news(struct sim_publisher *p)
{
    struct subscribers *s = p->all;
    bool is_key = s->options.has_key_events && prng_chance(&s->prng, 300);
    struct news news = {
        .kind = is_key ? NEWS_KEY_EVENT : NEWS_MESSAGE,
        .publisher = p->machine,
        .connection = p->connection,
    };
    if (is_key) {
        asker_add(&p->asker, "SET " PREFIX "%" PRIu32 " x PX 1000", news_count(s));
    } else {
        asker_add(&p->asker, "PUBLISH news " PREFIX "%" PRIu32, news_count(s));
    }
    buf_append(&s->news, &news, sizeof news);
}

static void fire_publish(void *owner, void *item, uint64_t tag);

static void publish_later(struct sim_publisher *p)
{
    struct subscribers *s = p->all;
    uint64_t most_us = prng_chance(&s->prng, 400) ? 5 * MS_US : s->options.think_us_max;
    world_schedule(world_of(s), 1 + prng_below(&s->prng, most_us), fire_publish, p, NULL, 0);
}

static void fire_publish(void *owner, void *item, uint64_t tag)
{
    struct sim_publisher *p = owner;
    struct subscribers *s = p->all;
    (void)item;
    (void)tag;
    if (s->is_draining) {
        asker_hang_up(&p->asker);
        return;
    }
    if (p->is_quiet || !can_serve(machine_of(s, p->machine))) {
        publish_later(p);
        return;
    }
    p->asker.node = p->machine;
    p->connection += asker_is_connected(&p->asker) ? 0 : 1;
    p->first = news_count(s);
    p->count = (uint32_t)prng_between(&s->prng, 1, BATCH_MAX);
    for (uint32_t i = 0; i < p->count; i++) {
        add_news(p);
    }
    asker_send(&p->asker, PATIENCE_US);
}

static void on_published(void *owner, enum fate fate, struct bytes replies)
{
    struct sim_publisher *p = owner;
    for (uint32_t number = p->first; number < p->first + p->count; number++) {
        struct news *news = news_at(p->all, number);
        news->is_answered = true;
        news->fate = fate;
        if (fate == FATE_TOLD) {
            struct resp_value v = asker_take(&replies);
            news->fate = v.type == RESP_TYPE_ERROR ? asker_fate_of_error(&p->asker, &v) : fate;
        }
    }
    publish_later(p);
}

/* ---- subscribers ----------------------------------------------------------------------------- */

static void fail(const struct sim_subscriber *sub, const char *what, uint32_t number)
{
    world_fail(world_of(sub->all),
               "the subscriber c%" PRIu64 " of %s %s " PREFIX "%" PRIu32,
               sim_conn_id(sub->conn),
               machine_of(sub->all, sub->machine)->name,
               what,
               number);
}

/* Returns the first acknowledged news that has not arrived, or NONE. */
static uint32_t first_missing(struct sim_subscriber *sub)
{
    for (uint32_t number = sub->owed; number < news_count(sub->all); number++) {
        const struct news *news = news_at(sub->all, number);
        bool is_lacking = news->kind == sub->kind && !has_got(sub, number);
        if (is_lacking && news->is_answered && news->fate == FATE_TOLD) {
            return number;
        }
        sub->owed += number == sub->owed && (!is_lacking || news->is_answered) ? 1 : 0;
    }
    return NONE;
}

static void take_news(struct sim_subscriber *sub, struct bytes text)
{
    struct subscribers *s = sub->all;
    uint32_t number = 0;
    if (!starts_with(text, PREFIX)) {
        return; /* Other clients set keys too. */
    }
    for (size_t i = strlen(PREFIX); i < text.size; i++) {
        number = number * 10 + (uint32_t)(text.data[i] - '0');
    }
    const struct news *news = number < news_count(s) ? news_at(s, number) : NULL;
    if (news == NULL || news->kind != sub->kind || news->fate == FATE_REFUSED) {
        fail(sub, "gets what nobody has published:", number);
        return;
    }
    uint32_t *last = &sub->last[news->publisher];
    if (has_got(sub, number)) {
        fail(sub, "gets twice:", number);
    } else if (sub->kind == NEWS_MESSAGE && *last > number &&
               news_at(s, *last - 1)->connection == news->connection) {
        fail(sub, "gets out of order:", number);
    }
    *last = number + 1;
    while (sub->got.size <= number) {
        buf_append(&sub->got, "", 1);
    }
    sub->got.data[number] = 1;
    tally_add(&s->heard, world_of(s), 1);
}

static void take_pong(struct sim_subscriber *sub)
{
    uint32_t missing = first_missing(sub);
    sub->is_pinging = false;
    sub->pongs = missing == sub->overdue ? sub->pongs + 1 : 0;
    sub->overdue = missing;
    if (missing != NONE && sub->pongs > PONGS_MAX) {
        fail(sub, "stays connected, but never gets", missing);
    }
}

static void forget_conn(struct sim_subscriber *sub)
{
    sub->conn = NULL;
    sub->is_connected = sub->is_confirmed = sub->is_pinging = false;
    buf_clear(&sub->input, SIZE_MAX);
    buf_clear(&sub->got, SIZE_MAX);
}

static void hang_up(struct sim_subscriber *sub)
{
    sim_conn_hangup(sub->conn);
    forget_conn(sub);
}

static void take_push(struct sim_subscriber *sub, struct bytes push)
{
    struct resp_value word = asker_take(&push);
    (void)asker_take(&push);
    if (bytes_equal_text(word.text, "pmessage")) {
        (void)asker_take(&push);
    }
    if (bytes_equal_text(word.text, "subscribe") || bytes_equal_text(word.text, "psubscribe")) {
        sub->is_confirmed = true;
        sub->owed = news_count(sub->all);
        sub->overdue = NONE;
        memset(sub->last, 0, sizeof sub->last);
    } else if (bytes_equal_text(word.text, "pong")) {
        take_pong(sub);
    } else if (sub->is_confirmed) {
        take_news(sub, asker_take(&push).text);
    } else {
        world_fail(world_of(sub->all), "a message overtakes the confirmation (PUBSUB-4)");
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct sim_subscriber *sub = owner;
    size_t size = 0;
    buf_append_bytes(&sub->input, bytes);
    while (resp_reply_size(buf_bytes(&sub->input), &size) == STATUS_OK) {
        struct bytes reply = bytes_of(sub->input.data, size);
        struct resp_value first = asker_take(&reply);
        if (first.type == RESP_TYPE_ERROR) {
            hang_up(sub);
            return;
        }
        if (first.type == RESP_TYPE_ARRAY) {
            take_push(sub, reply);
        }
        buf_drop_front(&sub->input, size);
    }
}

static void on_ended(void *owner)
{
    struct sim_subscriber *sub = owner;
    struct subscribers *s = sub->all;
    const struct sim_env *e = machine_of(s, sub->machine);
    if (sub->is_confirmed && e->boot == sub->boot && !e->is_stopping) {
        world_trace(world_of(s), "c%" PRIu64 " is dropped by %s", sim_conn_id(sub->conn), e->name);
        s->dropped++;
        if (sub->kind == NEWS_KEY_EVENT) {
            s->dropped_from_keys[sub->machine]++;
        } else if (s->must_stay && e != s->victim) {
            fail(sub, "is disconnected without need before", news_count(s));
        }
    }
    forget_conn(sub);
}

/* The setting ends with the last node that has it, so each subscriber of key events renews it. */
static void on_connected(void *owner)
{
    static const char *const requests[NEWS_KIND_COUNT] = {
        "SUBSCRIBE news\r\n",
        "CONFIG SET notify-keyspace-events E$e\r\nSUBSCRIBE __keyevent@0__:set\r\n",
    };
    struct sim_subscriber *sub = owner;
    sub->is_connected = true;
    /* A message that also goes to a pattern ends its bundle. */
    bool has_pattern = sub == &sub->all->subscribers[sub->machine][SUBSCRIBERS_OF_MACHINE - 1] &&
                       prng_chance(&sub->all->prng, 500);
    sim_conn_send(sub->conn,
                  bytes_of_text(has_pattern ? "PSUBSCRIBE new?\r\n" : requests[sub->kind]));
}

static void connect_to(struct sim_subscriber *sub, const struct sim_env *e)
{
    static const struct sim_client_events events = {
        .connected = on_connected,
        .read = on_read,
        .ended = on_ended,
    };
    sub->boot = e->boot;
    sub->conn = sim_connect(e->network,
                            sim_host_of_client(SUBSCRIBERS_CLIENT),
                            e->addresses[SIM_PORT_CLIENT],
                            &events,
                            sub);
}

static bool are_publishers_idle(const struct subscribers *s)
{
    for (unsigned i = 0; i < s->workload->network->machine_count; i++) {
        if (s->publishers[i].asker.is_busy || asker_is_connected(&s->publishers[i].asker)) {
            return false;
        }
    }
    return true;
}

static void fire_look(void *owner, void *item, uint64_t tag)
{
    struct sim_subscriber *sub = owner;
    struct subscribers *s = sub->all;
    const struct sim_env *e = machine_of(s, sub->machine);
    bool is_over = s->is_draining && are_publishers_idle(s);
    (void)item;
    (void)tag;
    if (sub->conn != NULL &&
        (e->boot != sub->boot || (is_over && (!sub->is_confirmed || first_missing(sub) == NONE)))) {
        hang_up(sub);
    }
    if (sub->conn == NULL && s->is_draining) {
        return;
    }
    if (sub->conn == NULL && can_serve(e)) {
        connect_to(sub, e);
    } else if (sub->is_confirmed && !sub->is_pinging && first_missing(sub) != NONE) {
        sub->is_pinging = true;
        sim_conn_send(sub->conn, bytes_of_text("PING\r\n"));
    }
    uint64_t us = sub->is_confirmed ? PING_US : prng_between(&s->prng, 1, PING_US / 2);
    world_schedule(world_of(s), us, fire_look, sub, NULL, 0);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void subscribers_init(struct subscribers *s,
                      struct workload *workload,
                      const struct subscribers_options *options)
{
    *s = (struct subscribers){.workload = workload, .options = *options};
    s->options.think_us_max = options->think_us_max > 0 ? options->think_us_max : THINK_US_MAX;
    s->prng = world_prng(workload->world, PURPOSE_SUBSCRIBERS);
    buf_init(&s->news, SIZE_MAX / 2);
    for (unsigned i = 0; i < SIM_NODES_MAX; i++) {
        struct sim_publisher *p = &s->publishers[i];
        *p = (struct sim_publisher){.all = s, .machine = i};
        asker_init(&p->asker, workload, PURPOSE_SUBSCRIBERS + 1 + i, on_published, p);
        for (unsigned n = 0; n < SUBSCRIBERS_OF_MACHINE; n++) {
            struct sim_subscriber *sub = &s->subscribers[i][n];
            enum news_kind kind = n == NEWS_KEY_EVENT ? NEWS_KEY_EVENT : NEWS_MESSAGE;
            *sub = (struct sim_subscriber){.all = s, .machine = i, .kind = kind};
            buf_init(&sub->input, SIZE_MAX / 2);
            buf_init(&sub->got, SIZE_MAX / 2);
        }
    }
}

void subscribers_deinit(struct subscribers *s)
{
    for (unsigned i = 0; i < SIM_NODES_MAX; i++) {
        asker_deinit(&s->publishers[i].asker);
        for (unsigned n = 0; n < SUBSCRIBERS_OF_MACHINE; n++) {
            buf_deinit(&s->subscribers[i][n].input);
            buf_deinit(&s->subscribers[i][n].got);
        }
    }
    buf_deinit(&s->news);
}

void subscribers_start(struct subscribers *s)
{
    bool is_crowded = s->options.is_crowded;
    for (unsigned i = 0; s->options.is_on && i < s->workload->network->machine_count; i++) {
        publish_later(&s->publishers[i]);
        world_schedule(world_of(s), 1, fire_look, &s->subscribers[i][NEWS_MESSAGE], NULL, 0);
        if (s->options.has_key_events) {
            world_schedule(world_of(s), 1, fire_look, &s->subscribers[i][NEWS_KEY_EVENT], NULL, 0);
        }
        for (unsigned n = NEWS_KIND_COUNT; is_crowded && n < SUBSCRIBERS_OF_MACHINE; n++) {
            world_schedule(world_of(s), 1, fire_look, &s->subscribers[i][n], NULL, 0);
        }
    }
}

void subscribers_drain(struct subscribers *s)
{
    s->is_draining = true;
}

bool subscribers_are_idle(const struct subscribers *s)
{
    for (unsigned i = 0; i < SIM_NODES_MAX; i++) {
        for (unsigned n = 0; n < SUBSCRIBERS_OF_MACHINE; n++) {
            if (s->subscribers[i][n].conn != NULL) {
                return false;
            }
        }
    }
    return are_publishers_idle(s);
}
