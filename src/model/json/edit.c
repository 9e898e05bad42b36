#include "model/json/edit.h"

#include "model/json/members.h"

struct splice {
    uint32_t at;
    uint32_t size : 31;
    uint32_t takes_comma : 1;
    uint32_t piece_at;
    uint32_t piece_size; /* is set when the edit is applied */
};

void json_edit_init(struct json_edit *e, struct json_job *job, struct bytes document)
{
    *e = (struct json_edit){
        .pieces = buf_empty(LIMIT_VALUE_BYTES),
        .job = job,
        .document = document,
        .splices = buf_empty(BUF_UNBOUNDED),
    };
}

void json_edit_deinit(struct json_edit *e)
{
    buf_deinit(&e->pieces);
    buf_deinit(&e->splices);
}

static struct splice *splices_of(const struct buf *b)
{
    return (void *)b->data;
}

static void add(struct json_edit *e, const uint8_t *from, const uint8_t *end, bool takes_comma)
{
    size_t count = e->splices.size / sizeof(struct splice);
    struct splice splice = {
        .at = (uint32_t)(from - e->document.data),
        .size = (uint32_t)(end - from) & INT32_MAX,
        .takes_comma = takes_comma,
        .piece_at = (uint32_t)e->pieces.size,
    };
    if (count > 0 && json_is_good(e->job)) {
        struct splice *last = &splices_of(&e->splices)[count - 1];
        last->piece_size = splice.piece_at - last->piece_at;
        e->is_unsorted |= splice.at < last->at;
    }
    (void)json_append(e->job, &e->splices, bytes_of(&splice, sizeof splice));
}

void json_replace(struct json_edit *e, const uint8_t *from, const uint8_t *end, struct bytes with)
{
    add(e, from, end, false);
    (void)json_append(e->job, &e->pieces, with);
}

void json_remove(struct json_edit *e, const uint8_t *from, const uint8_t *end)
{
    add(e, from, end, true);
}

void json_extend(struct json_edit *e, struct bytes container)
{
    const uint8_t *bracket = container.data + container.size - 1;
    json_replace(e, bracket, bracket, bytes_of_text(json_inside(container).size > 0 ? "," : ""));
}

/* qsort can neither pause nor keep equal splices in their order, so this is a merge sort. */
static void sort(struct json_edit *e, size_t count)
{
    struct buf other = buf_empty(BUF_UNBOUNDED);
    (void)json_append(e->job, &other, buf_bytes(&e->splices));
    for (size_t run = 1; run < count && json_is_good(e->job); run *= 2) {
        const struct splice *from = splices_of(&e->splices);
        struct splice *to = splices_of(&other);
        for (size_t i = 0, left = 0, right = 0; i < count && json_spend_freely(e->job, 4); i++) {
            size_t middle = (i & ~(2 * run - 1)) + run;
            left = i + run == middle ? i : left;
            right = i + run == middle ? middle : right;
            bool takes_right = right < MIN(middle + run, count) &&
                               (left == middle || from[right].at < from[left].at);
            to[i] = from[takes_right ? right++ : left++];
        }
        struct buf sorted = other;
        other = e->splices;
        e->splices = sorted;
    }
    buf_deinit(&other);
}

uint64_t json_edit_apply(struct json_edit *e, struct buf *out)
{
    struct bytes text = e->document;
    size_t count = json_is_good(e->job) ? e->splices.size / sizeof(struct splice) : 0;
    uint64_t applied = 0;
    size_t at = 0;
    if (count > 0) {
        struct splice *last = &splices_of(&e->splices)[count - 1];
        last->piece_size = (uint32_t)e->pieces.size - last->piece_at;
    }
    if (e->is_unsorted) {
        sort(e, count);
    }
    (void)json_reserve(e->job, out, MIN(text.size + e->pieces.size, buf_room(out)));
    for (size_t i = 0; i < count && json_spend(e->job, JSON_WORK_VALUE); i++) {
        const struct splice *s = &splices_of(&e->splices)[i];
        bool is_repeated = i > 0 && s->at == s[-1].at;
        e->has_repeats |= is_repeated;
        if (s->at < at || is_repeated) {
            continue;
        }
        (void)json_append(e->job, out, bytes_of(text.data + at, s->at - at));
        if (s->piece_size > 0) {
            (void)json_append(e->job, out, bytes_of(e->pieces.data + s->piece_at, s->piece_size));
        }
        at = (size_t)s->at + s->size;
        if (s->takes_comma && at < text.size && text.data[at] == ',') {
            at++;
        } else if (s->takes_comma && out->size > 0 && out->data[out->size - 1] == ',') {
            out->size--;
        }
        applied++;
    }
    (void)json_append(e->job, out, bytes_from(text, at));
    return applied;
}

/* ---- merging --------------------------------------------------------------------------------- */

/* NOLINTBEGIN(misc-no-recursion): the parser has limited the patch to LIMIT_JSON_DEPTH */
static void merge_member(struct json_job *job,
                         struct json_item member,
                         struct bytes patch,
                         struct buf *out)
{
    if (json_kind_of(patch) != JSON_NULL &&
        json_append_member(job, out, (struct json_item){.name = member.name})) {
        json_merge(job, member.value, patch, out);
    }
}

void json_merge(struct json_job *job, struct bytes target, struct bytes patch, struct buf *out)
{
    if (!json_is_object(patch)) {
        (void)json_append(job, out, patch);
        return;
    }
    struct json_items items = json_items_of(job, target);
    struct json_members changes;
    json_members_of(&changes, job, patch);
    (void)json_append_text(job, out, "{");
    for (struct json_item item; items.has_names && json_next(&items, &item);) {
        struct json_member *change = json_members_find(&changes, patch.data, item.name);
        if (change == NULL) {
            (void)json_append_member(job, out, item);
        } else {
            merge_member(job, item, json_member_in(patch.data, change).value, out);
            change->value_size = 0; /* That reads as null, so the loop below leaves it out. */
        }
    }
    for (uint32_t i = 0; i < changes.count && json_spend(job, JSON_WORK_VALUE); i++) {
        struct json_item change = json_member_in(patch.data, &changes.list[i]);
        merge_member(job, (struct json_item){.name = change.name}, change.value, out);
    }
    (void)json_append_text(job, out, "}");
    json_members_deinit(&changes);
}
/* NOLINTEND(misc-no-recursion) */
