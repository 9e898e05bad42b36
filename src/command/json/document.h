/*
 * What the JSON commands share. A document holds all that one of them works on. It remembers the
 * first failure, after which the other calls do nothing, so a handler ends with document_finish and
 * seldom checks before.
 */
#ifndef COMMAND_JSON_DOCUMENT_H
#define COMMAND_JSON_DOCUMENT_H

#include "base/level.h"
#include "command/types/string_access.h"
#include "model/json/edit.h"
#include "model/json/number.h"
#include "model/json/path.h"

#define JSON_COMMAND(id_, summary_)                                                                \
    ONE_SHARD_COMMAND(SECTION_JSON), .id = COMMAND_ID_JSON_##id_, .level = LEVEL_MODULE_TYPES,     \
                                     .since = "8.0.0", .summary = (summary_),                      \
                                     .complexity = "O(N) where N is the size of the document."
#define JSON_KEY(access_) .keys = {.first = 1, .last = 1, .step = 1, .access = (access_)}
#define JSON_READS .flags = COMMAND_READ, JSON_KEY("RO access")
#define JSON_GROWS .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES, JSON_KEY("RW update")
#define JSON_SHRINKS .flags = COMMAND_WRITE | COMMAND_REWRITES, JSON_KEY("RW access delete")

#define JSON_KIND(kind) (1u << (kind))
#define JSON_NO_KEY "ERR could not perform this operation on a key that doesn't exist"

/* This job spends its work on a view, and keeps that view's budget. */
struct view_job {
    struct json_job job;
    struct view *view;
};

void view_job_init(struct view_job *j, struct view *view, uint64_t seed);

struct document {
    struct command_call *call;
    struct json_job *job;
    struct string stored; /* `is_there` tells whether the key exists. */
    struct bytes text;    /* is set by document_load */
    struct bytes path_text;
    struct json_path path;
    const struct json_match *matches;
    size_t match_count;
    struct json_edit edit; /* of `text` */
    struct buf value;      /* the JSON among the arguments, in the stored form */
    unsigned value_depth;
    struct buf out; /* for the handler's own text */
    size_t reply_start;
    /* private */
    struct view_job own_job;
    struct buf match_memory;
};

/* The document must not move afterwards. */
void document_init(struct document *d, struct command_call *call);
/* Frees the document, and returns the handler's result. A failure replaces the reply so far. */
MUST_CHECK enum command_result document_finish(struct document *d);

static inline bool document_is_good(const struct document *d)
{
    return json_is_good(d->job);
}

/* The functions below that return a bool return document_is_good, unless they say otherwise. */

/* Finds the key, which must be a document or absent. It forgets the previous key. */
bool document_open(struct document *d, struct bytes key);
/* Reads the text of a key that is there, and begins an edit of it. */
bool document_load(struct document *d);
/* Begins to work on a text that the caller keeps. */
void document_use(struct document *d, struct bytes text);
/* Parses args[arg] as the path. If there is no such argument, the path is the legacy root. */
bool document_parse_path(struct document *d, size_t arg);
/* Appends args[first] to args[end - 1] to `value`, with commas between them. */
bool document_parse_values(struct document *d, size_t first, size_t end);
bool document_parse_integer(struct document *d, size_t arg, int64_t *out_value);
/* Sets the matches of the path in the text. */
bool document_select(struct document *d, size_t most);

static inline struct bytes document_match(const struct document *d, size_t i)
{
    return json_match_in(d->text, &d->matches[i]);
}

/* Fails because a legacy path has selected nothing. `addition` ends the sentence. */
void document_refuse_path(struct document *d, const char *addition);

/* Call this before each part of the reply, unless the reply is short in any case. */
bool document_may_reply(struct document *d, size_t more_bytes);
void document_reply_bulk(struct document *d, struct bytes text);
/* Replies an integer if it has a sign and 64 bits, and otherwise a double. */
void document_reply_number(struct document *d, const struct json_number *number);

/* Writes the key, keeping its expiry. Nothing but document_finish may follow. */
void document_store(struct document *d, struct bytes text);
/* Does the same with the edited text, if there are edits. No value may have two. */
void document_store_edit(struct document *d);

#endif
