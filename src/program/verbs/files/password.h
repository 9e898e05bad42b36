/* Takes in passwords from the command line and from files, without ever showing them. */
#ifndef VERBS_FILES_PASSWORD_H
#define VERBS_FILES_PASSWORD_H

#include "base/limits.h"
#include "base/status.h"

/*
 * Reads the first line of a file or a pipe, without its line end or a byte order mark. Returns
 * INVALID if there is no usable password. `option` is what the error calls the file.
 */
MUST_CHECK enum status password_read(const char *option,
                                     const char *path,
                                     char out_password[LIMIT_PASSWORD_BYTES + 1],
                                     struct error *error);

/*
 * Reads an environment variable in the same way, since it is often filled from such a file. It may
 * be empty or unset, and blanks count as part of the password.
 */
MUST_CHECK enum status password_from_variable(const char *name,
                                              char out_password[LIMIT_PASSWORD_BYTES + 1],
                                              struct error *error);

/*
 * Overwrites the values of secret options and the logins in URLs, which `ps` would show to every
 * user of the machine. What follows `--` is left alone.
 */
void password_hide(int arg_count, char **args);

#endif
