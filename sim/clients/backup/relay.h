/*
 * The relay takes numbered steps, each after the one before is acknowledged. A step is a single
 * write to some group, or adds a user, a library or a script, and none is undone. So any moment of
 * the cluster has the first so many steps, although no transaction ties them together.
 */
#ifndef SIM_CLIENTS_BACKUP_RELAY_H
#define SIM_CLIENTS_BACKUP_RELAY_H

#include "sim/checkers/backup_image.h"
#include "sim/clients/backup/tool.h"

struct relay {
    struct tool tool;
    unsigned done;   /* acknowledged steps; the next may be under way */
    unsigned wanted; /* It rests after so many. */
    bool has_users;
};

/* Lets the relay take so many steps from now on. */
void relay_go(struct relay *r, unsigned steps);
/* Judges a backup that began after `done` steps, and returns the number of those that it has. */
unsigned relay_judge(const struct relay *r, struct image *m, unsigned done);
/* Checks that a cluster shows its clients the first so many steps. */
void relay_try(const struct relay *r, struct tool *t, unsigned steps);

#endif
