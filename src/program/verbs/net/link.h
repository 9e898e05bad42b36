/* The link of client/link.h on real sockets, to the nodes of --connect in turn. */
#ifndef VERBS_NET_LINK_H
#define VERBS_NET_LINK_H

#include "model/format/backup_record.h"
#include "program/client/link.h"
#include "program/verbs/net/ask.h"

/* A node that neither reads nor answers for so long counts as lost. */
#define LINK_SILENCE_MS 30000u
/* The largest reply may arrive while another is not yet taken. */
#define LINK_INPUT_BYTES_MAX (3 * (size_t)BACKUP_RECORD_BYTES_MAX)

struct link {
    struct client_link port; /* It comes first, so that its calls can find the rest. */
    struct asker *asker;
    struct remote *remote; /* NULL while there is none */
    const char *label;     /* of the progress bar */
    uint64_t owed;         /* replies */
    bool has_connected;
    bool is_refused; /* The last node has refused the login. */
};

/* Borrows the asker. There is no connection until port.connect is called. */
void link_init(struct link *l, struct asker *a, const char *label);
void link_deinit(struct link *l);

#endif
