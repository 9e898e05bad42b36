/* Tests node 1's cluster time. The test answers for the other nodes. */
#include "fake_env.h"
#include "harness.h"
#include "replication/clock/clock.h"
#include "replication/clock/message.h"

#define EPOCH_MS INT64_C(1800000000000)
#define HOUR_MS INT64_C(3600000)
#define DOWN_OUT_MS 60000u
#define LONG_MS INT64_C(1000000000)

static struct fake_env env;
static struct clock node;
static enum clock_peer peers[LIMIT_NODES + 1];
static int64_t asked_ms[LIMIT_NODES + 1];
static unsigned questions;
static int64_t own_error_ms;

static int64_t true_ms(void)
{
    return EPOCH_MS + (int64_t)(env_now_us(&env.base) / 1000);
}

static uint64_t wall_us(struct env *port)
{
    (void)port;
    return (uint64_t)(true_ms() + own_error_ms) * 1000;
}

static enum clock_peer peer_of(void *owner, uint32_t number)
{
    (void)owner;
    return peers[number];
}

static void on_send(void *owner, uint32_t number, struct bytes bytes)
{
    struct clock_message m;
    (void)owner;
    CHECK_EQ(clock_message_decode(bytes, &m), STATUS_OK);
    asked_ms[number] = m.is_answer ? asked_ms[number] : m.asked_ms;
    questions += m.is_answer ? 0 : 1;
}

static void on_off_changed(void *owner)
{
    (void)owner;
}

/* The nodes above `up` are away. */
static void begin(uint32_t members, uint32_t up, int64_t error_ms)
{
    static struct env_ops ops;
    fake_env_init(&env);
    ops = *env.base.ops;
    ops.wall_us = wall_us;
    env.base.ops = &ops;
    own_error_ms = error_ms;
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        peers[n] = n <= members ? CLOCK_PEER_AWAY : CLOCK_PEER_NONE;
        peers[n] = n <= up ? CLOCK_PEER_UP : peers[n];
    }
    clock_start(
        &node,
        &(struct clock_options){&env.base, 1, DOWN_OUT_MS, peer_of, on_send, on_off_changed, NULL});
}

static void end(void)
{
    clock_stop(&node);
    fake_env_deinit(&env);
}

static void deliver(uint32_t from, struct clock_message m)
{
    uint8_t bytes[CLOCK_MESSAGE_BYTES];
    clock_message_encode(&m, bytes);
    CHECK_EQ(clock_received(&node, from, bytes_of(bytes, sizeof bytes)), STATUS_OK);
}

static struct clock_message answer_of(uint32_t from, int64_t error_ms)
{
    return (struct clock_message){true, asked_ms[from], true_ms() + error_ms, LONG_MS, 0};
}

static void answer(uint32_t from, int64_t error_ms)
{
    deliver(from, answer_of(from, error_ms));
}

static void lose_patience_with(uint32_t from, int64_t error_ms)
{
    for (unsigned ms = 0; ms <= CLOCK_PATIENCE_MS; ms += CLOCK_ROUND_MS) {
        answer(from, error_ms);
        fake_env_advance(&env, CLOCK_ROUND_MS);
    }
}

static int64_t time_error_ms(void)
{
    CHECK(!env.base.time.is_unknown);
    return (int64_t)env_time_ms(&env.base) - true_ms();
}

TEST(a_step_counts_only_once_a_majority_has_made_it)
{
    for (int64_t step_ms = -HOUR_MS; step_ms <= HOUR_MS; step_ms += 2 * HOUR_MS) {
        begin(5, 5, 0);
        answer(2, 0);
        answer(3, 0);
        own_error_ms = step_ms;
        CHECK_EQ(time_error_ms(), 0);
        clock_turn(&node);
        answer(2, step_ms);
        answer(2, step_ms);
        answer(3, 0);
        answer(4, 0);
        CHECK(time_error_ms() == 0 && node.is_in_doubt);
        answer(5, 0);
        CHECK(time_error_ms() == 0 && node.is_off && !node.is_in_doubt);
        fake_env_advance(&env, CLOCK_ROUND_MS);
        answer(2, step_ms);
        answer(3, step_ms);
        CHECK(time_error_ms() == step_ms && !node.is_off);
        end();
    }
}

