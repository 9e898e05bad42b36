/* `dougong rekey` gives the directories of a stopped server another secret. */
#ifndef MAIN_REKEY_H
#define MAIN_REKEY_H

#include "base/config/options.h"

/* Returns the exit status. */
int rekey_run(struct command_line *line);

#endif
