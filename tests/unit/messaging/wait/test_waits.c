/* Three nodes wait for one name of group 1, on a network that the test moves by hand. */
#include "base/codec.h"
#include "base/env/shares.h"
#include "base/mem.h"
#include "fake_env.h"
#include "harness.h"
#include "messaging/wait/record.h"
#include "messaging/wait/waits.h"
#include "replication/peer/channel.h"

#define NODES 3u
#define CLIENTS 8u
#define NAME bytes_of_text("jobs")

struct member {
    struct world *world;
    struct fake_env env;
    struct channels channels;
    struct slot_table slots;
    struct waits *waits;
    struct buf sent[NODES + 1]; /* size and bytes of each message on its way */
    bool is_deaf;               /* Messages to it stay on their way. */
    bool is_full;
};

struct client {
    struct waiter waiter;
    struct world *world;
    uint32_t node; /* 0 unless it waits */
};

struct world {
    struct member members[NODES + 1];
    struct client clients[CLIENTS];
    struct wait_available available;
    struct stats stats;
    unsigned looks;
    char events[64]; /* the digit of each client with a notice, and a `t` for each timeout */
};

static struct wait_available on_available(void *owner, uint32_t group, struct bytes name)
{
    struct world *w = ((struct member *)owner)->world;
    (void)group;
    w->looks++;
    return bytes_equal(name, NAME) ? w->available : (struct wait_available){0};
}

static bool on_has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)node;
    (void)is_late;
    return !((struct member *)owner)->is_full;
}

static void on_send(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)class;
    CHECK_EQ(body.size, 0);
    buf_append_sized(&((struct member *)owner)->sent[node], head);
}

static void note(struct world *w, char event)
{
    CHECK(strlen(w->events) + 1 < sizeof w->events);
    w->events[strlen(w->events)] = event;
}

static void on_noticed(struct waiter *waiter)
{
    struct client *c = container_of(waiter, struct client, waiter);
    note(c->world, (char)('0' + (c - c->world->clients)));
}

static void on_timed_out(struct waiter *waiter)
{
    note(container_of(waiter, struct client, waiter)->world, 't');
}

static bool carry(struct world *w, uint32_t from, uint32_t to)
{
    struct buf *sent = &w->members[from].sent[to];
    if (sent->size == 0 || w->members[to].is_deaf) {
        return false;
    }
    struct bytes message = bytes_of(sent->data + 4, get_u32_le(sent->data));
    CHECK_EQ(channels_received(&w->members[to].channels, MESSAGE_WAITS, from, message), STATUS_OK);
    buf_drop_front(sent, 4 + message.size);
    return true;
}

static void settle(struct world *w)
{
    for (bool has_moved = true; has_moved;) {
        has_moved = false;
        for (uint32_t i = 0; i < NODES * NODES; i++) {
            waits_flush(w->members[1 + i / NODES].waits);
            has_moved = carry(w, 1 + i / NODES, 1 + i % NODES) || has_moved;
        }
    }
}

static void pass(struct world *w, uint64_t ms)
{
    for (uint32_t node = 1; node <= NODES; node++) {
        fake_env_advance(&w->members[node].env, ms);
    }
    settle(w);
}

/* Returns what has happened since the last call. */
static const char *happened(struct world *w)
{
    static char events[sizeof w->events];
    settle(w);
    memcpy(events, w->events, sizeof events);
    memset(w->events, 0, sizeof w->events);
    return events;
}

static void set_link(struct world *w, uint32_t a, uint32_t b, bool is_up)
{
    if (is_up) {
        channels_connected(&w->members[a].channels, b, LEVEL_WAITS);
        channels_connected(&w->members[b].channels, a, LEVEL_WAITS);
    } else {
        channels_disconnected(&w->members[a].channels, b);
        channels_disconnected(&w->members[b].channels, a);
    }
    buf_clear(&w->members[a].sent[b], 0);
    buf_clear(&w->members[b].sent[a], 0);
}

static void lead(struct world *w, uint32_t node, uint64_t term)
{
    waits_set_term(w->members[node].waits, 1, term);
    settle(w);
}

