/* Commands with a list of FIELDS, most of which read or change when those fields expire. */
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/argument.h"
#include "command/events.h"
#include "command/keys/expiry.h"
#include "command/types/collection.h"

#define FIELDS_COMMAND COLLECTION_COMMAND(SECTION_HASH, OBJECT_TYPE_HASH, LEVEL_FIELD_EXPIRY)
#define FIELDS_COMPLEXITY "O(N) where N is the number of specified fields"

static enum command_result hexpire_run(struct command_call *call);
static enum command_result httl_run(struct command_call *call);
static enum command_result hpersist_run(struct command_call *call);
static enum command_result hgetdel_run(struct command_call *call);
static enum command_result hgetex_run(struct command_call *call);
static enum command_result hsetex_run(struct command_call *call);
static bool only_deletes(struct command_call *call);

#define EXPIRE_COMMAND                                                                             \
    .handler = hexpire_run, FIELDS_COMMAND, .arity = -6,                                           \
    .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,                                         \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"}, .frees_with = only_deletes, \
    .since = "7.4.0", .complexity = FIELDS_COMPLEXITY

#define TTL_COMMAND                                                                                \
    .handler = httl_run, FIELDS_COMMAND, .arity = -5,                                              \
    .syntax = "key <FIELDS numfields:int field ...>", .flags = COMMAND_READ | COMMAND_FAST,        \
    .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"}, .since = "7.4.0",           \
    .complexity = FIELDS_COMPLEXITY

const struct command command_table_hash_expiry[] = {
    {
        .name = "hexpire",
        EXPIRE_COMMAND,
        .form = EXPIRY_EX,
        .id = COMMAND_ID_HEXPIRE,
        .syntax = "key seconds:int [NX | XX | GT | LT] <FIELDS numfields:int field ...>",
        .summary = "Set expiry for hash field using relative time to expire (seconds)",
    },
    {
        .name = "hpexpire",
        EXPIRE_COMMAND,
        .form = EXPIRY_PX,
        .id = COMMAND_ID_HPEXPIRE,
        .syntax = "key milliseconds:int [NX | XX | GT | LT] <FIELDS numfields:int field ...>",
        .summary = "Set expiry for hash field using relative time to expire (milliseconds)",
    },
    {
        .name = "hexpireat",
        EXPIRE_COMMAND,
        .form = EXPIRY_EXAT,
        .id = COMMAND_ID_HEXPIREAT,
        .syntax = "key unix-time-seconds:time [NX | XX | GT | LT] "
                  "<FIELDS numfields:int field ...>",
        .summary = "Set expiry for hash field using an absolute Unix timestamp (seconds)",
    },
    {
        .name = "hpexpireat",
        EXPIRE_COMMAND,
        .form = EXPIRY_PXAT,
        .id = COMMAND_ID_HPEXPIREAT,
        .syntax = "key unix-time-milliseconds:time [NX | XX | GT | LT] "
                  "<FIELDS numfields:int field ...>",
        .summary = "Set expiry for hash field using an absolute Unix timestamp (milliseconds)",
    },
    {
        .name = "httl",
        TTL_COMMAND,
        .form = EXPIRY_EX,
        .id = COMMAND_ID_HTTL,
        .summary = "Returns the TTL in seconds of a hash field.",
    },
    {
        .name = "hpttl",
        TTL_COMMAND,
        .form = EXPIRY_PX,
        .id = COMMAND_ID_HPTTL,
        .summary = "Returns the TTL in milliseconds of a hash field.",
    },
    {
        .name = "hexpiretime",
        TTL_COMMAND,
        .form = EXPIRY_EXAT,
        .id = COMMAND_ID_HEXPIRETIME,
        .summary = "Returns the expiration time of a hash field as a Unix timestamp, in seconds.",
    },
    {
        .name = "hpexpiretime",
        TTL_COMMAND,
        .form = EXPIRY_PXAT,
        .id = COMMAND_ID_HPEXPIRETIME,
        .summary = "Returns the expiration time of a hash field as a Unix timestamp, in msec.",
    },
    {
        .name = "hpersist",
        .handler = hpersist_run,
        .id = COMMAND_ID_HPERSIST,
        FIELDS_COMMAND,
        .arity = -5,
        .syntax = "key <FIELDS numfields:int field ...>",
        .flags = COMMAND_WRITE | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"},
        .since = "7.4.0",
        .complexity = FIELDS_COMPLEXITY,
        .summary = "Removes the expiration time for each specified field",
    },
    {
        .name = "hgetdel",
        .handler = hgetdel_run,
        .id = COMMAND_ID_HGETDEL,
        FIELDS_COMMAND,
        .arity = -5,
        .syntax = "key <FIELDS numfields:int field ...>",
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW access delete"},
        .since = "8.0.0",
        .complexity = FIELDS_COMPLEXITY,
        .summary = "Returns the value of a field and deletes it from the hash.",
    },
    {
        .name = "hgetex",
        .handler = hgetex_run,
        .id = COMMAND_ID_HGETEX,
        FIELDS_COMMAND,
        .arity = -5,
        .syntax = "key [EX seconds:int | PX milliseconds:int | EXAT unix-time-seconds:time "
                  "| PXAT unix-time-milliseconds:time | PERSIST] "
                  "<FIELDS numfields:int field ...>",
        .flags = COMMAND_WRITE | COMMAND_FAST,
        .keys = {.first = 1,
                 .last = 1,
                 .step = 1,
                 .access = "RW access update",
                 .note = "RW and UPDATE because it changes the TTL"},
        .since = "8.0.0",
        .complexity = FIELDS_COMPLEXITY,
        .summary = "Get the value of one or more fields of a given hash key, and optionally set "
                   "their expiration.",
    },
    {
        .name = "hsetex",
        .handler = hsetex_run,
        .id = COMMAND_ID_HSETEX,
        FIELDS_COMMAND,
        .arity = -6,
        .syntax = "key [NX | XX] [FNX | FXX] [EX seconds:int | PX milliseconds:int "
                  "| EXAT unix-time-seconds:time | PXAT unix-time-milliseconds:time | KEEPTTL] "
                  "<FIELDS numfields:int <field value> ...>",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"},
        .since = "8.0.0",
        .complexity = "O(N) where N is the number of fields being set.",
        .summary = "Set the value of one or more fields of a given hash key, and optionally set "
                   "their expiration.",
    },
    {.name = NULL},
};

