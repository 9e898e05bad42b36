#include "model/znode/principal.h"

#include "base/scan.h"

#define DIGITS "0123456789"
#define HEX_DIGITS DIGITS "abcdefABCDEF"
#define SEPARATORS ",;+"
#define BLANKS " \n"

bool principal_is_sasl(struct bytes id)
{
    scan_until(&id, "/@");
    bool has_realm = id.size > 0 && memchr(id.data, '@', id.size) != NULL;
    if (scan_one(&id, "/")) {
        scan_until(&id, "/@");
    }
    if (scan_one(&id, "@")) {
        scan_until(&id, "/@");
    }
    return !has_realm || id.size == 0;
}

static bool is_oid(struct bytes type)
{
    size_t prefix = strlen("oid.");
    size_t numbers = 0;
    if (type.size > prefix && bytes_equal_nocase(bytes_of(type.data, prefix), "oid.")) {
        type = bytes_from(type, prefix);
    }
    do {
        if (scan_while(&type, DIGITS).size == 0) {
            return false;
        }
        numbers++;
    } while (scan_one(&type, "."));
    return type.size == 0 && numbers > 1;
}

static bool take_type(struct bytes *rest)
{
    static const char *const keywords[] = {
        "cn",
        "c",
        "l",
        "s",
        "st",
        "o",
        "ou",
        "t",
        "ip",
        "street",
        "dc",
        "dnq",
        "dnqualifier",
        "surname",
        "givenname",
        "initials",
        "generation",
        "email",
        "emailaddress",
        "uid",
        "serialnumber",
    };
    scan_while(rest, BLANKS "\t\r");
    struct bytes type = scan_until(rest, BLANKS "\t\r=");
    scan_while(rest, BLANKS "\t\r");
    bool is_known = is_oid(type);
    for (size_t i = 0; !is_known && i < COUNT_OF(keywords); i++) {
        is_known = bytes_equal_nocase(type, keywords[i]);
    }
    return is_known && scan_one(rest, "=");
}

/* The ends must include the backslash. */
static bool take_text(struct bytes *rest, const char *ends)
{
    for (scan_until(rest, ends); scan_one(rest, "\\"); scan_until(rest, ends)) {
        if (!scan_one(rest, SEPARATORS BLANKS "\r=<>#\\\"") &&
            scan_while(rest, HEX_DIGITS).size < 2) {
            return false;
        }
    }
    return true;
}

static bool take_value(struct bytes *rest)
{
    scan_while(rest, BLANKS);
    if (scan_one(rest, "#")) {
        size_t digits = scan_while(rest, HEX_DIGITS).size;
        return digits > 2 && digits % 2 == 0;
    }
    if (scan_one(rest, "\"")) {
        return take_text(rest, "\\\"") && scan_one(rest, "\"");
    }
    return take_text(rest, "\\\"<>" SEPARATORS);
}

bool principal_is_x509(struct bytes id)
{
    for (bool has_more = id.size > 0; has_more; has_more = scan_one(&id, SEPARATORS)) {
        if (!take_type(&id) || !take_value(&id)) {
            return false;
        }
        scan_while(&id, BLANKS);
    }
    return id.size == 0;
}
