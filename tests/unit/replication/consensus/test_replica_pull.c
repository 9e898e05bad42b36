/* Large entries: an append names them, and followers fetch what is in them, in fragments. */
#include "replica_world.h"

#define FRAGMENT 4u
#define LARGE "0123456789"
#define LARGE_FRAGMENTS 3u

/* What was sent of fragments; a test that needs it sets on_sent. */
static struct {
    unsigned wishes;
    unsigned fragments;
    uint32_t asked;         /* the last node that was asked */
    uint32_t wished_offset; /* of the first wish */
    size_t append_largest;
} sent;

static void note_sent(struct node *from, uint32_t to, struct bytes message)
{
    (void)from;
    struct message_route route;
    struct message_fragment fragment;
    if (message.data[0] == MESSAGE_RAFT && message.size > sent.append_largest) {
        sent.append_largest = message.size;
    }
    if (message_fragment_decode(message, &route, &fragment) != STATUS_OK) {
        return;
    }
    if (fragment.bytes.data != NULL) {
        CHECK(fragment.bytes.size <= FRAGMENT);
        sent.fragments++;
        return;
    }
    sent.wished_offset = sent.wishes == 0 ? fragment.offset : sent.wished_offset;
    sent.wishes++;
    sent.asked = to;
}

static struct world *cut_world_of(uint64_t segment_bytes, struct node **out_leader)
{
    struct world *w = world_create(3, segment_bytes);
    *out_leader = world_elect(w);
    world_calm(w);
    w->cut_bytes = FRAGMENT;
    for (uint32_t i = 1; i <= w->count; i++) {
        node_cut(&w->nodes[i], FRAGMENT);
    }
    memset(&sent, 0, sizeof sent);
    w->on_sent = note_sent;
    return w;
}

static struct world *cut_world(struct node **out_leader)
{
    return cut_world_of(SEGMENT_BYTES, out_leader);
}

static bool has_bytes(const struct packet *p)
{
    return p->bytes.data[0] == MESSAGE_FRAGMENT && p->bytes.size > MESSAGE_FRAGMENT_HEADER_BYTES;
}

/* Loses the fragments on their way to that node; 0: to all. */
static unsigned lose_fragments(struct world *w, uint32_t to)
{
    unsigned lost = 0;
    for (size_t i = 0; i < w->packet_count;) {
        if (has_bytes(&w->packets[i]) && (to == 0 || w->packets[i].to == to)) {
            struct packet packet = packet_take(w, i);
            buf_deinit(&packet.bytes);
            lost++;
        } else {
            i++;
        }
    }
    return lost;
}

/* Everything moves but fragments to that node. */
static void settle_without_fragments(struct world *w, uint32_t to)
{
    do {
        (void)lose_fragments(w, to);
        while (w->packet_count > 0) {
            deliver(w, 0);
            (void)lose_fragments(w, to);
        }
        for (uint32_t i = 1; i <= w->count; i++) {
            if (w->nodes[i].is_up) {
                node_sync(&w->nodes[i]);
            }
        }
    } while (w->packet_count > 0);
}

TEST(a_large_entry_is_fetched_in_fragments)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    uint64_t index = propose(leader, LARGE);
    world_settle(w);
    world_calm(w);
    check_applied_on(w, index, LARGE);
    CHECK_EQ(sent.wishes, 2 * LARGE_FRAGMENTS);
    CHECK_EQ(sent.fragments, 2 * LARGE_FRAGMENTS);
    CHECK_EQ(sent.append_largest, 64u + 16u);
    const struct node *follower = other_of(w, leader, leader);
    CHECK(replica_entry_memory(follower->replica, index) != NULL); /* as it came, not copied */
    world_destroy(w);
}

/* One byte more than an append carries. */
TEST(only_what_is_larger_than_the_limit_is_fetched)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    CHECK(propose(leader, "1234") > 0);
    world_calm(w);
    CHECK_EQ(sent.wishes, 0u);
    CHECK(propose(leader, "12345") > 0);
    world_calm(w);
    CHECK_EQ(sent.wishes, 2 * 2u);
    world_destroy(w);
}

