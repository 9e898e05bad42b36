/* JSON documents in the payloads and dumps of Redis. */
#ifndef COMMAND_JSON_RDB_H
#define COMMAND_JSON_RDB_H

#include "command/rdb/module.h"

extern const struct rdb_module rdb_module_json;

#endif
