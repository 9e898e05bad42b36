/*
 * Lua's tables. Every key lands where Lua 5.1.5 would put it, because scripts show that order in
 * their replies. Unlike the original, these tables can be sealed, and they spend work for each
 * step: a script can choose keys that all collide, and growing a large table takes long.
 */
#include <limits.h>
#include <math.h>

#include "base/assert.h"
#include "command/sandbox/run.h"
#include "command/sandbox/vm.h"

/* Only keys up to two to this power are considered for the array. */
#define ARRAY_BITS_MAX 26u
#define STEP_WORK 3u
#define INSERT_WORK 30u

struct vm_table *vm_table_create(lua_State *L, int array_size, int node_count) REPLACES(luaH_new);
void vm_table_destroy(lua_State *L, struct vm_table *t) REPLACES(luaH_free);
void vm_table_grow_array(lua_State *L, struct vm_table *t, int size) REPLACES(luaH_resizearray);
struct vm_value *vm_get(struct vm_table *t, const struct vm_value *key) REPLACES(luaH_get);
struct vm_value *vm_get_integer(struct vm_table *t, int key) REPLACES(luaH_getnum);
struct vm_value *vm_get_string(struct vm_table *t, struct vm_string *key) REPLACES(luaH_getstr);
struct vm_value *vm_set(lua_State *L, struct vm_table *t, const struct vm_value *key)
    REPLACES(luaH_set);
struct vm_value *vm_set_integer(lua_State *L, struct vm_table *t, int key) REPLACES(luaH_setnum);
struct vm_value *vm_set_string(lua_State *L, struct vm_table *t, struct vm_string *key)
    REPLACES(luaH_setstr);
int vm_table_next(lua_State *L, struct vm_table *t, struct vm_value *pair) REPLACES(luaH_next);
int vm_table_length(struct vm_table *t) REPLACES(luaH_getn);
int vm_set_metatable(lua_State *L, int index) REPLACES(lua_setmetatable);
int original_set_metatable(lua_State *L, int index) ORIGINAL(lua_setmetatable);
const void *vm_shown_address(lua_State *L, int index) REPLACES(lua_topointer);
void *original_address(lua_State *L, int index) ORIGINAL(lua_topointer);

/* A lookup returns this nil for a key that has no slot. Neither it nor no_nodes is ever written. */
static struct vm_value absent;
static struct vm_node no_nodes;

static bool is_nil(const struct vm_value *v)
{
    return v->type == LUA_TNIL;
}

static struct vm_value number_value(double number)
{
    return (struct vm_value){.number = number, .type = LUA_TNUMBER};
}

/* Returns 0 for a key that no array can hold. */
static size_t array_index(const struct vm_value *key)
{
    if (key->type != LUA_TNUMBER || !(key->number >= 1 && key->number <= 1u << ARRAY_BITS_MAX)) {
        return 0;
    }
    int index = (int)key->number;
    return index == key->number ? (size_t)index : 0;
}

/* Returns the node at which the chain for this key starts. */
static struct vm_node *home_of(const struct vm_table *t, const struct vm_value *key)
{
    uint32_t mask = (uint32_t)vm_node_count(t) - 1;
    uint32_t halves[2];
    switch (key->type) {
    case LUA_TSTRING:
        return &t->nodes[((const struct vm_string *)key->pointer)->hash & mask];
    case LUA_TBOOLEAN:
        return &t->nodes[(uint32_t)key->boolean & mask];
    case LUA_TNUMBER:
        memcpy(halves, &key->number, sizeof halves);
        return &t->nodes[key->number == 0 ? 0 : (halves[0] + halves[1]) % (mask | 1)];
    default:
        return &t->nodes[(uint32_t)(uintptr_t)key->pointer % (mask | 1)];
    }
}

static bool are_equal(const struct vm_value *a, const struct vm_value *b)
{
    if (a->type != b->type) {
        return false;
    }
    if (a->type == LUA_TNUMBER) {
        return a->number == b->number;
    }
    return a->type == LUA_TBOOLEAN ? a->boolean == b->boolean : a->pointer == b->pointer;
}

