/* This file reads and changes the libraries, which are a series in the metadata group. */
#include "base/level.h"
#include "command/rdb/string.h"
#include "gateway/scripts/internal.h"

#define RDB_LIBRARY_OF_CANDIDATES 246u /* written by release candidates of Redis 7.0 */

/* ---- reading --------------------------------------------------------------------------------- */

static void install(struct gateway_scripts *g,
                    struct libraries *set,
                    int64_t version,
                    uint8_t format)
{
    if (version > g->libraries_version) {
        struct libraries old = g->libraries;
        g->libraries = *set;
        g->libraries_version = version;
        g->are_changes_announced = format == LIBRARIES_FORMAT_ANNOUNCED;
        *set = old;
    }
}

static bool decode(struct routine *routine, struct bytes stored, int64_t version)
{
    struct bytes rest = bytes_from(stored, 1);
    struct libraries set;
    struct library library;
    bool is_good =
        stored.data[0] == LIBRARIES_FORMAT || stored.data[0] == LIBRARIES_FORMAT_ANNOUNCED;
    libraries_init(&set);
    while (is_good && rest.size > 0) {
        is_good = library_take(&rest, &library) && libraries_add(&set, &library, &routine->out);
    }
    if (is_good) {
        install(scripts_of(routine), &set, version, stored.data[0]);
    }
    libraries_deinit(&set);
    return is_good || routine_fail(routine, "ERR the stored libraries make no sense");
}

/* The plain format keeps leaders from trusting any of the versions that follow each other now. */
static bool restate(struct routine *routine, int64_t version, struct buf *out)
{
    int64_t next = scripts_of(routine)->libraries_version + 1;
    libraries_encode(&scripts_of(routine)->libraries, out);
    out->data[0] = LIBRARIES_FORMAT;
    bool is_revoked = true;
    for (; is_revoked && version <= next; version++) {
        is_revoked = libraries_revoke(routine, version);
    }
    return is_revoked;
}

void libraries_series_init(struct gateway_scripts *g)
{
    libraries_init(&g->libraries);
    g->series = (struct series){LIBRARIES_KEY, &g->libraries_version, decode, restate, .floor = 0};
}

bool libraries_read(struct routine *routine)
{
    return routine_read_series(routine, &scripts_of(routine)->series);
}

/* ---- changing -------------------------------------------------------------------------------- */

enum policy {
    POLICY_LOAD,    /* as APPEND, with the error of FUNCTION LOAD */
    POLICY_APPEND,  /* No library of the same name may exist. */
    POLICY_REPLACE, /* Those of the same names go. */
    POLICY_FLUSH,   /* All others go. */
    POLICY_DELETE,  /* The one that args[2] names goes, and must exist. */
    POLICY_CHECK,   /* Nothing is stored. */
};

struct change {
    struct routine *routine;
    enum policy policy;
    struct libraries added;
    struct buf name; /* of the last added library */
};

static bool stays(const struct change *change, struct bytes name)
{
    if (change->policy == POLICY_DELETE) {
        return !bytes_equal(name, change->routine->args[2]);
    }
    return change->policy != POLICY_FLUSH &&
           (change->policy != POLICY_REPLACE || !libraries_have(&change->added, name));
}

/* Returns true if the client may have added this very library through another node (SLOTS-6). */
static bool is_repeated(const struct change *change, const struct library *old)
{
    return change->routine->may_repeat && libraries_have_same(&change->added, old);
}

/* Fills the set with what the change makes of the newest libraries. */
static bool build(const struct change *change, struct libraries *set)
{
    struct routine *routine = change->routine;
    const struct libraries *old = &scripts_of(routine)->libraries;
    struct bytes name = buf_bytes(&change->name);
    struct library library;
    bool is_good = true;
    if (change->policy == POLICY_DELETE && !routine->may_repeat &&
        !libraries_have(old, routine->args[2])) {
        return routine_fail(routine, "ERR Library not found");
    }
    for (struct bytes rest = buf_bytes(&old->bytes); is_good && library_take(&rest, &library);) {
        is_good = !stays(change, library.name) || is_repeated(change, &library) ||
                  libraries_add(set, &library, &routine->out);
    }
    if (is_good && change->policy == POLICY_LOAD && libraries_have(set, name)) {
        resp_write_errorf(&routine->out,
                          "ERR Library '%.*s' already exists",
                          (int)name.size,
                          (const char *)name.data);
        return false;
    }
    for (struct bytes rest = buf_bytes(&change->added.bytes);
         is_good && library_take(&rest, &library);) {
        is_good = libraries_add(set, &library, &routine->out);
    }
    return is_good;
}