/* Node 1 leads in term 1. */
static struct world *world_start(void)
{
    struct world *w = mem_alloc_zero(sizeof *w);
    for (uint32_t node = 1; node <= NODES; node++) {
        struct member *m = &w->members[node];
        m->world = w;
        m->slots.group_count = m->slots.group_max = 2;
        fake_env_init(&m->env);
        m->channels = (struct channels){.has_room = on_has_room, .send = on_send, .owner = m};
        for (uint32_t other = 1; other <= NODES; other++) {
            buf_init(&m->sent[other], SIZE_MAX / 2);
        }
        m->waits = waits_create(&(struct waits_options){
            .env = &m->env.base,
            .stats = &w->stats,
            .node = node,
            .slots = &m->slots,
            .available = on_available,
            .channels = &m->channels,
            .owner = m,
        });
    }
    set_link(w, 1, 2, true);
    set_link(w, 1, 3, true);
    set_link(w, 2, 3, true);
    lead(w, 1, 1);
    return w;
}

static struct waits *waits_of(struct world *w, unsigned client)
{
    return w->members[w->clients[client].node].waits;
}

static void end(struct world *w, unsigned client)
{
    waits_end(waits_of(w, client), &w->clients[client].waiter);
    w->clients[client].node = 0;
}

static void world_stop(struct world *w)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (w->clients[i].node != 0) {
            end(w, i);
        }
    }
    for (uint32_t node = 1; node <= NODES; node++) {
        waits_stop(w->members[node].waits);
        waits_destroy(w->members[node].waits);
        fake_env_deinit(&w->members[node].env);
        for (uint32_t other = 1; other <= NODES; other++) {
            buf_deinit(&w->members[node].sent[other]);
        }
    }
    mem_free(w);
}

static struct waiter *prepare(struct world *w, unsigned client, uint32_t node, uint32_t wanted)
{
    w->clients[client] = (struct client){
        .waiter = {.wanted = wanted, .noticed = on_noticed, .timed_out = on_timed_out},
        .world = w,
        .node = node,
    };
    return &w->clients[client].waiter;
}

static void begin(struct world *w, unsigned client, uint32_t node, uint32_t wanted, uint64_t ms)
{
    struct waiter *waiter = prepare(w, client, node, wanted);
    CHECK(waits_begin(waits_of(w, client), waiter, &(struct wait_name){1, NAME}, 1, ms));
    settle(w);
}

/* The clients 0, 1, 2 … begin to wait for one thing each, on the nodes with these digits. */
static struct world *world_with(const char *nodes)
{
    struct world *w = world_start();
    for (unsigned i = 0; nodes[i] != '\0'; i++) {
        begin(w, i, (uint32_t)(nodes[i] - '0'), 1, 0);
    }
    return w;
}

static void push(struct world *w, uint64_t count)
{
    w->available.count += count;
    for (uint32_t node = 1; node <= NODES; node++) {
        waits_filled(w->members[node].waits, NAME);
    }
}

static void take(struct world *w, unsigned client, uint64_t count)
{
    w->available.count -= count;
    end(w, client);
}

TEST(a_prefix_wakes_the_queues_under_it_with_one_look)
{
    struct world *w = world_with("123");
    w->available.count = UINT64_MAX;
    w->looks = 0;
    waits_filled_all(w->members[1].waits, bytes_of_text("ja"));
    waits_filled_all(w->members[1].waits, bytes_of_text("jobs2"));
    CHECK_TEXT(happened(w), "");
    waits_filled_all(w->members[1].waits, bytes_of_text("jo"));
    waits_filled_all(w->members[1].waits, NAME);
    CHECK_TEXT(happened(w), "012");
    CHECK_EQ(w->looks, 1);
    world_stop(w);
}

TEST(each_thing_wakes_the_one_that_has_waited_longest)
{
    struct world *w = world_with("3123");
    for (unsigned i = 0; i < 4; i++) {
        char expected[] = {(char)('0' + i), '\0'};
        CHECK_TEXT(happened(w), "");
        CHECK(waiter_has_slept(&w->clients[i].waiter));
        push(w, 1);
        CHECK_TEXT(happened(w), expected);
        take(w, i, 1);
    }
    CHECK_TEXT(happened(w), "");
    CHECK(!waits_has_queues(w->members[1].waits));
    world_stop(w);
}

/* Group 2, which has the first name, has no leader yet. */
static struct world *world_with_an_earlier_name(void)
{
    struct world *w = world_start();
    struct waiter *waiter = prepare(w, 0, 1, 1);
    struct wait_name names[] = {{2, bytes_of_text("urgent")}, {1, NAME}};
    push(w, 1);
    CHECK(waits_begin(waits_of(w, 0), waiter, names, 2, 0));
    CHECK_TEXT(happened(w), "");
    return w;
}

TEST(a_notice_waits_for_the_answers_about_earlier_names)
{
    struct world *w = world_with_an_earlier_name();
    waits_set_term(w->members[2].waits, 2, 1);
    CHECK_TEXT(happened(w), "0");
    CHECK_EQ(waiter_first_noticed(&w->clients[0].waiter), 1);
    pass(w, WAIT_EARLIER_MS);
    CHECK_TEXT(happened(w), "");
    world_stop(w);
}

