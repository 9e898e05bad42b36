#include "model/keyspace/tree/tree_loader.h"

#include "model/keyspace/tree/tree_internal.h"

/* The key borrows from the block's page, which the tree holds until it is saved. */
struct loaded_link {
    struct bytes key;
    uint8_t value[BLOCK_LINK_BYTES];
};

void tree_loader_begin(struct tree_loader *l, struct tree *t)
{
    ensure(t->count == 0 && t->pages.extent.count == 0);
    l->tree = t;
    l->height = 0;
    l->block_bytes = BLOCK_HEADER_BYTES;
    l->used = 0;
    buf_init(&l->links, BUF_UNBOUNDED); /* LIMIT_CHANGED_PAGES_BYTES bounds it. */
    buf_init(&l->items, BUF_UNBOUNDED);
}

static struct blob *build(struct tree_loader *l, const struct item *items, size_t count)
{
    struct pages *p = &l->tree->pages;
    struct blob *block =
        p->status == STATUS_OK ? block_build(p->view, l->height, items, (uint32_t)count) : NULL;
    pages_fail(p, block != NULL ? STATUS_OK : STATUS_NOT_CACHED);
    return block;
}

/* Returns a block of the waiting items, or NULL if there are none or the tree has failed. */
static struct blob *take_block(struct tree_loader *l)
{
    size_t count = l->items.size / sizeof(struct item);
    struct blob *block = count > 0 ? build(l, (const void *)l->items.data, count) : NULL;
    l->items.size = 0;
    l->block_bytes = BLOCK_HEADER_BYTES;
    l->used = 0;
    return block;
}

/* Makes a page of the block, which may be NULL, and takes over the reference. */
static void store(struct tree_loader *l, struct blob *page)
{
    if (page == NULL) {
        return;
    }
    struct bytes block = blob_bytes(page);
    struct link link = {
        .page = pages_add(&l->tree->pages),
        .bytes = tree_link_bytes(l->tree, block),
        .count = block_elements(block, block_count(block)),
    };
    struct loaded_link loaded = {.key = block_item(block, 0).key};
    block_link_encode(link, loaded.value);
    buf_append(&l->links, &loaded, sizeof loaded);
    pages_set(&l->tree->pages, link.page, page);
}

static struct bytes keep(struct tree_loader *l, struct bytes bytes)
{
    uint8_t *copy = l->bytes + l->used;
    if (bytes.size > 0) {
        memcpy(copy, bytes.data, bytes.size);
    }
    l->used += bytes.size;
    return bytes_of(copy, bytes.size);
}

static void add(struct tree_loader *l, const struct item *item)
{
    size_t size = block_item_bytes(item);
    if (l->block_bytes + size > BLOCK_BYTES_MAX) {
        store(l, take_block(l));
    }
    if (l->block_bytes + size > BLOCK_BYTES_MAX) {
        store(l, build(l, item, 1));
        return;
    }
    struct item *copy = (void *)buf_reserve(&l->items, sizeof *copy);
    copy->key = keep(l, item->key);
    copy->field = keep(l, item->field);
    copy->value = keep(l, item->value);
    buf_extend(&l->items, sizeof *copy);
    l->block_bytes += size;
}

void tree_loader_add(struct tree_loader *l, const struct item *item)
{
    if (pages_spend(&l->tree->pages, WORK_ITEM + WORK_MISS)) {
        l->tree->count++;
        l->tree->item_bytes += block_item_bytes(item);
        add(l, item);
    }
}

/* Finishes the blocks of one height, and adds the links to them as the items of the next. */
static void ascend(struct tree_loader *l)
{
    store(l, take_block(l));
    struct buf below = l->links;
    const struct loaded_link *links = (const void *)below.data;
    buf_init(&l->links, below.size_max);
    l->height++;
    for (size_t i = 0; i < below.size / sizeof *links && pages_spend(&l->tree->pages, WORK_ITEM);
         i++) {
        add(l,
            &(struct item){.key = links[i].key,
                           .value = bytes_of(links[i].value, BLOCK_LINK_BYTES)});
    }
    buf_deinit(&below);
}

void tree_loader_end(struct tree_loader *l)
{
    struct tree *t = l->tree;
    while (l->links.size > 0 && tree_is_good(t)) {
        ascend(l);
    }
    struct blob *root = take_block(l);
    if (root != NULL) {
        ensure(l->height < TREE_HEIGHT_MAX);
        t->is_changed = true;
        tree_stop_set(&t->path[0], NULL);
        t->height = l->height;
        tree_stop_set(&t->path[t->height], root);
    }
    buf_deinit(&l->links);
    buf_deinit(&l->items);
}
