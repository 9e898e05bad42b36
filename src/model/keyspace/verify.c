#include "model/keyspace/verify.h"

#include "base/list.h"
#include "model/keyspace/string/string.h"
#include "model/keyspace/tree/tree_internal.h"
#include "model/keyspace/type.h"

static void require(struct verifier *v, bool is_sound)
{
    if (!is_sound) {
        pages_damaged(&v->tree.pages);
    }
}

static void on_damaged(struct view *view)
{
    container_of(view, struct verifier, view)->is_damaged = true;
}

static enum status get_page(struct view *view, const struct page_name *name, struct blob **out_page)
{
    struct view *pages = container_of(view, struct verifier, view)->pages;
    return pages->ops->get_page(pages, name, out_page);
}

static uint64_t link_hash(uint32_t page, unsigned height, uint64_t count)
{
    return promise_hash(PROMISE_LINK, (uint64_t)height << 32 | page, count);
}

static uint64_t unused_hash(uint32_t page)
{
    return page != TREE_NO_PAGE ? promise_hash(PROMISE_UNUSED_PAGE, page, 0) : 0;
}

/* The header must be valid. The key of a block's first link means nothing. */
static void verify_block(struct verifier *v, struct bytes block)
{
    unsigned height = block_height(block);
    size_t size = BLOCK_HEADER_BYTES;
    struct bytes previous = {0};
    for (uint32_t i = 0; i < block_count(block) && pages_spend(&v->tree.pages, WORK_ITEM); i++) {
        struct item item = block_item(block, i);
        size += block_item_bytes(&item);
        require(v, bytes_compare(previous, item.key) <= 0);
        if (height == 0 || i > 0) {
            previous = item.key;
        }
        if (height == 0) {
            require(v, type_ops(v->tree.type)->verify(v, &item));
        } else {
            struct link link = block_link(block, i);
            require(v, item.field.size == 0 && item.value.size == BLOCK_LINK_BYTES);
            /* A replica of an older build would take the size for a wrong count. */
            require(v,
                    link.bytes == 0 || v->view.execution == NULL || view_has_leaf_sizes(&v->view));
            v->balance += link_hash(link.page, height - 1, link.count);
        }
    }
    require(v, size == block.size);
}

static void verify_root(struct verifier *v)
{
    struct tree *t = &v->tree;
    const struct type_ops *ops = type_ops(t->type);
    struct bytes root = t->path[t->height].block;
    v->balance = unused_hash(t->free_page) + t->expiries.count * promise_hash(PROMISE_TIMER, 0, 0);
    require(v, ops->is_log || t->count > 0);
    require(v, ops->verify_row == NULL || ops->verify_row(v));
    require(v, t->count == block_elements(root, block_count(root)));
    require(v, t->expiries.horizon_ms <= INT64_MAX);
    verify_block(v, root);
}

void verifier_open(struct verifier *v, struct execution *execution, const struct object *object)
{
    static const struct view_ops ops = {.get_page = get_page, .damaged = on_damaged};
    v->balance = 0;
    v->item_bytes = 0;
    v->is_damaged = object->expires_ms > INT64_MAX;
    v->view = (struct view){.ops = &ops, .execution = execution};
    v->object = object;
    if (!type_is_tree(object->type)) {
        struct sparse sparse;
        v->is_damaged |= !string_has_sound_row(object, &sparse);
    } else {
        tree_open(&v->tree, &v->view, (struct bytes){0}, object);
        verify_root(v);
    }
}

static bool is_page_of_string(const struct object *object, uint32_t number, struct bytes page)
{
    size_t size = string_size_of(object);
    struct sparse sparse;
    uint32_t page_bytes = type_ops(object->type)->page_bytes;
    if (size <= (size_t)STRING_DENSE_PAGES * page_bytes) {
        return page.size <= page_bytes && (uint64_t)number * page_bytes + page.size <= size;
    }
    return sparse_decode(object, page_bytes, &sparse) &&
           sparse_verify_page(&sparse, object->extent.count, number, page);
}

void verifier_page(struct verifier *v, uint32_t number, struct bytes page)
{
    if (!type_is_tree(v->object->type)) {
        v->is_damaged |= !is_page_of_string(v->object, number, page);
    } else if (page.size == TREE_FREE_PAGE_BYTES) {
        v->balance += unused_hash(get_u32_le(page.data)) - unused_hash(number);
    } else if (block_is_valid(page)) {
        uint64_t count = block_elements(page, block_count(page));
        v->balance -= link_hash(number, block_height(page), count);
        verify_block(v, page);
    } else {
        require(v, false);
    }
}

/* Each leaf is in order by itself, so only the keys between leaves are left. */
static void verify_order(struct verifier *v)
{
    struct tree *t = &v->tree;
    uint8_t memory[BLOCK_KEY_BYTES_MAX];
    struct bytes previous = {0};
    tree_range(t, 0, t->count, TREE_FORWARD);
    for (struct item item; tree_next(t, &item);) {
        const struct tree_stop *stop = t->path;
        v->item_bytes += block_item_bytes(&item);
        while (stop->at == 0 && stop < &t->path[t->height]) {
            stop++;
        }
        if (stop > t->path && stop->at > 0) {
            struct bytes between = block_item(stop->block, stop->at).key;
            require(v,
                    bytes_compare(previous, between) <= 0 && bytes_compare(between, item.key) <= 0);
        }
        if (t->path[0].at + 1 == block_count(t->path[0].block)) {
            previous = bytes_copy(memory, item.key);
        }
    }
}

void verifier_finish(struct verifier *v, struct view *pages)
{
    enum object_type type = v->object->type;
    if (!type_is_tree(type)) {
        return;
    }
    v->pages = pages;
    require(v, v->balance == 0);
    if ((type != OBJECT_TYPE_LIST || verifier_measures(&v->view, v->object)) &&
        v->tree.height > 0) {
        verify_order(v);
    }
    if (type_ops(type)->verify_whole != NULL && tree_is_good(&v->tree)) {
        require(v, type_ops(type)->verify_whole(v));
    }
}

enum status verifier_close(struct verifier *v)
{
    enum status status = STATUS_OK;
    if (type_is_tree(v->object->type)) {
        status = tree_status(&v->tree);
        tree_close(&v->tree);
    }
    return v->is_damaged ? STATUS_CORRUPT : status;
}
