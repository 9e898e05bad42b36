/* A tool's window fills a link of any length and rate, and keeps its queue short. */
#include "base/limits.h"
#include "base/numbers.h"
#include "harness.h"
#include "program/client/window.h"

#define COMMAND_BYTES ((uint64_t)240000)
#define FLIGHTS 68u
#define SETTLE_MS 30000u
#define MEASURE_MS 10000u

static struct {
    struct client_window window;
    struct client_flight flights[FLIGHTS];
    uint64_t due_ms[FLIGHTS];
    uint64_t sent, landed, now_ms, busy_ms;
} w;

/* The link carries one command in each_ms. Returns the longest time until a reply. */
static uint64_t run(uint64_t round_trip_ms, uint64_t each_ms, uint64_t duration_ms)
{
    uint64_t longest_ms = 0;
    for (uint64_t end_ms = w.now_ms + duration_ms; w.now_ms < end_ms; w.landed++) {
        for (; w.window.unanswered < w.window.bytes; w.sent++) {
            CHECK(w.sent - w.landed < FLIGHTS);
            w.busy_ms = MAX(w.busy_ms, w.now_ms) + each_ms;
            w.due_ms[w.sent % FLIGHTS] = w.busy_ms + round_trip_ms;
            w.flights[w.sent % FLIGHTS] = client_window_send(&w.window, COMMAND_BYTES, w.now_ms);
        }
        const struct client_flight *oldest = &w.flights[w.landed % FLIGHTS];
        w.now_ms = MAX(w.now_ms, w.due_ms[w.landed % FLIGHTS]);
        longest_ms = MAX(longest_ms, w.now_ms - oldest->sent_ms);
        client_window_land(&w.window, oldest, w.now_ms);
    }
    return longest_ms;
}

TEST(it_follows_each_change_of_the_link)
{
    static const uint64_t links[][2] = {{0, 2}, {70, 4}, {140, 4}, {70, 96}, {400, 192}, {800, 20}};
    for (size_t from = 0; from < COUNT_OF(links); from++) {
        for (size_t to = 0; to < COUNT_OF(links); to++) {
            memset(&w, 0, sizeof w);
            w.window = client_window_of(2 * COMMAND_BYTES, FLIGHTS * COMMAND_BYTES);
            (void)run(links[from][0], links[from][1], SETTLE_MS);
            (void)run(links[to][0], links[to][1], SETTLE_MS);
            uint64_t before = w.landed;
            CHECK(run(links[to][0], links[to][1], MEASURE_MS) < 2500);
            CHECK((w.landed - before) * links[to][1] >= MEASURE_MS * 9 / 10);
        }
    }
}
