/*
 * A window says how many bytes of commands a tool may have unanswered. Too few leave a far link
 * idle. Too many wait in the cluster for a slow one, until their requests time out. A tool sees
 * neither link, so the window goes by the replies: it is what they have acknowledged lately,
 * within a multiple of the time that a lone command takes.
 */
#ifndef CLIENT_WINDOW_H
#define CLIENT_WINDOW_H

#include <stdint.h>

/* Invariant: least <= bytes <= most. */
struct client_window {
    uint64_t bytes;
    uint64_t unanswered; /* A command may be sent while this is less than `bytes`. */
    /* private */
    uint64_t least;
    uint64_t most;
    uint64_t lone_ms;
};

/* The caller keeps this for each command until its reply. */
struct client_flight {
    uint64_t bytes;
    uint64_t bytes_ahead; /* that were unanswered when it was sent */
    uint64_t sent_ms;
};

struct client_window client_window_of(uint64_t least, uint64_t most);
struct client_flight client_window_send(struct client_window *w, uint64_t bytes, uint64_t now_ms);
/* Replies come in the order of their commands. */
void client_window_land(struct client_window *w, const struct client_flight *f, uint64_t now_ms);

#endif
