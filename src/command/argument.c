#include "command/argument.h"

struct argument_shown argument_shown(struct bytes argument)
{
    struct argument_shown shown = {0};
    for (size_t i = 0; i < argument.size && i < ARGUMENT_SHOWN_BYTES; i++) {
        shown.text[i] = (char)argument.data[i];
    }
    return shown;
}

bool argument_integer(struct command_call *call, struct bytes text, int64_t *out_value)
{
    return bytes_to_i64(text, out_value) || argument_refuse(call, ERROR_NOT_AN_INTEGER);
}

bool argument_timeout(struct command_call *call, struct bytes text, int64_t *out_ms)
{
    if (!bytes_to_i64(text, out_ms)) {
        return argument_refuse(call, "ERR timeout is not an integer or out of range");
    }
    return *out_ms >= 0 || argument_refuse(call, "ERR timeout is negative");
}

const char *argument_database(struct bytes text, uint8_t *out_database)
{
    int64_t number = 0;
    if (!bytes_to_i64(text, &number)) {
        return ERROR_NOT_AN_INTEGER;
    }
    if (number < INT32_MIN || number > INT32_MAX) {
        return "ERR value is out of range, value must between -2147483648 and 2147483647";
    }
    if (number < 0 || number >= (int64_t)LIMIT_DATABASES) {
        return "ERR DB index is out of range";
    }
    *out_database = (uint8_t)number;
    return NULL;
}
