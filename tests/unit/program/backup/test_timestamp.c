#include "base/bytes.h"
#include "harness.h"
#include "program/backup/timestamp.h"

static const char *read_back(const char *text)
{
    static struct error error;
    static struct timestamp_text result;
    uint64_t ms = 0;
    if (timestamp_parse(text, &ms, &error) != STATUS_OK) {
        return strstr(error.text, "zone") != NULL ? "no zone" : "refused";
    }
    result = timestamp_text(ms);
    return result.text;
}

TEST(one_time_has_many_spellings)
{
    static const char *const texts[] = {
        "2027-01-05T14:02:00Z",
        "2027-01-05t14:02z",
        " 2027-01-05 14:02:00 UTC\r\n",
        "2027-01-05 15:02 +01:00",
        "2027-01-05 09:02:00-05",
        "2027-01-05T10:32:00,000999-0330",
        "2027-01-06T04:02+14:00",
        "20270105T140200Z",
        "@1799157720",
        "dir/0000000042-20270105T140200.000Z.delta",
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        CHECK_TEXT(read_back(texts[i]), "2027-01-05T14:02:00.000Z");
    }
    CHECK_TEXT(read_back("2028-02-29T23:59:59.5Z"), "2028-02-29T23:59:59.500Z");
}

TEST(nothing_is_guessed)
{
    static const char *const texts[] = {
        "",
        "@",
        "14:02Z",
        "2027-01-05",
        "01/05/2027 14:02Z",
        "2027-02-29T00:00Z",
        "2027-13-01T00:00Z",
        "2027-01-05T24:00Z",
        "2027-01-05T14:60Z",
        "2027-01-05T14:02:60Z",
        "2027-01-05T14:02 UTC+1",
        "1969-12-31T23:59Z",
        "@1799157720000",
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        CHECK_TEXT(read_back(texts[i]), "refused");
    }
    CHECK_TEXT(read_back("2027-01-05 14:02"), "no zone");
    CHECK_TEXT(read_back("2027-01-05 14:02 CST"), "no zone");
    CHECK_TEXT(read_back("2027-01-05 14:02 +15"), "no zone");
}
