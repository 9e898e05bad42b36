#include "program/migrate/inspect.h"

#include "base/mem.h"
#include "base/omap.h"
#include "program/migrate/recreate.h"

#define ELEMENT_WEIGHT 24u
/* XADD needs three arguments besides the fields and values. */
#define ENTRY_PAIRS_MAX ((LIMIT_ARGUMENTS - 3) / 2)
/* A sorted set stores each member twice, and one command has to write both pages. */
#define MEMBER_BYTES_MAX (LIMIT_CHANGED_PAGES_BYTES / 2 - MIB)
/* With more elements a value goes in pieces, whose commands take a name any number of times. */
#define COMPARED_NAMES_MAX (RECREATE_WHOLE_WEIGHT / ELEMENT_WEIGHT)

/* ---- collections ----------------------------------------------------------------------------- */

/* Adds to an open table of hashes that has room. Returns false if the name was there. */
static bool add_name(uint64_t *table, size_t places, struct bytes name)
{
    uint64_t hash = omap_hash(name, 0) | UINT64_C(1) << 63;
    size_t at = hash % places;
    while (table[at] != 0 && table[at] != hash) {
        at = (at + 1) % places;
    }
    bool is_new = table[at] == 0;
    table[at] = hash;
    return is_new;
}

struct rdb_input inspect_collection(struct rdb_file *f, struct rdb_item *item)
{
    struct rdb_reader r;
    rdb_reader_open_value(&r, &f->view, &item->value);
    bool compares = item->type != OBJECT_TYPE_LIST && r.count <= COMPARED_NAMES_MAX;
    size_t places = 2 * r.count + 1;
    uint64_t *names = compares ? mem_alloc_zero(places * sizeof *names) : NULL;
    for (struct element_parts e; rdb_reader_next(&r, &e); rdb_file_pass(f, &r.in)) {
        item->weight += e.name.size + e.value.size + ELEMENT_WEIGHT;
        item->largest = MAX(item->largest, e.name.size);
        item->largest = MAX(item->largest, e.value.size);
        estimate_add_element(&item->estimate, &e);
        if (e.name.size + e.value.size > BATCH_COMMAND_BYTES_MAX) {
            item->obstacle = "a field and its value have more than 77 MiB together";
        } else if (item->type == OBJECT_TYPE_ZSET && e.name.size > MEMBER_BYTES_MAX) {
            item->obstacle = "a member has more than 63 MiB";
        } else if (compares && !r.in.is_too_large && !add_name(names, places, e.name)) {
            item->obstacle = "it has a member or a field twice";
            item->is_odd = true;
        }
    }
    mem_free(names);
    rdb_reader_close(&r);
    return r.in;
}

/* ---- streams --------------------------------------------------------------------------------- */

static void require(struct rdb_item *item, bool condition, const char *obstacle)
{
    if (!condition) {
        item->obstacle = obstacle;
        item->is_odd = true;
    }
}

static void require_new(struct rdb_item *item, struct omap *names, struct bytes name)
{
    require(item, !omap_has(names, name), "it has a group or a consumer twice");
    omap_put_later(names, name, NULL);
}

static void walk_entries(struct rdb_file *f, struct rdb_stream_reader *r, struct rdb_item *item)
{
    struct stream_id top = STREAM_ID_MIN;
    uint64_t length = 0;
    uint64_t pairs = 0;
    for (struct stream_id id; rdb_stream_next_entry(r, &id, &pairs); top = id, length++) {
        uint64_t size = stream_size_bytes(2 * pairs);
        for (struct bytes string; rdb_stream_next_string(r, &string);) {
            size += stream_size_bytes(string.size) + string.size;
        }
        bool fits = pairs <= ENTRY_PAIRS_MAX && stream_body_fits(size, 2 * pairs);
        require(item, pairs > 0, "an entry has no fields");
        require(item, stream_id_is_before(top, id), "the ids of its entries do not ascend");
        (void)rdb_stream_judge(r, fits ? RDB_GOOD : RDB_TOO_LARGE);
        item->weight += size + ELEMENT_WEIGHT;
        item->largest = MAX(item->largest, size + 2 * pairs * MEMORY_ARGUMENT_BYTES);
        estimate_add_part(&item->estimate, ESTIMATE_ENTRY, size);
        rdb_file_pass(f, &r->in);
    }
    struct stream_summary m = rdb_stream_summary(r);
    item->is_miscounted =
        r->in.is_miscounted || m.length != length || stream_id_is_before(m.last, top);
    item->is_odd |= !r->in.is_too_large && (m.added < length || m.added > INT64_MAX ||
                                            stream_id_is_before(m.last, m.max_deleted));
}

static uint64_t hash_of(struct stream_id id)
{
    return omap_hash(bytes_of(&id, sizeof id), 0);
}

/* The sums of the hashes are equal if the consumers list each pending entry once. */
static void walk_group(struct rdb_file *f, struct rdb_stream_reader *r, struct rdb_item *item)
{
    struct stream_id top = STREAM_ID_MIN;
    uint64_t unowned = 0;
    struct omap consumers;
    omap_init(&consumers);
    for (struct stream_pending p; rdb_stream_next_pending(r, &p); top = p.id) {
        require(item,
                stream_id_is_before(top, p.id),
                "the ids of its pending entries do not ascend");
        unowned += hash_of(p.id);
        estimate_add_part(&item->estimate, ESTIMATE_PENDING, 0);
        rdb_file_pass(f, &r->in);
    }
    for (struct stream_consumer c; rdb_stream_next_consumer(r, &c);) {
        if (!r->is_released) {
            require_new(item, &consumers, c.name);
        }
        estimate_add_part(&item->estimate, ESTIMATE_CONSUMER, c.name.size);
        for (struct stream_id id; rdb_stream_next_owned(r, &id); unowned -= hash_of(id)) {
            rdb_file_pass(f, &r->in);
        }
    }
    require(item, unowned == 0, "a group and its consumers differ on the pending entries");
    omap_deinit(&consumers);
}

struct rdb_input inspect_stream(struct rdb_file *f, struct rdb_item *item)
{
    struct rdb_stream_reader r;
    struct omap groups;
    omap_init(&groups);
    rdb_stream_open(&r, &f->view, &item->value);
    walk_entries(f, &r, item);
    for (struct stream_group group; rdb_stream_next_group(&r, &group);) {
        require_new(item, &groups, group.name);
        item->is_odd |= group.read < STREAM_UNKNOWN;
        estimate_add_part(&item->estimate, ESTIMATE_GROUP, group.name.size);
        walk_group(f, &r, item);
    }
    if (r.in.is_too_large) {
        item->obstacle =
            "an entry is larger than 64 MiB, or the name of a group or consumer than 4 KiB";
        item->is_odd = false; /* Every format leaves it out. */
    }
    omap_deinit(&groups);
    rdb_stream_close(&r);
    return r.in;
}