TEST(a_notice_does_not_wait_for_them_for_long)
{
    struct world *w = world_with_an_earlier_name();
    pass(w, WAIT_EARLIER_MS - 1);
    CHECK_TEXT(happened(w), "");
    pass(w, 1);
    CHECK_TEXT(happened(w), "0");
    world_stop(w);
}

TEST(a_newcomer_gets_only_what_is_left)
{
    struct world *w = world_with("2");
    push(w, 1);
    begin(w, 1, 1, 1, 0);
    CHECK_TEXT(happened(w), "0");
    push(w, 2);
    CHECK_TEXT(happened(w), "1");
    begin(w, 2, 3, 1, 0);
    CHECK_TEXT(happened(w), "2");
    CHECK(!waiter_has_slept(&w->clients[2].waiter));
    world_stop(w);
}

TEST(nobody_is_woken_who_could_leave_nothing_to_an_older_one)
{
    struct world *w = world_with("2");
    begin(w, 1, 2, 10, 0);
    begin(w, 2, 2, 1, 0);
    push(w, 5);
    CHECK_TEXT(happened(w), "0");
    take(w, 0, 1);
    CHECK_TEXT(happened(w), "1");
    take(w, 1, 4);
    CHECK_TEXT(happened(w), "");
    world_stop(w);
}

TEST(those_that_put_a_thing_back_are_woken_together_and_in_their_turn)
{
    struct world *w = world_start();
    begin(w, 0, 2, 0, 0);
    begin(w, 1, 2, 0, 0);
    begin(w, 2, 2, 1, 0);
    begin(w, 3, 2, 0, 0);
    push(w, 1);
    CHECK_TEXT(happened(w), "01");
    take(w, 0, 0);
    CHECK_TEXT(happened(w), "");
    take(w, 1, 0);
    CHECK_TEXT(happened(w), "2");
    take(w, 2, 1);
    CHECK_TEXT(happened(w), "");
    world_stop(w);
}

TEST(a_waiter_that_was_too_slow_keeps_its_place)
{
    struct world *w = world_with("32");
    push(w, 1);
    CHECK_TEXT(happened(w), "0");
    w->available.count = 0;
    waits_again(waits_of(w, 0), &w->clients[0].waiter);
    CHECK_TEXT(happened(w), "");
    push(w, 1);
    CHECK_TEXT(happened(w), "0");
    world_stop(w);
}

TEST(what_a_waiter_does_not_take_goes_to_the_next)
{
    struct world *w = world_with("2321");
    push(w, 1);
    CHECK_TEXT(happened(w), "0");
    end(w, 0);
    CHECK_TEXT(happened(w), "1");
    set_link(w, 1, 3, false);
    CHECK_TEXT(happened(w), "2");
    pass(w, WAIT_PROMISE_MS - 1);
    CHECK_TEXT(happened(w), "");
    pass(w, 1);
    CHECK_TEXT(happened(w), "3");
    CHECK_EQ(w->stats.waiters_passed_over, 1u);
    world_stop(w);
}

TEST(a_promise_lasts_longer_once_the_leader_knows_the_distances)
{
    struct world *w = world_with("23");
    push(w, 1);
    CHECK_TEXT(happened(w), "0");
    w->members[1].env.base.round_trip_ms = WAIT_PROMISE_MS;
    pass(w, WAIT_PROMISE_MS * WAIT_PROMISE_TRIPS - 1);
    CHECK_TEXT(happened(w), "");
    pass(w, 1);
    CHECK_TEXT(happened(w), "1");
    world_stop(w);
}

TEST(what_a_transaction_has_taken_wakes_nobody)
{
    enum sequel {
        IS_ABORTED,
        IS_WRITTEN,
        STAYS_LOCKED
    };
    for (enum sequel sequel = IS_ABORTED; sequel <= STAYS_LOCKED; sequel++) {
        struct world *w = world_with("23");
        push(w, 1);
        CHECK_TEXT(happened(w), "0");
        w->available.is_unsettled = true;
        end(w, 0);
        CHECK_TEXT(happened(w), "");
        w->available.is_unsettled = sequel != IS_ABORTED;
        if (sequel == IS_WRITTEN) {
            push(w, 0);
        }
        pass(w, sequel == STAYS_LOCKED ? WAIT_PROMISE_MS : 10);
        CHECK_TEXT(happened(w), "1");
        world_stop(w);
    }
}

