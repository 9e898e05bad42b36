#include "security/tls/issue.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "security/tls/context.h"
#include "security/tls/pem.h"

#define HOST_BYTES_MAX 253u
#define SUBJECT_BYTES_MAX 64u
#define WORD_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

struct issuing {
    const struct tls_order *order;
    X509 *certificate;
    EVP_PKEY *key;
    X509 *signer;
    EVP_PKEY *signer_key;
    uint64_t signer_end_ms;
    struct buf hosts; /* in the syntax of OpenSSL's configuration */
};

void tls_pair_init(struct tls_pair *pair)
{
    buf_init(&pair->certificate, LIMIT_TLS_FILE_BYTES);
    buf_init(&pair->key, LIMIT_TLS_FILE_BYTES);
}

void tls_pair_deinit(struct tls_pair *pair)
{
    buf_deinit(&pair->certificate);
    pem_wipe(&pair->key);
}

static bool is_word(const char *text)
{
    return text[0] != '\0' && text[0] != '.' && text[0] != '-' &&
           text[strspn(text, WORD_CHARACTERS)] == '\0';
}

static bool add_host(struct issuing *i, const char *host)
{
    ASN1_OCTET_STRING *numeric = a2i_IPADDRESS(host);
    bool is_numeric = numeric != NULL;
    ASN1_OCTET_STRING_free(numeric);
    /* The first host also names the files, so it cannot be a wildcard. */
    const char *domain = i->hosts.size > 0 && strncmp(host, "*.", 2) == 0 ? host + 2 : host;
    buf_printf(&i->hosts, "%s%s:%s", i->hosts.size > 0 ? "," : "", is_numeric ? "IP" : "DNS", host);
    return is_numeric ? host[strspn(host, "0123456789abcdefABCDEF.:")] == '\0' : is_word(domain);
}

static enum status check_names(struct issuing *i, struct error *error)
{
    const char *names = i->order->names;
    if (i->order->holder != TLS_HOLDER_NODE) {
        return is_word(names) ? STATUS_OK
                              : error_set(error,
                                          STATUS_INVALID,
                                          "'%s': a name has only letters, digits, dots, - and _",
                                          names);
    }
    for (const char *at = names;; at++) {
        char host[HOST_BYTES_MAX + 1] = "";
        size_t size = strcspn(at, ",");
        (void)bytes_copy(host, bytes_of(at, size <= HOST_BYTES_MAX ? size : 0));
        if (!add_host(i, host)) {
            return error_set(
                error,
                STATUS_INVALID,
                "'%.*s' is no host; give a name or an IP address, without a port or brackets",
                (int)size,
                at);
        }
        at += size;
        if (*at == '\0') {
            buf_append(&i->hosts, "", 1);
            return STATUS_OK;
        }
    }
}

/* The file may also have authorities that have nothing to do with the first. */
static uint64_t end_of_chain(STACK_OF(X509) * all)
{
    X509 *link = sk_X509_value(all, 0);
    uint64_t end_ms = tls_time_ms(X509_get0_notAfter(link));
    for (int steps = sk_X509_num(all); steps > 1 && X509_self_signed(link, 0) != 1; steps--) {
        for (int i = 1; i < sk_X509_num(all); i++) {
            if (X509_check_issued(sk_X509_value(all, i), link) == X509_V_OK) {
                link = sk_X509_value(all, i);
                break;
            }
        }
        uint64_t link_ms = tls_time_ms(X509_get0_notAfter(link));
        end_ms = MIN(end_ms, link_ms);
    }
    return end_ms;
}

