#include "base/fiber.h"

#include <sys/mman.h>
#include <ucontext.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"

#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define HAS_SANITIZER
#include <sanitizer/asan_interface.h>
#endif
#endif

/* Only the part that is used takes memory. */
#define STACK_BYTES (512u * KIB)
/* An overflow hits this inaccessible end of the stack. It is a multiple of every page size. */
#define GUARD_BYTES (64u * KIB)

/* A fiber switches between two sides: its own stack and that of fiber_resume. */
struct side {
    ucontext_t context;
    const void *stack;
    size_t stack_bytes;
};

struct fiber {
    void (*fn)(void *ctx);
    void *ctx;
    void *memory;
    struct side inside;
    struct side outside;
    bool has_started;
    bool has_ended;
    bool is_cancelled;
};

/* makecontext cannot pass a pointer to the function that it starts. */
static _Thread_local struct fiber *starting;

/* AddressSanitizer must be told about every change of stacks. */
#ifdef HAS_SANITIZER
#define announce_leaving(out_saved, to)                                                            \
    __sanitizer_start_switch_fiber((out_saved), (to)->stack, (to)->stack_bytes)
#define announce_arrival(saved, from)                                                              \
    __sanitizer_finish_switch_fiber((saved), &(from)->stack, &(from)->stack_bytes)
#else
#define announce_leaving(out_saved, to) ((void)(out_saved))
#define announce_arrival(saved, from) ((void)(saved))
#endif

/* This does what swapcontext does, about which AddressSanitizer prints a warning. */
static void switch_sides(struct side *from, struct side *to)
{
    volatile bool is_back = false;
    void *saved = NULL;
    announce_leaving(&saved, to);
    (void)getcontext(&from->context);
    if (!is_back) {
        is_back = true;
        (void)setcontext(&to->context);
    }
    announce_arrival(saved, to);
}

static void run(void)
{
    struct fiber *f = starting;
    announce_arrival(NULL, &f->outside);
    f->fn(f->ctx);
    f->has_ended = true;
    announce_leaving(NULL, &f->outside);
}

static void prepare(struct fiber *f)
{
    (void)getcontext(&f->inside.context);
    f->inside.context.uc_stack = (stack_t){.ss_sp = f->memory, .ss_size = STACK_BYTES};
    f->inside.context.uc_link = &f->outside.context;
    makecontext(&f->inside.context, run, 0);
}

struct fiber *fiber_create(void (*fn)(void *ctx), void *ctx)
{
    struct fiber *f = mem_alloc_zero(sizeof *f);
    f->fn = fn;
    f->ctx = ctx;
    f->memory = mmap(NULL,
                     STACK_BYTES,
                     PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK,
                     -1,
                     0);
    bool has_memory = f->memory != MAP_FAILED && mprotect(f->memory, GUARD_BYTES, PROT_NONE) == 0;
    ensure(has_memory);
    f->inside.stack = f->memory;
    f->inside.stack_bytes = STACK_BYTES;
    prepare(f);
    return f;
}

void fiber_destroy(struct fiber *f)
{
    if (f == NULL) {
        return;
    }
    if (f->has_started) {
        f->is_cancelled = true;
        (void)fiber_resume(f);
    }
    (void)munmap(f->memory, STACK_BYTES);
    mem_free(f);
}

bool fiber_resume(struct fiber *f)
{
    if (!f->has_ended) {
        starting = f;
        f->has_started = true;
        switch_sides(&f->outside, &f->inside);
    }
    return f->has_ended;
}

bool fiber_pause(struct fiber *f)
{
    if (!f->is_cancelled) {
        switch_sides(&f->inside, &f->outside);
    }
    return !f->is_cancelled;
}
