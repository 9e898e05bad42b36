/*
 * TLS in a run: the operator's certificates, and the clients' ends of encrypted connections. The
 * certificates have long expired by the real clock, so only virtual time can accept them.
 */
#ifndef SIM_MACHINE_TLS_H
#define SIM_MACHINE_TLS_H

#include "sim/machine/conn.h"

/* Every node listens here. A client with TLS gets there by the address of the plain port. */
#define SIM_TLS_ADDRESS "any:7380"

/* Returns NULL unless the network's options ask for TLS. */
struct sim_tls *sim_tls_create(struct sim_network *n);
/* Accepts NULL. */
void sim_tls_destroy(struct sim_tls *t);

/* Gives the node that is about to start its certificate and its settings. */
void sim_tls_equip(struct sim_tls *t, struct sim_env *e, struct node_options *options);

/* Returns whether the next connection of a client uses TLS. */
bool sim_tls_picks_client(struct sim_tls *t);
/* These stand between a client and its pipe. connected() comes after the handshake. */
void sim_tls_begin(struct sim_end *end);
void sim_tls_receive(struct sim_end *end, struct bytes bytes);
void sim_tls_send(struct sim_end *end, struct bytes bytes);

#endif
