/*
 * Bootstrap turns the initial members into a cluster (MOVE-2). Before any node votes, each must be
 * sure that all the others mean the same data directories, so that a node whose directory was
 * emptied never votes a second time. This is a pure state machine without clock or I/O; it acts
 * through callbacks. Below, "member" means initial member.
 *
 *     RECORDING ─all have recorded the same ids, or a formed member says so─► FORMED
 *         └─refused, or storing the identity failed─► STOPPED
 *
 * Rules
 * 1. A member durably records the node id of each other member on first contact. The record is
 *    permanent for this directory: another id for that node number is refused.
 * 2. A member forms when it has recorded all ids and every other member has reported recording
 *    exactly the same. Forming is one durable write of the formed flag, cluster id and members.
 * 3. A member also forms when a formed member reports the list that it has recorded itself.
 * 4. A formed member never changes its record, and answers members that are not formed.
 * 5. Nothing is recorded from a member with a different address list or number of groups.
 * 6. A formed member communicates only with the members on its list.
 *
 * Why two clusters never exist at the same time. Identify a directory by its node id, and call a
 * list agreed when all of its directories have recorded it; only agreed lists are formed (rule 2).
 * A directory records only one complete list (rule 1), so two different agreed lists L and M share
 * no directory. One of them is the later one at every node number. Suppose instead that L[i] came
 * after M[i], but L[k] before M[k]. L[k] recorded L[i], so L[i] was created before L[k] was
 * emptied, and thus before M[k] was created. M[i] recorded M[k], so M[k] was created before M[i]
 * was emptied, and thus before L[i] was created. That is a contradiction. So when the later list is
 * formed, no directory of the earlier one is left, and a new cluster is what an operator who
 * empties them all intends. (This assumes one directory at a time at each member's address.)
 *
 * Why rule 3 is safe. The formed member counted this directory among those that had recorded its
 * list. So this directory has recorded that list and can never form another. Adopting it creates no
 * new list; it only avoids waiting for a member that is down. If the directory's own record
 * differs, it is older than what it once reported (it was restored from a copy). It is then
 * refused, because it may have voted since.
 *
 * A member that is emptied at any moment returns with a new id. Members that recorded the old id
 * refuse it. If some member did not record the old id, it never reported a complete list with that
 * id, so no agreed list holds it. The emptied member then has not voted, as no node votes before
 * FORMED.
 */
#ifndef CLUSTER_IDENTITY_BOOTSTRAP_H
#define CLUSTER_IDENTITY_BOOTSTRAP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"
#include "cluster/identity/identity.h"
#include "cluster/members/refusal.h"
#include "replication/peer/peers.h"

/*
 * The owner calls bootstrap_tick at this interval until the cluster is formed. Members that are not
 * formed resend their state and formed members answer, which makes up for messages that were lost
 * or could not be recorded on a full disk.
 */
#define BOOTSTRAP_TICK_MS 200u
#define BOOTSTRAP_TEXT_BYTES 256u

/*
 * With up to this many initial members, every node holds every key, so extra groups would gain
 * nothing and add votes to transactions. Larger clusters default to BOOTSTRAP_GROUPS groups.
 */
#define BOOTSTRAP_NODES_OF_ONE_GROUP 5u
#define BOOTSTRAP_GROUPS 16u

/* These values come from the command line. A list with one address is also a cluster of one. */
struct bootstrap_flags {
    const char *initial_members; /* --cluster; NULL: a cluster of one */
    uint32_t number;             /* this node's position in the list, from 1 */
    uint32_t groups;             /* --groups; 0: the default for the number of members */
};

