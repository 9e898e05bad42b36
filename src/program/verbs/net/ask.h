/*
 * A minimal blocking client that sends one command to a node, for the verbs that inspect a cluster.
 * It uses RESP3, which has distinct types for maps, booleans and null.
 */
#ifndef VERBS_NET_ASK_H
#define VERBS_NET_ASK_H

#include <stddef.h>

#include "base/bytes.h"
#include "base/config/options.h"
#include "base/status.h"
#include "program/client/errors.h"

/* This outlasts the default --request-timeout, after which a node says why it cannot answer. */
#define ASK_TIMEOUT_MS 6000u
#define ASK_QUIET_MS 2000u
#define ASK_PRINTABLE_BYTES 160u
#define ASK_REPLY_BYTES_MAX ((size_t)64 * 1024 * 1024)
#define ASK_WORDS_MAX 8u

/* An asker knows how to get into a cluster, and keeps what came of its last question. */
struct asker {
    const struct address_list *nodes;
    uint32_t current;        /* the index of the node that is asked first */
    struct tls_context *tls; /* NULL for plain text */
    const char *user;
    char password[LIMIT_PASSWORD_BYTES + 1]; /* empty if no AUTH is sent */
    struct buf reply;                        /* It must allow ASK_REPLY_BYTES_MAX bytes. */
    struct error error;
    /* These describe that reply, and are empty without one. */
    struct resp_value head;
    struct bytes rest;
    enum client_error refusal; /* It may also be that of the login. */
};

struct question {
    const char *words[ASK_WORDS_MAX + 1]; /* up to the first NULL */
    unsigned timeout_ms;
    bool needs_current_users; /* see struct remote_options */
    /* If set, it is called after each ASK_QUIET_MS of silence. It may ask; false ends the call. */
    bool (*keeps_waiting)(void *owner);
    void *owner;
};

static inline const char *ask_current(const struct asker *a)
{
    return a->nodes->text[a->current];
}

static inline void ask_turn_to_next(struct asker *a)
{
    a->current = (a->current + 1) % a->nodes->count;
}

/*
 * Loads the files and finds the password, in the options, which it borrows, or in DOUGONG_AUTH. It
 * also hides the password in the arguments from `ps`. Returns INVALID if something is unusable.
 */
MUST_CHECK enum status asker_init(struct asker *a,
                                  const struct options_access *options,
                                  struct command_line *line);
/* Does the same with another variable, and hides nothing. */
MUST_CHECK enum status asker_init_with(struct asker *a,
                                       const struct options_access *options,
                                       const char *variable,
                                       struct error *error);
void asker_deinit(struct asker *a);

/*
 * Sends the command and replaces a->reply with the complete reply, which may be an error reply.
 * Returns IO if the connection fails or timeout_ms passes (name resolution cannot be interrupted),
 * and MALFORMED if the other side does not answer like a node. INVALID means that TLS or AUTH has
 * failed. a->error has the details.
 */
MUST_CHECK enum status ask_node(struct asker *a, const char *address, const struct question *q);
/* Returns MALFORMED, for a reply from this address that has the wrong shape. */
MUST_CHECK enum status ask_refuse_reply(struct asker *a, const char *address);

/* Turns an error reply into a printable error. Without other advice, it gives that about access. */
enum status ask_explain(struct error *error,
                        enum status s,
                        const char *address,
                        struct bytes text,
                        const char *advice);
/* Returns what to do about an error reply that denies access, or NULL for any other. */
const char *ask_access_advice(enum client_error kind);

/* Copies the start of a text that the other side sent, without control characters (MAIN-3). */
void ask_printable(struct bytes text, char out_text[ASK_PRINTABLE_BYTES]);

/* Returns a monotonic time in milliseconds. */
uint64_t ask_now_ms(void);

#endif
