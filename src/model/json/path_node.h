/* A parsed path is a tree of nodes in one array. Node 0 is the query of the whole path. */
#ifndef JSON_PATH_NODE_H
#define JSON_PATH_NODE_H

#include "model/json/path.h"

/* No node links to node 0. */
#define PATH_NONE 0u

enum path_kind {
    /* The children of a query are segments, and theirs are selectors. */
    PATH_QUERY,
    PATH_SEGMENT,
    PATH_NAME,
    PATH_WILDCARD,
    PATH_INDEX,
    PATH_SLICE,
    PATH_FILTER,
    /* These are tests. So is a query, which holds if it selects anything. */
    PATH_OR,
    PATH_AND,
    PATH_NOT,
    PATH_COMPARE,
    /* These are operands. So is a singular query. */
    PATH_LITERAL,
    PATH_LENGTH,
    PATH_COUNT,
    PATH_VALUE,
};

/* A comparison holds if the relation of its operands is one of its bits. */
enum path_relation {
    PATH_LESS = 1,
    PATH_EQUAL = 2,
    PATH_GREATER = 4,
    PATH_UNEQUAL = 8,
};

struct path_result {
    uint64_t count;
    struct bytes first;
};

struct path_node {
    enum path_kind kind;
    uint32_t child;
    uint32_t next;
    union {
        struct {
            bool is_absolute;
            bool is_singular; /* It has only single names and indexes. */
            /* An absolute query gives the same for each value that a filter tests. */
            uint64_t known_in_run;
            struct path_result known;
        } query;
        bool has_descendants;
        struct {
            uint32_t at;
            uint32_t size;
        } literal; /* also of a name */
        struct {
            int64_t start; /* also the index */
            int64_t end;
            int64_t step;
        } slice;
        unsigned relations;
    };
};

/* The result is valid until a node is added. */
static inline struct path_node *path_node(const struct json_path *path, uint32_t number)
{
    return (struct path_node *)(void *)path->nodes.data + number;
}

static inline struct bytes path_literal(const struct json_path *path, const struct path_node *node)
{
    return bytes_of(path->literals.data + node->literal.at, node->literal.size);
}

#endif
