/* An export keeps the pages of a large object in a temporary file, which it opens when needed. */
#ifndef VERBS_FILES_SCRATCH_H
#define VERBS_FILES_SCRATCH_H

#include "program/migrate/export.h"
#include "program/verbs/files/temporary.h"

#define SCRATCH_MEMORY_BYTES (8u * MIB)

struct scratch {
    struct export_port port; /* The owner may set its `progress`. */
    struct temporary file;
};

void scratch_init(struct scratch *s);
void scratch_deinit(struct scratch *s);

#endif
