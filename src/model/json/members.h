/* An index finds the members of one object by name, and keeps their order. */
#ifndef JSON_MEMBERS_H
#define JSON_MEMBERS_H

#include "model/json/text.h"

/* So many members need no memory and no hash table. */
#define JSON_MEMBERS_FEW 24u

/* The places count from the start of a text, which may move while the index grows. */
struct json_member {
    uint32_t name_at;
    uint32_t name_size;
    uint32_t value_at;
    uint32_t value_size;
};

struct json_members {
    struct json_member *list;
    uint32_t count;
    /* private */
    struct json_job *job;
    uint32_t capacity;
    uint32_t *table; /* twice as many cells, each with 0 or a member's index plus 1; may be NULL */
    struct json_member few[JSON_MEMBERS_FEW];
};

/* The struct must not move afterwards. */
void json_members_init(struct json_members *m, struct json_job *job);
/* Does the same, and adds the members of an object. Their places count from its start. */
void json_members_of(struct json_members *m, struct json_job *job, struct bytes object);
void json_members_deinit(struct json_members *m);
/* Adds a member that lies in `text`. If the name is known, it replaces the value and is false. */
bool json_members_put(struct json_members *m, const uint8_t *text, struct json_member member);
/* Returns NULL if there is no such member. */
struct json_member *json_members_find(struct json_members *m,
                                      const uint8_t *text,
                                      struct bytes name);

static inline struct json_item json_member_in(const uint8_t *text, const struct json_member *member)
{
    return (struct json_item){.name = bytes_of(text + member->name_at, member->name_size),
                              .value = bytes_of(text + member->value_at, member->value_size)};
}

/* Appends a member to an object that is not closed yet, with a comma if it needs one. */
bool json_append_member(struct json_job *job, struct buf *out, struct json_item member);

#endif
