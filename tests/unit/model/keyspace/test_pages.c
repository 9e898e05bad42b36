#include "model/keyspace/page_view.h"

static void open_empty(struct page_view *v, struct pages *out_pages)
{
    page_view_init(v);
    pages_open(out_pages, &v->view, bytes_of_text("k"), &(struct extent){0});
}

TEST(changed_pages_are_limited_and_each_counts_once)
{
    struct page_view v;
    struct pages p;
    open_empty(&v, &p);
    struct blob *page = blob_create(MIB);
    for (uint64_t i = 0; i < LIMIT_CHANGED_PAGES_BYTES / MIB; i++) {
        pages_set(&p, pages_add(&p), blob_ref(page));
    }
    pages_set(&p, 0, page);
    CHECK_EQ(p.status, STATUS_OK);
    pages_set(&p, pages_add(&p), blob_create(0));
    CHECK_EQ(p.status, STATUS_TOO_LARGE);
    pages_close(&p);
}

TEST(each_extent_gets_a_new_id)
{
    struct page_view v;
    struct pages p;
    open_empty(&v, &p);
    CHECK_EQ(pages_add(&p), 0);
    struct extent first = p.extent;
    pages_abandon(&p);
    CHECK_EQ(pages_add(&p), 0);
    CHECK(!extent_is_same(&first, &p.extent));
    pages_close(&p);
}

TEST(no_page_is_added_below_the_level)
{
    struct page_view v;
    struct pages p;
    open_empty(&v, &p);
    v.execution.has_pages = false;
    (void)pages_add(&p);
    CHECK_EQ(p.status, STATUS_TOO_LARGE);
    pages_close(&p);
}

TEST(an_absent_page_is_damage)
{
    struct page_view v;
    struct pages p;
    open_empty(&v, &p);
    CHECK(pages_get(&p, pages_add(&p)) == NULL);
    CHECK(v.is_damaged);
    pages_close(&p);
}
