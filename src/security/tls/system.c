#include "security/tls/system.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/x509_vfy.h>

#include "base/assert.h"

static const char *foreign_authorities_file;

void tls_system_isolate(const char *authorities_file)
{
    int done = OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
    ensure(done == 1);
    foreign_authorities_file = authorities_file;
}

void tls_system_add_authorities(X509_STORE *to)
{
    (void)X509_STORE_set_default_paths(to);
    /* A damaged file only means that fewer are trusted, as it does at the default paths. */
    if (foreign_authorities_file != NULL &&
        X509_STORE_load_file(to, foreign_authorities_file) != 1) {
        ERR_clear_error();
    }
}
