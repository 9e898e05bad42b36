/*
 * Spends work for Lua's instructions and its compiler. Most instructions cost about the same, and
 * are only counted. The others pass through one of these functions, or through those for tables,
 * strings and memory.
 */
#include "command/sandbox/run.h"
#include "command/sandbox/vm.h"

#define HOOK_INSTRUCTIONS 256
#define INSTRUCTION_WORK 6u
#define CALL_WORK 15u
#define VALUE_WORK 2u
#define ERROR_WORK 500u
#define TEXT_BYTE_WORK 40u
#define TEXT_PIECE_BYTES 1024u
/* loadstring names a chunk by its whole text, and each error reads that name. */
#define CHUNK_NAME_BYTES_MAX 1024u
/* These are the compiler's numbers for the two operators. */
#define OPERATOR_AND 13
#define OPERATOR_OR 14

lua_State *vm_create_thread(lua_State *L) REPLACES(lua_newthread);
lua_State *original_create_thread(lua_State *L) ORIGINAL(lua_newthread);
int vm_enter(lua_State *L, struct vm_value *function, int results) REPLACES(luaD_precall);
int original_enter(lua_State *L, struct vm_value *function, int results) ORIGINAL(luaD_precall);
int vm_return(lua_State *L, struct vm_value *first) REPLACES(luaD_poscall);
int original_return(lua_State *L, struct vm_value *first) ORIGINAL(luaD_poscall);
void vm_throw(lua_State *L, int status) REPLACES(luaD_throw);
void original_throw(lua_State *L, int status) ORIGINAL(luaD_throw);
int vm_find_level(lua_State *L, int level, lua_Debug *out) REPLACES(lua_getstack);
int original_find_level(lua_State *L, int level, lua_Debug *out) ORIGINAL(lua_getstack);
int vm_load(lua_State *L, lua_Reader reader, void *ctx, const char *name) REPLACES(lua_load);
int original_load(lua_State *L, lua_Reader reader, void *ctx, const char *name) ORIGINAL(lua_load);
void *vm_load_bytecode(lua_State *L, void *in, void *buffer, const char *name)
    REPLACES(luaU_undump);
void *luaY_parser(lua_State *L, void *in, void *buffer, const char *name);
void vm_compile_operator(void *function, int op, void *left) REPLACES(luaK_infix);
void original_compile_operator(void *function, int op, void *left) ORIGINAL(luaK_infix);
void vm_join_jumps(void *function, int *list, int other) REPLACES(luaK_concat);
void original_join_jumps(void *function, int *list, int other) ORIGINAL(luaK_concat);

static void on_instructions(lua_State *L, lua_Debug *event)
{
    (void)L;
    (void)event;
    run_spend(HOOK_INSTRUCTIONS * INSTRUCTION_WORK);
}

void vm_count_instructions(lua_State *L)
{
    lua_sethook(L, on_instructions, LUA_MASKCOUNT, HOOK_INSTRUCTIONS);
}

/* A coroutine counts its own instructions, and may end before the first count is full. */
lua_State *vm_create_thread(lua_State *L)
{
    run_spend(HOOK_INSTRUCTIONS * INSTRUCTION_WORK);
    return original_create_thread(L);
}

int vm_enter(lua_State *L, struct vm_value *function, int results)
{
    run_spend(CALL_WORK + (uint64_t)(L->top - function) * VALUE_WORK);
    return original_enter(L, function, results);
}

int vm_return(lua_State *L, struct vm_value *first)
{
    run_spend(L->top > first ? (uint64_t)(L->top - first) * VALUE_WORK : 0);
    return original_return(L, first);
}

/* To name a variable in an error, Lua goes through the function from its start. */
void vm_throw(lua_State *L, int status)
{
    run_spend(ERROR_WORK + running->longest_text);
    original_throw(L, status);
}

int vm_find_level(lua_State *L, int level, lua_Debug *out)
{
    run_spend(level < 0 ? 0 : (uint64_t)MIN(level, LUAI_MAXCALLS));
    return original_find_level(L, level, out);
}

struct metered_text {
    lua_Reader reader;
    void *ctx;
    const char *rest;
    size_t rest_size;
    size_t total;
};

static const char *read_piece(lua_State *L, void *ctx, size_t *out_size)
{
    struct metered_text *text = ctx;
    if (text->rest_size == 0) {
        text->rest = text->reader(L, text->ctx, &text->rest_size);
        if (text->rest == NULL) {
            text->rest_size = 0;
            return NULL;
        }
        text->total += text->rest_size;
        /* In a text of a gibibyte, the lexer's counts would overflow (CVE-2025-46819). */
        if (text->total > LIMIT_SCRIPT_BYTES) {
            run_exceed("ERR script is longer than %u bytes", LIMIT_SCRIPT_BYTES);
        }
    }
    *out_size = MIN(text->rest_size, TEXT_PIECE_BYTES);
    run_spend(*out_size * TEXT_BYTE_WORK);
    text->rest += *out_size;
    text->rest_size -= *out_size;
    return text->rest - *out_size;
}

int vm_load(lua_State *L, lua_Reader reader, void *ctx, const char *name)
{
    struct run *r = running;
    struct metered_text text = {.reader = reader, .ctx = ctx};
    uint64_t outer_jumps = r->jumps;
    r->jumps = 0;
    /* Lua's parser lets the name be collected while it reads the first piece (CVE-2025-49844). */
    lua_pushlstring(L, name, strnlen(name, CHUNK_NAME_BYTES_MAX));
    int status = original_load(L, read_piece, &text, lua_tostring(L, -1));
    lua_remove(L, -2);
    r->jumps = outer_jumps;
    r->longest_text = MAX(r->longest_text, text.total);
    return status;
}

/* Lua would trust bytecode (CVE-2015-4335). As text it is a syntax error. */
void *vm_load_bytecode(lua_State *L, void *in, void *buffer, const char *name)
{
    return luaY_parser(L, in, buffer, name);
}

/* The compiler appends a jump by walking a list, which may hold all jumps so far. */
static void spend_for_jump(void)
{
    run_spend(++running->jumps);
}

void vm_compile_operator(void *function, int op, void *left)
{
    if (op == OPERATOR_AND || op == OPERATOR_OR) {
        spend_for_jump();
    }
    original_compile_operator(function, op, left);
}

void vm_join_jumps(void *function, int *list, int other)
{
    spend_for_jump();
    original_join_jumps(function, list, other);
}
