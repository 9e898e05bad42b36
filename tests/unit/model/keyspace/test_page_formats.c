/* These are the golden bytes of all that is stored for objects with pages. */
#include "model/keyspace/effects.h"
#include "model/keyspace/page_view.h"
#include "model/keyspace/tree/tree.h"

#define LITERAL(text) bytes_of(text, sizeof(text) - 1)
#define U32(low) low "\0\0\0"
#define U64(low) U32(low) U32("\0")
#define U64_BE(low) "\0\0\0\0\0\0\0" low
#define NAME "\1\2" U64_BE("\3") U64_BE("\4") "\0\0\0\5"

static const struct page_name name = {.slot = 0x102, .extent = {3, 4}, .number = 5};

TEST(a_packed_tree)
{
    static const char golden[] = U64("\2") "\xff\xff\xff\xff" U32("\7") /* count, free page, seed */
        "\0\0\2\0"                                                      /* a leaf of two items */
        "\0\0\6\0"                                                      /* their offsets */
        "\1\2kffv\1\0lw";
    struct page_view v;
    struct tree t;
    page_view_init(&v);
    tree_open(&t, &v.view, LITERAL("k"), &(struct object){.type = OBJECT_TYPE_HASH});
    t.seed = 7;
    tree_insert_sorted(&t, &(struct item){.key = LITERAL("l"), .value = LITERAL("w")});
    tree_insert_sorted(&t, &(struct item){LITERAL("k"), LITERAL("ff"), LITERAL("v")});
    tree_save(&t);
    tree_close(&t);
    CHECK_BYTES(page_view_object(&v).value, LITERAL(golden));
    page_view_deinit(&v);
}

TEST(a_link_and_a_long_field)
{
    static const uint8_t field[UINT8_MAX];
    uint8_t link[BLOCK_LINK_BYTES];
    struct view view = {0};
    block_link_encode((struct link){.page = 3, .count = 4}, link);
    struct item item = {.key = LITERAL("k"), .value = bytes_of(link, sizeof link)};
    struct blob *block = block_build(&view, 2, &item, 1);
    CHECK_BYTES(blob_bytes(block), LITERAL("\2\0\1\0\0\0\1\0k" U32("\3") U64("\4")));
    blob_unref(block);
    block_link_encode((struct link){.page = 3, .bytes = 5, .count = 4}, link);
    block = block_build(&view, 1, &item, 1);
    CHECK_BYTES(blob_bytes(block), LITERAL("\1\0\1\0\0\0\1\0k" U32("\3") U32("\4") U32("\5")));
    blob_unref(block);
    block = block_build(&view, 0, &(struct item){.field = bytes_of(field, sizeof field)}, 1);
    CHECK_BYTES(bytes_of(block->data, block->size - sizeof field),
                LITERAL("\0\0\1\0\0\0\0\xff" U32("\xff")));
    blob_unref(block);
}

TEST(an_object_with_an_extent)
{
    static const char golden[] = "\2\1\0\0\0\0\0\0" U64("\2") U64("\1") U64("\0") /* header */
        U64("\3") U64("\4") U32("\6") U32("\5") "\2\1\7\0v";
    struct object o;
    struct extent extent = {.id = {3, 4}, .count = 6, .unmoved = 5, .slot = 0x102, .old_slot = 7};
    CHECK_EQ(object_decode(LITERAL(golden), &o), STATUS_OK);
    CHECK_EQ(o.type, OBJECT_TYPE_LIST);
    CHECK_BYTES(o.value, LITERAL("v"));
    CHECK_EQ(extent_page(&o.extent, 4).slot, 7);
    CHECK_EQ(extent_page(&o.extent, 5).slot, 0x102);
    o.extent = extent;
    struct blob *row = object_row(&o, NULL);
    CHECK_BYTES(blob_bytes(row), LITERAL(golden));
    blob_unref(row);
    o.item_bytes = 0x060504030201;
    row = object_row(&o, NULL);
    CHECK_BYTES(bytes_of(row->data, 9), LITERAL("\2\1\1\2\3\4\5\6\2"));
    CHECK_EQ(object_of_row(row, &o), STATUS_OK);
    CHECK_EQ(o.item_bytes, 0x060504030201u);
    blob_unref(row);
    CHECK_EQ(object_decode(bytes_of(golden, OBJECT_HEADER_BYTES + EXTENT_BYTES - 1), &o),
             STATUS_CORRUPT);
}

TEST(row_keys_of_a_page_and_a_chore)
{
    struct keyspace space = {.group = 1, .generation = 2, .database = 3, .epoch = 4};
    struct buf out;
    buf_init(&out, KIB);
    row_key_append_page(&out, &space, &name);
    CHECK_BYTES(buf_bytes(&out), LITERAL("\0\1\0\0\0\2p\3\0\0\0\4" NAME));
    buf_clear(&out, KIB);
    row_key_append_chore(&out, &space, 5);
    CHECK_BYTES(buf_bytes(&out), LITERAL("\0\1\0\0\0\2q\3\0\0\0\4" U64_BE("\5")));
    buf_deinit(&out);
}

TEST(the_effect_of_a_page)
{
    struct bytes golden = LITERAL("\4\3\0\0" U32("\x16") U32("\1") NAME "p");
    struct effect e = {.kind = EFFECT_PAGE, .database = 3, .name = name, .page = LITERAL("p")};
    struct buf out;
    buf_init(&out, KIB);
    effect_append(&out, &e);
    CHECK_BYTES(buf_bytes(&out), golden);
    CHECK(!effects_are_plain(golden));
    struct bytes rest = golden;
    CHECK_EQ(effect_take(&rest, &e), STATUS_OK);
    buf_clear(&out, KIB);
    effect_append(&out, &e);
    CHECK_BYTES(buf_bytes(&out), golden);
    buf_deinit(&out);
}

TEST(the_effect_that_stages_pages)
{
    struct bytes golden = LITERAL("\6\3\0\0" U32("\x16") U32("\4") NAME U32("\7"));
    struct effect e = {.kind = EFFECT_STAGE, .database = 3, .name = name, .epoch = 7};
    struct buf out;
    buf_init(&out, KIB);
    effect_append(&out, &e);
    CHECK_BYTES(buf_bytes(&out), golden);
    CHECK_EQ(effect_take(&golden, &e), STATUS_OK);
    CHECK(e.epoch == 7 && e.name.number == name.number);
    buf_deinit(&out);
}
