/* The source of migrate/import.h on real sockets. */
#ifndef VERBS_NET_REPLICATION_H
#define VERBS_NET_REPLICATION_H

#include "program/migrate/import.h"
#include "program/verbs/net/ask.h"

struct replication_source {
    struct import_source port;
    struct asker *asker;
};

void replication_source_init(struct replication_source *s, struct asker *a);

#endif
