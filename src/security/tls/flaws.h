/* Finds out why others would refuse a context's own certificates, before they do (TLS-4). */
#ifndef TLS_FLAWS_H
#define TLS_FLAWS_H

#include <openssl/ssl.h>

#include "security/tls/context.h"

/* Notes the flaws and the expiry of the chain that one side of the context is set up with. */
void flaws_find_in_chain(struct tls_context *context,
                         const struct tls_recipe *recipe,
                         enum tls_side side,
                         enum tls_setting which,
                         STACK_OF(X509) * chain);
/* Lets the context dial one of its sides, which shows keys that fit none of the ciphers or
 * versions. */
void flaws_find_in_handshake(struct tls_context *context,
                             const struct tls_recipe *recipe,
                             enum tls_side side,
                             enum tls_setting which);

#endif
