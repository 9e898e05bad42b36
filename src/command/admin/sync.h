/* This is what a replica of Redis, or a tool that acts as one, is told. */
#ifndef COMMAND_ADMIN_SYNC_H
#define COMMAND_ADMIN_SYNC_H

#define SYNC_NO_STREAM                                                                             \
    "ERR this server has no replication stream of Redis; copy keys with SCAN, DUMP and RESTORE, "  \
    "or all data with 'dougong backup' and 'dougong export'; a dump needs redis-cli 6.2 or later"

#endif
