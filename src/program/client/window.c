#include "program/client/window.h"

#include "base/assert.h"
#include "base/numbers.h"

/*
 * A command may wait so many times as long as a lone one takes, within these bounds. A gateway
 * turns to the next groups only when all before is answered, so it needs much to do at once.
 */
#define QUEUE_TIMES 8u
#define QUEUE_MS_MIN 100u
#define QUEUE_MS_MAX 1000u

struct client_window client_window_of(uint64_t least, uint64_t most)
{
    ensure(least > 0 && least <= most);
    return (struct client_window){.bytes = least, .least = least, .most = most};
}

struct client_flight client_window_send(struct client_window *w, uint64_t bytes, uint64_t now_ms)
{
    struct client_flight f = {.bytes = bytes, .bytes_ahead = w->unanswered, .sent_ms = now_ms};
    w->unanswered += bytes;
    return f;
}

void client_window_land(struct client_window *w, const struct client_flight *f, uint64_t now_ms)
{
    ensure(w->unanswered >= f->bytes);
    w->unanswered -= f->bytes;
    uint64_t took_ms = MAX(now_ms - f->sent_ms, 1u);
    /* A longer route shrinks the window, until its commands are nearly alone and show the new time.
     */
    if (f->bytes_ahead < w->least || took_ms < w->lone_ms) {
        w->lone_ms = took_ms;
    }
    uint64_t allowed_ms =
        w->lone_ms + MIN(MAX(QUEUE_TIMES * w->lone_ms, QUEUE_MS_MIN), QUEUE_MS_MAX);
    if (took_ms <= allowed_ms) {
        uint64_t bytes = (f->bytes_ahead + f->bytes) * allowed_ms / took_ms;
        w->bytes = MIN(MAX(w->bytes, bytes), w->most);
    } else {
        w->bytes = MAX(MIN(w->bytes, f->bytes_ahead * allowed_ms / took_ms), w->least);
    }
}