TEST(several_in_a_row_arrive_in_order)
{
    static const char *const payloads[] = {LARGE, "a", "another one", "third of them", "b", LARGE};
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct buf expected;
    buf_init(&expected, KIB);
    for (size_t i = 0; i < sizeof payloads / sizeof payloads[0]; i++) {
        uint64_t index = propose(leader, payloads[i]);
        buf_printf(&expected, "%u:%s;", (unsigned)index, payloads[i]);
    }
    world_calm(w);
    for (uint32_t i = 1; i <= w->count; i++) {
        CHECK_BYTES(buf_bytes(&w->nodes[i].applied), buf_bytes(&expected));
        CHECK_EQ(w->nodes[i].replica->pull.index, 0u);
    }
    buf_deinit(&expected);
    world_destroy(w);
}

/* However long the payload takes: its leader is heard, and nobody wants an election. */
TEST(a_leader_stays_while_fragments_are_on_their_way)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    uint64_t term = replica_term(leader->replica);
    uint64_t index = propose(leader, LARGE);
    for (unsigned ms = 0; ms < 20 * ELECTION_MS; ms += HEARTBEAT_MS) {
        settle_without_fragments(w, 0);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK(replica_is_leader(leader->replica));
    CHECK_EQ(replica_term(leader->replica), term);
    check_applied(leader, "");
    for (unsigned ms = 0; ms < 1000; ms += HEARTBEAT_MS) { /* they are asked for again */
        world_settle(w);
        world_advance(w, HEARTBEAT_MS);
    }
    check_applied_on(w, index, LARGE);
    world_destroy(w);
}

/* What came before it stays good; the rest is asked for again after some silence. */
TEST(a_lost_fragment_is_asked_for_again)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    w->is_cut[other_of(w, leader, follower)->number] = true;
    uint64_t index = propose(leader, LARGE);
    deliver_to(w, follower->number); /* the append */
    deliver_to(w, leader->number);   /* the wishes */
    CHECK_EQ(sent.fragments, LARGE_FRAGMENTS);
    for (size_t i = 0; i < w->packet_count; i++) {
        if (has_bytes(&w->packets[i])) {
            deliver(w, i);
            break;
        }
    }
    CHECK_EQ(lose_fragments(w, 0), LARGE_FRAGMENTS - 1);
    CHECK_EQ(follower->replica->pull.bytes.size, FRAGMENT);
    memset(&sent, 0, sizeof sent);
    for (unsigned ms = 0; ms < 900; ms += HEARTBEAT_MS) {
        world_settle(w);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK_EQ(sent.wishes, 0u);
    for (unsigned ms = 0; ms < 200; ms += HEARTBEAT_MS) {
        world_settle(w);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK_EQ(sent.wishes, LARGE_FRAGMENTS - 1);
    CHECK_EQ(sent.wished_offset, FRAGMENT);
    world_calm(w);
    CHECK_EQ(replica_applied(follower->replica), index);
    world_destroy(w);
}

/* Index and term name the content: the new leader is asked for the rest only. */
TEST(another_leader_goes_on_with_an_entry)
{
    struct node *old = NULL;
    struct world *w = cut_world(&old);
    struct node *slow = other_of(w, old, old);
    struct node *fast = other_of(w, old, slow);
    uint64_t index = propose(old, LARGE);
    deliver_to(w, slow->number);
    deliver_to(w, old->number);
    for (size_t i = 0; i < w->packet_count; i++) {
        if (has_bytes(&w->packets[i]) && w->packets[i].to == slow->number) {
            deliver(w, i);
            break;
        }
    }
    CHECK_EQ(slow->replica->pull.bytes.size, FRAGMENT);
    settle_without_fragments(w, slow->number);
    CHECK_EQ(replica_last_index(fast->replica), index);
    CHECK_EQ(replica_last_index(slow->replica), index - 1);

    w->is_cut[old->number] = true;
    memset(&sent, 0, sizeof sent);
    CHECK(world_elect(w) == fast);
    world_calm(w);
    CHECK_EQ(sent.asked, fast->number);
    CHECK_EQ(sent.wished_offset, FRAGMENT);
    CHECK_EQ(sent.wishes, LARGE_FRAGMENTS - 1);
    char text[64];
    (void)snprintf(text, sizeof text, "%u:%s;", (unsigned)index, LARGE);
    check_applied(fast, text);
    check_applied(slow, text);
    world_destroy(w);
}

static void receive_fragment(struct node *n,
                             const struct node *from,
                             const struct message_fragment *p)
{
    struct message_route route = {
        .group = GROUP,
        .sender = from->replica->options.id,
        .receiver = n->replica->options.id,
    };
    replica_receive_fragment(n->replica, &route, p);
}

/* Until what is before the entry is durable its leader may repeat all: nothing is fetched twice. */
TEST(a_repeated_append_asks_for_nothing)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    uint64_t last = replica_last_index(leader->replica);
    uint64_t term = replica_term(leader->replica);
    const struct engine_entry entries[] = {
        {.term = term, .kind = ENGINE_ENTRY_COMMAND, .payload = bytes_of_text("a")},
        {.term = term, .kind = ENGINE_ENTRY_COMMAND, .payload = {NULL, strlen(LARGE)}},
    };
    const struct engine_message append = {
        .type = ENGINE_APPEND,
        .peer = leader->replica->options.id,
        .term = term,
        .append = {last, replica_entry(leader->replica, last)->term, last, 2, entries},
    };
    const struct message_route route = {
        .group = GROUP,
        .sender = leader->replica->options.id,
        .receiver = follower->replica->options.id,
    };
    for (unsigned i = 0; i < 3; i++) {
        replica_receive(follower->replica, &route, &append);
        CHECK_EQ(sent.wishes, LARGE_FRAGMENTS);
    }
    world_destroy(w);
}

