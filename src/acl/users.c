#include "acl/users.h"

#include "acl/rights.h"
#include "base/assert.h"
#include "base/endian.h"
#include "base/mem.h"

#define FORMAT 1u

enum user_field {
    AT_BORN = 0,
    AT_FLAGS = 8,
    AT_PASSWORD_COUNT = 9,
    AT_NAME_BYTES = 10,
    AT_RIGHTS_BYTES = 14,
    AT_COST = 18,
    AT_SALT = 19,
    HEAD_BYTES = AT_SALT + SALT_BYTES, /* followed by name, rights and hashes */
};

/* ---- the set --------------------------------------------------------------------------------- */

static void user_destroy(struct user *user)
{
    buf_deinit(&user->name);
    buf_deinit(&user->rights);
    mem_free(user);
}

void users_clear(struct users *u)
{
    for (size_t i = 0; i < u->count; i++) {
        user_destroy(u->all[i]);
    }
    mem_free((void *)u->all);
    *u = (struct users){0};
}

/* Returns the position of the first user whose name is not before this one. */
static size_t place_of(const struct users *u, struct bytes name)
{
    size_t low = 0;
    for (size_t high = u->count; low < high;) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(buf_bytes(&u->all[middle]->name), name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct user *users_find(const struct users *u, struct bytes name)
{
    size_t at = place_of(u, name);
    return at < u->count && bytes_equal(buf_bytes(&u->all[at]->name), name) ? u->all[at] : NULL;
}

struct user *users_add(struct users *u, struct bytes name, uint64_t born, struct salt salt)
{
    struct user *user = mem_alloc_zero(sizeof *user);
    size_t at = place_of(u, name);
    user->born = born;
    user->salt = salt;
    buf_init(&user->name, LIMIT_USER_NAME_BYTES);
    buf_init(&user->rights, SIZE_MAX / 2);
    buf_append_bytes(&user->name, name);
    buf_append_text(&user->rights, RIGHTS_NONE);
    u->all = (struct user **)mem_realloc((void *)u->all, (u->count + 1) * sizeof(struct user *));
    memmove((void *)&u->all[at + 1], (void *)&u->all[at], (u->count - at) * sizeof(struct user *));
    u->all[at] = user;
    u->count++;
    return user;
}

bool users_remove(struct users *u, struct bytes name)
{
    size_t at = place_of(u, name);
    if (users_find(u, name) == NULL) {
        return false;
    }
    user_destroy(u->all[at]);
    u->count--;
    memmove((void *)&u->all[at], (void *)&u->all[at + 1], (u->count - at) * sizeof(struct user *));
    return true;
}

bool users_have_seed(const struct users *u, const struct digest *hash)
{
    for (size_t i = 0; i < u->seed_count; i++) {
        if (digest_equal(&u->seeds[i], hash)) {
            return true;
        }
    }
    return false;
}

bool users_add_seed(struct users *u, const struct digest *hash)
{
    if (users_have_seed(u, hash)) {
        return false;
    }
    if (u->seed_count == USERS_SEEDS_MAX) {
        memmove(u->seeds, u->seeds + 1, --u->seed_count * sizeof u->seeds[0]);
    }
    u->seeds[u->seed_count++] = *hash;
    return true;
}

void user_set_only_password(struct user *user, const struct digest *hash)
{
    user->flags &= (uint8_t)~USER_NOPASS;
    user->password_count = 1;
    user->passwords[0] = (struct password){.hash = *hash};
}

struct password *user_find_password(struct user *user, const struct digest *hash)
{
    for (size_t i = 0; i < user->password_count; i++) {
        if (digest_equal(&user->passwords[i].hash, hash)) {
            return &user->passwords[i];
        }
    }
    return NULL;
}

/* ---- the stored form ------------------------------------------------------------------------- */

static void encode_user(const struct user *user, struct buf *out)
{
    uint8_t head[HEAD_BYTES] = {
        [AT_FLAGS] = user->flags,
        [AT_PASSWORD_COUNT] = (uint8_t)user->password_count,
        [AT_COST] = user->salt.cost,
    };
    put_u64_le(head + AT_BORN, user->born);
    put_u32_le(head + AT_NAME_BYTES, (uint32_t)user->name.size);
    put_u32_le(head + AT_RIGHTS_BYTES, (uint32_t)user->rights.size);
    memcpy(head + AT_SALT, user->salt.bytes, SALT_BYTES);
    buf_append(out, head, sizeof head);
    buf_append_bytes(out, buf_bytes(&user->name));
    buf_append_bytes(out, buf_bytes(&user->rights));
    for (size_t i = 0; i < user->password_count; i++) {
        buf_append(out, user->passwords[i].hash.bytes, DIGEST_BYTES);
    }
}

void users_encode(const struct users *u, struct buf *out)
{
    uint8_t head[] = {FORMAT, (uint8_t)u->seed_count};
    buf_append(out, head, sizeof head);
    buf_append(out, u->seeds, u->seed_count * DIGEST_BYTES);
    for (size_t i = 0; i < u->count; i++) {
        encode_user(u->all[i], out);
    }
}

static bool take(struct bytes *rest, size_t size, size_t size_max, struct bytes *out)
{
    if (size > size_max || size > rest->size) {
        return false;
    }
    *out = bytes_of(rest->data, size);
    *rest = bytes_of(rest->data + size, rest->size - size);
    return true;
}

static bool decode_user(struct users *u, struct bytes *rest)
{
    struct bytes head;
    struct bytes name;
    struct bytes rights;
    struct bytes hashes;
    if (!take(rest, HEAD_BYTES, HEAD_BYTES, &head)) {
        return false;
    }
    size_t count = head.data[AT_PASSWORD_COUNT];
    struct salt salt = {.cost = head.data[AT_COST]};
    if (salt.cost == 0 || salt.cost > PASSWORD_COST_MAX || count > LIMIT_USER_PASSWORDS ||
        !take(rest, get_u32_le(head.data + AT_NAME_BYTES), LIMIT_USER_NAME_BYTES, &name) ||
        !take(rest, get_u32_le(head.data + AT_RIGHTS_BYTES), LIMIT_RIGHTS_BYTES, &rights) ||
        !take(rest, count * DIGEST_BYTES, SIZE_MAX, &hashes) || rights.size == 0 ||
        u->count == LIMIT_USERS || place_of(u, name) < u->count) {
        return false;
    }
    memcpy(salt.bytes, head.data + AT_SALT, SALT_BYTES);
    struct user *user = users_add(u, name, get_u64_le(head.data + AT_BORN), salt);
    user->flags = head.data[AT_FLAGS];
    user->password_count = count;
    for (size_t i = 0; i < count; i++) {
        memcpy(user->passwords[i].hash.bytes, hashes.data + i * DIGEST_BYTES, DIGEST_BYTES);
    }
    user->rights.size = 0;
    buf_append_bytes(&user->rights, rights);
    return true;
}

bool users_decode(struct users *u, struct bytes rest)
{
    struct bytes head;
    struct bytes seeds;
    ensure(u->count == 0);
    if (!take(&rest, 2, 2, &head) || head.data[0] != FORMAT ||
        !take(&rest, (size_t)head.data[1] * DIGEST_BYTES, sizeof u->seeds, &seeds)) {
        return false;
    }
    u->seed_count = bytes_copy(u->seeds, seeds).size / DIGEST_BYTES;
    while (rest.size > 0) {
        if (!decode_user(u, &rest)) {
            return false;
        }
    }
    return users_default(u) != NULL;
}
