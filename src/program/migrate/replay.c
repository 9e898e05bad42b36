/*
 * A master sends the effects of its commands and scripts, mostly as ordinary writes. MULTI and EXEC
 * are dropped, so a block may be of any size. It stays whole all the same, because the cluster
 * opens only at an offset that the master has reported, and that is never inside a block
 * (IMPORT-5). For the case that the master is lost, a block is begun only when all of it has
 * arrived, and is split only if it does not fit into one batch (IMPORT-8).
 */
#include "program/migrate/replay.h"

#include <inttypes.h>

#include "base/protocol/resp_reply.h"
#include "command/command.h"
#include "program/migrate/erase.h"
#include "program/migrate/survey.h"
#include "program/migrate/uncertain.h"

/* A command that may copy whole objects counts as this much, so that a batch ends in time. */
#define COPY_WEIGHT (BATCH_WEIGHT / 128)
#define XNACK_IDS_AT 6u
#define SEARCH_PREFIX_BYTES 3u

enum action {
    ACTION_WRITE,
    ACTION_IGNORE,
    ACTION_SELECT,
    ACTION_NOTE_INDEX,
    ACTION_MULTI,
    ACTION_EXEC,
    ACTION_TRIM,
    ACTION_RELEASE,
    /* A command from here on is not part of a batch with others. */
    ACTION_FLUSH,
    ACTION_FLUSH_ALL,
    ACTION_FUNCTION,
    ACTION_RESYNC,
    ACTION_MOVE,
    ACTION_OBSTACLE,
};

/* A master sends commands that our table lacks, so these go by name. All others are writes. */
static const struct {
    const char *name;
    enum action action;
} actions[] = {
    {"select", ACTION_SELECT},
    {"multi", ACTION_MULTI},
    {"exec", ACTION_EXEC},
    {"ping", ACTION_IGNORE},
    {"replconf", ACTION_IGNORE},
    {"publish", ACTION_IGNORE}, /* The subscribers are still at the source. */
    {"spublish", ACTION_IGNORE},
    {"script", ACTION_IGNORE},
    {"pfcount", ACTION_IGNORE}, /* It has only cached the count. */
    {"pfdebug", ACTION_IGNORE},
    /* These two are about XADD IDMP, whose records RESTORE drops too. */
    {"xcfgset", ACTION_IGNORE},
    {"xidmprecord", ACTION_IGNORE},
    {"xadd", ACTION_TRIM},
    {"xtrim", ACTION_TRIM},
    {"xnack", ACTION_RELEASE},
    {"flushdb", ACTION_FLUSH},
    {"flushall", ACTION_FLUSH_ALL},
    {"function", ACTION_FUNCTION},
    {"swapdb", ACTION_RESYNC},
    {"sflush", ACTION_RESYNC},
    {"restore-asking", ACTION_MOVE},
    {"trimslots", ACTION_MOVE},
    {"cluster", ACTION_MOVE},
};

struct replay {
    struct target *target;
    struct master master;
    struct import_position at; /* behind the commands that are in the batch */
    size_t before_block;       /* commands in the batch before the last MULTI */
    /* The rest describes the command that was read last. */
    struct buf array;
    const struct bytes *args;
    size_t count;
    size_t size;                   /* in the stream */
    const struct command *command; /* NULL unless it is one of our writes */
    const char *obstacle;
    enum action action;
};

/* ---- reading --------------------------------------------------------------------------------- */

static enum status parse(struct replay *r, struct bytes stream)
{
    struct bytes rest = stream;
    struct resp_value v = {0};
    uint64_t bytes = 0;
    enum status s = resp_value_read(&rest, &v);
    if (s == STATUS_OK && (v.type != RESP_TYPE_ARRAY || v.count < 1)) {
        return STATUS_MALFORMED;
    }
    buf_clear(&r->array, SIZE_MAX);
    r->obstacle = NULL;
    for (int64_t left = v.count; left > 0 && s == STATUS_OK; left--) {
        s = resp_value_read(&rest, &v);
        if (s == STATUS_OK && (v.type != RESP_TYPE_BULK || resp_value_is_null(&v))) {
            return STATUS_MALFORMED;
        }
        bytes += v.text.size;
        if (buf_room(&r->array) == 0 || v.text.size > LIMIT_VALUE_BYTES ||
            bytes > BATCH_COMMAND_BYTES_MAX) {
            r->obstacle = "it is larger than a command may be";
        }
        buf_append(&r->array, &v.text, buf_room(&r->array) > 0 ? sizeof v.text : 0);
    }
    r->args = (const void *)r->array.data;
    r->count = r->array.size / sizeof *r->args;
    r->size = stream.size - rest.size;
    return s;
}