/* As large, and of a later term: no fragment of the first one is kept. */
TEST(another_entry_at_the_same_index)
{
    struct node *old = NULL;
    struct world *w = cut_world(&old);
    struct node *follower = other_of(w, old, old);
    const struct node *next = other_of(w, old, follower);
    uint64_t index = propose(old, LARGE);
    uint64_t term = replica_term(old->replica);
    uint64_t before = replica_entry(old->replica, index - 1)->term;
    deliver_to(w, follower->number);
    const uint8_t *text = (const uint8_t *)"abcdefghij";
    receive_fragment(follower, old, &(struct message_fragment){term, index, 0, {text, FRAGMENT}});
    CHECK_EQ(follower->replica->pull.bytes.size, FRAGMENT);

    const struct engine_entry entry = {
        .term = term + 1,
        .kind = ENGINE_ENTRY_COMMAND,
        .payload = {NULL, strlen(LARGE)},
    };
    const struct engine_message append = {
        .type = ENGINE_APPEND,
        .peer = next->replica->options.id,
        .term = term + 1,
        .append = {index - 1, before, index - 1, 1, &entry},
    };
    const struct message_route route = {
        .group = GROUP,
        .sender = next->replica->options.id,
        .receiver = follower->replica->options.id,
    };
    replica_receive(follower->replica, &route, &append);
    CHECK_EQ(follower->replica->pull.bytes.size, 0);
    for (uint32_t at = 0; at < strlen(LARGE); at += 2) {
        const struct message_fragment fragment = {term + 1, index, at, {text + at, 2}};
        receive_fragment(follower, next, &fragment);
    }
    const struct kept_entry *e = replica_entry(follower->replica, index);
    CHECK_EQ(e->term, term + 1);
    CHECK_BYTES(bytes_of(e->payload, e->size), bytes_of(text, strlen(LARGE)));
    world_destroy(w);
}

/* The entry at this index is another one under the next leader: no fragment of the old one is kept.
 */
TEST(another_leader_replaces_an_entry)
{
    struct node *old = NULL;
    struct world *w = cut_world(&old);
    struct node *follower = other_of(w, old, old);
    uint64_t index = propose(old, LARGE);
    deliver_to(w, follower->number);
    deliver_to(w, old->number);
    for (size_t i = 0; i < w->packet_count; i++) {
        if (has_bytes(&w->packets[i])) {
            deliver(w, i);
            break;
        }
    }
    CHECK_EQ(follower->replica->pull.bytes.size, FRAGMENT);
    packets_drop_all(w);
    w->is_cut[old->number] = true;
    struct node *leader = world_elect(w);
    uint64_t next = propose(leader, "abcdefghij");
    CHECK(next >= index);
    world_calm(w);
    w->is_cut[old->number] = false;
    world_calm(w);
    check_applied_on(w, next, "abcdefghij");
    world_destroy(w);
}

