/* The deals that are scripts (clients/scripts.h), and their replies. */
#ifndef SIM_CLIENTS_TXN_SCRIPTS_H
#define SIM_CLIENTS_TXN_SCRIPTS_H

#include "sim/clients/txn/client.h"

/* This marks where the commands of a script begin. */
struct deal_script {
    size_t out;
    size_t direct;
    size_t inside;
};

/* Returns true with this chance, provided that the client may send scripts. */
bool deal_script_chance(struct txn_client *c, unsigned per_mille);
/* The commands that are queued from here on, as if inside MULTI, become one script. */
struct deal_script deal_script_begin(struct txn_client *c, const struct buf *out);
/* Ends the script as a command inside MULTI. */
void deal_script_queue(struct txn_client *c, struct buf *out, const struct deal_script *script);
/* Ends the script as a command of its own, whose reply decides the fate of the deal. */
void deal_script_send(struct txn_client *c,
                      struct buf *out,
                      const struct deal_script *script,
                      uint32_t deal);

/* Writes a load, or a pipeline of scripts that do what no MULTI can. */
void deal_ask_scripts(struct txn_client *c, struct buf *out);
/* Writes a script on a whole database (listing.c). */
void deal_ask_listing(struct txn_client *c, struct buf *out);
/* Writes the auditor's next script. */
void deal_ask_audit(struct txn_client *c, struct buf *out);
/* Writes a call of each acknowledged load. */
void deal_ask_loaded(struct txn_client *c, struct buf *out);

/* Returns whether v and the values after it are a valid reply for an ITEM_LINKS or ITEM_LINK. */
bool deal_take_links(struct txn_client *c,
                     const struct item *item,
                     const struct resp_value *v,
                     struct bytes *rest);
bool deal_take_passing(struct txn_client *c, const struct item *item, const struct resp_value *v);
/* Returns the fate of an ITEM_SCRIPT or ITEM_RAISED that is a command of its own. */
enum fate deal_take_script(struct txn_client *c,
                           const struct item *item,
                           const struct resp_value *v,
                           struct bytes rest);

#endif
