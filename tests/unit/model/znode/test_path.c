#include "harness.h"
#include "model/znode/path.h"

TEST(valid_paths)
{
    static const char *const paths[] =
        {"/", "/a/b", "/...", "/.a", "/ ~", "/\u00a0", "/\u0800", "/\ud7ff", "/\uf900", "/\uffef"};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        CHECK(znode_path_is_valid(bytes_of_text(paths[i])));
    }
}

TEST(invalid_paths)
{
    /* The last six are not UTF-8: cut short, stray, or overlong. */
    static const char *const paths[] = {
        "",      "a",         "//",     "//a",       "/a/",       "/a//b",        "/.",
        "/../a", "/\37",      "/\177",  "/\xc2\x9f", "/\uf8ff",   "/\ufff0",      "/\U00010000",
        "/\xc3", "/\xe6\x96", "/\xc3z", "/\xa9",     "/\xc0\xaf", "/\xe0\x83\xa9"};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        CHECK(!znode_path_is_valid(bytes_of_text(paths[i])));
    }
}
