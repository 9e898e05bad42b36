#include "program/verbs/net/link.h"

#include <poll.h>

#include "program/verbs/net/remote.h"
#include "program/verbs/progress.h"

/* While the node has more commands than this to work on, small ones are sent together. */
#define PROMPT_COMMANDS 16u
#define GATHERED_BYTES ((size_t)64 * KIB)

static struct link *link_of(struct client_link *port)
{
    return (struct link *)port;
}

static void hang_up(struct link *l)
{
    remote_close(l->remote);
    l->remote = NULL;
    l->owed = 0;
}

static enum status open_current(struct link *l)
{
    struct remote_options options = {.access = l->asker,
                                     .address = ask_current(l->asker),
                                     .error = &l->port.error,
                                     .input_bytes_max = LINK_INPUT_BYTES_MAX,
                                     .needs_current_users = true,
                                     .timeout_ms = ASK_TIMEOUT_MS};
    enum status s = remote_open(&options, &l->remote);
    if (s != STATUS_OK) {
        return s;
    }
    remote_queue_hello(l->remote);
    s = remote_await_hello(l->remote);
    remote_set_timeout(l->remote, LINK_SILENCE_MS);
    return s;
}

static enum status link_connect(struct client_link *port)
{
    struct link *l = link_of(port);
    struct error all = {0};
    bool may_pass = false;
    hang_up(l);
    for (uint32_t i = 0; i < l->asker->nodes->count; i++) {
        if (l->has_connected) {
            ask_turn_to_next(l->asker);
        }
        l->has_connected = true;
        enum status s = open_current(l);
        l->is_refused = s == STATUS_INVALID;
        if (s == STATUS_OK) {
            return s;
        }
        hang_up(l);
        /* A node that is down must not hide that the others refuse the password. */
        if (s == STATUS_INVALID) {
            return s;
        }
        may_pass = may_pass || s == STATUS_IO || s == STATUS_BUSY;
        error_join(&all, s, port->error.text);
    }
    return error_set(&port->error, may_pass ? STATUS_IO : all.code, "%s", all.text);
}

/* Any failure of an open connection, of its TLS too, is one that a new connection may not have. */
static enum status settle(struct link *l, enum status s)
{
    if (s == STATUS_OK) {
        return s;
    }
    hang_up(l);
    l->port.error.code = STATUS_IO;
    return STATUS_IO;
}

static enum status link_send(struct client_link *port, const struct bytes *args, size_t arg_count)
{
    struct link *l = link_of(port);
    if (l->remote == NULL) {
        return STATUS_IO;
    }
    remote_queue(l->remote, args, arg_count);
    if (++l->owed > PROMPT_COMMANDS && remote_queued_bytes(l->remote) < GATHERED_BYTES) {
        return STATUS_OK;
    }
    return settle(l, remote_flush(l->remote));
}

static enum status link_receive(struct client_link *port, struct bytes *out_reply)
{
    struct link *l = link_of(port);
    if (l->remote == NULL) {
        return STATUS_IO;
    }
    l->owed -= l->owed > 0 ? 1 : 0;
    return settle(l, remote_receive(l->remote, out_reply));
}

static void link_sleep(struct client_link *port, uint64_t duration_ms)
{
    (void)port;
    (void)poll(NULL, 0, (int)duration_ms);
}

static uint64_t link_now_ms(struct client_link *port)
{
    (void)port;
    return ask_now_ms();
}

static void link_progress(struct client_link *port, uint64_t done, uint64_t total)
{
    progress_show(link_of(port)->label, done, total);
}

void link_init(struct link *l, struct asker *a, const char *label)
{
    *l = (struct link){.port = {.connect = link_connect,
                                .send = link_send,
                                .receive = link_receive,
                                .sleep = link_sleep,
                                .now_ms = link_now_ms,
                                .progress = link_progress},
                       .asker = a,
                       .label = label};
}

void link_deinit(struct link *l)
{
    hang_up(l);
}
