/* The table is expanded once for each step, so that the compiler checks the type of each call. */
#include "sim/client_kinds.h"

#include "sim/run_internal.h"

#define NONE(...) true

enum read_order {
    EARLY,
    LATE,
};

void clients_start(struct run *r)
{
#define KIND(field, start, ...) (void)start(&r->field);
#include "sim/client_kinds.def"
#undef KIND
}

void clients_end(struct run *r, enum clients_end moment)
{
#define KIND(field, start, is_idle, deinit, end, at, ...)                                          \
    if (moment == CLIENTS_END_##at) {                                                              \
        (void)end(&r->field);                                                                      \
    }
#include "sim/client_kinds.def"
#undef KIND
}

static void read_some(struct run *r, unsigned node, enum read_order order)
{
#define KIND(field, start, is_idle, deinit, end, at, read_all, when, ...)                          \
    if (order == (when)) {                                                                         \
        (void)read_all(&r->field, node);                                                           \
    }
#include "sim/client_kinds.def"
#undef KIND
}

void clients_read_all(struct run *r, unsigned node)
{
    read_some(r, node, EARLY);
    read_some(r, node, LATE);
}

const char *clients_find_busy(const struct run *r)
{
    const char *busy = NULL;
#define KIND(field, start, is_idle, ...) busy = busy != NULL || is_idle(&r->field) ? busy : #field;
#include "sim/client_kinds.def"
#undef KIND
    return busy;
}

void clients_check(struct run *r)
{
#define KIND(field, start, is_idle, deinit, end, at, read_all, when, check)                        \
    (void)check(&r->field, r->report);
#include "sim/client_kinds.def"
#undef KIND
}

void clients_deinit(struct run *r)
{
#define KIND(field, start, is_idle, deinit, ...) (void)deinit(&r->field);
#include "sim/client_kinds.def"
#undef KIND
}
