#include "command/admin/tree_rights.h"

#define HINT "ERR ZK only names rights of users; ZooKeeper's clients use --listen-zookeeper"

#define RIGHT(name_, categories_, access_)                                                         \
    {                                                                                              \
        .name = (name_), .container = "zk", .handler = command_refuse, .arity = 3,                 \
        .flags = COMMAND_REFUSED | COMMAND_NO_SCRIPT, .hint = HINT, .also_in = (categories_),      \
        .keys = {.first = 2, .last = 2, .step = 1, .access = (access_)},                           \
    }

static const struct command rows[] = {
    [TREE_RIGHT_READ] = RIGHT("read", CATEGORY_READ, "RO access"),
    [TREE_RIGHT_WRITE] = RIGHT("write", CATEGORY_WRITE, "RW update"),
    [TREE_RIGHT_SUPER] = RIGHT("super", CATEGORY_ADMIN | CATEGORY_DANGEROUS, "RO access"),
    {.name = NULL},
};

const struct command command_table_tree_rights[] = {
    {.name = "zk", .arity = -2, .flags = COMMAND_REFUSED, .hint = HINT, .subcommands = rows},
    {.name = NULL},
};

struct verdict tree_right_judge(struct bytes rights, enum tree_right right)
{
    const struct command *c = &rows[right];
    struct bytes args[] = {bytes_of_text("zk"), bytes_of_text(c->name), bytes_of_text("/")};
    return command_may(rights, c, args, COUNT_OF(args));
}
