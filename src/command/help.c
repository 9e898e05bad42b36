#include "command/help.h"

#include <ctype.h>

#include "base/protocol/resp_writer.h"
#include "command/argument.h"

struct command_name help_title(const struct command *c)
{
    struct command_name title = {0};
    const char *name = c->container != NULL ? c->container : c->name;
    for (size_t i = 0; name[i] != '\0'; i++) {
        title.text[i] = (char)toupper((unsigned char)name[i]);
    }
    return title;
}

enum command_result command_refuse_subcommand(struct command_call *call)
{
    return command_failf(
        call,
        "ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
        argument_shown(call->args[1]).text,
        help_title(call->command).text);
}

enum command_result command_help(struct command_call *call)
{
    const char *const *lines = call->command->help;
    size_t count = 0;
    while (lines[count] != NULL) {
        count++;
    }
    resp_write_array(call->reply, count + 3);
    buf_printf(call->reply,
               "+%s <subcommand> [<arg> [value] [opt] ...]. Subcommands are:\r\n",
               help_title(call->command).text);
    for (size_t i = 0; i < count; i++) {
        resp_write_simple(call->reply, lines[i]);
    }
    resp_write_simple(call->reply, "HELP");
    resp_write_simple(call->reply, "    Prints this help.");
    return COMMAND_DONE;
}