static enum status open_authority(struct issuing *i, struct error *error)
{
    const struct tls_pair *authority = i->order->authority;
    STACK_OF(X509) *all = pem_certificates(buf_bytes(&authority->certificate), error);
    if (all == NULL) {
        return error_wrap(error, STATUS_INVALID, "the authority's certificate");
    }
    i->signer_end_ms = end_of_chain(all);
    i->signer = sk_X509_shift(all);
    sk_X509_pop_free(all, X509_free);
    i->signer_key = pem_key(buf_bytes(&authority->key), "", error);
    if (i->signer_key == NULL) {
        return error_wrap(error, STATUS_INVALID, "the authority's key");
    }
    if (X509_check_private_key(i->signer, i->signer_key) != 1 || X509_check_ca(i->signer) == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "the certificate and the key are not those of one authority");
    }
    return STATUS_OK;
}

static bool extend(struct issuing *i, int what, const char *value)
{
    X509V3_CTX ctx = {0};
    X509V3_set_ctx(&ctx,
                   i->signer != NULL ? i->signer : i->certificate,
                   i->certificate,
                   NULL,
                   NULL,
                   0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &ctx, what, value);
    bool is_added = extension != NULL && X509_add_ext(i->certificate, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return is_added;
}

static bool add_extensions(struct issuing *i)
{
    if (!extend(i, NID_subject_key_identifier, "hash")) {
        return false;
    }
    if (i->order->holder == TLS_HOLDER_AUTHORITY) {
        return extend(i, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               extend(i, NID_key_usage, "critical,keyCertSign,cRLSign");
    }
    bool is_node = i->order->holder == TLS_HOLDER_NODE;
    return extend(i, NID_authority_key_identifier, "keyid,issuer") &&
           extend(i, NID_basic_constraints, "critical,CA:FALSE") &&
           extend(i, NID_key_usage, "critical,digitalSignature") &&
           extend(i, NID_ext_key_usage, is_node ? "serverAuth,clientAuth" : "clientAuth") &&
           (!is_node || extend(i, NID_subject_alt_name, (const char *)i->hosts.data));
}

/* An authority's subject has its serial number, so that two of them are never confused. */
static bool set_names(struct issuing *i, uint64_t serial)
{
    const char *names = i->order->names;
    char subject[SUBJECT_BYTES_MAX + 1];
    if (i->signer == NULL) {
        (void)snprintf(subject, sizeof subject, "%.40s %016" PRIx64, names, serial);
    } else {
        (void)snprintf(subject, sizeof subject, "%.*s", (int)strcspn(names, ","), names);
    }
    X509_NAME *name = X509_get_subject_name(i->certificate);
    const unsigned char *text = (const unsigned char *)subject;
    return X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, text, -1, -1, 0) == 1 &&
           X509_set_issuer_name(i->certificate,
                                i->signer != NULL ? X509_get_subject_name(i->signer) : name) == 1;
}

static bool set_serial_and_dates(struct issuing *i, uint64_t *out_serial)
{
    X509 *x = i->certificate;
    uint64_t until_ms = i->order->until_ms;
    if (i->signer != NULL && i->signer_end_ms < until_ms) {
        until_ms = i->signer_end_ms;
    }
    bool is_drawn = RAND_bytes((unsigned char *)out_serial, sizeof *out_serial) == 1;
    *out_serial |= 1u;
    return is_drawn && ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), *out_serial) == 1 &&
           ASN1_TIME_set(X509_getm_notBefore(x), (time_t)(i->order->from_ms / 1000u)) != NULL &&
           ASN1_TIME_set(X509_getm_notAfter(x), (time_t)(until_ms / 1000u)) != NULL;
}

static bool sign(struct issuing *i)
{
    uint64_t serial = 0;
    X509 *x = i->certificate = X509_new();
    i->key = EVP_EC_gen("P-256");
    return x != NULL && i->key != NULL && X509_set_version(x, X509_VERSION_3) == 1 &&
           set_serial_and_dates(i, &serial) && X509_set_pubkey(x, i->key) == 1 &&
           set_names(i, serial) && add_extensions(i) &&
           X509_sign(x, i->signer != NULL ? i->signer_key : i->key, EVP_sha256()) > 0;
}

static void take_text(BIO *bio, struct buf *out)
{
    char *text = NULL;
    long size = BIO_get_mem_data(bio, &text);
    buf_append(out, text, (size_t)size);
    (void)BIO_reset(bio);
}

