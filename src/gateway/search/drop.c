/* This file carries out FT.DROPINDEX. With DD the documents go first, so a failure can be repeated.
 */
#include "base/decimal.h"
#include "base/mem.h"
#include "base/protocol/error_texts.h"
#include "gateway/search/internal.h"
#include "model/keyspace/type.h"

#define BATCH_KEYS 1000

struct dropping {
    struct schema *schema;
    bool has_deleted;
};

/* Moves the keys of one group to the front, and returns their number. */
static size_t take_group(const struct slot_table *slots,
                         uint32_t group,
                         struct bytes *keys,
                         size_t count)
{
    size_t taken = 0;
    for (size_t i = 0; i < count; i++) {
        if (slots->owners[slot_of_key(keys[i])] == group) {
            struct bytes other = keys[taken];
            keys[taken++] = keys[i];
            keys[i] = other;
        }
    }
    return taken;
}

/*
 * It asks one group at a time, so that an error can say whether anything has been deleted. After a
 * split the keys are divided anew. Each call has the type before its keys, so keys[-1] must be
 * spare.
 */
static bool delete_keys(struct routine *routine,
                        struct dropping *d,
                        struct bytes *keys,
                        size_t count)
{
    while (count > 0) {
        const struct slot_table *slots = router_slots(routine->all->router);
        uint32_t group = slots->owners[slot_of_key(keys[0])];
        size_t taken = take_group(slots, group, keys, count);
        keys[-1] = bytes_of_text(type_ops(d->schema->type)->name);
        struct call_request request = {group,
                                       COMMAND_ID_DELTYPED,
                                       .keys = keys - 1,
                                       .key_count = 1 + taken,
                                       .groups_seen = slots->group_count};
        if (routine_ask_group(routine, &request)) {
            d->has_deleted |= routine->call.value.integer > 0;
            keys += taken;
            count -= taken;
        } else if (routine->all->is_stopped || routine->call.outcome != REPLY_MOVED) {
            return false;
        }
        buf_clear(&routine->out, 0);
    }
    return true;
}

static bool delete_hits(struct routine *routine, struct dropping *d, const struct omap *hits)
{
    struct bytes *args = mem_alloc((1 + hits->count) * sizeof args[0]);
    size_t count = 0;
    struct search_hit hit;
    omap_each(item, hits) {
        struct bytes encoded = blob_bytes(item.value);
        if (search_hit_take(&encoded, &hit)) {
            args[++count] = hit.key;
        }
    }
    bool is_done = delete_keys(routine, d, args + 1, count);
    mem_free(args);
    return is_done;
}

/* It ends after as many documents as there were, even if others keep adding some. */
static bool delete_documents(struct routine *routine, struct dropping *d)
{
    static const char *const words[] = {"*", "NOCONTENT", "LIMIT", "0"};
    uint8_t batch[DECIMAL_BYTES];
    struct buf args = buf_empty(BUF_UNBOUNDED);
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        buf_append_sized(&args, bytes_of_text(words[i]));
    }
    buf_append_sized(&args, decimal_of_i64(BATCH_KEYS, batch));
    struct gathering g = {d->schema, buf_bytes(&args), BATCH_KEYS, .total = 0};
    bool is_good = true;
    for (uint64_t left = UINT64_MAX; is_good && left > 0; left -= MIN(left, (uint64_t)BATCH_KEYS)) {
        routine_renew(routine);
        is_good = search_gather(routine, &g) && delete_hits(routine, d, &g.hits);
        left = MIN(left, g.total);
    }
    omap_deinit(&g.hits);
    buf_deinit(&args);
    return is_good;
}

void search_drop(struct routine *routine)
{
    bool deletes = routine->arg_count > 2;
    if (deletes && !bytes_equal_nocase(routine->args[2], "dd")) {
        (void)routine_fail(routine, ERROR_SYNTAX);
        return;
    }
    struct dropping d = {.schema = search_find(routine, deletes ? KEY_READ | KEY_WRITE : KEY_READ)};
    if (d.schema != NULL && (!deletes || delete_documents(routine, &d)) &&
        search_remove(routine, d.schema->name, d.schema->definition)) {
        /* If another has been faster, an error would still deny the deletions. */
        routine_confirm(routine,
                        routine->call.value.integer == 1 || d.has_deleted ||
                            routine_fail(routine, SEARCH_UNKNOWN_INDEX));
        search_tell_nodes(routine);
    } else if (d.has_deleted) {
        (void)routine_fail(routine,
                           "UNKNOWNRESULT documents were deleted, but others and the index may be "
                           "left");
    }
    schema_unref(d.schema);
}
