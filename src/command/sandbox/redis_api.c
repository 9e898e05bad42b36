#include "command/sandbox/redis_api.h"

#include <inttypes.h>
#include <math.h>
#include <sha1.h>
#include <stdio.h>

#include "base/decimal_double.h"
#include "base/redis_version.h"
#include "command/sandbox/functions.h"
#include "command/sandbox/interpreter.h"
#include "command/sandbox/run.h"
#include "command/sandbox/values.h"

#define LOG_LINE_BYTES_MAX 1024u
#define LOG_LEVEL_MAX 3
#define REPL_ALL 3
#define NUMBER_WORK 200u
#define DIGEST_BYTE_WORK 3u
/* A larger buffer for replies is freed at once, because the limit on memory does not count it. */
#define REPLY_BUFFER_BYTES_MAX ((size_t)MIB)

#define RUNNING (REDIS_API_SCRIPT | REDIS_API_FUNCTION)
#define ALL (RUNNING | REDIS_API_LOADING)

/* Scripts choose their commands by this. Later series of Valkey have some that are absent here. */
static const struct redis_version valkey_version = {"7.2.5", 0x070205};

static int return_error(lua_State *L, const char *text)
{
    lua_createtable(L, 0, 1);
    lua_pushfstring(L, "ERR %s", text);
    lua_setfield(L, -2, "err");
    return 1;
}

void redis_require(lua_State *L, bool holds, const char *text)
{
    if (!holds) {
        return_error(L, text);
        lua_error(L);
    }
}

/* Lua's own conversion would keep only 14 digits. */
static void replace_number_by_text(lua_State *L, int index)
{
    char text[DECIMAL_DOUBLE_BYTES];
    lua_pushlstring(L, text, decimal_of_double(lua_tonumber(L, index), text));
    lua_replace(L, index);
    run_spend(NUMBER_WORK);
}

/* Makes strings of all arguments. Returns the text of an error, or NULL. */
static const char *prepare_command(lua_State *L)
{
    int count = lua_gettop(L);
    if (count == 0) {
        return "Please specify at least one argument for this redis lib call";
    }
    if ((unsigned)count > LIMIT_ARGUMENTS) {
        run_exceed("ERR script calls a command with more than %u arguments", LIMIT_ARGUMENTS);
    }
    for (int i = 1; i <= count; i++) {
        int type = lua_type(L, i);
        if (type == LUA_TNUMBER) {
            replace_number_by_text(L, i);
        } else if (type != LUA_TSTRING) {
            return "Lua redis lib command arguments must be strings or integers";
        }
    }
    return NULL;
}

static const struct bytes *list_args(lua_State *L)
{
    int count = lua_gettop(L);
    struct buf *room = &running->interpreter->call_args;
    struct bytes *args = (void *)buf_reserve(room, (size_t)count * sizeof *args);
    for (int i = 0; i < count; i++) {
        args[i] = values_bytes(L, i + 1);
    }
    return args;
}

/* Pushes the command's reply, and returns false if that is an error. */
static bool run_command(lua_State *L)
{
    const char *error = prepare_command(L);
    if (error != NULL) {
        return_error(L, error);
        return false;
    }
    struct interpreter *in = running->interpreter;
    buf_clear(&in->call_reply, REPLY_BUFFER_BYTES_MAX);
    run_call(list_args(L), (size_t)lua_gettop(L), &in->call_reply);
    lua_settop(L, 0);
    values_push_reply(L, buf_bytes(&in->call_reply));
    bool is_error = in->call_reply.data[0] == '-' || in->call_reply.data[0] == '!';
    buf_clear(&in->call_reply, REPLY_BUFFER_BYTES_MAX);
    return !is_error;
}

static int call(lua_State *L)
{
    return run_command(L) ? 1 : lua_error(L);
}

static int protected_call(lua_State *L)
{
    (void)run_command(L);
    return 1;
}

