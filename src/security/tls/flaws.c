#include "security/tls/flaws.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "base/assert.h"
#include "security/tls/crl.h"
#include "security/tls/pem.h"
#include "security/tls/system.h"

/* A handshake takes two round trips, and more only if a long chain fills the pipe between. */
#define TRIAL_ROUNDS_MAX 64u

struct search {
    struct tls_context *context;
    const struct tls_recipe *recipe;
    enum tls_setting which;
    SSL_CTX *side;
    bool is_dialling;
    bool is_for_peers;
    const char *why_untrusted; /* NULL if the last verification has reached an authority */
};

static bool is_for_peers(const struct tls_context *context,
                         const struct tls_recipe *recipe,
                         enum tls_side side)
{
    bool meets_peers =
        side == TLS_SIDE_DIALLING || context->sides[side] == context->sides[TLS_SIDE_PEERS];
    return meets_peers && recipe->peer_address != NULL &&
           tls_settings_cluster(recipe->settings) != TLS_NO;
}

/* The first reason of each kind stays. */
static void note(const struct search *s, enum tls_flaw kind, const char *what, const char *detail)
{
    struct error *flaw = &s->context->flaws[kind];
    if (flaw->code == STATUS_OK) {
        (void)error_set(flaw,
                        STATUS_INVALID,
                        "%s %s: %s%s",
                        tls_setting_name(s->which),
                        s->recipe->settings->text[s->which],
                        what,
                        detail);
    }
}

/* ---- the chain ------------------------------------------------------------------------------- */

static bool is_weakness(int code)
{
    return code == X509_V_ERR_EE_KEY_TOO_SMALL || code == X509_V_ERR_CA_KEY_TOO_SMALL ||
           code == X509_V_ERR_CA_MD_TOO_WEAK;
}

static bool is_lack_of_trust(int code)
{
    return code == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT ||
           code == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
           code == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE ||
           code == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT ||
           code == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN;
}

/* The verification goes on after each objection, so that one flaw hides no other. */
static int on_verified(int is_good, X509_STORE_CTX *check)
{
    struct search *s = X509_STORE_CTX_get_app_data(check);
    int code = X509_STORE_CTX_get_error(check);
    const char *why = X509_verify_cert_error_string(code);
    bool is_shown = !s->is_dialling || s->is_for_peers;
    if (is_good == 1 || !is_shown || code == X509_V_ERR_CERT_HAS_EXPIRED ||
        code == X509_V_ERR_CERT_NOT_YET_VALID) {
        return 1; /* check_dates has better words for the last two. */
    }
    if (is_lack_of_trust(code)) {
        s->why_untrusted = s->why_untrusted != NULL ? s->why_untrusted : why;
    } else if (code == X509_V_ERR_INVALID_PURPOSE) {
        const char *use = s->is_dialling ? "clients, as which a node calls others" : "servers";
        note(s, TLS_FLAW_PURPOSE, "its purpose does not include ", use);
    } else if (is_weakness(code)) {
        note(s, TLS_FLAW_WEAK, "its chain is below the security level: ", why);
    } else {
        note(s, TLS_FLAW_BROKEN, "its chain is invalid: ", why);
    }
    return 1;
}

static void check_dates(const struct search *s, STACK_OF(X509) * path)
{
    struct tls_context *context = s->context;
    for (int i = 0; i < sk_X509_num(path); i++) {
        X509 *each = sk_X509_value(path, i);
        uint64_t expires_ms = tls_time_ms(X509_get0_notAfter(each));
        char subject[TLS_SUBJECT_BYTES] = "";
        (void)X509_NAME_oneline(X509_get_subject_name(each), subject, sizeof subject);
        if (expires_ms < context->expires_ms) {
            context->expires_ms = expires_ms;
            context->expiring_file = s->which;
            memcpy(context->expiring_subject, subject, sizeof subject);
        }
        const char *whose = i == 0 ? "" : subject;
        if (expires_ms <= s->recipe->wall_ms) {
            const char *what = i == 0 ? "it has expired" : "its authority has expired: ";
            note(s, TLS_FLAW_EXPIRED, what, whose);
        } else if (tls_time_ms(X509_get0_notBefore(each)) > s->recipe->wall_ms) {
            const char *what = i == 0 ? "it is not valid yet" : "its authority is not valid yet: ";
            note(s, TLS_FLAW_EARLY, what, whose);
        }
    }
}

