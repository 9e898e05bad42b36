#include "base/config/tls_settings.h"

#include "base/assert.h"

static const char *const demands[] =
    {[TLS_NO] = "no", [TLS_OPTIONAL] = "optional", [TLS_YES] = "yes"};
static const char *const user_fields[] =
    {[TLS_USER_OFF] = "off", [TLS_USER_CN] = "CN", [TLS_USER_URI] = "URI"};

const char *tls_setting_name(enum tls_setting which)
{
    static const char *const names[TLS_SETTING_COUNT] = {
        [TLS_CERT_FILE] = "tls-cert-file",
        [TLS_KEY_FILE] = "tls-key-file",
        [TLS_CLIENT_CERT_FILE] = "tls-client-cert-file",
        [TLS_CLIENT_KEY_FILE] = "tls-client-key-file",
        [TLS_PEER_CERT_FILE] = "tls-peer-cert-file",
        [TLS_PEER_KEY_FILE] = "tls-peer-key-file",
        [TLS_PEER_CA_CERT_FILE] = "tls-peer-ca-cert-file",
        [TLS_CA_CERT_FILE] = "tls-ca-cert-file",
        [TLS_CA_CERT_DIR] = "tls-ca-cert-dir",
        [TLS_CRL_FILE] = "tls-crl-file",
        [TLS_KEY_FILE_PASS] = "tls-key-file-pass",
        [TLS_CLIENT_KEY_FILE_PASS] = "tls-client-key-file-pass",
        [TLS_PEER_KEY_FILE_PASS] = "tls-peer-key-file-pass",
        [TLS_PROTOCOLS] = "tls-protocols",
        [TLS_CIPHERS] = "tls-ciphers",
        [TLS_CIPHERSUITES] = "tls-ciphersuites",
        [TLS_AUTH_CLIENTS] = "tls-auth-clients",
        [TLS_AUTH_CLIENTS_USER] = "tls-auth-clients-user",
        [TLS_CLUSTER] = "tls-cluster",
    };
    ensure(which < TLS_SETTING_COUNT);
    return names[which];
}

static enum tls_demand demand_of(struct bytes text, enum tls_demand fallback)
{
    for (unsigned d = TLS_NO; d <= TLS_YES; d++) {
        if (bytes_equal_nocase(text, demands[d])) {
            return (enum tls_demand)d;
        }
    }
    return fallback;
}

enum tls_demand tls_settings_auth_clients(const struct tls_settings *s)
{
    return demand_of(bytes_of_text(s->text[TLS_AUTH_CLIENTS]), TLS_YES);
}

enum tls_demand tls_settings_cluster(const struct tls_settings *s)
{
    return demand_of(bytes_of_text(s->text[TLS_CLUSTER]), TLS_NO);
}

static enum tls_user_field user_field_of(struct bytes text)
{
    if (bytes_equal_nocase(text, "cn")) {
        return TLS_USER_CN;
    }
    return bytes_equal_nocase(text, "uri") ? TLS_USER_URI : TLS_USER_OFF;
}

enum tls_user_field tls_settings_user_field(const struct tls_settings *s)
{
    return s != NULL ? user_field_of(bytes_of_text(s->text[TLS_AUTH_CLIENTS_USER])) : TLS_USER_OFF;
}

/* Returns 0 if a word names no allowed version. */
static unsigned versions_of(struct bytes text)
{
    unsigned versions = 0;
    for (size_t at = 0; at < text.size; at++) {
        size_t start = at;
        while (at < text.size && text.data[at] != ' ' && text.data[at] != ',') {
            at++;
        }
        struct bytes word = bytes_of(text.data + start, at - start);
        if (bytes_equal_nocase(word, "tlsv1.2")) {
            versions |= TLS_VERSION_1_2;
        } else if (bytes_equal_nocase(word, "tlsv1.3")) {
            versions |= TLS_VERSION_1_3;
        } else if (word.size > 0) {
            return 0;
        }
    }
    return text.size > 0 ? versions : TLS_VERSION_1_2 | TLS_VERSION_1_3;
}

unsigned tls_settings_versions(const struct tls_settings *s)
{
    return versions_of(bytes_of_text(s->text[TLS_PROTOCOLS]));
}

const char *tls_settings_show(const struct tls_settings *s, enum tls_setting which)
{
    if (which == TLS_AUTH_CLIENTS) {
        return demands[s != NULL ? tls_settings_auth_clients(s) : TLS_YES];
    }
    if (which == TLS_AUTH_CLIENTS_USER) {
        return user_fields[tls_settings_user_field(s)];
    }
    if (which == TLS_CLUSTER) {
        return demands[s != NULL ? tls_settings_cluster(s) : TLS_NO];
    }
    return s != NULL && !tls_setting_is_secret(which) ? s->text[which] : "";
}