static int check_acl(lua_State *L)
{
    const char *error = prepare_command(L);
    redis_require(L, error == NULL, error);
    enum sandbox_permission permission = run_may(list_args(L), (size_t)lua_gettop(L));
    redis_require(L,
                  permission != SANDBOX_NO_SUCH_COMMAND,
                  "Invalid command passed to redis.acl_check_cmd()");
    lua_pushboolean(L, permission == SANDBOX_ALLOWED);
    return 1;
}

static bool has_one_string(lua_State *L)
{
    return lua_gettop(L) == 1 && lua_type(L, 1) == LUA_TSTRING;
}

static int error_reply(lua_State *L)
{
    if (!has_one_string(L)) {
        return return_error(L, "wrong number or type of arguments");
    }
    const char *text = lua_tostring(L, 1);
    values_push_error(L, bytes_of_text(text + (text[0] == '-')));
    return 1;
}

static int status_reply(lua_State *L)
{
    if (!has_one_string(L)) {
        return return_error(L, "wrong number or type of arguments");
    }
    lua_createtable(L, 0, 1);
    lua_insert(L, 1);
    lua_setfield(L, 1, "ok");
    return 1;
}

static int sha1_hex(lua_State *L)
{
    redis_require(L, lua_gettop(L) == 1, "wrong number of arguments");
    struct bytes text = values_bytes(L, 1);
    SHA1_CTX sha;
    SHA1Init(&sha);
    for (size_t done = 0; done < text.size; done += RUN_PIECE_BYTES) {
        size_t piece = MIN(text.size - done, RUN_PIECE_BYTES);
        SHA1Update(&sha, text.data + done, piece);
        run_spend(piece * DIGEST_BYTE_WORK);
    }
    char digest[SHA1_DIGEST_STRING_LENGTH];
    lua_pushstring(L, SHA1End(&sha, digest));
    run_spend(SHA1_BLOCK_LENGTH * DIGEST_BYTE_WORK * 2);
    return 1;
}

/* Tells whether the first argument, without its fraction, is in this range. */
static bool is_between(lua_State *L, double low, double high)
{
    double number = trunc(lua_tonumber(L, 1));
    return number >= low && number <= high;
}

static int log_line(lua_State *L)
{
    redis_require(L, lua_gettop(L) >= 2, "redis.log() requires two arguments or more.");
    redis_require(L, lua_isnumber(L, 1), "First argument must be a number (log level).");
    redis_require(L, is_between(L, 0, LOG_LEVEL_MAX), "Invalid debug level.");
    uint8_t line[LOG_LINE_BYTES_MAX];
    size_t size = 0;
    for (int i = 2; i <= lua_gettop(L) && size < sizeof line; i++) {
        struct bytes word = values_bytes(L, i);
        if (word.data == NULL) {
            continue;
        }
        if (i > 2) {
            line[size++] = ' ';
        }
        size_t taken = MIN(word.size, sizeof line - size);
        memcpy(line + size, word.data, taken);
        size += taken;
    }
    /* In Redis a library's top level runs only once, so its repetitions are silent. */
    if (running->stage != RUN_STAGE_FINDING_FUNCTION) {
        run_log((unsigned)lua_tointeger(L, 1), bytes_of(line, size));
    }
    return 0;
}

static int set_resp(lua_State *L)
{
    redis_require(L, lua_gettop(L) == 1, "redis.setresp() requires one argument.");
    redis_require(L, is_between(L, 2, 3), "RESP version must be 2 or 3.");
    running->call_resp = (uint8_t)lua_tointeger(L, 1);
    return 0;
}