/*
 * Signs of the new leader name what is committed. What stands here at that index is another entry,
 * until the payload has come: it must not be taken for the committed one.
 */
TEST(a_stale_entry_is_not_committed_in_the_meantime)
{
    struct node *old = NULL;
    struct world *w = cut_world(&old);
    w->is_cut[old->number] = true;
    uint64_t index = propose(old, "old");
    CHECK(propose(old, "er") > index);
    node_sync(old);
    struct node *leader = world_elect(w);
    CHECK_EQ(propose(leader, LARGE), index);
    world_calm(w);
    CHECK_EQ(replica_applied(leader->replica), index);

    w->is_cut[old->number] = false;
    for (unsigned ms = 0; ms < 20 * ELECTION_MS; ms += HEARTBEAT_MS) {
        settle_without_fragments(w, old->number);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK_EQ(old->replica->pull.index, index);
    check_applied(old, "");
    for (unsigned ms = 0; ms < 1100; ms += HEARTBEAT_MS) {
        world_settle(w);
        world_advance(w, HEARTBEAT_MS);
    }
    check_applied_on(w, index, LARGE);
    world_destroy(w);
}

/* The answer to a sign is about all before the entry, not about what stands in its place. */
TEST(a_stale_entry_acknowledges_nothing)
{
    struct node *old = NULL;
    struct world *w = cut_world(&old);
    w->is_cut[old->number] = true;
    uint64_t index = propose(old, "old");
    CHECK(propose(old, "er") > index);
    node_sync(old);
    struct node *leader = world_elect(w);
    w->is_cut[other_of(w, old, leader)->number] = true;
    w->is_cut[old->number] = false;
    CHECK_EQ(propose(leader, LARGE), index);
    CHECK(propose(leader, "b") > index);
    for (unsigned ms = 0; ms < 10 * ELECTION_MS; ms += HEARTBEAT_MS) {
        settle_without_fragments(w, old->number);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK_EQ(old->replica->pull.index, index);
    CHECK(replica_is_leader(leader->replica));
    CHECK_EQ(replica_commit_index(leader->replica), index - 1);
    check_applied(leader, "");
    world_destroy(w);
}

/* The leader's store has it, its memory does not: the follower gets the state instead. */
TEST(a_payload_that_has_left_the_memory)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    uint64_t index = propose(leader, LARGE);
    settle_without_fragments(w, follower->number);
    CHECK_EQ(replica_applied(leader->replica), index);
    CHECK_EQ(leader->wanted_calls, 0u);
    replica_drop_payloads(leader->replica, index + 1);
    memset(&sent, 0, sizeof sent);
    for (unsigned ms = 0; ms < 1200; ms += HEARTBEAT_MS) {
        world_settle(w);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK(sent.wishes > 0);
    CHECK_EQ(sent.fragments, 0u);
    CHECK_EQ(leader->wanted, follower->replica->options.id);
    world_destroy(w);
}

/* It came whole when there was no room for it any more: it waits, and is not fetched again. */
TEST(a_payload_that_comes_to_a_full_disk)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    uint64_t index = propose(leader, LARGE);
    CHECK(propose(leader, "behind") > index);
    deliver_to(w, follower->number);
    replica_set_full(follower->replica, true);
    world_calm(w);
    CHECK_EQ(replica_applied(leader->replica), index + 1);
    CHECK_EQ(replica_last_index(follower->replica), index - 1);
    CHECK_EQ(sent.fragments, 2 * LARGE_FRAGMENTS + 2);
    replica_set_full(follower->replica, false);
    world_calm(w);
    CHECK_BYTES(buf_bytes(&follower->applied), buf_bytes(&leader->applied));
    CHECK_EQ(sent.fragments, 2 * (LARGE_FRAGMENTS + 2));
    world_destroy(w);
}

/* Its messages have no flag for what is missing. */
TEST(an_older_build_gets_whole_entries)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    w->level = LEVEL_FRAGMENTS - 1;
    uint64_t index = propose(leader, LARGE);
    world_calm(w);
    check_applied_on(w, index, LARGE);
    CHECK_EQ(sent.wishes, 0u);
    CHECK_EQ(sent.append_largest, 64u + 16u + strlen(LARGE));
    world_destroy(w);
}

