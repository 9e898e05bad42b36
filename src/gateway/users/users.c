/* This file changes the users, which are a series in the metadata group. */
#include "gateway/users/users.h"

#include "base/endian.h"
#include "base/level.h"
#include "base/scan.h"
#include "command/admin/tree_rights.h"
#include "model/format/loading.h"
#include "security/acl/digest_md5.h"
#include "security/acl/patches.h"
#include "security/acl/restored.h"
#include "security/acl/rules.h"

/* Changes of one node take turns under this name, so that they do not undo each other's work. */
#define CHANGE_CLAIM "change of users"
/* Rules that go through so many bytes take about 3 ms. */
#define STEP_BYTES (256u * KIB)
/* Looking a user up takes as long as so many bytes of rules. */
#define LOOKUP_BYTES 32u
#define STEP_PAUSE_MS 1u
#define READ_AWAITED_MS 500u
#define READ_AWAITED_TRIPS 6u

static void keep_patches(struct gateway_users *g, struct bytes patches)
{
    buf_clear(&g->user_patches, 0);
    buf_append_bytes(&g->user_patches, patches);
}

/*
 * Either part may be empty. Connections see only the result: by the base alone, one that was let in
 * while this node was away might seem to have needed no password.
 */
static bool install(struct routine *routine,
                    struct bytes whole,
                    struct bytes patches,
                    int64_t version)
{
    struct gateway_users *g = users_of(routine);
    struct users users = {0};
    struct users patch = {0};
    if (version <= g->acl->version) {
        return true;
    }
    bool is_good = (whole.size == 0 || users_decode(&users, whole)) &&
                   (patches.size == 0 ||
                    patches_decode(patches, version, whole.size > 0 ? 0 : g->acl->version, &patch));
    if (is_good) {
        keep_patches(g, patches);
        if (whole.size > 0) {
            users_patch(&users, &patch);
            acl_install(g->acl, &users, version);
        } else {
            acl_install_patch(g->acl, &patch, version);
        }
    }
    users_clear(&users);
    users_clear(&patch);
    return is_good || routine_fail(routine, "ERR the stored users make no sense");
}

/* A base is emptied only when there is a newer one, which the series then goes on to read. */
static bool take_with_base(struct routine *routine, struct bytes stored, int64_t version)
{
    const struct bytes *whole = &routine->call.value.text;
    struct buf patches = buf_empty(BUF_UNBOUNDED);
    buf_append_bytes(&patches, stored);
    bool is_good = routine_read_version(routine, USERS_KEY, patches_base(stored)) &&
                   (whole->size == 0 || install(routine, *whole, buf_bytes(&patches), version));
    buf_deinit(&patches);
    return is_good;
}

static bool take(struct routine *routine, struct bytes stored, int64_t version)
{
    struct bytes none = bytes_of_text("");
    int64_t base = patches_base(stored);
    users_guard(users_of(routine), version, true);
    if (base > users_of(routine)->acl->version) {
        return take_with_base(routine, stored, version);
    }
    return base > 0 ? install(routine, none, stored, version)
                    : install(routine, stored, none, version);
}

static bool restate(struct routine *routine, int64_t version, struct buf *out)
{
    (void)version;
    users_encode_patched(&users_of(routine)->acl->users, &(struct users){0}, out);
    return true;
}

/* ---- one change ------------------------------------------------------------------------------ */

struct change {
    struct rules_host host;
    struct routine *routine;
    struct users patch; /* which leads to the next version */
    int64_t version;    /* that it will have */
    struct salt salt;   /* for a new user */
    struct buf hashed;  /* struct hashing, which a further attempt need not repeat */
    uint64_t spent;     /* bytes since the last pause */
    int64_t removed;
    struct hashing hashing;
    struct bytes restored; /* the users of a backup, for users_restore */
};

