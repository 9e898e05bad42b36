#include "model/keyspace/stream/group.h"

#include "model/keyspace/element.h"
#include "model/keyspace/stream/internal.h"

#define NUMBER_BYTES 6u
/* A key has this much of a name. Longer names that agree in it are ordered by their items. */
#define NAME_KEY_BYTES 64u
#define KEY_BYTES_MAX (NAME_KEY_BYTES + 16u)
#define GROUP_BYTES 32u
#define CONSUMER_BYTES 24u
#define PENDING_BYTES 24u
/* This many new pending entries share an edit of a leaf. */
#define RUN_ITEMS 32u
/* An item that is swept by itself costs as much as this many in a range. */
#define SWEEP_SINGLE_COST 8u

/* In the key of an item that belongs to a group, this byte follows the group's number. */
enum part {
    PART_CONSUMER = 1, /* then a name */
    PART_PENDING = 2,  /* then an id */
    PART_OWNED = 3,    /* then a consumer's number, and an id; without one, the item has the name */
};

/* ---- keys ------------------------------------------------------------------------------------ */

struct key {
    uint8_t size;
    uint8_t data[KEY_BYTES_MAX];
};

static struct bytes key_bytes(const struct key *key)
{
    return bytes_of(key->data, key->size);
}

static struct key with_byte(struct key key, unsigned byte)
{
    key.data[key.size++] = (uint8_t)byte;
    return key;
}

static struct key with_number(struct key key, uint64_t number)
{
    for (unsigned i = NUMBER_BYTES; i-- > 0;) {
        key.data[key.size++] = (uint8_t)(number >> 8 * i);
    }
    return key;
}

static struct key with_id(struct key key, struct stream_id id)
{
    struct encoder e = encoder_of(key.data + key.size, sizeof key.data - key.size);
    stream_id_encode(&e, id);
    key.size += STREAM_ID_BYTES;
    return key;
}

static struct key with_name(struct key key, struct bytes name)
{
    name.size = MIN(name.size, NAME_KEY_BYTES);
    key.size += (uint8_t)bytes_copy(key.data + key.size, name).size;
    return key;
}

static struct key tag_key(enum stream_tag tag)
{
    return (struct key){1, {(uint8_t)tag}};
}

static struct key group_key(enum stream_tag tag, uint64_t group)
{
    return with_number(tag_key(tag), group);
}

static struct key part_key(uint64_t group, enum part part)
{
    return with_byte(group_key(STREAM_TAG_OF_GROUP, group), part);
}

static struct key owner_key(uint64_t group, uint64_t consumer)
{
    return with_number(part_key(group, PART_OWNED), consumer);
}

static uint64_t decode_number(struct decoder *d)
{
    uint64_t number = 0;
    for (unsigned i = 0; i < NUMBER_BYTES; i++) {
        number = number << 8 | decode_u8(d);
    }
    return number;
}

/* ---- items ----------------------------------------------------------------------------------- */

static bool require(struct stream *s, bool is_sound)
{
    if (!is_sound) {
        pages_damaged(&s->tree->pages);
    }
    return tree_is_good(s->tree);
}

static uint64_t rank_of(struct stream *s, struct key key)
{
    return tree_rank_of(s->tree, key_bytes(&key));
}

static uint64_t count_between(struct stream *s, struct key from, struct key to)
{
    uint64_t first = rank_of(s, from);
    uint64_t end = rank_of(s, to);
    return require(s, first <= end) ? end - first : 0;
}

/* Returns the next item of the range if its key has the prefix, which is then cut off. */
static bool next_under(struct stream *s, const struct key *prefix, struct item *out)
{
    if (!tree_next(s->tree, out) || out->key.size < prefix->size ||
        memcmp(out->key.data, prefix->data, prefix->size) != 0) {
        return false;
    }
    out->key = bytes_of(out->key.data + prefix->size, out->key.size - prefix->size);
    return true;
}

