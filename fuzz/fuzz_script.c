/*
 * Runs any text as a script or as a library. Each run must end with one valid reply, and the
 * sandbox must then be as good as new. A command's reply is its last argument, if that is a reply.
 */
#include "base/assert.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/sandbox/sandbox.h"

#define WORK_MAX 1000000u

static uint64_t work_left;

static bool spend(struct sandbox_host *host, uint64_t work)
{
    (void)host;
    work_left -= work < work_left ? work : work_left;
    return work_left > 0;
}

static bool is_one_reply(struct bytes bytes)
{
    size_t size = 0;
    return resp_reply_size(bytes, &size) == STATUS_OK && size == bytes.size;
}

static bool call(struct sandbox_host *host,
                 const struct bytes *args,
                 size_t arg_count,
                 uint8_t resp,
                 struct buf *reply)
{
    (void)host;
    if (is_one_reply(args[arg_count - 1])) {
        buf_append_bytes(reply, args[arg_count - 1]);
    } else {
        resp_write_null(reply, resp);
    }
    return true;
}

static void log_nothing(struct sandbox_host *host, unsigned level, struct bytes text)
{
    (void)host;
    (void)level;
    (void)text;
}

static enum sandbox_result run(struct sandbox *s, struct bytes text, const char *function)
{
    struct sandbox_host host = {.spend = spend, .call = call, .log = log_nothing};
    char digest[SANDBOX_DIGEST_BYTES];
    sandbox_digest(text, digest);
    struct sandbox_input input = {
        .program = {bytes_of(digest, sizeof digest), text, bytes_of_text(function)},
        .resp = (uint8_t)(2 + text.size % 2),
    };
    struct buf reply;
    buf_init(&reply, LIMIT_OUTPUT_BYTES);
    enum sandbox_result result = sandbox_run(s, &host, &input, &reply);
    ensure(result == SANDBOX_STOPPED ? reply.size == 0 : is_one_reply(buf_bytes(&reply)));
    buf_deinit(&reply);
    return result;
}

/* The lasting sandbox would make libFuzzer search for leaks after most inputs, in vain. */
int __lsan_is_turned_off(void) __attribute__((visibility("default")));
int __lsan_is_turned_off(void)
{
    return 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    /* A new interpreter for each input would take most of the time. */
    static struct sandbox *s;
    s = s != NULL ? s : sandbox_create();
    work_left = WORK_MAX;
    bool is_library = size > 0 && memmem(data, size, "name=", strlen("name=")) != NULL;
    (void)run(s, bytes_of(data, size), is_library ? "f" : "");

    work_left = UINT64_MAX;
    const char *probe = "assert(not rawget(_G, 'x') and redis.call('a', ':1\\r\\n') == 1)";
    enum sandbox_result result = run(s, bytes_of_text(probe), "");
    ensure(result == SANDBOX_DONE);
    return 0;
}
