#include "gateway/txn/standby.h"

#include "gateway/txn/internal.h"
#include "model/format/loading.h"

/* A load takes deltas long before clients may read, so a replica that lags knows that too. */
bool txn_is_on_standby(const struct txn_manager *m)
{
    for (uint32_t g = 0; g <= txn_group_count(m); g++) {
        const struct shard *shard = m->options.groups[g].shard;
        if (shard != NULL && loading_takes_deltas(shard_loading_state(shard))) {
            return true;
        }
    }
    return m->options.asked_load != NULL && loading_takes_deltas(m->options.asked_load);
}

bool txn_reads_standby(const struct txn_manager *m, const struct command *command)
{
    bool lists = command->policy == COMMAND_CLUSTER_SCAN && command->merge == COMMAND_MERGE_ARRAY &&
                 command->form == SCAN_FORM_DATABASE;
    bool counts = command->id == COMMAND_ID_DBSIZE && txn_group_count(m) > 1;
    return (lists || counts) && txn_is_on_standby(m);
}
