#include "model/keyspace/pages.h"

#include "base/endian.h"
#include "base/mem.h"
#include "model/data/slot.h"
#include "model/keyspace/budget.h"

#define NUMBER_BYTES 4u
#define NEIGHBOURS 16u
/* A leaf has about this size after a split. A prefetch beyond a smaller page does no harm. */
#define WARMED_BYTES (LIMIT_PAGE_BYTES / 2)

/* A page is kept at the index of its number modulo PAGES_AHEAD_MAX, as it is stored. */
struct kept_page {
    uint32_t number;
    struct blob *page;
};

/*
 * This is a value of `more`: the changed ones among some pages with consecutive numbers. With a
 * node for each page, walking and freeing the map would take almost half of the step that saves it.
 */
struct neighbours {
    struct blob *pages[NEIGHBOURS];
};

_Static_assert(offsetof(struct blob, data) % _Alignof(struct neighbours) == 0,
               "they lie in a blob");

static struct neighbours *neighbours_in(struct blob *value)
{
    return (struct neighbours *)(void *)value->data;
}

static struct bytes key_of(uint32_t number, uint8_t out_key[NUMBER_BYTES])
{
    put_u32_be(out_key, number - number % NEIGHBOURS);
    return bytes_of(out_key, NUMBER_BYTES);
}

/* Returns the place of a page in p->more, or NULL if none of its neighbours is there either. */
static struct blob **find_more(const struct pages *p, uint32_t number)
{
    uint8_t key[NUMBER_BYTES];
    struct omap_item item;
    bool is_there = p->more != NULL && omap_get(p->more, key_of(number, key), &item);
    return is_there ? &neighbours_in(item.value)->pages[number % NEIGHBOURS] : NULL;
}

static struct blob **add_more(struct pages *p, uint32_t number)
{
    uint8_t key[NUMBER_BYTES];
    struct blob *value = blob_create(sizeof(struct neighbours));
    *neighbours_in(value) = (struct neighbours){0};
    if (p->more == NULL) {
        p->more = mem_alloc_zero(sizeof *p->more);
    }
    omap_put(p->more, key_of(number, key), value);
    return &neighbours_in(value)->pages[number % NEIGHBOURS];
}

static void free_more(struct pages *p)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    while (omap_next(p->more, &at, &item)) {
        for (uint32_t i = 0; i < NEIGHBOURS; i++) {
            blob_unref(neighbours_in(item.value)->pages[i]);
        }
    }
    omap_deinit(p->more);
    mem_free(p->more);
    p->more = NULL;
}

/* Returns the index of the page in p->few, or p->few_count. */
static uint32_t find_few(const struct pages *p, uint32_t number)
{
    uint32_t i = 0;
    while (i < p->few_count && p->few_numbers[i] != number) {
        i++;
    }
    return i;
}

static struct blob *find_changed(const struct pages *p, uint32_t number)
{
    uint32_t i = find_few(p, number);
    if (i < p->few_count) {
        return p->few[i];
    }
    struct blob **place = find_more(p, number);
    return place != NULL ? *place : NULL;
}

static void put_changed(struct pages *p, uint32_t number, struct blob *page)
{
    uint32_t i = find_few(p, number);
    if (i < p->few_count) {
        blob_unref(p->few[i]);
        p->few[i] = page;
    } else if (i < PAGES_FEW) {
        p->few_numbers[i] = number;
        p->few[p->few_count++] = page;
    } else {
        struct blob **place = find_more(p, number);
        place = place != NULL ? place : add_more(p, number);
        blob_unref(*place);
        *place = page;
    }
}

void pages_open(struct pages *p, struct view *view, struct bytes key, const struct extent *extent)
{
    *p =
        (struct pages){.view = view, .key = key, .extent = *extent, .charge_min = LIMIT_PAGE_BYTES};
}

void pages_close(struct pages *p)
{
    if (p->budgeted_bytes > 0) {
        p->view->execution->budget.page_bytes -= p->budgeted_bytes;
        p->budgeted_bytes = 0;
    }
    while (p->few_count > 0) {
        blob_unref(p->few[--p->few_count]);
    }
    if (p->more != NULL) {
        free_more(p);
    }
    if (p->kept != NULL) {
        for (uint32_t i = 0; i < PAGES_AHEAD_MAX; i++) {
            blob_unref(p->kept[i].page);
        }
        mem_free(p->kept);
        p->kept = NULL;
    }
}

