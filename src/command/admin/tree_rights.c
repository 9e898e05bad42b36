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

static bool names_the_tree(struct bytes rights)
{
    struct bytes rule;
    struct bytes command;
    for (struct selector s; rights_next_selector(&rights, &s);) {
        while (rights_split(&s.commands, ' ', &rule)) {
            if (rights_split(&rule, '|', &command) && bytes_equal_text(command, "+zk")) {
                return true;
            }
        }
    }
    return false;
}

/* A user without any rights is probably about to get them, by a command without the password. */
bool tree_rights_expect_sasl(struct bytes rights, bool has_port)
{
    return names_the_tree(rights) ||
           (has_port && (bytes_equal_text(rights, RIGHTS_NONE) ||
                         tree_right_judge(rights, TREE_RIGHT_READ).reason == DENIAL_NONE ||
                         tree_right_judge(rights, TREE_RIGHT_WRITE).reason == DENIAL_NONE));
}
