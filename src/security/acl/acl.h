/*
 * This is what a node knows of the cluster's users, and for how long it may rely on that. The
 * gateway keeps it up to date, and the server goes by it.
 */
#ifndef ACL_ACL_H
#define ACL_ACL_H

#include "security/acl/denials.h"
#include "security/acl/hasher.h"
#include "security/acl/users.h"

/* A change holds everywhere within 2 s (ACL-2). The rest allows for clocks of different rates. */
#define ACL_LEASE_MS 1900u
#define ACL_RENEW_MS 400u

enum acl_state {
    ACL_OPEN,    /* No users are stored, and other nodes would tell if that were to change. */
    ACL_UNSURE,  /* The same was true before the node started, so it has to ask once. */
    ACL_GUARDED, /* Users may be stored, so the node needs a lease. It never leaves this state. */
};

/* This says what a node's --requirepass may do to the stored users (ACL-5, ACL-6). */
enum acl_seeding {
    ACL_PRESET_CHANGES, /* The node has run before, so a new value is the operator's change. */
    ACL_PRESET_FOUNDS,  /* It is a founder's first start, which replaces no password. */
    ACL_PRESET_JOINS,   /* Nor does that of a node that joins, and its later starts will not. */
    ACL_PRESET_RESETS,  /* The default user gets the password and all rights, whatever it had. */
};

struct acl_options {
    enum acl_state state;
    const char *requirepass; /* NULL or empty if there is none */
    uint8_t cost;            /* of new users' passwords; 0 selects PASSWORD_COST_DEFAULT */
    enum acl_seeding seeding;
    bool offers_sasl;           /* The node has a port for ZooKeeper's clients. */
    struct bytes saved;         /* the stored form of the users before this start, or empty */
    uint32_t guess_interval_ms; /* see acl/throttle.h; 0 for no throttle */
    bool takes_certificates;    /* A certificate can choose the user. */
};

struct acl {
    struct env *env;
    enum acl_state state;
    struct users users;
    struct users saved;    /* those from before this start, until any are read (ACL-11) */
    size_t users_bytes;    /* of the stored form of `users` */
    int64_t version;       /* of those users; at 0 they are only the default user */
    int64_t version_heard; /* Another node has said that this one is stored. */
    uint64_t lease_until_us;
    uint64_t open_until_us; /* when the node left ACL_OPEN, or 0 */
    bool has_missed_them;   /* The first users were stored while this node was away. */
    bool has_preset;        /* --requirepass has yet to be brought into the stored users. */
    struct digest preset;
    struct sasl_secret preset_sasl; /* This is never stored. */
    bool offers_sasl; /* This node, or one that it has met, has a port for ZooKeeper's clients. */
    enum acl_seeding seeding;
    uint8_t cost;
    bool takes_certificates;   /* as of the start */
    struct throttle *throttle; /* may be NULL */
    struct hasher hasher;
    struct denials denials;
    /* This may be NULL. The old users are freed after the call. */
    void (*changed)(void *owner);
    void *owner;
    /* private */
    struct digest secret;
};

/* With requirepass this runs scrypt once, so call it before clients are served. */
void acl_init(struct acl *acl, struct env *env, const struct acl_options *options);
/* Frees memory and does nothing else. */
void acl_deinit(struct acl *acl);

/* Returns whether no change can have been acknowledged without this node for over 2 s. */
static inline bool acl_is_current(const struct acl *acl, uint64_t now_us)
{
    return acl->state == ACL_OPEN ||
           (now_us < acl->lease_until_us && acl->version >= acl->version_heard && !acl->has_preset);
}

/* Returns the latest users that the node knows. While it is current, these are `users`. */
static inline const struct users *acl_last_users(const struct acl *acl)
{
    return acl->saved.count > 0 ? &acl->saved : &acl->users;
}

/* Without this, the node has only heard that there are users, and its default user is made up. */
static inline bool acl_knows_users(const struct acl *acl)
{
    return acl->state != ACL_GUARDED || acl->version > 0 || acl->has_preset || acl->saved.count > 0;
}

/* Returns what CONFIG GET shows as requirepass. */
static inline const char *acl_shown_password(const struct acl *acl)
{
    return (users_default(acl_last_users(acl))->flags & USER_NOPASS) != 0 ? "" : PASSWORD_SHOWN;
}

/* Takes the users over if their version is newer. They are cleared in any case. */
void acl_install(struct acl *acl, struct users *users, int64_t version);
/* Does the same with a patch that holds all changes between this node's version and that one. */
void acl_install_patch(struct acl *acl, struct users *patch, int64_t version);

/* Edits a patch with the default user and the presets. The preset's hash has that user's salt. */
void acl_apply_preset(const struct acl *acl, struct users *users, const struct digest *hash);
/* Returns NULL if a node may join whose --requirepass has this hash, and otherwise why not. */
const char *acl_objection_to_preset(const struct acl *acl, const struct digest *hash);

/*
 * Returns true if the password is right as far as that is known without scrypt. `out_is_sure` says
 * whether false is final, too.
 */
bool acl_knows_password(const struct acl *acl,
                        const struct user *user,
                        const struct digest *digest,
                        bool *out_is_sure);
/* If the hash is that of one of the user's passwords, that one is known from now on. */
void acl_remember(const struct acl *acl,
                  struct user *user,
                  const struct digest *digest,
                  const struct digest *hash);
/* Returns whether this node could check each of the user's passwords by SASL. */
bool acl_has_sasl_secrets(const struct acl *acl, const struct user *user);

#endif
