#include "security/tls/crl.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/mem.h"
#include "security/tls/context.h"
#include "security/tls/pem.h"

static X509 *find_signer(X509_CRL *list, STACK_OF(X509) * authorities, bool *out_is_named)
{
    *out_is_named = false;
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        X509 *each = sk_X509_value(authorities, i);
        bool is_named = X509_NAME_cmp(X509_get_subject_name(each), X509_CRL_get_issuer(list)) == 0;
        *out_is_named = *out_is_named || is_named;
        if (is_named && X509_CRL_verify(list, X509_get0_pubkey(each)) == 1) {
            return each;
        }
    }
    return NULL;
}

static bool is_indirect(const X509_CRL *list)
{
    ISSUING_DIST_POINT *scope =
        X509_CRL_get_ext_d2i(list, NID_issuing_distribution_point, NULL, NULL);
    bool is_for_others = scope != NULL && scope->indirectCRL > 0;
    ISSUING_DIST_POINT_free(scope);
    return is_for_others;
}

static void add_figures(struct crls *c, X509_CRL *list)
{
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(list);
    /* OpenSSL would sort them at the first look-up, while other threads search. */
    sk_X509_REVOKED_sort(entries);
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        const ASN1_INTEGER *serial =
            X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, i));
        c->mark += crc32c(0, ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial));
    }
    const ASN1_TIME *due = X509_CRL_get0_nextUpdate(list);
    if (due != NULL && (c->due_ms == 0 || tls_time_ms(due) < c->due_ms)) {
        c->due_ms = tls_time_ms(due);
    }
}

static bool take_list(struct crls *c,
                      X509_CRL *list,
                      STACK_OF(X509) * authorities,
                      struct error *error)
{
    bool is_named = false;
    X509 *signer = find_signer(list, authorities, &is_named);
    bool is_forged = is_named && signer == NULL;
    if (is_forged || is_indirect(list)) {
        char issuer[TLS_SUBJECT_BYTES] = "";
        (void)X509_NAME_oneline(X509_CRL_get_issuer(list), issuer, sizeof issuer);
        (void)error_set(error,
                        STATUS_INVALID,
                        is_forged ? "none of the given authorities has signed the CRL of %s"
                                  : "the CRL of %s is indirect; give each authority's own",
                        issuer);
        return false;
    }
    bool is_added =
        (signer == NULL || X509_up_ref(signer) == 1) && sk_X509_push(c->signers, signer) > 0;
    ensure(is_added);
    c->verified += signer != NULL ? 1 : 0;
    c->unverified += signer == NULL ? 1 : 0;
    add_figures(c, list);
    return true;
}

struct crls *crls_create(struct bytes text, STACK_OF(X509) * authorities, struct error *error)
{
    struct crls *c = mem_alloc(sizeof *c);
    *c = (struct crls){
        .mark = 1,
        .lists = pem_crls(text, error),
        .signers = sk_X509_new_null(),
        .references = 1,
    };
    bool is_good = c->lists != NULL;
    for (int i = 0; is_good && i < sk_X509_CRL_num(c->lists); i++) {
        is_good = take_list(c, sk_X509_CRL_value(c->lists, i), authorities, error);
    }
    ERR_clear_error();
    if (!is_good) {
        crls_unref(c);
        return NULL;
    }
    return c;
}

struct crls *crls_ref(struct crls *c)
{
    if (c != NULL) {
        c->references++;
    }
    return c;
}

void crls_unref(struct crls *c)
{
    if (c != NULL && --c->references == 0) {
        sk_X509_CRL_pop_free(c->lists, X509_CRL_free);
        sk_X509_pop_free(c->signers, X509_free);
        mem_free(c);
    }
}

/* Two authorities may have the same name and serial numbers, so only their keys tell them apart. */
bool crls_revoke(const struct crls *c, STACK_OF(X509) * path)
{
    int count = c != NULL ? sk_X509_num(path) : 0;
    for (int i = 0; i < count; i++) {
        const EVP_PKEY *issuer = X509_get0_pubkey(sk_X509_value(path, i + 1 < count ? i + 1 : i));
        for (int j = 0; issuer != NULL && j < sk_X509_CRL_num(c->lists); j++) {
            X509_CRL *list = sk_X509_CRL_value(c->lists, j);
            const X509 *signer = sk_X509_value(c->signers, j);
            if (X509_CRL_get0_by_cert(list, NULL, sk_X509_value(path, i)) == 1 &&
                (signer == NULL || EVP_PKEY_eq(issuer, X509_get0_pubkey(signer)) == 1)) {
                return true;
            }
        }
    }
    return false;
}
