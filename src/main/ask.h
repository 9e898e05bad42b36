/*
 * A minimal blocking client that sends one command to a node, for the verbs that inspect a cluster.
 * It uses RESP3, which has distinct types for maps, booleans and null.
 */
#ifndef MAIN_ASK_H
#define MAIN_ASK_H

#include <stddef.h>

#include "base/bytes.h"
#include "base/status.h"

#define ASK_TIMEOUT_MS 5000u
#define ASK_PRINTABLE_BYTES 160u
#define ASK_REPLY_BYTES_MAX ((size_t)64 * 1024 * 1024)

/*
 * Sends the command and replaces the contents of out_reply with the complete reply, which may be an
 * error reply. out_reply must allow ASK_REPLY_BYTES_MAX bytes. Returns IO if the connection fails
 * or timeout_ms passes (name resolution cannot be interrupted), and MALFORMED if the other side
 * does not answer like a node. error has the details.
 */
MUST_CHECK enum status ask_node(const char *address,
                                const struct bytes *words,
                                size_t word_count,
                                unsigned timeout_ms,
                                struct buf *out_reply,
                                struct error *error);

/* Copies the start of a text that the other side sent, without control characters (MAIN-3). */
void ask_printable(struct bytes text, char out_text[ASK_PRINTABLE_BYTES]);

/* Returns a monotonic time in milliseconds. */
uint64_t ask_now_ms(void);

#endif
