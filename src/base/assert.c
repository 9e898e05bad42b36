#include "base/assert.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

/*
 * The linker provides the bounds of the section. The symbols are weak because a program may have no
 * coverage points.
 */
extern struct coverage_point __start_coverage_points[] __attribute__((weak));
extern struct coverage_point __stop_coverage_points[] __attribute__((weak));

#define REPORT_BYTES 1024

static void (*reporter)(const char *text);

void assert_report_to(void (*report)(const char *text))
{
    reporter = report;
}

_Noreturn void assert_fail(const char *what, const char *file, int line, const char *function)
{
    /* The reporter may fail in turn, as when memory has run out. */
    static _Thread_local bool is_reporting;
    char text[REPORT_BYTES];
    (void)snprintf(text, sizeof text, "%s:%d: %s: broken promise: %s", file, line, function, what);
    if (reporter != NULL && !is_reporting) {
        is_reporting = true;
        reporter(text);
    } else {
        (void)fprintf(stderr, "%s\n", text);
    }
    (void)fflush(NULL);
    abort();
}

void reached_each(void (*fn)(void *ctx, const struct coverage_point *point), void *ctx)
{
    for (struct coverage_point *m = __start_coverage_points; m < __stop_coverage_points; m++) {
        fn(ctx, m);
    }
}
