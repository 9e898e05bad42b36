/* One client of the workload: its connection, its commands and the replies it waits for. */
#ifndef SIM_CLIENTS_CLIENT_H
#define SIM_CLIENTS_CLIENT_H

#include "sim/checkers/pipeline.h"
#include "sim/clients/workload.h"

#define CLIENT_PENDING_MAX 64u
#define CLIENT_KEYS_MAX 4u

enum client_role {
    CLIENT_ORDINARY,
    CLIENT_ORDER_WRITER,
    CLIENT_ORDER_READER,
    CLIENT_PIPELINER,
    CLIENT_FINAL_READER,
};

enum pending_kind {
    PENDING_KEY,    /* a command on one key */
    PENDING_MGET,   /* a value for each key */
    PENDING_EXISTS, /* a count of existing keys */
    PENDING_ECHO,
    PENDING_SET_DATA,
    PENDING_SET_FLAG,
    PENDING_GET_FLAG,
    PENDING_GET_DATA,
};

/* A command whose reply is awaited. */
struct pending {
    enum pending_kind kind;
    unsigned key_count;
    struct {
        uint32_t key;
        size_t operation;
    } keys[CLIENT_KEYS_MAX];
    int64_t number; /* the value of an ECHO, or the round of a SET_DATA */
    unsigned pair;
};

enum fate {
    FATE_TOLD,    /* the outcome is known */
    FATE_REFUSED, /* not executed, and never will be (DUP-6) */
    FATE_SILENT,  /* executed, but reveals nothing about any single key */
    FATE_UNKNOWN, /* may be executed, now or later */
    FATE_BAD,     /* no such reply is possible */
};

struct workload_client {
    struct workload *workload;
    unsigned index;
    enum client_role role;
    struct prng prng;
    struct sim_conn *conn;
    unsigned node; /* the node of the current or last connection */
    uint64_t boot; /* that machine's `boot` when the client began to connect */
    uint32_t session;
    struct buf input;
    struct pending pending[CLIENT_PENDING_MAX];
    size_t pending_count;      /* also counts the commands in `pipeline` */
    struct pipeline *pipeline; /* NULL unless the client is a pipeliner */
    uint64_t pipelined_us;     /* since when the pipeline has been lacking replies */
    int64_t flag_seen;         /* the flag that the order reader got; -1 if refused */
    uint64_t life;             /* counts lost connections, to invalidate older timers */
    uint64_t batch;            /* counts sends, to invalidate older timeouts */
    bool is_active;
    bool is_connected;
};

/* Connects if necessary, and otherwise sends the next commands. */
void client_act(struct workload_client *c);
/* Calls client_act after a random delay of up to us_max. */
void client_act_later(struct workload_client *c, uint64_t us_max);
/* Appends some commands to out and records the replies to expect. */
void client_ask(struct workload_client *c, struct buf *out);
/* Consumes and checks all complete replies in the input. */
void client_take_replies(struct workload_client *c);
/* Classifies an error reply to a command that has no errors of its own. */
enum fate client_fate_of_error(struct workload *w, struct bytes text, bool may_write);
/* Does so for a command of a batch, of which the client knows only when it began to be sent. */
enum fate client_fate_in_batch(struct workload *w,
                               struct bytes text,
                               bool may_write,
                               uint64_t sent_us);
/* Returns whether the error says that the data is above maxmemory. */
bool client_is_out_of_memory(struct bytes text);
bool client_is_abort_for_users(const struct workload *w, struct bytes text);
/*
 * Returns whether v is the error of an eviction, in a run whose memory budget can explain one. It
 * may take the place of any reply, or follow the last one (SERVER-6).
 */
bool client_is_eviction(const struct workload *w, const struct resp_value *v);

#endif
