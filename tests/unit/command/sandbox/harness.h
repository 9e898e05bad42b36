/*
 * Runs scripts against a fake host. Its commands are GET, SET and DEL on one value, ECHO, ARGS
 * (which returns its arguments), RESP (the version it was called with), RAW (whose argument is its
 * reply), and STOP (which ends the run).
 */
#ifndef UNIT_SANDBOX_HARNESS_H
#define UNIT_SANDBOX_HARNESS_H

#include <stdio.h>

#include "base/assert.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/sandbox/sandbox.h"
#include "cpu_time.h"
#include "tests/unit/harness.h"

struct fake_host {
    struct sandbox_host host;
    struct sandbox *sandbox;
    struct sandbox_input input; /* A test may set all of it but the digest and the text. */
    uint64_t work_max;          /* The host stops a run that spends more. */
    void (*on_spend)(struct fake_host *h);
    struct buf value;
    struct buf log;
    /* These describe the last run. The reply is followed by a NUL. */
    enum sandbox_result result;
    struct buf reply;
    uint64_t work;
    uint64_t longest_gap_ns; /* user time between two calls of spend, if is_timed */
    bool is_timed;
    uint64_t last_spend_ns;
    bool has_stopped;
};

static inline void fake_note_gap(struct fake_host *h)
{
    uint64_t now = h->is_timed ? user_ns() : 0;
    if (now - h->last_spend_ns > h->longest_gap_ns) {
        h->longest_gap_ns = now - h->last_spend_ns;
    }
    h->last_spend_ns = now;
}

static inline bool fake_spend(struct sandbox_host *host, uint64_t work)
{
    struct fake_host *h = (struct fake_host *)host;
    ensure(!h->has_stopped);
    fake_note_gap(h);
    if (h->on_spend != NULL) {
        h->on_spend(h);
    }
    h->work += work;
    h->has_stopped = h->work > h->work_max;
    return !h->has_stopped;
}

static inline bool fake_call(struct sandbox_host *host,
                             const struct bytes *args,
                             size_t count,
                             uint8_t resp,
                             struct buf *reply)
{
    struct fake_host *h = (struct fake_host *)host;
    ensure(!h->has_stopped);
    if (bytes_equal_nocase(args[0], "get") && h->value.size == 0) {
        resp_write_null(reply, resp);
    } else if (bytes_equal_nocase(args[0], "get")) {
        resp_write_bulk(reply, buf_bytes(&h->value));
    } else if (bytes_equal_nocase(args[0], "set") && count == 3) {
        h->value.size = 0;
        buf_append_bytes(&h->value, args[2]);
        resp_write_simple(reply, "OK");
    } else if (bytes_equal_nocase(args[0], "del")) {
        resp_write_integer(reply, h->value.size > 0);
        h->value.size = 0;
    } else if (bytes_equal_nocase(args[0], "echo") && count == 2) {
        resp_write_bulk(reply, args[1]);
    } else if (bytes_equal_nocase(args[0], "args")) {
        resp_write_array(reply, count - 1);
        for (size_t i = 1; i < count; i++) {
            resp_write_bulk(reply, args[i]);
        }
    } else if (bytes_equal_nocase(args[0], "resp")) {
        resp_write_integer(reply, resp);
    } else if (bytes_equal_nocase(args[0], "raw") && count == 2) {
        buf_append_bytes(reply, args[1]);
    } else if (bytes_equal_nocase(args[0], "stop")) {
        h->has_stopped = true;
    } else {
        resp_write_error(reply, "ERR Unknown Redis command called from script");
    }
    return !h->has_stopped;
}

static inline void fake_log(struct sandbox_host *host, unsigned level, struct bytes text)
{
    struct fake_host *h = (struct fake_host *)host;
    buf_printf(&h->log, "%u %.*s\n", level, (int)text.size, (const char *)text.data);
}

static inline enum sandbox_permission fake_may(struct sandbox_host *host,
                                               const struct bytes *args,
                                               size_t arg_count)
{
    (void)host;
    if (!bytes_equal_nocase(args[0], "get")) {
        return SANDBOX_NO_SUCH_COMMAND;
    }
    return bytes_equal_text(args[arg_count - 1], "secret") ? SANDBOX_FORBIDDEN : SANDBOX_ALLOWED;
}

static inline void fake_host_init(struct fake_host *h, struct sandbox *sandbox)
{
    *h = (struct fake_host){
        .host = {.spend = fake_spend, .call = fake_call, .log = fake_log, .may = fake_may},
        .sandbox = sandbox,
        .input = {.resp = 2},
        .work_max = UINT64_MAX,
    };
    buf_init(&h->value, SIZE_MAX / 2);
    buf_init(&h->log, SIZE_MAX / 2);
    buf_init(&h->reply, SIZE_MAX / 2);
}

/* The sandbox stays. */
static inline void fake_host_deinit(struct fake_host *h)
{
    buf_deinit(&h->value);
    buf_deinit(&h->log);
    buf_deinit(&h->reply);
}

/* Runs a text, and returns the reply. It is borrowed until the next run. */
static inline const char *fake_run_bytes(struct fake_host *h, struct bytes text)
{
    char digest[SANDBOX_DIGEST_BYTES];
    sandbox_digest(text, digest);
    struct sandbox_input input = h->input;
    input.program.digest = bytes_of(digest, sizeof digest);
    input.program.text = text;
    h->reply.size = 0;
    h->work = 0;
    h->has_stopped = false;
    h->longest_gap_ns = 0;
    h->last_spend_ns = h->is_timed ? user_ns() : 0;
    h->result = sandbox_run(h->sandbox, &h->host, &input, &h->reply);
    fake_note_gap(h);
    size_t size = 0;
    ensure(h->has_stopped == (h->result == SANDBOX_STOPPED));
    ensure(h->has_stopped || resp_reply_size(buf_bytes(&h->reply), &size) == STATUS_OK);
    ensure(size == h->reply.size);
    *buf_reserve(&h->reply, 1) = '\0';
    return (const char *)h->reply.data;
}

static inline const char *fake_run(struct fake_host *h, const char *text)
{
    return fake_run_bytes(h, bytes_of_text(text));
}

/* Returns a host that lasts as long as the program, with its settings back at their defaults. */
static inline struct fake_host *shared_host(void)
{
    static struct fake_host h;
    if (h.sandbox == NULL) {
        fake_host_init(&h, sandbox_create());
    }
    h.input = (struct sandbox_input){.resp = 2};
    h.work_max = UINT64_MAX;
    h.on_spend = NULL;
    h.is_timed = false;
    return &h;
}

/* Runs a script on the shared host, and returns its reply in RESP2. */
static inline const char *eval(const char *script)
{
    return fake_run(shared_host(), script);
}

/* Works like eval, but leaves out the digest and the place that follow the text of an error. */
static inline const char *eval_error(const char *script)
{
    char *reply = (char *)(uintptr_t)eval(script);
    char *place = strstr(reply, " script: ");
    if (place != NULL) {
        *place = '\0';
    }
    return reply;
}

#endif