/* Returns true if the set has become the next version. If another has, the routine has no reply. */
static bool store(struct routine *routine, struct libraries *set)
{
    struct gateway_scripts *g = scripts_of(routine);
    int64_t version = g->libraries_version + 1;
    bool announces = g->are_changes_announced || *g->routines->level >= LEVEL_PIPELINES;
    uint8_t format = announces ? LIBRARIES_FORMAT_ANNOUNCED : LIBRARIES_FORMAT;
    bool differs = !bytes_equal(buf_bytes(&set->bytes), buf_bytes(&g->libraries.bytes));
    if (g->are_changes_announced && differs && !libraries_revoke(routine, version)) {
        return false;
    }
    struct buf value = buf_empty(BUF_UNBOUNDED);
    libraries_encode(set, &value);
    value.data[0] = format;
    bool is_stored = routine_extend_series(routine, &g->series, version, buf_bytes(&value));
    buf_deinit(&value);
    if (is_stored) {
        install(g, set, version, format);
        routine_trim_series(routine, &g->series, version - 1);
    }
    return is_stored;
}

/* Some clients replace their library on each connection. New versions would starve backups. */
static bool replaces_nothing(const struct change *change)
{
    const struct libraries *old = &scripts_of(change->routine)->libraries;
    bool is_same = change->policy == POLICY_REPLACE && !change->routine->is_ahead;
    struct library library;
    for (struct bytes rest = buf_bytes(&change->added.bytes);
         is_same && library_take(&rest, &library);) {
        is_same = libraries_have_same(old, &library);
    }
    return is_same;
}

static bool apply(const struct change *change)
{
    struct routine *routine = change->routine;
    bool is_stored = false;
    while (!is_stored && routine->out.size == 0 && libraries_read(routine)) {
        struct libraries set;
        libraries_init(&set);
        is_stored = replaces_nothing(change) || (build(change, &set) && store(routine, &set));
        libraries_deinit(&set);
    }
    return is_stored;
}

/* Adds the libraries in the input to the change, or returns false after writing an error reply. */
typedef bool (*load_fn)(struct change *change, struct bytes input);

/* Loads the input, unless `load` is NULL, and stores the result. FUNCTION LOAD gets its reply. */
static bool carry_out(struct routine *routine, enum policy policy, load_fn load, struct bytes input)
{
    struct change change = {.routine = routine, .policy = policy, .name = buf_empty(BUF_UNBOUNDED)};
    libraries_init(&change.added);
    bool is_done =
        (load == NULL || load(&change, input)) && (policy == POLICY_CHECK || apply(&change));
    if (is_done && routine->command != NULL &&
        routine->command->preparation == PREPARE_FUNCTION_LOAD) {
        resp_write_bulk(&routine->out, buf_bytes(&change.name));
    }
    libraries_deinit(&change.added);
    buf_deinit(&change.name);
    return is_done;
}

bool libraries_flush(struct routine *routine)
{
    return libraries_read(routine) && (scripts_of(routine)->libraries.names.count == 0 ||
                                       carry_out(routine, POLICY_FLUSH, NULL, (struct bytes){0}));
}

void libraries_restate(struct routine *routine)
{
    (void)carry_out(routine, POLICY_APPEND, NULL, (struct bytes){0});
}

/* ---- loading --------------------------------------------------------------------------------- */

/* Runs a library to learn its functions, and adds it to the change. */
static bool load(struct change *change, struct bytes text)
{
    struct routine *routine = change->routine;
    struct scripts *scripts = scripts_of(routine)->scripts;
    char digest[SANDBOX_DIGEST_BYTES];
    struct sandbox_program program = {.digest = bytes_of(digest, sizeof digest), .text = text};
    struct registrations loading = {.name = &change->name};
    struct script script;
    enum sandbox_result result = SANDBOX_STOPPED;
    if (!scripts_text_fits(routine, text) || !view_spend(&routine->view, text.size) ||
        !routine_has_time(routine)) {
        return false;
    }
    sandbox_digest(text, digest);
    buf_init(&loading.functions, BUF_UNBOUNDED);
    if (script_begin(&script, scripts, &routine->view)) {
        script.function = bytes_of_text("(loading)");
        result = sandbox_check_library(scripts->sandbox,
                                       &script.host,
                                       &program,
                                       library_register,
                                       &loading,
                                       &routine->out);
    }
    (void)script_end(&script, result, &routine->out);
    struct library library = {buf_bytes(&change->name),
                              program.digest,
                              text,
                              buf_bytes(&loading.functions)};
    bool is_good = result == SANDBOX_DONE && libraries_add(&change->added, &library, &routine->out);
    buf_deinit(&loading.functions);
    return is_good;
}

