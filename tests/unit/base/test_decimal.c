#include <inttypes.h>
#include <stdio.h>

#include "base/decimal.h"
#include "harness.h"

static void check_around(uint64_t middle)
{
    uint8_t room[DECIMAL_BYTES];
    char printed[DECIMAL_BYTES + 1];
    for (uint64_t value = middle - 1; value != middle + 2; value++) {
        (void)snprintf(printed, sizeof printed, "%" PRIu64, value);
        CHECK_BYTES(decimal_of_u64(value, room), bytes_of_text(printed));
        (void)snprintf(printed, sizeof printed, "%" PRId64, (int64_t)value);
        CHECK_BYTES(decimal_of_i64((int64_t)value, room), bytes_of_text(printed));
    }
}

TEST(numbers_of_each_length_are_written_as_by_printf)
{
    uint64_t power = 1;
    for (unsigned digits = 1; digits <= DECIMAL_BYTES; digits++, power *= 10) {
        check_around(power);
        check_around(0 - power);
    }
    check_around(INT64_MAX);
}
