/* This file decides which partitions a node has, and keeps their heads in the store. */
#include "base/mem.h"
#include "model/index/internal.h"

/* ---- rows ------------------------------------------------------------------------------------ */

/* The head of number 0 has the next number. */
static struct bytes head_key(struct indexes *ix, uint32_t number)
{
    uint8_t bytes[sizeof number];
    put_u32_be(bytes, number);
    return index_row_begin(&ix->scratch, 0, INDEX_ROW_HEAD, bytes_of(bytes, sizeof bytes));
}

void partition_state_append(struct buf *out, const struct partition_state *state)
{
    buf_append_u64(out, state->built_to);
    buf_append_u8(out, state->is_lost);
    for (unsigned band = 0; band < BAND_COUNT; band++) {
        buf_append_u64(out, state->documents[band]);
        buf_append_u64(out, state->failed[band]);
    }
}

static bool decode_state(struct bytes bytes, struct partition_state *out)
{
    struct decoder d = decoder_of(bytes);
    out->built_to = decode_u64(&d);
    out->is_lost = decode_bool(&d);
    for (unsigned band = 0; band < BAND_COUNT; band++) {
        out->documents[band] = decode_u64(&d);
        out->failed[band] = decode_u64(&d);
    }
    return decoder_is_done(&d) && out->built_to <= PLACE_END;
}

static void put_heads(struct indexes *ix, const struct index *index, const struct partition *p)
{
    struct buf value = buf_empty(BUF_UNBOUNDED);
    buf_append_u32(&value, ix->next_number);
    store_put(ix->options.store, head_key(ix, 0), blob_copy(buf_bytes(&value)));
    buf_clear(&value, SIZE_MAX);
    buf_append_u32(&value, ix->text_version);
    buf_append_u16(&value, p->home.group);
    buf_append_u32(&value, p->home.generation);
    buf_append_u32(&value, p->home.epoch);
    buf_append_bytes(&value, blob_bytes(index->schema->definition));
    store_put(ix->options.store, head_key(ix, p->number), blob_copy(buf_bytes(&value)));
    buf_deinit(&value);
}

/* ---- coming and going ------------------------------------------------------------------------ */

static struct index *find_or_add(struct indexes *ix, struct schema *schema)
{
    struct index *index = index_find(ix, schema->id);
    if (index == NULL) {
        index = mem_alloc_zero(sizeof *index);
        index->schema = schema_ref(schema);
        list_init(&index->partitions);
        list_append(&ix->all, &index->link);
    }
    return index;
}

static struct partition *add(struct index *index, uint32_t number, const struct keyspace *home)
{
    struct partition *p = mem_alloc_zero(sizeof *p);
    p->number = number;
    p->home = (struct keyspace){home->group, home->generation, .epoch = home->epoch};
    list_append(&index->partitions, &p->link);
    return p;
}

static void begin(struct indexes *ix, struct index *index, const struct keyspace *home)
{
    ensure(ix->next_number < UINT32_MAX);
    put_heads(ix, index, add(index, ix->next_number++, home));
}

static void forget(struct indexes *ix, struct partition *p)
{
    vectors_forget(ix, p);
    list_remove(&p->link);
    mem_free(p);
}

static void drop(struct indexes *ix, struct partition *p)
{
    struct buf to = buf_empty(BUF_UNBOUNDED);
    struct bytes none = {0};
    store_delete(ix->options.store, head_key(ix, p->number));
    store_drop(ix->options.store,
               index_row_begin(&ix->scratch, p->number, INDEX_ROW_HEAD, none),
               index_row_begin(&to, p->number + 1, INDEX_ROW_HEAD, none));
    buf_deinit(&to);
    forget(ix, p);
}

static void remove_index(struct index *index)
{
    ensure(list_is_empty(&index->partitions));
    list_remove(&index->link);
    schema_unref(index->schema);
    mem_free(index);
}

void partitions_deinit(struct indexes *ix)
{
    list_each_safe(at, &ix->all) {
        struct index *index = container_of(at, struct index, link);
        list_each_safe(link, &index->partitions) {
            forget(ix, partition_of(link));
        }
        remove_index(index);
    }
}

/* ---- loading --------------------------------------------------------------------------------- */

/* A partition whose state is missing has not had its first step. */
static enum status load_state(struct indexes *ix, struct partition *p)
{
    struct store_range range;
    store_range_init(&range);
    range.bytes_max = MIB;
    (void)index_row_begin(&range.from, p->number, INDEX_ROW_STATE, (struct bytes){0});
    (void)index_row_begin(&range.to, p->number, INDEX_ROW_STATE, bytes_of("", 1));
    enum status s = store_range_now(ix->options.store, &range);
    omap_each(row, &range.rows) {
        s = decode_state(blob_bytes(row.value), &p->state) ? s : STATUS_CORRUPT;
    }
    store_range_deinit(&range);
    p->next = p->state;
    return s;
}

