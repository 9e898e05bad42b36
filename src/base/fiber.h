/*
 * A fiber runs a function on a stack of its own, so that the function can pause in the middle and
 * go on later. It runs only inside fiber_resume, on the caller's thread, so it is as deterministic
 * as a call.
 */
#ifndef BASE_FIBER_H
#define BASE_FIBER_H

#include <stdbool.h>

#define FIBER_DEEP_BYTES (4u << 20)

struct fiber;

/* Creates a fiber that will call fn(ctx) at the first fiber_resume. */
struct fiber *fiber_create(void (*fn)(void *ctx), void *ctx);
/* Does the same for a function that needs FIBER_DEEP_BYTES more of stack, as scripts do. */
struct fiber *fiber_create_deep(void (*fn)(void *ctx), void *ctx);
/*
 * Frees the fiber. A paused function is first run to its end, with every fiber_pause returning
 * false, so that it releases what it holds. f may be NULL.
 */
void fiber_destroy(struct fiber *f);
/* Runs the function until it pauses or ends. Returns true if it has ended. */
bool fiber_resume(struct fiber *f);
/* The function calls this to return from fiber_resume. False means that it must end now. */
bool fiber_pause(struct fiber *f);

#endif
