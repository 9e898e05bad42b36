/* This file changes the users, which are a series in the metadata group. */
#include "acl/patches.h"
#include "acl/restored.h"
#include "acl/rules.h"
#include "base/endian.h"
#include "base/level.h"
#include "format/loading.h"
#include "gateway/catalog/internal.h"

/* Changes of one node take turns under this name, so that they do not undo each other's work. */
#define CHANGE_CLAIM "change of users"
/* Rules that go through so many bytes take about 3 ms. */
#define STEP_BYTES (256u * KIB)
/* Looking a user up takes as long as so many bytes of rules. */
#define LOOKUP_BYTES 32u
#define STEP_PAUSE_MS 1u
#define READ_AWAITED_US 500000u

static int64_t known(const struct catalog *c)
{
    return c->options.acl->version;
}

static void keep_patches(struct catalog *c, struct bytes patches)
{
    buf_clear(&c->user_patches, 0);
    buf_append_bytes(&c->user_patches, patches);
}

/*
 * Either part may be empty. Connections see only the result: by the base alone, one that was let in
 * while this node was away might seem to have needed no password.
 */
static bool install(struct catalog_job *job,
                    struct bytes whole,
                    struct bytes patches,
                    int64_t version)
{
    struct catalog *c = job->catalog;
    struct users users = {0};
    struct users patch = {0};
    if (version <= known(c)) {
        return true;
    }
    bool is_good = (whole.size == 0 || users_decode(&users, whole)) &&
                   (patches.size == 0 ||
                    patches_decode(patches, version, whole.size > 0 ? 0 : known(c), &patch));
    if (is_good) {
        keep_patches(c, patches);
        if (whole.size > 0) {
            users_patch(&users, &patch);
            acl_install(c->options.acl, &users, version);
        } else {
            acl_install_patch(c->options.acl, &patch, version);
        }
    }
    users_clear(&users);
    users_clear(&patch);
    return is_good || job_fail(job, "ERR the stored users make no sense");
}

/* A base is emptied only when there is a newer one, which the series then goes on to read. */
static bool take_with_base(struct catalog_job *job, struct bytes stored, int64_t version)
{
    struct bytes whole;
    struct buf patches;
    buf_init(&patches, SIZE_MAX / 2);
    buf_append_bytes(&patches, stored);
    bool is_good = job_read_version(job, &catalog_users, patches_base(stored), &whole) &&
                   (whole.size == 0 || install(job, whole, buf_bytes(&patches), version));
    buf_deinit(&patches);
    return is_good;
}

static bool take(struct catalog_job *job, struct bytes stored, int64_t version)
{
    struct bytes none = bytes_of_text("");
    int64_t base = patches_base(stored);
    catalog_guard(job->catalog, version, true);
    if (base > known(job->catalog)) {
        return take_with_base(job, stored, version);
    }
    return base > 0 ? install(job, none, stored, version) : install(job, stored, none, version);
}

const struct series catalog_users = {.key = CATALOG_KEY_USERS, .known = known, .take = take};

/* ---- one change ------------------------------------------------------------------------------ */

struct change {
    struct rules_host host;
    struct catalog_job *job;
    struct users patch; /* which leads to the next version */
    int64_t version;    /* that it will have */
    struct salt salt;   /* for a new user */
    struct buf hashed;  /* struct hashing, which a further attempt need not repeat */
    uint64_t spent;     /* bytes since the last pause */
    int64_t removed;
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
    job_wake(container_of(h, struct catalog_job, hashing));
}

static bool hash(struct rules_host *host,
                 const struct salt *salt,
                 const struct digest *digest,
                 struct digest *out_hash)
{
    struct change *change = container_of(host, struct change, host);
    struct catalog_job *job = change->job;
    struct hashing *h = &job->hashing;
    for (size_t at = 0; at < change->hashed.size; at += sizeof *h) {
        memcpy(h, change->hashed.data + at, sizeof *h);
        if (salt_equal(&h->salt, salt) && digest_equal(&h->digest, digest)) {
            *out_hash = h->hash;
            return true;
        }
    }
    if (job->catalog->is_stopped) {
        return false;
    }
    *h = (struct hashing){.salt = *salt, .digest = *digest, .done = on_hashed};
    hasher_submit(&job->catalog->options.acl->hasher, h);
    job->catalog->hashed_us = UINT64_MAX;
    if (!fiber_pause(job->fiber)) {
        job->catalog->hashed_us = 0;
        hasher_cancel(h);
        return false;
    }
    job->catalog->hashed_us = env_now_us(job->catalog->options.env);
    job_renew(job);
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
    return job_sleep(change->job, STEP_PAUSE_MS);
}

