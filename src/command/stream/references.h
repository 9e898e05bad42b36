/* A deletion says what becomes of the references that consumer groups have to an entry. */
#ifndef COMMAND_STREAM_REFERENCES_H
#define COMMAND_STREAM_REFERENCES_H

#include "model/keyspace/stream/group.h"

enum references {
    REFERENCES_UNSAID, /* works like KEEP */
    REFERENCES_KEEP,
    REFERENCES_DELETE,
    REFERENCES_ACKED, /* An entry stays while a group has not read and acknowledged it. */
};

enum release {
    RELEASE_DONE,
    RELEASE_PENDING,
    RELEASE_UNREAD, /* So are all later entries. */
};

/* Returns false unless the word is the command's first option about references. */
bool references_parse(struct bytes word, enum references *inout_references);
/* Readies an entry for its deletion, or says why it has to stay. */
enum release references_release(struct stream *s, enum references references, struct stream_id id);

#endif