struct vm_value *vm_get_string(struct vm_table *t, struct vm_string *key)
{
    struct vm_node *node = &t->nodes[key->hash & (vm_node_count(t) - 1)];
    for (; node != NULL; node = node->next) {
        if (node->key.type == LUA_TSTRING && node->key.pointer == key) {
            return &node->value;
        }
        run_spend(STEP_WORK);
    }
    return &absent;
}

struct vm_value *vm_get(struct vm_table *t, const struct vm_value *key)
{
    if (key->type == LUA_TSTRING) {
        return vm_get_string(t, key->pointer);
    }
    size_t index = array_index(key);
    if (index - 1 < (size_t)t->array_size) {
        return &t->array[index - 1];
    }
    for (struct vm_node *node = is_nil(key) ? NULL : home_of(t, key); node; node = node->next) {
        if (are_equal(&node->key, key)) {
            return &node->value;
        }
        run_spend(STEP_WORK);
    }
    return &absent;
}

struct vm_value *vm_get_integer(struct vm_table *t, int key)
{
    run_spend(STEP_WORK);
    /* Lua subtracts before it compares, which overflows for the lowest key (CVE-2025-46817). */
    if (key >= 1 && key <= t->array_size) {
        return &t->array[key - 1];
    }
    struct vm_value number = number_value(key);
    return vm_get(t, &number);
}

static struct vm_node *take_free_node(struct vm_table *t)
{
    while (t->last_free > t->nodes) {
        t->last_free--;
        if (is_nil(&t->last_free->key)) {
            return t->last_free;
        }
        run_spend(STEP_WORK);
    }
    return NULL;
}

/* Gives a new key its slot. Returns NULL if the table is full. */
static struct vm_value *place(struct vm_table *t, const struct vm_value *key)
{
    run_spend(INSERT_WORK);
    size_t index = array_index(key);
    if (index - 1 < (size_t)t->array_size) {
        return &t->array[index - 1];
    }
    struct vm_node *node = home_of(t, key);
    if (!is_nil(&node->value) || node == &no_nodes) {
        struct vm_node *spare = take_free_node(t);
        if (spare == NULL) {
            return NULL;
        }
        struct vm_node *before = home_of(t, &node->key);
        if (before == node) {
            spare->next = node->next;
            node->next = spare;
            node = spare;
        } else {
            /* The occupant belongs to another chain, so it is the one that moves. */
            for (; before->next != node; before = before->next) {
                run_spend(STEP_WORK);
            }
            before->next = spare;
            *spare = *node;
            *node = (struct vm_node){0};
        }
    }
    node->key = *key;
    return &node->value;
}

static unsigned bits_for(size_t count)
{
    return count <= 1 ? 0 : 64 - (unsigned)__builtin_clzll(count - 1);
}

/* Zeros are nils. */
static void clear(void *memory, size_t size)
{
    for (size_t done = 0; done < size; done += RUN_PIECE_BYTES) {
        size_t piece = MIN(size - done, RUN_PIECE_BYTES);
        memset((uint8_t *)memory + done, 0, piece);
        run_spend(piece / 8);
    }
}

static void resize_array(lua_State *L, struct vm_table *t, size_t old_size, size_t size)
{
    t->array = luaM_realloc_(L, t->array, old_size * sizeof *t->array, size * sizeof *t->array);
    t->array_size = (int)size;
    if (size > old_size) {
        clear(t->array + old_size, (size - old_size) * sizeof *t->array);
    }
}

static void create_nodes(lua_State *L, struct vm_table *t, size_t count)
{
    t->node_bits = (uint8_t)bits_for(count);
    t->nodes = t->last_free = &no_nodes;
    if (count > 0) {
        t->nodes = luaM_realloc_(L, NULL, 0, vm_node_count(t) * sizeof *t->nodes);
        t->last_free = t->nodes + vm_node_count(t);
        clear(t->nodes, vm_node_count(t) * sizeof *t->nodes);
    }
}

