/*
 * These are the parts of a connection that depend on its client speaking ZooKeeper's protocol. In
 * this folder's comments a session is ZooKeeper's, which outlives connections.
 */
#ifndef FRONT_ZOOKEEPER_CLIENT_H
#define FRONT_ZOOKEEPER_CLIENT_H

#include "base/protocol/jute.h"
#include "model/format/zk_message.h"
#include "ports/front/connection.h"
#include "ports/front/zookeeper/port.h"
#include "ports/watches/watches.h"

/* A lease lasts this much longer than its session's timeout, so most packets need no renewal. */
#define ZK_LEASE_SLACK_MS 1000u
/* A read of up to this size keeps its order, so that it can be a rider (ROUTER-22). */
#define ZK_SHORT_READ_BYTES 512u
#define ZK_SCRATCH_BYTES_KEPT (64u * KIB)
/* A handshake has no opcode on the wire. This is the one that ZooKeeper gives it. */
#define ZK_OPCODE_OF_HANDSHAKE (-10)
#define ZK_LOGIN_NEEDED                                                                            \
    "with a password (--requirepass) and no usable --zookeeper-user it must log in"

enum zk_phase {
    ZK_PHASE_NEW,
    ZK_PHASE_ATTACHING, /* The handshake is under way. */
    ZK_PHASE_ATTACHED,
    ZK_PHASE_LEAVING,  /* The client's close is under way. */
    ZK_PHASE_DETACHED, /* The last reply says that there is no session. */
};

/* This is the search for a login behind a stranger's first requests. */
struct zk_login_search {
    struct env_timer timer;
    size_t at; /* the next packet's offset in the input, from which nothing is taken meanwhile */
    bool is_open;
    bool is_overdue;
};

enum zk_sasl_step {
    ZK_SASL_NEW,
    ZK_SASL_CHALLENGED,
    ZK_SASL_OVER,
};

struct zk_sasl {
    enum zk_sasl_step step;
    struct digest nonce;
};

/* This is the state of a large packet, until it is taken. */
struct zk_arrival {
    struct list link; /* in zk_port.arriving */
    struct env_timer timer;
    bool is_given; /* The router has taken it out of the input. */
};

/* This is the state of pings.c. */
struct zk_pings {
    struct env_timer timer;
    uint64_t read_us; /* when the last input came */
    uint32_t looks;   /* since the last reply that came in order */
    uint32_t ahead;   /* So many of the next pings have had their replies. */
    bool is_counted;  /* No ping has come since those. */
};

/* This is the state of logged_reads.c. */
struct zk_logged_reads {
    uint32_t count;    /* among the requests */
    uint32_t in_a_row; /* reads since the last write */
    uint32_t leading;  /* So many more reads stand before a write in the input. */
    uint32_t
        resting; /* So many more reads stay out of the log, because others have failed there. */
    uint64_t
        trusted_from; /* A failure before writes_done has reached this follows another closely. */
    bool must_repeat; /* The first request has failed, and the replies to all are void. */
};

/* This is the search for a close in the input that is discarded. */
struct zk_close {
    uint64_t skip_bytes;               /* So many more belong to the body of the current packet. */
    uint8_t head[3 * sizeof(int32_t)]; /* of the next packet: its length, xid and opcode */
    uint8_t head_bytes;
    bool has_arrived;
};

/* This is the state of standing.c. */
struct zk_access {
    uint64_t resumed_us;     /* when the connection has got its session; 0 if that was new */
    enum client_login login; /* the last that was judged */
    bool is_admitted;        /* It could use the tree then. */
    bool had_login;          /* An earlier connection of the session has logged in. */
    bool has_spoken;         /* A packet has followed the handshake. */
    bool was_throttled;      /* Its password was not checked, and may have been right. */
    bool was_too_late;       /* The client had hung up before its handshake was answered. */
};

struct zk_client {
    struct connection *connection;
    struct zk_port *port;
    enum zk_phase phase;
    const struct zk_word *word; /* what has come in the place of a handshake, or NULL */
    struct zk_dump *dump;       /* what that word has gathered, or NULL */
    struct list newcomer_link;
    uint64_t id;      /* of the session, from ATTACHED on */
    uint64_t version; /* of its lease */
    uint32_t timeout_ms;
    uint8_t password[ZK_PASSWORD_BYTES];
    struct buf auth_ids; /* see znode/acl.h */
    struct zk_login_search search;
    struct zk_sasl sasl;
    struct zk_close close;
    struct zk_access access;
    struct zk_arrival arrival;
    struct watcher watcher;
    struct list requests; /* struct zk_request, in order of arrival */
    uint64_t zxid;        /* the newest that the client has been told */
    uint64_t writes_sent; /* numbers the writes and the logged reads (ZK-6) */
    uint64_t writes_done;
    struct zk_logged_reads logged;
    struct zk_pings pings;
    uint64_t priority_bytes; /* taken over the budget, since it last had no request */

