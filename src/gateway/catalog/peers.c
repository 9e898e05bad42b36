/*
 * Texts that came by EVAL, running scripts, hot keys and frozen groups exist only in the memory of
 * single nodes. This file puts a question about them to all nodes, and answers those of others
 * (docs/internals/protocol.md).
 */
#include "base/codec.h"
#include "base/level.h"
#include "gateway/catalog/internal.h"
#include "model/format/cut_message.h"

/* A node that has not answered in this time counts as saying no. */
#define ANSWER_MS 500u
#define ANSWER_TRIPS 3u

#define HEADER_BYTES 11u
/* So that a full link does not pass for a no, messages up to this size overtake the commands. */
#define URGENT_BYTES_MAX (16u * KIB)
#define ANSWER_BYTES_MAX ((CUT_PIECE_CHUNKS + 1) * CUT_CHUNK_BYTES_MAX)

struct message {
    uint8_t question; /* 0 in an answer */
    bool is_yes;
    bool is_chunk;           /* It answers with records of a backup. This is not sent. */
    bool is_text;            /* It answers with a script. This is not sent. */
    uint64_t correlation_id; /* 0 if nobody waits for the answer */
    struct bytes body;       /* a digest or a notice, or in an answer a text */
};

/* ---- answering ------------------------------------------------------------------------------- */

static void forget(struct catalog *c, struct texts *texts)
{
    texts_clear(texts);
    c->flushes++;
}

/* A node that was away may have missed a SCRIPT FLUSH, and can read its copies again. */
static void on_connected(struct channel *channel, uint32_t node)
{
    struct catalog *c = container_of(channel, struct catalog, channel);
    forget(c, &c->loaded);
    c->announced_backup = 0;
    catalog_users_connected(c, node);
    catalog_tell_limit(c, node);
}

static struct bytes report(struct catalog *c, void (*append)(void *owner, struct buf *out))
{
    buf_clear(&c->report, 0);
    if (append != NULL) {
        append(c->options.owner, &c->report);
    }
    return buf_bytes(&c->report);
}

static bool answer(struct catalog *c,
                   enum catalog_question question,
                   struct bytes about,
                   struct bytes *out_text)
{
    struct sandbox_program script = {.digest = about};
    unsigned flags = 0;
    bool is_there = false;
    switch (question) {
    case CATALOG_FIND:
        is_there = texts_get(&c->seen, &script, &flags);
        *out_text = script.text;
        return is_there;
    case CATALOG_FORGET:
        forget(c, &c->seen);
        forget(c, &c->loaded);
        return true;
    case CATALOG_KILL_SCRIPTS:
    case CATALOG_KILL_FUNCTIONS:
        return scripts_kill(c->options.scripts, question == CATALOG_KILL_FUNCTIONS);
    case CATALOG_USERS: /* Yes means that this node has yet to read the change. */
        return catalog_take_notice(c, about) &&
               c->options.acl->version < c->options.acl->version_heard;
    case CATALOG_LIMIT:
        return catalog_take_limit(c, about);
    case CATALOG_RECOVER:
        *out_text = catalog_answer_recovery(c, about);
        return true;
    case CATALOG_HOT_KEYS:
        *out_text = report(c, c->options.hot_keys);
        return true;
    case CATALOG_HEALTH:
        *out_text = report(c, c->options.health);
        return true;
    case CATALOG_SLOWLOG:
        *out_text = report(c, c->options.slowlog);
        return true;
    case CATALOG_BACKUP_BEGIN:
    case CATALOG_BACKUP_KEEP:
    case CATALOG_BACKUP_END:
        return catalog_answer_backup(c, question, about);
    case CATALOG_CHUNK: /* catalog_serve_chunks has refused these. */
    case CATALOG_SECTION:
    case CATALOG_SECTION_TAKEN:
    case CATALOG_POLL:
        return false;
    }
    return false; /* The question is of a newer build. */
}

/* Clients decide how often texts are asked for, so those must not get ahead of heartbeats. */
static enum peer_class class_of(struct message m)
{
    if (m.is_chunk) {
        return PEER_COPY;
    }
    return m.is_text || m.body.size > URGENT_BYTES_MAX ? PEER_BULK : PEER_URGENT;
}

