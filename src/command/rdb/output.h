/* A collection or stream is dumped into an output, which need not hold all of it at once. */
#ifndef COMMAND_RDB_OUTPUT_H
#define COMMAND_RDB_OUTPUT_H

#include "base/bytes.h"

struct rdb_output {
    struct buf *buf;
    /* If set, this is called between elements and may empty the buffer. False ends the dump. */
    bool (*drain)(struct rdb_output *out);
    uint64_t strings_of_two_forms; /* See rdb_listpack_has_two_forms. */
    bool has_new_listpacks;
    /* The tree's items contradict each other, as only those from outside of a node can. */
    bool is_unsound;
};

static inline bool rdb_output_drain(struct rdb_output *out)
{
    return out->drain == NULL || out->drain(out);
}

#endif