static bool check_key(void *context, uint8_t database, struct bytes key, bool is_written)
{
    struct replay *r = context;
    (void)database;
    (void)is_written;
    if (target_is_own_key(key)) {
        r->obstacle = "the import needs this key itself";
    }
    return master_owns(r->master, key);
}

/* Only writes of keys pass, so a source cannot use the rights of the import for anything else. */
static enum action judge_write(struct replay *r, enum action action)
{
    const struct command *c = command_find(r->args, r->count);
    if (r->at.database >= LIMIT_DATABASES) {
        r->obstacle = "the databases end at 15";
    } else if (action == ACTION_RELEASE && r->count > XNACK_IDS_AT) {
        if (!master_owns(r->master, r->args[1])) {
            action = ACTION_MOVE;
        }
    } else if (c != NULL && (c->flags & COMMAND_SCRIPT) != 0) {
        r->obstacle = "it is a script instead of its effects; set lua-replicate-commands to yes";
    } else if (c == NULL || (c->flags & COMMAND_WRITE) == 0 || !command_is_of_body(c) ||
               !command_arity_fits(c, r->count)) {
        r->obstacle = "Dougong has no such command";
    } else {
        r->command = c;
        if (!command_each_key(c, r->args, r->count, (uint8_t)r->at.database, check_key, r)) {
            return ACTION_MOVE;
        }
    }
    return r->obstacle != NULL ? ACTION_OBSTACLE : action;
}

static enum action action_of(struct bytes name)
{
    for (size_t i = 0; i < COUNT_OF(actions); i++) {
        if (bytes_equal_nocase(name, actions[i].name)) {
            return actions[i].action;
        }
    }
    return ACTION_WRITE;
}

static bool is_one_of(struct bytes word, const char *const *names)
{
    while (*names != NULL && !bytes_equal_nocase(word, *names)) {
        names++;
    }
    return *names != NULL;
}

/*
 * The commands of search begin with FT. or _FT., and all but a few change only definitions. A newer
 * RediSearch sends DEL for the documents of a dropped index, and then a drop that keeps them. An
 * older one leaves it to its replicas to find those keys, which we cannot do without the index.
 */
static enum action action_of_search(const struct replay *r)
{
    static const char *const writes[] = {"add", "safeadd", "del", "sugadd", "sugdel", NULL};
    static const char *const deleting_drops[] = {"drop", "_dropifx", NULL};
    static const char *const keeping_drops[] = {"dropindex", "_dropindexifx", NULL};
    static const char *const keeping_options[] = {"keepdocs", "_forcekeepdocs", NULL};
    struct bytes name = r->args[0];
    struct bytes option = r->count > 2 ? r->args[2] : (struct bytes){0};
    name = bytes_from(name, bytes_has_prefix(name, bytes_of_text("_")) ? 1 : 0);
    if (name.size <= SEARCH_PREFIX_BYTES ||
        !bytes_equal_nocase(bytes_of(name.data, SEARCH_PREFIX_BYTES), "ft.")) {
        return ACTION_WRITE;
    }
    name = bytes_from(name, SEARCH_PREFIX_BYTES);
    if ((is_one_of(name, deleting_drops) && !is_one_of(option, keeping_options)) ||
        (is_one_of(name, keeping_drops) && bytes_equal_nocase(option, "dd"))) {
        return ACTION_RESYNC;
    }
    return is_one_of(name, writes) ? ACTION_WRITE : ACTION_NOTE_INDEX;
}

static bool is_write(enum action action)
{
    return action == ACTION_WRITE || action == ACTION_TRIM || action == ACTION_RELEASE;
}

