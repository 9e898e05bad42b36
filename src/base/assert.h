/*
 * Assertions that stay on in every build, and coverage points for rare states. Never assert on
 * bytes that came from outside: return STATUS_MALFORMED or STATUS_CORRUPT instead.
 */
#ifndef BASE_ASSERT_H
#define BASE_ASSERT_H

#include <stdint.h>

#define ensure(condition)                                                                          \
    ((condition) ? (void)0 : assert_fail(#condition, __FILE__, __LINE__, __func__))

/* ensure_slow is for expensive checks. The build option slow_checks turns it on. */
#ifdef DOUGONG_SLOW_CHECKS
#define ensure_slow(condition) ensure(condition)
#else
#define ensure_slow(condition) ((void)0)
#endif

#define unreachable(why) assert_fail("unreachable: " why, __FILE__, __LINE__, __func__)

/* Prints the failed assertion and aborts. */
_Noreturn void assert_fail(const char *what, const char *file, int line, const char *function);
/* Lets `report` print it instead. Call this before threads exist. */
void assert_report_to(void (*report)(const char *text));

/*
 * reached("log: segment rotated") declares a coverage point: a rare state that tests should hit.
 * The simulator lists the points that no run reached, which reveals a fault schedule that has
 * stopped exercising one. A point costs one increment.
 */
struct coverage_point {
    const char *what;
    uint64_t count;
};

#define reached(text)                                                                              \
    do {                                                                                           \
        static struct coverage_point point_                                                        \
            __attribute__((section("coverage_points"), used)) = {text, 0};                         \
        point_.count++;                                                                            \
    } while (0)

/* Calls fn for each coverage point compiled into this program. */
void reached_each(void (*fn)(void *ctx, const struct coverage_point *point), void *ctx);

#endif
