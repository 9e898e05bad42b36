#include "security/acl/acl.h"

#include "security/acl/digest_md5.h"
#include "security/acl/rights.h"
#include "security/acl/throttle.h"
#include "security/audit/log.h"

static bool takes_preset(const struct acl *acl,
                         const struct users *users,
                         const struct digest *hash)
{
    return (users_default(users)->flags & USER_NOPASS) != 0 ||
           (acl->seeding == ACL_PRESET_CHANGES && !users_have_preset(users, hash));
}

static void give_all_rights(struct user *user)
{
    user->flags |= USER_ON;
    user->rights.size = 0;
    buf_append_text(&user->rights, RIGHTS_ALL);
}

/* The saved users take the preset only if the stored ones would, so an old value stays invalid. */
static void preset_saved(struct acl *acl, const struct digest *hash)
{
    struct user *user = users_default(&acl->saved);
    if (acl->seeding == ACL_PRESET_RESETS) {
        give_all_rights(user);
    }
    if (acl->seeding == ACL_PRESET_RESETS || takes_preset(acl, &acl->saved, hash)) {
        user_set_only_password(user, hash);
    }
    acl_remember(acl, user, &acl->preset, hash);
}

static void preset(struct acl *acl, struct user *user, const char *password)
{
    acl->has_preset = true;
    acl->preset = password_digest(bytes_of_text(password));
    acl->preset_sasl = digest_md5_secret(buf_bytes(&user->name), bytes_of_text(password));
    struct digest hash = password_hash(&user->salt, &acl->preset);
    user_set_only_password(user, &hash);
    acl_remember(acl, user, &acl->preset, &hash);
    if (acl->saved.count > 0) {
        preset_saved(acl, &hash);
    }
}

void acl_init(struct acl *acl, struct env *env, const struct acl_options *options)
{
    *acl = (struct acl){
        .env = env,
        .state = options->state,
        .cost = options->cost != 0 ? options->cost : PASSWORD_COST_DEFAULT,
        .seeding = options->seeding,
        .offers_sasl = options->offers_sasl,
        .takes_certificates = options->takes_certificates,
        .secret = digest_random(env),
    };
    if (options->guess_interval_ms > 0) {
        acl->throttle = throttle_create(options->guess_interval_ms, &acl->secret);
    }
    hasher_init(&acl->hasher, env);
    denials_init(&acl->denials);
    struct user *user =
        users_add(&acl->users, bytes_of_text(USER_DEFAULT), 0, salt_random(env, acl->cost));
    user->flags = USER_NOPASS;
    give_all_rights(user);
    if (options->saved.size > 0 && users_decode(&acl->saved, options->saved)) {
        user->salt = users_default(&acl->saved)->salt; /* One hash of the preset then fits both. */
    } else {
        users_clear(&acl->saved);
    }
    if (options->requirepass != NULL && options->requirepass[0] != '\0') {
        preset(acl, user, options->requirepass);
    }
    acl->users_bytes = users_bytes(&acl->users);
}

void acl_deinit(struct acl *acl)
{
    users_clear(&acl->users);
    users_clear(&acl->saved);
    denials_trim(&acl->denials, 0);
    throttle_destroy(acl->throttle);
    acl->throttle = NULL;
}

static void keep_memory(struct user *user, struct user *old)
{
    for (size_t i = 0; old != NULL && i < user->password_count; i++) {
        const struct password *same = user_find_password(old, &user->passwords[i].hash);
        if (same != NULL) {
            user->passwords[i].tag = same->tag;
            user->passwords[i].is_remembered = same->is_remembered;
        }
    }
}

static void keep_memories(const struct acl *acl, struct users *users)
{
    for (size_t i = 0; i < users->count; i++) {
        keep_memory(users->all[i],
                    users_find(acl_last_users(acl), buf_bytes(&users->all[i]->name)));
    }
}

static void announce(struct acl *acl, int64_t version)
{
    acl->version = version;
    users_clear(&acl->saved);
    if (acl->changed != NULL) {
        acl->changed(acl->owner);
    }
    acl->has_missed_them = false;
}

void acl_install(struct acl *acl, struct users *users, int64_t version)
{
    if (version > acl->version) {
        struct users old = acl->users;
        keep_memories(acl, users);
        acl->users_bytes = users_bytes(users);
        acl->users = *users;
        *users = old;
        announce(acl, version);
    }
    users_clear(users);
}

void acl_install_patch(struct acl *acl, struct users *patch, int64_t version)
{
    if (version > acl->version) {
        keep_memories(acl, patch);
        acl->users_bytes = users_size_patched(&acl->users, acl->users_bytes, patch).bytes;
        users_patch(&acl->users, patch);
        announce(acl, version);
    }
    users_clear(patch);
}

