#include "base/crc.h"
#include "harness.h"
#include "program/migrate/batch.h"
#include "program/migrate/rdb_file.h"

#define LITERAL(text) bytes_of((text), sizeof(text) - 1)
#define END "\xff\0\0\0\0\0\0\0\0"
#define KEY "\0\1k\1v"
#define MODULE "\x81\0\x10\x83\x10\x51\x87\x20\0\2\7\5\2xy\4eightbyt\3four\0"

/* Requires these words in the list of keys, obstacles and the error. */
static void check_reads(struct bytes dump, const char *words)
{
    struct rdb_file f;
    struct buf out;
    buf_init(&out, SIZE_MAX);
    rdb_file_open(&f, dump);
    for (struct rdb_item i; rdb_file_next(&f, &i);) {
        if (i.obstacle != NULL) {
            buf_printf(&out, "[%s] ", i.obstacle);
        } else {
            buf_printf(&out,
                       "%u:%c@%u ",
                       (unsigned)i.database,
                       i.key.size > 0 ? i.key.data[0] | ' ' : '-',
                       (unsigned)i.expires_ms);
        }
    }
    (void)rdb_file_verify(&f);
    buf_printf(&out, "%s%s", f.error.code == STATUS_OK ? "good" : "bad: ", f.error.text);
    if (strstr((const char *)out.data, words) == NULL) {
        CHECK_TEXT((const char *)out.data, words);
    }
    rdb_file_close(&f);
    buf_deinit(&out);
}

TEST(opcodes)
{
    check_reads(LITERAL("REDIS0003\xfd\2\0\0\0" KEY KEY "\xff"), "0:k@2000 0:k@0 good");
    check_reads(LITERAL("REDIS0012\xfe\x0f\xfb\1\1\xf4\1\1\1\xf8\5\xf9\5" KEY END), "15:k@0 good");
    check_reads(LITERAL("REDIS0009\xfe\x10" KEY END), "[the databases end at 15] good");
    check_reads(LITERAL("REDIS0009\xfc\0\0\0\0\0\0\0\0" KEY END), "0:k@1 good");
    check_reads(LITERAL("REDIS0009\xfd\2\0\0\0\1\1e\0" KEY END), "0:k@0 good");
    check_reads(LITERAL("REDIS0020" KEY END), "0:k@0 good");
    check_reads(LITERAL("REDIS0020\x30\1k" END), "unknown type 48");
    check_reads(LITERAL("REDIS0009\xfc\xff\xff\xff\xff\xff\xff\xff\xff" KEY END), "0:k@0 good");
    check_reads(LITERAL("VALKEY080\xf3\1j\1\0\x60\0" KEY "\0\1a\1v" END), "the key] 0:a@0 good");
}

#define INDEXES "\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x18\2\1"
#define DICTIONARIES "\xf7\x81\xb1\xc7\x6d\xca\x97\xb4\xd0\x01\2\1"

TEST(indexes_of_redis_are_no_obstacle)
{
    check_reads(LITERAL("REDIS0012" INDEXES "\2\1\5\2ix\0" KEY END), "0:-@0 0:k@0 good");
    check_reads(LITERAL("REDIS0012" KEY INDEXES "\2\0\0" DICTIONARIES "\2\0\0" END), "0:k@0 good");
    check_reads(LITERAL("REDIS0012" DICTIONARIES "\2\1\5\2ix\0" END), "(scdtype00)] good");
}

TEST(data_of_modules_is_listed_and_passed)
{
    check_reads(LITERAL("REDIS0009\7\1m" MODULE KEY END), "of a module (ABCDEFGHI)] 0:k@0 good");
    check_reads(LITERAL("REDIS0009\xf7" MODULE KEY END), "of a module (ABCDEFGHI)] 0:k@0 good");
    check_reads(LITERAL("REDIS0013\xf3\1meta\2\5\0" KEY KEY END), "data to it] 0:k@0 good");
}

TEST(a_fault_inside_a_value_is_the_obstacle_of_its_key)
{
    check_reads(LITERAL("REDIS0009\x14\1s\x09\x09\0\0\0\1\0\5\1\xff" END), "0:s@0 good");
    check_reads(LITERAL("REDIS0011\x14\1s\x09\x09\0\0\0\2\0\5\1\xff" KEY END),
                "number] 0:k@0 good");
    check_reads(LITERAL("REDIS0011\x10\1h\x09\x09\0\0\0\1\0\5\1\xff" KEY END),
                "number] 0:k@0 good");
    check_reads(LITERAL("REDIS0009\3\1z\2\1m\xfd\1n\1x" KEY END), "number] 0:k@0 good");
    check_reads(LITERAL("REDIS0009\2\1s\3\1x\1y\1x" KEY END), "twice] 0:k@0 good");
    check_reads(LITERAL("REDIS0009\1\1l\2\1x\1x" END), "0:l@0 good");
    check_reads(LITERAL("REDIS0009\x0f\1x\0\0\0\0\2\1g\0\0\0\0\1g\0\0\0\0" KEY END),
                "twice] 0:k@0 good");
}