static void free_nodes(lua_State *L, struct vm_node *nodes, size_t count)
{
    if (nodes != &no_nodes) {
        luaM_realloc_(L, nodes, count * sizeof *nodes, 0);
    }
}

static void put_back(struct vm_table *t, struct vm_value key, const struct vm_value *value)
{
    run_spend(STEP_WORK);
    if (!is_nil(value)) {
        struct vm_value *slot = place(t, &key);
        ensure(slot != NULL);
        *slot = *value;
    }
}

static void resize(lua_State *L, struct vm_table *t, size_t array_size, size_t node_count)
{
    size_t old_array_size = (size_t)t->array_size;
    size_t old_node_count = vm_node_count(t);
    struct vm_node *old_nodes = t->nodes;
    if (array_size > old_array_size) {
        resize_array(L, t, old_array_size, array_size);
    }
    create_nodes(L, t, node_count);
    if (array_size < old_array_size) {
        t->array_size = (int)array_size;
        for (size_t i = array_size; i < old_array_size; i++) {
            put_back(t, number_value((double)(i + 1)), &t->array[i]);
        }
        resize_array(L, t, old_array_size, array_size);
    }
    for (size_t i = old_node_count; i-- > 0;) {
        put_back(t, old_nodes[i].key, &old_nodes[i].value);
    }
    free_nodes(L, old_nodes, old_node_count);
}

struct census {
    size_t keys;
    size_t indexes;
    size_t indexes_by_bits[ARRAY_BITS_MAX + 1];
};

static void count_key(struct census *c, size_t index)
{
    c->keys++;
    if (index > 0) {
        c->indexes++;
        c->indexes_by_bits[bits_for(index)]++;
    }
}

/* The array gets the largest power of two of which more than half will be used. */
static void make_room_for(lua_State *L, struct vm_table *t, const struct vm_value *key)
{
    struct census c = {0};
    count_key(&c, array_index(key));
    for (size_t i = 0; i < (size_t)t->array_size; i++) {
        run_spend(STEP_WORK);
        if (!is_nil(&t->array[i])) {
            count_key(&c, i + 1);
        }
    }
    for (size_t i = 0; i < vm_node_count(t); i++) {
        run_spend(STEP_WORK);
        if (!is_nil(&t->nodes[i].value)) {
            count_key(&c, array_index(&t->nodes[i].key));
        }
    }
    size_t array_size = 0;
    size_t in_array = 0;
    size_t below = 0;
    for (size_t bits = 0, size = 1; bits <= ARRAY_BITS_MAX && size / 2 < c.indexes; bits++) {
        below += c.indexes_by_bits[bits];
        if (below > size / 2) {
            array_size = size;
            in_array = below;
        }
        size *= 2;
    }
    resize(L, t, array_size, c.keys - in_array);
}

/* A change would reach the scripts of other users (CVE-2022-24735, CVE-2022-24736). */
static void refuse_if_sealed(lua_State *L, const struct vm_table *t)
{
    if (t->is_sealed) {
        luaG_runerror(L, "Attempt to modify a readonly table");
    }
}

/* No write barrier is needed, because no script runs during a collection. */
struct vm_value *vm_set(lua_State *L, struct vm_table *t, const struct vm_value *key)
{
    refuse_if_sealed(L, t);
    t->absent_metamethods = 0;
    struct vm_value *slot = vm_get(t, key);
    if (slot != &absent) {
        return slot;
    }
    if (is_nil(key) || (key->type == LUA_TNUMBER && isnan(key->number))) {
        luaG_runerror(L, "table index is %s", is_nil(key) ? "nil" : "NaN");
    }
    while ((slot = place(t, key)) == NULL) {
        make_room_for(L, t, key);
    }
    return slot;
}

struct vm_value *vm_set_integer(lua_State *L, struct vm_table *t, int key)
{
    struct vm_value number = number_value(key);
    run_spend(STEP_WORK);
    return vm_set(L, t, &number);
}

struct vm_value *vm_set_string(lua_State *L, struct vm_table *t, struct vm_string *key)
{
    return vm_set(L, t, &(struct vm_value){.pointer = key, .type = LUA_TSTRING});
}

