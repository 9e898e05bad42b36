#include "security/tls/pem.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include "base/assert.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define MARK_BYTES (sizeof BYTE_ORDER_MARK - 1)

const char *pem_take_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason != NULL ? reason : "unknown error";
}

void pem_wipe(struct buf *text)
{
    if (text->data != NULL) {
        OPENSSL_cleanse(text->data, text->capacity);
    }
    buf_deinit(text);
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t';
}

/* Takes the next line without its end, a byte order mark and surrounding blanks. */
static struct bytes take_line(struct bytes *text)
{
    const uint8_t *at = text->data;
    size_t size = 0;
    while (size < text->size && at[size] != '\n' && at[size] != '\r') {
        size++;
    }
    size_t taken = size < text->size ? size + 1 : size;
    *text = bytes_of(at + taken, text->size - taken);
    size_t start =
        size >= MARK_BYTES && memcmp(at, BYTE_ORDER_MARK, MARK_BYTES) == 0 ? MARK_BYTES : 0;
    while (start < size && is_blank(at[start])) {
        start++;
    }
    while (size > start && is_blank(at[size - 1])) {
        size--;
    }
    return bytes_of(at + start, size - start);
}

/* OpenSSL would silently skip a block that is indented or follows a byte order mark. */
static BIO *open_tidied(struct bytes text)
{
    static const char last_header[] = "DEK-Info:";
    BIO *bio = BIO_new(BIO_s_secmem());
    ensure(bio != NULL);
    (void)BIO_set_mem_eof_return(bio, 0);
    while (text.size > 0) {
        struct bytes line = take_line(&text);
        bool ends_headers = line.size >= sizeof last_header &&
                            memcmp(line.data, last_header, sizeof last_header - 1) == 0;
        if (line.size > 0) {
            bool is_written = BIO_write(bio, line.data, (int)line.size) > 0 &&
                              BIO_puts(bio, ends_headers ? "\n\n" : "\n") > 0;
            ensure(is_written);
        }
    }
    return bio;
}

static size_t count_of(struct bytes text, const char *part)
{
    size_t count = 0;
    size_t size = strlen(part);
    for (size_t at = 0; at + size <= text.size; at++) {
        count += memcmp(text.data + at, part, size) == 0 ? 1 : 0;
    }
    return count;
}

bool pem_has_key(struct bytes text)
{
    return count_of(text, "PRIVATE KEY-----") > 0;
}

static void say_missing(struct bytes text, const char *what, struct error *error)
{
    bool is_binary = text.size > 0 && memchr(text.data, '\0', text.size) != NULL;
    (void)error_set(error,
                    STATUS_INVALID,
                    "it has no %s in PEM format%s",
                    what,
                    is_binary ? "; convert it if it is DER, PKCS#12 or UTF-16" : "");
}

/* Without this callback OpenSSL would ask at the terminal. */
static int give_password(char *out, int room, int is_writing, void *password)
{
    (void)is_writing;
    size_t size = password != NULL ? strlen(password) : 0;
    if (size == 0 || size > (size_t)room) {
        return -1;
    }
    (void)bytes_copy(out, bytes_of(password, size));
    return (int)size;
}

STACK_OF(X509) * pem_certificates(struct bytes text, struct error *error)
{
    BIO *bio = open_tidied(text);
    STACK_OF(X509) *all = sk_X509_new_null();
    ensure(all != NULL);
    X509 *next = NULL;
    while ((next = PEM_read_bio_X509_AUX(bio, NULL, give_password, NULL)) != NULL) {
        int pushed = sk_X509_push(all, next);
        ensure(pushed > 0);
    }
    BIO_free(bio);
    ERR_clear_error();
    /* Each has two such marks. One that is damaged or cut off must not go unnoticed. */
    size_t marks = count_of(text, " CERTIFICATE-----");
    int count = sk_X509_num(all);
    if (count > 0 && marks <= 2 * (size_t)count) {
        return all;
    }
    if (marks == 0) {
        say_missing(text, "certificate", error);
    } else {
        (void)error_set(error, STATUS_INVALID, "a certificate in it is damaged or cut off");
    }
    sk_X509_pop_free(all, X509_free);
    return NULL;
}

static bool push_crl(STACK_OF(X509_CRL) * all, X509_CRL *next)
{
    bool is_pushed = next != NULL && sk_X509_CRL_push(all, next) > 0;
    ensure(is_pushed || next == NULL);
    return is_pushed;
}

STACK_OF(X509_CRL) * pem_crls(struct bytes text, struct error *error)
{
    STACK_OF(X509_CRL) *all = sk_X509_CRL_new_null();
    ensure(all != NULL);
    struct bytes rest = text;
    const uint8_t *at = text.data;
    while (rest.size > 0 && push_crl(all, d2i_X509_CRL(NULL, &at, (long)rest.size))) {
        rest = bytes_from(text, (size_t)(at - text.data));
    }
    bool is_whole = rest.size == count_of(rest, "\n"); /* The reader ends each file with one. */
    size_t marks = count_of(text, " CRL-----");
    if (sk_X509_CRL_num(all) == 0) {
        BIO *bio = open_tidied(text);
        while (push_crl(all, PEM_read_bio_X509_CRL(bio, NULL, give_password, NULL))) {
        }
        BIO_free(bio);
        /* A list that went unnoticed would let its certificates in again. */
        is_whole = marks <= 2 * (size_t)sk_X509_CRL_num(all) &&
                   count_of(text, "-----BEGIN") == count_of(text, "-----END");
    }
    ERR_clear_error();
    if (sk_X509_CRL_num(all) > 0 && is_whole) {
        return all;
    }
    if (sk_X509_CRL_num(all) > 0 || marks > 0) {
        (void)error_set(error, STATUS_INVALID, "a CRL in it is damaged or cut off");
    } else {
        bool is_binary = text.size > 0 && memchr(text.data, '\0', text.size) != NULL;
        (void)error_set(error,
                        STATUS_INVALID,
                        "it has no whole CRL in PEM or DER format%s",
                        is_binary ? "; convert it if it is UTF-16" : "");
    }
    sk_X509_CRL_pop_free(all, X509_CRL_free);
    return NULL;
}

EVP_PKEY *pem_key(struct bytes text, const char *password, struct error *error)
{
    BIO *bio = open_tidied(text);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, give_password, (void *)(uintptr_t)password);
    BIO_free(bio);
    ERR_clear_error();
    if (key != NULL) {
        return key;
    }
    if (!pem_has_key(text)) {
        say_missing(text, "private key", error);
    } else if (count_of(text, "ENCRYPTED") > 0) {
        (void)error_set(error,
                        STATUS_INVALID,
                        "the key is encrypted, and %s",
                        password[0] != '\0' ? "the password is wrong" : "no password is given");
    } else {
        (void)error_set(error, STATUS_INVALID, "the key is damaged, or of an unknown kind");
    }
    return NULL;
}