TEST(wishes_that_nobody_has_are_not_answered)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    const struct node *other = other_of(w, leader, leader);
    uint64_t index = propose(leader, LARGE);
    uint64_t term = replica_term(leader->replica);
    world_calm(w);
    const struct message_fragment wishes[] = {
        {term, index + 1, 0, {NULL, 1}},
        {term + 1, index, 0, {NULL, 1}},
        {term, index, 0, {NULL, FRAGMENT + 1}},
        {term, index, 10, {NULL, 1}},
        {term, index, 8, {NULL, 3}},
        {term, index, UINT32_MAX, {NULL, 2}},
    };
    memset(&sent, 0, sizeof sent);
    for (size_t i = 0; i < sizeof wishes / sizeof wishes[0]; i++) {
        receive_fragment(leader, other, &wishes[i]);
        CHECK_EQ(sent.fragments, 0u);
    }
    receive_fragment(leader, other, &(struct message_fragment){term, index, 8, {NULL, 2}});
    CHECK_EQ(sent.fragments, 1u);
    world_destroy(w);
}

/*
 * The others have gone on, but not so far that the engine misses what it would send next: nobody
 * else notices that the follower lacks what is gone.
 */
TEST(an_entry_that_has_left_the_memory)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    leader->replica->options.trailing_bytes = 1;
    uint64_t index = propose(leader, LARGE);
    for (unsigned i = 0; i < 100; i++) {
        CHECK(propose(leader, "x") > index);
        settle_without_fragments(w, follower->number);
    }
    CHECK_EQ(replica_applied(leader->replica), index + 100);
    leader->replica->index_fetched = 0; /* the follower was silent for long */
    write_back_all(leader);
    CHECK(!replica_has_entry(leader->replica, index));
    for (unsigned ms = 0; ms < 1200; ms += HEARTBEAT_MS) {
        world_settle(w);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK_EQ(leader->wanted, follower->replica->options.id);
    stage(follower, leader);
    CHECK(replica_send_install(leader->replica, leader->wanted, &leader->written_back.base));
    world_calm(w);
    CHECK_EQ(replica_applied(follower->replica), index + 100);
    world_destroy(w);
}

static struct engine_entry spooled;

static bool find_spooled(void *owner, uint64_t index, struct engine_entry *out_entry)
{
    (void)owner;
    (void)index;
    *out_entry = spooled;
    return true;
}

TEST(a_spooled_entry_is_fetched_from_the_owner)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    struct replica *r = leader->replica;
    struct replica_events events = world_events;
    events.find_committed = find_spooled;
    r->events = &events;
    r->options.trailing_bytes = 1;
    uint64_t prev = propose(leader, "x");
    world_calm(w);
    w->is_cut[follower->number] = true;
    for (unsigned i = 0; i < 100; i++) {
        CHECK(propose(leader, i == 0 ? LARGE : "x") > prev);
        world_settle(w);
    }
    r->index_fetched = 0;
    write_back_all(leader);
    CHECK(!replica_has_entry(r, prev + 1));
    w->is_cut[follower->number] = false;
    struct engine_entry entry = {replica_term(r), ENGINE_ENTRY_COMMAND, bytes_of_text(LARGE)};
    spooled = entry;
    spooled.term++; /* An entry of another term has other bytes, so it is not served. */
    sent.fragments = 0;
    replica_send_committed(r, replica_id(follower->replica), prev, entry.term, &entry, 1);
    world_settle(w);
    CHECK_EQ(replica_applied(follower->replica), prev);
    spooled.term--;
    for (unsigned ms = 0; ms < 1500; ms += HEARTBEAT_MS) {
        world_advance(w, HEARTBEAT_MS);
        world_settle(w);
    }
    CHECK_EQ(sent.fragments, LARGE_FRAGMENTS);
    CHECK_EQ(replica_applied(follower->replica), prev + 1);
    CHECK_BYTES(buf_bytes(&follower->applied),
                bytes_of(leader->applied.data, follower->applied.size));
    world_destroy(w);
}

