/* The backups on a command line, as one chain. One of them may be a moment of a directory. */
#ifndef VERBS_CHAIN_H
#define VERBS_CHAIN_H

#include "program/backup/chain.h"
#include "program/verbs/files/input.h"

/* It begins as all zeros but for the first fields. */
struct input_chain {
    struct bytes secret;
    const char *until;       /* the text of --until, or NULL */
    struct lost_slots *lost; /* as for backup_chain_open_filling, or NULL */
    struct backup_chain *chain;
    size_t count;
    struct input *inputs[BACKUP_CHAIN_FILES_MAX];
};

/*
 * Opens the backups, checks all of the chain behind a progress bar, and rewinds it. Call
 * input_chain_close after a failure, too.
 */
MUST_CHECK enum status input_chain_open(struct input_chain *c,
                                        const char *const *paths,
                                        size_t count,
                                        struct error *error);
/* Does the same for inputs that are open already. */
MUST_CHECK enum status input_chain_check(struct input_chain *c, struct error *error);
void input_chain_close(struct input_chain *c);

#endif