/* Every write is replicated, whatever a script asks for. */
static int set_replication(lua_State *L)
{
    redis_require(L, lua_gettop(L) == 1, "redis.set_repl() requires two arguments.");
    redis_require(L,
                  is_between(L, 0, REPL_ALL),
                  "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
    return 0;
}

static int return_true(lua_State *L)
{
    lua_pushboolean(L, true);
    return 1;
}

static int return_false(lua_State *L)
{
    lua_pushboolean(L, false);
    return 1;
}

static int return_nothing(lua_State *L)
{
    (void)L;
    return 0;
}

static const struct {
    const char *name;
    unsigned users;
    int number;
    lua_CFunction function; /* NULL for a number */
} fields[] = {
    {"call", RUNNING, .function = call},
    {"pcall", RUNNING, .function = protected_call},
    {"acl_check_cmd", RUNNING, .function = check_acl},
    {"error_reply", RUNNING, .function = error_reply},
    {"status_reply", RUNNING, .function = status_reply},
    {"sha1hex", RUNNING, .function = sha1_hex},
    {"setresp", RUNNING, .function = set_resp},
    {"set_repl", RUNNING, .function = set_replication},
    {"log", ALL, .function = log_line},
    {"replicate_commands", REDIS_API_SCRIPT, .function = return_true},
    {"breakpoint", REDIS_API_SCRIPT, .function = return_false},
    {"debug", REDIS_API_SCRIPT, .function = return_nothing},
    {"register_function", REDIS_API_LOADING, .function = functions_register},
    {"LOG_DEBUG", ALL, .number = 0},
    {"LOG_VERBOSE", ALL, .number = 1},
    {"LOG_NOTICE", ALL, .number = 2},
    {"LOG_WARNING", ALL, .number = LOG_LEVEL_MAX},
    {"REPL_NONE", RUNNING, .number = 0},
    {"REPL_AOF", RUNNING, .number = 1},
    {"REPL_SLAVE", RUNNING, .number = 2},
    {"REPL_REPLICA", RUNNING, .number = 2},
    {"REPL_ALL", RUNNING, .number = REPL_ALL},
};

void redis_api_push(lua_State *L, enum redis_api_user user)
{
    lua_newtable(L);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if ((fields[i].users & user) == 0) {
            continue;
        }
        if (fields[i].function != NULL) {
            lua_pushcfunction(L, fields[i].function);
        } else {
            lua_pushinteger(L, fields[i].number);
        }
        lua_setfield(L, -2, fields[i].name);
    }
    struct redis_version version = redis_version(running->interpreter->is_held_back);
    lua_pushinteger(L, version.number);
    lua_setfield(L, -2, "REDIS_VERSION_NUM");
    lua_pushstring(L, version.text);
    lua_setfield(L, -2, "REDIS_VERSION");
    if (!running->interpreter->lacks_valkey_names) {
        lua_pushliteral(L, "valkey");
        lua_setfield(L, -2, "SERVER_NAME");
        lua_pushinteger(L, valkey_version.number);
        lua_setfield(L, -2, "VALKEY_VERSION_NUM");
        lua_pushstring(L, valkey_version.text);
        lua_setfield(L, -2, "VALKEY_VERSION");
    }
}

/* Pushes the text for the error value at index 1. */
static void push_error_text(lua_State *L)
{
    if (lua_istable(L, 1)) {
        values_push_field(L, 1, "err");
        if (!lua_isstring(L, -1)) {
            lua_pushliteral(L, "ERR unknown error");
        }
        return;
    }
    lua_pushliteral(L, "ERR ");
    lua_getglobal(L, "tostring");
    lua_pushvalue(L, 1);
    lua_call(L, 1, 1);
    lua_concat(L, 2);
}

/* An error in a C function is blamed on its caller. The lowest level is the sandbox itself. */
static bool find_place(lua_State *L, lua_Debug *out)
{
    lua_Debug below;
    for (int level = 1; level <= 2; level++) {
        if (!lua_getstack(L, level, out) || !lua_getinfo(L, "Sl", out)) {
            return false;
        }
        if (out->what[0] != 'C') {
            return true;
        }
    }
    return lua_getstack(L, 3, &below);
}

int redis_api_describe_error(lua_State *L)
{
    lua_settop(L, 1);
    push_error_text(L);
    lua_createtable(L, 0, 3);
    lua_insert(L, -2);
    lua_setfield(L, -2, "err");
    lua_Debug place;
    if (find_place(L, &place)) {
        lua_pushstring(L, place.source);
        lua_setfield(L, -2, "source");
        lua_pushinteger(L, place.currentline);
        lua_setfield(L, -2, "line");
    }
    return 1;
}
