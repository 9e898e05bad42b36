#include "gateway/scripts/libraries.h"

#include <ctype.h>

#include "base/codec.h"
#include "base/protocol/resp_writer.h"

/* The first field of a function has its enum sandbox_flags, and whether it has a description. */
#define FACTS_BYTES 2u

/* These are offsets into libraries.bytes. */
struct place {
    size_t library;
    size_t function;
};

/* ---- encoding -------------------------------------------------------------------------------- */

void library_function_append(struct buf *functions, const struct sandbox_function *f)
{
    uint8_t facts[FACTS_BYTES] = {(uint8_t)f->flags, f->has_description ? 1 : 0};
    buf_append_sized(functions, bytes_of(facts, sizeof facts));
    buf_append_sized(functions, f->name);
    buf_append_sized(functions, f->description);
}

void library_register(void *registrations, const struct sandbox_function *f)
{
    struct registrations *l = registrations;
    if (l->functions.size == 0) {
        buf_clear(l->name, 0);
        buf_append_bytes(l->name, f->library);
    }
    /* Beyond the limit the library is refused, whatever else it has. */
    if (l->functions.size <= LIMIT_LIBRARIES_BYTES) {
        library_function_append(&l->functions, f);
    }
}

bool library_function_take(struct bytes *functions, struct sandbox_function *out_function)
{
    struct decoder d = decoder_of(*functions);
    decoder_require(&d, decode_u32(&d) == FACTS_BYTES);
    *out_function = (struct sandbox_function){.flags = decode_u8(&d)};
    out_function->has_description = decode_u8(&d) != 0;
    out_function->name = decode_sized(&d);
    out_function->description = decode_sized(&d);
    *functions = d.rest;
    return !d.has_failed;
}

void library_append(struct buf *libraries, const struct library *library)
{
    buf_append_sized(libraries, library->name);
    buf_append_sized(libraries, library->digest);
    buf_append_sized(libraries, library->text);
    buf_append_sized(libraries, library->functions);
}

bool library_take(struct bytes *libraries, struct library *out_library)
{
    struct decoder d = decoder_of(*libraries);
    out_library->name = decode_sized(&d);
    out_library->digest = decode_sized(&d);
    out_library->text = decode_sized(&d);
    out_library->functions = decode_sized(&d);
    *libraries = d.rest;
    return !d.has_failed && out_library->digest.size == SANDBOX_DIGEST_BYTES;
}

/* ---- the set --------------------------------------------------------------------------------- */

void libraries_init(struct libraries *set)
{
    buf_init(&set->bytes, BUF_UNBOUNDED);
    set->memory = NULL;
    omap_init(&set->names);
    omap_init(&set->functions);
}

void libraries_deinit(struct libraries *set)
{
    if (set->memory == NULL) {
        buf_deinit(&set->bytes);
    }
    shared_unref(set->memory);
    omap_deinit(&set->names);
    omap_deinit(&set->functions);
}

struct shared *libraries_share(struct libraries *set)
{
    if (set->memory == NULL) {
        set->memory = shared_create(&set->bytes);
        set->bytes = set->memory->buf;
    }
    return shared_ref(set->memory);
}

void libraries_encode(const struct libraries *set, struct buf *out)
{
    static const uint8_t format = LIBRARIES_FORMAT;
    buf_append(out, &format, sizeof format);
    buf_append_bytes(out, buf_bytes(&set->bytes));
}

bool libraries_have(const struct libraries *set, struct bytes name)
{
    return omap_has(&set->names, name);
}

bool libraries_have_same(const struct libraries *set, const struct library *library)
{
    struct omap_item item;
    return omap_get(&set->names, library->name, &item) &&
           bytes_equal(blob_bytes(item.value), library->digest);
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
    int shown = (int)MIN(name.size, RESP_ERROR_TEXT_BYTES_MAX);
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
    ensure(set->memory == NULL);
    if (libraries_have(set, library->name)) {
        return refuse_name(error, "Library", library->name);
    }
    omap_put(&set->names, library->name, blob_copy(library->digest));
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
