#include "model/znode/stage.h"

#include "model/znode/path.h"

void znode_stage_append(struct buf *list, const struct znode_stage *stage)
{
    jute_put_bytes(list, stage->top);
    jute_put_i64(list, (int64_t)stage->run);
    jute_put_bool(list, stage->is_linked);
    jute_put_bool(list, stage->is_clearing);
}

bool znode_stage_next(struct decoder *list, struct znode_stage *out_stage)
{
    if (list->rest.size == 0) {
        return false;
    }
    out_stage->top = jute_bytes(list);
    out_stage->run = (uint64_t)jute_i64(list);
    out_stage->is_linked = jute_bool(list);
    out_stage->is_clearing = jute_bool(list);
    decoder_require(list, out_stage->top.size > 1);
    return !list->has_failed;
}

bool znode_stage_at(struct bytes list, struct bytes path, struct znode_stage *out_stage)
{
    for (struct decoder d = decoder_of(list); znode_stage_next(&d, out_stage);) {
        if (znode_path_is_within(path, out_stage->top)) {
            return true;
        }
    }
    return false;
}

bool znode_stage_of_run(struct bytes list, uint64_t run, struct znode_stage *out_stage)
{
    for (struct decoder d = decoder_of(list); znode_stage_next(&d, out_stage);) {
        if (out_stage->run == run) {
            return true;
        }
    }
    return false;
}

bool znode_stage_is_allowed(struct bytes top)
{
    return znode_path_is_valid(top) && !znode_path_is_root(top) &&
           !znode_path_is_within(top, bytes_of_text("/zookeeper"));
}
