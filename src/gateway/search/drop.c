/* This file carries out FT.DROPINDEX. With DD the documents go first, so a failure can be repeated.
 */
#include "base/protocol/error_texts.h"
#include "gateway/search/internal.h"

#define BATCH_KEYS 1000

#define TEXT_OF(number) #number
#define TEXT(number) TEXT_OF(number)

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

/* After a split the keys are divided anew. */
static bool delete_keys(struct routine *routine, struct bytes *keys, size_t count)
{
    while (count > 0) {
        const struct slot_table *slots = router_slots(routine->all->router);
        uint32_t group = slots->owners[slot_of_key(keys[0])];
        size_t taken = take_group(slots, group, keys, count);
        struct call_request request = {group,
                                       COMMAND_ID_DEL,
                                       .keys = keys,
                                       .key_count = taken,
                                       .groups_seen = slots->group_count};
        if (routine_ask_group(routine, &request)) {
            keys += taken;
            count -= taken;
        } else if (routine->all->is_stopped || routine->call.outcome != REPLY_MOVED) {
            return false;
        }
        buf_clear(&routine->out, 0);
    }
    return true;
}

static bool delete_hits(struct routine *routine, const struct omap *hits)
{
    struct buf keys = buf_empty(BUF_UNBOUNDED);
    struct search_hit hit;
    omap_each(item, hits) {
        struct bytes encoded = blob_bytes(item.value);
        if (search_hit_take(&encoded, &hit)) {
            buf_append(&keys, &hit.key, sizeof hit.key);
        }
    }
    bool is_done = delete_keys(routine, (void *)keys.data, keys.size / sizeof hit.key);
    buf_deinit(&keys);
    return is_done;
}

/* It ends after as many documents as there were, even if others keep adding some. */
static bool delete_documents(struct routine *routine, const struct schema *schema)
{
    static const char *const words[] = {"*", "NOCONTENT", "LIMIT", "0", TEXT(BATCH_KEYS)};
    struct buf args = buf_empty(BUF_UNBOUNDED);
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        buf_append_sized(&args, bytes_of_text(words[i]));
    }
    struct gathering g = {schema, buf_bytes(&args), BATCH_KEYS, .total = 0};
    bool is_good = true;
    for (uint64_t left = UINT64_MAX; is_good && left > 0; left -= MIN(left, (uint64_t)BATCH_KEYS)) {
        routine_renew(routine);
        is_good = search_gather(routine, &g) && delete_hits(routine, &g.hits);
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
    struct schema *schema = search_find(routine, deletes ? KEY_READ | KEY_WRITE : KEY_READ);
    if (schema != NULL && (!deletes || delete_documents(routine, schema)) &&
        search_remove(routine, schema->name)) {
        routine_confirm(routine,
                        routine->call.value.integer == 1 ||
                            routine_fail(routine, SEARCH_UNKNOWN_INDEX));
        search_tell_nodes(routine);
    }
    schema_unref(schema);
}
