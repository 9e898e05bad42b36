#include "base/config/master_names.h"

#include "base/assert.h"

bool master_name_is_valid(struct bytes name)
{
    bool is_valid = name.size > 0 && name.size <= LIMIT_MASTER_NAME_BYTES;
    for (size_t i = 0; is_valid && i < name.size; i++) {
        is_valid = name.data[i] > ' ' && name.data[i] != 0x7f;
    }
    return is_valid;
}

static size_t index_of(const struct master_names *names, struct bytes name)
{
    size_t at = 0;
    while (at < names->count && !bytes_equal_text(name, names->text[at])) {
        at++;
    }
    return at;
}

bool master_names_have(const struct master_names *names, struct bytes name)
{
    return index_of(names, name) < names->count;
}

void master_names_add(struct master_names *names, struct bytes name)
{
    ensure(master_name_is_valid(name));
    size_t at = index_of(names, name);
    if (at == LIMIT_MASTER_NAMES) {
        at = 0;
    }
    if (at < names->count) {
        names->count--;
        memmove(names->text + at, names->text + at + 1, (names->count - at) * sizeof *names->text);
    }
    char *text = names->text[names->count++];
    memcpy(text, name.data, name.size);
    text[name.size] = '\0';
}

enum status master_names_parse(const char *list,
                               struct master_names *out_names,
                               struct error *error)
{
    const char *at = list != NULL ? list : MASTER_NAMES_DEFAULT;
    out_names->count = 0;
    do {
        struct bytes name = bytes_of(at, strcspn(at, ","));
        if (!master_name_is_valid(name) || out_names->count == LIMIT_MASTER_NAMES) {
            return error_set(error,
                             STATUS_INVALID,
                             "--sentinel-masters: give up to %u names of 1 to %u bytes, with "
                             "commas and no blanks",
                             LIMIT_MASTER_NAMES,
                             LIMIT_MASTER_NAME_BYTES);
        }
        master_names_add(out_names, name);
        at += name.size;
    } while (*at++ == ',');
    return STATUS_OK;
}
