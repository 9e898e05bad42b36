/* Reads the "#!" line of a script or a library. */
#ifndef SANDBOX_SHEBANG_H
#define SANDBOX_SHEBANG_H

#include "base/bytes.h"

#define SHEBANG_BAD_NAME                                                                           \
    "Library names can only contain letters, numbers, or underscores(_) and must be at least one " \
    "character long"

struct shebang {
    struct bytes code; /* It starts with the end of the first line, so line numbers stay right. */
    unsigned flags;    /* of a script */
    struct buf *library_name; /* The caller provides it for a library. */
};

/* These return false if they have appended an error to the reply. */
bool shebang_of_script(struct bytes text, struct shebang *out, struct buf *reply);
bool shebang_of_library(struct bytes text, struct shebang *out, struct buf *reply);

/* Returns the flag of that name, or 0. */
unsigned shebang_flag(struct bytes name, bool ignores_case);
/* Tells whether a library or a function may have this name. */
bool shebang_is_name(struct bytes name);

#endif