/* Works like next_under for a range that starts at this rank. */
static bool item_under(struct stream *s, struct key prefix, uint64_t rank, struct item *out)
{
    tree_range(s->tree, rank, rank < s->tree->count ? s->tree->count - rank : 0, TREE_FORWARD);
    return next_under(s, &prefix, out);
}

static bool find(struct stream *s, struct key key, struct item *out)
{
    return item_under(s, key, rank_of(s, key), out) && out->key.size == 0;
}

static void insert(struct stream *s, struct key key, struct bytes field)
{
    tree_insert_sorted(s->tree, &(struct item){.key = key_bytes(&key), .field = field});
}

/* Removes the item with this key, which must exist, and those behind it. */
static void remove_from(struct stream *s, struct key key, uint64_t count)
{
    struct item item;
    if (require(s, find(s, key, &item) && count <= tree_left(s->tree) + 1)) {
        tree_remove(s->tree, s->tree->rank, count);
    }
}

/* This is where the item with a name is, or belongs. */
struct place {
    struct key key;
    struct item item;
    uint64_t rank;
    bool is_found;
    bool follows_same_key;
};

static struct place find_named(struct stream *s, struct key prefix, struct bytes name)
{
    struct place p = {.key = with_name(prefix, name)};
    p.rank = rank_of(s, p.key);
    uint64_t end = name.size < NAME_KEY_BYTES ? p.rank + 1 : rank_of(s, with_byte(p.key, 0));
    while (p.rank < end && !p.is_found) {
        uint64_t middle = p.rank + (end - p.rank) / 2;
        int order = item_under(s, p.key, middle, &p.item)
                        ? element_compare(s->tree, p.item.field, name)
                        : 1;
        if (order > 0 || !tree_is_good(s->tree)) {
            end = middle;
        } else {
            p.is_found = order == 0;
            p.follows_same_key = !p.is_found;
            p.rank = p.is_found ? middle : middle + 1;
        }
    }
    return p;
}

static void put_named(struct stream *s, struct key prefix, struct bytes name, struct bytes value)
{
    struct place p = find_named(s, prefix, name);
    struct item item = {.key = key_bytes(&p.key), .field = name, .value = value};
    if (p.is_found) {
        tree_replace(s->tree, p.rank, &item);
    } else if (p.follows_same_key) {
        tree_insert_behind(s->tree, p.rank - 1, &item);
    } else {
        tree_insert_sorted(s->tree, &item);
    }
}

static void remove_named(struct stream *s, struct key prefix, struct bytes name)
{
    struct place p = find_named(s, prefix, name);
    tree_remove(s->tree, p.rank, p.is_found ? 1 : 0);
}

static struct key dropped_key(uint64_t group, uint64_t consumer)
{
    return with_number(group_key(STREAM_TAG_DROPPED, group), consumer);
}

static void mark_dropped(struct stream *s, uint64_t group, uint64_t consumer)
{
    insert(s, dropped_key(group, consumer), (struct bytes){0});
    s->summary.dropped++;
}

static bool is_dropped(struct stream *s, uint64_t group, uint64_t consumer)
{
    struct item item;
    return s->summary.dropped > 0 && find(s, dropped_key(group, consumer), &item);
}

/* ---- groups ---------------------------------------------------------------------------------- */

static bool decode_group(struct stream *s, struct bytes value, struct stream_group *out)
{
    struct decoder d = decoder_of(value);
    out->number = decode_u64(&d);
    out->delivered = stream_id_decode(&d);
    out->read = (int64_t)decode_u64(&d);
    return require(s, decoder_is_done(&d));
}

uint64_t stream_group_count(struct stream *s)
{
    return rank_of(s, tag_key(STREAM_TAG_DROPPED));
}

bool stream_group_at(struct stream *s, uint64_t index, struct stream_group *out_group)
{
    struct item item;
    if (!item_under(s, tag_key(STREAM_TAG_GROUP), index, &item)) {
        return false;
    }
    out_group->name = item.field;
    return decode_group(s, item.value, out_group);
}