static enum command_kind kind_of(struct bytes name)
{
    const struct command *c = command_by_name(name);
    if (c == NULL) {
        return COMMAND_KIND_UNKNOWN;
    }
    if (c->container != NULL) {
        return COMMAND_KIND_SUBCOMMAND;
    }
    return c->subcommands != NULL ? COMMAND_KIND_CONTAINER : COMMAND_KIND_PLAIN;
}

static void on_hashed(struct hashing *h)
{
    routine_wake(container_of(h, struct change, hashing)->routine);
}

static bool hash(struct rules_host *host,
                 const struct salt *salt,
                 const struct digest *digest,
                 struct digest *out_hash)
{
    struct change *change = container_of(host, struct change, host);
    struct routine *routine = change->routine;
    struct hashing *h = &change->hashing;
    for (size_t at = 0; at < change->hashed.size; at += sizeof *h) {
        memcpy(h, change->hashed.data + at, sizeof *h);
        if (salt_equal(&h->salt, salt) && digest_equal(&h->digest, digest)) {
            *out_hash = h->hash;
            return true;
        }
    }
    if (routine->all->is_stopped) {
        return false;
    }
    *h = (struct hashing){.salt = *salt, .digest = *digest, .done = on_hashed};
    hasher_submit(&users_of(routine)->acl->hasher, h);
    users_of(routine)->hashed_us = UINT64_MAX;
    if (!fiber_pause(routine->fiber)) {
        users_of(routine)->hashed_us = 0;
        hasher_cancel(h);
        return false;
    }
    users_of(routine)->hashed_us = env_now_us(routine->all->env);
    routine_renew(routine);
    buf_append(&change->hashed, h, sizeof *h);
    *out_hash = h->hash;
    return true;
}

static bool spend(struct rules_host *host, size_t bytes)
{
    struct change *change = container_of(host, struct change, host);
    change->spent += bytes;
    if (change->spent < (uint64_t)STEP_BYTES) {
        return true;
    }
    change->spent = 0;
    return routine_sleep(change->routine, STEP_PAUSE_MS);
}

static bool tell_nodes(struct routine *routine, int64_t version)
{
    uint8_t notice[USERS_NOTICE_BYTES] = {0};
    put_u64_le(notice, (uint64_t)version);
    return routine_ask_nodes(routine, QUESTION_USERS, bytes_of(notice, sizeof notice));
}

/* Subscribers lose their rights only when their node has read the change, so this waits for it. */
static bool await_nodes(struct routine *routine, int64_t version)
{
    struct env *env = routine->all->env;
    uint64_t until_us =
        env_now_us(env) + env_patience_ms(env, READ_AWAITED_MS, READ_AWAITED_TRIPS) * MS_US;
    for (uint64_t pause_ms = 1; tell_nodes(routine, version); pause_ms *= 2) {
        if (!routine->has_yes || env_now_us(env) >= until_us) {
            return true;
        }
        if (!routine_sleep(routine, pause_ms)) {
            break;
        }
    }
    return false;
}

/*
 * Returns true if the value has become the next version. If another has, the routine has no reply.
 * The nodes take leases before the first is stored, because this one may die right afterwards
 * (ACL-3).
 */
static bool store(struct change *change, struct bytes value)
{
    struct routine *routine = change->routine;
    struct gateway_users *g = users_of(routine);
    int64_t old_base = patches_base(buf_bytes(&g->user_patches));
    int64_t base = patches_base(value);
    if ((change->version == 1 && !tell_nodes(routine, 0)) ||
        !routine_extend_series(routine, &g->series, change->version, value)) {
        return false;
    }
    if (change->version > g->acl->version) {
        keep_patches(g, base > 0 ? value : bytes_of_text(""));
        acl_install_patch(g->acl, &change->patch, change->version);
    }
    if (await_nodes(routine, change->version)) {
        routine_trim_series(routine, &g->series, base != old_base ? old_base : 0);
        routine_trim_series(routine,
                            &g->series,
                            base != change->version - 1 ? change->version - 1 : 0);
    }
    return true;
}