static void print(const struct issuing *i, struct tls_pair *out_pair)
{
    BIO *bio = BIO_new(BIO_s_secmem());
    bool is_written = bio != NULL && PEM_write_bio_X509(bio, i->certificate) == 1;
    ensure(is_written);
    take_text(bio, &out_pair->certificate);
    is_written = PEM_write_bio_PrivateKey(bio, i->key, NULL, NULL, 0, NULL, NULL) == 1;
    ensure(is_written);
    take_text(bio, &out_pair->key);
    BIO_free(bio);
}

static void release(struct issuing *i)
{
    ERR_clear_error();
    X509_free(i->certificate);
    X509_free(i->signer);
    EVP_PKEY_free(i->key);
    EVP_PKEY_free(i->signer_key);
    buf_deinit(&i->hosts);
}

enum status tls_issue(const struct tls_order *order, struct tls_pair *out_pair, struct error *error)
{
    ensure((order->authority == NULL) == (order->holder == TLS_HOLDER_AUTHORITY));
    struct issuing i = {.order = order};
    buf_init(&i.hosts, LIMIT_TLS_FILE_BYTES);
    enum status s = check_names(&i, error);
    s = s == STATUS_OK && order->authority != NULL ? open_authority(&i, error) : s;
    if (s == STATUS_OK && !sign(&i)) {
        s = error_set(error, STATUS_INVALID, "OpenSSL: %s", pem_take_reason());
    }
    if (s == STATUS_OK) {
        print(&i, out_pair);
    }
    release(&i);
    return s;
}

enum status tls_authority_end(const struct tls_pair *authority,
                              uint64_t *out_ms,
                              struct error *error)
{
    struct issuing i = {.order = &(struct tls_order){.authority = authority}};
    enum status s = open_authority(&i, error);
    if (s == STATUS_OK) {
        *out_ms = i.signer_end_ms;
    }
    release(&i);
    return s;
}

/* ---- renewing -------------------------------------------------------------------------------- */

static enum status check_issued(const struct issuing *i, X509 *x, struct error *error)
{
    if (X509_check_ca(x) != 0 || X509_verify(x, X509_get0_pubkey(i->signer)) != 1) {
        return error_set(error, STATUS_NOT_FOUND, "this authority has not issued it");
    }
    return STATUS_OK;
}

static enum status check_renewable(const struct issuing *i, struct error *error)
{
    X509 *x = i->certificate;
    if (check_issued(i, x, error) != STATUS_OK) {
        return STATUS_NOT_FOUND;
    }
    const char *at = i->order->holder == TLS_HOLDER_NODE ? i->order->names : NULL;
    while (at != NULL) {
        char host[HOST_BYTES_MAX + 1] = "";
        size_t size = strcspn(at, ",");
        (void)bytes_copy(host, bytes_of(at, size <= HOST_BYTES_MAX ? size : 0));
        if (X509_check_ip_asc(x, host, 0) != 1 &&
            X509_check_host(x, host, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) != 1) {
            return error_set(error,
                             STATUS_INVALID,
                             "it is not for '%s'; move it and its key away to make a new one",
                             host);
        }
        at = at[size] == ',' ? at + size + 1 : NULL;
    }
    return STATUS_OK;
}

/* The certificates behind the first lead to the authority, and stay as they are. */
static void print_chain(STACK_OF(X509) * chain, struct buf *out)
{
    BIO *bio = BIO_new(BIO_s_mem());
    for (int i = 0; i < sk_X509_num(chain); i++) {
        bool is_written = bio != NULL && PEM_write_bio_X509(bio, sk_X509_value(chain, i)) == 1;
        ensure(is_written);
        take_text(bio, out);
    }
    BIO_free(bio);
}