bool stream_group_find(struct stream *s, struct bytes name, struct stream_group *out_group)
{
    struct place p = find_named(s, tag_key(STREAM_TAG_GROUP), name);
    *out_group = (struct stream_group){.name = name};
    return p.is_found && decode_group(s, p.item.value, out_group);
}

void stream_group_put(struct stream *s, struct stream_group *group)
{
    uint8_t value[GROUP_BYTES];
    struct encoder e = encoder_of(value, sizeof value);
    if (group->number == 0) {
        group->number = ++s->summary.serial;
    }
    encode_u64(&e, group->number);
    stream_id_encode(&e, group->delivered);
    encode_u64(&e, (uint64_t)group->read);
    put_named(s, tag_key(STREAM_TAG_GROUP), group->name, bytes_of(value, sizeof value));
}

void stream_group_drop(struct stream *s, const struct stream_group *group)
{
    remove_named(s, tag_key(STREAM_TAG_GROUP), group->name);
    mark_dropped(s, group->number, STREAM_ALL_CONSUMERS);
}

/* ---- the lag, as Redis reckons it ------------------------------------------------------------ */

static bool has_deleted_from(const struct stream *s, struct stream_id id)
{
    struct stream_id deleted = s->summary.max_deleted;
    return !stream_id_equal(deleted, STREAM_ID_MIN) && !stream_id_is_before(deleted, id);
}

int64_t stream_read_at(const struct stream *s, struct stream_id first, struct stream_id id)
{
    const struct stream_summary *m = &s->summary;
    bool is_beyond = stream_id_is_before(m->last, id);
    if (m->added == 0 || (m->length == 0 && !is_beyond) || stream_id_equal(id, m->last)) {
        return (int64_t)m->added;
    }
    if (is_beyond || has_deleted_from(s, first) || stream_id_is_before(first, id)) {
        return STREAM_UNKNOWN;
    }
    return (int64_t)(m->added - m->length + (stream_id_equal(id, first) ? 1 : 0));
}

static bool is_read_true(const struct stream *s, const struct stream_group *group)
{
    return group->read != STREAM_UNKNOWN && !has_deleted_from(s, group->delivered);
}

void stream_group_advance(const struct stream *s,
                          struct stream_group *group,
                          struct stream_id first,
                          struct stream_id next)
{
    bool has_missed_none = is_read_true(s, group) && !stream_id_is_before(group->delivered, first);
    group->read =
        has_missed_none ? (int64_t)((uint64_t)group->read + 1) : stream_read_at(s, first, next);
    group->delivered = next;
}

bool stream_group_lag(struct stream *s, const struct stream_group *group, int64_t *out_lag)
{
    struct stream_id first = stream_first_id(s);
    if (s->summary.length == 0 ||
        (stream_id_is_before(group->delivered, first) && !has_deleted_from(s, first))) {
        *out_lag = (int64_t)s->summary.length;
        return true;
    }
    int64_t read =
        is_read_true(s, group) ? group->read : stream_read_at(s, first, group->delivered);
    *out_lag = (int64_t)(s->summary.added - (uint64_t)read);
    return read != STREAM_UNKNOWN;
}

/* ---- consumers ------------------------------------------------------------------------------- */

static bool decode_consumer(struct stream *s, struct bytes value, struct stream_consumer *out)
{
    struct decoder d = decoder_of(value);
    out->number = decode_u64(&d);
    out->seen_ms = (int64_t)decode_u64(&d);
    out->active_ms = (int64_t)decode_u64(&d);
    return require(s, decoder_is_done(&d));
}

uint64_t stream_consumer_count(struct stream *s, uint64_t group)
{
    return count_between(s, part_key(group, PART_CONSUMER), part_key(group, PART_PENDING));
}