    uint32_t routed;     /* requests that the router has */
    uint64_t kept_bytes; /* of all requests */
    struct zk_client_traffic traffic;
    uint64_t heard_us;   /* when the last packet was taken */
    uint64_t renewed_us; /* when the last confirmed renewal was sent */
    struct list renewal_link;
    uint32_t renewal_place; /* among the stubs of the current call */
    struct env_timer timer;
    const char *failure;  /* If not NULL, this is why the connection ends with this turn. */
    bool knows_read_only; /* The handshake had the flag that old clients lack. */
    bool is_stranger;     /* It counts in zk_port.strangers. */
    bool has_hole;        /* A full disk has refused a write, and so will the tree those behind. */
    bool has_reply;       /* The output has more than events. */
};

struct zk_request {
    struct router_request route;
    struct list link;
    struct zk_client *client;
    struct buf reply;  /* the group's, or else the body */
    enum zk_verb verb; /* 0 if this node answers by itself */
    uint64_t taken_us;
    int32_t xid;
    int32_t error; /* of such an answer */
    bool is_done;
    bool is_large;
    struct bytes args[2];
    struct buf *paths; /* for the audit log, or NULL */
    size_t kept_bytes;
    uint8_t kept[]; /* the order, if it may be a rider or be sent again */
};

/* audit.c: The first may set r->paths, which the others need. */
void zk_audit_request(struct zk_request *r, const struct zk_order *order);
void zk_audit_answer(const struct zk_request *r);
void zk_audit_forget(struct zk_request *r);

/* client.c */
struct zk_client *zk_client_create(struct zk_port *port, struct connection *c);
/* Returns false if the session has lost its user. */
bool zk_client_attach(struct zk_client *z, const struct zk_grant *grant);
void zk_client_closed(struct zk_client *z);
/* Only frees memory. */
void zk_client_destroy(struct zk_client *z);
uint64_t zk_client_memory(const struct zk_client *z);
/* Call this before output is sent. It may close the connection. */
void zk_client_end_turn(struct zk_client *z);
/* Closes the connection at once. Its session stays, and the client tries the next node. */
void zk_client_drop(struct zk_client *z, enum failure_cause cause, const char *why);
/* Drops the connection at the end of the turn, unless it is about to be told that anyway. */
void zk_client_lose_session(struct zk_client *z);

/* closing.c */
/* Call this when the next packet is a close. Returns false if it has to wait. */
bool zk_close_may_begin(struct zk_client *z);
/* Empties the input, behind which `more` has come. No packet may be taken afterwards. */
void zk_discard_input(struct zk_client *z, struct bytes more);
/* Call this when the connection ends. It ends the session too, if a close is unanswered. */
void zk_close_after_all(struct zk_client *z);

/* standing.c */
/* Revokes the session and returns false if it has lost its user. */
bool zk_standing_begin(struct zk_client *z, const struct zk_grant *grant);
/* Returns when a connection that is locked out has to end, and 0 for any other. */
uint64_t zk_lockout_deadline_us(const struct zk_client *z);
/* Call this in each turn. Returns true if that deadline may have changed. */
bool zk_standing_update(struct zk_client *z);
/* Call this when the connection ends, before its input is discarded. */
void zk_standing_end(struct zk_client *z);

/* reports.c */
/* Fills in the session and its version. Does nothing without those, or without the level. */
void zk_send_report(const struct zk_client *z, struct zk_order order);
void zk_destroy_reports(struct zk_port *port);

/* port.c */
void zk_port_attach(struct zk_port *port, struct zk_client *z);
void zk_port_detach(struct zk_port *port, struct zk_client *z);
/* Counts a new session whose client has yet to log in. Returns false if there are too many. */
bool zk_port_admit_stranger(struct zk_port *port);
/* Returns the level for a line of the log, and keeps further ones of its kind out for a while. */
enum env_level zk_log_level(struct env *env, uint64_t *quiet_until_us, enum env_level level);
void zk_note_drop(struct zk_client *z, enum failure_cause cause, struct bytes why);

/* handshake.c */
/* Returns false if the packet has to wait, or the connection is closed. */
bool zk_handshake_begin(struct zk_client *z, struct bytes packet);
/* Appends the answer to the output, and returns false if there can be none. */
bool zk_handshake_end(struct zk_client *z, const struct zk_answer *answer);

/* login.c */
/* Decodes the body of an auth packet. */
MUST_CHECK bool zk_auth_read(struct bytes body, struct bytes *out_scheme, struct bytes *out_secret);
/* These two return false if the next packet has to wait, or the connection is closed. */
bool zk_log_in(struct zk_client *z, struct bytes secret);
bool zk_seek_login(struct zk_client *z);
/* Call this once, when the connection has proved its user. */
void zk_note_login(struct zk_client *z);
/* Call this after an attempt to log in. Returns true if the connection is closed. */
bool zk_drop_if_throttled(struct zk_client *z);
/* Adds the auth id of the client's certificate. Returns false if there is none, or no room. */
bool zk_identify_by_certificate(struct zk_client *z);
/* Logs why, and makes the next answer the last. The user may be empty. */
void zk_refuse_login(struct zk_client *z, enum zk_refusal why, struct bytes user);