/* Returns the path that others would build, as far as it gets. The caller frees it. */
static STACK_OF(X509) * verify(struct search *s, X509_STORE *authorities, STACK_OF(X509) * chain)
{
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool is_ready = check != NULL &&
                    X509_STORE_CTX_init(check, authorities, sk_X509_value(chain, 0), chain) == 1 &&
                    X509_STORE_CTX_set_app_data(check, s) == 1;
    ensure(is_ready);
    (void)X509_STORE_CTX_set_purpose(check,
                                     s->is_dialling ? X509_PURPOSE_SSL_CLIENT
                                                    : X509_PURPOSE_SSL_SERVER);
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check),
                                     SSL_CTX_get_security_level(s->side));
    X509_STORE_CTX_set_time(check, 0, (time_t)(s->recipe->wall_ms / 1000u));
    X509_STORE_CTX_set_verify_cb(check, on_verified);
    s->why_untrusted = NULL;
    if (X509_verify_cert(check) != 1 && s->why_untrusted == NULL) {
        s->why_untrusted = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
    }
    STACK_OF(X509) *path = X509_STORE_CTX_get1_chain(check);
    X509_STORE_CTX_free(check);
    return path;
}

/* Clients may trust a public authority that this node, for good reasons, does not. */
static STACK_OF(X509) * verify_publicly(struct search *s, STACK_OF(X509) * chain)
{
    X509_STORE *authorities = X509_STORE_new();
    ensure(authorities != NULL);
    tls_system_add_authorities(authorities);
    STACK_OF(X509) *path = verify(s, authorities, chain);
    X509_STORE_free(authorities);
    return path;
}

void flaws_find_in_chain(struct tls_context *context,
                         const struct tls_recipe *recipe,
                         enum tls_side side,
                         enum tls_setting which,
                         STACK_OF(X509) * chain)
{
    struct search s = {
        .context = context,
        .recipe = recipe,
        .which = which,
        .side = context->sides[side],
        .is_dialling = side == TLS_SIDE_DIALLING,
        .is_for_peers = is_for_peers(context, recipe, side),
    };
    X509 *own = sk_X509_value(chain, 0);
    STACK_OF(X509) *path = verify(&s, SSL_CTX_get_cert_store(s.side), chain);
    if (crls_revoke(context->crls, path)) {
        note(&s, TLS_FLAW_REVOKED, "it is revoked", "");
    }
    if (s.is_for_peers && !tls_certificate_fits(own, recipe->peer_address)) {
        note(&s, TLS_FLAW_PEER_HOST, "it is not for the host of ", recipe->peer_address);
    }
    if (s.is_for_peers && s.why_untrusted != NULL) {
        note(&s, TLS_FLAW_UNTRUSTED, "this node's own authorities refuse it: ", s.why_untrusted);
    }
    bool is_for_clients = side == TLS_SIDE_CLIENTS && recipe->client_address != NULL;
    if (is_for_clients && !s.is_for_peers && s.why_untrusted != NULL) {
        sk_X509_pop_free(path, X509_free);
        path = verify_publicly(&s, chain);
    }
    if (is_for_clients) {
        context->has_known_authority = s.why_untrusted == NULL;
        context->names_client_host = tls_certificate_fits(own, recipe->client_address);
    }
    check_dates(&s, path != NULL ? path : chain);
    sk_X509_pop_free(path, X509_free);
    ERR_clear_error();
}

/* ---- the handshake --------------------------------------------------------------------------- */

static int accept_any(int is_good, X509_STORE_CTX *check)
{
    (void)is_good;
    (void)check;
    return 1;
}

static bool has_failed(SSL *end)
{
    int result = SSL_do_handshake(end);
    return result != 1 && !SSL_want_read(end) && !SSL_want_write(end);
}

