#include "harness.h"
#include "storage/log/log_cipher.h"

#define OFFSET 4096u
#define BATCH_BYTES 184u
#define TAG_AT 116u
#define PAYLOAD_AT 176u

static const struct cipher_key key = {{7}};

struct batch {
    uint8_t bytes[BATCH_BYTES];
    struct log_batch_header header;
    struct log_place place;
    uint64_t offset;
};

/* Fills in consecutive batches, whose nonces count from 0. */
static void encrypt_all(struct batch *out, uint8_t count)
{
    struct log_cipher *c = log_cipher_create(&key);
    for (uint8_t i = 0; i < count; i++) {
        struct batch *b = &out[i];
        struct buf records = buf_empty(BATCH_BYTES);
        struct log_tag tag = {.nonce = {i}};
        log_record_append(&records, &(struct log_record){0}, bytes_of(&tag, sizeof tag));
        log_record_append(&records,
                          &(struct log_record){3, LOG_KIND_ENTRY, 8, 9},
                          bytes_of_text("hello"));
        *b = (struct batch){
            .header = {5u + i, (uint32_t)records.size, 2, 0, {2, OFFSET}},
            .place = {2, 77},
            .offset = OFFSET + i * BATCH_BYTES,
        };
        bytes_copy(b->bytes + LOG_BATCH_HEADER_BYTES, buf_bytes(&records));
        log_cipher_encrypt(c, b->bytes, &b->header, &b->place, b->offset);
        buf_deinit(&records);
    }
    log_cipher_destroy(c);
}

static bool decrypt_all(const struct batch *batches, size_t count)
{
    struct log_cipher *c = log_cipher_create(&key);
    uint8_t plain[BATCH_BYTES];
    bool is_genuine = true;
    for (const struct batch *b = batches; is_genuine && b < batches + count; b++) {
        is_genuine = log_cipher_decrypt(c, b->bytes, &b->header, &b->place, b->offset, plain);
        CHECK(!is_genuine || memcmp(plain + PAYLOAD_AT, "hello", 5) == 0);
    }
    log_cipher_destroy(c);
    return is_genuine;
}

TEST(golden_and_back)
{
    struct batch b;
    encrypt_all(&b, 1);
    CHECK_BYTES(bytes_of(b.bytes + PAYLOAD_AT, 5), bytes_of("\x18\xdf\xd6\xa8\xa8", 5));
    CHECK_BYTES(bytes_of(b.bytes + TAG_AT, CIPHER_TAG_BYTES),
                bytes_of("\xcd\xa9\x16\x03\x6c\xdd\xc2\x4c\xb6\xb9\xb0\xe3\x84\x29\x46\x02",
                         CIPHER_TAG_BYTES));
    CHECK(decrypt_all(&b, 1));
}

TEST(a_batch_fits_only_its_place)
{
    struct batch b;
    encrypt_all(&b, 1);
    uint64_t *fields[] = {&b.offset, &b.place.segment, &b.place.salt, &b.header.number};
    for (size_t i = 0; i < COUNT_OF(fields); i++) {
        *fields[i] ^= 8;
        CHECK(!decrypt_all(&b, 1));
        *fields[i] ^= 8;
    }
}

TEST(only_the_oldest_batches_may_be_missing)
{
    struct batch b[3];
    encrypt_all(b, 3);
    CHECK(decrypt_all(b, 3));
    CHECK(decrypt_all(b + 1, 2));
    b[1] = b[2];
    CHECK(!decrypt_all(b, 2));
}
