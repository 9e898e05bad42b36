/* An interpreter is a Lua state with its sealed globals and its compiled texts. */
#ifndef SANDBOX_INTERPRETER_H
#define SANDBOX_INTERPRETER_H

#include <lua.h>

#include "command/sandbox/heap.h"
#include "command/sandbox/sandbox.h"

/* These are the Lua values that the C code keeps. */
enum kept {
    KEPT_SCRIPT_GLOBALS,
    KEPT_FUNCTION_GLOBALS,
    KEPT_LOADING_GLOBALS,
    KEPT_LIBRARY_SCOPE, /* A library's code has this empty table for globals. */
    KEPT_SCRIPTS,       /* compiled, by digest */
    KEPT_LIBRARIES,
    KEPT_REGISTERED, /* see functions.c */
    KEPT_COUNT,
};

struct interpreter {
    struct heap heap;
    lua_State *L;
    size_t collect_at; /* Garbage is collected when heap.used exceeds this. */
    size_t compiled_bytes;
    int references[KEPT_COUNT];
    /* These two are those of the host for which its globals were made. */
    bool is_held_back;
    bool lacks_valkey_names;
    /* These are not on the C stack, because a run may be left at any point. */
    struct buf call_args;
    struct buf call_reply;
    struct buf library_name;
};

/* It has no Lua state until interpreter_open. */
struct interpreter *interpreter_create(struct heap_budget *budget);
void interpreter_destroy(struct interpreter *in);
/* Creates the state and its globals, as part of a run. */
void interpreter_open(struct interpreter *in);
/* Prepares for the wait until the next run. Returns false if it has grown too large to be kept. */
bool interpreter_rest(struct interpreter *in);

void interpreter_push(lua_State *L, enum kept what);
/* Pops a value, which must not be nil, and keeps it. */
void interpreter_keep(lua_State *L, enum kept what);
/* Pops a value and stores it in the sealed table below it. */
void interpreter_set_sealed(lua_State *L, const char *name);
/* Sets what a library's code sees as its globals. */
void interpreter_show_to_library(lua_State *L, enum kept globals);

/*
 * Pushes the compiled program, which `cache` says to be a script or a library. Returns false if it
 * has appended an error to the run's reply instead.
 */
bool interpreter_push_program(lua_State *L, enum kept cache, const struct sandbox_program *program);

#endif