static bool read_command(struct replay *r, struct bytes stream)
{
    enum status s = parse(r, stream);
    if (s != STATUS_OK) {
        return s != STATUS_INCOMPLETE &&
               target_fail(r->target,
                           "%s: its stream cannot be read at offset %" PRIu64,
                           master_address(r->master),
                           r->at.offset);
    }
    r->command = NULL;
    r->action = action_of(r->args[0]);
    if (r->action == ACTION_WRITE) {
        r->action = action_of_search(r);
    }
    if (is_write(r->action)) {
        r->action = judge_write(r, r->action);
    } else if (r->action == ACTION_NOTE_INDEX) {
        target_note(r->target, "%s: " IMPORT_INDEXES_NOTE, master_address(r->master));
        r->action = ACTION_IGNORE;
    }
    return true;
}

static bool is_block_whole(struct bytes stream)
{
    struct resp_value name = {0};
    for (struct bytes command; action_of(name.text) != ACTION_EXEC;) {
        if (!resp_reply_take(&stream, &command) || resp_value_read(&command, &name) != STATUS_OK ||
            resp_value_read(&command, &name) != STATUS_OK) {
            return false;
        }
    }
    return true;
}

/* ---- commands of a batch --------------------------------------------------------------------- */

/*
 * A master turns `~` into `=` but leaves LIMIT, which only a replica then accepts. The options of
 * XADD end at the id, which is the first word that begins with a digit and is no option's value.
 */
static void add_trimming(const struct replay *r, struct batch *b)
{
    size_t i = 2;
    batch_begin(b, r->at.database, r->command->name);
    batch_add(b, r->args[1]);
    while (i + 1 < r->count && r->args[i].size > 0 && r->args[i].data[0] > '9') {
        struct bytes word = r->args[i];
        if (bytes_equal_nocase(word, "limit") || bytes_equal_nocase(word, "idmpauto")) {
            i += 2;
        } else if (bytes_equal_nocase(word, "idmp") && i + 2 < r->count) {
            i += 3;
        } else {
            bool has_value =
                bytes_equal_nocase(word, "maxlen") || bytes_equal_nocase(word, "minid");
            bool has_sign = has_value && i + 2 < r->count && bytes_equal_text(r->args[i + 1], "=");
            size_t count = 1u + (has_value ? 1u : 0u) + (has_sign ? 1u : 0u);
            batch_add_all(b, r->args + i, count);
            i += count;
        }
    }
    batch_add_all(b, r->args + i, r->count - i);
}

/* As in RESTORE, what XNACK releases goes to a consumer with the empty name. Its options fit
 * XCLAIM. */
static void add_release(const struct replay *r, struct batch *b)
{
    size_t at = XNACK_IDS_AT - 2;
    int64_t ids = 0;
    while (at + 2 < r->count && !bytes_equal_nocase(r->args[at], "ids")) {
        at++;
    }
    if (!bytes_to_i64(r->args[at + 1], &ids) || (uint64_t)ids > r->count - at - 2) {
        ids = 0;
    }
    size_t end = at + 2 + (size_t)ids;
    batch_begin(b, r->at.database, "XCLAIM");
    batch_add_all(b,
                  (struct bytes[]){r->args[1], r->args[2], bytes_of_text(""), bytes_of_text("0")},
                  4);
    batch_add_all(b, r->args + at + 2, (size_t)ids);
    batch_add_words(b, "TIME 0 JUSTID");
    if (bytes_equal_nocase(r->args[3], "fatal")) {
        batch_add_words(b, "RETRYCOUNT %" PRId64, INT64_MAX);
    }
    batch_add_all(b, r->args + XNACK_IDS_AT - 2, at + 2 - XNACK_IDS_AT);
    batch_add_all(b, r->args + end, r->count - end);
}

static bool note_uncertain(struct replay *r)
{
    struct streamed_write w = {.command = r->command,
                               .args = r->args,
                               .count = r->count,
                               .offset = r->at.offset,
                               .end = r->at.offset + r->size,
                               .master = r->master.number,
                               .database = (uint8_t)r->at.database};
    if (r->action == ACTION_RELEASE) {
        w.command = command_by_id(COMMAND_ID_XCLAIM);
    }
    return w.command != NULL && uncertain_note_write(r->target, &w);
}

