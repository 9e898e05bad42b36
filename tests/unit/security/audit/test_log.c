/* What the audit log writes, drops and counts, on a file that the test stalls and fills. */
#include <stdio.h>

#include "fake_env.h"
#include "harness.h"
#include "security/audit/allowances.h"
#include "security/audit/log.h"

#define FREE_BYTES_MIN 1000u

static struct world {
    struct fake_env env;
    struct appender appender;
    struct appender_state state;
    struct buf file;
    bool is_stalled;
} w;
static struct env *const env = &w.env.base;

static void append(struct appender *a, struct bytes lines)
{
    (void)a;
    buf_append_bytes(&w.file, lines);
}

static struct appender_state state(struct appender *a)
{
    (void)a;
    w.state.written_bytes = w.is_stalled ? w.state.written_bytes : w.file.size;
    return w.state;
}

static uint32_t node_number(void *owner)
{
    (void)owner;
    return 3;
}

static void start(void)
{
    w = (struct world){.appender = {append, state, NULL}, .state.free_bytes = UINT64_MAX};
    fake_env_init(&w.env);
    buf_init(&w.file, BUF_UNBOUNDED);
    audit_start(env, &(struct audit_options){&w.appender, FREE_BYTES_MIN, node_number, NULL});
}

static void stop(void)
{
    audit_stop(env);
    buf_deinit(&w.file);
    fake_env_deinit(&w.env);
}

static void pass(unsigned ms)
{
    for (unsigned passed = 0; passed < ms; passed += SECOND_MS) {
        fake_env_advance(&w.env, SECOND_MS);
    }
}

static bool has(const char *text)
{
    return memmem(w.file.data, w.file.size, text, strlen(text)) != NULL;
}

/* Returns how many of the lines were written. */
static uint64_t repeat(struct audit_line line, unsigned times)
{
    uint64_t before = audit_figures(env).lines;
    for (unsigned i = 0; i < times; i++) {
        audit_write(env, &line);
    }
    return audit_figures(env).lines - before;
}

static struct audit_line guess(const char *client)
{
    return (struct audit_line){AUDIT_EVENT_LOGIN, AUDIT_OUTCOME_REFUSED, .client = client};
}

static struct audit_line of_user(enum audit_event event, enum audit_outcome outcome)
{
    return (struct audit_line){event,
                               outcome,
                               "10.0.0.1:1",
                               .user = bytes_of_text("ann"),
                               .is_logged_in = true};
}

static struct audit_line change(void)
{
    return of_user(AUDIT_EVENT_ADMIN, AUDIT_OUTCOME_OK);
}

TEST(text_stays_text_and_is_cut_one_byte_beyond_the_limit)
{
    char name[AUDIT_TEXT_BYTES + 1];
    struct audit_line line = change();
    start();
    w.env.wall_ms = 86400005;
    line.object = bytes_of_text("\"}\n\\\xff\xc3\xa9\xe2\x80\xa8\xe2\x80\xa9");
    audit_write(env, &line);
    CHECK(has("{\"time\":\"1970-01-02T00:00:00.005Z\",\"node\":3,\"event\":\"admin\","));
    CHECK(has("\"object\":\"\\\"}\\u000a\\\\\\u00ff\xc3\xa9\\u2028\\u2029\"}\n"));
    memset(name, 'x', sizeof name);
    line.object = bytes_of(name, AUDIT_TEXT_BYTES);
    CHECK(repeat(line, 1) == 1 && !has("..."));
    line.object.size++;
    CHECK(repeat(line, 1) == 1 && has("x...\"}"));
    stop();
}

TEST(a_flood_is_counted_and_hides_nobody_else)
{
    start();
    CHECK_EQ(repeat(guess("10.0.0.1:1"), AUDIT_SENDER_LINES + 1), AUDIT_SENDER_LINES);
    struct audit_line disguised = guess("10.0.0.1:2");
    disguised.user = bytes_of_text("ann");
    CHECK_EQ(repeat(disguised, 6), 0);
    CHECK_EQ(repeat(guess("10.0.0.2:1"), 2), 2);
    CHECK_EQ(repeat(of_user(AUDIT_EVENT_LOGIN, AUDIT_OUTCOME_OK), 2), 2);
    CHECK_EQ(repeat(change(), 1000), 1000);
    CHECK_EQ(audit_figures(env).dropped, 7);
    pass(AUDIT_PERIOD_MS);
    CHECK(has("\"login\",\"outcome\":\"refused\",\"client\":\"10.0.0.1\",\"dropped\":7}"));
    CHECK_EQ(repeat(guess("10.0.0.1:1"), 1), 1);
    stop();
}

