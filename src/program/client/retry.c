#include "program/client/retry.h"

#define PAUSE_MS 100u

struct client_retry client_retry_of(struct client_link *l,
                                    enum status transient,
                                    uint64_t patience_ms)
{
    return (struct client_retry){.link = l,
                                 .transient = {transient},
                                 .patience_ms = patience_ms,
                                 .pause_ms = PAUSE_MS};
}

enum status client_connect(struct client_retry *r)
{
    enum status s = r->connect != NULL ? r->connect(r->owner) : r->link->connect(r->link);
    r->is_connected = s == STATUS_OK;
    return s;
}

static bool tries_again(struct client_retry *r, enum status s)
{
    bool is_transient = s == STATUS_IO || s == r->transient[0] || s == r->transient[1];
    if (s == STATUS_OK || !is_transient || r->is_hopeless) {
        return false;
    }
    uint64_t now_ms = r->link->now_ms(r->link);
    if (r->end_ms == 0) {
        r->end_ms = now_ms + r->patience_ms;
    }
    return now_ms < r->end_ms;
}

enum status client_persist(struct client_retry *r,
                           enum status (*step)(void *context),
                           void *context)
{
    for (uint64_t pause_ms = r->pause_ms;; pause_ms *= pause_ms < r->pause_ms_max ? 2 : 1) {
        enum status s = r->is_connected ? STATUS_OK : client_connect(r);
        s = s == STATUS_OK ? step(context) : s;
        if (!tries_again(r, s)) {
            r->is_connected = r->is_connected && s != STATUS_IO;
            r->end_ms = 0;
            return s;
        }
        r->is_connected = false; /* The next node may reach what this one cannot. */
        r->link->sleep(r->link, pause_ms);
    }
}
