/*
 * No index has the changes of a running transaction. So its gateway judges the changed keys itself,
 * and the groups skip them (INDEX-9).
 */
#ifndef INDEX_PENDING_H
#define INDEX_PENDING_H

#include "model/index/message.h"
#include "model/keyspace/write_set.h"
#include "model/query/request.h"

/*
 * Appends the struct search_pending for the selected database of a write set. A failure is in the
 * request's error. Returns false if the view has stopped the command.
 */
MUST_CHECK bool search_judge_pending(struct write_set *changes,
                                     struct search_request *request,
                                     size_t bytes_max,
                                     struct buf *out);

#endif
