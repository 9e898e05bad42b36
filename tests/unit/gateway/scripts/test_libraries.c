/* The bytes of a library are stored, so the golden ones here must never change. */
#include <stdio.h>

#include "gateway/scripts/libraries.h"
#include "harness.h"

#define DIGEST "0123456789012345678901234567890123456789"

static const char golden[] = "\3\0\0\0lib"
                             "\50\0\0\0" DIGEST "\4\0\0\0text"
                             "\23\0\0\0"
                             "\2\0\0\0\1\1"
                             "\2\0\0\0Up"
                             "\3\0\0\0why";

/* The functions are named by a prefix and a number. Returns the error, or an empty text. */
static const char *add(struct libraries *set,
                       const char *name,
                       struct bytes text,
                       const char *prefix,
                       unsigned count)
{
    static char error_text[KIB];
    struct buf functions;
    struct buf error;
    buf_init(&functions, SIZE_MAX / 2);
    buf_init(&error, KIB);
    for (unsigned i = 0; i < count; i++) {
        char function[32];
        (void)snprintf(function, sizeof function, "%s%u", prefix, i);
        library_function_append(&functions,
                                &(struct sandbox_function){.name = bytes_of_text(function)});
    }
    struct library library = {bytes_of_text(name),
                              bytes_of_text(DIGEST),
                              text,
                              buf_bytes(&functions)};
    bool is_added = libraries_add(set, &library, &error);
    (void)snprintf(error_text,
                   sizeof error_text,
                   "%.*s",
                   (int)error.size,
                   is_added ? "" : (const char *)error.data);
    buf_deinit(&functions);
    buf_deinit(&error);
    return error_text;
}

TEST(a_library_has_its_golden_bytes)
{
    struct bytes rest = bytes_of(golden, sizeof golden - 1);
    struct libraries set;
    struct library library;
    struct sandbox_function f;
    struct sandbox_program program;
    struct buf functions;
    unsigned flags = 0;
    libraries_init(&set);
    buf_init(&functions, KIB);
    CHECK(library_take(&rest, &library) && rest.size == 0);
    CHECK(libraries_add(&set, &library, NULL));
    CHECK_BYTES(buf_bytes(&set.bytes), bytes_of(golden, sizeof golden - 1));
    rest = library.functions;
    CHECK(library_function_take(&rest, &f) && f.has_description);
    library_function_append(&functions, &f);
    CHECK_BYTES(buf_bytes(&functions), library.functions);
    CHECK(libraries_find(&set, bytes_of_text("uP"), &program, &flags));
    CHECK_BYTES(program.function, bytes_of_text("Up"));
    CHECK_BYTES(program.text, bytes_of_text("text"));
    CHECK_EQ(flags, SANDBOX_NO_WRITES);
    for (size_t size = 0; size < sizeof golden - 1; size++) {
        rest = bytes_of(golden, size);
        CHECK(!library_take(&rest, &library));
    }
    buf_deinit(&functions);
    libraries_deinit(&set);
}

TEST(names_are_unique)
{
    struct libraries set;
    libraries_init(&set);
    CHECK_TEXT(add(&set, "a", bytes_of_text("x"), "f", 2), "");
    CHECK_TEXT(add(&set, "a", bytes_of_text("x"), "g", 1), "-ERR Library a already exists\r\n");
    CHECK_TEXT(add(&set, "A", bytes_of_text("x"), "F", 1), "-ERR Function F0 already exists\r\n");
    libraries_deinit(&set);
}

TEST(functions_and_bytes_are_limited)
{
    static const uint8_t text[LIMIT_LIBRARIES_BYTES];
    struct libraries set;
    libraries_init(&set);
    CHECK_TEXT(add(&set, "a", bytes_of(text, 0), "f", LIMIT_FUNCTIONS), "");
    CHECK(strstr(add(&set, "b", bytes_of(text, 0), "g", 1), "at most") != NULL);
    libraries_deinit(&set);
    libraries_init(&set);
    CHECK_TEXT(add(&set, "a", bytes_of(text, 0), "f", 1), "");
    size_t room = LIMIT_LIBRARIES_BYTES - set.bytes.size;
    for (size_t size = room; size <= room + 1; size++) {
        libraries_deinit(&set);
        libraries_init(&set);
        CHECK_EQ(strlen(add(&set, "a", bytes_of(text, size), "f", 1)) == 0, size == room);
    }
    libraries_deinit(&set);
}