/* sasl.c */
/* These two return false if the packet has to wait, or the connection is closed. */
bool zk_sasl_take(struct zk_client *z, int32_t xid, struct bytes body);
/* Logs the connection in if the token of a later packet will, and answers nothing. */
bool zk_sasl_look_ahead(struct zk_client *z, struct bytes token);

/* words.c */
/* Returns the four-letter word with which the input starts, or NULL. */
const struct zk_word *zk_word_find(struct bytes input);
/* Unless it has to wait, this answers the client's word, or asks for the tree's summary. */
void zk_word_begin(struct zk_client *z);
/* Takes the reply to a read of the word. Its body is empty if the tree has not answered. */
void zk_word_take(struct zk_client *z, const struct zk_answer *from_tree);
/* Answers a word that should wait no longer. */
void zk_word_tick(struct zk_client *z, bool has_outage, bool has_leader);

/* word_dump.c; both accept NULL. */
void zk_dump_destroy(struct zk_dump *d);
uint64_t zk_dump_memory(const struct zk_dump *d);

/* traffic.c */
void zk_count_received(struct zk_client *z, size_t bytes, int32_t xid, int32_t opcode);
void zk_count_sent(struct zk_client *z, size_t bytes);
void zk_count_answer(const struct zk_request *r, uint64_t now_us);

/* outage.c */
/* Returns why a new connection cannot be served, or NULL. */
const char *zk_port_outage(const struct zk_port *port);
void zk_port_add_newcomer(struct zk_client *z);
void zk_send_away(struct zk_client *z, const char *outage);

/* lockout.c */
void zk_note_no_rights(struct zk_client *z);
const char *zk_why_no_cluster(const struct server *s);
/* Returns NULL if it knows no more than the verdict of the handshake says. */
const char *zk_why_no_session(const struct zk_port *port, enum zk_verdict verdict);
/* Returns true, and drops the connection, if its first input is a handshake of TLS. */
bool zk_refuse_tls(struct zk_client *z, struct bytes input);

/* requests.c */
/* Starts the next request of a ready connection. Returns false if no more can in this turn. */
bool zk_take_next(struct zk_client *z);
/* Returns false if the next packet has to wait for the cluster, or the connection is closed. */
bool zk_await_cluster(struct zk_client *z);

/* large.c */
/* Returns false if a packet of this size has to wait, or ends the connection. */
bool zk_admit_size(struct zk_client *z, size_t size);
/* Call this when the input's front has only a part of a packet of this size. */
void zk_await_rest(struct zk_client *z, size_t size);
void zk_end_arrival(struct zk_client *z);
/* Moves the input's first packet, which has the order's body, to `out`, and encodes it there. */
struct bytes zk_encode_in_input(struct zk_client *z, const struct zk_order *order, struct buf *out);
/* Moves the request's reply, in which the body lies, to the output. */
void zk_output_in_place(struct zk_request *r, struct bytes head, struct bytes body);

/* logged_reads.c */
/* Returns true if no further request may begin until all are answered. */
bool zk_logged_reads_hold(const struct zk_client *z);
/* Numbers the order for the first packet of the input. A read may become a LOGGED_READ. */
void zk_number_order(struct zk_client *z, struct zk_order *order);
/* Sends all requests again. The first is a logged read that has failed, and none is under way. */
void zk_repeat_requests(struct zk_client *z);

/* pings.c */
/* Call this after new input has been taken as far as possible. */
void zk_pings_note_input(struct zk_client *z, uint64_t now_us);
/* Call this once when it is a request's turn. If it returns true, that gets no reply. */
bool zk_ping_was_answered(struct zk_client *z, const struct zk_request *r);

/* replies.c */
/* Appends the reply to a ping, ahead of those that are due. */
void zk_write_ping_reply(struct zk_client *z);
/* Gives the router a request that is new, or whose reply was void. */
void zk_route(struct zk_request *r, const struct zk_order *order);
/* These two add a request. The group answers the first, and this node the second. */
void zk_submit(struct zk_client *z, int32_t xid, const struct zk_order *order);
void zk_answer(struct zk_client *z, int32_t xid, int32_t error, struct bytes body);
/* Moves finished replies to the output, up to the first that has to wait. */
void zk_move_replies(struct zk_client *z);
/* Returns whether the next reply is there, and waits only for the feed. */
bool zk_awaits_feed(const struct zk_client *z);
void zk_destroy_requests(struct zk_client *z);

/* renewals.c */
void zk_renewals_init(struct zk_renewals *all);
/* Returns whether the client must hear nothing until its lease has been renewed (ZK-9). */
bool zk_lease_holds_output(const struct zk_client *z);
/* Returns whether the last packet or the output needs a renewal that is not asked for yet. */
bool zk_lease_is_due(const struct zk_client *z);
/* Asks for it, if so. */
void zk_lease_renew_if_due(struct zk_client *z);

#endif
