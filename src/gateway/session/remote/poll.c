/*
 * This file asks the nodes for their parts of one job, in rounds. A round asks all nodes at once,
 * and a long list takes a round for each page.
 *
 * A node without a link is left out, unless the command names one of its clients (CONN-3). These
 * commands are needed most in an outage, and such a node hears the state when it connects again.
 */
#include "base/mem.h"
#include "gateway/session/remote/internal.h"
#include "replication/peer/peers.h"

/* A node that has a link but has not answered in this time has failed. See also answer_ms. */
#define ANSWER_MS 2000u
#define ANSWER_TRIPS 8u
/* A wait looks this often whether links have ended or come. */
#define LOOK_MS 20u
/* A node is asked so often whether it has loaded the files of TLS. */
#define TLS_LOOKS_MAX 500u
/* A node that has started this recently expects its links at any moment. */
#define YOUNG_MS 3000u
#define YOUNG_TRIPS 16u

static struct server *server_of(const struct relay *relay)
{
    return relay->session->server;
}

/* Returns the offset of the node's next id among those of the job, or the size of them all. */
static size_t next_id(const struct relay_job *job, uint32_t node, size_t at)
{
    while (at < job->arguments.size &&
           client_id_node(get_u64_le(job->arguments.data + at)) != node) {
        at += sizeof(uint64_t);
    }
    return at;
}

bool poll_concerns(const struct server *s, const struct relay_job *job, uint32_t node)
{
    const struct server_cluster *c = &s->options.cluster;
    if (job->order.kind == RELAY_TLS) {
        return node == own_node(s) || c->is_sibling(c->owner, node);
    }
    if (node == own_node(s)) {
        return job->order.cursor != 0;
    }
    if (!job->has_cluster_scope || !remote_has_node(s->remote, node)) {
        return false;
    }
    if (job->order.kind == RELAY_LIST_IDS) {
        return next_id(job, node, 0) < job->arguments.size;
    }
    return job->order.client_id == 0 || client_id_node(job->order.client_id) == node;
}

void poll_free_parts(struct relay *relay)
{
    for (uint32_t node = 0; relay->parts != NULL && node <= relay->node_last; node++) {
        buf_deinit(&relay->parts[node].text);
    }
    mem_free(relay->parts);
    relay->parts = NULL;
}

void poll_begin_job(struct relay *relay, struct relay_job *job)
{
    const struct server *s = server_of(relay);
    poll_free_parts(relay);
    relay->job = job;
    relay->count = 0;
    relay->is_too_long = false;
    relay->node_last = LIMIT_NODES;
    while (relay->node_last > own_node(s) && !remote_has_node(s->remote, relay->node_last)) {
        relay->node_last--;
    }
    relay->parts = mem_alloc((relay->node_last + 1) * sizeof *relay->parts);
    for (uint32_t node = 0; node <= relay->node_last; node++) {
        relay->parts[node] = (struct relay_part){
            .state = poll_concerns(s, job, node) ? PART_DUE : PART_DONE,
            .cursor = node == own_node(s) ? job->order.cursor : 0,
            .text = buf_empty(BUF_UNBOUNDED),
        };
    }
}

/* ---- questions and answers ------------------------------------------------------------------- */

/* Such a question may be repeated. */
static bool carries_state(const struct relay_job *job)
{
    enum relay_kind kind = job->order.kind;
    return kind == RELAY_PAUSE || kind == RELAY_UNPAUSE || kind == RELAY_SETTINGS ||
           kind == RELAY_MONITOR;
}

