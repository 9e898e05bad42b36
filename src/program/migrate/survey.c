#include "program/migrate/survey.h"

#include <inttypes.h>

#include "base/level.h"
#include "base/list.h"
#include "base/protocol/resp_writer.h"
#include "command/rdb/string.h"
#include "command/sandbox/shebang.h"
#include "program/migrate/opcodes.h"

/* This is about 2 s. Redis gives a library half a second to load. */
#define LOADING_WORK_MAX UINT64_C(2000000000)

void survey_init(struct survey *s, struct target *t)
{
    *s = (struct survey){.target = t, .footprint = footprint_create()};
    libraries_init(&s->libraries);
    rights_check_init(&s->rights, t);
}

void survey_deinit(struct survey *s)
{
    footprint_destroy(s->footprint);
    libraries_deinit(&s->libraries);
    rights_check_deinit(&s->rights);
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

struct trial {
    struct sandbox_host host; /* A library can call no command while it loads. */
    uint64_t work;
};

static bool spend(struct sandbox_host *host, uint64_t work)
{
    struct trial *trial = container_of(host, struct trial, host);
    trial->work += work;
    return trial->work <= LOADING_WORK_MAX;
}

static void drop_line(struct sandbox_host *host, unsigned level, struct bytes text)
{
    (void)host, (void)level, (void)text;
}

/* A set that has refused a library has a part of it, so it is made anew. */
static void add_or_keep(struct libraries *set, const struct library *library, struct buf *error)
{
    size_t size = set->bytes.size;
    if (libraries_add(set, library, error)) {
        return;
    }
    struct libraries old = *set;
    struct bytes rest = bytes_of(old.bytes.data, size);
    libraries_init(set);
    for (struct library kept; library_take(&rest, &kept) && libraries_add(set, &kept, error);) {
    }
    libraries_deinit(&old);
}

/* Does what the cluster will do. All masters of a Cluster usually have the same libraries. */
static void load(struct survey *s, struct bytes text, struct buf *name, struct buf *error)
{
    char digest[SANDBOX_DIGEST_BYTES];
    struct library library = {buf_bytes(name), bytes_of(digest, sizeof digest), .text = text};
    sandbox_digest(text, digest);
    if (libraries_have_same(&s->libraries, &library)) {
        return;
    }
    struct sandbox *sandbox = sandbox_create();
    struct sandbox_program program = {.digest = library.digest, .text = text};
    struct registrations found = {name, buf_empty(BUF_UNBOUNDED)};
    struct trial trial = {.host = {.spend = spend, .log = drop_line}};
    trial.host.lacks_valkey_names = s->target->level < LEVEL_SERVER_NAME;
    enum sandbox_result result =
        sandbox_check_library(sandbox, &trial.host, &program, library_register, &found, error);
    if (result == SANDBOX_DONE) {
        library.name = buf_bytes(name);
        library.functions = buf_bytes(&found.functions);
        add_or_keep(&s->libraries, &library, error);
    } else if (result == SANDBOX_STOPPED) {
        resp_write_error(error, "ERR it takes too long to load");
    }
    buf_deinit(&found.functions);
    sandbox_destroy(sandbox);
}

void survey_add_library(struct survey *s, const char *origin, struct bytes text)
{
    struct buf name = buf_empty(SIZE_MAX);
    struct buf error = buf_empty(SIZE_MAX);
    struct resp_value why;
    bool is_named = shebang_of_library(text, &(struct shebang){.library_name = &name}, &error);
    if (is_named && text.size > LIMIT_SCRIPT_BYTES) {
        resp_write_error(&error, "ERR a library has at most 1 MiB");
    } else if (is_named) {
        load(s, text, &name, &error);
    }
    if (error.size > 0) {
        struct bytes reply = buf_bytes(&error);
        bool is_read = resp_value_read(&reply, &why) == STATUS_OK;
        s->obstacles++;
        target_note(s->target,
                    "%s: cannot store the library %s: %s",
                    origin,
                    target_quote(is_named ? buf_bytes(&name) : text).text,
                    target_quote(is_read ? why.text : buf_bytes(&error)).text);
    }
    buf_deinit(&name);
    buf_deinit(&error);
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

/* Each check runs although another has failed, so that one run names all that is in the way. */
static void set_aside(struct target *t, struct error *all)
{
    if (!target_is_good(t)) {
        error_join(all, t->error.code, t->error.text);
        t->error.code = STATUS_OK;
    }
}

bool survey_conclude(struct survey *s)
{
    struct target *t = s->target;
    struct error all = {0};
    if (!target_is_good(t)) {
        return false;
    }
    (void)survey_permits(s);
    set_aside(t, &all);
    if (rights_check_end(&s->rights) || t->error.code == STATUS_INVALID) {
        set_aside(t, &all);
        (void)target_has_room(t, s->bytes, footprint_bytes(s->footprint));
    }
    set_aside(t, &all);
    t->error = all;
    return target_is_good(t);
}

bool survey_store_libraries(struct survey *s)
{
    static const uint8_t opcode = RDB_OPCODE_LIBRARY;
    struct bytes rest = buf_bytes(&s->libraries.bytes);
    struct view view = {0};
    struct buf payload = buf_empty(SIZE_MAX);
    struct bytes reply;
    bool is_good = true;
    for (struct library library; is_good && library_take(&rest, &library);) {
        buf_append(&payload, &opcode, sizeof opcode);
        is_good = rdb_append_string(&view, &payload, library.text);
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
