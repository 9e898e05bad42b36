/* The users of a cluster, and their stored form (docs/internals/disk-format.md). */
#ifndef ACL_USERS_H
#define ACL_USERS_H

#include "base/limits.h"
#include "security/acl/password.h"

#define USER_DEFAULT "default"
/*
 * The cluster remembers this many values of --requirepass, so that a restart with an old one
 * changes no password.
 */
#define USERS_PRESETS_MAX 16u

/* These numbers are stored, so only append to them. */
enum user_flags {
    USER_ON = 1u << 0,
    USER_NOPASS = 1u << 1,
    /* These two are only shown, because RESTORE checks every payload. */
    USER_SKIPS_SANITIZING = 1u << 2,
    USER_SANITIZES = 1u << 3,
    USER_REMOVED = 1u << 4, /* Only a patch has such users. */
    /* From LEVEL_PIPELINES on, one of these two may give the default of CLIENT ORDER. */
    USER_ORDER_KEY = 1u << 5,
    USER_ORDER_STRICT = 1u << 6,
    USER_ORDERS = USER_ORDER_KEY | USER_ORDER_STRICT,
    USER_HAS_SASL = 1u << 7, /* Only the stored form has this, from LEVEL_SASL on. */
};

struct password {
    struct digest hash;
    struct sasl_secret sasl; /* Only some passwords have one (ACL-12). */
    struct digest tag;       /* only in this process, and only if is_remembered */
    bool is_remembered;
};

struct user {
    struct buf name;
    uint64_t born; /* the version that created it, which tells it from a namesake; 0 for default */
    uint8_t flags;
    struct salt salt;
    size_t password_count;
    struct password passwords[LIMIT_USER_PASSWORDS];
    struct buf rights; /* acl/rights.h */
};

struct users {
    struct user **all; /* sorted by name */
    size_t count;
    /* These are hashes, with the salt of the default user, of what --requirepass has set. */
    size_t preset_count;
    struct digest presets[USERS_PRESETS_MAX];
};

/* Frees the users and leaves none. A struct that is all zeros has none. */
void users_clear(struct users *u);
struct user *users_find(const struct users *u, struct bytes name);
static inline struct user *users_default(const struct users *u)
{
    return users_find(u, bytes_of_text(USER_DEFAULT));
}
/* Adds a user who is off and may do nothing. The name must be new. */
struct user *users_add(struct users *u, struct bytes name, uint64_t born, struct salt salt);
/* Returns false if there is no such user. */
bool users_remove(struct users *u, struct bytes name);
bool users_have_preset(const struct users *u, const struct digest *hash);
/* Returns false if the hash is among the presets already. */
bool users_add_preset(struct users *u, const struct digest *hash);

void users_encode(const struct users *u, struct buf *out);
/* Fills an empty struct. After false it must be cleared. */
MUST_CHECK bool users_decode(struct users *u, struct bytes stored);

/*
 * A patch is a struct users with only those that a change adds, replaces or removes. If it has
 * presets, they replace all earlier ones.
 */
/* Adds a copy of the user, whose name must be new. */
struct user *users_add_copy(struct users *u, const struct user *user);
void users_copy_presets(struct users *u, const struct users *from);
/* Works like users_decode, but adds to the patch, whose namesakes are replaced. */
MUST_CHECK bool users_decode_patch(struct users *patch, struct bytes stored);
/* Encodes the users as they would be with the patch. */
void users_encode_patched(const struct users *u, const struct users *patch, struct buf *out);
bool users_would_change(const struct users *u, const struct users *patch);
/* Afterwards the patch holds the users that it has displaced, and can only be cleared. */
void users_patch(struct users *u, struct users *patch);

struct users_size {
    size_t count;
    size_t bytes; /* of the stored form */
};
size_t users_bytes(const struct users *u);
/* Returns the size with the patch. `bytes` is users_bytes(u), which would take a walk over all. */
struct users_size users_size_patched(const struct users *u,
                                     size_t bytes,
                                     const struct users *patch);

struct password *user_find_password(struct user *user, const struct digest *hash);
bool user_has_sasl_secret(const struct user *user);
void user_set_only_password(struct user *user, const struct digest *hash);
/* Anybody may be this user. */
static inline bool user_is_open(const struct user *user)
{
    return (user->flags & (USER_ON | USER_NOPASS)) == (USER_ON | USER_NOPASS);
}

/* user_text.c */
/* Appends the user's line of ACL LIST, which leaves the passwords out. */
void user_describe(const struct user *user, struct buf *out);
/* Writes the reply to ACL GETUSER. */
void user_write_reply(const struct user *user, uint8_t resp, struct buf *reply);
/* This stands for a password wherever Redis would show it or its hash. */
#define PASSWORD_SHOWN "(hidden)"

#endif
