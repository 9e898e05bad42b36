#include "gateway/catalog/libraries.h"

#include <ctype.h>

#include "base/endian.h"
#include "protocol/resp_writer.h"

#define SIZE_BYTES 4u
/* The first field of a function has its enum sandbox_flags, and whether it has a description. */
#define FACTS_BYTES 2u

/* These are offsets into libraries.bytes. */
struct place {
    size_t library;
    size_t function;
};

/* ---- encoding -------------------------------------------------------------------------------- */

static void append_field(struct buf *out, struct bytes field)
{
    put_u32_le(buf_reserve(out, SIZE_BYTES), (uint32_t)field.size);
    buf_extend(out, SIZE_BYTES);
    buf_append_bytes(out, field);
}

static bool take_field(struct bytes *rest, struct bytes *out_field)
{
    if (rest->size < SIZE_BYTES || get_u32_le(rest->data) > rest->size - SIZE_BYTES) {
        return false;
    }
    *out_field = bytes_of(rest->data + SIZE_BYTES, get_u32_le(rest->data));
    *rest = bytes_of(out_field->data + out_field->size, rest->size - SIZE_BYTES - out_field->size);
    return true;
}

void library_function_append(struct buf *functions, const struct sandbox_function *f)
{
    uint8_t facts[FACTS_BYTES] = {(uint8_t)f->flags, f->has_description ? 1 : 0};
    append_field(functions, bytes_of(facts, sizeof facts));
    append_field(functions, f->name);
    append_field(functions, f->description);
}

bool library_function_take(struct bytes *functions, struct sandbox_function *out_function)
{
    struct bytes facts;
    *out_function = (struct sandbox_function){0};
    if (!take_field(functions, &facts) || facts.size != FACTS_BYTES) {
        return false;
    }
    out_function->flags = facts.data[0];
    out_function->has_description = facts.data[1] != 0;
    return take_field(functions, &out_function->name) &&
           take_field(functions, &out_function->description);
}

void library_append(struct buf *libraries, const struct library *library)
{
    append_field(libraries, library->name);
    append_field(libraries, library->digest);
    append_field(libraries, library->text);
    append_field(libraries, library->functions);
}

bool library_take(struct bytes *libraries, struct library *out_library)
{
    return take_field(libraries, &out_library->name) &&
           take_field(libraries, &out_library->digest) &&
           out_library->digest.size == SANDBOX_DIGEST_BYTES &&
           take_field(libraries, &out_library->text) &&
           take_field(libraries, &out_library->functions);
}

/* ---- the set --------------------------------------------------------------------------------- */

void libraries_init(struct libraries *set)
{
    buf_init(&set->bytes, SIZE_MAX / 2);
    omap_init(&set->names);
    omap_init(&set->functions);
}

void libraries_deinit(struct libraries *set)
{
    buf_deinit(&set->bytes);
    omap_deinit(&set->names);
    omap_deinit(&set->functions);
}

bool libraries_have(const struct libraries *set, struct bytes name)
{
    struct omap_item item;
    return omap_get(&set->names, name, &item);
}

static struct blob *lower_case(struct bytes name)
{
    struct blob *lower = blob_create(name.size);
    for (size_t i = 0; i < name.size; i++) {
        lower->data[i] = (uint8_t)tolower(name.data[i]);
    }
    return lower;
}

static bool find_place(const struct libraries *set, struct bytes name, struct place *out_place)
{
    struct omap_item item;
    struct blob *lower = lower_case(name);
    bool is_there = omap_get(&set->functions, blob_bytes(lower), &item);
    blob_unref(lower);
    if (is_there) {
        memcpy(out_place, item.value->data, sizeof *out_place);
    }
    return is_there;
}

static bool refuse_name(struct buf *error, const char *what, struct bytes name)
{
    int shown =
        (int)(name.size < RESP_ERROR_TEXT_BYTES_MAX ? name.size : RESP_ERROR_TEXT_BYTES_MAX);
    resp_write_errorf(error, "ERR %s %.*s already exists", what, shown, (const char *)name.data);
    return false;
}

static bool refuse_size(struct buf *error)
{
    resp_write_errorf(error,
                      "ERR all libraries together may have at most %u bytes and %u functions",
                      LIMIT_LIBRARIES_BYTES,
                      LIMIT_FUNCTIONS);
    return false;
}

bool libraries_add(struct libraries *set, const struct library *library, struct buf *error)
{
    struct place place = {.library = set->bytes.size};
    struct place other;
    struct sandbox_function f;
    struct bytes functions = library->functions;
    if (libraries_have(set, library->name)) {
        return refuse_name(error, "Library", library->name);
    }
    omap_put(&set->names, library->name, NULL);
    library_append(&set->bytes, library);
    place.function = set->bytes.size - functions.size;
    while (library_function_take(&functions, &f)) {
        if (find_place(set, f.name, &other)) {
            return refuse_name(error, "Function", f.name);
        }
        if (set->functions.count == LIMIT_FUNCTIONS) {
            return refuse_size(error);
        }
        struct blob *lower = lower_case(f.name);
        omap_put(&set->functions, blob_bytes(lower), blob_copy(bytes_of(&place, sizeof place)));
        blob_unref(lower);
        place.function = set->bytes.size - functions.size;
    }
    return set->bytes.size <= LIMIT_LIBRARIES_BYTES || refuse_size(error);
}

bool libraries_find(const struct libraries *set,
                    struct bytes name,
                    struct sandbox_program *out_program,
                    unsigned *out_flags)
{
    struct place place;
    struct library library;
    struct sandbox_function f;
    if (name.size > LIMIT_LIBRARIES_BYTES || !find_place(set, name, &place)) {
        return false;
    }
    struct bytes libraries =
        bytes_of(set->bytes.data + place.library, set->bytes.size - place.library);
    struct bytes functions =
        bytes_of(set->bytes.data + place.function, set->bytes.size - place.function);
    bool is_good = library_take(&libraries, &library) && library_function_take(&functions, &f);
    ensure(is_good); /* libraries_add has read both. */
    *out_program = (struct sandbox_program){library.digest, library.text, f.name};
    *out_flags = f.flags;
    return true;
}