/* A callback must not call into the state machine, except for bootstrap_is_formed. */
struct bootstrap_callbacks {
    /*
     * Makes identity durable before returning. NO_SPACE guarantees that the previous identity is
     * still the one on disk; the message being handled then counts as lost. Any other failure stops
     * the state machine without another callback: what is on disk is unknown, so the node halts.
     */
    enum status (*store)(void *owner, const struct identity *identity);
    /* Queues a message for an initial member; it may get lost. message is borrowed for the call. */
    void (*send)(void *owner, uint32_t number, struct bytes message);
    /* This is called once when the cluster forms, but not if it was formed before
     * bootstrap_init. */
    void (*formed)(void *owner);
    /* This is called once if the node can never become a member and must stop. reason says why and
     * what to do. */
    void (*refused)(void *owner, const char *reason);
    /* Logs a warning. A process gets at most one for each initial member. */
    void (*warning)(void *owner, const char *text);
};

enum bootstrap_state {
    BOOTSTRAP_STATE_RECORDING,
    BOOTSTRAP_STATE_FORMED,
    BOOTSTRAP_STATE_STOPPED,
};

/* The caller owns this struct. It allocates nothing that needs freeing. */
struct bootstrap {
    /* private */
    struct identity *identity;
    const struct bootstrap_callbacks *callbacks;
    void *owner;
    enum bootstrap_state state;
    uint32_t count;
    uint8_t list_digest[IDENTITY_ID_BYTES];
    bool has_said[IDENTITY_INITIAL_MEMBERS_MAX]; /* [number - 1] reported our list */
    bool is_warned[IDENTITY_INITIAL_MEMBERS_MAX];
    char reason[BOOTSTRAP_TEXT_BYTES];
};

/* Takes the first address from a --cluster list, which is NULL once it has no more. */
struct bytes bootstrap_take_address(const char **inout_list);
/* Returns the position of an address in such a list, from 1 and compared as text, or else 0. */
uint32_t bootstrap_place(const char *list, const char *address);
/*
 * Returns INVALID if there are too many addresses, if one is empty, too long, repeated or contains
 * blanks, or if the list lacks own_address. Either may be NULL.
 */
MUST_CHECK enum status bootstrap_check_list(const char *list,
                                            const char *own_address,
                                            struct error *error);

/*
 * Builds the identity of a new directory, which the caller must store before doing anything else. A
 * cluster of one is formed at once with the random cluster_id; larger clusters ignore cluster_id.
 */
void bootstrap_identity(struct identity *out_identity,
                        const struct bootstrap_flags *flags,
                        const uint8_t node_id[IDENTITY_ID_BYTES],
                        const uint8_t cluster_id[IDENTITY_ID_BYTES]);
/* Returns false if the number of groups shows that the founders were given --groups. */
bool bootstrap_has_default_groups(const struct identity *identity);

/* Returns INVALID if the flags differ from the directory's first start; the error names both. */
MUST_CHECK enum status bootstrap_check_flags(const struct identity *identity,
                                             const struct bootstrap_flags *flags,
                                             struct error *error);

/* identity (as stored), callbacks and owner must outlive f. No callback is called. */
void bootstrap_init(struct bootstrap *f,
                    struct identity *identity,
                    const struct bootstrap_callbacks *callbacks,
                    void *owner);

bool bootstrap_is_formed(const struct bootstrap *f);

/*
 * Returns true if the peer may connect. Otherwise sets *out_reason, which is valid until the next
 * bootstrap call. A formed node admits an unformed one only if it is on the member list, so that it
 * can form no other cluster.
 */
bool bootstrap_judge(struct bootstrap *f, const struct peer_hello *hello, const char **out_reason);
/* Reports that a connection to this initial member is established. */
void bootstrap_connected(struct bootstrap *f, uint32_t number);
/* Handles a message of kind MESSAGE_BOOTSTRAP. */
void bootstrap_received(struct bootstrap *f, uint32_t number, struct bytes message);
/*
 * Reports that this initial member refused us. Only REFUSAL_FINAL stops the state machine. Other
 * refusals may come from a misconfigured node, which must not take the correct ones down.
 */
void bootstrap_refused(struct bootstrap *f,
                       uint32_t number,
                       enum refusal refusal,
                       const char *reason);
/* Resends our state. Call it every BOOTSTRAP_TICK_MS until formed; later calls do nothing. */
void bootstrap_tick(struct bootstrap *f);

#endif
