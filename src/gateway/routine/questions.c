/* This file puts questions to other nodes, and has the services answer theirs. */
#include "base/codec.h"
#include "base/level.h"
#include "gateway/routine/routine.h"
#include "model/format/cut_message.h"

/* A node that has not answered in this time counts as saying no. */
#define ANSWER_MS 500u
#define ANSWER_TRIPS 3u

#define HEADER_BYTES 11u
/* So that a full link does not pass for a no, messages up to this size overtake the commands. */
#define URGENT_BYTES_MAX (16u * KIB)
#define ANSWER_BYTES_MAX ((CUT_PIECE_CHUNKS + 1) * CUT_CHUNK_BYTES_MAX)

struct message {
    uint8_t kind; /* 0 in an answer */
    bool is_yes;
    uint64_t correlation_id;
    struct bytes body;
};

/* The question of a newer build gets an empty row. */
static const struct question_row *row_of(const struct routines *all, enum question_kind kind)
{
    static const struct question_row none;
    return all->answerers[kind] != NULL ? &all->answerers[kind]->service->questions[kind] : &none;
}

static bool send_to(struct routines *all, uint32_t node, enum peer_class class, struct message m)
{
    uint8_t header[HEADER_BYTES];
    struct encoder e = encoder_of(header, sizeof header);
    encode_u8(&e, MESSAGE_QUESTION);
    encode_u8(&e, m.kind);
    encode_u8(&e, m.is_yes);
    encode_u64(&e, m.correlation_id);
    if (class == PEER_URGENT && m.body.size > URGENT_BYTES_MAX) {
        class = PEER_BULK;
    }
    return channel_level(&all->channel, node) >= LEVEL_SCRIPTS &&
           channel_send_as(&all->channel, node, class, bytes_of(header, sizeof header), m.body);
}

/* ---- answering ------------------------------------------------------------------------------- */

static bool answer(const struct routines *all, const struct peer_question *q)
{
    const struct question_row *row = row_of(all, q->kind);
    if (row->report != NULL) {
        row->report(all->answerers[q->kind]->state, q->text);
        return true;
    }
    return row->answer != NULL && row->answer(all->answerers[q->kind]->state, q);
}

/* A routine that does not gather the texts of all nodes ends with the first, in routine->answer. */
static void take_text(struct routine *routine, struct bytes text)
{
    if (routine->question->gathers) {
        resp_write_bulk(&routine->out, text);
    } else {
        buf_append_bytes(&routine->answer, text);
    }
}

static bool is_answered(const struct routine *routine)
{
    return routine->awaited == 0 || routine->answer.size > 0 ||
           (routine->has_yes && routine->question->ends_at_yes);
}

static void take_answer(struct routines *all,
                        uint32_t node,
                        uint64_t correlation_id,
                        bool is_yes,
                        struct bytes text)
{
    list_each(link, &all->list) {
        struct routine *routine = container_of(link, struct routine, link);
        if (routine->correlation_id != correlation_id || correlation_id == 0) {
            continue;
        }
        if (routine->question == NULL) {
            if (routine->request != NULL) {
                routine->request->answered(routine->request, node, text);
            }
            routine_wake(routine);
            return;
        }
        ensure(routine->awaited > 0);
        routine->awaited--;
        routine->yes_node = routine->has_yes ? routine->yes_node : node;
        routine->has_yes = routine->has_yes || is_yes;
        take_text(routine, text);
        if (is_answered(routine)) {
            routine_wake(routine);
        }
        return;
    }
    services_each(s, all) {
        if (s->service->answered != NULL) {
            s->service->answered(s->state, node, correlation_id, is_yes, text);
        }
    }
}

void question_answer_late(struct routines *all, uint32_t node, uint64_t id, struct bytes text)
{
    if (node == 0) {
        take_answer(all, node, id, true, text);
    } else {
        struct message m = {.is_yes = true, .correlation_id = id, .body = text};
        (void)send_to(all, node, PEER_COPY, m);
    }
}

