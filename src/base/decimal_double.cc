/* The C library can only round to a given number of digits, whereas C++'s finds the fewest. */
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <string>

extern "C" {
#include "base/decimal_double.h"
}

namespace {

/* Redis writes an exponent if so many zeros would follow the digits, or more. */
constexpr int ZEROS_END = 8;
/* It also writes one for so many decimal places, unless the number's own exponent is small. */
constexpr int PLACES_END = 7;
constexpr int SMALL_EXPONENT_END = 4;

char *append(char *out, const char *text, int size)
{
    memcpy(out, text, static_cast<size_t>(size));
    return out + size;
}

char *append_zeros(char *out, int count)
{
    memset(out, '0', static_cast<size_t>(count));
    return out + count;
}

/* The number is d.ddd times ten to the exponent. */
char *lay_out(char *out, const char *digits, int count, int exponent)
{
    int places = count - 1 - exponent;
    if (places <= 0 && -places < ZEROS_END) {
        return append_zeros(append(out, digits, count), -places);
    }
    bool is_plain = places > 0 && (places < PLACES_END || abs(exponent) < SMALL_EXPONENT_END);
    if (is_plain && exponent < 0) {
        return append(append_zeros(append(out, "0.", 2), -exponent - 1), digits, count);
    }
    int whole = is_plain ? exponent + 1 : 1;
    out = append(out, digits, whole);
    if (count > whole) {
        out = append(append(out, ".", 1), digits + whole, count - whole);
    }
    if (is_plain) {
        return out;
    }
    out = append(out, exponent < 0 ? "e-" : "e+", 2);
    return std::to_chars(out, out + 3, abs(exponent)).ptr;
}

} // namespace

size_t decimal_digits_of_double(double value, char room[DECIMAL_DOUBLE_BYTES], int *out_exponent)
{
    char *end = room + DECIMAL_DOUBLE_BYTES - 1;
    *std::to_chars(room, end, std::fabs(value), std::chars_format::scientific).ptr = '\0';
    size_t size = strcspn(room, "e");
    *out_exponent = static_cast<int>(strtol(room + size + 1, nullptr, 10));
    if (size > 1) {
        memmove(room + 1, room + 2, --size - 1); /* This removes the point. */
    }
    return size;
}

double decimal_to_double(const char *text, size_t size)
{
    double value = 0;
    /* from_chars is five times as fast, but does not tell too large from too small. */
    if (std::from_chars(text, text + size, value).ec == std::errc::result_out_of_range) {
        return strtod(std::string(text, size).c_str(), nullptr);
    }
    return value;
}

bool decimal_read_double(const char *text, size_t size, double *out_value)
{
    const char *end = text + size;
    text += size > 1 && text[0] == '+' && text[1] != '-' ? 1 : 0;
    std::from_chars_result result = std::from_chars(text, end, *out_value);
    return result.ec == std::errc() && result.ptr == end && !std::isnan(*out_value);
}

size_t decimal_of_double(double value, char room[DECIMAL_DOUBLE_BYTES])
{
    char *out = room;
    if (std::isnan(value)) {
        return static_cast<size_t>(append(out, "nan", 3) - room);
    }
    if (std::signbit(value)) {
        *out++ = '-';
    }
    value = std::fabs(value);
    if (std::isinf(value)) {
        out = append(out, "inf", 3);
    } else if (value <= 0x1p62 && value == std::floor(value)) {
        out = std::to_chars(out, room + DECIMAL_DOUBLE_BYTES, static_cast<long long>(value)).ptr;
    } else {
        char digits[DECIMAL_DOUBLE_BYTES];
        int exponent = 0;
        size_t count = decimal_digits_of_double(value, digits, &exponent);
        out = lay_out(out, digits, static_cast<int>(count), exponent);
    }
    return static_cast<size_t>(out - room);
}