void pages_abandon(struct pages *p)
{
    pages_close(p);
    p->charged_bytes = 0;
    p->extent = (struct extent){0};
}

void pages_afford(struct pages *p, uint64_t held_bytes)
{
    if (p->status == STATUS_OK && !budget_allows_held(p->view, held_bytes)) {
        p->status = STATUS_NOT_CACHED;
    }
}

void pages_charge(struct pages *p, uint64_t more_bytes)
{
    p->charged_bytes += more_bytes;
    if (p->view->execution != NULL) {
        p->view->execution->changed_bytes = p->charged_bytes;
    }
    pages_fail(p, p->charged_bytes > LIMIT_CHANGED_PAGES_BYTES ? STATUS_TOO_LARGE : STATUS_OK);
}

void pages_damaged(struct pages *p)
{
    if (p->status == STATUS_OK) {
        p->view->ops->damaged(p->view);
        budget_void(p->view);
        p->status = STATUS_NOT_CACHED;
    }
}

/* ---- reading --------------------------------------------------------------------------------- */

void pages_keep(struct pages *p)
{
    if (p->kept == NULL) {
        p->kept = mem_alloc_zero(PAGES_AHEAD_MAX * sizeof *p->kept);
    }
}

struct blob *pages_peek(struct pages *p, uint32_t number)
{
    if (number >= p->extent.count) {
        pages_damaged(p);
    }
    if (p->status != STATUS_OK) {
        return NULL;
    }
    struct blob *page = find_changed(p, number);
    if (page != NULL) {
        return blob_ref(page);
    }
    struct kept_page *kept = p->kept != NULL ? &p->kept[number % PAGES_AHEAD_MAX] : NULL;
    if (kept != NULL && kept->page != NULL && kept->number == number) {
        return blob_ref(kept->page);
    }
    struct page_name name = extent_page(&p->extent, number);
    enum status status = p->view->ops->get_page(p->view, &name, &page);
    if (status == STATUS_NOT_FOUND) {
        pages_damaged(p);
    }
    if (status != STATUS_OK) {
        return NULL;
    }
    /* Most pages are not in the CPU cache. Waiting for the size first would double the wait. */
#pragma GCC unroll 8
    for (uintptr_t at = 0; at < WARMED_BYTES; at += CPU_LINE_BYTES) {
        __builtin_prefetch((const void *)((uintptr_t)page + at));
    }
    page = blob_ref(page); /* The view lends the page only until the command pauses. */
    if (kept != NULL) {
        blob_unref(kept->page);
        *kept = (struct kept_page){number, blob_ref(page)};
    }
    if (!pages_spend(p, WORK_PAGE)) {
        blob_unref(page);
        return NULL;
    }
    return page;
}

struct blob *pages_get(struct pages *p, uint32_t number)
{
    struct blob *page = NULL;
    while ((page = pages_peek(p, number)) == NULL && p->status == STATUS_OK) {
        p->has_waited = true;
        p->status = view_pause(p->view) ? STATUS_OK : STATUS_NOT_CACHED;
    }
    return page;
}

struct blob *pages_get_towards(struct pages *p, uint32_t number, uint32_t last)
{
    struct blob *page = pages_peek(p, number);
    for (uint32_t i = 0, next = number; page == NULL && i < PAGES_AHEAD_MAX && next != last; i++) {
        next = next < last ? next + 1 : next - 1;
        blob_unref(pages_peek(p, next));
    }
    return page != NULL ? page : pages_get(p, number);
}

uint64_t pages_sample(struct pages *p, uint64_t most, uint64_t bytes_max)
{
    uint32_t all = p->extent.count;
    uint64_t count = MIN(most, all);
    uint64_t sum = 0;
    uint64_t read = 0;
    for (; read < count && sum < bytes_max && p->status == STATUS_OK; read++) {
        uint32_t number = (uint32_t)(read * all / count);
        struct blob *page = pages_get_towards(p, number, count == all ? all - 1 : number);
        sum += page != NULL ? page->size : 0;
        blob_unref(page);
    }
    return read > 0 ? sum + sum / read * (all - read) : 0;
}