static bool tell_nodes(struct catalog_job *job, int64_t version)
{
    uint8_t notice[USERS_NOTICE_BYTES] = {0};
    put_u64_le(notice, (uint64_t)version);
    return job_ask_nodes(job, CATALOG_USERS, bytes_of(notice, sizeof notice));
}

/* Subscribers lose their rights only when their node has read the change, so this waits for it. */
static bool await_nodes(struct catalog_job *job, int64_t version)
{
    struct env *env = job->catalog->options.env;
    uint64_t until_us = env_now_us(env) + READ_AWAITED_US;
    for (uint64_t pause_ms = 1; tell_nodes(job, version); pause_ms *= 2) {
        if (!job->has_yes || env_now_us(env) >= until_us) {
            return true;
        }
        if (!job_sleep(job, pause_ms)) {
            break;
        }
    }
    return false;
}

/*
 * Returns true if the value has become the next version. If another has, the job has no reply. The
 * nodes take leases before the first is stored, because this one may die right afterwards (ACL-3).
 */
static bool store(struct change *change, struct bytes value)
{
    struct catalog_job *job = change->job;
    struct catalog *c = job->catalog;
    int64_t old_base = patches_base(buf_bytes(&c->user_patches));
    int64_t base = patches_base(value);
    if ((change->version == 1 && !tell_nodes(job, 0)) ||
        !job_extend_series(job, &catalog_users, change->version, value)) {
        return false;
    }
    if (change->version > known(c)) {
        keep_patches(c, base > 0 ? value : bytes_of_text(""));
        acl_install_patch(c->options.acl, &change->patch, change->version);
    }
    if (await_nodes(job, change->version)) {
        job_trim_series(job, &catalog_users, base != old_base ? old_base : 0);
        job_trim_series(job, &catalog_users, base != change->version - 1 ? change->version - 1 : 0);
    }
    return true;
}

