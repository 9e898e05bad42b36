#include "model/json/members.h"

#include "base/mem.h"
#include "base/omap.h"

#define CAPACITY_FIRST 64u
#define WORK_CELL 40u
/* In a larger table, a cell, its member and its name are seldom in the processor's cache. */
#define CACHED_CAPACITY 16384u
#define WORK_COLD_CELL 300u

void json_members_init(struct json_members *m, struct json_job *job)
{
    m->list = m->few;
    m->count = 0;
    m->job = job;
    m->capacity = JSON_MEMBERS_FEW;
    m->table = NULL;
}

void json_members_deinit(struct json_members *m)
{
    if (m->table != NULL) {
        mem_free(m->list);
        mem_free(m->table);
    }
}

static uint64_t hash_of(struct json_job *job, struct bytes name)
{
    uint64_t hash = job->seed;
    for (size_t at = 0; at < name.size; at += JSON_PIECE_BYTES) {
        size_t size = MIN(name.size - at, JSON_PIECE_BYTES);
        hash = json_spend(job, size / 8) ? omap_hash(bytes_of(name.data + at, size), hash) : 0;
    }
    return hash;
}

static bool has_name(struct json_members *m, const uint8_t *text, uint32_t i, struct bytes name)
{
    const struct json_member *member = &m->list[i];
    /* The last character tells most names of equal size apart. */
    return member->name_size == name.size &&
           text[member->name_at + name.size - 2] == name.data[name.size - 2] &&
           json_is_same(m->job, json_member_in(text, member).name, name);
}

/* Returns the cell of the name, or the free one where it belongs. */
static uint32_t *find_cell(struct json_members *m, const uint8_t *text, struct bytes name)
{
    uint32_t mask = 2 * m->capacity - 1;
    uint32_t at = (uint32_t)hash_of(m->job, name) & mask;
    uint64_t work = m->capacity > CACHED_CAPACITY ? WORK_COLD_CELL : WORK_CELL;
    while (json_spend_freely(m->job, work) && m->table[at] != 0 &&
           !has_name(m, text, m->table[at] - 1, name)) {
        at = (at + 1) & mask;
    }
    return &m->table[at];
}

struct json_member *json_members_find(struct json_members *m,
                                      const uint8_t *text,
                                      struct bytes name)
{
    if (m->table != NULL) {
        uint32_t cell = *find_cell(m, text, name);
        return cell != 0 ? &m->list[cell - 1] : NULL;
    }
    for (uint32_t i = 0; i < m->count; i++) {
        if (has_name(m, text, i, name)) {
            return &m->list[i];
        }
    }
    return NULL;
}

static bool grow(struct json_members *m, const uint8_t *text)
{
    size_t capacity = m->table != NULL ? 2 * (size_t)m->capacity : CAPACITY_FIRST;
    if (!json_afford(m->job, capacity * (sizeof *m->list + 2 * sizeof *m->table))) {
        return false;
    }
    struct json_member *old = m->list;
    uint32_t count = m->count;
    m->list = mem_alloc(capacity * sizeof *m->list);
    mem_free(m->table);
    m->table = mem_alloc_zero(2 * capacity * sizeof *m->table);
    m->capacity = (uint32_t)capacity;
    /* The members move one by one, because copying a large list at once would hold the loop. */
    for (m->count = 0; m->count < count && json_is_good(m->job); m->count++) {
        m->list[m->count] = old[m->count];
        *find_cell(m, text, json_member_in(text, &old[m->count]).name) = m->count + 1;
    }
    if (old != m->few) {
        mem_free(old);
    }
    return json_is_good(m->job);
}

bool json_members_put(struct json_members *m, const uint8_t *text, struct json_member member)
{
    struct bytes name = json_member_in(text, &member).name;
    if (m->count == m->capacity && !grow(m, text)) {
        return true;
    }
    uint32_t *cell = m->table != NULL ? find_cell(m, text, name) : NULL;
    struct json_member *known = cell == NULL ? json_members_find(m, text, name)
                                : *cell != 0 ? &m->list[*cell - 1]
                                             : NULL;
    *(known != NULL ? known : &m->list[m->count++]) = member;
    if (known == NULL && cell != NULL) {
        *cell = m->count;
    }
    return known == NULL;
}

void json_members_of(struct json_members *m, struct json_job *job, struct bytes object)
{
    struct json_items items = json_items_of(job, object);
    json_members_init(m, job);
    for (struct json_item item; items.has_names && json_next(&items, &item);) {
        struct json_member member = {
            .name_at = (uint32_t)(item.name.data - object.data),
            .name_size = (uint32_t)item.name.size,
            .value_at = (uint32_t)(item.value.data - object.data),
            .value_size = (uint32_t)item.value.size,
        };
        (void)json_members_put(m, object.data, member);
    }
}

bool json_append_member(struct json_job *job, struct buf *out, struct json_item member)
{
    return json_is_good(job) &&
           json_append_text(job, out, out->data[out->size - 1] == '{' ? "" : ",") &&
           json_append(job, out, member.name) && json_append_text(job, out, ":") &&
           json_append(job, out, member.value);
}