static enum status load_head(struct indexes *ix,
                             uint32_t number,
                             struct bytes head,
                             struct buf *catalog)
{
    struct decoder d = decoder_of(head);
    struct error error;
    uint32_t text_version = decode_u32(&d);
    struct keyspace home = {.group = decode_u16(&d)};
    home.generation = decode_u32(&d);
    home.epoch = decode_u32(&d);
    struct schema *schema = schema_create(d.rest, &error);
    if (schema == NULL) {
        return STATUS_UNSUPPORTED;
    }
    if (index_find(ix, schema->id) == NULL) {
        buf_append_sized(catalog, d.rest);
    }
    struct partition *p = add(find_or_add(ix, schema), number, &home);
    schema_unref(schema);
    p->is_wrong = text_version != ix->text_version;
    return load_state(ix, p);
}

/* Until the node has read the cluster's catalog, it goes on with the indexes that it has. */
enum status partitions_load(struct indexes *ix)
{
    struct store_range range;
    struct buf catalog = buf_empty(BUF_UNBOUNDED);
    enum status s = STATUS_OK;
    store_range_init(&range);
    range.bytes_max = MIB;
    buf_append_bytes(&range.from, head_key(ix, 0));
    buf_append_bytes(&range.to, head_key(ix, UINT32_MAX));
    do {
        s = store_range_now(ix->options.store, &range);
        omap_each(row, &range.rows) {
            struct bytes value = blob_bytes(row.value);
            uint32_t number = get_u32_be(row.key.data + row.key.size - sizeof number);
            if (number == 0 && value.size == sizeof number) {
                ix->next_number = get_u32_le(value.data);
            } else if (s == STATUS_OK) {
                s = number < ix->next_number ? load_head(ix, number, value, &catalog)
                                             : STATUS_CORRUPT;
            }
        }
    } while (s == STATUS_OK && !range.is_end);
    store_range_deinit(&range);
    indexes_set_catalog(ix, buf_bytes(&catalog));
    buf_deinit(&catalog);
    return s;
}

/* ---- placing --------------------------------------------------------------------------------- */

/* Returns a bit for each band of the home that a group of this node has. */
static uint64_t bands_in_use(const struct indexes *ix, const struct keyspace *home)
{
    const struct index_group *groups = (const void *)ix->groups.data;
    uint64_t bands = 0;
    for (size_t i = 0; i < ix->groups.size / sizeof *groups; i++) {
        struct slot_range range = groups[i].home.bounds;
        for (unsigned band = range.first / BAND_SLOTS;
             is_same_home(&groups[i].home, home) && band * BAND_SLOTS < range.end;
             band++) {
            bands |= UINT64_C(1) << band;
        }
    }
    return bands;
}

static bool is_wasteful(const struct indexes *ix, const struct partition *p, uint64_t bands)
{
    uint64_t documents[2] = {0};
    for (unsigned band = 0; band < BAND_COUNT; band++) {
        documents[bands >> band & 1] += p->state.documents[band];
    }
    return documents[0] >= MAX(documents[1], ix->options.wasted_documents_min);
}

/* Returns the newer partition of the same home, if there is one. */
static const struct partition *successor_of(const struct index *index, const struct partition *p)
{
    for (struct list *link = p->link.next; link != &index->partitions; link = link->next) {
        if (is_same_home(&partition_of(link)->home, &p->home)) {
            return partition_of(link);
        }
    }
    return NULL;
}

/* A wasteful partition serves until its successor is built. */
static void place_index(struct indexes *ix, struct index *index, bool is_wanted, bool tidies)
{
    const struct index_group *groups = (const void *)ix->groups.data;
    list_each_safe(link, &index->partitions) {
        struct partition *p = partition_of(link);
        const struct partition *successor = successor_of(index, p);
        uint64_t bands = is_wanted ? bands_in_use(ix, &p->home) : 0;
        if (bands == 0 || p->is_wrong || p->state.is_lost ||
            (successor != NULL && partition_is_built(successor))) {
            drop(ix, p);
        } else if (tidies && successor == NULL && partition_is_built(p) &&
                   is_wasteful(ix, p, bands)) {
            reached("index: a wasteful partition is replaced");
            begin(ix, index, &p->home);
        }
    }
    /* A new replica has no slots yet. Its partition would be dropped and begun without end. */
    for (size_t i = 0; is_wanted && i < ix->groups.size / sizeof *groups; i++) {
        const struct keyspace *home = &groups[i].home;
        if (index_partition(index, home) == NULL && bands_in_use(ix, home) != 0) {
            begin(ix, index, home);
        }
    }
}

void partitions_place(struct indexes *ix, bool tidies)
{
    omap_each(item, &ix->catalog) {
        (void)find_or_add(ix, omap_pointer_of(&item));
    }
    list_each_safe(link, &ix->all) {
        struct index *index = container_of(link, struct index, link);
        bool is_wanted = omap_has(&ix->catalog, bytes_of(&index->schema->id, sizeof(uint64_t)));
        place_index(ix, index, is_wanted, tidies);
        if (!is_wanted) {
            remove_index(index);
        }
    }
}
