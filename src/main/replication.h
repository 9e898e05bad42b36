/* The source of migrate/import.h on real sockets. */
#ifndef MAIN_REPLICATION_H
#define MAIN_REPLICATION_H

#include "main/ask.h"
#include "migrate/import.h"

struct replication_source {
    struct import_source port;
    struct asker *asker;
};

void replication_source_init(struct replication_source *s, struct asker *a);

#endif
