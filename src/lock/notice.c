#include "lock/notice.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/endian.h"
#include "base/limits.h"
#include "peer/message_kind.h"
#include "protocol/resp_writer.h"

#define TOKEN_TEXT_BYTES 24u

/* The header is followed by the name. */
enum message_field {
    AT_KIND = 0,
    AT_EVENT = 1,
    AT_START_NUMBER = 2,
    AT_CLIENT = 6,
    AT_TOKEN = 14,
    HEADER_BYTES = 22,
};

static const char *const words[LOCK_EVENT_COUNT] = {
    [LOCK_EVENT_GRANTED] = "granted",
    [LOCK_EVENT_CHANGED] = "changed",
    [LOCK_EVENT_RELEASED] = "released",
    [LOCK_EVENT_DANGER] = "danger",
    [LOCK_EVENT_LOST] = "lost",
    [LOCK_EVENT_LEFT] = "left",
};

void lock_write_token(struct buf *out, uint64_t token)
{
    char text[TOKEN_TEXT_BYTES];
    (void)snprintf(text, sizeof text, "%" PRIu64, token);
    resp_write_bulk_text(out, text);
}

void lock_notice_text(const struct lock_notice *n, struct buf *out)
{
    buf_printf(out, "%s %" PRIu64 " ", words[n->event], n->token);
    buf_append_bytes(out, n->owner);
}

void lock_notice_push(const struct lock_notice *n, struct buf *out)
{
    resp_write_push(out, 3, 4);
    resp_write_bulk_text(out, "lock");
    resp_write_bulk_text(out, words[n->event]);
    resp_write_bulk(out, n->name);
    lock_write_token(out, n->token);
}

void lock_notice_append(struct buf *out, const struct lock_notice *n)
{
    uint8_t *p = buf_reserve(out, HEADER_BYTES);
    p[AT_KIND] = MESSAGE_LOCKS;
    p[AT_EVENT] = (uint8_t)n->event;
    put_u32_le(p + AT_START_NUMBER, n->client.start_number);
    put_u64_le(p + AT_CLIENT, n->client.id);
    put_u64_le(p + AT_TOKEN, n->token);
    buf_extend(out, HEADER_BYTES);
    buf_append_bytes(out, n->name);
}

bool lock_notice_read(struct bytes message, struct lock_notice *out)
{
    const uint8_t *p = message.data;
    if (message.size < HEADER_BYTES || message.size - HEADER_BYTES > LIMIT_LOCK_NAME_BYTES ||
        p[AT_KIND] != MESSAGE_LOCKS || p[AT_EVENT] >= LOCK_EVENT_COUNT) {
        return false;
    }
    *out = (struct lock_notice){
        .event = (enum lock_event)p[AT_EVENT],
        .name = bytes_of(p + HEADER_BYTES, message.size - HEADER_BYTES),
        .token = get_u64_le(p + AT_TOKEN),
        .client = {.start_number = get_u32_le(p + AT_START_NUMBER),
                   .id = get_u64_le(p + AT_CLIENT)},
    };
    return true;
}
