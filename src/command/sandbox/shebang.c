#include "command/sandbox/shebang.h"

#include "base/protocol/resp_parser.h"
#include "base/protocol/resp_writer.h"
#include "command/sandbox/sandbox.h"

#define PRINTED(bytes) (int)(bytes).size, (const char *)(bytes).data

typedef bool read_words_fn(const struct bytes *words,
                           size_t count,
                           struct shebang *out,
                           struct buf *reply);

unsigned shebang_flag(struct bytes name, bool ignores_case)
{
    static const struct {
        const char *name;
        unsigned flag;
    } flags[] = {
        {"no-writes", SANDBOX_NO_WRITES},
        {"allow-oom", SANDBOX_ALLOW_OOM},
        {"allow-stale", SANDBOX_ALLOW_STALE},
        {"no-cluster", SANDBOX_NO_CLUSTER},
        {"allow-cross-slot-keys", SANDBOX_ALLOW_CROSS_SLOT_KEYS},
    };
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) {
        if (bytes_equal_text(name, flags[i].name) ||
            (ignores_case && bytes_equal_nocase(name, flags[i].name))) {
            return flags[i].flag;
        }
    }
    return 0;
}

bool shebang_is_name(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') &&
            c != '_') {
            return false;
        }
    }
    return name.size > 0;
}

static struct bytes head(struct bytes text, size_t size)
{
    return bytes_of(text.data, MIN(size, text.size));
}

static bool refuse(struct buf *reply, const char *text, struct bytes word)
{
    resp_write_errorf(reply, "ERR %s%.*s", text, PRINTED(word));
    return false;
}

static bool read_flags(struct bytes list, unsigned *inout_flags, struct buf *reply)
{
    for (bool has_more = list.size > 0; has_more;) {
        const uint8_t *comma = memchr(list.data, ',', list.size);
        has_more = comma != NULL;
        struct bytes name = has_more ? head(list, (size_t)(comma - list.data)) : list;
        unsigned flag = shebang_flag(name, false);
        if (flag == 0) {
            return refuse(reply, "Unexpected flag in script shebang: ", name);
        }
        *inout_flags |= flag;
        list = bytes_from(list, name.size + has_more);
    }
    return true;
}

static bool read_script_words(const struct bytes *words,
                              size_t count,
                              struct shebang *out,
                              struct buf *reply)
{
    if (!bytes_equal_text(words[0], "#!lua")) {
        return refuse(reply, "Unexpected engine in script shebang: ", words[0]);
    }
    for (size_t i = 1; i < count; i++) {
        if (!bytes_equal_text(head(words[i], strlen("flags=")), "flags=")) {
            return refuse(reply, "Unknown lua shebang option: ", words[i]);
        }
        if (!read_flags(bytes_from(words[i], strlen("flags=")), &out->flags, reply)) {
            return false;
        }
    }
    return true;
}

static bool read_library_words(const struct bytes *words,
                               size_t count,
                               struct shebang *out,
                               struct buf *reply)
{
    struct bytes none = bytes_of_text("");
    struct bytes name = {0};
    for (size_t i = 1; i < count; i++) {
        if (!bytes_equal_nocase(head(words[i], strlen("name=")), "name=")) {
            return refuse(reply, "Invalid metadata value given: ", words[i]);
        }
        if (i > 1) {
            return refuse(reply,
                          "Invalid metadata value, name argument was given multiple times",
                          none);
        }
        name = bytes_from(words[i], strlen("name="));
    }
    if (!shebang_is_name(name)) {
        return refuse(reply, count > 1 ? SHEBANG_BAD_NAME : "Library name was not given", none);
    }
    struct bytes engine = bytes_from(words[0], strlen("#!"));
    if (!bytes_equal_nocase(engine, "lua")) {
        resp_write_errorf(reply, "ERR Engine '%.*s' not found", PRINTED(engine));
        return false;
    }
    buf_clear(out->library_name, KIB);
    buf_append_bytes(out->library_name, name);
    return true;
}

/* The line is split into words like an inline request. */
static bool read_line(struct bytes text,
                      read_words_fn *read_words,
                      const char *malformed,
                      struct shebang *out,
                      struct buf *reply)
{
    struct resp_parser parser;
    resp_parser_init(&parser);
    const struct bytes *words = NULL;
    size_t count = 0;
    size_t used = 0;
    bool is_valid = false;
    if (resp_parser_next(&parser, text, &used, &words, &count) == RESP_PARSE_COMMAND) {
        out->code = bytes_from(text, used - 1);
        is_valid = read_words(words, count, out, reply);
    } else {
        resp_write_error(reply, malformed);
    }
    resp_parser_deinit(&parser);
    return is_valid;
}

bool shebang_of_script(struct bytes text, struct shebang *out, struct buf *reply)
{
    out->code = text;
    out->flags = 0;
    if (!bytes_equal_text(head(text, 2), "#!")) {
        return true;
    }
    const char *malformed = memchr(text.data, '\n', text.size) == NULL
                                ? "ERR Invalid script shebang"
                                : "ERR Invalid engine in script shebang";
    return read_line(text, read_script_words, malformed, out, reply);
}

bool shebang_of_library(struct bytes text, struct shebang *out, struct buf *reply)
{
    if (!bytes_equal_text(head(text, 2), "#!")) {
        resp_write_error(reply, "ERR Missing library metadata");
        return false;
    }
    return read_line(text, read_library_words, "ERR Invalid library metadata", out, reply);
}