static void add_command(struct replay *r, struct batch *b)
{
    int64_t database = -1;
    (void)note_uncertain(r);
    if (r->action == ACTION_MULTI || r->action == ACTION_EXEC) {
        r->at.is_in_block = r->action == ACTION_MULTI;
    } else if (r->action == ACTION_SELECT) {
        (void)bytes_to_i64(r->args[r->count - 1], &database);
        r->at.database = (uint64_t)database;
    } else if (r->action == ACTION_TRIM) {
        add_trimming(r, b);
    } else if (r->action == ACTION_RELEASE) {
        add_release(r, b);
    } else if (r->action == ACTION_WRITE && r->command->section != SECTION_TIMESERIES) {
        batch_begin(b, r->at.database, "");
        batch_add_all(b, r->args, r->count);
        b->weight += (r->command->flags & COMMAND_COPIES) != 0 ? COPY_WEIGHT : 0;
    } else {
        b->weight += r->size;
    }
    r->at.offset += r->size;
}

/* Returns the number of commands that it has taken. */
static size_t gather_commands(struct replay *r, struct bytes stream, size_t most)
{
    struct batch *b = &r->target->batch;
    size_t count = 0;
    r->before_block = 0;
    for (; count < most && b->weight < r->target->commit_weight && read_command(r, stream) &&
           r->action < ACTION_FLUSH;
         count++) {
        if (r->action == ACTION_MULTI) {
            r->before_block = count;
        }
        add_command(r, b);
        stream = bytes_from(stream, r->size);
    }
    return count;
}

/* The same, but a block that the batch would split is left to the next one. */
static size_t gather(struct replay *r, struct bytes stream, size_t most)
{
    const struct import_position start = r->at;
    size_t count = gather_commands(r, stream, most);
    if (!r->at.is_in_block || r->before_block == 0) {
        return count;
    }
    batch_clear(&r->target->batch);
    r->at = start;
    return gather_commands(r, stream, r->before_block);
}

/* ---- commands that stand alone --------------------------------------------------------------- */

static bool skip_key(void *context, uint8_t database, struct bytes key, bool is_written)
{
    struct replay *r = context;
    if (is_written) {
        target_note(r->target,
                    "%s: leaving out %s of database %u",
                    master_address(r->master),
                    target_quote(key).text,
                    database);
        target_skip_key(r->target, database, key);
    }
    return true;
}

static bool skip(struct replay *r)
{
    struct target *t = r->target;
    target_note(t,
                "%s: cannot apply %s to %s of database %" PRIu64 ": %s",
                master_address(r->master),
                target_quote(r->args[0]).text,
                target_quote(r->args[r->count > 1 ? 1 : 0]).text,
                r->at.database,
                r->obstacle);
    if (!t->options->skips) {
        return target_fail(t, "the command above cannot be applied; --skip leaves out its keys");
    }
    t->checkpoint.has_skipped = true;
    return r->command == NULL ||
           command_each_key(r->command, r->args, r->count, (uint8_t)r->at.database, skip_key, r);
}

static bool commit_position(struct replay *r)
{
    r->at.offset += r->size;
    r->target->checkpoint.positions[r->master.number] = r->at;
    return target_commit(r->target);
}

/* A master of a Cluster flushes only its own keys. */
static bool flush(struct replay *r)
{
    bool is_all = r->action == ACTION_FLUSH_ALL;
    uint64_t first = is_all ? 0 : r->at.database;
    uint64_t end = is_all ? LIMIT_DATABASES : first + 1;
    if (first < LIMIT_DATABASES && r->master.all->count > 1) {
        (void)erase_master(r->target, r->master, first, end);
    } else if (first < LIMIT_DATABASES) {
        batch_begin(&r->target->batch, first, is_all ? "FLUSHALL" : "FLUSHDB");
    }
    return commit_position(r) && uncertain_remove_all(r->target, r->master.number, first, end);
}

enum library_change {
    LIBRARY_LOAD,
    LIBRARY_RESTORE,
    LIBRARY_DELETE,
    LIBRARY_FLUSH,
    LIBRARY_NO_CHANGE,
};

static enum library_change library_change_of(struct bytes subcommand)
{
    static const char *const names[LIBRARY_NO_CHANGE] = {"load", "restore", "delete", "flush"};
    enum library_change change = LIBRARY_LOAD;
    while (change < LIBRARY_NO_CHANGE && !bytes_equal_nocase(subcommand, names[change])) {
        change++;
    }
    return change;
}

