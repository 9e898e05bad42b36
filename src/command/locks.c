#include "command/locks.h"

#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/fence.h"
#include "command/keys/scan.h"

#define LIST_COUNT_DEFAULT 100u

static enum command_result acquire_run(struct command_call *call);
static enum command_result acquire_all_run(struct command_call *call);
static enum command_result on_holder_run(struct command_call *call);
static enum command_result on_lock_run(struct command_call *call);
static enum command_result list_run(struct command_call *call);
static enum command_result open_run(struct command_call *call);
static enum command_result on_session_run(struct command_call *call);
static enum command_result session_list_run(struct command_call *call);

#define LOCKER_ROW(name_, run, arity_, flags_)                                                     \
    .name = (name_), .handler = (run), .level = LEVEL_LOCKS, .arity = (arity_),                    \
    .flags = (flags_) | COMMAND_NO_MULTI | COMMAND_NO_SCRIPT, .policy = COMMAND_LOCKER,            \
    .section = SECTION_LOCKS, .since = "7.0.0"
#define ONE_NAME(access_) .keys = {.first = 1, .last = 1, .step = 1, .access = (access_)}
#define ACQUIRE_OPTIONS                                                                            \
    "[TTL ms:int] [WAIT ms:int] [SHARED] [PERMITS n:int] [DELAY ms:int] [DATA value]"

const struct command command_table_locks[] = {
    {
        LOCKER_ROW("lock.acquire", acquire_run, -3, COMMAND_WRITE),
        ONE_NAME("RW update"),
        .syntax = "name:key owner " ACQUIRE_OPTIONS,
        .complexity = "O(log N) where N is the number of locks",
        .summary = "Take a named lock, or wait for it, and get a fencing token",
        .also_in = CATEGORY_BLOCKING,
    },
    {
        LOCKER_ROW("lock.acquireall", acquire_all_run, -4, COMMAND_WRITE),
        .keys = {.first = 2, .last = -1, .step = 1, .is_counted = true, .access = "RW update"},
        .syntax = "count:int name:key ... owner " ACQUIRE_OPTIONS,
        .complexity = "O(M log N) where M is the number of names and N that of all locks",
        .summary = "Take all of several named locks, or none",
        .also_in = CATEGORY_BLOCKING,
    },
    {
        LOCKER_ROW("lock.extend", on_holder_run, -4, COMMAND_READ | COMMAND_FAST),
        .form = LOCK_EXTEND,
        .arity_max = 6,
        .syntax = "name:key owner token:int [TTL ms:int]",
        ONE_NAME("RW update"),
        .complexity = "O(1)",
        .summary = "Renew the lease of a lock that is still held",
        .also_in = CATEGORY_WRITE,
        .not_in = CATEGORY_READ,
    },
    {
        LOCKER_ROW("lock.release", on_holder_run, 4, COMMAND_WRITE),
        .form = LOCK_RELEASE,
        ONE_NAME("RW update"),
        .syntax = "name:key owner token:int",
        .complexity = "O(M log N) where M is the number of waiters that are granted the lock",
        .summary = "Release a lock, and pass it on to those who wait",
    },
    {
        LOCKER_ROW("lock.info", on_lock_run, 2, COMMAND_READ),
        .form = LOCK_INFO,
        ONE_NAME("RO access"),
        .syntax = "name:key",
        .complexity = "O(M) where M is the number of holders and waiters",
        .summary = "Show who holds a lock, with what data, and who waits for it",
    },
    {
        LOCKER_ROW("lock.list", list_run, -1, COMMAND_READ),
        .syntax = "[cursor:int] [MATCH pattern] [COUNT count:int]",
        .complexity = "O(N) for a complete iteration, where N is the number of locks",
        .summary = "Incrementally iterate the names of the locks that are in use",
    },
    {
        LOCKER_ROW("lock.break", on_lock_run, 2, COMMAND_WRITE),
        .audit = AUDIT_ALWAYS,
        .form = LOCK_BREAK,
        ONE_NAME("RW update"),
        .syntax = "name:key",
        .complexity = "O(M log N) where M is the number of holders",
        .summary = "Take a lock away from its holders",
        .also_in = CATEGORY_DANGEROUS,
    },
    {
        LOCKER_ROW("session.open", open_run, -1, COMMAND_WRITE),
        .arity_max = 5,
        .syntax = "[TTL ms:int] [NAME text]",
        .complexity = "O(log N) where N is the number of sessions",
        .summary = "Open a session, whose one lease keeps all its locks",
    },
    {
        LOCKER_ROW("session.keepalive", on_session_run, 2, COMMAND_READ | COMMAND_FAST),
        .form = LOCK_KEEPALIVE,
        .syntax = "id",
        .complexity = "O(G) where G is the number of groups in which the session has had locks",
        .summary = "Renew the lease of a session",
        .also_in = CATEGORY_WRITE,
        .not_in = CATEGORY_READ,
    },
    {
        LOCKER_ROW("session.close", on_session_run, 2, COMMAND_WRITE),
        .form = LOCK_CLOSE,
        .syntax = "id",
        .complexity = "O(M log N) where M is the number of the session's locks",
        .summary = "End a session and release its locks",
    },
    {
        LOCKER_ROW("session.info", on_session_run, 2, COMMAND_READ),
        .form = LOCK_SESSION_INFO,
        .syntax = "id",
        .complexity = "O(M) where M is the number of the session's locks",
        .summary = "Show the lease of a session, and the locks that it holds and awaits",
    },
    {
        LOCKER_ROW("session.list", session_list_run, 1, COMMAND_READ),
        .complexity = "O(N) where N is the number of sessions",
        .summary = "List the ids of all sessions",
        .also_in = CATEGORY_DANGEROUS,
    },
    {.name = NULL},
};

