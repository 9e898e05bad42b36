#include "gateway/session/inquiry.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "command/rights.h"
#include "gateway/session/internal.h"
#include "security/acl/rights.h"

#define LOGIN_ARGS_MAX 5u

struct inquiry {
    struct session session;
    struct env_timer timer;
    struct inquiry_options options;
    struct bytes login[LOGIN_ARGS_MAX];
    size_t login_count;
    unsigned started; /* how many commands; the first is the login */
    struct buf reply; /* the latest */
    struct buf text;  /* holds the arguments, and never grows */
};

static struct inquiry *inquiry_of(struct session *session)
{
    return container_of(session, struct inquiry, session);
}

/* ---- running --------------------------------------------------------------------------------- */

static bool is_answered(const struct inquiry *q)
{
    bool has_failed = q->reply.size > 0 && q->reply.data[0] == '-';
    return q->session.request_count == 0 &&
           (has_failed || q->started == (q->options.arg_count > 0 ? 2 : 1));
}

static void fail(struct inquiry *q, const char *error)
{
    buf_clear(&q->reply, 0);
    resp_write_error(&q->reply, error);
}

static void audit_refusal(const struct inquiry *q, const char *reason)
{
    const struct inquiry_options *o = &q->options;
    session_audit_refusal(&q->session,
                          o->arg_count > 0 ? command_find(o->args, o->arg_count) : NULL,
                          reason);
}

/* Returns false if the command has to wait. */
static bool offer(struct inquiry *q)
{
    struct session *session = &q->session;
    if (session->request_count > 0 || !session_is_ready(session)) {
        return false;
    }
    session->taken_us = env_now_us(session->server->env);
    if (q->started == 0) {
        return session_run(session, q->login, q->login_count, 0);
    }
    if (q->options.shows_keys && session->client.login == CLIENT_LOGIN_PROVISIONAL) {
        /* The rights below would be those of the default user. */
        buf_clear(&q->reply, 0);
        session_refuse_without_users(session, &q->reply);
        return true;
    }
    if (q->options.shows_keys &&
        !rights_allow_all_keys(buf_bytes(&session->client.user->rights), KEY_READ)) {
        audit_refusal(q, AUDIT_REASON_ALL_KEYS);
        fail(q, RIGHTS_NEED_ALL_KEYS);
        return true;
    }
    return session_run(session, q->options.args, q->options.arg_count, 0);
}

static void advance(struct env_timer *timer)
{
    struct inquiry *q = container_of(timer, struct inquiry, timer);
    while (!is_answered(q) && offer(q)) {
        q->started++;
    }
    if (q->session.is_closing) {
        fail(q,
             q->session.server->is_stopping ? "TRYAGAIN the node is stopping"
                                            : "TRYAGAIN the users have changed");
    } else if (!is_answered(q)) {
        return;
    }
    q->options.done(q->options.owner, buf_bytes(&q->reply));
    inquiry_cancel(q);
}

void session_wake_inquiry(struct session *session)
{
    if (!session->is_released) {
        env_timer_start_if_idle(session->server->env, &inquiry_of(session)->timer, 0);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static void on_reply(struct session *session, struct session_request *r)
{
    struct inquiry *q = inquiry_of(session);
    buf_clear(&q->reply, 0);
    buf_take(&q->reply, &r->reply);
    /* A HELLO without credentials is routine for other clients, and so has left no line. */
    if (q->options.user == NULL && r->command != NULL &&
        (r->command->flags & COMMAND_NO_AUTH) != 0 && reply_is_error(buf_bytes(&q->reply))) {
        audit_refusal(q, AUDIT_REASON_LOGIN);
    }
}

static void measure(struct session *session)
{
    session->client.memory_bytes = sizeof(struct inquiry) + inquiry_of(session)->text.size;
}

static void destroy(struct session *session)
{
    struct inquiry *q = inquiry_of(session);
    session_deinit(session);
    buf_deinit(&q->reply);
    explicit_bzero(q->text.data, q->text.size);
    buf_deinit(&q->text);
    mem_free(q);
}

/* A command that only looks gets no pushes, and is never large. */
static const struct session_front inquiry_front = {
    .reply = on_reply,
    .answered = session_wake_inquiry,
    .measure = measure,
    .close = session_wake_inquiry,
    .destroy = destroy,
};

static size_t size_of_all(const struct bytes *args, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += args[i].size;
    }
    return size;
}

static void keep_all(struct inquiry *q, struct bytes *args, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        args[i] = bytes_copy(q->text.data + q->text.size, args[i]);
        buf_extend(&q->text, args[i].size);
    }
}

struct inquiry *inquiry_start(struct server *s, const struct inquiry_options *options)
{
    ensure(!s->is_stopping && options->arg_count <= INQUIRY_ARGS_MAX);
    const char *const login[LOGIN_ARGS_MAX] = {"HELLO",
                                               "3",
                                               "AUTH",
                                               options->user,
                                               options->password};
    struct inquiry *q = mem_alloc_zero(sizeof *q);
    q->options = *options;
    q->login_count = options->user != NULL ? LOGIN_ARGS_MAX : 2;
    for (size_t i = 0; i < q->login_count; i++) {
        q->login[i] = bytes_of_text(login[i]);
    }
    size_t size =
        size_of_all(q->login, q->login_count) + size_of_all(options->args, options->arg_count);
    buf_init(&q->text, size);
    (void)buf_reserve(&q->text, size);
    keep_all(q, q->login, q->login_count);
    keep_all(q, q->options.args, options->arg_count);
    buf_init(&q->reply, BUF_UNBOUNDED);
    q->timer.cb = advance;
    q->session.is_inquiry = true;
    session_init(&q->session, s, options->peer, options->local);
    q->session.front = &inquiry_front;
    q->session.client.certified_names = options->certified_names;
    session_wake_inquiry(&q->session);
    return q;
}

void inquiry_cancel(struct inquiry *q)
{
    session_close(&q->session);
    env_timer_stop(q->session.server->env, &q->timer);
    session_release(&q->session);
}