TEST(a_network_of_ipv6_is_one_sender)
{
    start();
    (void)repeat(guess("[2001:db8::1]:1"), AUDIT_SENDER_LINES);
    (void)repeat(guess("[::ffff:10.0.0.1]:1"), AUDIT_SENDER_LINES);
    CHECK_EQ(repeat(guess("[2001:db8::5:2]:1"), 1), 0);
    CHECK_EQ(repeat(guess("[2001:db8:0:1::1]:1"), 1), 1);
    CHECK_EQ(repeat(guess("[::ffff:10.0.0.2]:1"), 1), 1);
    audit_stop(env);
    CHECK(has("\"client\":\"2001:db8::/64\",\"dropped\":1}"));
    stop();
}

TEST(each_of_many_senders_gets_a_line_and_all_are_bounded)
{
    char client[32];
    start();
    for (unsigned i = 0; i <= AUDIT_SENDERS; i++) {
        (void)snprintf(client, sizeof client, "10.1.%u.%u:1", i / 256, i % 256);
        CHECK((repeat(guess(client), 20) > 0) == (i < AUDIT_SENDERS));
    }
    CHECK_EQ(repeat(of_user(AUDIT_EVENT_LOGIN, AUDIT_OUTCOME_OK), 2), 2);
    CHECK_EQ(repeat(of_user(AUDIT_EVENT_ACCESS, AUDIT_OUTCOME_REFUSED), 2), 2);
    pass(AUDIT_PERIOD_MS);
    CHECK(has("\"reason\":\"senders\",\"dropped\":20}"));
    CHECK(w.file.size < AUDIT_PERIOD_BYTES * 5 / 4);
    stop();
}

TEST(commands_that_keep_failing_are_a_flood_too)
{
    struct audit_line begun = of_user(AUDIT_EVENT_ADMIN, AUDIT_OUTCOME_BEGUN);
    start();
    CHECK_EQ(repeat(begun, 200), 200);
    CHECK_EQ(repeat(of_user(AUDIT_EVENT_ADMIN, AUDIT_OUTCOME_FAILED), 200), AUDIT_SENDER_LINES);
    CHECK_EQ(repeat(begun, 1), 0);
    CHECK_EQ(repeat(of_user(AUDIT_EVENT_ADMIN, AUDIT_OUTCOME_UNKNOWN), 200), 200);
    stop();
}

TEST(failed_commands_pay_for_both_their_lines)
{
    static const uint8_t rules[64 * KIB];
    struct audit_line line = change();
    line.arguments = bytes_of(rules, sizeof rules);
    start();
    for (unsigned i = 0; i < 2 * AUDIT_SENDER_LINES; i++) {
        line.outcome = i % 2 == 0 ? AUDIT_OUTCOME_BEGUN : AUDIT_OUTCOME_FAILED;
        audit_write(env, &line);
    }
    CHECK_EQ(w.file.size / sizeof rules, AUDIT_PERIOD_BYTES / sizeof rules);
    stop();
}

TEST(the_last_of_a_disk_is_left_to_changes)
{
    start();
    w.state.free_bytes = FREE_BYTES_MIN;
    CHECK_EQ(repeat(guess("10.0.0.1:1"), 1), 1);
    w.state.free_bytes--;
    CHECK_EQ(repeat(guess("10.0.0.1:1"), 4), 0);
    CHECK_EQ(repeat(change(), 1), 1);
    pass(AUDIT_PERIOD_MS);
    CHECK(audit_figures(env).is_failing && has("\"reason\":\"disk\",\"dropped\":4}"));
    stop();
}

TEST(a_stalled_file_takes_bounded_memory_and_learns_what_it_has_missed)
{
    start();
    w.is_stalled = true;
    while (w.file.size < AUDIT_WAITING_BYTES / 2) {
        CHECK_EQ(repeat(change(), 1), 1);
    }
    CHECK_EQ(repeat(guess("10.0.0.1:1"), 2), 0);
    while (w.file.size < AUDIT_WAITING_BYTES) {
        CHECK_EQ(repeat(change(), 1), 1);
    }
    CHECK_EQ(repeat(change(), 3), 0);
    pass(AUDIT_STALL_MS - SECOND_MS);
    CHECK_EQ(w.env.warnings, 0);
    pass(AUDIT_PERIOD_MS);
    CHECK(audit_figures(env).is_failing && w.env.warnings == 2 && !has("loss"));
    w.is_stalled = false;
    pass(AUDIT_PERIOD_MS);
    CHECK(has("\"disk\",\"dropped\":2}") && has("\"changes\",\"dropped\":3}"));
    CHECK(!audit_figures(env).is_failing && audit_figures(env).lost == 5);
    stop();
}