TEST(no_byte_in_the_node_of_a_stream_hides_the_next_key)
{
    uint8_t dump[] = "REDIS0009\x0f\1x\1\x10sixteen bytes id\x1d\x1d\0\0\0\x0a\0"
                     "\1\1\0\1\1\1\x81g\2\0\1\2\1\0\1\0\1\x81v\2\4\1\xff\1\1\0\0" KEY END;
    const size_t start = 31;
    check_reads(LITERAL(dump), "0:x@0 0:k@0 good");
    for (size_t i = start; i < start + dump[start - 1]; i++) {
        for (unsigned values = 0; values <= UINT8_MAX; values++) {
            dump[i]++;
            check_reads(LITERAL(dump), " 0:k@0 good");
        }
    }
}

TEST(other_files_get_advice)
{
    check_reads(LITERAL(""), "empty");
    check_reads(LITERAL("\x1f\x8b\x08"), "gzip -dc");
    check_reads(LITERAL("*2\r\n$6\r\nSELECT\r\n"), "bad: it is an append-only");
    check_reads(LITERAL("REDIS0009" END "*2\r\n"), "[the commands behind");
    check_reads(LITERAL("REDIS0010\xfa\10aof-base\xc0\1" END), "[the later writes");
    check_reads(LITERAL("REDIS0009" END "REDIS0009" END), "[the bytes behind");
    check_reads(LITERAL("REDIS0009" KEY END "\r\n\0\0"), "0:k@0 good");
    check_reads(LITERAL("REDIS0009" END "0123456789abcdef0123456789abcdef01234567"), "good");
}

TEST(each_cut_and_each_changed_bit_is_found)
{
    uint8_t dump[] = "REDIS0009" KEY "\1\1l\2\1x\1y" END;
    size_t size = sizeof dump - 1;
    put_u64_le(dump + size - 8, crc64_jones(0, dump, size - 8));
    check_reads(bytes_of(dump, size), "0:k@0 0:l@0 good");
    for (size_t bit = 0; bit < 8 * size; bit++) {
        check_reads(bytes_of(dump, bit / 8), "bad: ");
        dump[bit / 8] ^= (uint8_t)(1u << bit % 8);
        check_reads(bytes_of(dump, size), dump[8] == '1' ? "[the bytes behind" : "bad: ");
        dump[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
}

static void check_sizes(const char *start, size_t first, size_t second, const char *words)
{
    const size_t sizes[] = {first, second};
    struct buf dump;
    buf_init(&dump, SIZE_MAX);
    (void)buf_reserve(&dump, first + second + KIB);
    buf_printf(&dump, "REDIS0009%s", start);
    for (size_t i = 0; i < 2; i++) {
        rdb_append_length(&dump, sizes[i]);
        /* The reader passes over long strings, so their memory need not be touched. */
        memset(encoder_append(&dump, sizes[i]).at, 'x', sizes[i] < KIB ? sizes[i] : KIB);
    }
    buf_append_bytes(&dump, LITERAL(KEY END));
    check_reads(buf_bytes(&dump), words);
    buf_deinit(&dump);
}

TEST(limits_are_listed_and_passed)
{
    size_t rest = BATCH_COMMAND_BYTES_MAX - LIMIT_VALUE_BYTES;
    check_sizes("\4\1h\1", rest, LIMIT_VALUE_BYTES, "0:h@0 0:k@0 good");
    check_sizes("\4\1h\1", rest + 1, LIMIT_VALUE_BYTES, "together] 0:k@0 good");
    /* The second string, with its length, serves as the eight bytes of a score. */
    check_sizes("\5\1z\1", 63 * MIB, 7, "0:z@0 0:k@0 good");
    check_sizes("\5\1z\1", 63 * MIB + 1, 7, "63 MiB] 0:k@0 good");
    check_sizes("\1\1l\2", LIMIT_VALUE_BYTES + 1, 1, "more than 64 MiB] 0:k@0 good");
}