const char *tls_settings_set(struct tls_settings *s, enum tls_setting which, struct bytes value)
{
    if (value.size >= TLS_SETTING_BYTES) {
        return "argument must be shorter than 1024 bytes";
    }
    if (value.size > 0 && memchr(value.data, '\0', value.size) != NULL) {
        return "argument must not contain a zero byte";
    }
    bool is_demand = which == TLS_AUTH_CLIENTS || which == TLS_CLUSTER;
    if (is_demand && demand_of(value, TLS_NO) != demand_of(value, TLS_YES)) {
        return "argument(s) must be one of the following: no, yes, optional";
    }
    if (which == TLS_AUTH_CLIENTS_USER && user_field_of(value) == TLS_USER_OFF &&
        !bytes_equal_nocase(value, "off")) {
        return "argument(s) must be one of the following: CN, URI, off";
    }
    if (which == TLS_PROTOCOLS && versions_of(value) == 0) {
        return "argument must be TLSv1.2, TLSv1.3 or both; older versions are not safe";
    }
    explicit_bzero(s->text[which], TLS_SETTING_BYTES);
    (void)bytes_copy(s->text[which], value);
    return NULL;
}

bool tls_settings_are_used(const struct tls_settings *s, bool has_port)
{
    return has_port || tls_settings_cluster(s) != TLS_NO;
}

static enum status check_pairs(const struct tls_settings *s,
                               const char *dashes,
                               struct error *error)
{
    static const enum tls_setting pairs[][2] = {
        {TLS_CERT_FILE, TLS_KEY_FILE},
        {TLS_CLIENT_CERT_FILE, TLS_CLIENT_KEY_FILE},
        {TLS_PEER_CERT_FILE, TLS_PEER_KEY_FILE},
    };
    for (size_t i = 0; i < COUNT_OF(pairs); i++) {
        if (tls_settings_have(s, pairs[i][0]) != tls_settings_have(s, pairs[i][1])) {
            return error_set(error,
                             STATUS_INVALID,
                             "%s%s and %s%s need each other",
                             dashes,
                             tls_setting_name(pairs[i][0]),
                             dashes,
                             tls_setting_name(pairs[i][1]));
        }
    }
    return STATUS_OK;
}

/* An operator who gives one of these settings believes that it protects the node. */
static enum status check_effects(const struct tls_settings *s,
                                 const char *dashes,
                                 struct error *error)
{
    if (tls_settings_user_field(s) != TLS_USER_OFF && tls_settings_auth_clients(s) == TLS_NO) {
        return error_set(error,
                         STATUS_INVALID,
                         "%stls-auth-clients-user needs %stls-auth-clients yes or optional",
                         dashes,
                         dashes);
    }
    bool has_peer_files =
        tls_settings_have(s, TLS_PEER_CA_CERT_FILE) || tls_settings_have(s, TLS_PEER_CERT_FILE);
    if (has_peer_files && !tls_settings_have(s, TLS_CLUSTER)) {
        return error_set(error,
                         STATUS_INVALID,
                         "the files for peers have no effect without %stls-cluster",
                         dashes);
    }
    return STATUS_OK;
}

enum status tls_settings_check(const struct tls_settings *s,
                               bool has_port,
                               const char *dashes,
                               struct error *error)
{
    if (!tls_settings_are_used(s, has_port)) {
        return STATUS_OK;
    }
    bool needs_certificate = has_port || !tls_settings_have(s, TLS_PEER_CERT_FILE);
    if (needs_certificate &&
        (!tls_settings_have(s, TLS_CERT_FILE) || !tls_settings_have(s, TLS_KEY_FILE))) {
        return error_set(error,
                         STATUS_INVALID,
                         "TLS needs %stls-cert-file and %stls-key-file; `dougong cert` makes some",
                         dashes,
                         dashes);
    }
    if (check_pairs(s, dashes, error) != STATUS_OK ||
        check_effects(s, dashes, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    if (tls_settings_have(s, TLS_CA_CERT_FILE) || tls_settings_have(s, TLS_CA_CERT_DIR)) {
        return STATUS_OK;
    }
    if (tls_settings_cluster(s) != TLS_NO && !tls_settings_have(s, TLS_PEER_CA_CERT_FILE)) {
        return error_set(error,
                         STATUS_INVALID,
                         "the certificates of other nodes cannot be checked without "
                         "%stls-ca-cert-file or %stls-ca-cert-dir",
                         dashes,
                         dashes);
    }
    if (has_port && tls_settings_auth_clients(s) != TLS_NO) {
        return error_set(error,
                         STATUS_INVALID,
                         "the certificates of clients cannot be checked without "
                         "%stls-ca-cert-file; give it, or %stls-auth-clients no",
                         dashes,
                         dashes);
    }
    return STATUS_OK;
}
