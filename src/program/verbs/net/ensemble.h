/* The source of migrate/zookeeper/walk.h on real sockets, to the servers of --zookeeper in turn. */
#ifndef VERBS_NET_ENSEMBLE_H
#define VERBS_NET_ENSEMBLE_H

#include "program/migrate/zookeeper/copy.h"
#include "program/verbs/net/ask.h"

MUST_CHECK enum status ensemble_import(const struct import_options *import,
                                       struct asker *servers,
                                       const char *top);

#endif