static bool load_next(struct change *change, struct decoder *rest)
{
    struct routine *routine = change->routine;
    uint8_t type = decode_u8(rest);
    struct buf scratch = buf_empty(LIMIT_VALUE_BYTES);
    struct bytes text;
    if (type != RDB_LIBRARY) {
        return routine_fail(routine,
                            type == RDB_LIBRARY_OF_CANDIDATES
                                ? "ERR Pre-GA function format not supported"
                                : "ERR given type is not a function");
    }
    bool is_good = rdb_take_string(&routine->view, rest, &scratch, &text) == RDB_GOOD
                       ? load(change, text)
                       : routine_fail(routine, "ERR Failed loading library payload");
    buf_deinit(&scratch);
    return is_good;
}

static bool load_payload(struct change *change, struct bytes payload)
{
    struct routine *routine = change->routine;
    if (payload.size > LIMIT_LIBRARIES_BYTES) {
        resp_write_errorf(&routine->out,
                          "ERR a payload of libraries may have at most %u bytes",
                          LIMIT_LIBRARIES_BYTES);
        return false;
    }
    if (rdb_check_footer(&routine->view, payload, true) != RDB_GOOD) {
        return routine_fail(routine, "ERR DUMP payload version or checksum are wrong");
    }
    struct decoder d = decoder_of(bytes_of(payload.data, payload.size - RDB_FOOTER_BYTES));
    while (d.rest.size > 0) {
        if (!load_next(change, &d)) {
            return false;
        }
    }
    return true;
}

/* Only the texts are believed: with a false digest, leaders would run another program. */
static bool load_stored(struct change *change, struct bytes stored)
{
    struct decoder d = decoder_of(stored);
    struct library library;
    bool is_good = decode_u8(&d) == LIBRARIES_FORMAT && stored.size <= LIBRARIES_STORED_MAX;
    while (is_good && d.rest.size > 0) {
        is_good = library_take(&d.rest, &library);
        if (is_good && !load(change, library.text)) {
            return false;
        }
        routine_renew(change->routine);
    }
    return is_good ||
           routine_fail(change->routine, "ERR the libraries of the backup make no sense");
}

/* ---- the commands ---------------------------------------------------------------------------- */

static void refuse_arity(struct routine *routine)
{
    resp_write_errorf(
        &routine->out,
        "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try FUNCTION HELP.",
        (int)routine->args[1].size,
        (const char *)routine->args[1].data);
}

void function_load(struct routine *routine)
{
    for (size_t i = 2; i + 1 < routine->arg_count; i++) {
        if (!bytes_equal_nocase(routine->args[i], "replace")) {
            resp_write_errorf(&routine->out,
                              "ERR Unknown option given: %.*s",
                              (int)routine->args[i].size,
                              (const char *)routine->args[i].data);
            return;
        }
    }
    enum policy policy = routine->arg_count > 3 ? POLICY_REPLACE : POLICY_LOAD;
    (void)carry_out(routine, policy, load, routine_last_arg(routine));
}

void function_restore(struct routine *routine)
{
    static const char *const policies[] = {
        [POLICY_APPEND] = "append",
        [POLICY_REPLACE] = "replace",
        [POLICY_FLUSH] = "flush",
    };
    struct bytes word = routine->arg_count > 3 ? routine->args[3] : bytes_of_text("append");
    if (routine->arg_count > 4) {
        refuse_arity(routine);
        return;
    }
    for (enum policy p = POLICY_APPEND; p <= POLICY_FLUSH; p++) {
        if (bytes_equal_nocase(word, policies[p])) {
            routine_confirm(routine, carry_out(routine, p, load_payload, routine->args[2]));
            return;
        }
    }
    resp_write_error(
        &routine->out,
        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
}

void libraries_restore(struct routine *routine)
{
    routine_confirm(routine,
                    carry_out(routine, POLICY_FLUSH, load_stored, routine_last_arg(routine)));
}

bool libraries_check(struct routine *routine, struct bytes stored)
{
    return stored.size == 0 || carry_out(routine, POLICY_CHECK, load_stored, stored);
}

bool libraries_replace(struct routine *routine, struct bytes stored)
{
    return stored.size == 0 ? libraries_flush(routine)
                            : carry_out(routine, POLICY_FLUSH, load_stored, stored);
}

void function_delete(struct routine *routine)
{
    routine_confirm(routine, carry_out(routine, POLICY_DELETE, NULL, (struct bytes){0}));
}

void function_flush(struct routine *routine)
{
    if (routine->arg_count > 3) {
        refuse_arity(routine);
    } else if (!scripts_has_flush_mode(routine)) {
        resp_write_error(&routine->out, "ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
    } else {
        routine_confirm(routine, carry_out(routine, POLICY_FLUSH, NULL, (struct bytes){0}));
    }
}