/* The others go on meanwhile, and the store has it: the follower still needs no snapshot. */
TEST(an_entry_stays_while_it_is_fetched)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    leader->replica->options.trailing_bytes = 1;
    leader->replica->options.payload_bytes = 1;
    uint64_t index = propose(leader, LARGE);
    for (unsigned i = 0; i < 100; i++) {
        CHECK(propose(leader, "x") > index);
        settle_without_fragments(w, follower->number);
    }
    write_back_all(leader);
    CHECK_EQ(leader->written_back.base.index, index + 100);
    CHECK(replica_has_entry(leader->replica, index - 1)); /* the append may have to be repeated */
    for (unsigned ms = 0; ms < 1500; ms += HEARTBEAT_MS) {
        world_settle(w);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK_EQ(leader->wanted_calls, 0u);
    CHECK_EQ(replica_applied(follower->replica), index + 100);
    CHECK(propose(leader, "y") > index);
    world_advance(w, 2000);
    world_calm(w);
    write_back_all(leader);
    CHECK(!replica_has_entry(leader->replica, index)); /* nobody fetches it any more */
    world_destroy(w);
}

/* Twice, out of order, of another entry, or too long: as if it had not come. */
TEST(fragments_that_nobody_waits_for_change_nothing)
{
    struct node *leader = NULL;
    struct world *w = cut_world(&leader);
    struct node *follower = other_of(w, leader, leader);
    const uint8_t *x = (const uint8_t *)"xxxxxxxxxxxxxxxx";
    uint64_t index = propose(leader, LARGE);
    uint64_t term = replica_term(leader->replica);
    deliver_to(w, follower->number);
    const struct message_fragment fragments[] = {
        {term, index, FRAGMENT, {x, FRAGMENT}},
        {term, index + 1, 0, {x, FRAGMENT}},
        {term + 1, index, 0, {x, FRAGMENT}},
        {term, index, 0, {x, 11}},
    };
    for (size_t i = 0; i < sizeof fragments / sizeof fragments[0]; i++) {
        receive_fragment(follower, leader, &fragments[i]);
        CHECK_EQ(follower->replica->pull.bytes.size, 0u);
    }
    world_calm(w);
    receive_fragment(follower, leader, &fragments[0]);
    check_applied_on(w, index, LARGE);
    world_destroy(w);
}

/* Appends behind it wait, but not without end: the leader repeats the others. */
TEST(little_waits_behind_a_missing_payload)
{
    struct node *leader = NULL;
    struct world *w = cut_world_of(16 * MIB, &leader);
    struct node *follower = other_of(w, leader, leader);
    const size_t size = MIB;
    char *text = mem_alloc_zero(size + 1);
    memset(text, 'x', size);
    for (uint32_t i = 1; i <= w->count; i++) {
        node_cut(&w->nodes[i], 256 * KIB);
        w->nodes[i].replica->pull_bytes = (uint32_t)size; /* these are carried */
        w->nodes[i].replica->waiting_bytes_max = 4 * MIB;
    }
    w->on_sent = NULL;
    uint64_t last = 0;
    CHECK(replica_propose(leader->replica, bytes_of(text, size + 1), NULL) > 0);
    for (unsigned i = 0; i < 8; i++) {
        last = propose(leader, text);
        CHECK(last > 0);
        settle_without_fragments(w, follower->number);
    }
    CHECK(follower->replica->pull.waiting_bytes > 4 * MIB);
    CHECK(follower->replica->pull.waiting_bytes < 6 * MIB);
    for (unsigned ms = 0; ms < 1500; ms += HEARTBEAT_MS) {
        world_settle(w);
        world_advance(w, HEARTBEAT_MS);
    }
    CHECK_EQ(replica_applied(follower->replica), last);
    CHECK_BYTES(buf_bytes(&follower->applied), buf_bytes(&leader->applied));
    mem_free(text);
    world_destroy(w);
}
