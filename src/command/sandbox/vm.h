/*
 * The insides of Lua 5.1.5, as far as the vm_*.c files need them. Some steps of stock Lua take
 * seconds or cannot be refused, so the linker sends its calls of those functions to these files
 * (see meson.build). Debian ships no headers for the structures; they have not changed since 2012.
 */
#ifndef SANDBOX_VM_H
#define SANDBOX_VM_H

#include <assert.h>
#include <lua.h>
#include <stdbool.h>
#include <stdint.h>

static_assert(LUA_VERSION_NUM == 501 && sizeof(void *) == 8, "the layouts are of 64-bit Lua 5.1");

/* A function that is declared with this gets the calls of Lua's function of that name. */
#define REPLACES(name) __asm__("__wrap_" #name)
/* A function that is declared with this is the one that was replaced. */
#define ORIGINAL(name) __asm__("__real_" #name)

/* The collector gives this type to the key of a removed entry, whose object may be gone. */
#define VM_TYPE_DEAD_KEY (LUA_TTHREAD + 3)
#define VM_WHITE_BITS 3u
#define VM_BLACK_BIT 4u

#define VM_OBJECT_HEADER                                                                           \
    void *next;                                                                                    \
    uint8_t type;                                                                                  \
    uint8_t color

struct vm_object {
    VM_OBJECT_HEADER;
};

struct vm_value {
    union {
        void *pointer;
        double number;
        int boolean;
    };
    int type;
};

/* The bytes follow, and a NUL after them. */
struct vm_string {
    VM_OBJECT_HEADER;
    uint8_t keyword;
    uint32_t hash;
    size_t size;
};

struct vm_node {
    struct vm_value value;
    struct vm_value key;
    struct vm_node *next;
};

struct vm_table {
    VM_OBJECT_HEADER;
    uint8_t absent_metamethods;
    uint8_t node_bits;
    bool is_sealed; /* This is padding to Lua. */
    struct vm_table *metatable;
    struct vm_value *array;
    struct vm_node *nodes;
    struct vm_node *last_free;
    void *next_gray;
    int array_size;
};

enum vm_phase {
    VM_PHASE_IDLE,
    VM_PHASE_MARKING,
    VM_PHASE_SWEEPING_STRINGS,
    VM_PHASE_SWEEPING_OBJECTS,
};

/* Lua's structure has more fields after these. */
struct vm_shared {
    struct vm_string **buckets;
    uint32_t string_count;
    int bucket_count;
    lua_Alloc allocate;
    void *allocator;
    uint8_t white;
    uint8_t phase;
    int swept_buckets;
    void *objects;
    void *swept_objects;
    struct vm_object *gray;
    void *gray_again;
    void *weak_tables;
    void *finalizable;
    char *scratch;
    size_t scratch_size;
    size_t scratch_capacity;
    size_t collection_threshold;
};

/* Lua's structure has more fields after these. */
struct lua_State {
    VM_OBJECT_HEADER;
    uint8_t status;
    struct vm_value *top;
    struct vm_value *base;
    struct vm_shared *shared;
    void *call;
    void *instruction;
    struct vm_value *stack_end;
    struct vm_value *stack;
};

void *luaM_realloc_(lua_State *L, void *block, size_t old_size, size_t size);
void luaC_link(lua_State *L, void *object, uint8_t type);
void luaC_barrierf(lua_State *L, void *black, void *white);
_Noreturn void luaG_runerror(lua_State *L, const char *format, ...);

static inline size_t vm_node_count(const struct vm_table *t)
{
    return (size_t)1 << t->node_bits;
}

/* Makes the table at that index read-only, or writable again. */
void vm_seal(lua_State *L, int index, bool is_sealed);
/* Returns false only if the table at that index has nothing but an array. */
bool vm_may_have_fields(lua_State *L, int index);

/* This is the lua_Alloc of every state. Its context is a struct interpreter. */
void *vm_allocate(void *ctx, void *block, size_t old_size, size_t size);
/* Collects all garbage. */
void vm_collect(lua_State *L) REPLACES(luaC_step);
/* Collects garbage now if that many more bytes would make it due. */
void vm_make_room(lua_State *L, size_t size);
/* Makes the instructions of this thread and of its coroutines spend work. */
void vm_count_instructions(lua_State *L);

#endif
