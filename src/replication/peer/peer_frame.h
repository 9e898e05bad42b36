/*
 * This module encodes and decodes the peer protocol (docs/internals/protocol.md), without any I/O.
 * Greetings open a connection and identify the nodes, and frames carry everything afterwards.
 */
#ifndef PEER_PEER_FRAME_H
#define PEER_PEER_FRAME_H

#include "base/bytes.h"
#include "base/status.h"
#include "replication/peer/peers.h"

#define PEER_VERSION_MIN 1u
#define PEER_VERSION_MAX 1u

#define PEER_NONCE_BYTES 16u
/* Every greeting begins with a header of this size. */
#define PEER_GREETING_HEADER_BYTES 24u
#define PEER_HELLO_BYTES 128u
/* A note follows those bytes. What lies beyond PEER_NOTE_BYTES_MAX of it is ignored. */
#define PEER_GREETING_BYTES_MAX 1024u
#define PEER_REASON_BYTES_MAX 200u

#define PEER_FRAME_HEADER_BYTES 16u
#define PEER_PAYLOAD_BYTES_MAX (PEER_FRAME_BYTES_MAX - PEER_FRAME_HEADER_BYTES)

/* ---- greetings ------------------------------------------------------------------------------- */

enum peer_greeting {
    PEER_GREETING_HELLO = 1,
    PEER_GREETING_REFUSED = 2,
};

/* This is a complete hello. Users of peers.h see only `about`. */
struct peer_intro {
    struct peer_hello about;
    uint32_t target; /* number of the intended receiver; 0 for any */
    uint32_t count;  /* number of founders according to the sender */
    uint16_t version_min;
    uint16_t version_max;
    uint8_t nonce[PEER_NONCE_BYTES];
    bool has_same_number_format; /* Decoding sets this if byte order and float format match ours. */
};

/*
 * Gets the size and kind of the greeting that begins with these bytes. Returns INCOMPLETE if more
 * input is needed, at most PEER_GREETING_HEADER_BYTES in all. Returns MALFORMED if this is not a
 * greeting, as early as the first wrong byte of the magic.
 */
MUST_CHECK enum status peer_greeting_decode(struct bytes bytes,
                                            size_t *out_size,
                                            enum peer_greeting *out_kind);

/* Writes PEER_HELLO_BYTES and the note. */
void peer_hello_encode(const struct peer_intro *intro, uint8_t *out);
/*
 * Decodes a complete hello. Returns MALFORMED if it is damaged. Returns UNSUPPORTED if there is no
 * common version, and then sets only the versions, as the other fields may have another meaning.
 */
MUST_CHECK enum status peer_hello_decode(struct bytes bytes, struct peer_intro *out_intro);

/* Appends a refusal to `out`. The reason is truncated to PEER_REASON_BYTES_MAX. */
void peer_refused_encode(const char *reason, struct buf *out);
/* Gets a refusal's reason as printable ASCII, or returns MALFORMED. */
MUST_CHECK enum status peer_refused_decode(struct bytes bytes,
                                           char out_reason[PEER_REASON_BYTES_MAX + 1]);

/* ---- frames ---------------------------------------------------------------------------------- */

enum peer_direction {
    PEER_FROM_DIALLER,
    PEER_FROM_ACCEPTER,
};

/*
 * An empty control frame serves as handshake proof and keepalive. From LEVEL_LINKS, one may also
 * carry a ping or a pong. No class has this number.
 */
#define PEER_FRAME_CONTROL 3u

#define PEER_PING_BYTES 34u

/* A pong repeats its ping, so the sender need not remember any. */
struct peer_ping {
    bool is_pong;
    bool is_congested;   /* Some link of the ping's sender is full. */
    uint64_t sent_us;    /* by the monotonic clock of the ping's sender */
    uint64_t sent;       /* the bytes of messages that went before the ping */
    uint32_t flight;     /* those of them that were not known to have arrived */
    uint64_t arrived_us; /* in a pong, by the monotonic clock of its sender */
    uint32_t queue_us;   /* in a pong, the queue that its sender has measured on the way back */
};

void peer_ping_encode(const struct peer_ping *ping, uint8_t out[PEER_PING_BYTES]);
MUST_CHECK enum status peer_ping_decode(struct bytes bytes, struct peer_ping *out_ping);

struct peer_frame {
    uint32_t size; /* payload size */
    uint8_t kind;  /* enum peer_class, or PEER_FRAME_CONTROL */
    bool is_last;  /* This frame ends its message. */
    uint32_t payload_crc;
};

/* Derives a 64-bit key from both nonces. Two connections share a key only by chance. */
uint64_t peer_session_key(const uint8_t dialler[PEER_NONCE_BYTES],
                          const uint8_t accepter[PEER_NONCE_BYTES]);
/*
 * Returns the seed of a frame's CRCs. Seeds differ for any two frames of one direction that are
 * less than 2^32 apart, so a repeated or missing frame is always detected.
 */
uint32_t peer_frame_seed(uint64_t key, enum peer_direction direction, uint64_t frame_number);

/* Encodes a frame header. Only a control frame may have an empty payload. */
void peer_frame_encode(uint32_t seed,
                       unsigned kind,
                       bool is_last,
                       struct bytes payload,
                       uint8_t out_header[PEER_FRAME_HEADER_BYTES]);
/*
 * These return CORRUPT for a wrong checksum, which is verified before any field is used. Decoding
 * returns MALFORMED for a header that is intact but not allowed.
 */
MUST_CHECK enum status peer_frame_decode(uint32_t seed,
                                         const uint8_t header[PEER_FRAME_HEADER_BYTES],
                                         struct peer_frame *out_frame);
MUST_CHECK enum status peer_frame_check(uint32_t seed,
                                        const struct peer_frame *frame,
                                        const uint8_t *payload);

#endif
