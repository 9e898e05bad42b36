#include "security/acl/users.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "security/acl/rights.h"

#define FORMAT 1u
#define SET_HEAD_BYTES 2u
#define HEAD_BYTES (19u + SALT_BYTES) /* of a user; followed by name, rights, hashes, secrets */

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

/* Takes the user over, and returns the namesake that it displaces, or NULL. */
static struct user *put(struct users *u, struct user *user)
{
    struct bytes name = buf_bytes(&user->name);
    size_t at = place_of(u, name);
    struct user *old = NULL;
    if (at < u->count && bytes_equal(buf_bytes(&u->all[at]->name), name)) {
        old = u->all[at];
    } else {
        u->all =
            (struct user **)mem_realloc((void *)u->all, (u->count + 1) * sizeof(struct user *));
        memmove((void *)&u->all[at + 1],
                (void *)&u->all[at],
                (u->count - at) * sizeof(struct user *));
        u->count++;
    }
    u->all[at] = user;
    return old;
}

struct user *users_add(struct users *u, struct bytes name, uint64_t born, struct salt salt)
{
    struct user *user = mem_alloc_zero(sizeof *user);
    user->born = born;
    user->salt = salt;
    buf_init(&user->name, LIMIT_USER_NAME_BYTES);
    buf_init(&user->rights, BUF_UNBOUNDED);
    buf_append_bytes(&user->name, name);
    buf_append_text(&user->rights, RIGHTS_NONE);
    const struct user *namesake = put(u, user);
    ensure(namesake == NULL);
    return user;
}

struct user *users_add_copy(struct users *u, const struct user *user)
{
    struct user *copy = users_add(u, buf_bytes(&user->name), user->born, user->salt);
    copy->flags = user->flags;
    copy->password_count = user->password_count;
    memcpy(copy->passwords, user->passwords, sizeof copy->passwords);
    copy->rights.size = 0;
    buf_append_bytes(&copy->rights, buf_bytes(&user->rights));
    return copy;
}

