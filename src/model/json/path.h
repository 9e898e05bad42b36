/*
 * A path selects values of a document. One that begins with `$` is a JSONPath (RFC 9535). Any other
 * is a *legacy* path, which selects as if `$.` stood before it, but gets other replies.
 */
#ifndef JSON_PATH_H
#define JSON_PATH_H

#include "model/json/text.h"

struct json_path {
    bool is_legacy;
    /* private */
    struct buf nodes;    /* struct path_node; empty for the root */
    struct buf literals; /* names and scalars in the stored form */
    uint64_t run;        /* counts the selections */
};

/* The places count from the start of the document. */
struct json_match {
    uint32_t item_at; /* of its name, if it is a member, and otherwise of the value */
    uint32_t at;
    uint32_t size;
    uint32_t depth; /* the arrays and objects around it */
};

static inline struct bytes json_match_in(struct bytes document, const struct json_match *match)
{
    return bytes_of(document.data + match->at, match->size);
}

/* Takes any bytes. The path needs json_path_deinit even if the job fails. */
void json_path_parse(struct json_job *job, struct bytes text, struct json_path *out_path);
void json_path_deinit(struct json_path *path);

static inline bool json_path_is_root(const struct json_path *path)
{
    return path->nodes.size == 0;
}

/*
 * Replaces `matches` with an array of struct json_match, and returns their number. It stops at
 * `most`. A value may match several times, and a match may lie within another.
 */
size_t json_select(struct json_job *job,
                   struct json_path *path,
                   struct bytes document,
                   size_t most,
                   struct buf *matches);

/*
 * Removes the last step of a path that has only single names and indexes, and returns its name as a
 * JSON string. That is valid until json_path_deinit. For any other path, and for one that ends in
 * an index, the job fails with the error of a JSON.SET that finds nothing to replace.
 */
struct bytes json_path_cut_name(struct json_job *job, struct json_path *path);

#endif
