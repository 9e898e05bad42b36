/* This file judges the time series of backups, of standbys and of restored clusters. */
#include "base/mem.h"
#include "sim/clients/deltas/replayer.h"
#include "sim/clients/series/series.h"

/* Makes those states possible too that the image has, and could be seen since the time. */
static bool find_states(struct series_family *f, struct image *m, uint64_t since_us)
{
    struct series_batch *b = mem_alloc(sizeof *b);
    struct buf commands = buf_empty(BUF_UNBOUNDED);
    bool is_found = false;
    series_read_whole(b, f);
    (void)series_batch_put(b, f, &commands);
    (void)series_batch_take(b, image_run(m, 0, buf_bytes(&commands)));
    for (struct series_state *s = f->states; s < f->states + f->count; s++) {
        if (s->until_us >= since_us && series_agrees(f, s, b->commands, b->replies, b->count)) {
            s->is_possible = is_found = true;
        }
    }
    buf_deinit(&commands);
    mem_free(b);
    return is_found;
}

static void forget_states(struct series_family *f)
{
    for (size_t i = 0; i < f->count; i++) {
        f->states[i].is_possible = false;
    }
}

void series_judge_backup(struct series_clients *s, struct image *m, uint64_t since_us)
{
    for (unsigned name = 0; name < s->count; name++) {
        if (!find_states(&s->families[name], m, since_us)) {
            world_fail(s->writer.workload->world,
                       "a backup has the time series of family %u in no state of its time",
                       name);
        }
    }
    omap_each(item, &m->objects) {
        struct object o;
        if (object_of_row(item.value, &o) == STATUS_OK && o.type == OBJECT_TYPE_TIMESERIES) {
            s->queued += item.key.data[0] == DATABASE_MARKS ? 1 : 0;
            s->paged += object_has_pages(&o) ? 1 : 0;
        }
    }
}

/* Returns false if a fault has kept some reply away. */
static bool ask(struct series_batch *b, const struct series_family *f, struct tool *t)
{
    struct buf commands = buf_empty(BUF_UNBOUNDED);
    size_t count = series_batch_put(b, f, &commands);
    struct bytes told = tool_ask(t, buf_bytes(&commands), count);
    buf_deinit(&commands);
    return series_batch_take(b, told).size == 0 && told.size > 0;
}

static void judge(const struct series_batch *b,
                  const struct series_family *f,
                  struct tool *t,
                  const char *where)
{
    const struct series_command *wrong = series_batch_judge(b, f);
    if (wrong != NULL) {
        series_fail(t->world, where, f, b, wrong);
    }
}

void series_compare(struct series_clients *s, struct tool *t, struct image *m)
{
    struct series_batch *b = mem_alloc(sizeof *b);
    tool_hang_up(t); /* A new connection is in database 0. */
    for (unsigned name = 0; name < s->count && !tool_must_end(t); name++) {
        struct series_family *f = &s->families[name];
        series_read_whole(b, f);
        b->commands[b->count++] =
            (struct series_command){SERIES_MGET, .colour = SERIES_COLOURS, .is_latest = true};
        while (!ask(b, f, t) && !tool_must_end(t)) {
            tool_sleep(t, SECOND_US);
        }
        forget_states(f);
        (void)find_states(f, m, 0);
        judge(b, f, t, "a restored cluster");
    }
    mem_free(b);
}

void series_read_standby(struct series_clients *s, struct tool *t, struct replayer *r)
{
    struct series_batch *b = mem_alloc(sizeof *b);
    struct series_family *f = &s->families[prng_below(&t->prng, s->count)];
    unsigned reached = r->reached;
    series_draw_reads(b, &t->prng, f, 0);
    tool_hang_up(t);
    if (ask(b, f, t)) {
        forget_states(f);
        for (unsigned at = reached; at <= r->copied; at++) {
            (void)find_states(f, &r->old->moments.at[at].image, 0);
        }
        judge(b, f, t, "a standby");
        tally_add(&r->series_reads, t->world, r->may_be_open ? 0 : 1);
    }
    mem_free(b);
}
