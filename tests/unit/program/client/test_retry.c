#include "harness.h"
#include "program/client/retry.h"

#define STEP_MS 1000u

static uint64_t clock_ms;
static unsigned connections;

static enum status on_connect(struct client_link *l)
{
    (void)l;
    connections++;
    return STATUS_OK;
}

static void on_sleep(struct client_link *l, uint64_t duration_ms)
{
    (void)l;
    clock_ms += duration_ms;
}

static uint64_t on_now(struct client_link *l)
{
    (void)l;
    return clock_ms;
}

static struct client_link port = {.connect = on_connect, .sleep = on_sleep, .now_ms = on_now};

static enum status step(void *status)
{
    clock_ms += STEP_MS;
    return *(enum status *)status;
}

static unsigned connections_for(struct client_retry *r, enum status s)
{
    clock_ms = connections = 0;
    CHECK_EQ(client_persist(r, step, &s), s);
    return connections;
}

TEST(only_transient_failures_are_repeated)
{
    struct client_retry r = client_retry_of(&port, STATUS_BUSY, 2 * STEP_MS);
    CHECK_EQ(connections_for(&r, STATUS_OK), 1);
    CHECK_EQ(connections_for(&r, STATUS_INVALID), 0);
    CHECK_EQ(connections_for(&r, STATUS_BUSY), 2);
    CHECK(r.is_connected);
    CHECK_EQ(connections_for(&r, STATUS_IO), 2);
    CHECK(!r.is_connected);
    r.is_hopeless = true;
    CHECK_EQ(connections_for(&r, STATUS_IO), 1);
}

TEST(pauses_grow_and_a_given_end_holds_for_one_loop)
{
    struct client_retry r = client_retry_of(&port, STATUS_BUSY, 4 * STEP_MS);
    r.pause_ms_max = 400;
    r.end_ms = STEP_MS;
    CHECK_EQ(connections_for(&r, STATUS_IO), 1);
    CHECK_EQ(connections_for(&r, STATUS_IO), 5);
    CHECK_EQ(clock_ms, 5 * STEP_MS + 100 + 200 + 400 + 400);
}