enum status tls_renew(const struct tls_order *order,
                      struct bytes certificate,
                      struct buf *out_certificate,
                      struct error *error)
{
    STACK_OF(X509) *chain = pem_certificates(certificate, error);
    if (chain == NULL) {
        return STATUS_INVALID;
    }
    uint64_t serial = 0;
    struct issuing i = {.order = order, .certificate = sk_X509_value(chain, 0)};
    enum status s = open_authority(&i, error);
    s = s == STATUS_OK ? check_renewable(&i, error) : s;
    if (s == STATUS_OK && pem_has_key(certificate)) {
        s = error_set(error, STATUS_INVALID, "it also has a key; give that a file of its own");
    }
    if (s == STATUS_OK && (!set_serial_and_dates(&i, &serial) ||
                           X509_sign(i.certificate, i.signer_key, EVP_sha256()) <= 0)) {
        s = error_set(error, STATUS_INVALID, "OpenSSL: %s", pem_take_reason());
    }
    if (s == STATUS_OK) {
        print_chain(chain, out_certificate);
    }
    i.certificate = NULL; /* The chain owns it. */
    sk_X509_pop_free(chain, X509_free);
    release(&i);
    return s;
}

enum status tls_keep_unexpired(struct bytes certificates,
                               uint64_t wall_ms,
                               struct buf *out,
                               struct error *error)
{
    STACK_OF(X509) *all = pem_certificates(certificates, error);
    if (all == NULL) {
        return STATUS_INVALID;
    }
    for (int i = sk_X509_num(all) - 1; i >= 0; i--) {
        X509 *each = sk_X509_value(all, i);
        if (tls_time_ms(X509_get0_notAfter(each)) < wall_ms || X509_check_ca(each) != 0) {
            X509_free(sk_X509_delete(all, i));
        }
    }
    print_chain(all, out);
    sk_X509_pop_free(all, X509_free);
    return STATUS_OK;
}

/* ---- revoking -------------------------------------------------------------------------------- */

static X509_CRL *open_crl(const struct issuing *i, struct bytes text, struct error *error)
{
    if (text.size == 0) {
        X509V3_CTX ctx = {0};
        X509_CRL *list = X509_CRL_new();
        X509V3_set_ctx(&ctx, i->signer, NULL, NULL, list, 0);
        X509_EXTENSION *key =
            X509V3_EXT_conf_nid(NULL, &ctx, NID_authority_key_identifier, "keyid,issuer");
        bool is_made = list != NULL &&
                       X509_CRL_set_issuer_name(list, X509_get_subject_name(i->signer)) == 1 &&
                       (key == NULL || X509_CRL_add_ext(list, key, -1) == 1);
        ensure(is_made);
        X509_EXTENSION_free(key);
        return list;
    }
    STACK_OF(X509_CRL) *all = pem_crls(text, error);
    X509_CRL *list = NULL;
    if (sk_X509_CRL_num(all) == 1 &&
        X509_CRL_verify(sk_X509_CRL_value(all, 0), i->signer_key) == 1) {
        list = sk_X509_CRL_shift(all);
    } else if (all != NULL) {
        (void)error_set(error, STATUS_INVALID, "it must have one CRL, and that of this authority");
    }
    sk_X509_CRL_pop_free(all, X509_CRL_free);
    return list;
}

static void add_entry(X509_CRL *list, X509 *certificate, ASN1_TIME *date)
{
    if (X509_CRL_get0_by_cert(list, NULL, certificate) != 1) {
        X509_REVOKED *entry = X509_REVOKED_new();
        bool is_added =
            entry != NULL &&
            X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate)) == 1 &&
            X509_REVOKED_set_revocationDate(entry, date) == 1 &&
            X509_CRL_add0_revoked(list, entry) == 1;
        ensure(is_added);
    }
}

