#include "model/keyspace/page_view.h"
#include "model/keyspace/type.h"

TEST(every_collection_has_a_whole_row)
{
    for (enum object_type type = OBJECT_TYPE_LIST; type < OBJECT_TYPE_END; type++) {
        const struct type_ops *ops = type_ops(type);
        if (!type_is_tree(type)) {
            CHECK(ops->name != NULL && ops->count == NULL && ops->verify == NULL);
            continue;
        }
        CHECK(ops->name != NULL && ops->small_encoding != NULL && ops->large_encoding != NULL);
        bool is_log = type == OBJECT_TYPE_STREAM || type == OBJECT_TYPE_TIMESERIES;
        CHECK((ops->count != NULL && ops->decode != NULL) == !is_log);
        CHECK((ops->remove == NULL) == (ops->load == NULL));
        CHECK(!ops->has_values || !ops->has_scores);
    }
}

static void load_and_remove(enum object_type type, struct bytes name)
{
    const struct type_ops *ops = type_ops(type);
    struct bytes value = bytes_of_text(ops->has_values ? "value" : "");
    struct page_view p;
    struct tree t;
    struct worktable w;
    struct item item = {0};
    page_view_init(&p);
    tree_open_new(&t, &p.view, bytes_of_text("key"), type);
    worktable_init(&w, &t, 1, 7);
    worktable_put(&w, name, value)->score = 2;
    ops->load(&w);
    worktable_deinit(&w);
    CHECK_EQ(ops->count(&t), 1);
    tree_range(&t, 0, t.count, TREE_FORWARD);
    while (tree_next(&t, &item)) {
        struct element_parts parts = ops->decode(&t, &item);
        CHECK_BYTES(parts.name, name);
        CHECK_BYTES(parts.value, value);
        CHECK(parts.score == (ops->has_scores ? 2 : 0));
    }
    CHECK(ops->remove(&t, name));
    CHECK(tree_is_good(&t) && t.count == 0);
    tree_close(&t);
    page_view_deinit(&p);
}

TEST(the_operations_agree_in_the_small_and_the_large_encoding)
{
    static const uint8_t long_name[100] = {'x'};
    for (enum object_type type = OBJECT_TYPE_LIST; type < OBJECT_TYPE_END; type++) {
        if (type_ops(type)->load != NULL) {
            load_and_remove(type, bytes_of_text("1"));
            load_and_remove(type, bytes_of(long_name, sizeof long_name));
        }
    }
}