/* A reply has one of these for each field, unless it has a time or a value. */
enum field_reply {
    FIELD_ABSENT = -2,
    FIELD_PERSISTENT = -1,
    FIELD_UNCHANGED = 0,
    FIELD_CHANGED = 1,
    FIELD_DELETED = 2,
};

/* This is what the options ask for. Without any, HSETEX removes expiries and HGETEX keeps them. */
enum change {
    CHANGE_UNSAID,
    CHANGE_KEEP,
    CHANGE_PERSIST,
    CHANGE_EXPIRE,
};

/* HSETEX may require this of its key, as in Valkey, and of all its fields. */
enum presence {
    PRESENCE_ANY,
    PRESENCE_ABSENT,
    PRESENCE_PRESENT,
};

struct request {
    const struct bytes *fields; /* NULL until FIELDS is parsed */
    size_t count;
    size_t step; /* 2 if a value follows each field */
    int64_t expires_ms;
    enum change change;
    enum presence of_key;
    enum presence of_fields;
    struct expiry_condition condition;
};

/* ---- arguments ------------------------------------------------------------------------------- */

/* All these parsers write the error reply if they return false. Redis' texts differ by command. */
static bool parse_plain(struct command_call *call, struct request *r)
{
    uint64_t count = 0;
    if (!bytes_equal_nocase(call->args[2], "fields")) {
        return argument_refuse(
            call,
            "ERR Mandatory argument FIELDS is missing or not at the right position");
    }
    if (!collection_read_count(call->args[3], 1, &count)) {
        return argument_refuse(call, "ERR Number of fields must be a positive integer");
    }
    r->fields = call->args + 4;
    r->count = call->arg_count - 4;
    return count == r->count ||
           argument_refuse(call,
                           "ERR The `numfields` parameter must match the number of arguments");
}

