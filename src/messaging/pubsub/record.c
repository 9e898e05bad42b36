#include "messaging/pubsub/record.h"

#include "base/codec.h"
#include "base/limits.h"

/* A header has the type, the kind of topic, and two numbers that depend on the type. */
#define HEADER_BYTES 10u
#define PLACE_BYTES 18u

void commit_place_append(struct buf *places, struct commit_place place)
{
    struct encoder e = encoder_append(places, PLACE_BYTES);
    encode_u16(&e, (uint16_t)place.group);
    encode_u64(&e, place.after);
    encode_u64(&e, place.number);
}

bool commit_place_take(struct bytes *places, struct commit_place *out_place)
{
    struct decoder d = decoder_of(*places);
    out_place->group = decode_u16(&d);
    out_place->after = decode_u64(&d);
    out_place->number = decode_u64(&d);
    if (d.has_failed || out_place->group == 0 || out_place->group > LIMIT_GROUPS ||
        (out_place->number != 0 && out_place->number <= out_place->after)) {
        return false;
    }
    *places = d.rest;
    return true;
}

static bool has_places(const struct pubsub_record *r)
{
    return r->type >= PUBSUB_ORDERED && r->type <= PUBSUB_KNOWN_COUNT;
}

static bool are_places(struct bytes places)
{
    for (struct commit_place place; commit_place_take(&places, &place);) {
    }
    return places.size == 0;
}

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

static bool has_nonce(const struct pubsub_record *r)
{
    return r->type == PUBSUB_NONCE_TALLY || r->type == PUBSUB_POLL;
}

static bool is_setting(const struct pubsub_record *r)
{
    return r->type == PUBSUB_SETTING || r->type == PUBSUB_AGED_SETTING;
}

void pubsub_record_append(struct buf *out, const struct pubsub_record *r)
{
    struct encoder e = encoder_append(out, HEADER_BYTES);
    encode_u8(&e, (uint8_t)r->type);
    encode_u8(&e, (uint8_t)r->topic.kind);
    if (r->type == PUBSUB_MESSAGE || r->type == PUBSUB_INTEREST || has_places(r)) {
        encode_u32(&e, (uint32_t)r->topic.name.size);
        encode_u32(&e, (uint32_t)(r->type == PUBSUB_INTEREST ? r->count : r->text.size));
        buf_append_bytes(out, r->topic.name);
        buf_append_bytes(out, r->text);
        if (has_places(r)) {
            buf_append_sized(out, r->places);
        }
        return;
    }
    encode_u32(&e, r->node);
    encode_u32(&e, is_setting(r) ? r->flags : r->start_number);
    buf_append_u64(out, r->count);
    if (has_nonce(r)) {
        buf_append_u64(out, r->nonce);
    } else if (r->type == PUBSUB_AGED_SETTING) {
        buf_append_u64(out, r->age_ms);
    }
}

bool pubsub_record_take(struct bytes *rest, struct pubsub_record *r)
{
    struct decoder d = decoder_of(*rest);
    *r = (struct pubsub_record){.type = (enum pubsub_record_type)decode_u8(&d)};
    r->topic.kind = (enum topic_kind)decode_u8(&d);
    uint32_t first = decode_u32(&d);
    uint32_t second = decode_u32(&d);
    if (r->type == PUBSUB_MESSAGE || has_places(r)) {
        decoder_require(&d, r->topic.kind != TOPIC_PATTERN && second <= LIMIT_MESSAGE_BYTES);
        r->topic.name = decode_bytes(&d, first);
        r->text = decode_bytes(&d, second);
        r->places = has_places(r) ? decode_sized(&d) : (struct bytes){0};
        decoder_require(&d, r->places.size == 0 || are_places(r->places));
    } else if (r->type == PUBSUB_INTEREST) {
        decoder_require(&d, second <= LIMIT_CONNECTIONS);
        r->topic.name = decode_bytes(&d, first);
        r->count = second;
    } else {
        decoder_require(&d, pubsub_record_is_tally(r) || is_setting(r));
        r->node = first;
        *(is_setting(r) ? &r->flags : &r->start_number) = second;
        r->count = decode_u64(&d);
        r->nonce = has_nonce(r) ? decode_u64(&d) : 0;
        r->age_ms = r->type == PUBSUB_AGED_SETTING ? decode_u64(&d) : 0;
    }
    if (d.has_failed || r->topic.kind >= TOPIC_KIND_COUNT ||
        r->topic.name.size > topic_name_bytes_max(r->topic.kind)) {
        return false;
    }
    *rest = d.rest;
    return true;
}