static enum status add_entries(const struct issuing *i,
                               const struct tls_revocation *what,
                               X509_CRL *list,
                               ASN1_TIME *date,
                               struct error *error)
{
    STACK_OF(X509) *chain = pem_certificates(what->certificate, error);
    if (chain == NULL) {
        return STATUS_INVALID;
    }
    X509 *own = sk_X509_value(chain, 0);
    STACK_OF(X509) *former =
        what->superseded.size > 0 ? pem_certificates(what->superseded, error) : sk_X509_new_null();
    enum status s = former != NULL ? check_issued(i, own, error) : STATUS_INVALID;
    if (s == STATUS_OK) {
        add_entry(list, own, date);
    }
    for (int j = 0; s == STATUS_OK && j < sk_X509_num(former); j++) {
        X509 *each = sk_X509_value(former, j);
        if (X509_PUBKEY_eq(X509_get_X509_PUBKEY(each), X509_get_X509_PUBKEY(own)) == 1) {
            add_entry(list, each, date);
        }
    }
    sk_X509_pop_free(former, X509_free);
    sk_X509_pop_free(chain, X509_free);
    return s;
}

static bool sign_crl(const struct issuing *i,
                     X509_CRL *list,
                     const ASN1_TIME *date,
                     struct buf *out)
{
    uint64_t last = 0;
    ASN1_INTEGER *number = X509_CRL_get_ext_d2i(list, NID_crl_number, NULL, NULL);
    number = number != NULL ? number : s2i_ASN1_INTEGER(NULL, "0");
    ASN1_TIME *end = ASN1_TIME_set(NULL, (time_t)(i->signer_end_ms / 1000u));
    BIO *bio = BIO_new(BIO_s_mem());
    ensure(number != NULL && end != NULL && bio != NULL);
    bool is_signed =
        ASN1_INTEGER_get_uint64(&last, number) == 1 &&
        ASN1_INTEGER_set_uint64(number, last + 1) == 1 &&
        X509_CRL_add1_ext_i2d(list, NID_crl_number, number, 0, X509V3_ADD_REPLACE) == 1 &&
        X509_CRL_set_version(list, X509_CRL_VERSION_2) == 1 &&
        X509_CRL_set1_lastUpdate(list, date) == 1 && X509_CRL_set1_nextUpdate(list, end) == 1 &&
        X509_CRL_sort(list) == 1 && X509_CRL_sign(list, i->signer_key, EVP_sha256()) > 0 &&
        PEM_write_bio_X509_CRL(bio, list) == 1;
    if (is_signed) {
        take_text(bio, out);
    }
    BIO_free(bio);
    ASN1_TIME_free(end);
    ASN1_INTEGER_free(number);
    return is_signed;
}

enum status tls_revoke(const struct tls_order *order,
                       const struct tls_revocation *what,
                       struct buf *out_crl,
                       struct error *error)
{
    struct issuing i = {.order = order};
    ASN1_TIME *date = ASN1_TIME_set(NULL, (time_t)(order->from_ms / 1000u));
    ensure(date != NULL);
    X509_CRL *list = open_authority(&i, error) == STATUS_OK ? open_crl(&i, what->crl, error) : NULL;
    enum status s = list != NULL ? STATUS_OK : STATUS_INVALID;
    if (s == STATUS_OK && what->certificate.size > 0) {
        s = add_entries(&i, what, list, date, error);
    }
    if (s == STATUS_OK && !sign_crl(&i, list, date, out_crl)) {
        s = error_set(error, STATUS_INVALID, "OpenSSL: %s", pem_take_reason());
    }
    X509_CRL_free(list);
    ASN1_TIME_free(date);
    release(&i);
    return s;
}

bool tls_is_revoked(const struct tls_revocation *what)
{
    struct error unused;
    STACK_OF(X509_CRL) *lists = pem_crls(what->crl, &unused);
    STACK_OF(X509) *chain = pem_certificates(what->certificate, &unused);
    bool is_revoked =
        lists != NULL && chain != NULL &&
        X509_CRL_get0_by_cert(sk_X509_CRL_value(lists, 0), NULL, sk_X509_value(chain, 0)) == 1;
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    sk_X509_pop_free(chain, X509_free);
    return is_revoked;
}