static enum status on_received(struct channel *channel, uint32_t node, struct bytes message)
{
    struct routines *all = container_of(channel, struct routines, channel);
    struct decoder d = decoder_of(message);
    (void)decode_u8(&d); /* The kind of the message has led here. */
    enum question_kind kind = decode_u8(&d);
    bool is_yes = decode_u8(&d) != 0;
    struct message reply = {.correlation_id = decode_u64(&d)};
    if (d.has_failed || d.rest.size > (kind == 0 ? ANSWER_BYTES_MAX : LIMIT_SCRIPT_BYTES)) {
        return STATUS_MALFORMED;
    }
    if (kind == 0) {
        take_answer(all, node, reply.correlation_id, is_yes, d.rest);
        return STATUS_OK;
    }
    const struct question_row *row = row_of(all, kind);
    struct buf text = buf_empty(LIMIT_SCRIPT_BYTES);
    struct peer_question q = {kind, node, reply.correlation_id, d.rest, &text};
    reply.is_yes = answer(all, &q);
    reply.body = buf_bytes(&text);
    if (!reply.is_yes || !row->is_deferred) {
        (void)send_to(all, node, reply.is_yes && row->is_bulk ? PEER_BULK : PEER_URGENT, reply);
    }
    buf_deinit(&text);
    return STATUS_OK;
}

static void on_connected(struct channel *channel, uint32_t node)
{
    services_each(s, container_of(channel, struct routines, channel)) {
        if (s->service->connected != NULL) {
            s->service->connected(s->state, node);
        }
    }
}

/* Even a build that takes no questions gets a link, because its silence counts (ACL-3). */
const struct channel_protocol question_protocol = {
    .kind = MESSAGE_QUESTION,
    .class = PEER_BULK,
    .level = LEVEL_FIRST,
    .connected = on_connected,
    .received = on_received,
};

/* ---- asking ---------------------------------------------------------------------------------- */

bool question_send(struct routines *all,
                   uint32_t node,
                   enum question_kind kind,
                   uint64_t correlation_id,
                   struct bytes about)
{
    if (node == 0) {
        ensure(row_of(all, kind)->is_deferred);
        return answer(all, &(struct peer_question){kind, node, correlation_id, about, NULL});
    }
    struct message m = {.kind = (uint8_t)kind, .correlation_id = correlation_id, .body = about};
    return channel_level(&all->channel, node) >= row_of(all, kind)->level &&
           send_to(all, node, PEER_URGENT, m);
}

static void open_question(struct routine *routine, enum question_kind kind)
{
    ensure(routine->correlation_id == 0);
    routine->question = row_of(routine->all, kind);
    routine->correlation_id = env_random(routine->all->env) | 1;
}

bool routine_ask_nodes(struct routine *routine, enum question_kind kind, struct bytes about)
{
    struct routines *all = routine->all;
    struct buf text = buf_empty(LIMIT_SCRIPT_BYTES);
    routine->has_yes = answer(all, &(struct peer_question){kind, .about = about, .text = &text});
    open_question(routine, kind);
    buf_clear(&routine->answer, 0);
    take_text(routine, buf_bytes(&text));
    buf_deinit(&text);
    routine->awaited = 0;
    routine->yes_node = 0;
    for (uint32_t node = 1; node <= all->channel.last && routine->answer.size == 0; node++) {
        routine->awaited += question_send(all, node, kind, routine->correlation_id, about);
    }
    uint64_t wait_ms = env_patience_ms(all->env, ANSWER_MS, ANSWER_TRIPS);
    bool goes_on = is_answered(routine) || routine_sleep(routine, wait_ms);
    routine->correlation_id = 0;
    return goes_on;
}

bool routine_ask_node(struct routine *routine,
                      uint32_t node,
                      enum question_kind kind,
                      struct bytes about,
                      uint64_t wait_ms)
{
    const struct channel_link *link = &routine->all->channel.links[node];
    uint64_t connection = link->connection;
    open_question(routine, kind);
    routine->awaited = question_send(routine->all, node, kind, routine->correlation_id, about);
    bool goes_on = true;
    for (uint64_t ms = 0; goes_on && routine->awaited > 0 && ms < wait_ms; ms += ANSWER_MS) {
        goes_on = routine_sleep(routine, ANSWER_MS);
        if (node != 0 && (!link->is_up || link->connection != connection)) {
            break;
        }
    }
    routine->correlation_id = 0;
    return goes_on;
}

void routine_await_answers(struct routine *routine)
{
    routine->question = NULL;
    routine->correlation_id = env_random(routine->all->env) | 1;
}
