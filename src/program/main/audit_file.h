/* Gives a node's audit log the file of --audit-log. Without that option, these do nothing. */
#ifndef MAIN_AUDIT_FILE_H
#define MAIN_AUDIT_FILE_H

#include "base/config/options.h"
#include "base/env/appender.h"
#include "node/node.h"

struct audit_file {
    struct env *env;
    struct node *node;
    /* private */
    struct appender *appender;
};

/* With --check this only looks whether the file could be opened. */
MUST_CHECK enum status audit_file_open(struct audit_file *f,
                                       const struct options *o,
                                       struct error *error);
void audit_file_close(struct audit_file *f);

#endif