TEST(clocks_that_are_wrong_in_turn_are_no_majority)
{
    begin(3, 3, 0);
    answer(2, 0);
    fake_env_advance(&env, CLOCK_ROUND_MS);
    answer(2, HOUR_MS);
    fake_env_advance(&env, 100);
    struct clock_message later = answer_of(3, HOUR_MS);
    later.steady_ms = 50;
    deliver(3, later);
    CHECK_EQ(time_error_ms(), 0);
    end();
}

/* Node 3 boots with a wrong clock after that of node 2 has been set right. */
TEST(a_clock_that_boots_wrong_does_not_join_an_earlier_answer)
{
    for (int64_t later_ms = 0; later_ms <= HOUR_MS; later_ms += HOUR_MS) {
        begin(3, 2, 0);
        answer(2, 0);
        fake_env_advance(&env, CLOCK_ROUND_MS);
        answer(2, HOUR_MS);
        fake_env_advance(&env, 100);
        peers[3] = CLOCK_PEER_UP;
        clock_connected(&node, 3);
        answer(3, HOUR_MS);
        CHECK_EQ(time_error_ms(), 0);
        /* If both are still ahead when they are asked again, they are a majority. */
        answer(2, later_ms);
        answer(3, HOUR_MS);
        CHECK_EQ(time_error_ms(), later_ms);
        end();
    }
}

TEST(slow_answers_move_nothing)
{
    begin(3, 3, 0);
    answer(2, 0);
    fake_env_advance(&env, CLOCK_ROUND_MS);
    struct clock_message slow = answer_of(2, 0);
    fake_env_advance(&env, CLOCK_ROUND_MS - 1);
    deliver(2, slow);
    deliver(3, slow);
    CHECK_EQ(time_error_ms(), 0);
    end();
}

TEST(a_dispute_lasts_until_a_node_knows_the_agreed_time)
{
    begin(3, 2, HOUR_MS);
    lose_patience_with(2, 0);
    CHECK(node.state == CLOCK_DISPUTED && env.base.time.is_unknown);
    struct clock_message witness = answer_of(2, -HOUR_MS);
    witness.time_ms = true_ms();
    deliver(2, witness);
    CHECK(time_error_ms() == 0 && node.state == CLOCK_AGREED && node.is_off);
    end();
}

TEST(a_minority_that_agrees_waits_until_the_others_are_out)
{
    begin(5, 2, HOUR_MS);
    for (unsigned ms = 0; ms < DOWN_OUT_MS; ms += CLOCK_ROUND_MS) {
        answer(2, HOUR_MS);
        CHECK(env.base.time.is_unknown);
        fake_env_advance(&env, CLOCK_ROUND_MS);
    }
    lose_patience_with(2, HOUR_MS);
    CHECK(time_error_ms() == HOUR_MS && node.state == CLOCK_GUESSED);
    end();
}

TEST(half_of_the_members_that_agree_wait_and_then_guess)
{
    begin(4, 2, 0);
    answer(2, 0);
    CHECK(env.base.time.is_unknown);
    lose_patience_with(2, 0);
    CHECK(time_error_ms() == 0 && node.state == CLOCK_GUESSED);
    end();
}

TEST(two_wrong_clocks_of_five_do_not_outvote_a_right_one)
{
    begin(5, 3, 2 * HOUR_MS);
    lose_patience_with(2, 0);
    answer(2, 0);
    answer(3, HOUR_MS);
    CHECK_EQ(node.state, CLOCK_DISPUTED);
    end();
}

