/* Tells the audit log of refusals that the owner of the peers decides. */
#ifndef PEER_PEERS_AUDIT_H
#define PEER_PEERS_AUDIT_H

struct peers;

/* Inside guest(), notes that the guest is turned away, with the address that it calls from. */
void peers_audit_guest(const struct peers *p, const char *reason);

#endif