const struct command *lock_carrier(enum lock_verb verb)
{
    static const uint16_t ids[] = {
        [LOCK_TAKES] = COMMAND_ID_LOCKTAKE,
        [LOCK_FREES] = COMMAND_ID_LOCKFREE,
        [LOCK_READS] = COMMAND_ID_LOCKREAD,
    };
    return command_by_id(ids[lock_verb_effect(verb)]);
}

/* ---- options --------------------------------------------------------------------------------- */

enum option {
    OPTION_TTL,
    OPTION_WAIT,
    OPTION_SHARED,
    OPTION_PERMITS,
    OPTION_DELAY,
    OPTION_DATA,
    OPTION_NAME,
    OPTION_MATCH,
    OPTION_COUNT,
    OPTION_END
};

#define BIT(option) (1u << (option))

/* The range is that of the number, or of the size of the text. */
static const struct {
    const char *word;
    const char *shown;
    uint32_t least;
    uint32_t most;
    bool is_text;
} options[OPTION_END] = {
    [OPTION_TTL] = {"ttl", "TTL", 1, LIMIT_LEASE_MS, false},
    [OPTION_WAIT] = {"wait", "WAIT", 0, LIMIT_LEASE_MS, false},
    [OPTION_SHARED] = {"shared", "SHARED", 0, 0, false},
    [OPTION_PERMITS] = {"permits", "PERMITS", 1, LIMIT_LOCK_CLAIMS, false},
    [OPTION_DELAY] = {"delay", "DELAY", 0, LIMIT_LEASE_MS, false},
    [OPTION_DATA] = {"data", "DATA", 0, LIMIT_LOCK_DATA_BYTES, true},
    [OPTION_NAME] = {"name", "NAME", 0, LIMIT_LOCK_OWNER_BYTES, true},
    [OPTION_MATCH] = {"match", "MATCH", 0, LIMIT_PATTERN_BYTES, true},
    [OPTION_COUNT] = {"count", "COUNT", 1, UINT32_MAX, false},
};

static bool fits(struct command_call *call, const char *what, struct bytes text, uint32_t most)
{
    if (text.size > most) {
        resp_write_errorf(call->reply, "ERR %s is longer than %u bytes", what, (unsigned)most);
    }
    return text.size <= most;
}

static uint32_t *field_of(struct lock_order *order, enum option option)
{
    if (option == OPTION_TTL) {
        return &order->request.ttl_ms;
    }
    if (option == OPTION_WAIT) {
        return &order->wait_ms;
    }
    return option == OPTION_DELAY ? &order->request.delay_ms : &order->request.count;
}

static bool take_value(struct command_call *call, enum option option, struct bytes value)
{
    int64_t number = 0;
    if (options[option].is_text) {
        call->order->request.data = value;
        call->order->request.flags |= LOCK_HAS_DATA;
        return fits(call, options[option].shown, value, options[option].most);
    }
    if (!bytes_to_i64(value, &number) || number < options[option].least ||
        number > options[option].most) {
        resp_write_errorf(call->reply,
                          "ERR %s must be an integer from %u to %u",
                          options[option].shown,
                          (unsigned)options[option].least,
                          (unsigned)options[option].most);
        return false;
    }
    *field_of(call->order, option) = (uint32_t)number;
    return true;
}

/* Reads the arguments from `at` on. Each of the allowed options may come once. */
static enum command_result take_options(struct command_call *call, size_t at, unsigned allowed)
{
    while (at < call->arg_count) {
        enum option option = 0;
        while (option < OPTION_END && !bytes_equal_nocase(call->args[at], options[option].word)) {
            option++;
        }
        at += option == OPTION_SHARED ? 1 : 2;
        if ((allowed & BIT(option)) == 0 || at > call->arg_count) {
            return command_fail(call, ERROR_SYNTAX);
        }
        allowed &= ~BIT(option);
        if (option == OPTION_SHARED) {
            call->order->request.flags |= LOCK_IS_SHARED;
        } else if (!take_value(call, option, call->args[at - 1])) {
            return COMMAND_ERROR;
        }
    }
    return COMMAND_DONE;
}