bool stream_consumer_at(struct stream *s,
                        uint64_t group,
                        uint64_t index,
                        struct stream_consumer *out)
{
    struct key prefix = part_key(group, PART_CONSUMER);
    struct item item;
    if (!item_under(s, prefix, rank_of(s, prefix) + index, &item)) {
        return false;
    }
    out->name = item.field;
    return decode_consumer(s, item.value, out);
}

bool stream_consumer_find(struct stream *s,
                          uint64_t group,
                          struct bytes name,
                          struct stream_consumer *out)
{
    struct place p = find_named(s, part_key(group, PART_CONSUMER), name);
    *out = (struct stream_consumer){.name = name, .active_ms = STREAM_UNKNOWN};
    return p.is_found && decode_consumer(s, p.item.value, out);
}

struct bytes stream_consumer_name(struct stream *s, uint64_t group, uint64_t consumer)
{
    struct item item = {0};
    return require(s, find(s, owner_key(group, consumer), &item)) ? item.field : (struct bytes){0};
}

void stream_consumer_put(struct stream *s, uint64_t group, struct stream_consumer *consumer)
{
    uint8_t value[CONSUMER_BYTES];
    struct encoder e = encoder_of(value, sizeof value);
    if (consumer->number == 0) {
        consumer->number = ++s->summary.serial;
        insert(s, owner_key(group, consumer->number), consumer->name);
    }
    encode_u64(&e, consumer->number);
    encode_u64(&e, (uint64_t)consumer->seen_ms);
    encode_u64(&e, (uint64_t)consumer->active_ms);
    put_named(s, part_key(group, PART_CONSUMER), consumer->name, bytes_of(value, sizeof value));
}

void stream_consumer_drop(struct stream *s, uint64_t group, const struct stream_consumer *consumer)
{
    remove_named(s, part_key(group, PART_CONSUMER), consumer->name);
    remove_from(s, owner_key(group, consumer->number), 1);
    mark_dropped(s, group, consumer->number);
}

/* ---- finding pending entries ----------------------------------------------------------------- */

static bool decode_pending(struct stream *s, const struct item *item, struct stream_pending *out)
{
    struct decoder key = decoder_of(item->key);
    struct decoder d = decoder_of(item->value);
    out->id = stream_id_decode(&key);
    out->consumer = decode_u64(&d);
    out->delivered_ms = (int64_t)decode_u64(&d);
    out->deliveries = decode_u64(&d);
    return require(s, decoder_is_done(&key) && decoder_is_done(&d));
}

/* This and the next two also find the entries of dropped consumers. */
static bool pending_at(struct stream *s, uint64_t group, uint64_t rank, struct stream_pending *out)
{
    struct item item;
    return item_under(s, part_key(group, PART_PENDING), rank, &item) &&
           decode_pending(s, &item, out);
}

static bool pending_from(struct stream *s,
                         uint64_t group,
                         struct stream_id id,
                         struct stream_pending *out)
{
    return pending_at(s, group, rank_of(s, with_id(part_key(group, PART_PENDING), id)), out);
}

/* Raises the id to the next one that the consumer has. */
static bool owned_from(struct stream *s, uint64_t group, uint64_t consumer, struct stream_id *id)
{
    struct key prefix = owner_key(group, consumer);
    struct item item;
    if (!item_under(s, prefix, rank_of(s, with_id(prefix, *id)), &item)) {
        return false;
    }
    struct decoder d = decoder_of(item.key);
    *id = stream_id_decode(&d);
    return require(s, decoder_is_done(&d));
}

static uint64_t count_owned(struct stream *s, uint64_t group, uint64_t consumer)
{
    return count_between(s,
                         with_byte(owner_key(group, consumer), 0),
                         owner_key(group, consumer + 1));
}