static bool is_removed(const struct user *user)
{
    return (user->flags & USER_REMOVED) != 0;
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

bool users_have_preset(const struct users *u, const struct digest *hash)
{
    for (size_t i = 0; i < u->preset_count; i++) {
        if (digest_equal(&u->presets[i], hash)) {
            return true;
        }
    }
    return false;
}

bool users_add_preset(struct users *u, const struct digest *hash)
{
    if (users_have_preset(u, hash)) {
        return false;
    }
    if (u->preset_count == USERS_PRESETS_MAX) {
        memmove(u->presets, u->presets + 1, --u->preset_count * sizeof u->presets[0]);
    }
    u->presets[u->preset_count++] = *hash;
    return true;
}

void users_copy_presets(struct users *u, const struct users *from)
{
    if (from->preset_count > 0) {
        u->preset_count = from->preset_count;
        memcpy(u->presets, from->presets, sizeof u->presets);
    }
}

void user_set_only_password(struct user *user, const struct digest *hash)
{
    const struct password *known = user_find_password(user, hash);
    struct sasl_secret sasl = known != NULL ? known->sasl : (struct sasl_secret){0};
    user->flags &= (uint8_t)~USER_NOPASS;
    user->password_count = 1;
    user->passwords[0] = (struct password){.hash = *hash, .sasl = sasl};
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

bool user_has_sasl_secret(const struct user *user)
{
    for (size_t i = 0; i < user->password_count; i++) {
        if (sasl_secret_is_set(&user->passwords[i].sasl)) {
            return true;
        }
    }
    return false;
}

/* ---- the stored form ------------------------------------------------------------------------- */

/* If any password has a SASL secret, one is stored for each. */
static size_t secret_count(const struct user *user)
{
    return user_has_sasl_secret(user) ? user->password_count : 0;
}

static void encode_user(const struct user *user, struct buf *out)
{
    size_t secrets = secret_count(user);
    struct encoder e = encoder_append(out, HEAD_BYTES);
    encode_u64(&e, user->born);
    encode_u8(&e, (uint8_t)(user->flags | (secrets > 0 ? USER_HAS_SASL : 0)));
    encode_u8(&e, (uint8_t)user->password_count);
    encode_u32(&e, (uint32_t)user->name.size);
    encode_u32(&e, (uint32_t)user->rights.size);
    encode_u8(&e, user->salt.cost);
    encode_bytes(&e, bytes_of(user->salt.bytes, SALT_BYTES));
    buf_append_bytes(out, buf_bytes(&user->name));
    buf_append_bytes(out, buf_bytes(&user->rights));
    for (size_t i = 0; i < user->password_count; i++) {
        buf_append(out, user->passwords[i].hash.bytes, DIGEST_BYTES);
    }
    for (size_t i = 0; i < secrets; i++) {
        buf_append(out, user->passwords[i].sasl.bytes, SASL_SECRET_BYTES);
    }
}

static void encode_presets(const struct users *u, struct buf *out)
{
    uint8_t head[SET_HEAD_BYTES] = {FORMAT, (uint8_t)u->preset_count};
    buf_append(out, head, sizeof head);
    buf_append(out, u->presets, u->preset_count * DIGEST_BYTES);
}

void users_encode(const struct users *u, struct buf *out)
{
    users_encode_patched(u, &(struct users){0}, out);
}

void users_encode_patched(const struct users *u, const struct users *patch, struct buf *out)
{
    size_t at = 0;
    encode_presets(patch->preset_count > 0 ? patch : u, out);
    for (size_t i = 0; i < patch->count; i++) {
        struct bytes name = buf_bytes(&patch->all[i]->name);
        for (size_t end = place_of(u, name); at < end; at++) {
            encode_user(u->all[at], out);
        }
        at += users_find(u, name) != NULL ? 1 : 0;
        if (!is_removed(patch->all[i])) {
            encode_user(patch->all[i], out);
        }
    }
    for (; at < u->count; at++) {
        encode_user(u->all[at], out);
    }
}

static size_t user_bytes(const struct user *user)
{
    return HEAD_BYTES + user->name.size + user->rights.size + user->password_count * DIGEST_BYTES +
           secret_count(user) * SASL_SECRET_BYTES;
}

size_t users_bytes(const struct users *u)
{
    size_t bytes = SET_HEAD_BYTES + u->preset_count * DIGEST_BYTES;
    for (size_t i = 0; i < u->count; i++) {
        bytes += user_bytes(u->all[i]);
    }
    return bytes;
}

static bool decode_user(struct users *u, struct decoder *d)
{
    uint64_t born = decode_u64(d);
    uint8_t flags = decode_u8(d);
    size_t count = decode_u8(d);
    uint32_t name_bytes = decode_u32(d);
    uint32_t rights_bytes = decode_u32(d);
    struct salt salt = {.cost = decode_u8(d)};
    decode_into(d, salt.bytes, SALT_BYTES);
    struct bytes name = decode_bytes(d, name_bytes);
    struct bytes rights = decode_bytes(d, rights_bytes);
    struct bytes hashes = decode_bytes(d, count * DIGEST_BYTES);
    if (d->has_failed || salt.cost == 0 || salt.cost > PASSWORD_COST_MAX ||
        count > LIMIT_USER_PASSWORDS || name.size > LIMIT_USER_NAME_BYTES || rights.size == 0 ||
        rights.size > LIMIT_RIGHTS_BYTES || u->count == LIMIT_USERS ||
        place_of(u, name) < u->count) {
        return false;
    }
    struct user *user = users_add(u, name, born, salt);
    user->flags = flags & (uint8_t)~USER_HAS_SASL;
    user->password_count = count;
    for (size_t i = 0; i < count; i++) {
        memcpy(user->passwords[i].hash.bytes, hashes.data + i * DIGEST_BYTES, DIGEST_BYTES);
    }
    user->rights.size = 0;
    buf_append_bytes(&user->rights, rights);
    bool has_secrets = (flags & USER_HAS_SASL) != 0;
    for (size_t i = 0; has_secrets && i < count; i++) {
        decode_into(d, user->passwords[i].sasl.bytes, SASL_SECRET_BYTES);
    }
    return !has_secrets || secret_count(user) > 0;
}

static bool decode(struct users *u, struct bytes stored)
{
    ensure(u->count == 0);
    struct decoder d = decoder_of(stored);
    decoder_require(&d, decode_u8(&d) == FORMAT);
    size_t presets_bytes = (size_t)decode_u8(&d) * DIGEST_BYTES;
    decoder_require(&d, presets_bytes <= sizeof u->presets);
    u->preset_count = bytes_copy(u->presets, decode_bytes(&d, presets_bytes)).size / DIGEST_BYTES;
    while (d.rest.size > 0) {
        decoder_require(&d, decode_user(u, &d));
    }
    return !d.has_failed;
}

bool users_decode(struct users *u, struct bytes stored)
{
    bool is_good = decode(u, stored) && users_default(u) != NULL;
    for (size_t i = 0; is_good && i < u->count; i++) {
        is_good = !is_removed(u->all[i]);
    }
    return is_good;
}

/* ---- patches --------------------------------------------------------------------------------- */

/* Leaves the patch with what it displaces. Unless `u` is whole, it keeps the marks of removal. */
static void exchange(struct users *u, struct users *patch, bool is_whole)
{
    size_t displaced = 0;
    users_copy_presets(u, patch);
    for (size_t i = 0; i < patch->count; i++) {
        struct user *user = patch->all[i];
        struct user *old = put(u, user);
        if (is_whole && is_removed(user)) {
            (void)users_remove(u, buf_bytes(&user->name));
        }
        if (old != NULL) {
            patch->all[displaced++] = old;
        }
    }
    patch->count = displaced;
}

bool users_decode_patch(struct users *patch, struct bytes stored)
{
    struct users next = {0};
    bool is_good = decode(&next, stored);
    exchange(patch, &next, false);
    users_clear(&next);
    const struct user *user = users_default(patch);
    return is_good && (user == NULL || !is_removed(user));
}

void users_patch(struct users *u, struct users *patch)
{
    exchange(u, patch, true);
}

bool users_would_change(const struct users *u, const struct users *patch)
{
    struct buf before = buf_empty(BUF_UNBOUNDED);
    struct buf after = buf_empty(BUF_UNBOUNDED);
    encode_presets(patch->preset_count > 0 ? u : patch, &before);
    for (size_t i = 0; i < patch->count; i++) {
        const struct user *old = users_find(u, buf_bytes(&patch->all[i]->name));
        if (old != NULL) {
            encode_user(old, &before);
        }
    }
    users_encode(patch, &after);
    bool is_same = bytes_equal(buf_bytes(&before), buf_bytes(&after));
    buf_deinit(&before);
    buf_deinit(&after);
    return !is_same;
}

struct users_size users_size_patched(const struct users *u, size_t bytes, const struct users *patch)
{
    struct users_size size = {.count = u->count, .bytes = bytes};
    if (patch->preset_count > 0) {
        size.bytes = bytes - u->preset_count * DIGEST_BYTES + patch->preset_count * DIGEST_BYTES;
    }
    for (size_t i = 0; i < patch->count; i++) {
        const struct user *old = users_find(u, buf_bytes(&patch->all[i]->name));
        if (old != NULL) {
            size.count--;
            size.bytes -= user_bytes(old);
        }
        if (!is_removed(patch->all[i])) {
            size.count++;
            size.bytes += user_bytes(patch->all[i]);
        }
    }
    return size;
}
