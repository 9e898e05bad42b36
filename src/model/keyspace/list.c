#include "model/keyspace/list.h"

#include "model/keyspace/budget.h"
#include "model/keyspace/element.h"

/*
 * Freeing a page inside a tree writes a row, whereas the pages of a replaced tree go by a chore. So
 * a list with this many pages is trimmed by copying, if at most one in so many elements stays.
 */
#define TRIM_COPY_PAGES_MIN 32u
#define TRIM_COPY_ONE_IN 8u

/* Returns the lowest rank of the `count` elements that follow the first `skipped` from one end. */
static uint64_t lowest_rank(const struct tree *t,
                            enum list_end end,
                            uint64_t skipped,
                            uint64_t count)
{
    return end == LIST_END_HEAD ? skipped : t->count - skipped - count;
}

void list_push(struct tree *t, enum list_end end, struct bytes value)
{
    tree_insert(t, lowest_rank(t, end, 0, 0), &(struct item){.value = value});
}

void list_pop(struct tree *t, enum list_end end, uint64_t count)
{
    tree_remove(t, lowest_rank(t, end, 0, count), count);
}

void list_move(struct tree *from, enum list_end from_end, struct tree *to, enum list_end to_end)
{
    struct item item;
    list_range(from, from_end, 0, 1);
    if (!tree_next(from, &item)) {
        return;
    }
    struct blob *held = tree_hold(from);
    list_pop(from, from_end, 1);
    if (tree_status(from) == STATUS_OK) {
        list_push(to, to_end, item.value);
    }
    blob_unref(held);
}

void list_range(struct tree *t, enum list_end end, uint64_t skipped, uint64_t count)
{
    enum tree_direction direction = end == LIST_END_HEAD ? TREE_FORWARD : TREE_BACKWARD;
    tree_range(t, lowest_rank(t, end, skipped, 1), count, direction);
}

bool list_find_next(struct tree *t, struct bytes value)
{
    struct item item;
    while (tree_next(t, &item)) {
        if (element_equal(t, item.value, value)) {
            return true;
        }
    }
    return false;
}

uint64_t list_remove_equal(struct tree *t, enum list_end end, struct bytes value, uint64_t most)
{
    uint64_t removed = 0;
    list_range(t, end, 0, t->count);
    while (removed < most && list_find_next(t, value)) {
        uint64_t skipped = end == LIST_END_HEAD ? t->rank : t->count - 1 - t->rank;
        uint64_t run = 1;
        struct item item;
        while (removed + run < most && tree_next(t, &item) && element_equal(t, item.value, value)) {
            run++;
        }
        tree_remove(t, lowest_rank(t, end, skipped, run), run);
        removed += run;
        list_range(t, end, skipped, t->count - skipped);
    }
    return removed;
}

/* Returns false, and leaves the list as it is, if the elements are too large to be copied. */
static bool trim_by_copying(struct tree *t, uint64_t first, uint64_t count)
{
    struct tree kept;
    struct item item;
    tree_open_successor(t, &kept);
    tree_range(t, first, count, TREE_FORWARD);
    while (tree_status(&kept) == STATUS_OK && tree_next(t, &item)) {
        list_push(&kept, LIST_END_TAIL, item.value);
    }
    if (tree_status(&kept) == STATUS_TOO_LARGE ||
        (tree_is_good(t) && budget_retry(t->pages.view))) {
        tree_close(&kept);
        return false;
    }
    tree_adopt(t, &kept);
    return true;
}

void list_trim(struct tree *t, uint64_t first, uint64_t count)
{
    bool do_few_stay =
        t->pages.extent.count >= TRIM_COPY_PAGES_MIN && count <= t->count / TRIM_COPY_ONE_IN;
    if (!do_few_stay || !trim_by_copying(t, first, count)) {
        list_pop(t, LIST_END_TAIL, t->count - first - count);
        list_pop(t, LIST_END_HEAD, first);
    }
}
