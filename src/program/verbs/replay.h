/* The forms of `dougong restore` that work with a directory of `backup --follow`, or a standby. */
#ifndef VERBS_REPLAY_H
#define VERBS_REPLAY_H

#include "base/config/options_backup.h"
#include "program/backup/replay/replay.h"

/* Returns true if the options ask for one of them. */
bool replay_is_wanted(const struct options_restore *o);
/* Opens the directory, which the options lack so far. A failure sets link->error. */
MUST_CHECK enum status replay_run(const struct options_restore *o,
                                  struct replay_options options,
                                  uint64_t until_ms,
                                  struct client_link *link);
/* Tells the operator that the restored cluster needs deltas of its own. */
void replay_note_expected_deltas(void);

#endif
