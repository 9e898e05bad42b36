#include "command/types/awaited.h"

#include "model/keyspace/stream/group.h"
#include "model/keyspace/type.h"

/* ---- names ----------------------------------------------------------------------------------- */

static void append_head(struct buf *out, enum object_type type, uint8_t database)
{
    uint8_t head[] = {(uint8_t)type, database};
    buf_append(out, head, sizeof head);
}

void awaited_stream_prefix(struct buf *out, uint8_t database, const struct bytes *key)
{
    append_head(out, OBJECT_TYPE_STREAM, database);
    if (key != NULL) {
        buf_append_sized(out, *key);
    }
}

void awaited_key_append(struct buf *out, const struct awaited_key *awaited)
{
    if (awaited->type != OBJECT_TYPE_STREAM) {
        append_head(out, awaited->type, awaited->database);
        buf_append_bytes(out, awaited->key);
        return;
    }
    awaited_stream_prefix(out, awaited->database, &awaited->key);
    buf_append(out, &(uint8_t){awaited->has_group ? 1 : 0}, 1);
    if (awaited->has_group) {
        buf_append_bytes(out, awaited->group);
    } else {
        struct encoder e = encoder_append(out, STREAM_ID_BYTES);
        stream_id_encode(&e, awaited->after);
    }
}

bool awaited_key_read(struct bytes name, struct awaited_key *out_awaited)
{
    struct decoder d = decoder_of(name);
    struct awaited_key a = {.type = (enum object_type)decode_u8(&d)};
    a.database = decode_u8(&d);
    if (a.type != OBJECT_TYPE_STREAM) {
        a.key = decode_rest(&d);
        decoder_require(&d,
                        a.type >= OBJECT_TYPE_STRING && a.type < OBJECT_TYPE_END &&
                            type_ops(a.type)->is_awaited);
    } else {
        a.key = decode_sized(&d);
        a.has_group = decode_u8(&d) != 0;
        if (a.has_group) {
            a.group = decode_rest(&d);
        } else {
            a.after = stream_id_decode(&d);
        }
    }
    *out_awaited = a;
    return !d.has_failed && d.rest.size == 0 && a.database < LIMIT_DATABASES &&
           a.key.size <= LIMIT_KEY_BYTES && a.group.size <= LIMIT_STREAM_NAME_BYTES;
}

/* ---- counting -------------------------------------------------------------------------------- */

static uint64_t count_entries(struct tree *tree, const struct awaited_key *awaited)
{
    struct stream s;
    struct stream_group group;
    stream_open(&s, tree);
    if (!awaited->has_group) {
        return stream_id_is_before(awaited->after, s.summary.top) ? AWAITED_FOR_ALL : 0;
    }
    if (!stream_group_find(&s, awaited->group, &group)) {
        return AWAITED_FOR_ALL;
    }
    if (!stream_id_is_before(group.delivered, s.summary.top)) {
        return 0;
    }
    return s.summary.length - stream_count_through(&s, group.delivered);
}

/* All consumers of a group that is gone have something coming: their error (STREAM-7). */
enum status awaited_count(struct view *view,
                          const struct awaited_key *awaited,
                          uint64_t *out_count,
                          bool *out_is_wrong)
{
    struct object object;
    struct tree tree;
    bool is_stream = awaited->type == OBJECT_TYPE_STREAM;
    enum status status = view_get(view, awaited->key, &object);
    *out_count = 0;
    *out_is_wrong = status == STATUS_OK && object.type != awaited->type && !is_stream;
    if (status == STATUS_NOT_CACHED) {
        return status;
    }
    if (status != STATUS_OK || object.type != awaited->type) {
        *out_count = awaited->has_group ? AWAITED_FOR_ALL : 0;
        return STATUS_OK;
    }
    tree_open(&tree, view, awaited->key, &object);
    *out_count = is_stream ? count_entries(&tree, awaited) : type_ops(object.type)->count(&tree);
    status = tree_status(&tree);
    tree_close(&tree);
    return status;
}
