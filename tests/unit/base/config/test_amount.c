#include "base/config/amount.h"
#include "harness.h"

#define REFUSED UINT64_MAX

struct row {
    const char *text;
    uint64_t value;
};

static void check_rows(const struct row *rows, size_t count, enum amount_kind kind)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t value = 0;
        CHECK_EQ(amount_parse(rows[i].text, kind, &value) ? value : REFUSED, rows[i].value);
    }
}

TEST(sizes_are_powers_of_1024)
{
    static const struct row rows[] = {
        {"512", 512},
        {"512B", 512},
        {"4k", 4096},
        {"512M", 536870912},
        {"512Mi", 536870912},
        {" 512 MiB ", 536870912},
        {"1.5G", 1610612736},
        {".5kb", 512},
        {"0.1k", 102},
        {"1T", 1099511627776},
        {"0.999999t", 1099510528264},
        {"0.9999999t", REFUSED},
        {"8388608t", REFUSED},
        {"1,5G", REFUSED},
        {"1.000", REFUSED},
        {"1.000.000k", REFUSED},
        {"1.g", REFUSED},
        {"1g 1m", REFUSED},
        {"1 000", REFUSED},
        {"", REFUSED},
        {".", REFUSED},
        {"G", REFUSED},
        {"5s", REFUSED},
        {"1e3", REFUSED},
    };
    check_rows(rows, sizeof rows / sizeof rows[0], AMOUNT_SIZE);
}

TEST(memory_has_the_units_of_redis)
{
    static const struct row rows[] = {
        {"4k", 4000},
        {"4kb", 4096},
        {"512M", 512000000},
        {"512Mi", 536870912},
        {"1.5 G", 1500000000},
        {"1t", 1099511627776},
        {"1g 1m", REFUSED},
    };
    check_rows(rows, COUNT_OF(rows), AMOUNT_MEMORY);
}

TEST(times_have_units)
{
    static const struct row rows[] = {
        {"0s", 0},
        {"300ms", 300},
        {"5s", 5000},
        {"1.5 seconds", 1500},
        {"5 min", 300000},
        {"5M", 300000},
        {"1h30m", 5400000},
        {"1 h 30 min", 5400000},
        {"2d", 172800000},
        {"1h30", REFUSED},
        {"30m1h", REFUSED},
        {"1s1s", REFUSED},
        {"5 5", REFUSED},
        {"-5s", REFUSED},
        {"5mb", REFUSED},
        {"1:30", REFUSED},
        {"0.5ms", REFUSED},
        {"99999999999999999999s", REFUSED},
    };
    check_rows(rows, sizeof rows / sizeof rows[0], AMOUNT_SECONDS);
    check_rows(rows, sizeof rows / sizeof rows[0], AMOUNT_MILLISECONDS);
}

TEST(a_bare_time_has_the_unit_of_its_option)
{
    static const struct row seconds[] = {{"7", 7000}, {"0.25", 250}};
    static const struct row milliseconds[] = {{"7", 7}, {"5.000", REFUSED}};
    check_rows(seconds, 2, AMOUNT_SECONDS);
    check_rows(milliseconds, 2, AMOUNT_MILLISECONDS);
}