static void append_question(struct relay *relay, uint32_t node, struct buf *out)
{
    const struct relay_job *job = relay->job;
    struct relay_part *part = &relay->parts[node];
    switch (job->order.kind) {
    case RELAY_RUN:
    case RELAY_COUNT:
        buf_append_u8(out, POLL_RUN);
        buf_append_bytes(out, buf_bytes(&job->arguments));
        return;
    case RELAY_LIST:
        buf_append_u8(out, POLL_LIST);
        buf_append_u8(out, job->order.type);
        buf_append_u64(out, part->cursor);
        return;
    case RELAY_LIST_IDS:
        buf_append_u8(out, POLL_LIST_IDS);
        part->cursor = next_id(job, node, part->cursor);
        for (unsigned i = 0; i < POLL_IDS_MAX && part->cursor < job->arguments.size; i++) {
            buf_append(out, job->arguments.data + part->cursor, sizeof(uint64_t));
            part->cursor = next_id(job, node, part->cursor + sizeof(uint64_t));
        }
        return;
    case RELAY_PAUSE:
    case RELAY_UNPAUSE:
    case RELAY_SETTINGS:
    case RELAY_MONITOR:
        buf_append_u8(out, POLL_STATE);
        part->cursor = server_of(relay)->remote->raised_by;
        buf_append_u64(out, job->version + part->cursor);
        state_append(server_of(relay)->remote, out);
        return;
    case RELAY_TLS:
        buf_append_u8(out, POLL_TLS);
        buf_append_u64(out, relay->session->client.id);
        buf_append_u8(out, part->cursor > 0);
        if (part->cursor++ == 0) {
            buf_append_bytes(out, buf_bytes(&job->arguments));
        }
        return;
    case RELAY_REDIRECT:
        buf_append_u8(out, POLL_REDIRECT);
        buf_append_u64(out, job->order.client_id);
        return;
    }
}

/* The pages count as the connection's memory, so that many lists at once stay within the budget. */
static void take_page(struct relay *relay,
                      struct relay_part *part,
                      struct bytes text,
                      bool has_more)
{
    struct session *session = relay->session;
    if (relay->listed_bytes + text.size > LIMIT_OUTPUT_BYTES ||
        server_memory(session->server) + text.size > server_memory_max(session->server)) {
        relay->is_too_long = true;
        return;
    }
    buf_append_bytes(&part->text, text);
    relay->listed_bytes += text.size;
    session->wait.memory = relay->listed_bytes;
    session->front->answered(session);
    part->state = has_more && !session->is_gone ? PART_DUE : PART_DONE;
}

static void take_part(struct relay *relay,
                      struct relay_part *part,
                      uint64_t value,
                      struct bytes text)
{
    const struct relay_job *job = relay->job;
    part->state = PART_DONE;
    if (job->order.kind == RELAY_LIST) {
        take_page(relay, part, text, value > part->cursor);
        part->cursor = value;
    } else if (job->order.kind == RELAY_LIST_IDS) {
        take_page(relay, part, text, part->cursor < job->arguments.size);
    } else if (carries_state(job) && part->cursor != server_of(relay)->remote->raised_by) {
        part->state = PART_DUE; /* The node may have ignored the version that it was told. */
    } else if (job->order.kind == RELAY_TLS && value != 0) {
        part->state = part->cursor < TLS_LOOKS_MAX ? PART_DUE : PART_FAILED;
    } else if (job->order.kind == RELAY_REDIRECT && value != 0) {
        redirects_add_target(server_of(relay)->remote, job->order.client_id);
        relay->count = 1;
    } else {
        relay->count += MIN(value, UINT32_MAX);
        buf_append_bytes(&part->text, text);
    }
}

static bool has_lost_link(const struct relay *relay, uint32_t node)
{
    const struct server *s = server_of(relay);
    const struct channel_link *link = &s->remote->channel.links[node];
    return node != own_node(s) &&
           (!link->is_up || link->connection != relay->parts[node].connection);
}

void poll_answered(struct routine_request *poll, uint32_t node, struct bytes answer)
{
    struct relay *relay = container_of(poll, struct relay, poll);
    struct decoder d = decoder_of(answer);
    uint64_t number = decode_u64(&d);
    uint64_t value = decode_u64(&d);
    if (node > relay->node_last || number == 0 || number != relay->parts[node].asked ||
        has_lost_link(relay, node)) {
        return; /* It comes too late. */
    }
    struct relay_part *part = &relay->parts[node];
    part->asked = 0;
    if (d.has_failed) {
        part->state = PART_FAILED;
    } else {
        take_part(relay, part, value, d.rest);
    }
}

