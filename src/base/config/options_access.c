/*
 * --connect is a list of HOST:PORT and redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]. People
 * paste passwords without encoding them, so a URL's login reaches to the last @ before the next
 * URL, whatever it contains. No error quotes anything that may be a part of it.
 */
#include "base/config/options_access.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/assert.h"
#include "base/config/parser.h"

#define SCHEME_PLAIN "redis://"
#define SCHEME_TLS "rediss://"
#define SCHEME_UNIX "unix://"
/* A URL without a port names the same node as it does for any Redis client. */
#define URL_PORT ":6379"
#define SEPARATORS ", \t\r\n"

static bool begins_with(const char *text, const char *start)
{
    return strncasecmp(text, start, strlen(start)) == 0;
}

static bool is_url(const char *text)
{
    return begins_with(text, SCHEME_PLAIN) || begins_with(text, SCHEME_TLS);
}

/* Returns the length of the text before the next URL. */
static size_t size_before_url(const char *text)
{
    size_t size = 0;
    while (text[size] != '\0' &&
           (size == 0 || strchr(SEPARATORS, text[size - 1]) == NULL || !is_url(text + size))) {
        size++;
    }
    return size;
}

/* Returns the index of the first of these bytes, or the size of the text. */
static size_t find_any(struct bytes text, const char *wanted)
{
    size_t at = 0;
    while (at < text.size && strchr(wanted, text.data[at]) == NULL) {
        at++;
    }
    return at;
}

static struct bytes behind(struct bytes text, size_t size)
{
    size = MIN(size, text.size);
    return bytes_from(text, size);
}

static enum status refuse(const char *why, struct error *error)
{
    return options_refuse(error, "--connect: %s", why);
}

/* ---- the login ------------------------------------------------------------------------------- */

static int hex_value(uint8_t c)
{
    return isdigit(c) ? c - '0' : tolower(c) - 'a' + 10;
}

/* Undoes the %XX of a URL. Returns false if the result is too long or has a zero byte. */
static bool decode(struct bytes text, char *out_text, size_t size_max)
{
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++) {
        int c = text.data[i];
        if (c == '%' && i + 2 < text.size && isxdigit(text.data[i + 1]) &&
            isxdigit(text.data[i + 2])) {
            c = hex_value(text.data[i + 1]) * 16 + hex_value(text.data[i + 2]);
            i += 2;
        }
        if (c == 0 || size == size_max) {
            return false;
        }
        out_text[size++] = (char)c;
    }
    out_text[size] = '\0';
    return true;
}

/* Returns false if the field has another value already. */
static bool agree(char *field, const char *value)
{
    if (field[0] == '\0') {
        memcpy(field, value, strlen(value) + 1);
    }
    return value[0] == '\0' || strcmp(field, value) == 0;
}

static enum status take_login(struct bytes login, struct options_access *a, struct error *error)
{
    char user[sizeof a->url_user] = "";
    char pass[sizeof a->pass] = "";
    size_t colon = find_any(login, ":");
    size_t user_max = colon < login.size ? LIMIT_USER_NAME_BYTES : LIMIT_PASSWORD_BYTES;
    if (!decode(bytes_of(login.data, colon), user, user_max) ||
        !decode(behind(login, colon + 1), pass, LIMIT_PASSWORD_BYTES)) {
        return refuse("a URL's user has at most 256 bytes, its password 512, and neither has %00",
                      error);
    }
    a->may_user_be_pass = colon == login.size;
    if (!agree(a->url_user, user) ||
        (a->user != NULL && user[0] != '\0' && strcmp(a->user, user) != 0)) {
        return refuse("a URL names another user than --user or another URL", error);
    }
    if (!agree(a->pass, pass)) {
        return refuse("a URL has another password than --pass or another URL", error);
    }
    return STATUS_OK;
}

/* ---- the nodes ------------------------------------------------------------------------------- */

static enum status take_url_host(struct bytes text, struct address_list *nodes, struct error *error)
{
    struct bytes host = bytes_of(text.data, find_any(text, "/?"));
    struct bytes path = behind(text, host.size + 1);
    int64_t database = 0;
    if (find_any(text, "?") < text.size) {
        return refuse("leave out the ? of the URL and what follows; see --cacert, --cert and --key",
                      error);
    }
    bool has_port = find_any(host, ":") < host.size && host.data[host.size - 1] != ']';
    char address[ADDRESS_BYTES + 1];
    (void)snprintf(address,
                   sizeof address,
                   "%.*s%s",
                   (int)host.size,
                   (const char *)host.data,
                   has_port ? "" : URL_PORT);
    if (address_host(bytes_of_text(address)).size == 0 ||
        (path.size > 0 && !bytes_to_i64(path, &database))) {
        return refuse("write a URL as " SCHEME_PLAIN "USER:PASSWORD@HOST:PORT, IPv6 in brackets",
                      error);
    }
    return parser_add_address("--connect", bytes_of_text(address), nodes, error);
}