/* ---- the preset --------------------------------------------------------------------------------
 */

static bool can_anybody_log_in(const struct acl *acl)
{
    const struct users *users = &acl->users;
    for (size_t i = 0; i < users->count; i++) {
        const struct user *user = users->all[i];
        bool has_proof = user->password_count > 0 || acl->takes_certificates;
        if (user_is_open(user) || ((user->flags & USER_ON) != 0 && has_proof)) {
            return true;
        }
    }
    return false;
}

static void reset_default(const struct acl *acl, struct user *user, const struct digest *hash)
{
    user_set_only_password(user, hash);
    give_all_rights(user);
    audit_note(acl->env, AUDIT_EVENT_USERS, USER_DEFAULT, "--reset-default-user is applied");
    env_log(acl->env,
            ENV_LEVEL_WARNING,
            "the user default is reset to this node's password and all rights; take "
            "--reset-default-user out of the options, or the next start does that again");
}

void acl_apply_preset(const struct acl *acl, struct users *users, const struct digest *hash)
{
    struct user *user = users_default(users);
    bool is_locked_out = !can_anybody_log_in(acl);
    bool is_valid = user_find_password(user, hash) != NULL;
    bool is_known = users_have_preset(users, hash);
    bool is_taken = takes_preset(acl, users, hash);
    /* Of founders that differ, the one that is right must still be able to correct the others. */
    if (is_taken || is_valid || acl->seeding != ACL_PRESET_FOUNDS) {
        (void)users_add_preset(users, hash);
    }
    if (acl->seeding == ACL_PRESET_RESETS) {
        reset_default(acl, user, hash);
    } else if (is_taken) {
        audit_note(acl->env, AUDIT_EVENT_USERS, USER_DEFAULT, "--requirepass is applied");
        user_set_only_password(user, hash);
        if (is_locked_out && !is_known && acl->seeding == ACL_PRESET_CHANGES) {
            user->flags |= USER_ON;
            env_log(acl->env, ENV_LEVEL_WARNING, "nobody could log in, so default is on again");
        }
    } else if (is_locked_out) {
        env_log(acl->env,
                ENV_LEVEL_WARNING,
                "nobody can log in; start one node with --reset-default-user");
    } else if (!is_valid) {
        env_log(acl->env,
                ENV_LEVEL_WARNING,
                "the password of --requirepass is not valid%s",
                is_known ? " any more: it has been changed since" : ": the cluster has another");
    }
}

/* An earlier value of the option changes nothing, and other nodes may well still have it. */
const char *acl_objection_to_preset(const struct acl *acl, const struct digest *hash)
{
    struct user *user = users_default(&acl->users);
    if (user_is_open(user)) {
        return "it has a password, but the cluster has none; leave out --requirepass, or first "
               "give the cluster that password";
    }
    bool fits = (user->flags & USER_NOPASS) != 0 || user_find_password(user, hash) != NULL ||
                users_have_preset(&acl->users, hash);
    return fits ? NULL : "its password is not the cluster's; correct its --requirepass";
}

/* ---- logging in ------------------------------------------------------------------------------ */

bool acl_knows_password(const struct acl *acl,
                        const struct user *user,
                        const struct digest *digest,
                        bool *out_is_sure)
{
    *out_is_sure = true;
    if (user == NULL || (user->flags & USER_ON) == 0 || user_is_open(user)) {
        return user != NULL && user_is_open(user);
    }
    struct digest tag = password_tag(&acl->secret, digest);
    for (size_t i = 0; i < user->password_count; i++) {
        const struct password *p = &user->passwords[i];
        if (p->is_remembered && digest_equal(&p->tag, &tag)) {
            *out_is_sure = true;
            return true;
        }
        *out_is_sure = *out_is_sure && p->is_remembered;
    }
    return false;
}

void acl_remember(const struct acl *acl,
                  struct user *user,
                  const struct digest *digest,
                  const struct digest *hash)
{
    struct password *p = user_find_password(user, hash);
    if (p != NULL) {
        p->tag = password_tag(&acl->secret, digest);
        p->is_remembered = true;
    }
}

bool acl_has_sasl_secrets(const struct acl *acl, const struct user *user)
{
    struct digest tag = password_tag(&acl->secret, &acl->preset);
    for (size_t i = 0; i < user->password_count; i++) {
        const struct password *p = &user->passwords[i];
        bool is_preset = user == users_default(&acl->users) && digest_equal(&p->tag, &tag);
        if (!is_preset && !sasl_secret_is_set(&p->sasl)) {
            return false;
        }
    }
    return true;
}