/* Writes the stored form of the next version. Returns false after writing an error reply. */
static bool encode(struct change *change, struct buf *out)
{
    const struct gateway_users *g = users_of(change->routine);
    const struct acl *acl = g->acl;
    struct users_size size = users_size_patched(&acl->users, acl->users_bytes, &change->patch);
    if (size.count > LIMIT_USERS || size.bytes > LIMIT_USERS_BYTES) {
        resp_write_errorf(&change->routine->out,
                          "ERR a cluster has at most %u users, of %u bytes together",
                          LIMIT_USERS,
                          LIMIT_USERS_BYTES);
        return false;
    }
    buf_append_bytes(out, buf_bytes(&g->user_patches));
    patches_append(out, change->version, &change->patch);
    if (*g->routines->level < LEVEL_USER_PATCHES ||
        !patches_pay_off(buf_bytes(out), change->version, size.bytes)) {
        buf_clear(out, 0);
        users_encode_patched(&acl->users, &change->patch, out);
    }
    return true;
}

/* An edit fills change->patch. It returns false after writing an error reply. */
typedef bool (*edit_fn)(struct change *change);

static bool attempt(struct change *change, edit_fn edit)
{
    const struct acl *acl = users_of(change->routine)->acl;
    struct buf value = buf_empty(BUF_UNBOUNDED);
    change->version = acl->version + 1;
    /* An edit may wait, and its patch does not fit a version that has come meanwhile. */
    bool is_done = edit(change) && change->version == acl->version + 1 &&
                   (!users_would_change(&acl->users, &change->patch) ||
                    (encode(change, &value) && store(change, buf_bytes(&value))));
    users_clear(&change->patch);
    buf_deinit(&value);
    return is_done;
}

/* Returns the number of removed users, or -1 after an error. */
static int64_t change_users(struct routine *routine, edit_fn edit, struct bytes restored)
{
    struct acl *acl = users_of(routine)->acl;
    struct change change = {.host = {.kind_of = kind_of, .hash = hash, .spend = spend},
                            .routine = routine,
                            .restored = restored};
    bool is_done = false;
    for (uint64_t since_us = env_now_us(acl->env);
         !routine_reserve(routine, bytes_of_text(CHANGE_CLAIM));
         since_us = env_now_us(acl->env)) {
        /* On a busy machine scrypt takes seconds, which say nothing about the cluster. */
        if (users_of(routine)->hashed_us > since_us && !routine->all->is_stopped) {
            routine_renew(routine);
        }
        if (!routine_has_time(routine)) {
            return -1;
        }
    }
    change.salt = salt_random(acl->env, acl->cost);
    buf_init(&change.hashed, BUF_UNBOUNDED);
    while (!is_done && routine->out.size == 0 &&
           routine_read_series(routine, &users_of(routine)->series)) {
        is_done = attempt(&change, edit);
    }
    buf_deinit(&change.hashed);
    routine_release(routine, bytes_of_text(CHANGE_CLAIM));
    return is_done ? change.removed : -1;
}

/* Puts a copy of the user into the patch, or a new user if there is none of that name. */
static struct user *edit_user(struct change *change, struct bytes name)
{
    const struct user *user = users_find(&users_of(change->routine)->acl->users, name);
    return user != NULL ? users_add_copy(&change->patch, user)
                        : users_add(&change->patch, name, (uint64_t)change->version, change->salt);
}

/* A node that restarts with the option as it was must not undo a later change (ACL-5). */
static bool bring_preset(struct change *change)
{
    struct acl *acl = users_of(change->routine)->acl;
    struct user *user = edit_user(change, bytes_of_text(USER_DEFAULT));
    struct digest stored;
    if (!acl->has_preset) {
        return true; /* Another routine has had its turn first. */
    }
    users_copy_presets(&change->patch, &acl->users);
    if (!hash(&change->host, &user->salt, &acl->preset, &stored)) {
        return routine_fail(change->routine, "ERR the node stops");
    }
    acl_apply_preset(acl, &change->patch, &stored);
    acl_remember(acl, user, &acl->preset, &stored);
    acl_remember(acl, users_default(&acl->users), &acl->preset, &stored);
    return true;
}

