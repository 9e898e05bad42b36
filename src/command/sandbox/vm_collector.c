/*
 * Decides when garbage is collected, and drives Lua's collector through a whole cycle at once. The
 * fiber pauses instead of letting the script go on. Otherwise the cycle would end with one step
 * that marks all that the script has changed meanwhile, which can be the whole heap.
 */
#include "command/sandbox/interpreter.h"
#include "command/sandbox/run.h"
#include "command/sandbox/vm.h"

/* Lua collects a heap of this size in about a millisecond, so it need not pause. */
#define SMALL_HEAP_BYTES ((size_t)2 * MIB)
#define GARBAGE_BYTES_MIN ((size_t)256 * KIB)
#define STEP_WORK 60u
#define MARK_WORK 10u
/* A step sweeps 40 objects. */
#define SWEEP_WORK 600u

void original_collector_step(lua_State *L) ORIGINAL(luaC_step);

void *vm_allocate(void *ctx, void *block, size_t old_size, size_t size)
{
    struct interpreter *in = ctx;
    void *resized = heap_resize(&in->heap, block, old_size, size);
    if (in->heap.used > in->collect_at && in->L != NULL) {
        /* Lua then calls vm_collect at the next point where that is safe. */
        in->L->shared->collection_threshold = 0;
    }
    return resized;
}

static void mark(lua_State *L, struct vm_table *t, const struct vm_value *v)
{
    if (v->type >= LUA_TSTRING && (((struct vm_object *)v->pointer)->color & VM_WHITE_BITS) != 0) {
        luaC_barrierf(L, t, v->pointer);
    }
    run_spend(MARK_WORK);
}

/*
 * Lua would mark a table in one step, and clear all weak tables in another. So in a large heap
 * tables are marked here, and none counts as weak.
 */
static void mark_table(lua_State *L, struct vm_table *t)
{
    L->shared->gray = t->next_gray;
    t->color |= VM_BLACK_BIT;
    if (t->metatable != NULL) {
        mark(L, t, &(struct vm_value){.pointer = t->metatable, .type = LUA_TTABLE});
    }
    for (int i = 0; i < t->array_size; i++) {
        mark(L, t, &t->array[i]);
    }
    for (struct vm_node *node = t->nodes; node < t->nodes + vm_node_count(t); node++) {
        if (node->value.type != LUA_TNIL) {
            mark(L, t, &node->key);
        } else if (node->key.type >= LUA_TSTRING) {
            node->key.type = VM_TYPE_DEAD_KEY;
        }
        mark(L, t, &node->value);
    }
}

static uint64_t work_of_step(const struct vm_shared *shared, struct vm_object *to_mark)
{
    if (to_mark != NULL && to_mark->type == LUA_TTHREAD) {
        const lua_State *thread = (void *)to_mark;
        return STEP_WORK + (uint64_t)(thread->top - thread->stack) * MARK_WORK;
    }
    return shared->phase == VM_PHASE_SWEEPING_OBJECTS ? SWEEP_WORK : STEP_WORK;
}

static void collect_with_pauses(lua_State *L)
{
    struct vm_shared *shared = L->shared;
    /* With this setting a step marks one object, or sweeps a few. */
    lua_gc(L, LUA_GCSETSTEPMUL, 1);
    do {
        struct vm_object *next = shared->phase == VM_PHASE_MARKING ? shared->gray : NULL;
        if (next != NULL && next->type == LUA_TTABLE) {
            mark_table(L, (void *)next);
            continue;
        }
        run_spend(work_of_step(shared, next));
        original_collector_step(L);
        /* Lua would mark all threads again at the end, but they cannot have changed. */
        shared->gray_again = NULL;
    } while (shared->phase != VM_PHASE_IDLE);
}

/*
 * Garbage may grow as large as the live data, but takes only half of the room that is left. The
 * lower bounds keep a script near its limit from doing nothing but collect.
 */
static size_t garbage_allowed(const struct heap *h)
{
    size_t room = (heap_room(h) + h->held - h->used) / 2;
    size_t most = MIN(h->used, room);
    size_t least = GARBAGE_BYTES_MIN + h->used / 32;
    return MAX(most, least);
}

void vm_collect(lua_State *L)
{
    struct interpreter *in = running->interpreter;
    struct vm_shared *shared = L->shared;
    /* Lua would keep half of the buffer of its longest concatenation. */
    shared->scratch = luaM_realloc_(L, shared->scratch, shared->scratch_capacity, 0);
    shared->scratch_capacity = 0;
    if (in->heap.used <= SMALL_HEAP_BYTES) {
        lua_gc(L, LUA_GCCOLLECT, 0);
        run_spend(in->heap.used / 4);
    } else {
        collect_with_pauses(L);
    }
    in->collect_at = in->heap.used + garbage_allowed(&in->heap);
    lua_gc(L, LUA_GCSTOP, 0);
}

void vm_make_room(lua_State *L, size_t size)
{
    struct interpreter *in = running->interpreter;
    if (size > GARBAGE_BYTES_MIN && in->heap.used + size > in->collect_at) {
        vm_collect(L);
    }
}