uint64_t stream_pending_count(struct stream *s, uint64_t group, uint64_t consumer)
{
    if (consumer != STREAM_ALL_CONSUMERS) {
        return count_owned(s, group, consumer);
    }
    uint64_t count = count_between(s, part_key(group, PART_PENDING), part_key(group, PART_OWNED));
    struct key dropped = group_key(STREAM_TAG_DROPPED, group);
    struct item item;
    for (uint64_t rank = rank_of(s, dropped); item_under(s, dropped, rank, &item); rank++) {
        struct decoder d = decoder_of(item.key);
        count -= count_owned(s, group, decode_number(&d));
    }
    return count;
}

bool stream_pending_next(struct stream *s, struct stream_cursor *c, struct stream_pending *out)
{
    while (
        !c->is_at_end &&
        (c->consumer == STREAM_ALL_CONSUMERS || owned_from(s, c->group, c->consumer, &c->from)) &&
        pending_from(s, c->group, c->from, out) &&
        require(s, !stream_id_is_before(out->id, c->from))) {
        c->from = out->id;
        c->is_at_end = !stream_id_increment(&c->from);
        if (!is_dropped(s, c->group, out->consumer)) {
            return true;
        }
    }
    return false;
}

bool stream_pending_last(struct stream *s, uint64_t group, struct stream_pending *out)
{
    uint64_t rank = rank_of(s, part_key(group, PART_OWNED));
    while (rank > 0 && pending_at(s, group, --rank, out)) {
        if (!is_dropped(s, group, out->consumer)) {
            return true;
        }
    }
    return false;
}

bool stream_pending_find(struct stream *s,
                         uint64_t group,
                         struct stream_id id,
                         struct stream_pending *out)
{
    return pending_from(s, group, id, out) && stream_id_equal(out->id, id) &&
           !is_dropped(s, group, out->consumer);
}

/* ---- changing pending entries ---------------------------------------------------------------- */

static struct bytes encode_pending(const struct stream_pending *p, uint8_t out[PENDING_BYTES])
{
    struct encoder e = encoder_of(out, PENDING_BYTES);
    encode_u64(&e, p->consumer);
    encode_u64(&e, (uint64_t)p->delivered_ms);
    encode_u64(&e, p->deliveries);
    return bytes_of(out, PENDING_BYTES);
}

void stream_pending_put(struct stream *s, uint64_t group, const struct stream_pending *pending)
{
    uint8_t value[PENDING_BYTES];
    struct key key = with_id(part_key(group, PART_PENDING), pending->id);
    struct item item = {.key = key_bytes(&key), .value = encode_pending(pending, value)};
    struct stream_pending old;
    if (pending_from(s, group, pending->id, &old) && stream_id_equal(old.id, pending->id)) {
        tree_replace(s->tree, s->tree->rank, &item);
        if (old.consumer == pending->consumer) {
            return;
        }
        remove_from(s, with_id(owner_key(group, old.consumer), old.id), 1);
    } else {
        tree_insert_sorted(s->tree, &item);
    }
    insert(s, with_id(owner_key(group, pending->consumer), pending->id), (struct bytes){0});
}

static void insert_all(struct stream *s,
                       struct key prefix,
                       struct bytes value,
                       const struct stream_id *ids,
                       size_t count)
{
    struct key keys[RUN_ITEMS];
    struct item items[RUN_ITEMS];
    for (size_t done = 0; done < count && tree_is_good(s->tree);) {
        uint32_t n = 0;
        for (; n < RUN_ITEMS && done + n < count; n++) {
            keys[n] = with_id(prefix, ids[done + n]);
            items[n] = (struct item){.key = key_bytes(&keys[n]), .value = value};
        }
        done += tree_insert_run(s->tree, items, n);
    }
}

void stream_pending_put_all(struct stream *s,
                            uint64_t group,
                            struct stream_pending like,
                            const struct stream_id *ids,
                            size_t count)
{
    uint8_t value[PENDING_BYTES];
    struct stream_pending later;
    /* Only a group that was set back has pending entries that are not below the new ones. */
    for (; count > 0 && pending_from(s, group, *ids, &later); count--) {
        like.id = *ids++;
        stream_pending_put(s, group, &like);
    }
    insert_all(s, part_key(group, PART_PENDING), encode_pending(&like, value), ids, count);
    insert_all(s, owner_key(group, like.consumer), (struct bytes){0}, ids, count);
}