/* Takes the list behind the FIELDS at *inout_at, which is left at its last argument. */
static bool take_fields(struct command_call *call, size_t *inout_at, struct request *r)
{
    bool is_hexpire = call->command->handler == hexpire_run;
    size_t left = call->arg_count - *inout_at - 1;
    uint64_t count = 0;
    if (r->fields != NULL) {
        return argument_refuse(call, "ERR FIELDS keyword specified multiple times");
    }
    if (is_hexpire && left < 2) {
        return argument_refuse(call,
                               "ERR FIELDS requires at least numfields and one field argument");
    }
    if (left == 0) {
        (void)command_refuse_arity(call->command, call->reply);
        return false;
    }
    if (!collection_read_count(call->args[*inout_at + 1], 1, &count) || count > INT32_MAX) {
        return argument_refuse(call,
                               is_hexpire ? "ERR Parameter `numFields` should be greater than 0"
                                          : "ERR invalid number of fields");
    }
    if (count * r->step >= left) {
        return argument_refuse(call, "ERR wrong number of arguments");
    }
    r->fields = call->args + *inout_at + 2;
    r->count = count;
    *inout_at += 1 + count * r->step;
    return true;
}

static bool refuse_word(struct command_call *call, struct bytes word)
{
    (void)command_failf(call, "ERR unknown argument: %s", argument_shown(word).text);
    return false;
}

static bool has_fields(struct command_call *call, const struct request *r)
{
    return r->fields != NULL || argument_refuse(call, "ERR missing FIELDS argument");
}

static bool parse_hexpire(struct command_call *call, struct request *r)
{
    const struct expiry_condition *c = &r->condition;
    bool is_good = expiry_parse_field(call, call->args[2], call->command->form, &r->expires_ms);
    for (size_t i = 3; is_good && i < call->arg_count; i++) {
        struct bytes word = call->args[i];
        is_good = bytes_equal_nocase(word, "fields")
                      ? take_fields(call, &i, r)
                      : expiry_take_condition(word, &r->condition) || refuse_word(call, word);
    }
    return is_good && has_fields(call, r) &&
           (c->is_nx + c->is_xx + c->is_gt + c->is_lt <= 1 ||
            argument_refuse(call, "ERR Multiple condition flags specified"));
}

static bool take_change(struct command_call *call, enum change change, struct request *r)
{
    if (r->change != CHANGE_UNSAID) {
        (void)command_failf(call,
                            "ERR Only one of EX, PX, EXAT, PXAT or %s arguments can be specified",
                            call->command->id == COMMAND_ID_HSETEX ? "KEEPTTL" : "PERSIST");
        return false;
    }
    r->change = change;
    return true;
}

static bool take_presence(struct command_call *call, struct bytes word, struct request *r)
{
    bool is_nx = bytes_equal_nocase(word, "nx");
    bool is_fnx = bytes_equal_nocase(word, "fnx");
    bool is_of_key = is_nx || bytes_equal_nocase(word, "xx");
    enum presence *presence = is_of_key ? &r->of_key : &r->of_fields;
    if (!is_of_key && !is_fnx && !bytes_equal_nocase(word, "fxx")) {
        return refuse_word(call, word);
    }
    if (*presence != PRESENCE_ANY) {
        return argument_refuse(call,
                               is_of_key ? ERROR_SYNTAX
                                         : "ERR Only one of FXX or FNX arguments can be specified");
    }
    *presence = is_nx || is_fnx ? PRESENCE_ABSENT : PRESENCE_PRESENT;
    return true;
}

/* Parses HGETEX or HSETEX. */
static bool parse_options(struct command_call *call, struct request *r)
{
    bool sets = call->command->id == COMMAND_ID_HSETEX;
    bool is_good = true;
    for (size_t i = 2; is_good && i < call->arg_count; i++) {
        struct bytes word = call->args[i];
        enum expiry_form form;
        if (bytes_equal_nocase(word, "fields")) {
            is_good = take_fields(call, &i, r);
        } else if (expiry_option(word, &form)) {
            i++;
            is_good = take_change(call, CHANGE_EXPIRE, r) &&
                      (i < call->arg_count || argument_refuse(call, "ERR missing expire time")) &&
                      expiry_parse_field(call, call->args[i], form, &r->expires_ms);
        } else if (bytes_equal_nocase(word, sets ? "keepttl" : "persist")) {
            is_good = take_change(call, sets ? CHANGE_KEEP : CHANGE_PERSIST, r);
        } else {
            is_good = sets ? take_presence(call, word, r) : refuse_word(call, word);
        }
    }
    return is_good && has_fields(call, r);
}

