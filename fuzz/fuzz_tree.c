/*
 * Fuzzes a tree whose root and pages are any bytes. Each call must end, and a failure must be
 * reported as damage. The input is a script, the object's value and the pages, each behind a u16
 * size.
 */
#include "model/keyspace/verify.h"

#define PAGES_MAX 16u
#define STEPS_MAX 32u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct blob *stored[PAGES_MAX];
static bool is_damaged;

static enum status get_page(struct view *v, const struct page_name *name, struct blob **out_page)
{
    (void)v;
    *out_page = name->number < PAGES_MAX ? stored[name->number] : NULL;
    return *out_page != NULL ? STATUS_OK : STATUS_NOT_FOUND;
}

static void damaged(struct view *v)
{
    (void)v;
    is_damaged = true;
}

static struct bytes take(struct bytes *rest)
{
    if (rest->size < 2) {
        return bytes_of(rest->data, 0);
    }
    size_t size = get_u16_le(rest->data);
    struct bytes part = bytes_of(rest->data + 2, size < rest->size - 2 ? size : rest->size - 2);
    *rest = bytes_of(part.data + part.size, rest->size - 2 - part.size);
    return part;
}

/* A step has three bytes: what to do, where, and how much. */
static void run_step(struct tree *t, const uint8_t *step)
{
    static const uint8_t zeros[UINT8_MAX * 20];
    struct item item = {.key = bytes_of(step + 1, 1),
                        .value = bytes_of(zeros, (size_t)step[2] * 20)};
    uint64_t rank = t->count > 0 ? step[1] % t->count : 0;
    uint64_t count = step[2] < t->count - rank ? step[2] : t->count - rank;
    switch (t->count > 0 ? step[0] % 7 : 0) {
    case 0:
        tree_insert(t, t->count - rank, &item);
        break;
    case 1:
        tree_insert_sorted(t, &item);
        break;
    case 2:
        tree_replace(t, rank, &item);
        break;
    case 3:
        tree_remove(t, rank, count);
        break;
    case 4:
        rank = tree_rank_of(t, item.key);
        ensure(rank <= t->count);
        break;
    default:
        if (step[0] % 7 == 5) {
            tree_range(t, rank, count, TREE_FORWARD);
        } else {
            tree_range(t, t->count - 1 - rank, count, TREE_BACKWARD);
        }
        while (tree_next(t, &item)) {
            ensure(t->rank < t->count);
        }
    }
}

/* A load gives the verifier such bytes as any type. */
static void verify(struct view *view, struct object object)
{
    while (object.extent.count > 0 && stored[object.extent.count - 1]->size == 0) {
        object.extent.count--;
    }
    for (object.type = OBJECT_TYPE_STRING; object.type < OBJECT_TYPE_END; object.type++) {
        struct verifier v;
        verifier_open(&v, NULL, &object);
        for (uint32_t i = 0; i < object.extent.count; i++) {
            verifier_page(&v, i, blob_bytes(stored[i]));
        }
        verifier_finish(&v, view);
        enum status status = verifier_close(&v);
        ensure(status == STATUS_OK || status == STATUS_CORRUPT);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct view_ops ops = {.get_page = get_page, .damaged = damaged};
    struct execution execution = {.has_pages = true,
                                  .has_leaf_sizes = true,
                                  .work_max = UINT64_MAX};
    struct view view = {.ops = &ops, .execution = &execution};
    struct bytes rest = bytes_of(data, size);
    struct bytes script = take(&rest);
    struct blob *value = blob_copy(take(&rest));
    struct object object = {.type = OBJECT_TYPE_LIST,
                            .value = blob_bytes(value),
                            .extent.count = PAGES_MAX};
    struct tree t;
    for (unsigned i = 0; i < PAGES_MAX; i++) {
        stored[i] = blob_copy(take(&rest));
    }
    verify(&view, object);
    is_damaged = false;
    tree_open(&t, &view, bytes_of_text("k"), &object);
    for (size_t i = 0; i < script.size / 3 && i < STEPS_MAX; i++) {
        run_step(&t, script.data + 3 * i);
    }
    ensure(is_damaged == (tree_status(&t) == STATUS_NOT_CACHED));
    tree_close(&t);
    blob_unref(value);
    for (unsigned i = 0; i < PAGES_MAX; i++) {
        blob_unref(stored[i]);
    }
    return 0;
}
