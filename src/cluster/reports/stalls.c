#include "cluster/reports/stalls.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/limits.h"
#include "base/mem.h"

/* A report has a record of group and node for each stalled voter (docs/protocol.md). */
#define RECORD_BYTES 4u

struct watch {
    uint64_t id;
    uint64_t index;
    /* This is the most at that index, so a snapshot that keeps starting over is no progress. */
    uint64_t work;
    uint64_t ticks; /* since either has risen */
};

struct group_watches {
    unsigned count;
    struct watch watches[ENGINE_MEMBERS_MAX];
};

struct report {
    struct buf records;
    unsigned ticks; /* since it arrived */
};

struct stalls {
    struct report reports[LIMIT_NODES]; /* of node [number - 1] */
    uint32_t group_count;
    struct group_watches groups[];
};

struct stalls *stalls_create(uint32_t group_count)
{
    ensure(group_count <= LIMIT_GROUPS + 1);
    struct stalls *s = mem_alloc_zero(sizeof *s + group_count * sizeof s->groups[0]);
    s->group_count = group_count;
    for (uint32_t n = 0; n < LIMIT_NODES; n++) {
        buf_init(&s->reports[n].records, MIB);
    }
    return s;
}

void stalls_destroy(struct stalls *s)
{
    for (uint32_t n = 0; s != NULL && n < LIMIT_NODES; n++) {
        buf_deinit(&s->reports[n].records);
    }
    mem_free(s);
}

/* ---- watching -------------------------------------------------------------------------------- */

void stalls_tick(struct stalls *s)
{
    for (uint32_t n = 0; n < LIMIT_NODES; n++) {
        struct report *r = &s->reports[n];
        if (r->records.size > 0 && ++r->ticks > STALL_REPORT_TICKS) {
            buf_clear(&r->records, 0);
        }
    }
}

static struct watch next_watch(const struct group_watches *before, const struct stall_sample *now)
{
    for (unsigned i = 0; i < before->count; i++) {
        struct watch w = before->watches[i];
        if (w.id == now->lag.id && w.index == now->lag.index && w.work >= now->work) {
            w.ticks++;
            return w;
        }
    }
    return (struct watch){
        .id = now->lag.id,
        .index = now->lag.index,
        .work = now->work,
    };
}

void stalls_watch(struct stalls *s,
                  uint32_t group,
                  const struct stall_sample *samples,
                  unsigned count,
                  struct buf *report)
{
    ensure(group < s->group_count);
    ensure(count <= ENGINE_MEMBERS_MAX);
    struct group_watches now = {.count = count};
    for (unsigned i = 0; i < count; i++) {
        const struct replica_lag *lag = &samples[i].lag;
        now.watches[i] = next_watch(&s->groups[group], &samples[i]);
        if (now.watches[i].ticks >= STALL_TICKS + lag->next_bytes / STALL_BYTES_PER_TICK) {
            struct encoder e = encoder_append(report, RECORD_BYTES);
            encode_u16(&e, (uint16_t)group);
            encode_u16(&e, (uint16_t)replica_node(lag->id));
        }
    }
    s->groups[group] = now;
}

/* ---- the reports of all nodes ---------------------------------------------------------------- */

enum status stalls_receive(struct stalls *s, uint32_t from, struct bytes report)
{
    ensure(from > 0 && from <= LIMIT_NODES);
    if (report.size % RECORD_BYTES != 0 ||
        report.size / RECORD_BYTES > (size_t)s->group_count * ENGINE_MEMBERS_MAX) {
        return STATUS_MALFORMED;
    }
    for (size_t at = 0; at < report.size; at += RECORD_BYTES) {
        if (get_u16_le(report.data + at) >= s->group_count) {
            return STATUS_MALFORMED;
        }
    }
    struct report *r = &s->reports[from - 1];
    r->ticks = 0;
    buf_clear(&r->records, 0);
    if (report.size > 0) {
        buf_append_bytes(&r->records, report);
    }
    return STATUS_OK;
}

bool stalls_has_report(const struct stalls *s, uint32_t from)
{
    ensure(from > 0 && from <= LIMIT_NODES);
    return s->reports[from - 1].records.size > 0;
}

/* A voter and its leader may both name the same group. */
uint32_t stalls_count(const struct stalls *s, uint32_t node)
{
    bool is_counted[LIMIT_GROUPS + 1] = {false};
    uint32_t count = 0;
    for (uint32_t n = 0; n < LIMIT_NODES; n++) {
        for (struct decoder d = decoder_of(buf_bytes(&s->reports[n].records)); d.rest.size > 0;) {
            uint32_t group = decode_u16(&d);
            if (decode_u16(&d) == node && !is_counted[group]) {
                is_counted[group] = true;
                count++;
            }
        }
    }
    return count;
}