static bool store_preset(struct routine *routine)
{
    if (!users_of(routine)->acl->has_preset) {
        return true;
    }
    uint16_t own_pass = routine->pass;
    routine->pass = *routine->all->level >= LEVEL_BACKUP ? LOAD_PASS_OF_NODE : 0;
    bool is_stored = change_users(routine, bring_preset, (struct bytes){0}) >= 0;
    routine->pass = own_pass;
    if (!is_stored) {
        return false;
    }
    users_of(routine)->acl->has_preset = false;
    return true;
}

bool users_read(struct routine *routine)
{
    const struct gateway_users *g = users_of(routine);
    return g->acl->has_preset ? store_preset(routine) : routine_read_series(routine, &g->series);
}

/* A client's change comes after --requirepass, which would otherwise undo it (ACL-5). */
static int64_t change_for_client(struct routine *routine, edit_fn edit)
{
    return store_preset(routine) ? change_users(routine, edit, (struct bytes){0}) : -1;
}

/* ---- the commands ---------------------------------------------------------------------------- */

/*
 * A SASL secret is far weaker than scrypt, so only those get one who may need it (ACL-12). An
 * earlier secret stands for a port, because the nodes that have one may be away.
 */
static bool wants_sasl(const struct change *change, const struct user *user)
{
    const struct gateway_users *g = users_of(change->routine);
    const struct user *old = users_find(&g->acl->users, buf_bytes(&user->name));
    bool has_port = g->acl->offers_sasl || (old != NULL && user_has_sasl_secret(old));
    return *g->routines->level >= LEVEL_SASL &&
           tree_rights_expect_sasl(buf_bytes(&user->rights), has_port);
}

/* This follows the rules, because it depends on their result. Their hashes are known by then. */
static bool add_sasl_secrets(struct change *change, struct user *user)
{
    struct routine *routine = change->routine;
    for (size_t i = 3; i < routine->arg_count; i++) {
        struct bytes text = routine->args[i];
        if (!scan_one(&text, ">")) {
            continue;
        }
        struct digest digest = password_digest(text);
        struct digest stored;
        if (!hash(&change->host, &user->salt, &digest, &stored)) {
            return routine_fail(routine, "ERR the node stops");
        }
        struct password *password = user_find_password(user, &stored);
        if (password != NULL) {
            password->sasl = digest_md5_secret(buf_bytes(&user->name), text);
        }
    }
    return true;
}

static bool set_user(struct change *change)
{
    struct routine *routine = change->routine;
    struct user *user = edit_user(change, routine->args[2]);
    uint8_t flags_before = user->flags;
    if (!rules_apply(user,
                     routine->args + 3,
                     routine->arg_count - 3,
                     &change->host,
                     &routine->out)) {
        return false;
    }
    /* An order that the user has already was stored by a node that knew the level earlier. */
    if ((user->flags & ~flags_before & USER_ORDERS) != 0 &&
        *routine->all->level < LEVEL_PIPELINES) {
        resp_write_errorf(&routine->out,
                          "ERR a user can have an order once all nodes are upgraded to level %u",
                          (unsigned)LEVEL_PIPELINES);
        return false;
    }
    return !wants_sasl(change, user) || add_sasl_secrets(change, user);
}

static void run_setuser(struct routine *routine)
{
    if (routine->args[2].size > LIMIT_USER_NAME_BYTES) {
        resp_write_errorf(&routine->out,
                          "ERR a user's name is longer than %u bytes",
                          LIMIT_USER_NAME_BYTES);
    } else if (!rules_allow_word(routine->args[2])) {
        (void)routine_fail(routine, "ERR Usernames can't contain spaces or null characters");
    } else {
        routine_confirm(routine, change_for_client(routine, set_user) >= 0);
    }
}

