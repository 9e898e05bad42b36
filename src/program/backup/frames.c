/*
 *   header  magic:8 format:2 cipher:1 cost:1 salt:32 key check:16 CRC:4
 *   frame   kind:1 size:4 CRC:4   body:size CRC:4
 *
 * Each CRC continues the one before it, back to the salt, so a frame fits only its own place in its
 * own file. The size has a CRC of its own, or a changed one would look like a file that is cut off.
 *
 * The key comes from the secret and from the header up to the salt, so no two files share one, and
 * a frame's number can be its nonce. That authenticates the order, and the trailer's kind the end.
 */
#include "program/backup/frames.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <zstd.h>

#include "base/codec.h"
#include "base/crc.h"
#include "base/mem.h"
#include "security/cipher/cipher.h"

#define MAGIC "DGBACKUP"
#define FORMAT 1u
#define CRC_BYTES 4u
#define HEAD_BYTES 5u
#define KEY_CHECK_BYTES 16u
#define BODY_BYTES_MAX (BACKUP_FRAME_BYTES_MAX + 8u * KIB)
#define STORED_BYTES_MAX (HEAD_BYTES + BODY_BYTES_MAX + 2u * CRC_BYTES)
#define COMPRESSION_LEVEL 1

enum header_cipher {
    CIPHER_NONE = 0,
    CIPHER_AES_256_GCM = 1,
    CIPHER_MASTER_KEY = 2, /* the same, but only the salt's first half goes through scrypt */
};

enum header_field {
    HEADER_FORMAT = sizeof MAGIC - 1,
    HEADER_CIPHER = 10,
    HEADER_COST = 11,
    HEADER_SALT = 12,
    HEADER_KEY_CHECK = HEADER_SALT + BACKUP_SALT_BYTES,
    HEADER_CRC = HEADER_KEY_CHECK + KEY_CHECK_BYTES,
};
_Static_assert(HEADER_CRC + CRC_BYTES == BACKUP_HEADER_BYTES, "the fields fill the header");

struct backup_frames {
    /* Invariant: it has either the first two or the next two. */
    struct backup_sink *sink;
    ZSTD_CCtx *compressor;
    struct backup_source *source;
    ZSTD_DCtx *decompressor;

    struct cipher *cipher; /* NULL for a plain file */
    EVP_MD_CTX *digest;
    struct buf stored; /* the current frame, as it is in the file */
    uint64_t number;   /* of the current frame */
    uint64_t offset;   /* likewise */
    uint32_t crc;      /* the last one so far */
    uint8_t header[BACKUP_HEADER_BYTES];
};

static struct backup_frames *allocate(void)
{
    struct backup_frames *f = mem_alloc_zero(sizeof *f);
    buf_init(&f->stored, STORED_BYTES_MAX);
    f->digest = EVP_MD_CTX_new();
    ensure(f->digest != NULL);
    return f;
}

void backup_frames_destroy(struct backup_frames *f)
{
    ZSTD_freeCCtx(f->compressor);
    ZSTD_freeDCtx(f->decompressor);
    cipher_destroy(f->cipher);
    EVP_MD_CTX_free(f->digest);
    buf_deinit(&f->stored);
    mem_free(f);
}

/* Runs scrypt, with the header up to `end` as its salt. */
static void stretch(const struct backup_frames *f,
                    struct bytes secret,
                    size_t end,
                    uint8_t *out_key,
                    size_t size)
{
    cipher_stretch(secret, bytes_of(f->header, end), f->header[HEADER_COST], out_key, size);
}

static void derive_master(const struct backup_frames *f,
                          struct bytes secret,
                          struct backup_key_cache *cache)
{
    if (cache->cost != f->header[HEADER_COST] ||
        memcmp(cache->salt, f->header + HEADER_SALT, sizeof cache->salt) != 0) {
        cache->cost = f->header[HEADER_COST];
        memcpy(cache->salt, f->header + HEADER_SALT, sizeof cache->salt);
        stretch(f, secret, HEADER_SALT + sizeof cache->salt, cache->key, sizeof cache->key);
    }
}

static void derive_key(struct backup_frames *f,
                       struct bytes secret,
                       struct backup_key_cache *cache,
                       uint8_t *out_check)
{
    uint8_t derived[CIPHER_KEY_BYTES + KEY_CHECK_BYTES];
    _Static_assert(sizeof derived == SHA384_DIGEST_LENGTH, "one HMAC gives both");
    if (cache != NULL) {
        derive_master(f, secret, cache);
        cipher_must(HMAC(EVP_sha384(),
                         cache->key,
                         sizeof cache->key,
                         f->header,
                         HEADER_KEY_CHECK,
                         derived,
                         NULL) != NULL);
    } else {
        stretch(f, secret, HEADER_KEY_CHECK, derived, sizeof derived);
    }
    f->cipher = cipher_create(derived);
    memcpy(out_check, derived + CIPHER_KEY_BYTES, KEY_CHECK_BYTES);
    OPENSSL_cleanse(derived, sizeof derived);
}

