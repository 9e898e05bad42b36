#include "pubsub/record.h"

#include "base/endian.h"
#include "base/limits.h"

enum record_field {
    AT_TYPE = 0,
    AT_KIND = 1,
    AT_FIRST = 2,  /* the size of the name, or the node of a tally */
    AT_SECOND = 6, /* the size of the text, the number of subscribers, start number or flags */
    HEADER_BYTES = 10,
};

size_t topic_name_bytes_max(enum topic_kind kind)
{
    return kind == TOPIC_PATTERN ? LIMIT_PATTERN_BYTES : LIMIT_CHANNEL_BYTES;
}

/* Of a pattern, only the part before its first special character is looked at. */
static bool may_begin_with(struct topic_name topic, const char *start)
{
    for (size_t i = 0; start[i] != '\0' && i < topic.name.size; i++) {
        uint8_t c = topic.name.data[i];
        if (c != (uint8_t)start[i]) {
            return topic.kind == TOPIC_PATTERN && (c == '*' || c == '?' || c == '[' || c == '\\');
        }
    }
    return topic.name.size > strlen(start);
}

bool topic_is_of_keys(struct topic_name topic)
{
    return topic.kind != TOPIC_SHARD_CHANNEL &&
           (may_begin_with(topic, PUBSUB_KEYSPACE) || may_begin_with(topic, PUBSUB_KEYEVENT));
}

/* Returns how many bytes follow the header of a tally or a setting. */
static size_t numbers_bytes(const struct pubsub_record *r)
{
    bool has_nonce = r->type == PUBSUB_NONCE_TALLY || r->type == PUBSUB_POLL;
    return sizeof r->count + (has_nonce ? sizeof r->nonce : 0);
}

void pubsub_record_append(struct buf *out, const struct pubsub_record *r)
{
    uint8_t head[HEADER_BYTES + sizeof r->count + sizeof r->nonce] = {(uint8_t)r->type,
                                                                      (uint8_t)r->topic.kind};
    if (pubsub_record_is_tally(r) || r->type == PUBSUB_SETTING) {
        put_u32_le(head + AT_FIRST, r->node);
        put_u32_le(head + AT_SECOND, r->type == PUBSUB_SETTING ? r->flags : r->start_number);
        put_u64_le(head + HEADER_BYTES, r->count);
        put_u64_le(head + HEADER_BYTES + sizeof r->count, r->nonce);
        buf_append(out, head, HEADER_BYTES + numbers_bytes(r));
        return;
    }
    put_u32_le(head + AT_FIRST, (uint32_t)r->topic.name.size);
    put_u32_le(head + AT_SECOND, (uint32_t)(r->type == PUBSUB_MESSAGE ? r->text.size : r->count));
    buf_append(out, head, HEADER_BYTES);
    buf_append_bytes(out, r->topic.name);
    buf_append_bytes(out, r->text);
}

static bool take(struct bytes *rest, size_t size, size_t size_max, struct bytes *out)
{
    if (size > size_max || size > rest->size) {
        return false;
    }
    *out = bytes_of(rest->data, size);
    *rest = bytes_of(rest->data + size, rest->size - size);
    return true;
}

bool pubsub_record_take(struct bytes *rest, struct pubsub_record *r)
{
    struct bytes head;
    if (!take(rest, HEADER_BYTES, HEADER_BYTES, &head) || head.data[AT_KIND] >= TOPIC_KIND_COUNT) {
        return false;
    }
    uint32_t first = get_u32_le(head.data + AT_FIRST);
    uint32_t second = get_u32_le(head.data + AT_SECOND);
    *r = (struct pubsub_record){
        .type = (enum pubsub_record_type)head.data[AT_TYPE],
        .topic.kind = (enum topic_kind)head.data[AT_KIND],
    };
    size_t name_max = topic_name_bytes_max(r->topic.kind);
    switch (r->type) {
    case PUBSUB_MESSAGE:
        return r->topic.kind != TOPIC_PATTERN && take(rest, first, name_max, &r->topic.name) &&
               take(rest, second, LIMIT_MESSAGE_BYTES, &r->text);
    case PUBSUB_INTEREST:
        r->count = second;
        return second <= LIMIT_CONNECTIONS && take(rest, first, name_max, &r->topic.name);
    case PUBSUB_TALLY:
    case PUBSUB_NONCE_TALLY:
    case PUBSUB_POLL:
    case PUBSUB_SETTING:
        if (!take(rest, numbers_bytes(r), numbers_bytes(r), &head)) {
            return false;
        }
        r->node = first;
        *(r->type == PUBSUB_SETTING ? &r->flags : &r->start_number) = second;
        r->count = get_u64_le(head.data);
        r->nonce = head.size > sizeof r->count ? get_u64_le(head.data + sizeof r->count) : 0;
        return true;
    }
    return false;
}
