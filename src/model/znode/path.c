#include "model/znode/path.h"

#include "base/codec.h"
#include "base/limits.h"

/* Takes the six bits of a byte that continues a character of UTF-8. */
static uint32_t continuation(struct decoder *d)
{
    uint8_t byte = decode_u8(d);
    decoder_require(d, (byte & 0xc0u) == 0x80u);
    return byte & 0x3fu;
}

/* ZooKeeper refuses control characters, private use, specials, and all that needs surrogates. */
static bool take_character(struct decoder *d)
{
    uint32_t first = decode_u8(d);
    if (first < 0xc0u || first >= 0xf0u) {
        return first >= ' ' && first <= '~';
    }
    uint32_t code = (first & 0x1fu) << 6 | continuation(d);
    if (first < 0xe0u) {
        return code >= 0xa0u;
    }
    code = code << 6 | continuation(d);
    return (code >= 0x800u && code < 0xd800u) || (code >= 0xf900u && code < 0xfff0u);
}

static bool is_name(struct bytes name)
{
    struct decoder d = decoder_of(name);
    while (d.rest.size > 0) {
        decoder_require(&d, take_character(&d));
    }
    return !d.has_failed && name.size > 0 && !bytes_equal_text(name, ".") &&
           !bytes_equal_text(name, "..");
}

bool znode_path_is_valid(struct bytes path)
{
    if (path.size == 0 || path.size > LIMIT_ZNODE_PATH_BYTES || path.data[0] != '/') {
        return false;
    }
    if (znode_path_is_root(path)) {
        return true;
    }
    for (unsigned depth = 0; path.size > 0; depth++) {
        struct bytes name = znode_path_name(path);
        if (depth == LIMIT_ZNODE_DEPTH || !is_name(name)) {
            return false;
        }
        path.size -= name.size + 1;
    }
    return true;
}

struct bytes znode_path_parent(struct bytes path)
{
    size_t size = path.size - znode_path_name(path).size;
    return size > 1 ? bytes_of(path.data, size - 1) : bytes_of_text("/");
}

struct bytes znode_path_name(struct bytes path)
{
    size_t at = path.size;
    while (at > 0 && path.data[at - 1] != '/') {
        at--;
    }
    return at > 0 ? bytes_from(path, at) : path;
}