/* Removes the first ids that follow each other in the list and have one consumer. */
static size_t remove_run(struct stream *s,
                         uint64_t group,
                         const struct stream_id *ids,
                         size_t count,
                         struct stream_pending *out_first)
{
    struct key prefix = part_key(group, PART_PENDING);
    struct stream_pending next;
    struct item item;
    if (!pending_from(s, group, ids[0], out_first) || !stream_id_equal(out_first->id, ids[0])) {
        return 0;
    }
    uint64_t rank = s->tree->rank;
    size_t run = 1;
    while (run < count && next_under(s, &prefix, &item) && decode_pending(s, &item, &next) &&
           stream_id_equal(next.id, ids[run]) && next.consumer == out_first->consumer) {
        run++;
    }
    tree_remove(s->tree, rank, run);
    remove_from(s, with_id(owner_key(group, out_first->consumer), ids[0]), run);
    return run;
}

uint64_t stream_pending_remove(struct stream *s,
                               uint64_t group,
                               const struct stream_id *ids,
                               size_t count)
{
    uint64_t removed = 0;
    for (size_t i = 0; i < count && tree_is_good(s->tree);) {
        struct stream_pending first;
        size_t run = remove_run(s, group, ids + i, count - i, &first);
        removed += run > 0 && !is_dropped(s, group, first.consumer) ? run : 0;
        i += run > 0 ? run : 1;
    }
    return removed;
}

/* ---- sweeping -------------------------------------------------------------------------------- */

/* This and the next return the budget that they have used, which is 0 if nothing was left. */
static uint64_t sweep_group(struct stream *s, uint64_t group, uint64_t budget)
{
    struct key from = group_key(STREAM_TAG_OF_GROUP, group);
    uint64_t count = count_between(s, from, group_key(STREAM_TAG_OF_GROUP, group + 1));
    count = MIN(count, budget);
    tree_remove(s->tree, rank_of(s, from), count);
    return count;
}

static uint64_t sweep_consumer(struct stream *s, uint64_t group, uint64_t consumer)
{
    struct stream_id id = STREAM_ID_MIN;
    struct stream_pending removed;
    return owned_from(s, group, consumer, &id)
               ? SWEEP_SINGLE_COST * remove_run(s, group, &id, 1, &removed)
               : 0;
}

/* The mark of a group precedes those of its consumers, which therefore never see half a group. */
void stream_sweep_groups(struct stream *s, uint64_t budget)
{
    struct key marks = tag_key(STREAM_TAG_DROPPED);
    struct item mark = {0};
    for (uint64_t used = 0; used < budget && s->summary.dropped > 0 &&
                            require(s, item_under(s, marks, rank_of(s, marks), &mark));) {
        struct decoder d = decoder_of(mark.key);
        uint64_t group = decode_number(&d);
        uint64_t consumer = decode_number(&d);
        uint64_t cost = consumer == STREAM_ALL_CONSUMERS ? sweep_group(s, group, budget - used)
                                                         : sweep_consumer(s, group, consumer);
        if (cost == 0) {
            remove_from(s, dropped_key(group, consumer), 1);
            s->summary.dropped--;
        }
        used += cost > 0 ? cost : SWEEP_SINGLE_COST;
    }
}

/* ---- verifying ------------------------------------------------------------------------------- */

static bool is_named(struct key prefix, const struct item *item, size_t value_bytes)
{
    struct key key = with_name(prefix, item->field);
    return bytes_equal(item->key, key_bytes(&key)) && item->value.size == value_bytes;
}