/* The message is the current frame's body, up to its tag. */
static struct cipher_message message_of(const struct backup_frames *f, uint8_t *body, size_t size)
{
    return (struct cipher_message){
        .number = f->number,
        .associated = bytes_of(f->stored.data, HEAD_BYTES),
        .text = body,
        .size = size,
        .tag = body + size,
    };
}

static size_t tag_bytes(const struct backup_frames *f)
{
    return f->cipher != NULL ? CIPHER_TAG_BYTES : 0;
}

static uint32_t continue_crc(struct backup_frames *f, const uint8_t *data, size_t size)
{
    f->crc = crc32c(f->crc, data, size);
    return f->crc;
}

static void digest_frame(struct backup_frames *f)
{
    if (f->stored.data[0] != BACKUP_FRAME_TRAILER) {
        cipher_must(EVP_DigestUpdate(f->digest, f->stored.data, f->stored.size));
    }
}

static void advance(struct backup_frames *f)
{
    f->number++;
    f->offset += f->stored.size;
    f->stored.size = 0;
}

void backup_frames_rewind(struct backup_frames *f)
{
    f->number = 0;
    f->offset = BACKUP_HEADER_BYTES;
    f->stored.size = 0;
    f->crc = get_u32_le(f->header + HEADER_CRC);
    cipher_must(EVP_DigestInit_ex(f->digest, EVP_sha256(), NULL));
    cipher_must(EVP_DigestUpdate(f->digest, f->header, sizeof f->header));
}

void backup_frames_append_digest(const struct backup_frames *f, struct buf *out)
{
    EVP_MD_CTX *copy = EVP_MD_CTX_new();
    ensure(copy != NULL);
    cipher_must(EVP_MD_CTX_copy_ex(copy, f->digest));
    cipher_must(EVP_DigestFinal_ex(copy, encoder_append(out, BACKUP_DIGEST_BYTES).at, NULL));
    EVP_MD_CTX_free(copy);
}

struct backup_frames *backup_frames_create(const struct backup_writer_config *config)
{
    struct backup_frames *f = allocate();
    f->sink = config->sink;
    f->compressor = ZSTD_createCCtx();
    ensure(f->sink != NULL && f->compressor != NULL);
    bytes_copy(f->header, bytes_of_text(MAGIC));
    put_u16_le(f->header + HEADER_FORMAT, FORMAT);
    memcpy(f->header + HEADER_SALT, config->salt, BACKUP_SALT_BYTES);
    if (config->secret.size > 0) {
        struct backup_key_cache *cache = config->key_cache;
        if (cache != NULL && cache->cost > 0) {
            memcpy(f->header + HEADER_SALT, cache->salt, sizeof cache->salt);
        }
        f->header[HEADER_CIPHER] = cache != NULL ? CIPHER_MASTER_KEY : CIPHER_AES_256_GCM;
        f->header[HEADER_COST] = config->has_cheap_key ? CIPHER_COST_MIN : CIPHER_COST;
        derive_key(f, config->secret, cache, f->header + HEADER_KEY_CHECK);
    }
    put_u32_le(f->header + HEADER_CRC, crc32c(0, f->header, HEADER_CRC));
    backup_frames_rewind(f);
    return f;
}

enum status backup_frames_write(struct backup_frames *f,
                                uint8_t kind,
                                struct bytes contents,
                                struct error *error)
{
    ensure(f->sink != NULL && contents.size <= BACKUP_FRAME_BYTES_MAX);
    size_t bound = ZSTD_compressBound(contents.size);
    uint8_t *head = buf_reserve(&f->stored, HEAD_BYTES + bound + CIPHER_TAG_BYTES + 2 * CRC_BYTES);
    uint8_t *body = head + HEAD_BYTES + CRC_BYTES;
    size_t packed = ZSTD_compressCCtx(f->compressor,
                                      body,
                                      bound,
                                      contents.data,
                                      contents.size,
                                      COMPRESSION_LEVEL);
    ensure(!ZSTD_isError(packed));
    size_t size = packed + tag_bytes(f);
    head[0] = kind;
    put_u32_le(head + 1, (uint32_t)size);
    if (f->cipher != NULL) {
        cipher_seal(f->cipher, message_of(f, body, packed));
    }
    put_u32_le(head + HEAD_BYTES, continue_crc(f, head, HEAD_BYTES));
    put_u32_le(body + size, continue_crc(f, body, size));
    buf_extend(&f->stored, HEAD_BYTES + size + 2 * CRC_BYTES);
    digest_frame(f);

