#include "acl/acl.h"

#include "acl/rights.h"

static void seed(struct acl *acl, struct user *user, const char *password)
{
    acl->has_seed = true;
    acl->seed = password_digest(bytes_of_text(password));
    user->flags = USER_ON;
    user->password_count = 1;
    user->passwords[0].hash = password_hash(&user->salt, &acl->seed);
    acl_remember(acl, user, &acl->seed, &user->passwords[0].hash);
}

void acl_init(struct acl *acl, struct env *env, const struct acl_options *options)
{
    *acl = (struct acl){
        .env = env,
        .state = options->state,
        .cost = options->cost != 0 ? options->cost : PASSWORD_COST_DEFAULT,
        .secret = digest_random(env),
    };
    hasher_init(&acl->hasher, env);
    denials_init(&acl->denials);
    struct user *user =
        users_add(&acl->users, bytes_of_text(USER_DEFAULT), 0, salt_random(env, acl->cost));
    user->flags = USER_ON | USER_NOPASS;
    user->rights.size = 0;
    buf_append_text(&user->rights, RIGHTS_ALL);
    if (options->requirepass != NULL && options->requirepass[0] != '\0') {
        seed(acl, user, options->requirepass);
    }
}

void acl_deinit(struct acl *acl)
{
    users_clear(&acl->users);
    denials_trim(&acl->denials, 0);
}

static void keep_memory(struct user *user, struct user *old)
{
    for (size_t i = 0; old != NULL && i < user->password_count; i++) {
        const struct password *same = user_find_password(old, &user->passwords[i].hash);
        user->passwords[i] = same != NULL ? *same : user->passwords[i];
    }
}

void acl_install(struct acl *acl, struct users *users, int64_t version)
{
    if (version > acl->version) {
        struct users old = acl->users;
        for (size_t i = 0; i < users->count; i++) {
            keep_memory(users->all[i], users_find(&old, buf_bytes(&users->all[i]->name)));
        }
        acl->users = *users;
        acl->version = version;
        *users = old;
        if (acl->changed != NULL) {
            acl->changed(acl->owner);
        }
        acl->has_missed_them = false;
    }
    users_clear(users);
}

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