static bool only_deletes(struct command_call *call)
{
    int64_t expires_ms = 0;
    return expiry_parse_field(call, call->args[2], call->command->form, &expires_ms) &&
           (uint64_t)expires_ms <= call->now_ms;
}

/* ---- one field ------------------------------------------------------------------------------- */

/* Returns the i-th field, and announces those that follow. */
static struct bytes field_at(struct collection *c, const struct request *r, size_t i)
{
    hash_expect(&c->tree, r->fields + i * r->step, (r->count - i) * r->step, r->step);
    (void)pages_spend(&c->tree.pages, WORK_ITEM);
    return r->fields[i * r->step];
}

/* The horizon is ahead of this command's time if a faster clock has set it. */
static bool is_past(const struct collection *c, const struct request *r)
{
    uint64_t ms = (uint64_t)r->expires_ms;
    return r->change == CHANGE_EXPIRE &&
           (ms <= command_expired_ms(c->call) || ms <= c->tree.expiries.horizon_ms);
}

/* A hash from a backup or a group whose time had run ahead would lose new fields at once (CLOCK-6).
 */
static void drop_horizon_if_ahead(struct collection *c, const struct request *r)
{
    const struct execution *e = c->call->view->execution;
    if (is_past(c, r) && (uint64_t)r->expires_ms > c->call->now_ms && e != NULL && e->has_rewinds &&
        c->tree.expiries.horizon_ms > c->call->now_ms + SECOND_MS) {
        hash_drop_horizon(&c->tree);
    }
}

static enum event event_of(const struct collection *c, const struct request *r)
{
    if (r->change == CHANGE_EXPIRE) {
        return is_past(c, r) ? EVENT_HDEL : EVENT_HEXPIRE;
    }
    return EVENT_HPERSIST;
}

static enum field_reply change_expiry(struct collection *c,
                                      const struct request *r,
                                      struct bytes field)
{
    struct item item;
    if (!hash_find(&c->tree, field, &item)) {
        return FIELD_ABSENT;
    }
    uint64_t old_ms = hash_expiry(&c->tree, &item);
    if (r->change != CHANGE_EXPIRE && old_ms == 0) {
        return FIELD_PERSISTENT;
    }
    if (!expiry_condition_holds(&r->condition, r->expires_ms, old_ms)) {
        return FIELD_UNCHANGED;
    }
    if (is_past(c, r)) {
        (void)hash_delete(&c->tree, field);
        return FIELD_DELETED;
    }
    hash_set_expiry(&c->tree, field, (uint64_t)r->expires_ms, c->call->seed);
    return FIELD_CHANGED;
}

static void write_value(struct collection *c, struct bytes field)
{
    struct bytes value;
    if (hash_get(&c->tree, field, &value)) {
        collection_write(c, value);
    } else if (collection_reply_fits(c, 0)) {
        resp_write_null(c->call->reply, c->call->resp);
    }
}

/* A read shows the fields of the moment when it arrived (EXP-7), so one may be overdue by now. */
static int64_t time_of(struct collection *c, struct bytes field)
{
    enum expiry_form form = c->call->command->form;
    struct item item;
    if (!hash_find(&c->tree, field, &item)) {
        return FIELD_ABSENT;
    }
    uint64_t ms = hash_expiry(&c->tree, &item);
    if (ms == 0) {
        return FIELD_PERSISTENT;
    }
    if (form == EXPIRY_EX || form == EXPIRY_PX) {
        ms = ms > c->call->now_ms ? ms - c->call->now_ms : 1;
    }
    bool in_seconds = form == EXPIRY_EX || form == EXPIRY_EXAT;
    return (int64_t)(in_seconds ? (ms + SECOND_MS - 1) / SECOND_MS : ms);
}

/* ---- commands that answer for each field ----------------------------------------------------- */

