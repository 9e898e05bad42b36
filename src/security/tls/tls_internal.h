/* tls.c, handshake.c and conn.c share these definitions. They are private to src/security/tls. */
#ifndef TLS_TLS_INTERNAL_H
#define TLS_TLS_INTERNAL_H

#include "base/config/address.h"
#include "security/tls/engine.h"
#include "security/tls/tls.h"

#define TLS_COMPLAINTS_MAX 32u
/* What passes through a buffer is bounded by one read or write of the env, not by the buffer. */
#define TLS_BUFFER_BYTES_MAX (SIZE_MAX / 2)

enum tls_state {
    TLS_STATE_WAITING, /* It is being dialled, or waits for a place among the handshakes. */
    TLS_STATE_SHAKING,
    TLS_STATE_OPEN,
    TLS_STATE_FAILED, /* The owner is told, and has to close it. */
    TLS_STATE_CLOSING,
};

struct tls_listener {
    struct env_listener port;
    struct list link;
    struct tls *tls;
    enum tls_port kind;
    struct env_listener *owner;
    struct buf plain_answer;
};

/* This is how far the output has come in a packet. See tls_conn_separate_packets. */
struct tls_packet {
    uint32_t length_bytes; /* so many bytes of its length have passed */
    uint32_t left;         /* of its body, once the length is complete */
};

struct tls_conn {
    struct env_conn outer;  /* must be first; it has no events until it has an owner */
    struct env_conn *inner; /* NULL after its closed() */
    struct tls *tls;
    struct tls_listener *listener; /* NULL if it was dialled */
    struct tls_engine *engine;     /* NULL until the handshake begins, and for plain text */
    enum tls_state state;
    enum tls_answer answer;
    struct list link;       /* in tls.conns */
    struct list queue_link; /* in one of the queues of its gate, or in none */
    struct list place_link; /* in its gate's `placed`, or in none */
    struct env_timer timer; /* limits the handshake, resumes reading, or limits closing */
    struct buf input;       /* has arrived and is not read yet; `inner` is paused meanwhile */
    struct buf output;      /* waits until `inner` has drained */
    size_t alert_bytes;     /* the part of `output` that reading has caused */
    bool has_left;          /* The other side has closed the connection in the handshake. */
    bool has_heard;
    bool is_paused;
    bool is_blocked; /* `inner` owes drained() */
    bool owes_drained;
    bool has_end;
    bool is_end_told;
    bool was_cipher_offered;
    bool separates_packets;
    struct tls_packet packet;
    bool is_cipher_set; /* The env owns `engine`, `packet` and `step`; `inner` has plain text. */
    struct env_cipher cipher;
    bool is_working; /* A worker owns `engine`, `input` and the fields below. */
    struct env_work work;
    struct buf flight; /* the output of one step of the handshake */
    enum tls_step step;
    char address[ADDRESS_BYTES]; /* of the other side */
};

/* A gate admits the handshakes of one kind of port. */
struct tls_gate {
    unsigned shaking;
    unsigned working;
    unsigned waiting_count;
    struct list placed;  /* the struct tls_conn that `shaking` counts, oldest first */
    struct list waiting; /* struct tls_conn that want a place */
    struct list ready;   /* struct tls_conn that want a worker */
};

struct tls_complaint {
    enum tls_port port;
    char reason[TLS_REASON_BYTES]; /* empty if this one is unused */
    uint64_t logged_us;
    uint64_t count; /* incidents since then */
};

/* A worker owns this while it loads. */
struct tls_load {
    struct env_work work;
    struct tls_settings settings;
    uint8_t digest[TLS_DIGEST_BYTES];
    struct tls_recipe recipe;
    struct tls_context *context;
    enum status status;
    struct error error;
};

struct tls {
    struct env filter; /* the env of all outer connections; it has only their operations */
    struct env *env;
    struct tls_options options;
    struct tls_settings settings;
    enum tls_demand cluster;
    struct tls_context *context; /* NULL while the settings are not used */
    struct list listeners;
    const char *peer_address; /* see tls_set_peer_address */
    struct list conns;
    struct tls_gate gates[TLS_PORT_COUNT];
    struct buf plain;  /* scratch for one read */
    struct buf sealed; /* scratch for one write */
    struct tls_complaint complaints[TLS_COMPLAINTS_MAX];
    uint64_t cut_offs; /* handshakes with nodes that were cut off in a row */
    uint64_t first_cut_off_us;
    uint64_t last_cut_off_us;

    struct env_timer look_timer;
    struct tls_load load;
    bool is_loading;
    bool is_changing;           /* The load is that of a change. */
    struct tls_settings wanted; /* those of the change, while `changed` is set */
    void (*changed)(void *owner, const struct error *error);
    void *changed_owner;
    struct error last_failure; /* of a load; it is not logged again */
    bool has_unloaded_files;   /* The files of the settings in force have failed to load. */
    uint64_t warned_ms;        /* when the coming expiry was last logged */
};

static inline enum tls_port tls_conn_port(const struct tls_conn *c)
{
    return c->listener != NULL ? c->listener->kind : TLS_PORT_PEERS;
}

static inline enum tls_answer tls_answer_of_failure(const struct tls *t)
{
    return t->context->peer_authorities != NULL ? TLS_ANSWER_APART : TLS_ANSWER_OTHER;
}

static inline const char *tls_conn_why_distrusted(const struct tls_conn *c)
{
    return tls_engine_why_distrusted(c->engine,
                                     c->tls->context,
                                     tls_conn_port(c) == TLS_PORT_PEERS);
}

/* tls.c */
/* Logs why a connection was refused or has failed, unless that reason was logged just now. */
void tls_complain(const struct tls_conn *c, const char *reason);

/* conn.c */
extern const struct env_ops tls_conn_ops;
struct tls_conn *tls_conn_create(struct tls *t, struct tls_listener *listener, const char *address);
void tls_conn_destroy(struct tls_conn *c);
const struct env_conn_events *tls_conn_inner_events(const struct tls_conn *c);
/* Sends bytes now, or after those that wait. */
void tls_conn_send(struct tls_conn *c, struct bytes bytes);
/* Gives the owner what has waited for it, unless it is paused, and reads on. */
void tls_conn_go_on(struct tls_conn *c);
void tls_conn_close(struct tls_conn *c);
/* Ends an open connection if the context in force distrusts its certificate. */
void tls_conn_check_again(struct tls_conn *c);

/* handshake.c */
void tls_handshake_connected(struct env_conn *inner);
void tls_handshake_read(struct tls_conn *c, struct bytes bytes);
void tls_handshake_ended(struct tls_conn *c);
/* Takes the connection out of its gate. Repeated calls do nothing. */
void tls_handshake_leave(struct tls_conn *c);

#endif