static bool remove_users(struct change *change)
{
    struct routine *routine = change->routine;
    const struct users *users = &users_of(routine)->acl->users;
    for (size_t i = 2; i < routine->arg_count; i++) {
        if (bytes_equal_text(routine->args[i], USER_DEFAULT)) {
            return routine_fail(routine, "ERR The 'default' user cannot be removed");
        }
        if (users_find(users, routine->args[i]) != NULL &&
            users_find(&change->patch, routine->args[i]) == NULL) {
            users_add(&change->patch, routine->args[i], 0, change->salt)->flags = USER_REMOVED;
        }
        if (!spend(&change->host, LOOKUP_BYTES)) {
            return routine_fail(routine, "ERR the node stops");
        }
    }
    change->removed = (int64_t)change->patch.count;
    return true;
}

static void run_deluser(struct routine *routine)
{
    int64_t removed = change_for_client(routine, remove_users);
    if (removed >= 0) {
        resp_write_integer(&routine->out, removed);
    }
}

static bool set_password(struct change *change)
{
    struct user *user = edit_user(change, bytes_of_text(USER_DEFAULT));
    struct digest digest = password_digest(change->routine->args[3]);
    struct digest stored;
    if (change->routine->args[3].size == 0) {
        user->flags |= USER_NOPASS;
        user->password_count = 0;
        return true;
    }
    if (!hash(&change->host, &user->salt, &digest, &stored)) {
        return routine_fail(change->routine, "ERR the node stops");
    }
    user_set_only_password(user, &stored);
    if (wants_sasl(change, user)) {
        user->passwords[0].sasl =
            digest_md5_secret(buf_bytes(&user->name), change->routine->args[3]);
    }
    return true;
}

static void run_set_password(struct routine *routine)
{
    if (routine->args[3].size > LIMIT_PASSWORD_BYTES) {
        resp_write_errorf(&routine->out,
                          "ERR a password is longer than %u bytes",
                          LIMIT_PASSWORD_BYTES);
    } else {
        routine_confirm(routine, change_for_client(routine, set_password) >= 0);
    }
}

static bool restore_users(struct change *change)
{
    struct routine *routine = change->routine;
    const struct acl *acl = users_of(routine)->acl;
    struct digest preset;
    if (!restored_decode(&change->patch, change->restored)) {
        return routine_fail(routine, "ERR the users of the backup make no sense");
    }
    bool has_option = !digest_equal(&acl->preset, &(struct digest){0});
    if (has_option &&
        !hash(&change->host, &users_default(&change->patch)->salt, &acl->preset, &preset)) {
        return routine_fail(routine, "ERR the node stops");
    }
    restored_to_patch(&change->patch, &acl->users, change->version, has_option ? &preset : NULL);
    return true;
}

bool users_restore(struct routine *routine, struct bytes stored)
{
    return store_preset(routine) && change_users(routine, restore_users, stored) >= 0;
}

static void init(void *state)
{
    struct gateway_users *g = state;
    g->series = (struct series){USERS_KEY, &g->acl->version, take, restate, .floor = 0};
    buf_init(&g->user_patches, BUF_UNBOUNDED);
}

static void deinit(void *state)
{
    buf_deinit(&((struct gateway_users *)state)->user_patches);
}

const struct service users_service = {
    .preparations[PREPARE_SET_USER] = {.run = run_setuser},
    .preparations[PREPARE_REMOVE_USERS] = {.run = run_deluser},
    .preparations[PREPARE_SET_PASSWORD] = {.run = run_set_password},
    .questions[QUESTION_USERS] = {.answer = users_take_notice},
    .init = init,
    .connected = users_connected,
    .deinit = deinit,
};
