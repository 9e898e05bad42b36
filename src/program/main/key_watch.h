/* The key watch finds out whether the next start would still get the directory's key (SEAL-7). */
#ifndef MAIN_KEY_WATCH_H
#define MAIN_KEY_WATCH_H

#include "planning/doctor/health.h"
#include "program/main/configuration.h"

/* Call it on the loop about once a second. It never waits for the file or the command. */
void key_watch_tick(const struct configuration *c, struct env *env);
/* These implement node_options.key_state and refresh_key. */
enum health_key key_watch_state(void);
uint64_t key_watch_refresh(void);

#endif