typedef bool parse_fn(struct command_call *call, struct request *r);
typedef void answer_fn(struct collection *c, const struct request *r, struct bytes field);

/* As in Redis, a wrong type is reported before wrong arguments. */
static enum command_result answer_each(struct command_call *call,
                                       enum change change,
                                       parse_fn *parse,
                                       answer_fn *answer)
{
    struct request r = {.step = 1, .change = change};
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    if (!parse(call, &r)) {
        collection_close(&c);
        return COMMAND_ERROR;
    }
    drop_horizon_if_ahead(&c, &r);
    if (r.change != CHANGE_UNSAID) {
        command_announce(call, event_of(&c, &r));
    }
    resp_write_array(call->reply, r.count);
    for (size_t i = 0; i < r.count && collection_is_good(&c); i++) {
        answer(&c, &r, field_at(&c, &r, i));
    }
    return collection_finish(&c);
}

static void answer_change(struct collection *c, const struct request *r, struct bytes field)
{
    resp_write_integer(c->call->reply, change_expiry(c, r, field));
}

static enum command_result hexpire_run(struct command_call *call)
{
    return answer_each(call, CHANGE_EXPIRE, parse_hexpire, answer_change);
}

static enum command_result hpersist_run(struct command_call *call)
{
    return answer_each(call, CHANGE_PERSIST, parse_plain, answer_change);
}

static void answer_httl(struct collection *c, const struct request *r, struct bytes field)
{
    (void)r;
    resp_write_integer(c->call->reply, time_of(c, field));
}

static enum command_result httl_run(struct command_call *call)
{
    return answer_each(call, CHANGE_UNSAID, parse_plain, answer_httl);
}

static void answer_hgetdel(struct collection *c, const struct request *r, struct bytes field)
{
    (void)r;
    write_value(c, field);
    (void)hash_delete(&c->tree, field);
}

static enum command_result hgetdel_run(struct command_call *call)
{
    return answer_each(call, CHANGE_UNSAID, parse_plain, answer_hgetdel);
}

static void answer_hgetex(struct collection *c, const struct request *r, struct bytes field)
{
    write_value(c, field);
    if (r->change != CHANGE_UNSAID) {
        (void)change_expiry(c, r, field);
    }
}

static enum command_result hgetex_run(struct command_call *call)
{
    return answer_each(call, CHANGE_UNSAID, parse_options, answer_hgetex);
}

/* ---- HSETEX ---------------------------------------------------------------------------------- */

static bool fits(enum presence presence, bool is_there)
{
    return presence != (is_there ? PRESENCE_ABSENT : PRESENCE_PRESENT);
}

static bool may_set(struct collection *c, const struct request *r)
{
    bool may = fits(r->of_key, c->tree.count > 0);
    for (size_t i = 0; may && r->of_fields != PRESENCE_ANY && i < r->count && collection_is_good(c);
         i++) {
        struct item item;
        may = fits(r->of_fields, hash_find(&c->tree, field_at(c, r, i), &item));
    }
    return may;
}

static void set_all(struct collection *c, const struct request *r)
{
    uint64_t expires_ms = r->change == CHANGE_KEEP ? HASH_SAME_EXPIRY : (uint64_t)r->expires_ms;
    drop_horizon_if_ahead(c, r);
    bool deletes = is_past(c, r);
    command_announce(c->call, EVENT_HSET);
    if (r->change == CHANGE_EXPIRE) {
        command_announce(c->call, event_of(c, r));
    }
    for (size_t i = 0; i < r->count && collection_is_good(c); i++) {
        struct bytes field = field_at(c, r, i);
        (void)hash_put(&c->tree,
                       field,
                       r->fields[2 * i + 1],
                       deletes ? 0 : expires_ms,
                       c->call->seed);
        if (deletes) {
            (void)hash_delete(&c->tree, field);
        }
    }
}

static enum command_result hsetex_run(struct command_call *call)
{
    struct request r = {.step = 2};
    struct collection c;
    if (!parse_options(call, &r)) {
        return COMMAND_ERROR;
    }
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    bool is_set = may_set(&c, &r);
    if (is_set) {
        set_all(&c, &r);
    }
    resp_write_integer(call->reply, is_set ? 1 : 0);
    return collection_finish(&c);
}
