/* The source of migrate/zookeeper/walk.h on real sockets, to the servers of --zookeeper in turn. */
#ifndef MAIN_ENSEMBLE_H
#define MAIN_ENSEMBLE_H

#include "main/ask.h"
#include "migrate/zookeeper/copy.h"

MUST_CHECK enum status ensemble_import(const struct import_options *import, struct asker *servers);

#endif
