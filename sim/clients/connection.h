/* An asker is a connection with one batch of commands in flight, which knows nothing about them. */
#ifndef SIM_CLIENTS_CONNECTION_H
#define SIM_CLIENTS_CONNECTION_H

#include "base/protocol/resp_reply.h"
#include "sim/clients/client.h"

struct asker {
    struct workload *workload;
    /* It gets the replies to the whole batch if the fate is FATE_TOLD, even if they are errors. */
    void (*done)(void *owner, enum fate fate, struct bytes replies);
    void *owner;
    enum sim_port port;
    bool is_busy;
    bool is_patient;                /* It does not give up any more. */
    unsigned node;                  /* It stays the same as long as replies come. */
    uint64_t sent_us;               /* when the last batch left */
    uint64_t last_turn_us;          /* when all its commands but the last were answered, or 0 */
    uint64_t boot;                  /* that of the machine, at that time */
    const struct sim_conn *sent_on; /* its connection, which may have ended */
    /* private */
    struct prng prng;
    struct sim_conn *conn;
    bool is_connected;
    struct buf output;
    struct buf input;
    unsigned count; /* commands in the batch */
    uint64_t batch; /* counts batches, to invalidate older timers */
};

void asker_init(struct asker *a,
                struct workload *workload,
                uint64_t seed,
                void (*done)(void *owner, enum fate fate, struct bytes replies),
                void *owner);
void asker_deinit(struct asker *a);
/* Works like asker_deinit in a run that goes on, even if the asker is busy. */
void asker_abandon(struct asker *a);
/* Adds a command to the next batch. Its words are separated by spaces. */
void asker_add(struct asker *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Adds a command whose words may have any bytes. */
void asker_add_words(struct asker *a, const struct bytes *words, size_t count);
/* Counts one more command, and lends the buffer to which the caller must append it. */
struct buf *asker_add_encoded(struct asker *a);
/* Sends the batch, and closes or resets the connection if it is not answered in time. */
void asker_send(struct asker *a, uint64_t patience_us);
/* Returns whether the next batch would use the connection of the last one. */
static inline bool asker_is_connected(const struct asker *a)
{
    return a->conn != NULL;
}
/* Closes the connection of an asker that is not busy. */
void asker_hang_up(struct asker *a);
/* Takes the next value off the replies. */
struct resp_value asker_take(struct bytes *replies);
/* Classifies an error that any command can get. After it, the asker turns to another node. */
enum fate asker_fate_of_error(struct asker *a, const struct resp_value *error);
/* Fails the run because of replies that cannot be. */
void asker_fail(const struct asker *a, const char *why);

#endif