TEST(places_outlive_leaders_and_links)
{
    struct world *w = world_with("3213");
    lead(w, 1, 0);
    lead(w, 2, 2);
    begin(w, 4, 2, 1, 0);
    set_link(w, 2, 3, false);
    set_link(w, 2, 3, true);
    for (unsigned i = 0; i < 5; i++) {
        char expected[] = {(char)('0' + i), '\0'};
        CHECK_TEXT(happened(w), "");
        push(w, 1);
        CHECK_TEXT(happened(w), expected);
        take(w, i, 1);
    }
    world_stop(w);
}

TEST(a_new_leader_waits_for_the_waiters_of_all_nodes)
{
    for (unsigned is_late = 0; is_late < 2; is_late++) {
        struct world *w = world_with("32");
        lead(w, 1, 0);
        w->members[3].is_deaf = true;
        push(w, 1);
        lead(w, 2, 2);
        pass(w, WAIT_GATHER_MS - 1);
        CHECK_TEXT(happened(w), "");
        w->members[3].is_deaf = is_late == 1;
        pass(w, is_late);
        CHECK_TEXT(happened(w), is_late == 1 ? "1" : "0");
        world_stop(w);
    }
}

TEST(a_deposed_leader_wins_no_waiter_back)
{
    struct world *w = world_with("3");
    set_link(w, 1, 3, false);
    lead(w, 2, 2);
    set_link(w, 1, 3, true);
    settle(w);
    w->available.count = 1;
    waits_filled(w->members[2].waits, NAME);
    CHECK_TEXT(happened(w), "0");
    world_stop(w);
}

TEST(only_a_newcomer_is_told_of_the_wrong_thing)
{
    struct world *w = world_with("2");
    w->available = (struct wait_available){.is_unsettled = true};
    begin(w, 1, 3, 1, 0);
    CHECK(!waiter_has_slept(&w->clients[1].waiter));
    w->available = (struct wait_available){.is_wrong = true};
    pass(w, 10);
    CHECK_TEXT(happened(w), "1");
    world_stop(w);
}

TEST(an_unknown_count_is_looked_at_when_it_is_known)
{
    struct world *w = world_start();
    w->available = (struct wait_available){.count = 1, .is_unknown = true};
    begin(w, 0, 2, 1, 0);
    CHECK_TEXT(happened(w), "");
    w->available.is_unknown = false;
    push(w, 0);
    CHECK_TEXT(happened(w), "0");
    world_stop(w);
}

TEST(timeouts_come_once_and_sleeping_costs_nothing)
{
    struct world *w = world_start();
    begin(w, 0, 2, 1, 3000);
    begin(w, 1, 2, 1, 1000);
    begin(w, 2, 2, 1, UINT64_MAX / 2);
    begin(w, 3, 2, 1, 2000);
    end(w, 3);
    settle(w);
    CHECK_EQ(waits_count_timed(waits_of(w, 0)), 2u);
    unsigned looks = w->looks;
    pass(w, 999);
    CHECK_TEXT(happened(w), "");
    pass(w, 1);
    CHECK_TEXT(happened(w), "t");
    pass(w, 1999);
    CHECK_TEXT(happened(w), "");
    pass(w, 100000);
    CHECK_TEXT(happened(w), "t");
    CHECK_EQ(w->looks, looks);
    world_stop(w);
}

TEST(records_wait_for_room)
{
    struct world *w = world_with("2");
    w->members[1].is_full = true;
    push(w, 1);
    CHECK_TEXT(happened(w), "");
    w->members[1].is_full = false;
    CHECK_TEXT(happened(w), "0");
    world_stop(w);
}

TEST(a_small_leader_lets_the_waiters_beyond_its_share_poll)
{
    struct world *w = world_start();
    struct wait_name names[80];
    const size_t size = 60 * KIB;
    uint8_t *text = mem_alloc_zero(size + 2 * COUNT_OF(names));
    text[size - 1] = 1;
    for (uint32_t node = 1; node <= NODES; node++) {
        /* Two full gateways stand for the many that it takes to fill a leader of their size. */
        w->members[node].env.base.memory.bytes = MEMORY_BYTES_MIN / 4;
        w->members[node].env.base.memory.least_bytes = MEMORY_BYTES_MIN;
    }
    for (unsigned client = 0; client < 2; client++) {
        for (size_t i = 0; i < COUNT_OF(names); i++) {
            names[i] = (struct wait_name){1, bytes_of(text + client * COUNT_OF(names) + i, size)};
        }
        struct waiter *waiter = prepare(w, client, 2 + client, 1);
        CHECK(waits_begin(waits_of(w, client), waiter, names, COUNT_OF(names), 0));
        CHECK(!waits_begin(waits_of(w, client), &(struct waiter){0}, names, 20, 0));
        CHECK_EQ(happened(w)[0], client == 0 ? '\0' : '1');
    }
    mem_free(text);
    world_stop(w);
}