static bool send_to(struct catalog *c, uint32_t node, struct message m)
{
    uint8_t header[HEADER_BYTES];
    struct encoder e = encoder_of(header, sizeof header);
    encode_u8(&e, MESSAGE_SCRIPTS);
    encode_u8(&e, m.question);
    encode_u8(&e, m.is_yes);
    encode_u64(&e, m.correlation_id);
    return channel_level(&c->channel, node) >= LEVEL_SCRIPTS &&
           channel_send_as(&c->channel, node, class_of(m), bytes_of(header, sizeof header), m.body);
}

/* A routine that does not gather the texts of all nodes ends with the first, in routine->answer. */
static void take_text(struct catalog_routine *routine, struct bytes text)
{
    if (routine->gathers) {
        resp_write_bulk(&routine->out, text);
    } else {
        buf_append_bytes(&routine->answer, text);
    }
}

static bool is_answered(const struct catalog_routine *routine)
{
    return routine->awaited == 0 || routine->answer.size > 0 ||
           (routine->has_yes && routine->run == catalog_pull);
}

/* Returns NULL once the poll is cancelled. */
static struct catalog_poll *poll_of(const struct catalog_routine *routine)
{
    struct catalog_request *r = routine->request;
    return r != NULL ? container_of(r, struct catalog_poll, request) : NULL;
}

