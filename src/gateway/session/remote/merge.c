/* This file amends a handler's reply with what the other nodes have answered, in the same shape. */
#include <inttypes.h>
#include <stdio.h>

#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/client_filter.h"
#include "gateway/session/remote/internal.h"

static bool has_replies(const struct relay *relay)
{
    return relay->request != NULL && !relay->is_muted && !relay->session->is_cut;
}

/* Returns the offset behind the handler's reply, which is never an aggregate. */
static size_t read_own(const struct relay *relay,
                       const struct relay_job *job,
                       struct resp_value *out)
{
    const struct buf *reply = &relay->request->reply;
    ensure(job->reply_at < reply->size);
    struct bytes rest = bytes_from(buf_bytes(reply), job->reply_at);
    enum status status = resp_value_read(&rest, out);
    ensure(status == STATUS_OK);
    return reply->size - rest.size;
}

/* ---- lists ----------------------------------------------------------------------------------- */

static struct bytes first_line(struct bytes text)
{
    const uint8_t *end = text.size > 0 ? memchr(text.data, '\n', text.size) : NULL;
    return bytes_of(text.data, end != NULL ? (size_t)(end - text.data) + 1 : 0);
}

/* Each node's lines are in the order of the arguments, and lack the ids that it does not know. */
static void join_by_ids(struct relay *relay, struct bytes own, struct buf *out)
{
    struct bytes texts[LIMIT_NODES + 1] = {0};
    for (uint32_t node = 1; node <= relay->node_last; node++) {
        texts[node] = buf_bytes(&relay->parts[node].text);
    }
    texts[own_node(relay->session->server)] = own;
    for (struct decoder ids = decoder_of(buf_bytes(&relay->job->arguments)); ids.rest.size > 0;) {
        uint64_t id = decode_u64(&ids);
        struct bytes *text = &texts[client_id_node(id)];
        char start[sizeof "id=18446744073709551615 "];
        (void)snprintf(start, sizeof start, "id=%" PRIu64 " ", id);
        if (bytes_has_prefix(*text, bytes_of_text(start))) {
            struct bytes line = first_line(*text);
            buf_append_bytes(out, line);
            *text = bytes_from(*text, line.size);
        }
    }
}

static void join_by_nodes(struct relay *relay, struct bytes own, struct buf *out)
{
    for (uint32_t node = 1; node <= relay->node_last; node++) {
        if (node == own_node(relay->session->server)) {
            buf_append_bytes(out, own);
        }
        buf_append_bytes(out, buf_bytes(&relay->parts[node].text));
        buf_clear(&relay->parts[node].text, 0);
    }
}

/* A list shows the nodes that have answered, because it is needed most when some do not. */
static void merge_list(struct relay *relay, struct bytes own)
{
    struct relay_job *job = relay->job;
    struct buf text = buf_empty(BUF_UNBOUNDED);
    if (relay->is_too_long) {
        resp_write_error(&job->reply, CLIENT_LIST_TOO_LONG);
        return;
    }
    if (relay->cannot_ask) {
        resp_write_error(&job->reply,
                         "TRYAGAIN this node cannot ask the others now; nothing was changed");
        return;
    }
    if (job->order.kind == RELAY_LIST_IDS) {
        join_by_ids(relay, own, &text);
    } else {
        join_by_nodes(relay, own, &text);
    }
    resp_write_verbatim(&job->reply, job->resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
}

/* ---- effects --------------------------------------------------------------------------------- */

/* Writes an error and returns false unless each node has done its part, or is excused. */
static bool is_confirmed(struct relay *relay)
{
    for (uint32_t node = 1; node <= relay->node_last; node++) {
        const struct relay_part *part = &relay->parts[node];
        bool refuses = part->text.size > 0;
        if (part->state != PART_DONE || refuses) {
            struct bytes why = refuses ? buf_bytes(&part->text) : bytes_of_text("");
            resp_write_errorf(
                &relay->job->reply,
                "%s the command holds on the nodes that have taken it, but node %" PRIu32 " %s%.*s",
                status_prefix(STATUS_OUTCOME_UNKNOWN),
                node,
                refuses ? "refuses it: " : "has not confirmed it",
                (int)why.size,
                (const char *)why.data);
            return false;
        }
    }
    return true;
}

/* Only a change of TLS can still fail on this node. Its error is certain if all have refused. */
static bool is_refused_by_all(const struct relay *relay)
{
    const struct server *s = relay->session->server;
    for (uint32_t node = 1; node <= relay->node_last; node++) {
        if (relay->parts[node].text.size == 0 &&
            (node == own_node(s) || poll_concerns(s, relay->job, node))) {
            return false;
        }
    }
    return true;
}

void merge_job(struct relay *relay)
{
    struct relay_job *job = relay->job;
    enum relay_kind kind = job->order.kind;
    struct resp_value own;
    /* A node that has missed MONITOR begins to send when it hears of it. */
    if (!has_replies(relay) || kind == RELAY_MONITOR) {
        return;
    }
    (void)read_own(relay, job, &own);
    if (kind == RELAY_LIST || kind == RELAY_LIST_IDS) {
        merge_list(relay, own.text);
    } else if (is_refused_by_all(relay)) {
        const struct buf *why = &relay->parts[own_node(relay->session->server)].text;
        resp_write_errorf(&job->reply, "%.*s", (int)why->size, (const char *)why->data);
    } else if (is_confirmed(relay) && kind == RELAY_COUNT && relay->count > 0) {
        if (own.type == RESP_TYPE_INTEGER) {
            resp_write_integer(&job->reply, own.integer + (int64_t)relay->count);
        } else {
            resp_write_simple(&job->reply, "OK");
        }
    }
}

void merge_replies(struct relay *relay)
{
    if (!has_replies(relay)) {
        return;
    }
    struct buf *reply = &relay->request->reply;
    struct buf merged = buf_empty(BUF_UNBOUNDED);
    size_t at = 0;
    list_each(link, &relay->jobs) {
        struct relay_job *job = container_of(link, struct relay_job, link);
        if (job->reply.size > 0) {
            buf_append(&merged, reply->data + at, job->reply_at - at);
            buf_take(&merged, &job->reply);
            at = read_own(relay, job, &(struct resp_value){0});
        }
    }
    buf_append_bytes(&merged, bytes_from(buf_bytes(reply), at));
    buf_move(reply, &merged);
}
