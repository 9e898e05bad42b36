/*
 * This table has a row for each type of object. Code that serves several types asks the row, and
 * names none of them.
 */
#ifndef KEYSPACE_TYPE_H
#define KEYSPACE_TYPE_H

#include "model/keyspace/worktable.h"

struct verifier;

/* This is one element of any collection. Its bytes are borrowed. */
struct element_parts {
    struct bytes name;   /* an element of a list, a field or a member */
    uint64_t expires_ms; /* of a field, or 0 */
    struct bytes value;  /* empty unless the type has values */
    double score;        /* 0 unless the type has scores, and never NaN */
};

enum type_layout {
    LAYOUT_TREE,
    LAYOUT_BYTES, /* as of a string (string/string.h) */
};

/*
 * Only trees have operations, and streams and series have no elements, so many rows are nearly
 * empty. Each write looks rows up, which takes only a shift if their size is a power of two.
 */
struct type_ops {
    _Alignas(128) const char *name; /* as TYPE answers it */
    /* OBJECT ENCODING answers these before and after the tree has got a seed. */
    const char *small_encoding;
    const char *large_encoding;
    /* Returns the number of elements. Their items have the lowest ranks of the tree. */
    uint64_t (*count)(const struct tree *t);
    /* Decodes any item of the tree, from which the result then borrows. */
    struct element_parts (*decode)(struct tree *t, const struct item *item);
    /* The next two work like hash_delete and hash_load. They are NULL if names may repeat. */
    bool (*remove)(struct tree *t, struct bytes name);
    void (*load)(struct worktable *w);
    bool (*verify)(struct verifier *v, const struct item *item);
    /* These two are NULL if commands leave nothing for a chore to sweep. */
    bool (*needs_chore)(const struct object *object);
    void (*sweep)(struct tree *t); /* does one round */
    /* These two check a tree that has an annex, before and after its items. They may be NULL. */
    bool (*verify_row)(struct verifier *v);
    bool (*verify_whole)(struct verifier *v);
    enum type_layout layout;
    uint32_t page_bytes; /* is a power of two with LAYOUT_BYTES, and else 0 */
    bool has_values;
    bool has_scores;  /* never together with values */
    bool is_sortable; /* SORT accepts it. */
    bool is_log;      /* It grows at its end, and has an annex, so it exists even without items. */
    bool is_awaited;  /* A blocking command may wait for its elements. */
};

extern const struct type_ops type_table[OBJECT_TYPE_END];

/* The type must be valid, as that of a decoded object is. */
static inline const struct type_ops *type_ops(enum object_type type)
{
    ensure(type >= OBJECT_TYPE_STRING && type < OBJECT_TYPE_END);
    return &type_table[type];
}

static inline bool type_is_tree(enum object_type type)
{
    return type_ops(type)->layout == LAYOUT_TREE;
}

/* Returns how much a page of this type is taken to hold where it is not read. */
static inline uint32_t type_page_bytes(enum object_type type)
{
    return type_is_tree(type) ? LIMIT_PAGE_BYTES : type_ops(type)->page_bytes;
}

/* Returns the least that a changed page counts towards LIMIT_CHANGED_PAGES_BYTES. */
static inline uint32_t type_page_charge_min(enum object_type type)
{
    return MIN(type_page_bytes(type), LIMIT_PAGE_BYTES);
}

#endif