/* ---- locks ----------------------------------------------------------------------------------- */

static bool take_names(struct command_call *call, enum lock_verb verb, size_t at, size_t count)
{
    *call->order = (struct lock_order){
        .request.verb = verb,
        .names = call->args + at,
        .name_count = count,
    };
    for (size_t i = at; i < at + count; i++) {
        if (!fits(call, "the name of the lock", call->args[i], LIMIT_LOCK_NAME_BYTES)) {
            return false;
        }
    }
    return true;
}

/* The owner follows the names. */
static bool take_owner(struct command_call *call)
{
    struct lock_order *order = call->order;
    order->request.owner = order->names[order->name_count];
    return fits(call, "the owner", order->request.owner, LIMIT_LOCK_OWNER_BYTES);
}

static enum command_result acquire(struct command_call *call, size_t at, size_t count)
{
    struct lock_request *r = &call->order->request;
    unsigned allowed = BIT(OPTION_TTL) | BIT(OPTION_WAIT) | BIT(OPTION_SHARED) |
                       BIT(OPTION_PERMITS) | BIT(OPTION_DELAY) | BIT(OPTION_DATA);
    if (!take_names(call, LOCK_ACQUIRE, at, count) || !take_owner(call)) {
        return COMMAND_ERROR;
    }
    call->order->is_all = at > 1;
    r->ttl_ms = LOCK_TTL_MS_DEFAULT;
    r->count = 1;
    enum command_result result = take_options(call, at + count + 1, allowed);
    if (result == COMMAND_DONE && r->count > 1 && (r->flags & LOCK_IS_SHARED) != 0) {
        return command_fail(call, "ERR SHARED and PERMITS cannot be combined");
    }
    return result;
}

static enum command_result acquire_run(struct command_call *call)
{
    return acquire(call, 1, 1);
}

static enum command_result acquire_all_run(struct command_call *call)
{
    size_t count = command_stated_key_count(call->command, call->args, call->arg_count - 1);
    if (count == 0 || count > LIMIT_LOCKS_AT_ONCE) {
        return command_failf(call,
                             "ERR the count must be from 1 to %u, and be followed by so many names "
                             "and the owner",
                             LIMIT_LOCKS_AT_ONCE);
    }
    return acquire(call, 2, count);
}

static enum command_result on_holder_run(struct command_call *call)
{
    enum lock_verb verb = call->command->form;
    if (!take_names(call, verb, 1, 1) || !take_owner(call)) {
        return COMMAND_ERROR;
    }
    if (!fence_token_read(call->args[3], &call->order->request.number)) {
        return command_fail(call, FENCE_BAD_TOKEN);
    }
    return take_options(call, 4, BIT(OPTION_TTL));
}

static enum command_result on_lock_run(struct command_call *call)
{
    return take_names(call, call->command->form, 1, 1) ? COMMAND_DONE : COMMAND_ERROR;
}

/* The options come in pairs, so an argument more is the cursor. */
static enum command_result list_run(struct command_call *call)
{
    bool has_cursor = call->arg_count % 2 == 0;
    *call->order = (struct lock_order){
        .request = {.verb = LOCK_LIST, .count = LIST_COUNT_DEFAULT},
        .is_paging = true,
    };
    if (has_cursor && !scan_cursor_read(call->args[1], &call->order->request.number)) {
        return command_fail(call, scan_invalid_cursor);
    }
    return take_options(call, has_cursor ? 2 : 1, BIT(OPTION_MATCH) | BIT(OPTION_COUNT));
}

enum command_result locks_summary_run(struct command_call *call)
{
    *call->order = (struct lock_order){
        .request = {.verb = LOCK_LIST, .flags = LOCK_IS_SUMMARY, .count = UINT32_MAX},
    };
    return take_options(call, 2, BIT(OPTION_COUNT));
}

/* ---- sessions -------------------------------------------------------------------------------- */

static enum command_result open_run(struct command_call *call)
{
    *call->order =
        (struct lock_order){.request = {.verb = LOCK_OPEN, .ttl_ms = LOCK_TTL_MS_DEFAULT}};
    return take_options(call, 1, BIT(OPTION_TTL) | BIT(OPTION_NAME));
}

static enum command_result on_session_run(struct command_call *call)
{
    enum lock_verb verb = call->command->form;
    *call->order = (struct lock_order){.request = {.verb = verb, .owner = call->args[1]}};
    if (lock_session_ttl(call->args[1]) == 0) {
        return command_fail(call, "NOSESSION this is not an id that SESSION.OPEN has returned");
    }
    return COMMAND_DONE;
}

static enum command_result session_list_run(struct command_call *call)
{
    *call->order = (struct lock_order){.request = {.verb = LOCK_SESSION_LIST, .count = UINT32_MAX}};
    return COMMAND_DONE;
}