/* ---- changing -------------------------------------------------------------------------------- */

uint32_t pages_add(struct pages *p)
{
    if (!(view_has_pages(p->view) || p->is_scratch) || p->extent.count == UINT32_MAX) {
        pages_fail(p, STATUS_TOO_LARGE);
        return 0;
    }
    if (p->extent.count == 0) {
        struct extent_id *next = &p->view->execution->extent_next;
        p->extent = (struct extent){.id = *next, .slot = slot_of_key(p->key)};
        next->serial++;
    }
    return p->extent.count++;
}

void pages_set(struct pages *p, uint32_t number, struct blob *page)
{
    if (number >= p->extent.count) {
        pages_damaged(p);
    }
    const struct blob *old = find_changed(p, number);
    if (budget_bytes(p->view) > 0) {
        uint64_t change = budget_page_charge(page) - budget_page_charge(old);
        budget_note_element(p->view, budget_page_charge(page));
        p->budgeted_bytes += change;
        p->view->execution->budget.page_bytes += change;
        pages_afford(p, p->view->execution->budget.page_bytes);
    }
    uint64_t more = view_page_charge(page, p->charge_min) - view_page_charge(old, p->charge_min);
    put_changed(p, number, page);
    (void)pages_spend(p, WORK_PAGE);
    pages_charge(p, more);
}

bool pages_is_own(const struct pages *p, uint32_t number, const struct blob *page)
{
    return page->refs == 2 && find_changed(p, number) == page;
}

void pages_overwrite(struct pages *p,
                     uint32_t number,
                     struct blob *old,
                     size_t offset,
                     struct bytes piece)
{
    size_t end = offset + piece.size;
    if (old != NULL && old->size >= end && pages_is_own(p, number, old)) {
        memcpy(old->data + offset, piece.data, piece.size);
    } else if (old != NULL && pages_spend(p, MAX(old->size, end))) {
        size_t old_size = old->size;
        struct blob *page = blob_create(MAX(old_size, end));
        memcpy(page->data, blob_bytes(old).data, old_size);
        memset(page->data + old_size, 0, page->size - old_size);
        memcpy(page->data + offset, piece.data, piece.size);
        pages_set(p, number, page);
    }
    blob_unref(old);
}

static void save_page(struct pages *p, uint32_t number, struct blob *page)
{
    struct page_name name = extent_page(&p->extent, number);
    p->view->ops->put_page(p->view, &name, blob_ref(page));
}

struct page_batch {
    struct page_name names[VIEW_WARMED_PAGES];
    struct blob *pages[VIEW_WARMED_PAGES];
    unsigned count;
};

/* So many pages are not in the CPU cache. Loading some together lets the waits overlap. */
static void save_batch(struct pages *p, struct page_batch *b)
{
    const struct view_ops *ops = p->view->ops;
    if (ops->warm_pages != NULL && b->count == VIEW_WARMED_PAGES) {
        ops->warm_pages(p->view, b->names);
    }
    for (unsigned i = 0; i < b->count; i++) {
        ops->put_page(p->view, &b->names[i], blob_ref(b->pages[i]));
    }
    b->count = 0;
}

static void save_more(struct pages *p)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    struct page_batch b = {.count = 0};
    while (omap_next(p->more, &at, &item)) {
        for (uint32_t i = 0; i < NEIGHBOURS; i++) {
            struct blob *page = neighbours_in(item.value)->pages[i];
            if (page == NULL) {
                continue;
            }
            __builtin_prefetch(page);
            b.names[b.count] = extent_page(&p->extent, get_u32_be(item.key.data) + i);
            b.pages[b.count++] = page;
            if (b.count == VIEW_WARMED_PAGES) {
                save_batch(p, &b);
            }
        }
    }
    save_batch(p, &b);
}

void pages_save(struct pages *p, const struct object *object)
{
    ensure(p->status == STATUS_OK);
    for (uint32_t i = 0; i < p->few_count; i++) {
        save_page(p, p->few_numbers[i], p->few[i]);
    }
    if (p->more != NULL) {
        save_more(p);
    }
    struct object saved = *object;
    saved.extent = p->extent;
    enum status status = view_put(p->view, p->key, &saved);
    ensure(status == STATUS_OK); /* The command has read the key. */
}
