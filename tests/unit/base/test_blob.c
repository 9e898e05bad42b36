/* These tests cover contiguous and joined blobs. */
#include "base/blob.h"
#include "harness.h"

/* "head" in the blob, "rest" in memory that others share. */
static struct blob *joined(struct shared **out_memory)
{
    struct buf b;
    uint8_t *head = NULL;
    buf_init(&b, 64);
    buf_append_text(&b, "before rest behind");
    *out_memory = shared_create(&b);
    struct bytes rest = bytes_of((*out_memory)->buf.data + 7, 4);
    struct blob *blob = blob_create_joined(4, rest, *out_memory, &head);
    memcpy(head, "head", 4);
    return blob;
}

TEST(joined_blob_keeps_its_memory)
{
    struct shared *memory = NULL;
    struct blob *b = joined(&memory);
    CHECK_EQ(memory->refs, 2);
    CHECK_EQ(b->size, 8);
    shared_unref(memory);
    CHECK_BYTES(blob_head(b), bytes_of_text("head"));
    CHECK_BYTES(blob_rest(b), bytes_of_text("rest"));
    CHECK(blob_rest(b).data == memory->buf.data + 7); /* not copied */
    struct blob *flat = blob_flat(b);
    blob_unref(b); /* and with it the memory */
    CHECK_BYTES(blob_bytes(flat), bytes_of_text("headrest"));
    blob_unref(flat);
}

TEST(flat_blob_is_itself)
{
    struct blob *b = blob_create(4);
    memcpy(b->data, "flat", 4);
    CHECK_BYTES(blob_head(b), bytes_of_text("flat"));
    CHECK_EQ(blob_rest(b).size, 0);
    CHECK(blob_flat(b) == b);
    CHECK_EQ(b->refs, 2);
    blob_unref(b);
    blob_unref(b);
    blob_unref(NULL);
}

/* Of a joined one what counts is the large part: the head is never given away. */
TEST(blob_holds_its_bytes)
{
    struct shared *memory = NULL;
    struct blob *b = joined(&memory);
    CHECK(blob_holds(b, blob_rest(b)));
    CHECK(!blob_holds(b, bytes_of(memory->buf.data + 7, 5)));
    CHECK(!blob_holds(b, bytes_of(memory->buf.data + 6, 2)));
    CHECK(!blob_holds(b, blob_head(b)));
    shared_unref(memory);
    blob_unref(b);
}