struct vm_table *vm_table_create(lua_State *L, int array_size, int node_count)
{
    struct vm_table *t = luaM_realloc_(L, NULL, 0, sizeof *t);
    *t = (struct vm_table){.absent_metamethods = UINT8_MAX};
    luaC_link(L, t, LUA_TTABLE);
    if (array_size > 0) {
        resize_array(L, t, 0, (size_t)array_size);
    }
    create_nodes(L, t, node_count > 0 ? (size_t)node_count : 0);
    return t;
}

void vm_table_destroy(lua_State *L, struct vm_table *t)
{
    free_nodes(L, t->nodes, vm_node_count(t));
    if (t->array_size > 0) {
        resize_array(L, t, (size_t)t->array_size, 0);
    }
    luaM_realloc_(L, t, sizeof *t, 0);
}

void vm_table_grow_array(lua_State *L, struct vm_table *t, int size)
{
    resize(L, t, (size_t)size, t->nodes == &no_nodes ? 0 : vm_node_count(t));
}

/* Positions count the array first and then the nodes. */
static size_t position_after(lua_State *L, struct vm_table *t, const struct vm_value *key)
{
    size_t index = array_index(key);
    if (is_nil(key) || index - 1 < (size_t)t->array_size) {
        return index;
    }
    for (struct vm_node *node = home_of(t, key); node != NULL; node = node->next) {
        bool was_key = node->key.type == VM_TYPE_DEAD_KEY && key->type >= LUA_TSTRING &&
                       node->key.pointer == key->pointer;
        if (was_key || are_equal(&node->key, key)) {
            return (size_t)t->array_size + (size_t)(node - t->nodes) + 1;
        }
        run_spend(STEP_WORK);
    }
    luaG_runerror(L, "invalid key to 'next'");
}

int vm_table_next(lua_State *L, struct vm_table *t, struct vm_value *pair)
{
    size_t i = position_after(L, t, &pair[0]);
    for (; i < (size_t)t->array_size; i++) {
        run_spend(STEP_WORK);
        if (!is_nil(&t->array[i])) {
            pair[0] = number_value((double)(i + 1));
            pair[1] = t->array[i];
            return 1;
        }
    }
    for (i -= (size_t)t->array_size; i < vm_node_count(t); i++) {
        run_spend(STEP_WORK);
        if (!is_nil(&t->nodes[i].value)) {
            pair[0] = t->nodes[i].key;
            pair[1] = t->nodes[i].value;
            return 1;
        }
    }
    return 0;
}

static bool has_index(struct vm_table *t, size_t index)
{
    return !is_nil(vm_get_integer(t, (int)index));
}

/* With holes there are several answers, and this search finds the one that Lua finds. */
int vm_table_length(struct vm_table *t)
{
    size_t present = 0;
    size_t missing = (size_t)t->array_size;
    if (missing == 0 || has_index(t, missing)) {
        present = missing++;
        while (missing < INT_MAX - 1 && has_index(t, missing)) {
            present = missing;
            missing *= 2;
        }
    }
    if (missing >= INT_MAX - 1) {
        for (present = 0; has_index(t, present + 1);) {
            present++;
        }
        return (int)present;
    }
    while (missing - present > 1) {
        size_t middle = (present + missing) / 2;
        *(has_index(t, middle) ? &present : &missing) = middle;
    }
    return (int)present;
}

int vm_set_metatable(lua_State *L, int index)
{
    if (lua_istable(L, index)) {
        refuse_if_sealed(L, original_address(L, index));
    }
    return original_set_metatable(L, index);
}

/* This is what tostring shows. The high bits would differ between replays. */
const void *vm_shown_address(lua_State *L, int index)
{
    return (const void *)((uintptr_t)original_address(L, index) & UINT32_MAX);
}

void vm_seal(lua_State *L, int index, bool is_sealed)
{
    ((struct vm_table *)original_address(L, index))->is_sealed = is_sealed;
}

bool vm_may_have_fields(lua_State *L, int index)
{
    return ((struct vm_table *)original_address(L, index))->nodes != &no_nodes;
}