    enum status s = STATUS_OK;
    if (f->number == 0) {
        s = f->sink->write(f->sink, bytes_of(f->header, sizeof f->header), error);
    }
    if (s == STATUS_OK) {
        s = f->sink->write(f->sink, buf_bytes(&f->stored), error);
    }
    advance(f);
    return s;
}

static enum status refuse_cut(const struct backup_frames *f, struct error *error)
{
    return error_set(error,
                     STATUS_INCOMPLETE,
                     "it is cut off after %" PRIu64 " bytes; the backup or its copy did not finish",
                     f->offset + f->stored.size);
}

static enum status refuse_frame(const struct backup_frames *f,
                                const char *fault,
                                struct error *error)
{
    return error_set(error, STATUS_CORRUPT, "the block at byte %" PRIu64 " %s", f->offset, fault);
}

static enum status refuse_foreign(struct bytes front, struct error *error)
{
    static const char dump[] = ", but a dump of Redis or Valkey; `dougong import` reads those";
    static const char packed[] = ", but a compressed file; unpack it first";
    static const struct {
        const char *magic;
        const char *advice;
    } known[] = {
        {"REDIS", dump},
        {"VALKEY", dump},
        {"\x1f\x8b", packed},
        {"\x28\xb5\x2f\xfd", packed},
        {"\xfd\x37zXZ", packed},
        {"BZh", packed},
        {"PK\x03\x04", packed},
    };
    const char *advice = "";
    for (size_t i = 0; i < COUNT_OF(known); i++) {
        size_t size = strlen(known[i].magic);
        if (front.size >= size && memcmp(front.data, known[i].magic, size) == 0) {
            advice = known[i].advice;
        }
    }
    return error_set(error, STATUS_MALFORMED, "it is not a backup of Dougong%s", advice);
}

static enum status read_header(struct backup_frames *f, struct error *error)
{
    enum status s = f->source->read(f->source, 0, BACKUP_HEADER_BYTES, &f->stored, error);
    if (s != STATUS_OK) {
        return s;
    }
    struct bytes front = bytes_copy(f->header, buf_bytes(&f->stored));
    if (front.size == 0) {
        return error_set(error, STATUS_INCOMPLETE, "it is empty");
    }
    if (memcmp(front.data, MAGIC, MIN(front.size, HEADER_FORMAT)) != 0) {
        return refuse_foreign(front, error);
    }
    if (front.size < BACKUP_HEADER_BYTES) {
        return refuse_cut(f, error);
    }
    if (get_u32_le(f->header + HEADER_CRC) != crc32c(0, f->header, HEADER_CRC)) {
        return error_set(error, STATUS_CORRUPT, "its header fails its checksum");
    }
    unsigned format = get_u16_le(f->header + HEADER_FORMAT);
    if (format != FORMAT) {
        return error_set(error, STATUS_UNSUPPORTED, "its format is %u, not %u", format, FORMAT);
    }
    return STATUS_OK;
}

/* Such a text can look right and have other bytes, as with a pasted no-break space. */
static bool is_text_beyond_ascii(struct bytes secret)
{
    bool is_beyond = false;
    for (size_t i = 0; i < secret.size; i++) {
        if (secret.data[i] < ' ') {
            return false;
        }
        is_beyond |= secret.data[i] > '~';
    }
    return is_beyond;
}

static enum status unlock(struct backup_frames *f,
                          struct bytes secret,
                          struct backup_key_cache *cache,
                          struct error *error)
{
    if (f->header[HEADER_CIPHER] == CIPHER_NONE) {
        /* Anybody could have put a plain file in the place of an encrypted one (FILE-2). */
        if (secret.size > 0) {
            return error_set(error,
                             STATUS_INVALID,
                             "it is not encrypted, so the key cannot show that it is genuine; "
                             "if you trust it, leave out --key-file");
        }
        return STATUS_OK;
    }
    unsigned cost = f->header[HEADER_COST];
    if (f->header[HEADER_CIPHER] > CIPHER_MASTER_KEY || cost < CIPHER_COST_MIN ||
        cost > CIPHER_COST_MAX) {
        return error_set(error, STATUS_UNSUPPORTED, "its encryption is unknown");
    }
    if (secret.size == 0) {
        return error_set(error, STATUS_INVALID, "it is encrypted; give its key with --key-file");
    }
    uint8_t check[KEY_CHECK_BYTES];
    derive_key(f, secret, f->header[HEADER_CIPHER] == CIPHER_MASTER_KEY ? cache : NULL, check);
    if (CRYPTO_memcmp(check, f->header + HEADER_KEY_CHECK, sizeof check) != 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "it is encrypted with another key than that of --key-file%s",
                         is_text_beyond_ascii(secret)
                             ? "; its characters beyond ASCII may be encoded differently"
                             : "");
    }
    return STATUS_OK;
}

