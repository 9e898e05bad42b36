/*
 * This file does a node's part of a command that another has relayed. That node has checked the
 * client's rights, and has written the line for the audit.
 */
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "command/admin/client_filter.h"
#include "gateway/session/remote/internal.h"

_Static_assert(POLL_IDS_MAX *CLIENT_LINE_BYTES_MAX <= CLIENT_PAGE_BYTES &&
                   CLIENT_PAGE_BYTES + 2 * CLIENT_LINE_BYTES_MAX <= LIMIT_SCRIPT_BYTES,
               "a page fits into an answer");

/* Runs the rest of the question as a command with that role. The result borrows from `reply`. */
static struct resp_value run_as(struct server *s,
                                struct client *caller,
                                enum command_role role,
                                struct decoder *d,
                                struct buf *reply)
{
    decoder_require(d, d->rest.size > 0 && d->rest.size <= POLL_RUN_BYTES_MAX);
    struct bytes *args = mem_alloc((d->rest.size / sizeof(uint32_t) + 1) * sizeof *args);
    struct command_clients clients = s->clients;
    struct command_server facts = s->facts;
    struct command_call call = {.args = args,
                                .resp = 2,
                                .reply = reply,
                                .client = caller,
                                .server = &facts};
    struct resp_value value = {.type = RESP_TYPE_NULL};
    clients.relay = NULL;
    clients.reaches_siblings = NULL;
    facts.clients = &clients;
    while (d->rest.size > 0) {
        args[call.arg_count++] = decode_sized(d);
    }
    call.command = d->has_failed ? NULL : command_resolve(args, call.arg_count, reply);
    if (call.command != NULL && call.command->role == role) {
        (void)call.command->handler(&call);
        struct bytes written = buf_bytes(reply);
        enum status status = resp_value_read(&written, &value);
        ensure(status == STATUS_OK);
    } else {
        decoder_require(d, false);
    }
    mem_free(args);
    return value;
}

/* An error counts as 0, since it says that this node lacks the client or the user. */
static uint64_t run(struct server *s, struct decoder *d)
{
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    struct resp_value value = run_as(s, &(struct client){0}, ROLE_RELAYED, d, &reply);
    buf_deinit(&reply);
    return value.type == RESP_TYPE_INTEGER ? (uint64_t)value.integer
                                           : value.type == RESP_TYPE_SIMPLE;
}

/* Begins a change, or looks at it. Returns whether it goes on, and appends its error. */
static bool change_tls(struct server *s, struct decoder *d, struct buf *out)
{
    struct relayed_tls *tls = &s->remote->tls;
    struct client caller = {.id = decode_u64(d)};
    if (decode_bool(d)) {
        decoder_require(d, caller.id == tls->client_id);
        if (tls->error.text[0] != '\0') {
            buf_printf(out, "ERR CONFIG SET failed - %s", tls->error.text);
        }
        return tls->is_loading;
    }
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    struct resp_value value = run_as(s, &caller, ROLE_CONFIGURES, d, &reply);
    if (caller.sleep_us > 0) {
        *tls = (struct relayed_tls){.client_id = caller.id, .is_loading = true};
    } else {
        buf_append_bytes(out, value.text);
    }
    buf_deinit(&reply);
    return caller.sleep_us > 0;
}

bool server_end_relayed_tls_change(struct server *s, const struct error *error)
{
    struct relayed_tls *tls = &s->remote->tls;
    if (!tls->is_loading) {
        return false;
    }
    tls->is_loading = false;
    if (error != NULL) {
        tls->error = *error;
    }
    return true;
}

static uint64_t list_page(struct server *s, struct decoder *d, struct buf *out)
{
    uint8_t type = decode_u8(d);
    uint64_t first_id = decode_u64(d);
    decoder_require(d, type <= CLIENT_TYPE_NOBODY);
    return d->has_failed ? 0 : client_list_page(&s->clients, (enum client_type)type, first_id, out);
}

static void list_ids(struct server *s, struct decoder *d, struct buf *out)
{
    for (unsigned i = 0; i < POLL_IDS_MAX && d->rest.size > 0; i++) {
        const struct client *client = client_find(&s->clients, decode_u64(d));
        if (client != NULL) {
            client_describe(client, out);
        }
    }
}

/* Appends the text of the answer, and returns its value. */
static uint64_t answer(struct server *s, uint32_t node, struct decoder *d, struct buf *out)
{
    uint64_t version = 0;
    switch ((enum poll_kind)decode_u8(d)) {
    case POLL_RUN:
        return run(s, d);
    case POLL_LIST:
        return list_page(s, d, out);
    case POLL_LIST_IDS:
        list_ids(s, d, out);
        return 0;
    case POLL_STATE:
        version = decode_u64(d);
        state_take(s->remote, node, d);
        remembered_append_refusal(&s->remembered, version, out);
        return 0;
    case POLL_REDIRECT:
        return redirects_admit(s->remote, node, decode_u64(d));
    case POLL_TLS:
        return change_tls(s, d, out);
    }
    decoder_require(d, false);
    return 0;
}

bool server_answer_poll(void *server, const struct peer_question *q)
{
    struct server *s = server;
    struct decoder d = decoder_of(q->about);
    buf_append_u64(q->text, decode_u64(&d));
    decoder_require(&d, q->node == own_node(s) || channel_is_up(&s->remote->channel, q->node));
    size_t value_at = q->text->size;
    buf_append_u64(q->text, 0);
    uint64_t value = answer(s, q->node, &d, q->text);
    put_u64_le(q->text->data + value_at, value);
    if (!decoder_is_done(&d)) {
        q->text->size = value_at; /* The number alone says that it was not understood. */
    }
    return false; /* The asker reads only the text. */
}

const struct service server_service = {
    .questions[QUESTION_POLL] = {.answer = server_answer_poll, .level = LEVEL_HOSTS},
};
