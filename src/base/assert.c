#include "base/assert.h"

#include <stdio.h>
#include <stdlib.h>

/*
 * The linker provides the bounds of the section. The symbols are weak because a program may have no
 * coverage points.
 */
extern struct coverage_point __start_coverage_points[] __attribute__((weak));
extern struct coverage_point __stop_coverage_points[] __attribute__((weak));

_Noreturn void assert_fail(const char *what, const char *file, int line, const char *function)
{
    (void)fprintf(stderr, "%s:%d: %s: broken promise: %s\n", file, line, function, what);
    (void)fflush(NULL);
    abort();
}

void reached_each(void (*fn)(void *ctx, const struct coverage_point *point), void *ctx)
{
    for (struct coverage_point *m = __start_coverage_points; m < __stop_coverage_points; m++) {
        fn(ctx, m);
    }
}
