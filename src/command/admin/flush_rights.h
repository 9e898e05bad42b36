/* The right to fill an empty cluster is no right to empty one (LOAD-14). */
#ifndef COMMAND_ADMIN_FLUSH_RIGHTS_H
#define COMMAND_ADMIN_FLUSH_RIGHTS_H

#include "command/rights.h"

/* If the allowed command is a flush for a load, replaces its verdict by the first missing right. */
void flush_rights_judge(struct bytes rights,
                        const struct bytes *args,
                        size_t arg_count,
                        struct verdict *inout_verdict);

#endif
