/* These functions concern all znodes below a top. None does work that grows with their number. */
#ifndef ZNODE_SUBTREE_H
#define ZNODE_SUBTREE_H

#include "model/znode/edit.h"

/* Deletes some of them. Returns true if more are left. */
bool znode_subtree_drop(struct znode_edit *e, struct bytes top);
/* Notes the events of creating or deleting them one by one, or else ZNODE_EVENT_GAP (ZK-22). */
void znode_subtree_note(struct znode_edit *e, struct bytes top, enum zk_event event);
/* Looks through the ephemerals of all sessions for the top, or one below it. */
bool znode_subtree_has_ephemeral(struct znode_rows *r, struct bytes top);

#endif
