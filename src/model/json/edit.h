/*
 * An edit collects splices of a document in any order, and then writes the changed document in one
 * pass. All splices refer to the unchanged text. One that lies within another, or that begins where
 * an earlier one does, is left out.
 */
#ifndef JSON_EDIT_H
#define JSON_EDIT_H

#include "model/json/text.h"

struct json_edit {
    struct buf pieces; /* What the caller appends here replaces the range of the last splice. */
    bool has_repeats;  /* json_edit_apply has found two splices at one place. */
    /* private */
    struct json_job *job;
    struct bytes document;
    struct buf splices;
    bool is_unsorted;
};

void json_edit_init(struct json_edit *e, struct json_job *job, struct bytes document);
void json_edit_deinit(struct json_edit *e);

static inline bool json_edit_is_empty(const struct json_edit *e)
{
    return e->splices.size == 0;
}

/* Replaces the bytes from `from` up to `end`, which may be none. More may be appended to `with`. */
void json_replace(struct json_edit *e, const uint8_t *from, const uint8_t *end, struct bytes with);
/* Removes an item, which begins at its name if it has one, together with a comma. */
void json_remove(struct json_edit *e, const uint8_t *from, const uint8_t *end);
/* Begins a splice at the end of an array or object, with a comma if that has items. */
void json_extend(struct json_edit *e, struct bytes container);
/* Appends the changed document, and returns how many splices have taken effect. */
uint64_t json_edit_apply(struct json_edit *e, struct buf *out);

/* Appends what the patch makes of the target (RFC 7396). The target may have no bytes. */
void json_merge(struct json_job *job, struct bytes target, struct bytes patch, struct buf *out);

#endif
