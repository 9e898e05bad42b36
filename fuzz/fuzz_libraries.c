/*
 * Fuzzes the Lua libraries that parse bytes. The first byte of an input chooses a script. Its
 * arguments are the rest up to a newline, what follows that newline, and the whole rest.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "command/sandbox/sandbox.h"

/* A pattern could otherwise make the fuzzer spend its time on a few inputs. */
#define WORK_MAX 1000000u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A script returns true if it has found a defect. Errors are expected. */
static const char *const scripts[] = {
    "return not pcall(cjson.decode, cjson.encode(cjson.decode(ARGV[3])))",
    "cmsgpack.unpack(cmsgpack.pack(cmsgpack.unpack(ARGV[3])))",
    "struct.pack(ARGV[1], struct.unpack(ARGV[1], ARGV[2])) struct.size(ARGV[1])",
    "local from, to = ARGV[2]:find(ARGV[1]) return from and (from < 1 or to > #ARGV[2])",
    "for _ in ARGV[2]:gmatch(ARGV[1]) do end ARGV[2]:gsub(ARGV[1], ARGV[2])",
    "ARGV[1]:format(ARGV[2], -1e308, 0 / 0, ARGV[2])",
};

static uint64_t work_done;

static bool spend(struct sandbox_host *host, uint64_t work)
{
    (void)host;
    work_done += work;
    return work_done <= WORK_MAX;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sandbox *sandbox;
    if (size == 0) {
        return 0;
    }
    if (sandbox == NULL) {
        sandbox = sandbox_create();
    }
    struct bytes text = bytes_of_text(scripts[data[0] % (sizeof scripts / sizeof scripts[0])]);
    char digest[SANDBOX_DIGEST_BYTES];
    sandbox_digest(text, digest);

    struct bytes whole = bytes_of(data + 1, size - 1);
    struct bytes args[] = {whole, bytes_of_text(""), whole};
    const uint8_t *newline = memchr(whole.data, '\n', whole.size);
    if (newline != NULL) {
        args[0].size = (size_t)(newline - whole.data);
        args[1] = bytes_of(newline + 1, whole.size - args[0].size - 1);
    }
    struct sandbox_input input = {
        .program = {.digest = bytes_of(digest, sizeof digest), .text = text},
        .args = args,
        .arg_count = sizeof args / sizeof args[0],
        .resp = 2,
    };
    struct sandbox_host host = {.spend = spend};
    struct buf reply;
    buf_init(&reply, LIMIT_REPLY_ELEMENTS_BYTES);
    work_done = 0;
    (void)sandbox_run(sandbox, &host, &input, &reply);
    ensure(!bytes_equal_text(buf_bytes(&reply), ":1\r\n"));
    buf_deinit(&reply);
    return 0;
}
