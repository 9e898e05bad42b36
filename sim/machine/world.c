#include "sim/machine/world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc.h"
#include "base/mem.h"

#define HEAP_CAPACITY_FIRST 256u
#define TRACE_LINE_BYTES 400
#define DIGITS_MAX 20
#define FNV_OFFSET 0xcbf29ce484222325u
#define FNV_PRIME 0x100000001b3u

const char *sim_fault_name(enum sim_fault fault)
{
    static const char *const names[] = {
#define SIM_FAULT(name, text) text,
        SIM_FAULTS(SIM_FAULT)
#undef SIM_FAULT
    };
    ensure(fault < SIM_FAULT_COUNT);
    return names[fault];
}

void world_init(struct world *w, uint64_t seed, bool is_trace_printed)
{
    *w = (struct world){
        .seed = seed,
        .is_trace_printed = is_trace_printed,
        .trace_hash = FNV_OFFSET,
        .heap = mem_alloc(HEAP_CAPACITY_FIRST * sizeof(struct world_event)),
        .heap_capacity = HEAP_CAPACITY_FIRST,
    };
}

void world_deinit(struct world *w)
{
    mem_free(w->heap);
    *w = (struct world){0};
}

struct prng world_prng(const struct world *w, uint64_t purpose)
{
    struct prng p;
    prng_init(&p, prng_mix(w->seed) ^ prng_mix(~purpose));
    return p;
}

struct prng seed_stream(uint64_t seed, const char *purpose)
{
    return world_prng(&(struct world){.seed = seed}, crc32c(0, purpose, strlen(purpose)));
}

/* ---- events ---------------------------------------------------------------------------------- */

static bool is_before(const struct world_event *a, const struct world_event *b)
{
    return a->at_us != b->at_us ? a->at_us < b->at_us : a->order < b->order;
}

/* Fills the hole at i with the event, or with its ancestors as far as they are later. */
static void heap_place(struct world *w, size_t i, const struct world_event *event)
{
    for (; i > 0 && is_before(event, &w->heap[(i - 1) / 2]); i = (i - 1) / 2) {
        w->heap[i] = w->heap[(i - 1) / 2];
    }
    w->heap[i] = *event;
}

void world_schedule(struct world *w,
                    uint64_t delay_us,
                    world_fn fire,
                    void *owner,
                    void *item,
                    uint64_t tag)
{
    ensure(fire != NULL);
    if (w->heap_count == w->heap_capacity) {
        w->heap_capacity *= 2;
        w->heap = mem_realloc(w->heap, w->heap_capacity * sizeof w->heap[0]);
    }
    struct world_event event = {
        .at_us = w->now_us + delay_us,
        .order = w->order_next++,
        .fire = fire,
        .owner = owner,
        .item = item,
        .tag = tag,
    };
    heap_place(w, w->heap_count++, &event);
}

static struct world_event take_next(struct world *w)
{
    ensure(w->heap_count > 0);
    struct world_event next = w->heap[0];
    struct world_event last = w->heap[--w->heap_count];
    size_t hole = 0;
    for (size_t child = 1; child < w->heap_count; hole = child, child = 2 * child + 1) {
        child +=
            child + 1 < w->heap_count && is_before(&w->heap[child + 1], &w->heap[child]) ? 1 : 0;
        w->heap[hole] = w->heap[child];
    }
    heap_place(w, hole, &last);
    return next;
}

static void fire_nothing(void *owner, void *item, uint64_t tag)
{
    (void)owner;
    (void)item;
    (void)tag;
}

void world_cancel(struct world *w, const void *owner)
{
    for (size_t i = 0; i < w->heap_count; i++) {
        if (w->heap[i].owner == owner) {
            w->heap[i].fire = fire_nothing;
        }
    }
}

static bool step_alone(struct world *w, uint64_t until_us)
{
    if (w->heap_count == 0 || w->heap[0].at_us > until_us) {
        w->now_us = MAX(w->now_us, until_us);
        return false;
    }
    struct world_event event = take_next(w);
    ensure(event.at_us >= w->now_us);
    w->now_us = event.at_us;
    w->events++;
    event.fire(event.owner, event.item, event.tag);
    return true;
}

