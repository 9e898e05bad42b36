/* Node 1 pops from d, in group 3, while b and c of groups 1 and 2 are absent. */
#include "gateway/txn/vote/absence.h"
#include "whole_session.h"

static struct world world;
static struct session popper;
static struct session other; /* on node 2 */
static struct absence_use use;
static enum txn_outcome popped;
static struct message *delayed; /* It stays on its way. */

static void deliver_all(void)
{
    pump(&world);
    for (size_t i = 0; i < world.message_count; i++) {
        if (world.messages[i]->state == MESSAGE_AWAY && world.messages[i] != delayed) {
            deliver(world.messages[i]);
        }
        fake_env_forget(&world.env);
    }
}

static void pass(unsigned ms)
{
    deliver_all();
    for (unsigned i = 0; i < ms; i++) {
        world_pass(&world, 1);
        deliver_all();
    }
}

/* Returns an empty text while the command waits. */
static const char *say(const char *step)
{
    session_say(&other, step);
    deliver_all();
    return session_is_idle(&other) ? session_answers(&other) : "";
}

static void on_decided(struct absence_use *decided)
{
    CHECK(decided == &use);
}

static bool acquire_in(uint8_t database)
{
    struct absent_keys keys = {
        .keys = {bytes_of_text("b"), bytes_of_text("c")},
        .count = 2,
        .target_key = bytes_of_text("d"),
        .database = database,
    };
    use = (struct absence_use){.decided = on_decided};
    bool was_held = absence_acquire(session_manager(&popper), &use, &keys);
    deliver_all();
    return was_held;
}

static void on_popped(struct txn_request *r, enum txn_outcome outcome)
{
    (void)r;
    popped = outcome;
    absence_release(&use, outcome);
}

static struct message *send_pop(void)
{
    struct bytes args[] = {bytes_of_text("lpop"), bytes_of_text("d")};
    popper.txn = (struct txn_request){
        .commands = &(struct txn_command){command_find(args, 2), args, .arg_count = 2},
        .command_count = 1,
        .resp = 2,
        .pipeline = &popper.pipeline,
        .replies = &popper.reply,
        .done = on_popped,
    };
    absence_submit(&use, &popper.txn);
    popper.txn.commands = NULL;
    return world.messages[world.message_count - 1];
}

static void start(void)
{
    delayed = NULL;
    world_start(&world, false);
    session_init(&popper, &world, "popper", 1);
    session_init(&other, &world, "other", 2);
    CHECK_TEXT(say("RPUSH d 1 2 3"), "3");
}

static void finish(void)
{
    pass(ABSENCE_HOLD_MS);
    for (uint32_t g = 1; g <= GROUPS; g++) {
        CHECK_EQ(participant_prepared_count(world.groups[g].shard->state.participant), 0);
    }
    world_stop(&world);
    session_deinit(&popper);
    session_deinit(&other);
}

TEST(each_further_pop_is_one_message)
{
    start();
    CHECK(!acquire_in(0));
    deliver(send_pop());
    size_t before = world.message_count;
    pass(ABSENCE_IDLE_MS - 1);
    CHECK(acquire_in(0));
    deliver(send_pop());
    CHECK_EQ(world.message_count, before + 1);
    CHECK_TEXT(say("LLEN d"), "1");
    CHECK(!acquire_in(1));
    absence_release(&use, TXN_NOT_EXECUTED);
    finish();
}

TEST(a_key_that_exists_refuses_the_lock)
{
    start();
    CHECK_TEXT(say("RPUSH c x"), "1");
    CHECK(!acquire_in(0));
    pass(ABSENCE_HOLD_MS);
    CHECK(use.lock == NULL);
    finish();
}

TEST(a_push_waits_until_the_lock_is_idle_and_waiters_learn_of_it)
{
    start();
    CHECK(!acquire_in(0));
    CHECK_TEXT(say("LLEN b;RPUSH d 4"), "0 4");
    const uint8_t list_b[] = {OBJECT_TYPE_LIST, 0, 'b'};
    CHECK(!shard_available(world.groups[1].shard, bytes_of(list_b, sizeof list_b)).is_locked);
    CHECK_TEXT(say("RPUSH b x"), "");
    CHECK(shard_available(world.groups[1].shard, bytes_of(list_b, sizeof list_b)).is_locked);
    deliver(send_pop());
    pass(ABSENCE_IDLE_MS);
    CHECK(session_is_idle(&other));
    finish();
}

static void start_with_delayed_pop(void)
{
    start();
    CHECK(!acquire_in(0));
    delayed = send_pop();
}

static void check_that_it_is_too_late(void)
{
    CHECK_TEXT(say("RPUSH b x"), "1");
    deliver(delayed);
    CHECK_TEXT(say("LLEN d"), "3");
}

TEST(a_pop_does_not_outlast_its_lock)
{
    start_with_delayed_pop();
    pass(ABSENCE_HOLD_MS);
    check_that_it_is_too_late();
    CHECK_EQ(popped, TXN_CHANGED);
    CHECK_EQ(txn_counts(session_manager(&popper)).changed, 0);
    finish();
}

TEST(nor_does_one_with_an_unknown_outcome)
{
    start_with_delayed_pop();
    tell_unknown(delayed);
    pass(ABSENCE_IDLE_MS);
    check_that_it_is_too_late();
    finish();
}

TEST(nor_one_whose_lock_the_target_has_forgotten)
{
    start_with_delayed_pop();
    pass(3000);
    check_that_it_is_too_late();
    finish();
}

TEST(nor_one_of_a_dead_gateway)
{
    start_with_delayed_pop();
    gateway_kill(&world, 1);
    pass(2 * TXN_RECOVERY_MS);
    check_that_it_is_too_late();
    finish();
}
