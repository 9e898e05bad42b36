#include "migrate/survey.h"

#include <inttypes.h>

#include "command/rdb/string.h"
#include "migrate/opcodes.h"
#include "sandbox/shebang.h"

void survey_init(struct survey *s, struct target *t)
{
    *s = (struct survey){.target = t};
    omap_init(&s->libraries);
}

void survey_deinit(struct survey *s)
{
    omap_deinit(&s->libraries);
}

void survey_list(struct survey *s, const char *origin, const char *what)
{
    s->obstacles++;
    target_note(s->target, "%s: cannot store %s", origin, what);
}

void survey_list_key(struct survey *s,
                     const char *origin,
                     uint64_t database,
                     struct bytes key,
                     const char *why)
{
    s->obstacles++;
    target_note(s->target,
                "%s: cannot store %s of database %" PRIu64 ": %s",
                origin,
                target_quote(key).text,
                database,
                why);
}

/* Returns NULL, or the obstacle. All masters of a Cluster usually have the same libraries. */
static const char *add_named(struct survey *s, struct bytes name, struct bytes text)
{
    struct omap_item twin;
    if (omap_get(&s->libraries, name, &twin)) {
        return bytes_equal(blob_bytes(twin.value), text)
                   ? NULL
                   : "an earlier source has other code under this name";
    }
    if (text.size > LIMIT_SCRIPT_BYTES || s->libraries.bytes + text.size > LIMIT_LIBRARIES_BYTES) {
        return "a library has at most 1 MiB, and all together 8 MiB";
    }
    omap_put(&s->libraries, name, blob_copy(text));
    return NULL;
}

void survey_add_library(struct survey *s, const char *origin, struct bytes text)
{
    struct buf name = buf_empty(SIZE_MAX);
    struct buf unused = buf_empty(SIZE_MAX);
    bool is_lua = shebang_of_library(text, &(struct shebang){.library_name = &name}, &unused);
    const char *why = is_lua ? add_named(s, buf_bytes(&name), text) : "it is not written in Lua";
    if (why != NULL) {
        s->obstacles++;
        target_note(s->target,
                    "%s: cannot store the library %s: %s",
                    origin,
                    target_quote(is_lua ? buf_bytes(&name) : text).text,
                    why);
    }
    buf_deinit(&name);
    buf_deinit(&unused);
}

void survey_add_libraries(struct survey *s, const char *origin, struct bytes payload)
{
    struct view view = {0};
    struct decoder d = decoder_of(payload);
    struct buf scratch = buf_empty(LIMIT_VALUE_BYTES);
    for (struct bytes text; d.rest.size != RDB_FOOTER_BYTES; survey_add_library(s, origin, text)) {
        if (decode_u8(&d) != RDB_OPCODE_LIBRARY ||
            rdb_take_string(&view, &d, &scratch, &text) != RDB_GOOD) {
            survey_list(s, origin, "libraries of an unknown format");
            break;
        }
    }
    buf_deinit(&scratch);
}

bool survey_permits(struct survey *s)
{
    if (s->obstacles > 0 && !s->target->options->skips) {
        return target_fail(s->target,
                           "what is listed above cannot be stored (%" PRIu64
                           " in all); remove it at the source, or leave it "
                           "out with --skip",
                           s->obstacles);
    }
    return target_is_good(s->target);
}

bool survey_store_libraries(struct survey *s)
{
    static const uint8_t opcode = RDB_OPCODE_LIBRARY;
    const struct omap_node *at = NULL;
    struct view view = {0};
    struct buf payload = buf_empty(SIZE_MAX);
    struct bytes reply;
    bool is_good = true;
    for (struct omap_item library; is_good && omap_next(&s->libraries, &at, &library);) {
        buf_append(&payload, &opcode, sizeof opcode);
        is_good = rdb_append_string(&view, &payload, blob_bytes(library.value));
    }
    is_good = is_good && rdb_append_footer(&view, &payload, 0);
    ensure(is_good); /* This view never stops the work. */
    struct bytes args[] = {bytes_of_text("FUNCTION"),
                           bytes_of_text("RESTORE"),
                           buf_bytes(&payload),
                           bytes_of_text("REPLACE")};
    size_t count = COUNT_OF(args);
    /* Adding fails if a library that the source has deleted still holds the name of a function. */
    if (!s->is_partial || !target_try_call(s->target, args, count)) {
        args[count - 1] = bytes_of_text("FLUSH");
        is_good = target_call(s->target, 0, args, count, &reply);
    }
    buf_deinit(&payload);
    return is_good;
}