static void take_answer(struct catalog *c,
                        uint32_t node,
                        uint64_t correlation_id,
                        bool is_yes,
                        struct bytes text)
{
    list_each(link, &c->routines) {
        struct catalog_routine *routine = container_of(link, struct catalog_routine, link);
        if (routine->correlation_id != correlation_id || correlation_id == 0) {
            continue;
        }
        if (routine->run == catalog_run_poll) {
            struct catalog_poll *poll = poll_of(routine);
            if (poll != NULL) {
                poll->answered(poll, node, text);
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
    catalog_download_answered(c, node, correlation_id, is_yes, text);
}

void catalog_answer_late(struct catalog *c,
                         uint32_t node,
                         uint64_t correlation_id,
                         struct bytes text)
{
    if (node == 0) {
        take_answer(c, node, correlation_id, true, text);
    } else {
        struct message m = {.is_yes = true,
                            .is_chunk = true,
                            .correlation_id = correlation_id,
                            .body = text};
        (void)send_to(c, node, m);
    }
}

static enum status on_received(struct channel *channel, uint32_t node, struct bytes message)
{
    struct catalog *c = container_of(channel, struct catalog, channel);
    struct decoder d = decoder_of(message);
    (void)decode_u8(&d); /* The kind has led here. */
    uint8_t question = decode_u8(&d);
    bool is_yes = decode_u8(&d) != 0;
    struct message reply = {.correlation_id = decode_u64(&d)};
    if (d.has_failed || d.rest.size > (question == 0 ? ANSWER_BYTES_MAX : LIMIT_SCRIPT_BYTES)) {
        return STATUS_MALFORMED;
    }
    if (question == 0) {
        take_answer(c, node, reply.correlation_id, is_yes, d.rest);
    } else if (question == CATALOG_POLL && c->options.polled != NULL) {
        buf_clear(&c->report, 0);
        c->options.polled(c->options.owner, node, d.rest, &c->report);
        reply.body = buf_bytes(&c->report);
        (void)send_to(c, node, reply);
    } else if (!catalog_serve_chunks(c,
                                     node,
                                     (enum catalog_question)question,
                                     reply.correlation_id,
                                     d.rest)) {
        reply.is_yes = answer(c, (enum catalog_question)question, d.rest, &reply.body);
        reply.is_text = question == CATALOG_FIND && reply.is_yes;
        (void)send_to(c, node, reply);
    }
    return STATUS_OK;
}

/* Even a build that takes no questions gets a link, because its silence counts (ACL-3). */
const struct channel_protocol catalog_protocol = {
    .kind = MESSAGE_SCRIPTS,
    .class = PEER_BULK,
    .level = LEVEL_FIRST,
    .connected = on_connected,
    .received = on_received,
};

/* ---- asking ---------------------------------------------------------------------------------- */

bool catalog_tell(struct catalog *c,
                  uint32_t node,
                  enum catalog_question question,
                  struct bytes about)
{
    return catalog_ask(c, node, question, 0, about);
}

bool catalog_ask(struct catalog *c,
                 uint32_t node,
                 enum catalog_question question,
                 uint64_t correlation_id,
                 struct bytes about)
{
    struct message m = {.question = (uint8_t)question,
                        .correlation_id = correlation_id,
                        .body = about};
    return send_to(c, node, m);
}

bool routine_ask_nodes(struct catalog_routine *routine,
                       enum catalog_question question,
                       struct bytes about)
{
    struct catalog *c = routine->catalog;
    struct bytes text = {0};
    ensure(routine->correlation_id == 0);
    routine->has_yes = answer(c, question, about, &text);
    buf_clear(&routine->answer, 0);
    take_text(routine, text);
    routine->correlation_id = env_random(c->options.env) | 1;
    routine->awaited = 0;
    routine->yes_node = 0;
    struct message m = {.question = (uint8_t)question,
                        .correlation_id = routine->correlation_id,
                        .body = about};
    for (uint32_t node = 1; node <= c->channel.last && routine->answer.size == 0; node++) {
        routine->awaited += send_to(c, node, m) ? 1 : 0;
    }
    uint64_t wait_ms = env_patience_ms(c->options.env, ANSWER_MS, ANSWER_TRIPS);
    bool goes_on = is_answered(routine) || routine_sleep(routine, wait_ms);
    routine->correlation_id = 0;
    return goes_on;
}

bool routine_ask_chunk(struct catalog_routine *routine,
                       uint32_t node,
                       struct bytes request,
                       uint64_t wait_ms)
{
    struct catalog *c = routine->catalog;
    const struct channel_link *link = &c->channel.links[node];
    uint64_t connection = link->connection;
    ensure(routine->correlation_id == 0);
    routine->correlation_id = env_random(c->options.env) | 1;
    struct message m = {.question = CATALOG_CHUNK,
                        .correlation_id = routine->correlation_id,
                        .body = request};
    routine->awaited = node == 0
                           ? catalog_serve_chunks(c, 0, CATALOG_CHUNK, m.correlation_id, request)
                           : send_to(c, node, m);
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

void catalog_kill(struct catalog_routine *routine)
{
    bool are_functions = routine->command->preparation == PREPARE_FUNCTION_KILL;
    if (!routine_ask_nodes(routine,
                           are_functions ? CATALOG_KILL_FUNCTIONS : CATALOG_KILL_SCRIPTS,
                           (struct bytes){0})) {
        return;
    }
    if (routine->has_yes) {
        resp_write_simple(&routine->out, "OK");
    } else {
        resp_write_error(&routine->out, "NOTBUSY No scripts in execution right now.");
    }
}

static void routine_gather(struct catalog_routine *routine, enum catalog_question question)
{
    routine->gathers = true;
    if (!routine_ask_nodes(routine, question, (struct bytes){0})) {
        buf_clear(&routine->out, 0);
    }
}

void catalog_hot_keys(struct catalog_routine *routine)
{
    routine_gather(routine, CATALOG_HOT_KEYS);
}

void catalog_health(struct catalog_routine *routine)
{
    routine_gather(routine, CATALOG_HEALTH);
}

void catalog_slowlog(struct catalog_routine *routine)
{
    routine_gather(routine, CATALOG_SLOWLOG);
}

/* ---- polls ----------------------------------------------------------------------------------- */

void catalog_run_poll(struct catalog_routine *routine)
{
    struct catalog_poll *poll = poll_of(routine);
    if (poll != NULL) {
        routine->correlation_id = env_random(routine->catalog->options.env) | 1;
        poll->run(poll);
        routine->correlation_id = 0;
    }
}

bool catalog_poll_ask(struct catalog_poll *poll, uint32_t node, struct bytes question)
{
    struct catalog_routine *routine = poll->request.routine;
    return channel_level(&routine->catalog->channel, node) >= LEVEL_HOSTS &&
           catalog_ask(routine->catalog, node, CATALOG_POLL, routine->correlation_id, question);
}

bool catalog_poll_wait(struct catalog_poll *poll, uint64_t ms)
{
    struct catalog_routine *routine = poll->request.routine;
    return routine_sleep(routine, ms) && routine->request != NULL;
}
