/* Makes backup files in memory, and describes what is read from them. */
#ifndef UNIT_BACKUP_FILES_H
#define UNIT_BACKUP_FILES_H

#include "base/level.h"
#include "harness.h"
#include "program/backup/chain.h"
#include "program/backup/frames.h"

#define NO_SECRET ((struct bytes){0})
#define SECRET bytes_of_text("open sesame")

static struct error error;

static inline struct backup_manifest manifest_of(uint8_t id, uint8_t base)
{
    return (struct backup_manifest){
        .id = {id},
        .base = {base},
        .cluster = {0xc1},
        .time_ms = UINT64_C(1000) * id,
        .level = LEVEL_BACKUP,
        .has_catalog = true,
        .range_count = 1,
        .ranges = {{.operations = UINT64_C(10) * id, .slots = {0, SLOT_COUNT}}},
    };
}

/*
 * Encodes records of four characters each, with a space between them:
 *
 *   0b=3  the key b in database 0, with version 3    0b~3  the same, unchanged
 *   0b+3  the same, with two pages to come           Pabc  a page; also Script, Libraries, Users
 *   0b-0  the same, deleted                          0b^3  a patch with one of the two pages
 *   p1ab  page 1 of a patch
 *
 * The slots of the keys f, b, c, d and a are 3168, 3300, 7365, 11298 and 15495.
 */
static inline struct buf records_of(const char *text)
{
    static const char kinds[] = "  P SLU  p";
    static const char signs[] = "   ~   -^";
    struct buf out;
    buf_init(&out, MIB);
    for (size_t i = 0; i < strlen(text); i += 5) {
        const char *word = text + i;
        const char *kind = strchr(kinds, word[0]);
        struct backup_record r = {.bytes = bytes_of(word + 1, 3)};
        if (kind != NULL) {
            r.kind = (enum backup_kind)(kind - kinds);
            r.number = (uint32_t)(word[1] - '0');
        } else {
            const char *sign = strchr(signs, word[2]);
            r.kind = sign != NULL ? (enum backup_kind)(sign - signs) : BACKUP_OBJECT;
            r.number = 1;
            r.key = (struct backup_key){(uint8_t)(word[0] - '0'), bytes_of(word + 1, 1)};
            r.object = (struct object){
                .type = OBJECT_TYPE_STRING,
                .version = (uint64_t)(word[3] - '0'),
                .created_version = 1,
                .extent.count = word[2] == '+' || word[2] == '^' ? 2 : 0,
            };
        }
        backup_record_append(&out, &r);
    }
    return out;
}

static inline struct backup_writer_config config_of(struct backup_memory *file, struct bytes secret)
{
    return (struct backup_writer_config){.sink = &file->sink,
                                         .secret = secret,
                                         .block_bytes = 40,
                                         .has_cheap_key = true};
}

static inline enum status write_records(struct backup_writer_config config,
                                        const struct backup_manifest *m,
                                        struct bytes records)
{
    struct backup_writer *w = backup_writer_create(&config);
    enum status s = backup_writer_begin(w, m, &error);
    if (s == STATUS_OK) {
        s = backup_writer_add(w, records, &error);
    }
    if (s == STATUS_OK) {
        s = backup_writer_finish(w, &error);
    }
    backup_writer_destroy(w);
    return s;
}

static inline enum status write_text(struct backup_writer_config config,
                                     const struct backup_manifest *m,
                                     const char *text)
{
    struct buf records = records_of(text);
    enum status s = write_records(config, m, buf_bytes(&records));
    buf_deinit(&records);
    return s;
}

static inline void check_error(const char *part)
{
    CHECK_TEXT(strstr(error.text, part) != NULL ? part : error.text, part);
}

#endif