/* Writes the stored form of the next version. Returns false after writing an error reply. */
static bool encode(struct change *change, struct buf *out)
{
    const struct catalog *c = change->job->catalog;
    const struct acl *acl = c->options.acl;
    struct users_size size = users_size_patched(&acl->users, acl->users_bytes, &change->patch);
    if (size.count > LIMIT_USERS || size.bytes > LIMIT_USERS_BYTES) {
        resp_write_errorf(&change->job->out,
                          "ERR a cluster has at most %u users, of %u bytes together",
                          LIMIT_USERS,
                          LIMIT_USERS_BYTES);
        return false;
    }
    buf_append_bytes(out, buf_bytes(&c->user_patches));
    patches_append(out, change->version, &change->patch);
    if (*c->options.level < LEVEL_USER_PATCHES ||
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
    const struct acl *acl = change->job->catalog->options.acl;
    struct buf value;
    buf_init(&value, SIZE_MAX / 2);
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
static int64_t change_users(struct catalog_job *job, edit_fn edit)
{
    struct acl *acl = job->catalog->options.acl;
    struct change change = {.host = {.kind_of = kind_of, .hash = hash, .spend = spend}, .job = job};
    bool is_done = false;
    for (uint64_t since_us = env_now_us(acl->env); !job_claim(job, bytes_of_text(CHANGE_CLAIM));
         since_us = env_now_us(acl->env)) {
        /* On a busy machine scrypt takes seconds, which say nothing about the cluster. */
        if (job->catalog->hashed_us > since_us && !job->catalog->is_stopped) {
            job_renew(job);
        }
        if (!job_has_time(job)) {
            return -1;
        }
    }
    change.salt = salt_random(acl->env, acl->cost);
    buf_init(&change.hashed, SIZE_MAX / 2);
    while (!is_done && job->out.size == 0 && job_read_series(job, &catalog_users)) {
        is_done = attempt(&change, edit);
    }
    buf_deinit(&change.hashed);
    job_release(job, bytes_of_text(CHANGE_CLAIM));
    return is_done ? change.removed : -1;
}

/* A client's change comes after --requirepass, which would otherwise undo it (ACL-5). */
static int64_t change_for_client(struct catalog_job *job, edit_fn edit)
{
    bool is_seeded = !job->catalog->options.acl->has_seed || job_store_seed(job);
    return is_seeded ? change_users(job, edit) : -1;
}

static void change_and_confirm(struct catalog_job *job, edit_fn edit)
{
    if (change_for_client(job, edit) >= 0) {
        resp_write_simple(&job->out, "OK");
    }
}

/* ---- the commands ---------------------------------------------------------------------------- */

/* Puts a copy of the user into the patch, or a new user if there is none of that name. */
static struct user *edit_user(struct change *change, struct bytes name)
{
    const struct user *user = users_find(&change->job->catalog->options.acl->users, name);
    return user != NULL ? users_add_copy(&change->patch, user)
                        : users_add(&change->patch, name, (uint64_t)change->version, change->salt);
}

static bool set_user(struct change *change)
{
    struct catalog_job *job = change->job;
    struct user *user = edit_user(change, job->args[2]);
    return rules_apply(user, job->args + 3, job->arg_count - 3, &change->host, &job->out);
}

void catalog_set_user(struct catalog_job *job)
{
    if (job->args[2].size > LIMIT_USER_NAME_BYTES) {
        resp_write_errorf(&job->out,
                          "ERR a user's name is longer than %u bytes",
                          LIMIT_USER_NAME_BYTES);
    } else if (!rules_allow_word(job->args[2])) {
        (void)job_fail(job, "ERR Usernames can't contain spaces or null characters");
    } else {
        change_and_confirm(job, set_user);
    }
}

static bool remove_users(struct change *change)
{
    struct catalog_job *job = change->job;
    const struct users *users = &job->catalog->options.acl->users;
    for (size_t i = 2; i < job->arg_count; i++) {
        if (bytes_equal_text(job->args[i], USER_DEFAULT)) {
            return job_fail(job, "ERR The 'default' user cannot be removed");
        }
        if (users_find(users, job->args[i]) != NULL &&
            users_find(&change->patch, job->args[i]) == NULL) {
            users_add(&change->patch, job->args[i], 0, change->salt)->flags = USER_REMOVED;
        }
        if (!spend(&change->host, LOOKUP_BYTES)) {
            return job_fail(job, "ERR the node stops");
        }
    }
    change->removed = (int64_t)change->patch.count;
    return true;
}

void catalog_remove_users(struct catalog_job *job)
{
    int64_t removed = change_for_client(job, remove_users);
    if (removed >= 0) {
        resp_write_integer(&job->out, removed);
    }
}

static bool set_password(struct change *change)
{
    struct user *user = edit_user(change, bytes_of_text(USER_DEFAULT));
    struct digest digest = password_digest(change->job->args[3]);
    struct digest stored;
    if (change->job->args[3].size == 0) {
        user->flags |= USER_NOPASS;
        user->password_count = 0;
        return true;
    }
    if (!hash(&change->host, &user->salt, &digest, &stored)) {
        return job_fail(change->job, "ERR the node stops");
    }
    user_set_only_password(user, &stored);
    return true;
}

void catalog_set_password(struct catalog_job *job)
{
    if (job->args[3].size > LIMIT_PASSWORD_BYTES) {
        resp_write_errorf(&job->out,
                          "ERR a password is longer than %u bytes",
                          LIMIT_PASSWORD_BYTES);
    } else {
        change_and_confirm(job, set_password);
    }
}

static bool restore_users(struct change *change)
{
    struct catalog_job *job = change->job;
    const struct acl *acl = job->catalog->options.acl;
    struct digest seed;
    if (!restored_decode(&change->patch, job->restored_users)) {
        return job_fail(job, "ERR the users of the backup make no sense");
    }
    bool has_option = !digest_equal(&acl->seed, &(struct digest){0});
    if (has_option &&
        !hash(&change->host, &users_default(&change->patch)->salt, &acl->seed, &seed)) {
        return job_fail(job, "ERR the node stops");
    }
    restored_to_patch(&change->patch, &acl->users, change->version, has_option ? &seed : NULL);
    return true;
}

bool job_restore_users(struct catalog_job *job, struct bytes stored)
{
    job->restored_users = stored;
    return change_for_client(job, restore_users) >= 0;
}

/* A node that restarts with the option as it was must not undo a later change (ACL-5). */
static bool bring_seed(struct change *change)
{
    struct acl *acl = change->job->catalog->options.acl;
    struct user *user = edit_user(change, bytes_of_text(USER_DEFAULT));
    struct digest stored;
    if (!acl->has_seed) {
        return true; /* Another job has had its turn first. */
    }
    users_copy_seeds(&change->patch, &acl->users);
    if (!hash(&change->host, &user->salt, &acl->seed, &stored)) {
        return job_fail(change->job, "ERR the node stops");
    }
    acl_apply_seed(acl, &change->patch, &stored);
    acl_remember(acl, user, &acl->seed, &stored);
    acl_remember(acl, users_default(&acl->users), &acl->seed, &stored);
    return true;
}

bool job_store_seed(struct catalog_job *job)
{
    uint16_t own_pass = job->pass;
    job->pass = *job->catalog->options.level >= LEVEL_BACKUP ? LOAD_PASS_OF_NODE : 0;
    bool is_stored = change_users(job, bring_seed) >= 0;
    job->pass = own_pass;
    if (!is_stored) {
        return false;
    }
    job->catalog->options.acl->has_seed = false;
    return true;
}
