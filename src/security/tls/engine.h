/*
 * One end of a TLS connection, without any I/O: the caller passes in what has arrived and sends
 * what is appended to `output`. Any one thread at a time may use an engine. All engines of a
 * context are created and destroyed on one thread.
 */
#ifndef TLS_ENGINE_H
#define TLS_ENGINE_H

#include "security/tls/context.h"

#define TLS_REASON_BYTES 200u
/* A handshake begins with this byte, which no command and no greeting of a node does. */
#define TLS_FIRST_BYTE 0x16u

enum tls_role {
    TLS_ROLE_DIAL,
    TLS_ROLE_SERVE_CLIENT,
    TLS_ROLE_SERVE_PEER,
    TLS_ROLE_SERVE_HTTP, /* Probes have no certificate, so the handshake never demands one. */
};

enum tls_step {
    TLS_STEP_WAITS,   /* All input is used up. */
    TLS_STEP_SHAKEN,  /* The handshake is complete. What is left of the input is for reading. */
    TLS_STEP_ENDED,   /* The other side will send nothing more, but may still read. */
    TLS_STEP_FAILED,  /* The engine is of no further use. The output may have an alert. */
    TLS_STEP_FOREIGN, /* Like FAILED, but the other side speaks some other protocol. */
};

struct tls_engine;

/*
 * Certificates will be checked as of wall_ms. For TLS_ROLE_DIAL, that of the other side must fit
 * the host of `address`. The other roles ignore it.
 */
struct tls_engine *tls_engine_create(const struct tls_context *context,
                                     enum tls_role role,
                                     const char *address,
                                     uint64_t wall_ms);
/* Call this after the handshake, or a lasting connection keeps outdated lists in memory. */
void tls_engine_drop_crls(struct tls_engine *s);
/* Accepts NULL. */
void tls_engine_destroy(struct tls_engine *s);

/* Advances the handshake and *input. A dialler begins without input. This takes milliseconds. */
enum tls_step tls_engine_shake(struct tls_engine *s, struct bytes *input, struct buf *output);
/* Appends what the complete records say to `plain`, and keeps an incomplete one. */
enum tls_step tls_engine_read(struct tls_engine *s,
                              struct bytes input,
                              struct buf *plain,
                              struct buf *output);
/* An engine that has failed discards the bytes. */
void tls_engine_write(struct tls_engine *s, struct bytes plain, struct buf *output);
/* Says that nothing more will be written. */
void tls_engine_end(struct tls_engine *s, struct buf *output);

bool tls_engine_has_failed(const struct tls_engine *s);
/* Says why the engine has failed, calling the other side "it". */
const char *tls_engine_reason(const struct tls_engine *s);
/* After the handshake, returns whether the other side's certificate names the host of `address`. */
bool tls_engine_fits(const struct tls_engine *s, const char *address);
/* Does the same for this side's certificate. */
bool tls_engine_is_own_host(const struct tls_engine *s, const char *address);
/* After the handshake, returns whether the other side has sent a valid certificate. */
bool tls_engine_has_certificate(const struct tls_engine *s);
/* Likewise, and appends its subject (tls/subject.h). */
bool tls_engine_subject(const struct tls_engine *s, struct buf *out);
/* After the handshake, returns why its certificate is not one of a node (TLS-2), or NULL. */
const char *tls_engine_why_no_node(const struct tls_engine *s);
/* After the handshake, returns the users that its certificate offers (tls/subject.h). */
char *tls_engine_users(const struct tls_engine *s, enum tls_user_field field);
/* After the handshake, returns why a later context ends the connection (TLS-6, TLS-7), or NULL. */
const char *tls_engine_why_distrusted(const struct tls_engine *s,
                                      const struct tls_context *context,
                                      bool is_peer);

#endif