TEST(a_node_without_the_time_does_not_judge_its_clock)
{
    begin(3, 1, HOUR_MS);
    own_error_ms = 0;
    lose_patience_with(2, 0);
    CHECK(node.state == CLOCK_UNKNOWN && !node.is_off);
    end();
}

TEST(small_steps_do_not_add_up)
{
    begin(3, 2, 0);
    for (unsigned i = 0; i < 30; i++) {
        answer(2, 0);
        own_error_ms += CLOCK_CLOSE_MS - 1;
        fake_env_advance(&env, CLOCK_ROUND_MS);
    }
    CHECK(time_error_ms() == 0 && node.is_off);
    end();
}

/* A machine that resumes takes the length of its sleep from a hardware clock, which may be wrong.
 */
TEST(after_a_jump_of_both_clocks_one_other_node_decides)
{
    begin(3, 2, 0);
    answer(2, 0);
    fake_env_advance(&env, HOUR_MS);
    struct clock_message witness = answer_of(2, -HOUR_MS);
    witness.time_ms = witness.wall_ms;
    deliver(2, witness);
    CHECK(time_error_ms() == -HOUR_MS && node.is_off);
    end();
}

TEST(links_that_are_slower_than_a_round_give_a_time)
{
    begin(3, 2, 0);
    for (unsigned i = 0; i < 5; i++) {
        struct clock_message slow = answer_of(2, 0);
        fake_env_advance(&env, CLOCK_ROUND_MS + 100);
        deliver(2, slow);
        for (unsigned before = questions; questions == before;) {
            fake_env_advance(&env, 10);
        }
    }
    CHECK_EQ(time_error_ms(), 0);
    end();
}

TEST(two_nodes_take_the_earlier_clock_unless_it_was_never_set)
{
    begin(2, 2, HOUR_MS);
    answer(2, 0);
    lose_patience_with(2, -HOUR_MS);
    CHECK(time_error_ms() == 0 && !node.is_off);
    end();
    begin(2, 2, -EPOCH_MS);
    answer(2, 0);
    CHECK_EQ(time_error_ms(), 0);
    end();
}

TEST(beside_older_builds_a_node_follows_its_own_clock)
{
    begin(3, 1, HOUR_MS);
    peers[2] = CLOCK_PEER_OLDER;
    clock_connected(&node, 2);
    CHECK_EQ(time_error_ms(), HOUR_MS);
    own_error_ms = 0;
    clock_turn(&node);
    CHECK(time_error_ms() == 0 && !node.is_in_doubt);
    end();
}

TEST(the_largest_cluster_asks_ten_times_a_second)
{
    begin(LIMIT_NODES, LIMIT_NODES, 0);
    for (uint32_t n = 2; n <= LIMIT_NODES; n++) {
        answer(n, 0);
    }
    questions = 0;
    for (unsigned second = 0; second < LIMIT_NODES; second++) {
        fake_env_advance(&env, CLOCK_ROUND_MS);
        clock_turn(&node);
    }
    CHECK(questions > 0 && questions <= 10 * LIMIT_NODES);
    end();
}

TEST(messages_have_these_bytes_and_no_others)
{
    uint8_t golden[CLOCK_MESSAGE_BYTES + 1] = {22, 1, [2] = 2, [10] = 3, [18] = 4, [26] = 5};
    uint8_t bytes[CLOCK_MESSAGE_BYTES];
    struct clock_message m = {true, 2, 3, 4, 5};
    clock_message_encode(&m, bytes);
    CHECK(memcmp(bytes, golden, sizeof bytes) == 0);
    for (size_t size = 0; size <= sizeof golden; size++) {
        CHECK((clock_message_decode(bytes_of(golden, size), &m) == STATUS_OK) ==
              (size == sizeof bytes));
    }
    for (size_t top = 1; top < sizeof bytes; top += 8) {
        memcpy(bytes, golden, sizeof bytes);
        bytes[top] = 0x80;
        CHECK_EQ(clock_message_decode(bytes_of(bytes, sizeof bytes), &m), STATUS_MALFORMED);
    }
}