bool stream_verify_of_group(struct verifier *v, const struct item *item)
{
    struct decoder d = decoder_of(item->key);
    uint8_t tag = decode_u8(&d);
    uint64_t group = decode_number(&d);
    if (tag == STREAM_TAG_GROUP) {
        return is_named(tag_key(STREAM_TAG_GROUP), item, GROUP_BYTES);
    }
    if (tag == STREAM_TAG_DROPPED) {
        v->balance -= promise_hash(PROMISE_DROPPED, 0, 0);
        return d.rest.size == NUMBER_BYTES && group <= v->serial && decode_number(&d) <= v->serial;
    }
    switch (tag == STREAM_TAG_OF_GROUP ? decode_u8(&d) : 0) {
    case PART_CONSUMER:
        return is_named(part_key(group, PART_CONSUMER), item, CONSUMER_BYTES);
    case PART_PENDING:
        return d.rest.size == STREAM_ID_BYTES && item->value.size == PENDING_BYTES;
    case PART_OWNED:
        return d.rest.size == NUMBER_BYTES || d.rest.size == NUMBER_BYTES + STREAM_ID_BYTES;
    default:
        return false;
    }
}

static uint64_t pending_hash(uint64_t consumer, struct decoder *key)
{
    struct stream_id id = stream_id_decode(key);
    return promise_hash(PROMISE_TWIN, prng_mix(consumer) + id.ms, id.sequence);
}

/* Each consumer and each pending entry is there twice. The group's items begin at this rank. */
static void verify_group(struct stream *s, uint64_t group, uint64_t rank)
{
    struct key prefix = group_key(STREAM_TAG_OF_GROUP, group);
    uint64_t balance = 0;
    uint64_t owner = UINT64_MAX;
    struct item item;
    tree_range(s->tree, rank, s->tree->count - rank, TREE_FORWARD);
    while (next_under(s, &prefix, &item)) {
        struct decoder key = decoder_of(item.key);
        uint8_t part = decode_u8(&key);
        uint64_t consumer = part == PART_OWNED ? decode_number(&key) : get_u64_le(item.value.data);
        bool is_pending = part != PART_CONSUMER && key.rest.size > 0;
        uint64_t hash =
            is_pending ? pending_hash(consumer, &key) : promise_hash(PROMISE_CONSUMER, consumer, 0);
        balance += part == PART_OWNED ? 0 - hash : hash;
        rank++;
        if (part == PART_OWNED && consumer != owner) {
            /* Only a dropped consumer lacks the item with its name, which would come first. */
            owner = consumer;
            (void)require(s,
                          owner > 0 && owner <= s->summary.serial &&
                              is_dropped(s, group, owner) == is_pending);
            tree_range(s->tree, rank, s->tree->count - rank, TREE_FORWARD);
        }
    }
    (void)require(s, balance == 0);
}

void stream_verify_groups(struct stream *s)
{
    struct key of_groups = tag_key(STREAM_TAG_OF_GROUP);
    struct stream_group live;
    struct item item;
    struct omap numbers = {0};
    /* So no number wraps around, neither below nor when further ones are given. */
    (void)require(s, s->summary.serial >> (8 * NUMBER_BYTES - 1) == 0);
    for (uint64_t i = 0; stream_group_at(s, i, &live); i++) {
        omap_put(&numbers, bytes_of(&live.number, sizeof live.number), NULL);
        (void)require(s,
                      numbers.count > i && live.number > 0 && live.number <= s->summary.serial &&
                          !is_dropped(s, live.number, STREAM_ALL_CONSUMERS));
    }
    view_empty_map(s->tree->pages.view, &numbers);
    for (uint64_t rank = rank_of(s, of_groups); item_under(s, of_groups, rank, &item);) {
        struct decoder key = decoder_of(item.key);
        uint64_t group = decode_number(&key);
        if (require(s, group <= s->summary.serial) && !is_dropped(s, group, STREAM_ALL_CONSUMERS)) {
            verify_group(s, group, rank);
        }
        rank = rank_of(s, group_key(STREAM_TAG_OF_GROUP, group + 1));
    }
}
