/*
 * A node notes in DIR/node when its options for the remembered settings were last edited (CONN-4).
 * The times are those of its own wall clock, and are only ever compared with that clock.
 */
#ifndef GATEWAY_SETTINGS_EDITS_H
#define GATEWAY_SETTINGS_EDITS_H

#include "base/env/env.h"
#include "command/admin/settings.h"

#define OPTION_EDITS_MAX 48u

struct option_edit {
    char name[32];
    uint64_t value;
    uint64_t edited_ms; /* the start that brought this value, or 0 if no other value is known */
};

struct option_edits {
    bool are_noted;
    uint64_t known_from_ms; /* Starts before this time have noted nothing; 0 if there were none. */
    uint32_t count;
    struct option_edit all[OPTION_EDITS_MAX]; /* No other option has ever been given. */
    /* These two are the time of this start by both clocks, and are not stored. */
    uint64_t wall_ms;
    int64_t monotonic_ms;
};

/* Notes the options of this start. Only those count that have their bit in given->given. */
void option_edits_note(struct option_edits *edits,
                       const struct settings *given,
                       bool is_first_start,
                       struct env *env);

#endif
