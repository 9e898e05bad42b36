/* The network sees only bytes, so coverage points have to show what is repeated. */
#include "sim/checkers/repeats.h"

#include <string.h>

#include "base/assert.h"

struct search {
    const char *what;
    const struct coverage_point *found;
};

static void note_point(void *ctx, const struct coverage_point *point)
{
    struct search *s = ctx;
    s->found = strcmp(point->what, s->what) == 0 ? point : s->found;
}

uint64_t times_reached(const char *what)
{
    struct search s = {.what = what};
    reached_each(note_point, &s);
    ensure(s.found != NULL); /* A renamed point would hide its repeats. */
    return s.found->count;
}

struct repeats repeats_so_far(void)
{
    return (struct repeats){
        .requests = times_reached("router: no answer, sent again"),
        .pieces = times_reached("consensus: pieces of an entry asked for again"),
        .appends = times_reached("consensus: entries are sent again"),
        .refusals = times_reached("consensus: entries are refused"),
    };
}

void repeats_expect_none(struct world *w, const struct repeats *since)
{
    struct repeats now = repeats_so_far();
    if (now.requests > since->requests) {
        world_fail(w, "a request is sent twice without a fault");
    } else if (now.pieces > since->pieces) {
        world_fail(w, "a large entry is fetched twice without a fault");
    } else if (now.appends - since->appends > now.refusals) {
        world_fail(w, "entries that nobody has refused are sent twice without a fault");
    }
}
