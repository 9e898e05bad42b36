#include "program/verbs/core_dumps.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/prctl.h>

#include "program/verbs/usage.h"

/* An option would come too late, since the file that has it may also have a password. */
#define VARIABLE "DOUGONG_CORE_DUMPS"

static bool says(const char *word)
{
    const char *value = getenv(VARIABLE);
    return strcasecmp(value != NULL && value[0] != '\0' ? value : "no", word) == 0;
}

enum status core_dumps_check(struct error *error)
{
    return says("yes") || says("no")
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, VARIABLE " must be yes or no");
}

/*
 * RLIMIT_CORE would not do. The kernel ignores it if dumps are piped to a program, and the command
 * of `dougong lock` would inherit it.
 */
void core_dumps_restrict(void)
{
    if (!says("yes") && prctl(PR_SET_DUMPABLE, 0L) != 0) {
        usage_warn("cannot turn core dumps off: %s", strerror(errno));
    }
}
