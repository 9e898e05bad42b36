#include "ports/front/resp/requests.h"

#include "base/assert.h"
#include "base/config/address.h"
#include "base/env/shares.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/login.h"

/* These words mean that a browser was tricked into connecting. Its request body must not run. */
static bool is_http(struct bytes name)
{
    return bytes_equal_nocase(name, name.size == strlen("post") ? "post" : "host:");
}

/* A node that looks for the peer port asks this. It is answered and closed. */
static bool is_address_question(struct bytes name)
{
    return name.size == strlen(ADDRESS_QUESTION) && bytes_equal_text(name, ADDRESS_QUESTION);
}

/* Returns false if the command has to wait, or if no more of the input is ever to run. */
static bool offer(struct connection *c, const struct bytes *args, size_t arg_count, size_t size)
{
    struct session *session = &c->session;
    const struct front *f = c->front;
    if (arg_count > 0 && is_http(args[0])) {
        env_log(f->env, ENV_LEVEL_DEBUG, "http refused client=%s", session->client.peer);
        f->server->stats->protocol_errors++;
        session_note_failure(session, FAILURE_PROTOCOL, "it speaks HTTP");
        /* As in Redis, close at once, so that the browser does not even get earlier replies. */
        session_close(session);
        return false;
    }
    if (arg_count > 0 && is_address_question(args[0]) && f->options.peer_address != NULL) {
        struct buf reply = buf_empty(BUF_UNBOUNDED);
        connection_excuse_spare(c);
        buf_printf(&reply, ADDRESS_ANSWER "%s\r\n", f->options.peer_address);
        session_answer_last(session, buf_bytes(&reply), false);
        buf_deinit(&reply);
        return false;
    }
    if (c->is_special) {
        if (c->is_spare && !connection_admit_spare(c, args, arg_count)) {
            return false;
        }
        session->redirect.is_pipelined = c->is_in_pipeline || c->input.size > size;
    }
    return session_run(session, args, arg_count, size);
}

/* Reports a protocol error, which is the connection's last reply. */
static void refuse_input(struct session *session, const char *why)
{
    bool is_silent = session->client.is_silent || session->client.is_skipping;
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    resp_write_errorf(&reply, "ERR %s", why);
    session->server->stats->protocol_errors++;
    session_answer_last(session, buf_bytes(&reply), is_silent);
    buf_deinit(&reply);
}

/* The session would refuse this command anyway, but reading it would first stop other clients. */
static bool can_never_fit(const struct connection *c)
{
    uint64_t bytes = input_front(&c->input).size + resp_parser_wanted(&c->parser) +
                     resp_parser_memory(&c->parser);
    return bytes >= front_budget(c->front) / 2 && bytes > memory_request_bytes_max(c->front->env);
}

static void pass_command(struct connection *c)
{
    if (!c->session.is_closing && c->session.client.names_done == 0) {
        input_take(&c->input, c->session.command_bytes); /* 0 after input_give */
        c->is_in_pipeline = c->input.size > 0;
    }
}

bool resp_take_next(struct connection *c)
{
    struct session *session = &c->session;
    if (!session_take_turn(session)) {
        return false;
    }
    if (session->client.names_done > 0) {
        session_run_next_piece(session);
        pass_command(c);
        return true;
    }
    struct input *in = &c->input;
    const struct bytes *args = NULL;
    size_t arg_count = 0;
    size_t used = 0;
    if (resp_is_outlined(&c->outlined, in->size)) {
        used = resp_parser_adopt(&c->parser, &c->outlined, input_front(in), &args, &arg_count);
    }
    enum resp_parse parse = RESP_PARSE_COMMAND;
    if (used == 0) {
        parse = resp_parser_next(&c->parser, input_front(in), &used, &args, &arg_count);
    }
    switch (parse) {
    case RESP_PARSE_MORE:
        if (input_front(in).size > LIMIT_STRANGER_BYTES && client_must_log_in(&session->client)) {
            refuse_input(session, "Protocol error: unauthenticated bulk length");
        } else if (can_never_fit(c)) {
            refuse_input(session, "Protocol error: too big request " MEMORY_HINT);
        }
        (void)input_refill(in); /* one block per turn, to be fair to other connections */
        return false;
    case RESP_PARSE_ERROR:
        refuse_input(session, resp_parser_error(&c->parser));
        return false;
    case RESP_PARSE_COMMAND:
        if (offer(c, args, arg_count, used)) {
            pass_command(c);
        }
        return true;
    }
    unreachable("every outcome is handled");
}
