/* tests/process/pubsub/test_notify.py compares the events themselves with those of Redis. */
#include "command/events.h"
#include "harness.h"

/* Scripts and blocking commands run other commands, which have the events. Locks are no keys. */
static void check_events(void *ctx, const struct command *command)
{
    (void)ctx;
    if ((command->flags & COMMAND_WRITE) != 0 && command->keys.first != 0 &&
        (command->flags & (COMMAND_SCRIPT | COMMAND_BLOCKING | COMMAND_GUARDS)) == 0 &&
        command->policy != COMMAND_LOCKER && !command_has_events(command)) {
        CHECK_TEXT(command->name, "a command with a row in src/command/events.c");
    }
}

TEST(every_write_has_its_events)
{
    command_each(check_events, NULL);
}
