#include "command/admin/flush_rights.h"

#include "command/admin/tree_rights.h"
#include "model/znode/import.h"
#include "security/acl/rights.h"

static void require(struct verdict *v, struct verdict other)
{
    if (v->reason == DENIAL_NONE && other.reason != DENIAL_NONE) {
        *v = other;
    }
}

static struct verdict judge(struct bytes rights, const char *name, const char *argument)
{
    struct bytes args[] = {bytes_of_text(name), bytes_of_text(argument)};
    return command_may(rights, command_find(args, COUNT_OF(args)), args, COUNT_OF(args));
}

/* The marks of all keys go too, as by FENCEMIN with FORGET. */
static void require_data(struct verdict *v, struct bytes rights)
{
    require(v, judge(rights, "flushall", "sync"));
    require(v, judge(rights, "function", "flush"));
    require(v, judge(rights, "fencemin", RIGHTS_ANY));
    if (v->reason == DENIAL_NONE && !rights_allow_all_keys(rights, KEY_WRITE)) {
        v->reason = DENIAL_KEY;
        v->object = bytes_of_text(RIGHTS_ANY);
    }
}

/* Znodes are deleted whatever their ACLs say. */
static void require_tree(struct verdict *v, struct bytes rights)
{
    require(v, tree_right_judge(rights, TREE_RIGHT_WRITE));
    require(v, tree_right_judge(rights, TREE_RIGHT_SUPER));
}

void flush_rights_judge(struct bytes rights,
                        const struct bytes *args,
                        size_t arg_count,
                        struct verdict *v)
{
    const struct command *c = v->command;
    if (arg_count < 4) {
        return;
    }
    if (c->id == COMMAND_ID_ZNODES &&
        (znode_step_is(args[3], ZNODE_STEP_FLUSH) || znode_step_is(args[3], ZNODE_STEP_REPLACE))) {
        require_tree(v, rights);
    } else if (c->preparation == PREPARE_LOAD && bytes_equal_nocase(args[2], "flush")) {
        require_data(v, rights);
        if (arg_count > 4 && !bytes_equal_nocase(args[4], "hold")) {
            require_tree(v, rights);
        }
    } else if (c->preparation == PREPARE_LOAD && bytes_equal_nocase(args[2], "demote")) {
        /* Whoever keeps a standby can replace all its data and users. */
        require_data(v, rights);
        require_tree(v, rights);
        require(v, judge(rights, "acl", "setuser"));
    }
}
