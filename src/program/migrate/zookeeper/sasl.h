#ifndef MIGRATE_ZOOKEEPER_SASL_H
#define MIGRATE_ZOOKEEPER_SASL_H

#include "program/migrate/zookeeper/walk.h"

/* Logs a new session in by DIGEST-MD5, as source->sasl says. Only IO is worth another try. */
MUST_CHECK enum status walk_log_in_by_sasl(struct walk_source *source, struct error *error);

#endif
