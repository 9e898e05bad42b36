/* These calls carry a cluster's settings into a backup and back. They fail like those of catalog.h.
 */
#ifndef BACKUP_SETTINGS_H
#define BACKUP_SETTINGS_H

#include "program/backup/manifest.h"
#include "program/client/link.h"

/* Fills in the settings and the origin, or zeros if the cluster's level has none to give. */
MUST_CHECK enum status backup_settings_read(struct client_link *link, struct backup_manifest *m);
/* Gives the cluster those that the old one had set, and leaves the others alone. */
MUST_CHECK enum status backup_settings_store(struct client_link *link,
                                             const struct backup_settings *settings);
MUST_CHECK enum status backup_settings_clear_events(struct client_link *link);

struct backup_settings_text {
    char text[384];
};

/* Returns them as the arguments of CONFIG SET, which may be none. */
struct backup_settings_text backup_settings_text(const struct backup_settings *settings);

#endif
