/* The store's encrypted files: their format, their keystreams, and what crashes leave of them. */
#include "engines.h"
#include "security/cipher/stream.h"
#include "storage/store/file_cipher.h"

static struct file_cipher *cipher_of(const char *path)
{
    static const char header[FILE_CIPHER_HEADER_BYTES] = {7};
    return file_cipher_create(&place_key, path, header, sizeof header);
}

/* The bytes come from `openssl enc -aes-256-ctr`, as docs/internals/disk-format.md describes it. */
TEST(the_format_stays)
{
    char text[8] = {0};
    struct file_cipher *c = cipher_of("store/000009.sst");
    CHECK(file_cipher_encrypt(c, 0x10000000fcu, text, sizeof text));
    CHECK(memcmp(text, "\xc1\xcd\x15\x0f\xb5\xd3\xe5\x6e", sizeof text) == 0);
    file_cipher_destroy(c);
}

TEST(any_piece_is_read_by_itself)
{
    static uint8_t text[16 * MIB + 100];
    static const uint8_t zeros[37];
    cipher_stream_apply(&place_key, 5, text, sizeof text);
    for (size_t at = sizeof text - 200 * sizeof zeros; at < sizeof text; at += sizeof zeros) {
        cipher_stream_apply(&place_key, 5 + at, text + at, sizeof zeros);
        CHECK(memcmp(text + at, zeros, sizeof zeros) == 0);
    }
}

TEST(no_offset_is_encrypted_twice)
{
    char text[10] = {0};
    struct file_cipher *c = cipher_of("store/000009.sst");
    CHECK(file_cipher_encrypt(c, 32, text, sizeof text));
    CHECK(!file_cipher_encrypt(c, 41, text, sizeof text));
    CHECK(file_cipher_encrypt(c, 42, text, sizeof text));
    file_cipher_destroy(c);
}

TEST(a_record_that_ends_in_zeros_survives_zeros_behind_it)
{
    char alone[10] = "record";
    char followed[100] = "record";
    struct file_cipher *c = cipher_of("store/MANIFEST-000005");
    file_cipher_decrypt(c, 32, alone, sizeof alone);
    file_cipher_decrypt(c, 32, followed, sizeof followed);
    CHECK(memcmp(alone, followed, sizeof alone) == 0);
    file_cipher_destroy(c);
}

static void create_store(struct place *p)
{
    struct omap rows = {0};
    place_init(p, ENGINE_ROCKS);
    p->data_key = &place_key;
    struct store_engine *e = place_open(p);
    omap_put(&rows, bytes_of_text("key"), blob_copy(bytes_of_text("value")));
    CHECK_EQ(e->ops->write(e, &(struct store_batch){.rows = &rows}), STATUS_OK);
    CHECK_EQ(e->ops->sync(e), STATUS_OK);
    e->ops->destroy(e);
    omap_deinit(&rows);
}

static void check_has_row(struct place *p)
{
    struct blob *value = NULL;
    struct store_engine *e = place_open(p);
    CHECK_EQ(e->ops->read(e, bytes_of_text("key"), &value), STATUS_OK);
    blob_unref(value);
    e->ops->destroy(e);
}

/* The tiny tables and the files named CURRENT of two stores begin with the same text. */
static void note_start(const char *path, const char *name, void *ctx)
{
    struct buf *seen = ctx;
    char start[8];
    (void)name;
    int fd = open(path, O_RDONLY);
    if (pread(fd, start, sizeof start, FILE_CIPHER_HEADER_BYTES) == sizeof start) {
        CHECK(seen->size == 0 || memmem(seen->data, seen->size, start, sizeof start) == NULL);
        buf_append(seen, start, sizeof start);
    }
    CHECK_EQ(close(fd), 0);
}

TEST(no_two_files_share_a_keystream)
{
    struct buf seen = buf_empty(BUF_UNBOUNDED);
    for (int i = 0; i < 2; i++) {
        struct place p;
        create_store(&p);
        dir_each(p.dir, note_start, &seen);
        place_deinit(&p);
    }
    CHECK(seen.size > 0);
    buf_deinit(&seen);
}

struct resize {
    const char *part; /* of the name */
    off_t size;
    bool is_added;
};

static void resize(const char *path, const char *name, void *ctx)
{
    const struct resize *r = ctx;
    struct stat facts;
    if (strstr(name, r->part) != NULL) {
        CHECK_EQ(stat(path, &facts), 0);
        CHECK_EQ(truncate(path, r->size + (r->is_added ? facts.st_size : 0)), 0);
    }
}

TEST(what_a_power_failure_leaves_is_no_damage)
{
    static const char *const unfinished[][2] = {{"", ".sst"}, {"MANIFEST-", ""}, {"", ".dbtmp"}};
    static const off_t header_sizes[] = {0, 1, FILE_CIPHER_HEADER_BYTES - 1};
    static const off_t zeros[] = {6, 200, 70000};
    struct place p;
    create_store(&p);
    for (size_t i = 0; i < COUNT_OF(zeros); i++) {
        dir_each(p.dir, resize, &(struct resize){"MANIFEST", zeros[i], true});
        dir_each(p.dir, resize, &(struct resize){".log", header_sizes[i], false});
        for (size_t k = 0; k < COUNT_OF(unfinished); k++) {
            char path[2 * PLACE_PATH_BYTES];
            (void)snprintf(path,
                           sizeof path,
                           "%s/%s%06zu%s",
                           p.dir,
                           unfinished[k][0],
                           100 * (i + 1) + k,
                           unfinished[k][1]);
            CHECK_EQ(close(creat(path, 0600)), 0);
            CHECK_EQ(truncate(path, header_sizes[i]), 0);
        }
        check_has_row(&p);
    }
    place_deinit(&p);
}

TEST(a_needed_file_without_its_header_is_damage)
{
    static const char *const parts[] = {".sst", "MANIFEST", "CURRENT"};
    for (size_t i = 0; i < COUNT_OF(parts); i++) {
        struct place p;
        struct store_engine *e = NULL;
        create_store(&p);
        dir_each(p.dir, resize, &(struct resize){parts[i], 10, false});
        CHECK_EQ(place_try_open(&p, &e), STATUS_CORRUPT);
        place_deinit(&p);
    }
}