void flaws_find_in_handshake(struct tls_context *context,
                             const struct tls_recipe *recipe,
                             enum tls_side side,
                             enum tls_setting which)
{
    struct search s = {.context = context, .recipe = recipe, .which = which};
    SSL *server = SSL_new(context->sides[side]);
    SSL *client = SSL_new(context->sides[TLS_SIDE_DIALLING]);
    BIO *ends[2] = {NULL, NULL};
    bool is_ready =
        server != NULL && client != NULL && BIO_new_bio_pair(&ends[0], 0, &ends[1], 0) == 1;
    ensure(is_ready);
    SSL_set_bio(server, ends[0], ends[0]);
    SSL_set_bio(client, ends[1], ends[1]);
    SSL_set_accept_state(server);
    SSL_set_connect_state(client);
    if (is_for_peers(context, recipe, side)) {
        SSL_set_verify(server, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, accept_any);
    }
    for (unsigned i = 0; i < TRIAL_ROUNDS_MAX && SSL_is_init_finished(server) == 0; i++) {
        if (has_failed(client) || has_failed(server)) {
            note(&s, TLS_FLAW_HANDSHAKE, "no handshake succeeds with it: ", pem_take_reason());
            break;
        }
    }
    SSL_free(server);
    SSL_free(client);
    ERR_clear_error();
}

/* ---- comparing ------------------------------------------------------------------------------- */

/* A certificate without names has none that clients could miss. */
static bool keeps_a_name(const struct tls_context *next, const struct tls_context *old)
{
    GENERAL_NAMES *names[2];
    const struct tls_context *both[2] = {old, next};
    for (unsigned i = 0; i < 2; i++) {
        X509 *own = SSL_CTX_get0_certificate(both[i]->sides[TLS_SIDE_CLIENTS]);
        names[i] = X509_get_ext_d2i(own, NID_subject_alt_name, NULL, NULL);
    }
    bool is_kept = names[0] == NULL;
    for (int i = 0; i < sk_GENERAL_NAME_num(names[0]); i++) {
        GENERAL_NAME *name = sk_GENERAL_NAME_value(names[0], i);
        for (int j = 0; j < sk_GENERAL_NAME_num(names[1]); j++) {
            is_kept = is_kept || GENERAL_NAME_cmp(name, sk_GENERAL_NAME_value(names[1], j)) == 0;
        }
    }
    GENERAL_NAMES_free(names[0]);
    GENERAL_NAMES_free(names[1]);
    return is_kept;
}

/* Only the old certificate shows which authorities and names the clients go by. */
static const char *why_clients_are_lost(const struct tls_context *next,
                                        const struct tls_context *old)
{
    if (old->has_known_authority && !next->has_known_authority) {
        return "unlike the old one, it leads to no authority of this node or of the system; add "
               "what its chain lacks, or restart the node if the clients trust it";
    }
    if (!next->names_client_host && (old->names_client_host || !keeps_a_name(next, old))) {
        return "it is for other hosts than the old one; restart the node if the clients use those";
    }
    return NULL;
}

const struct error *tls_context_flaw(const struct tls_context *context,
                                     const struct tls_context *old)
{
    for (unsigned i = 0; i < TLS_FLAW_COUNT; i++) {
        if (context->flaws[i].code != STATUS_OK &&
            (old == NULL || old->flaws[i].code == STATUS_OK)) {
            return &context->flaws[i];
        }
    }
    return NULL;
}

enum status tls_context_may_replace(const struct tls_context *next,
                                    const struct tls_context *old,
                                    const struct tls_recipe *recipe,
                                    struct error *error)
{
    const struct error *flaw = tls_context_flaw(next, old);
    if (flaw != NULL) {
        *error = *flaw;
        return STATUS_INVALID;
    }
    bool has_clients = old != NULL && recipe->client_address != NULL;
    const char *why = has_clients ? why_clients_are_lost(next, old) : NULL;
    return why == NULL ? STATUS_OK
                       : error_set(error,
                                   STATUS_INVALID,
                                   "%s %s: %s",
                                   tls_setting_name(TLS_CERT_FILE),
                                   recipe->settings->text[TLS_CERT_FILE],
                                   why);
}
