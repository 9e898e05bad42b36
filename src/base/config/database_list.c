#include "base/config/database_list.h"

#include "base/limits.h"

static bool take_one_of(struct bytes *text, const char *characters)
{
    if (text->size == 0 || text->data[0] == '\0' || strchr(characters, text->data[0]) == NULL) {
        return false;
    }
    *text = bytes_of(text->data + 1, text->size - 1);
    return true;
}

static bool take_database(struct bytes *text, unsigned *out_number)
{
    size_t before = text->size;
    *out_number = 0;
    while (*out_number < LIMIT_DATABASES && take_one_of(text, "0123456789")) {
        *out_number = *out_number * 10 + (unsigned)(text->data[-1] - '0');
    }
    return text->size < before && *out_number < LIMIT_DATABASES;
}

bool database_list_parse(struct bytes text, uint16_t *out_mask)
{
    if (bytes_equal_nocase(text, "all")) {
        *out_mask = UINT16_MAX;
        return true;
    }
    *out_mask = 0;
    do {
        unsigned first = 0;
        (void)take_one_of(&text, " ");
        if (!take_database(&text, &first)) {
            return false;
        }
        unsigned last = first;
        if (take_one_of(&text, "-") && (!take_database(&text, &last) || last < first)) {
            return false;
        }
        *out_mask |= (uint16_t)((2u << last) - (1u << first));
    } while (take_one_of(&text, ", "));
    return text.size == 0;
}

void database_list_append(struct buf *out, uint16_t mask)
{
    if (mask == UINT16_MAX) {
        buf_append_text(out, "all");
        return;
    }
    const char *comma = "";
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        if ((mask & 1u << i) != 0) {
            buf_printf(out, "%s%u", comma, i);
            comma = ",";
        }
    }
}