static uint64_t next_event_us(const struct world *w)
{
    return w->heap_count > 0 ? w->heap[0].at_us : UINT64_MAX;
}

bool world_step(struct world *w, uint64_t until_us)
{
    if (w->partner != NULL) {
        w = next_event_us(w->partner) < next_event_us(w) ? w->partner : w;
        w->partner->now_us = MAX(w->now_us, MIN(next_event_us(w), until_us));
    }
    return step_alone(w, until_us);
}

/* ---- trace and verdict ----------------------------------------------------------------------- */

static void trace_line(struct world *w, const char *line)
{
    uint64_t hash = w->trace_hash ^ w->now_us;
    for (const char *c = line; *c != '\0'; c++) {
        hash = (hash ^ (uint8_t)*c) * FNV_PRIME;
    }
    w->trace_hash = prng_mix(hash);
    if (w->is_trace_printed) {
        (void)printf("%4" PRIu64 ".%06" PRIu64 " %s\n",
                     w->now_us / SECOND_US,
                     w->now_us % SECOND_US,
                     line);
    }
}

/* Writes at least `width` digits that end at `end`. */
static inline struct bytes digits_of(uint64_t value, unsigned base, size_t width, char *end)
{
    size_t count = 0;
    for (; value > 0 || count < width; value /= base, count++) {
        *--end = "0123456789abcdef"[value % base];
    }
    return bytes_of(end, count);
}

/*
 * Does what vsnprintf does for the conversions of frequent lines, where it would take a tenth of a
 * run. Returns false for any other conversion, and if the line is too long.
 */
static bool format_plain(char line[TRACE_LINE_BYTES], const char *format, va_list args)
{
    char digits[DIGITS_MAX];
    char *end = digits + sizeof digits;
    size_t size = 0;
    for (const char *f = format; *f != '\0'; f++) {
        struct bytes part;
        if (*f != '%') {
            part = bytes_of(f, 1);
        } else if (f[1] == 's') {
            part = bytes_of_text(va_arg(args, const char *));
            f += 1;
        } else if (f[1] == 'u') {
            part = digits_of(va_arg(args, unsigned), 10, 1, end);
            f += 1;
        } else if ((f[1] == 'l' || f[1] == 'z') && f[2] == 'u') {
            _Static_assert(sizeof(size_t) == sizeof(unsigned long), "%zu is read like %lu");
            part = digits_of(va_arg(args, unsigned long), 10, 1, end);
            f += 2;
        } else if (f[1] == '0' && f[2] == '8' && f[3] == 'x') {
            part = digits_of(va_arg(args, unsigned), 16, 8, end);
            f += 3;
        } else {
            return false;
        }
        if (size + part.size >= TRACE_LINE_BYTES) {
            return false;
        }
        for (size_t i = 0; i < part.size; i++) {
            line[size++] = (char)part.data[i];
        }
    }
    line[size] = '\0';
    return true;
}

void world_trace(struct world *w, const char *format, ...)
{
    if (w->is_trace_off) {
        return;
    }
    char line[TRACE_LINE_BYTES];
    va_list args;
    va_start(args, format);
    bool is_formatted = format_plain(line, format, args);
    va_end(args);
    if (!is_formatted) {
        va_start(args, format);
        (void)vsnprintf(line, sizeof line, format, args);
        va_end(args);
    }
    trace_line(w, line);
}

void world_fault(struct world *w, enum sim_fault fault)
{
    ensure(fault < SIM_FAULT_COUNT);
    w->fault_count[fault]++;
    world_trace(w, "fault %s", sim_fault_name(fault));
}

void world_fail(struct world *w, const char *format, ...)
{
    char text[sizeof w->failure];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    world_trace(w, "FAIL %s", text);
    for (; w != NULL && !w->is_failed; w = w->partner) {
        w->is_failed = true;
        memcpy(w->failure, text, sizeof text);
    }
}
