/* Every node answers as a Redis Sentinel, whose master is a node that serves. */
#ifndef NODE_SENTINEL_SENTINEL_H
#define NODE_SENTINEL_SENTINEL_H

#include "command/command.h"

struct cluster;
struct listen_addresses;
struct sentinel;
struct tls;

/* Each address has so many files beyond its clients, in order to tell further ones the reason. */
#define SENTINEL_SPARE_FILES 8u

/* All pointers are borrowed. */
struct sentinel_port_options {
    const struct listen_addresses *listen;
    struct tls *tls;
    const char *password; /* NULL or empty if there is none */
    uint32_t max_clients; /* 0 leaves only the limit of the files */
    uint32_t files;       /* set aside for each address; 0 if none are */
};

/* `names` is a valid value of --sentinel-masters, or NULL. */
struct sentinel *sentinel_create(const struct cluster *c, const char *names);
/* Accepts NULL. */
void sentinel_destroy(struct sentinel *s);

/* Opens the port that is only a Sentinel, if it has an address. */
MUST_CHECK enum status sentinel_open_port(struct sentinel *s,
                                          const struct sentinel_port_options *options,
                                          struct error *error);
/* A stop need not wait for those sockets, because no reply on them tells of an effect. */
void sentinel_close_port(struct sentinel *s);

/* Answers one of enum sentinel_question. */
enum command_result sentinel_answer(struct sentinel *s, struct command_call *call);
/* Tells subscribers what has changed, and serves the port. Call it before each front_flush. */
void sentinel_flush(struct sentinel *s);
/* Returns true if some node may have a subscriber that a stop of this one would send elsewhere. */
bool sentinel_can_move_clients(const struct sentinel *s);

#endif
