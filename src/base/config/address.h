/*
 * Addresses of the form "HOST:PORT", with IPv6 hosts in brackets. These functions check only the
 * syntax and do not resolve names.
 */
#ifndef CONFIG_ADDRESS_H
#define CONFIG_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"

/* This is enough for a 253-byte name, brackets, a port and the terminating NUL. */
#define ADDRESS_BYTES 272u
/* By default, the peer port is the client port plus this number. */
#define ADDRESS_PEER_PORT_DISTANCE 10000u

/*
 * A port for clients answers this line with ADDRESS_ANSWER, the node's peer address and CR LF. That
 * needs neither TLS nor a password, because a node that joins may have no client's credentials.
 */
#define ADDRESS_QUESTION "peer-address?"
#define ADDRESS_ANSWER "+PEER-ADDRESS "

struct address_list {
    uint32_t count;
    char text[LIMIT_LISTEN_ADDRESSES][ADDRESS_BYTES];
};

/*
 * Splits an address. The host is borrowed and has no brackets. Returns false if the syntax is wrong
 * or the address does not fit into ADDRESS_BYTES.
 */
bool address_split(struct bytes address, struct bytes *out_host, uint16_t *out_port);
/* Returns the host as address_split gives it. It is empty only if the address is wrong. */
struct bytes address_host(struct bytes address);
/* Returns it without the last dot of an absolute name, as a certificate has it. */
struct bytes address_bare_host(struct bytes address);

/*
 * Writes the default peer address that belongs to a client address: the same host, and a port that
 * is ADDRESS_PEER_PORT_DISTANCE higher. Returns false if there is no such address.
 */
bool address_for_peers(const char *client, char out_address[ADDRESS_BYTES]);

/* Writes "HOST:PORT", with brackets if the host needs them. Returns false if that is no address. */
bool address_join(struct bytes host, uint32_t port, char out_address[ADDRESS_BYTES]);
/* Returns 0 if the address is wrong. */
uint16_t address_port(struct bytes address);

/* Returns true if the host has to be looked up: it is neither numeric nor localhost. */
bool address_host_is_name(struct bytes host);
/* Returns true for ::1, localhost and the numeric addresses that start with 127. */
bool address_host_is_loopback(struct bytes host);
/* Returns true for the path of a Unix socket, which is never a valid "host:port". */
bool address_is_path(const char *address);

/* Returns true for a wildcard host, which a node can listen on but others cannot connect to. */
bool address_host_is_any(struct bytes host);

/* Returns true if a and b are the same address, in any case. `localhost` is 127.0.0.1. */
bool address_is_same(struct bytes a, struct bytes b);
bool address_is_listed(const struct address_list *list, const char *address);

#endif
