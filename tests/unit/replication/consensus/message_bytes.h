/* The message tests share this sample route and these helpers for bytes. */
#ifndef CONSENSUS_MESSAGE_BYTES_H
#define CONSENSUS_MESSAGE_BYTES_H

#include "harness.h"
#include "replication/consensus/message.h"

#define MESSAGE_BYTES 65536u
#define TERM 0x3132333435363738u

static const struct message_route route = {
    .group = 0x0102,
    .sender = 0x1112131415161718,
    .receiver = 0x2122232425262728,
};

static inline void check_hex(struct bytes bytes, const char *hex)
{
    struct buf text;
    buf_init(&text, MESSAGE_BYTES);
    for (size_t i = 0; i < bytes.size; i++) {
        buf_printf(&text, "%02x", (unsigned)bytes.data[i]);
    }
    CHECK_BYTES(buf_bytes(&text), bytes_of_text(hex));
    buf_deinit(&text);
}

#endif
