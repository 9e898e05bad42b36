#include "program/main/bundle.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>
#ifdef __GLIBC__
#include <nss.h>
#endif

#include "base/assert.h"
#include "security/tls/system.h"

/* Outside the archive it stays this binary, even if its file has been replaced. */
static char executable[PATH_MAX] = "/proc/self/exe";

static const char *find_authorities(void)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Red Hat, Fedora, Amazon */
        "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", /* SUSE */
        "/etc/ssl/cert.pem",
        NULL,
    };
    const char *const *file = files;
    while (*file != NULL && access(*file, R_OK) != 0) {
        file++;
    }
    return *file;
}

void bundle_isolate(const char *program)
{
    /* The kernel gives no address of a loader if it has executed the loader itself. */
    if (getauxval(AT_BASE) != 0 || strlen(program) < strlen(BUNDLE_PROGRAM)) {
        return;
    }
    size_t top_size = strlen(program) - strlen(BUNDLE_PROGRAM);
    if (strcmp(program + top_size, BUNDLE_PROGRAM) != 0) {
        return;
    }
    (void)snprintf(executable, sizeof(executable), "%.*s" BUNDLE_LAUNCHER, (int)top_size, program);
#ifdef __GLIBC__
    /* These two sources are built into the C library. Hosts are all that the program looks up. */
    int failed = __nss_configure_lookup("hosts", "files dns");
    ensure(failed == 0);
#endif
    /* OpenSSL reads this variable itself, and its file then stands in place of the system's. */
    tls_system_isolate(getenv("SSL_CERT_FILE") == NULL ? find_authorities() : NULL);
}

const char *bundle_own_executable(void)
{
    return executable;
}
