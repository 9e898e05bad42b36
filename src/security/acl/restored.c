#include "security/acl/restored.h"

#include "security/acl/rights.h"
#include "security/acl/rules.h"

static bool are_words(struct bytes list, const char *firsts)
{
    struct bytes word;
    while (rights_split(&list, ' ', &word)) {
        if (word.size == 0 || word.data[0] == '\0' || strchr(firsts, word.data[0]) == NULL) {
            return false;
        }
    }
    return true;
}

static bool is_well_formed(const struct user *user)
{
    struct bytes rights = buf_bytes(&user->rights);
    struct selector s;
    bool is_good =
        (user->flags & ~USER_ORDERS) < USER_REMOVED && rules_allow_word(buf_bytes(&user->name));
    while (is_good && rights_next_selector(&rights, &s)) {
        is_good = are_words(s.keys, RIGHTS_ANY "0123") && are_words(s.channels, RIGHTS_ANY "&") &&
                  s.commands.size > 0 && are_words(s.commands, "+-");
    }
    return is_good;
}

bool restored_decode(struct users *restored, struct bytes stored)
{
    bool is_good = stored.size <= LIMIT_USERS_BYTES && users_decode(restored, stored);
    for (size_t i = 0; is_good && i < restored->count; i++) {
        is_good = is_well_formed(restored->all[i]);
    }
    return is_good;
}

static bool needs_password(const struct user *user)
{
    return (user->flags & USER_NOPASS) == 0;
}

/* Hashes with different salts cannot be merged, so one side gives all passwords and presets. */
static void choose_passwords(struct users *restored,
                             const struct users *current,
                             const struct digest *preset)
{
    struct user *user = users_default(restored);
    const struct user *own = users_default(current);
    bool knows_preset =
        preset != NULL && needs_password(user) &&
        (users_have_preset(restored, preset) || user_find_password(user, preset) != NULL);
    if (knows_preset) {
        (void)users_add_preset(restored, preset);
    } else if (needs_password(own)) {
        user->flags &= (uint8_t)~USER_NOPASS;
        user->salt = own->salt;
        user->password_count = own->password_count;
        memcpy(user->passwords, own->passwords, sizeof user->passwords);
        restored->preset_count = 0; /* A patch without presets leaves the current ones. */
    }
}

void restored_to_patch(struct users *restored,
                       const struct users *current,
                       int64_t version,
                       const struct digest *preset)
{
    choose_passwords(restored, current, preset);
    /* A version of the old cluster could come again here, and hide a namesake (ACL-4). */
    for (size_t i = 0; i < restored->count; i++) {
        const struct user *own = users_find(current, buf_bytes(&restored->all[i]->name));
        restored->all[i]->born = own != NULL ? own->born : (uint64_t)version;
    }
    if (user_is_open(users_default(current)) && !user_is_open(users_default(restored))) {
        /* As a new user it loses the connections that were let in while the cluster was empty. */
        users_default(restored)->born = (uint64_t)version;
    }
    for (size_t i = 0; i < current->count; i++) {
        struct bytes name = buf_bytes(&current->all[i]->name);
        if (users_find(restored, name) == NULL) {
            users_add(restored, name, 0, current->all[i]->salt)->flags = USER_REMOVED;
        }
    }
}
