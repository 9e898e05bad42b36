/* The settings of TLS under Redis' names, as the command line and CONFIG SET give them. */
#ifndef CONFIG_TLS_SETTINGS_H
#define CONFIG_TLS_SETTINGS_H

#include "base/bytes.h"
#include "base/status.h"

#define TLS_SETTING_BYTES 1024u

enum tls_setting {
    TLS_CERT_FILE,
    TLS_KEY_FILE,
    TLS_CLIENT_CERT_FILE,
    TLS_CLIENT_KEY_FILE,
    TLS_PEER_CERT_FILE,
    TLS_PEER_KEY_FILE,
    TLS_PEER_CA_CERT_FILE,
    TLS_CA_CERT_FILE,
    TLS_CA_CERT_DIR,
    TLS_CRL_FILE,
    TLS_KEY_FILE_PASS,
    TLS_CLIENT_KEY_FILE_PASS,
    TLS_PEER_KEY_FILE_PASS,
    TLS_PROTOCOLS,
    TLS_CIPHERS,
    TLS_CIPHERSUITES,
    TLS_AUTH_CLIENTS,
    TLS_AUTH_CLIENTS_USER,
    TLS_CLUSTER,
    TLS_SETTING_COUNT,
};

/* So many of the first settings are paths. */
#define TLS_PATH_COUNT (TLS_CRL_FILE + 1)

/* These are the values of tls-auth-clients and tls-cluster, from the weakest to the strictest. */
enum tls_demand {
    TLS_NO,
    TLS_OPTIONAL,
    TLS_YES,
};

/* This is the part of a client's certificate that names its user (tls-auth-clients-user). */
enum tls_user_field {
    TLS_USER_OFF,
    TLS_USER_CN,
    TLS_USER_URI,
};

enum tls_version {
    TLS_VERSION_1_2 = 1,
    TLS_VERSION_1_3 = 2,
};

/* An empty text stands for the default. */
struct tls_settings {
    char text[TLS_SETTING_COUNT][TLS_SETTING_BYTES];
};

static inline bool tls_settings_have(const struct tls_settings *s, enum tls_setting which)
{
    return s->text[which][0] != '\0';
}

static inline bool tls_setting_is_secret(enum tls_setting which)
{
    return which == TLS_KEY_FILE_PASS || which == TLS_CLIENT_KEY_FILE_PASS ||
           which == TLS_PEER_KEY_FILE_PASS;
}

/* Returns a name such as "tls-cert-file". */
const char *tls_setting_name(enum tls_setting which);
/* Returns the text that CONFIG GET shows, which is empty for passwords. `s` may be NULL. */
const char *tls_settings_show(const struct tls_settings *s, enum tls_setting which);
/* Stores one value and returns NULL, or returns what is wrong with it, without quoting it. */
const char *tls_settings_set(struct tls_settings *s, enum tls_setting which, struct bytes value);

enum tls_demand tls_settings_auth_clients(const struct tls_settings *s);
enum tls_demand tls_settings_cluster(const struct tls_settings *s);
enum tls_user_field tls_settings_user_field(const struct tls_settings *s);
/* Returns a mask of enum tls_version. */
unsigned tls_settings_versions(const struct tls_settings *s);

/* Returns whether a node needs the files. has_port says whether it has a TLS port for clients. */
bool tls_settings_are_used(const struct tls_settings *s, bool has_port);
/* Returns INVALID if a needed file is not named. The error puts `dashes` before each name. */
MUST_CHECK enum status tls_settings_check(const struct tls_settings *s,
                                          bool has_port,
                                          const char *dashes,
                                          struct error *error);

#endif