enum status backup_frames_open(struct backup_source *source,
                               struct bytes secret,
                               struct backup_key_cache *cache,
                               struct backup_frames **out_frames,
                               struct error *error)
{
    struct backup_frames *f = allocate();
    f->source = source;
    enum status s = read_header(f, error);
    if (s == STATUS_OK) {
        s = unlock(f, secret, cache, error);
    }
    if (s != STATUS_OK) {
        backup_frames_destroy(f);
        return s;
    }
    f->decompressor = ZSTD_createDCtx();
    ensure(f->decompressor != NULL);
    backup_frames_rewind(f);
    *out_frames = f;
    return STATUS_OK;
}

/* Reads more bytes of the current frame, and the CRC behind them. */
static enum status read_checked(struct backup_frames *f, size_t size, struct error *error)
{
    size_t start = f->stored.size;
    enum status s =
        f->source->read(f->source, f->offset + start, size + CRC_BYTES, &f->stored, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (f->stored.size < start + size + CRC_BYTES) {
        return refuse_cut(f, error);
    }
    const uint8_t *data = f->stored.data + start;
    if (continue_crc(f, data, size) != get_u32_le(data + size)) {
        return refuse_frame(f, "fails its checksum", error);
    }
    return STATUS_OK;
}

static bool decompress(struct backup_frames *f, struct bytes packed, struct buf *out)
{
    /* The library would also decode the formats from before its first release. */
    if (packed.size < sizeof(uint32_t) || get_u32_le(packed.data) != ZSTD_MAGICNUMBER ||
        ZSTD_findFrameCompressedSize(packed.data, packed.size) != packed.size) {
        return false;
    }
    uint64_t claimed = ZSTD_getFrameContentSize(packed.data, packed.size);
    if (claimed == 0 || claimed > BACKUP_FRAME_BYTES_MAX || claimed > buf_room(out)) {
        return false;
    }
    size_t size = (size_t)claimed;
    uint8_t *to = buf_reserve(out, size);
    if (ZSTD_decompressDCtx(f->decompressor, to, size, packed.data, packed.size) != size) {
        return false;
    }
    buf_extend(out, size);
    return true;
}

static enum status read_stored(struct backup_frames *f, struct error *error)
{
    ensure(f->source != NULL && f->stored.size == 0);
    enum status s = read_checked(f, HEAD_BYTES, error);
    if (s != STATUS_OK) {
        return s;
    }
    size_t size = get_u32_le(f->stored.data + 1);
    if (size <= tag_bytes(f) || size > BODY_BYTES_MAX) {
        return refuse_frame(f, "has an impossible size", error);
    }
    return read_checked(f, size, error);
}

enum status backup_frames_read(struct backup_frames *f,
                               uint8_t *out_kind,
                               struct buf *out,
                               struct error *error)
{
    enum status s = read_stored(f, error);
    if (s != STATUS_OK) {
        return s;
    }
    digest_frame(f);
    uint8_t *body = f->stored.data + HEAD_BYTES + CRC_BYTES;
    size_t packed = get_u32_le(f->stored.data + 1) - tag_bytes(f);
    if (f->cipher != NULL && !cipher_open(f->cipher, message_of(f, body, packed))) {
        return refuse_frame(f, "has been changed without the key", error);
    }
    if (!decompress(f, bytes_of(body, packed), out)) {
        return refuse_frame(f, "cannot be decompressed", error);
    }
    *out_kind = f->stored.data[0];
    advance(f);
    return STATUS_OK;
}

enum status backup_frames_read_end(struct backup_frames *f, struct error *error)
{
    enum status s = f->source->read(f->source, f->offset, 1, &f->stored, error);
    if (s == STATUS_OK && f->stored.size > 0 && !f->source->is_device) {
        return error_set(error, STATUS_CORRUPT, "more follows its end at byte %" PRIu64, f->offset);
    }
    return s;
}

enum status backup_frames_check(struct backup_source *source, struct error *error)
{
    struct backup_frames *f = allocate();
    f->source = source;
    enum status s = read_header(f, error);
    backup_frames_rewind(f);
    for (bool has_ended = false; s == STATUS_OK && !has_ended; advance(f)) {
        s = read_stored(f, error);
        has_ended = s == STATUS_OK && f->stored.data[0] == BACKUP_FRAME_TRAILER;
    }
    s = s == STATUS_OK ? backup_frames_read_end(f, error) : s;
    backup_frames_destroy(f);
    return s;
}
