#include "command/secret.h"

/* Redis treats the values of these settings as sensitive. */
static const char *const secret_settings[] = {
    "requirepass",
    "masterauth",
    "masteruser",
    "tls-key-file-pass",
    "tls-client-key-file-pass",
};

static bool is_secret_setting(struct bytes name)
{
    for (size_t i = 0; i < COUNT_OF(secret_settings); i++) {
        if (bytes_equal_nocase(name, secret_settings[i])) {
            return true;
        }
    }
    return false;
}

/* Returns true if `word` comes `distance` arguments before args[arg]. */
static bool is_behind(const struct bytes *args, size_t arg, const char *word, size_t distance)
{
    return arg > distance && bytes_equal_nocase(args[arg - distance], word);
}

/* Only the gateway handles passwords. */
bool command_may_have_secret(const struct command *command)
{
    return command->policy == COMMAND_LOCAL && command->section != SECTION_TRANSACTIONS;
}

bool command_arg_is_secret(const struct command *command,
                           const struct bytes *args,
                           size_t arg_count,
                           size_t arg)
{
    (void)arg_count;
    if (!command_may_have_secret(command)) {
        return false;
    }
    if (strcmp(command->name, "catalog") == 0) {
        return arg >= 4; /* These may be users, with the hashes of their passwords. */
    }
    if (command->container != NULL) {
        bool is_config_set =
            strcmp(command->container, "config") == 0 && strcmp(command->name, "set") == 0;
        return is_config_set ? arg >= 3 && arg % 2 == 1 && is_secret_setting(args[arg - 1])
                             : arg >= 2 && strcmp(command->name, "setuser") == 0;
    }
    if (strcmp(command->name, "auth") == 0) {
        return arg >= 1;
    }
    /* AUTH counts at any position, even in a HELLO that fails on an earlier argument. */
    if (strcmp(command->name, "hello") == 0) {
        return is_behind(args, arg, "auth", 1) || is_behind(args, arg, "auth", 2);
    }
    /* MIGRATE is refused, but clients may still send passwords with it. */
    if (strcmp(command->name, "migrate") == 0) {
        return is_behind(args, arg, "auth", 1) || is_behind(args, arg, "auth2", 1) ||
               is_behind(args, arg, "auth2", 2);
    }
    return false;
}
