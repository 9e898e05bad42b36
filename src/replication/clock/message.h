/* The question for a node's clock and its answer have the same form (docs/internals/protocol.md).
 */
#ifndef CLOCK_MESSAGE_H
#define CLOCK_MESSAGE_H

#include "base/bytes.h"
#include "base/status.h"

#define CLOCK_MESSAGE_BYTES 34u
/* No field is larger, so sums and differences cannot overflow. */
#define CLOCK_MESSAGE_MS_MAX (INT64_C(1) << 60)

struct clock_message {
    bool is_answer;
    int64_t asked_ms;  /* the asker's monotonic time, which the answer repeats */
    int64_t wall_ms;   /* the sender's wall clock */
    int64_t steady_ms; /* for how long that has made no step */
    int64_t time_ms;   /* the sender's cluster time if a majority has agreed on it, or else 0 */
};

void clock_message_encode(const struct clock_message *m, uint8_t out_bytes[CLOCK_MESSAGE_BYTES]);
MUST_CHECK enum status clock_message_decode(struct bytes bytes, struct clock_message *out_message);

#endif