static enum status take_hosts(struct bytes list,
                              bool is_of_url,
                              struct address_list *nodes,
                              struct error *error)
{
    enum status s = STATUS_OK;
    while (s == STATUS_OK && list.size > 0) {
        struct bytes one = bytes_of(list.data, find_any(list, SEPARATORS));
        list = behind(list, one.size + 1);
        if (one.size > 0) {
            s = is_of_url ? take_url_host(one, nodes, error)
                          : parser_add_address("--connect", one, nodes, error);
        }
    }
    return s;
}

static enum status take_url(struct bytes url, struct options_access *a, struct error *error)
{
    struct bytes rest = behind(url, find_any(url, "/") + 2);
    size_t hosts_at = rest.size;
    while (hosts_at > 0 && rest.data[hosts_at - 1] != '@') {
        hosts_at--;
    }
    enum status s =
        hosts_at > 0 ? take_login(bytes_of(rest.data, hosts_at - 1), a, error) : STATUS_OK;
    return s == STATUS_OK ? take_hosts(behind(rest, hosts_at), true, &a->nodes, error) : s;
}

static enum status take_list(struct options_access *a, struct error *error)
{
    bool has_plain = false;
    bool has_tls = false;
    enum status s = STATUS_OK;
    for (const char *at = a->connect; s == STATUS_OK && *at != '\0';) {
        struct bytes part = bytes_of(at, size_before_url(at));
        has_plain = has_plain || begins_with(at, SCHEME_PLAIN);
        has_tls = has_tls || begins_with(at, SCHEME_TLS);
        if (is_url(at)) {
            s = take_url(part, a, error);
        } else if (find_any(part, "@/") < part.size) {
            s = refuse("a URL begins with " SCHEME_PLAIN ", " SCHEME_TLS " or " SCHEME_UNIX, error);
        } else {
            s = take_hosts(part, false, &a->nodes, error);
        }
        at += part.size;
    }
    if (s == STATUS_OK && has_plain && has_tls) {
        return refuse("all URLs must be " SCHEME_PLAIN ", or all " SCHEME_TLS, error);
    }
    a->is_tls = a->is_tls || has_tls;
    return s == STATUS_OK && a->nodes.count == 0 ? refuse("name a node as HOST:PORT", error) : s;
}

static enum status take_socket(const char *path, struct options_access *a, struct error *error)
{
    if (path[0] != '/' || strlen(path) > LIMIT_SOCKET_PATH_BYTES) {
        return options_refuse(error,
                              "--connect: name a socket by its full path of at most %u bytes",
                              LIMIT_SOCKET_PATH_BYTES);
    }
    if (a->is_tls) {
        return refuse("a Unix socket has no TLS; leave out --tls", error);
    }
    (void)snprintf(a->nodes.text[a->nodes.count++], ADDRESS_BYTES, "%s", path);
    return STATUS_OK;
}

enum status options_settle_access(struct options_access *access, struct error *error)
{
    ensure(access->connect != NULL); /* It has a default. */
    enum status s = begins_with(access->connect, SCHEME_UNIX)
                        ? take_socket(access->connect + strlen(SCHEME_UNIX), access, error)
                        : take_list(access, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (access->pass[0] != '\0' && access->pass_file != NULL) {
        return options_refuse(error,
                              "give --pass-file, or a password in --pass or a URL, not both");
    }
    bool has_certificate = tls_settings_have(&access->tls, TLS_CLIENT_CERT_FILE);
    if (has_certificate != tls_settings_have(&access->tls, TLS_CLIENT_KEY_FILE)) {
        return options_refuse(error, "--cert and --key need each other");
    }
    if (!access->is_tls && (has_certificate || tls_settings_have(&access->tls, TLS_CA_CERT_FILE))) {
        return options_refuse(error, "--cacert, --cert and --key need --tls");
    }
    if (tls_settings_have(&access->tls, TLS_CRL_FILE) &&
        !tls_settings_have(&access->tls, TLS_CA_CERT_FILE)) {
        return options_refuse(error, "--crl needs --cacert");
    }
    return STATUS_OK;
}
