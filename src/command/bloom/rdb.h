/* Bloom filters in the payloads and dumps of Redis. */
#ifndef COMMAND_BLOOM_RDB_H
#define COMMAND_BLOOM_RDB_H

#include "command/rdb/module.h"

extern const struct rdb_module rdb_module_bloom;

#endif