static void ask(struct relay *relay, uint32_t node)
{
    struct server *s = server_of(relay);
    struct relay_part *part = &relay->parts[node];
    struct buf question = buf_empty(BUF_UNBOUNDED);
    uint64_t id = relay->poll.routine->correlation_id;
    part->asked = ++relay->question_last;
    part->connection = s->remote->channel.links[node].connection;
    buf_append_u64(&question, part->asked);
    part->state = PART_ASKED;
    append_question(relay, node, &question);
    if (node == own_node(s)) {
        struct buf answer = buf_empty(BUF_UNBOUNDED);
        struct peer_question own = {.node = node, .about = buf_bytes(&question), .text = &answer};
        (void)server_answer_poll(s, &own);
        poll_answered(&relay->poll, node, buf_bytes(&answer));
        buf_deinit(&answer);
    } else if (!question_send(s->options.routines, node, QUESTION_POLL, id, buf_bytes(&question))) {
        part->asked = 0;
        part->state = PART_FAILED;
    }
    buf_deinit(&question);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

/* Waits for an answer, or for this time. After false the relay may have been freed. */
static bool await_any(struct relay *relay, uint64_t ms)
{
    struct routine *routine = relay->poll.routine;
    return routine_sleep(routine, ms) && routine->request != NULL;
}

/* Gives up the questions that will get no answer, and returns whether others are left. */
static bool has_open_questions(struct relay *relay, bool is_late)
{
    bool has_open = false;
    for (uint32_t node = 1; node <= relay->node_last; node++) {
        struct relay_part *part = &relay->parts[node];
        if (part->asked != 0 && has_lost_link(relay, node)) {
            part->asked = 0;
            part->state = carries_state(relay->job) ? PART_DUE : PART_LOST;
        } else if (part->asked != 0 && is_late) {
            part->asked = 0;
            part->state = PART_FAILED;
        }
        has_open = has_open || part->asked != 0;
    }
    return has_open;
}

/* Where silence would be an error, the wait outlasts the link of a host that has lost power. */
static uint64_t answer_ms(const struct relay *relay)
{
    const struct relay_order *order = &relay->job->order;
    bool only_shows =
        order->kind == RELAY_LIST || order->kind == RELAY_LIST_IDS || order->kind == RELAY_MONITOR;
    return env_patience_ms(server_of(relay)->env, ANSWER_MS, ANSWER_TRIPS) +
           (only_shows || order->client_id != 0 ? 0 : PEER_SILENCE_MS);
}

/* Even a round that has only asked this node ends the turn, so that others get theirs. */
static bool await_answers(struct relay *relay)
{
    struct env *env = server_of(relay)->env;
    uint64_t until_us = env_now_us(env) + answer_ms(relay) * MS_US;
    uint64_t wait_ms = 1;
    do {
        if (!await_any(relay, wait_ms)) {
            return false;
        }
        wait_ms = LOOK_MS;
    } while (has_open_questions(relay, env_now_us(env) >= until_us));
    return relay->job->order.kind != RELAY_TLS || await_any(relay, LOOK_MS);
}

/* Asks the nodes within reach whose parts are due. Returns false if there is none. */
static bool ask_all(struct relay *relay)
{
    const struct server *s = server_of(relay);
    bool has_asked = false;
    for (uint32_t node = 1; node <= relay->node_last; node++) {
        if (relay->parts[node].state == PART_DUE &&
            (node == own_node(s) || channel_is_up(&s->remote->channel, node))) {
            ask(relay, node);
            has_asked = true;
        }
    }
    return has_asked;
}

static bool has_due_part(const struct relay *relay)
{
    for (uint32_t node = 1; node <= relay->node_last; node++) {
        if (relay->parts[node].state == PART_DUE) {
            return true;
        }
    }
    return false;
}

static void excuse_unlinked(struct relay *relay)
{
    const struct channel *channel = &server_of(relay)->remote->channel;
    for (uint32_t node = 1; node <= relay->node_last; node++) {
        struct relay_part *part = &relay->parts[node];
        if (part->state != PART_FAILED && !channel_is_up(channel, node)) {
            part->state = PART_DONE;
        }
    }
}

static bool is_young(const struct server *s)
{
    return env_now_us(s->env) - s->started_us <
           env_patience_ms(s->env, YOUNG_MS, YOUNG_TRIPS) * MS_US;
}

bool poll_run_job(struct relay *relay)
{
    struct server *s = server_of(relay);
    bool names_client = relay->job->order.client_id != 0;
    for (;;) {
        while (!relay->is_too_long && ask_all(relay)) {
            if (!await_answers(relay)) {
                return false;
            }
        }
        /* A node that starts takes clients a moment before it has its links. */
        bool awaits_link = (names_client || is_young(s)) && has_due_part(relay) &&
                           env_now_us(s->env) < relay->retry_until_us;
        if (relay->is_too_long || !awaits_link) {
            break;
        }
        if (!await_any(relay, LOOK_MS)) {
            return false;
        }
    }
    if (!names_client) {
        excuse_unlinked(relay);
    }
    return true;
}