static void name_libraries(struct replay *r, enum library_change change, struct bytes argument)
{
    const char *origin = master_address(r->master);
    struct survey survey;
    survey_init(&survey, r->target);
    if (change == LIBRARY_LOAD) {
        survey_add_library(&survey, origin, argument);
    } else if (change == LIBRARY_RESTORE) {
        survey_add_libraries(&survey, origin, argument);
    }
    target_note(r->target, "%s: a change of its libraries cannot be stored", origin);
    survey_deinit(&survey);
}

/*
 * FUNCTION cannot be part of a transaction, so it is sent in a form that may be repeated. A failure
 * does not end the import, because the switch fetches all libraries from a source that lives.
 */
static bool change_libraries(struct replay *r)
{
    struct target *t = r->target;
    struct bytes last = r->args[r->count - 1];
    struct bytes args[] = {r->args[0],
                           r->args[r->count > 1 ? 1 : 0],
                           last,
                           bytes_of_text("REPLACE")};
    size_t count = COUNT_OF(args);
    enum library_change change = library_change_of(args[1]);
    if (change == LIBRARY_LOAD) {
        args[2] = args[3];
        args[3] = last;
    } else if (change == LIBRARY_RESTORE && r->count > 2) {
        args[2] = r->args[2];
        if (bytes_equal_nocase(last, "flush")) {
            args[3] = last;
        }
    } else if (change == LIBRARY_DELETE) {
        count = 3;
    } else if (change == LIBRARY_FLUSH) {
        count = 2;
    } else {
        return commit_position(r);
    }
    /* The commit shows that the import still belongs to this run. */
    if (r->size <= 2 * LIMIT_LIBRARIES_BYTES && target_commit(t) &&
        target_try_call(t, args, count)) {
        return commit_position(r);
    }
    if (target_is_good(t) && change != LIBRARY_DELETE) {
        name_libraries(r, change, change == LIBRARY_LOAD ? last : args[2]);
    }
    return commit_position(r);
}

bool replay_refuse_moves(struct target *t)
{
    t->checkpoint.layout = 0;
    return (!t->is_owner || target_commit(t)) &&
           target_fail(t,
                       "slots are moving between the masters, whose streams have no common order; "
                       "let that end first");
}

static bool apply_alone(struct replay *r)
{
    if (r->action == ACTION_MOVE) {
        return replay_refuse_moves(r->target);
    }
    if (r->action == ACTION_RESYNC) {
        target_note(r->target,
                    "%s: %s takes a new full sync",
                    master_address(r->master),
                    target_quote(r->args[0]).text);
        r->target->checkpoint.positions[r->master.number].needs_dump = true;
        return target_commit(r->target);
    }
    if (r->action == ACTION_FUNCTION) {
        return change_libraries(r);
    }
    bool is_flush = r->action == ACTION_FLUSH || r->action == ACTION_FLUSH_ALL;
    return is_flush ? flush(r) : skip(r) && commit_position(r);
}

/* A batch that fails is halved, until it is within all limits or shows the command at fault. */
static bool apply(struct replay *r, struct bytes stream)
{
    struct target *t = r->target;
    struct import_position *position = &t->checkpoint.positions[r->master.number];
    const struct import_position start = *position;
    r->at = start;
    if (!read_command(r, stream) || (r->action == ACTION_MULTI && !is_block_whole(stream))) {
        return false;
    }
    for (size_t most = SIZE_MAX, count; (count = gather(r, stream, most)) > 0; most = count / 2) {
        *position = r->at;
        if (target_try_commit(t)) {
            return true;
        }
        *position = r->at = start;
    }
    if (!target_is_good(t) || !read_command(r, stream)) {
        return false;
    }
    if (r->action < ACTION_FLUSH) {
        /* If the checkpoint alone cannot be stored either, the command is not to blame. */
        struct error why = t->link->error;
        if (!target_commit(t) || !is_write(r->action)) {
            return target_is_good(t);
        }
        /* It may have failed on a value that the master never had. Its result will be fetched. */
        if (note_uncertain(r)) {
            return commit_position(r);
        }
        t->link->error = why;
        r->action = ACTION_OBSTACLE;
        r->obstacle = t->link->error.text;
    }
    return apply_alone(r);
}

bool replay_some(struct target *t, struct master m, struct bytes stream)
{
    struct replay r = {.target = t, .master = m};
    buf_init(&r.array, LIMIT_ARGUMENTS * sizeof(struct bytes));
    bool has_advanced = apply(&r, stream);
    buf_deinit(&r.array);
    return has_advanced;
}
