#include "base/deadlines.h"

#include <stddef.h>

#include "base/assert.h"

static int compare(const struct deadline *a, const struct deadline *b)
{
    if (a->due_us != b->due_us) {
        return a->due_us < b->due_us ? -1 : 1;
    }
    return (a->order > b->order) - (a->order < b->order);
}

/* Not all of what the macros generate is used here. */
#define TREE_FUNCTION __attribute__((unused)) static
RB_PROTOTYPE_INTERNAL(deadline_tree, deadline, link, compare, TREE_FUNCTION)
RB_GENERATE_INTERNAL(deadline_tree, deadline, link, compare, TREE_FUNCTION)

void deadlines_set(struct deadlines *all, struct deadline *d, uint64_t due_us, uint64_t order)
{
    deadlines_remove(all, d);
    *d = (struct deadline){.due_us = due_us, .order = order, .is_set = true};
    const struct deadline *equal = RB_INSERT(deadline_tree, &all->tree, d);
    ensure(equal == NULL);
    all->count++;
}

void deadlines_remove(struct deadlines *all, struct deadline *d)
{
    if (d->is_set) {
        ensure(all->count > 0);
        RB_REMOVE(deadline_tree, &all->tree, d);
        d->is_set = false;
        all->count--;
    }
}

struct deadline *deadlines_first(const struct deadlines *all)
{
    struct deadline_tree tree = all->tree; /* RB_MIN does not take a constant tree. */
    return RB_MIN(deadline_tree, &tree);
}

struct deadline *deadlines_next(struct deadline *d)
{
    return RB_NEXT(deadline_tree, NULL, d);
}

uint64_t deadlines_first_us(const struct deadlines *all)
{
    const struct deadline *first = deadlines_first(all);
    return first != NULL ? first->due_us : UINT64_MAX;
}