static void check_limit(size_t count, size_t name_bytes)
{
    struct world *w = world_start();
    struct wait_name *names = mem_alloc((count + 1) * sizeof names[0]);
    uint8_t *text = mem_alloc_zero(name_bytes);
    for (size_t i = 0; i < count; i++) {
        names[i] = (struct wait_name){1, bytes_of(text, name_bytes)};
    }
    names[count] = (struct wait_name){1, bytes_of(text, 1)};
    struct waiter *waiter = prepare(w, 0, 2, 1);
    CHECK(!waits_begin(waits_of(w, 0), waiter, names, count + 1, 0));
    CHECK(waits_begin(waits_of(w, 0), waiter, names, count, 0));
    CHECK_TEXT(happened(w), "");
    CHECK(waiter_has_slept(waiter));
    end(w, 0);
    begin(w, 1, 2, 1, 0);
    mem_free(text);
    mem_free(names);
    world_stop(w);
}

TEST(a_node_waits_for_limited_keys)
{
    check_limit(LIMIT_WAIT_KEYS, 1);
    check_limit(LIMIT_WAIT_KEYS_BYTES / LIMIT_KEY_BYTES, LIMIT_KEY_BYTES);
}

TEST(no_part_of_a_malformed_message_is_used)
{
    struct world *w = world_start();
    struct wait_record good = {.type = WAIT_REGISTER, .group = 1, .term = 1, .wanted = 1};
    struct wait_record bad[] = {good, good, good, good};
    struct buf message;
    bad[0].group = 0;
    bad[1].group = 3;
    bad[2].term = 0;
    bad[3].type = WAIT_NOTICE + 1;
    good.name = NAME;
    buf_init(&message, KIB);
    for (size_t i = 0; i <= sizeof bad / sizeof bad[0]; i++) {
        bool is_cut = i == sizeof bad / sizeof bad[0];
        buf_clear(&message, 0);
        buf_append(&message, "", 1);
        wait_record_append(&message, &good);
        wait_record_append(&message, is_cut ? &good : &bad[i]);
        message.size -= is_cut ? 1 : 0;
        CHECK_EQ(channels_received(&w->members[1].channels, MESSAGE_WAITS, 2, buf_bytes(&message)),
                 STATUS_MALFORMED);
        CHECK(!waits_has_queues(w->members[1].waits));
    }
    buf_deinit(&message);
    world_stop(w);
}

/* ---- splits ---------------------------------------------------------------------------------- */

static bool is_in_child(struct slot_range range, struct bytes name)
{
    (void)range;
    return bytes_equal(name, NAME);
}

static void learn_of_split(struct world *w, uint32_t node)
{
    w->members[node].slots.group_count = 2;
    w->members[node].slots.parents[2] = 1;
    waits_group_split(w->members[node].waits, 2, is_in_child);
    settle(w);
}

TEST(a_gateway_that_hears_late_of_a_split_gets_no_earlier_ticket)
{
    struct world *w = world_start();
    w->members[3].slots.group_count = 1;
    waits_set_term(w->members[1].waits, 2, 2);
    learn_of_split(w, 1);
    learn_of_split(w, 2);
    for (unsigned client = 0; client < 2; client++) {
        struct waiter *waiter = prepare(w, client, 2 + client, 1);
        struct wait_name name = {client == 0 ? 2 : 1, NAME};
        CHECK(waits_begin(waits_of(w, client), waiter, &name, 1, 0));
        pass(w, WAIT_GATHER_MS);
    }
    push(w, 1);
    CHECK_TEXT(happened(w), "0");
    world_stop(w);
}

TEST(waiters_keep_their_order_across_a_split)
{
    for (uint32_t leader = 1; leader <= 2; leader++) {
        struct world *w = world_with("321");
        w->members[3].slots.group_count = 1;
        waits_set_term(w->members[leader].waits, 2, 2);
        learn_of_split(w, 1);
        learn_of_split(w, 2);
        waits_set_term(w->members[1].waits, 1, 0);
        push(w, 1);
        CHECK_TEXT(happened(w), "");
        learn_of_split(w, 3);
        CHECK_TEXT(happened(w), "0");
        take(w, 0, 1);
        push(w, 1);
        CHECK_TEXT(happened(w), "1");
        world_stop(w);
    }
}
