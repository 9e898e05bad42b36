#include "sim/checkers/znodes/images.h"

#include "model/znode/rows.h"

struct reading {
    struct execution execution;
    struct znode_call call;
    struct znode_rows rows;
};

static void begin(struct reading *r, struct image *m)
{
    r->call = (struct znode_call){.view = image_view(m, DATABASE_ZNODES, &r->execution),
                                  .database = DATABASE_ZNODES};
    znode_rows_open(&r->rows, &r->call, r->call.view, false);
}

int64_t zk_image_zxid(struct image *m)
{
    struct reading r;
    begin(&r, m);
    return (int64_t)r.call.summary.zxid;
}

static bool has_node(struct reading *r, const struct model_node *n, struct znode *out_node)
{
    return znode_find(&r->rows, n->path, out_node) && out_node->stat.czxid == n->stat.czxid &&
           out_node->stat.mzxid == n->stat.mzxid && out_node->stat.aversion == n->stat.aversion &&
           znode_has_data(&r->rows, out_node, n->data);
}

bool zk_image_is_modelled(struct image *m, const struct model_tree *tree)
{
    struct reading r;
    struct znode node;
    const struct omap_node *at = NULL;
    uint64_t count = ZNODE_BUILT_IN;
    begin(&r, m);
    int64_t zxid = (int64_t)r.call.summary.zxid;
    for (const struct model_node *n; (n = model_tree_next(tree, zxid, &at)) != NULL; count++) {
        if (!has_node(&r, n, &node) || node.stat.pzxid != n->stat.pzxid ||
            node.stat.children != n->stat.children) {
            return false;
        }
    }
    return zxid == 0 || count == r.call.summary.nodes;
}

bool zk_image_has_lasting(struct image *m, const struct model_tree *tree, int64_t zxid)
{
    struct reading r;
    struct znode node;
    const struct omap_node *at = NULL;
    begin(&r, m);
    for (const struct model_node *n; (n = model_tree_next(tree, zxid, &at)) != NULL;) {
        if ((n->mode == ZK_MODE_PLAIN || n->mode == ZK_MODE_SEQUENTIAL) &&
            !has_node(&r, n, &node)) {
            return false;
        }
    }
    return true;
}
