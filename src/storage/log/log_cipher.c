#include "storage/log/log_cipher.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"

#define TAG_AT (LOG_BATCH_HEADER_BYTES + LOG_RECORD_HEADER_BYTES)

struct log_cipher {
    struct cipher_key data_key;
    struct cipher *cipher; /* has the key of the segment at `place`; NULL before the first batch */
    struct log_place place;
    uint8_t previous[CIPHER_TAG_BYTES];
};

struct log_cipher *log_cipher_create(const struct cipher_key *data_key)
{
    if (data_key == NULL) {
        return NULL;
    }
    struct log_cipher *c = mem_alloc_zero(sizeof *c);
    c->data_key = *data_key;
    return c;
}

void log_cipher_destroy(struct log_cipher *c)
{
    if (c != NULL) {
        cipher_destroy(c->cipher);
        mem_free(c);
    }
}

/* A key for each segment keeps the random nonces under one key few enough never to collide. */
static void enter_segment(struct log_cipher *c, const struct log_place *place)
{
    if (c->cipher != NULL && c->place.segment == place->segment) {
        ensure(c->place.salt == place->salt);
        return;
    }
    uint8_t salt[2 * sizeof(uint64_t)];
    struct encoder e = encoder_of(salt, sizeof salt);
    encode_u64(&e, place->segment);
    encode_u64(&e, place->salt);
    struct cipher_key key;
    cipher_derive(&c->data_key, "log", bytes_of(salt, sizeof salt), &key);
    cipher_destroy(c->cipher);
    c->cipher = cipher_create(key.bytes);
    c->place = *place;
}

/*
 * The nonce cannot follow from the position. After a torn tail, and in each copy of a directory,
 * other records are written at the same offset and under the same batch number (SEAL-2).
 */
void log_cipher_begin(struct buf *batch, struct env *env)
{
    ensure(batch->size == LOG_BATCH_HEADER_BYTES);
    struct log_tag t = {0};
    cipher_random(env, t.nonce, sizeof t.nonce);
    log_record_append(batch, &(struct log_record){.kind = LOG_TAG_KIND}, bytes_of(&t, sizeof t));
}

static void convert(struct log_cipher *c,
                    const uint8_t *batch,
                    const struct log_batch_header *h,
                    uint64_t offset,
                    uint8_t *to)
{
    uint8_t front[4 * sizeof(uint64_t) + sizeof(uint32_t) + CIPHER_TAG_BYTES];
    struct encoder e = encoder_of(front, sizeof front);
    encode_u64(&e, offset);
    encode_u64(&e, h->number);
    encode_u32(&e, h->flags);
    encode_u64(&e, h->synced.segment);
    encode_u64(&e, h->synced.offset);
    encode_bytes(&e, bytes_of(batch + TAG_AT + offsetof(struct log_tag, previous), e.room));
    cipher_associate(c->cipher, bytes_of(front, sizeof front));

    const uint8_t *first = batch + LOG_BATCH_HEADER_BYTES;
    const uint8_t *end = first + h->size;
    for (const uint8_t *r = first; r < end; r = log_record_next(r)) {
        cipher_associate(c->cipher, log_record_fields(r));
    }
    for (const uint8_t *r = log_record_next(first); r < end; r = log_record_next(r)) {
        struct bytes payload = log_record_payload(r);
        cipher_convert(c->cipher, payload, to + (payload.data - batch));
    }
}

void log_cipher_encrypt(struct log_cipher *c,
                        uint8_t *batch,
                        const struct log_batch_header *h,
                        const struct log_place *place,
                        uint64_t offset)
{
    ensure(h->count > 0);
    struct log_tag *t = (struct log_tag *)(batch + TAG_AT);
    memcpy(t->previous, c->previous, sizeof t->previous);
    enter_segment(c, place);
    cipher_begin_seal(c->cipher, t->nonce);
    convert(c, batch, h, offset, batch);
    cipher_end_seal(c->cipher, t->tag);
    memcpy(c->previous, t->tag, sizeof c->previous);
}

bool log_cipher_decrypt(struct log_cipher *c,
                        const uint8_t *batch,
                        const struct log_batch_header *h,
                        const struct log_place *place,
                        uint64_t offset,
                        uint8_t *out_plain)
{
    ensure(h->count > 0);
    const struct log_tag *t = (const struct log_tag *)(batch + TAG_AT);
    if (log_record_payload(batch + LOG_BATCH_HEADER_BYTES).size != sizeof *t) {
        return false;
    }
    /* The batch before the oldest one has been released, so nothing is known of its tag. */
    if (c->cipher != NULL && memcmp(t->previous, c->previous, sizeof c->previous) != 0) {
        return false;
    }
    memcpy(c->previous, t->tag, sizeof c->previous);
    enter_segment(c, place);
    cipher_begin_open(c->cipher, t->nonce);
    convert(c, batch, h, offset, out_plain);
    return cipher_end_open(c->cipher, t->tag);
}
