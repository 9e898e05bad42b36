#include "planning/doctor/failures.h"

#include "base/assert.h"
#include "base/protocol/error_texts.h"

static const struct {
    const char *start;
    size_t size;
    enum failure_cause cause;
} replies[] = {
#define REPLY(start, cause, findings) {start, sizeof(start) - 1, FAILURE_##cause},
#include "planning/doctor/failures.def"
};

static bool begins_with(struct bytes text, const char *start, size_t size)
{
    return text.size >= size && text.data[0] == (uint8_t)start[0] &&
           memcmp(text.data, start, size) == 0;
}

enum failure_cause failure_cause_of_error(struct bytes text)
{
    if (begins_with(text, ERROR_EXEC_ABORTED, strlen(ERROR_EXEC_ABORTED))) {
        text = bytes_from(text, strlen(ERROR_EXEC_ABORTED));
    }
    for (size_t i = 0; i < COUNT_OF(replies); i++) {
        if (begins_with(text, replies[i].start, replies[i].size)) {
            return replies[i].cause;
        }
    }
    return FAILURE_MISTAKE; /* A script has made the code up. */
}

/* A reason may quote what a client has sent, and ends up on an operator's terminal. */
static void keep(struct bytes text, char out[FAILURE_TEXT_BYTES])
{
    size_t size = MIN(text.size, FAILURE_TEXT_BYTES - 1);
    for (size_t i = 0; i < size; i++) {
        out[i] = (char)(text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?');
    }
    out[size] = '\0';
}

void failures_add(struct failures *all,
                  enum failure_cause cause,
                  const struct failure *failure,
                  uint64_t now_ms)
{
    if (cause >= FAILURE_CAUSE_COUNT) {
        return;
    }
    struct failure_count *c = &all->of[cause];
    uint64_t period = now_ms / FAILURES_PERIOD_MS;
    uint64_t passed = period - c->last_ms / FAILURES_PERIOD_MS;
    for (uint64_t i = 0; i < passed && i < FAILURES_PERIODS; i++) {
        c->periods[(period - i) % FAILURES_PERIODS] = 0;
    }
    c->periods[period % FAILURES_PERIODS]++;
    c->last_ms = now_ms;
    keep(failure->port, c->port);
    keep(failure->client, c->client);
    keep(failure->reason, c->reason);
}

struct failure_summary failures_summarize(const struct failures *all,
                                          enum failure_cause cause,
                                          uint64_t now_ms)
{
    ensure(cause < FAILURE_CAUSE_COUNT);
    const struct failure_count *c = &all->of[cause];
    struct failure_summary summary = {0};
    uint64_t last = c->last_ms / FAILURES_PERIOD_MS;
    uint64_t passed = now_ms / FAILURES_PERIOD_MS - last;
    for (uint64_t i = 0; passed + i < FAILURES_PERIODS && i <= last; i++) {
        summary.count += c->periods[(last - i) % FAILURES_PERIODS];
    }
    if (summary.count > 0) {
        summary.age_ms = (uint32_t)(now_ms - c->last_ms);
        summary.last = (struct failure){bytes_of_text(c->port),
                                        bytes_of_text(c->client),
                                        bytes_of_text(c->reason)};
    }
    return summary;
}
