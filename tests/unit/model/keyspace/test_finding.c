/*
 * These tests find, change and remove elements by name. The digests are those of the bytes that
 * earlier builds store, which search from the root for each step (PAGE-5).
 */
#include <stdio.h>

#include "base/prng.h"
#include "model/keyspace/page_view.h"
#include "model/keyspace/set.h"
#include "model/keyspace/zset.h"

#define NAMES_MAX 1500u
#define NAME_BYTES_MAX 400u
#define SEED 7u

struct story {
    enum object_type type;
    unsigned names;
    unsigned width; /* Names are padded with zeros, up to this size. */
    bool has_expiries;
    uint64_t digest;
};

static void open_tree(struct page_view *v, enum object_type type, struct tree *out_tree)
{
    struct object object = page_view_object(v);
    object.type = type;
    v->execution.extent_next.origin++;
    tree_open(out_tree, &v->view, bytes_of_text("k"), &object);
    hash_begin(out_tree);
}

/* Returns true if the name is new. */
static bool put(struct tree *t, const struct story *s, struct bytes name, uint64_t random)
{
    double score = (double)(random % 50);
    uint64_t expires_ms = s->has_expiries ? random % 3 : 0;
    if (s->type == OBJECT_TYPE_HASH) {
        return hash_put(t, name, bytes_of(name.data, random % (name.size + 1)), expires_ms, SEED);
    }
    return s->type == OBJECT_TYPE_SET ? set_add(t, name, SEED)
                                      : zset_put(t, name, &score, 0, SEED) == ZSET_ADDED;
}

static bool take(struct tree *t, struct bytes name)
{
    if (t->type == OBJECT_TYPE_HASH) {
        return hash_delete(t, name);
    }
    return t->type == OBJECT_TYPE_SET ? set_remove(t, name) : zset_remove(t, name);
}

static uint64_t mix(uint64_t digest, const struct blob *b)
{
    for (uint32_t i = 0; b != NULL && i < b->size; i++) {
        digest = digest * 31 + b->data[i];
    }
    return digest;
}

static uint64_t mix_object(uint64_t digest, const struct page_view *v)
{
    for (uint32_t i = 0; i < page_view_object(v).extent.count; i++) {
        digest = mix(digest, page_view_page(v, i));
    }
    return mix(digest, v->row);
}

/* The object grows and then shrinks, by commands of several elements. */
static uint64_t tell(const struct story *s)
{
    bool is_there[NAMES_MAX] = {0};
    char text[NAME_BYTES_MAX + 1];
    uint64_t digest = 0;
    struct page_view v;
    struct prng p;
    struct tree t;
    page_view_init(&v);
    v.execution.has_sizes = true;
    prng_init(&p, s->names);
    for (unsigned i = 0; i < 2 * s->names; i++) {
        open_tree(&v, s->type, &t);
        for (uint64_t left = prng_between(&p, 1, 8); left > 0; left--) {
            unsigned n = (unsigned)prng_below(&p, s->names);
            int size = snprintf(text, sizeof text, "%.*u", (int)(n % s->width), n);
            struct bytes name = bytes_of(text, (size_t)size);
            bool puts = prng_chance(&p, i < s->names ? 800 : 20);
            CHECK_EQ(puts ? !put(&t, s, name, prng_below(&p, 3000)) : take(&t, name), is_there[n]);
            is_there[n] = puts;
        }
        hash_settle(&t);
        hash_save(&t);
        tree_close(&t);
        digest = i % 64 == 0 ? mix_object(digest, &v) : digest;
    }
    page_view_deinit(&v);
    return digest;
}

TEST(edits_store_the_bytes_of_earlier_builds)
{
    static const struct story stories[] = {
        {OBJECT_TYPE_HASH, 500, 60, false, 0xcc17a124066e59a4u},
        {OBJECT_TYPE_HASH, NAMES_MAX, NAME_BYTES_MAX, false, 0x6b6ed405c362beb7u},
        {OBJECT_TYPE_HASH, NAMES_MAX, 40, true, 0x7e111e159d6080bfu},
        {OBJECT_TYPE_SET, 500, 1, false, 0x271409fd12fb58e5u},
        {OBJECT_TYPE_SET, NAMES_MAX, 40, false, 0xf67ba43ac4d76603u},
        {OBJECT_TYPE_ZSET, 120, 64, false, 0xa5f0e5cc585109fdu},
        {OBJECT_TYPE_ZSET, NAMES_MAX, 20, false, 0x964a3f5a22cf920cu},
        {OBJECT_TYPE_ZSET, NAMES_MAX, NAME_BYTES_MAX, false, 0xe2ad852738e4a745u},
    };
    for (size_t i = 0; i < sizeof stories / sizeof stories[0]; i++) {
        CHECK_EQ(tell(&stories[i]), stories[i].digest);
    }
}

/* The place of the empty field is the seed. */
TEST(a_timer_is_not_the_empty_field)
{
    struct page_view v;
    struct tree t;
    struct bytes empty = bytes_of_text("");
    page_view_init(&v);
    open_tree(&v, OBJECT_TYPE_HASH, &t);
    t.seed = UINT32_MAX;
    CHECK(hash_put(&t, bytes_of_text("f"), empty, 1, SEED));
    CHECK(!hash_delete(&t, empty));
    CHECK(hash_set(&t, empty, empty, SEED));
    CHECK(hash_delete(&t, empty));
    tree_close(&t);
    page_view_deinit(&v);
}
