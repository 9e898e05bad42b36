/* This file changes the users, which are a series in the metadata group. */
#include "acl/rules.h"
#include "base/endian.h"
#include "catalog/catalog_internal.h"

/* Changes of one node take turns under this name, so that they do not undo each other's work. */
#define CHANGE_CLAIM "change of users"
/* Rules that go through so many bytes take about 3 ms. */
#define STEP_BYTES (256u * KIB)
#define STEP_PAUSE_MS 1u
#define READ_AWAITED_US 500000u

static int64_t known(const struct catalog *c)
{
    return c->options.acl->version;
}

static bool take(struct catalog_job *job, struct bytes stored, int64_t version)
{
    struct users users = {0};
    bool is_good = users_decode(&users, stored);
    catalog_guard(job->catalog, version, true);
    acl_install(job->catalog->options.acl, &users, is_good ? version : 0);
    return is_good || job_fail(job, "ERR the stored users make no sense");
}

const struct series catalog_users = {.key = "users", .known = known, .take = take};

/* ---- one change ------------------------------------------------------------------------------ */

struct change {
    struct rules_host host;
    struct catalog_job *job;
    struct users users; /* a copy, which becomes the next version */
    int64_t version;    /* that it will have */
    struct salt salt;   /* for a new user */
    struct buf hashed;  /* struct hashing, which a further attempt need not repeat */
    uint64_t spent;     /* bytes since the last pause */
    int64_t removed;
};

static enum command_kind kind_of(struct bytes name)
{
    const uint8_t *bar = memchr(name.data, '|', name.size);
    size_t size = bar != NULL ? (size_t)(bar - name.data) : name.size;
    struct bytes words[2] = {bytes_of(name.data, size)};
    if (bar != NULL) {
        words[1] = bytes_of(bar + 1, name.size - size - 1);
    }
    const struct command *c = command_find(words, bar != NULL ? 2 : 1);
    if (c == NULL || (bar != NULL) != (c->container != NULL)) {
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
    if (!fiber_pause(job->fiber)) {
        hasher_cancel(h);
        return false;
    }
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
    if (change->users.count > LIMIT_USERS || value.size > LIMIT_USERS_BYTES) {
        resp_write_errorf(&job->out,
                          "ERR a cluster has at most %u users, of %u bytes together",
                          LIMIT_USERS,
                          LIMIT_USERS_BYTES);
        return false;
    }
    if ((change->version == 1 && !tell_nodes(job, 0)) ||
        !job_extend_series(job, &catalog_users, change->version, value)) {
        return false;
    }
    acl_install(job->catalog->options.acl, &change->users, change->version);
    if (await_nodes(job, change->version)) {
        job_trim_series(job, &catalog_users, change->version);
    }
    return true;
}

/* An edit changes change->users. It returns false after writing an error reply. */
typedef bool (*edit_fn)(struct change *change);

static bool attempt(struct change *change, edit_fn edit)
{
    const struct acl *acl = change->job->catalog->options.acl;
    struct buf before;
    struct buf after;
    buf_init(&before, SIZE_MAX / 2);
    buf_init(&after, SIZE_MAX / 2);
    users_encode(&acl->users, &before);
    change->version = acl->version + 1;
    bool is_done = users_decode(&change->users, buf_bytes(&before)) && edit(change);
    users_encode(&change->users, &after);
    is_done = is_done && (bytes_equal(buf_bytes(&before), buf_bytes(&after)) ||
                          store(change, buf_bytes(&after)));
    users_clear(&change->users);
    buf_deinit(&before);
    buf_deinit(&after);
    return is_done;
}

/* Returns the number of removed users, or -1 after an error. */
static int64_t change_users(struct catalog_job *job, edit_fn edit)
{
    struct acl *acl = job->catalog->options.acl;
    struct change change = {.host = {.kind_of = kind_of, .hash = hash, .spend = spend}, .job = job};
    bool is_done = false;
    while (!job_claim(job, bytes_of_text(CHANGE_CLAIM))) {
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

static bool set_user(struct change *change)
{
    struct catalog_job *job = change->job;
    struct user *user = users_find(&change->users, job->args[2]);
    if (user == NULL) {
        user = users_add(&change->users, job->args[2], (uint64_t)change->version, change->salt);
    }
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
    change->removed = 0;
    for (size_t i = 2; i < job->arg_count; i++) {
        if (bytes_equal_text(job->args[i], USER_DEFAULT)) {
            return job_fail(job, "ERR The 'default' user cannot be removed");
        }
        change->removed += users_remove(&change->users, job->args[i]) ? 1 : 0;
    }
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
    struct user *user = users_default(&change->users);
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

/* A node that restarts with the option as it was must not undo a later change (ACL-5). */
static bool bring_seed(struct change *change)
{
    struct acl *acl = change->job->catalog->options.acl;
    struct user *user = users_default(&change->users);
    struct digest stored;
    if (!acl->has_seed) {
        return true; /* Another job has had its turn first. */
    }
    if (!hash(&change->host, &user->salt, &acl->seed, &stored)) {
        return job_fail(change->job, "ERR the node stops");
    }
    acl_apply_seed(acl, &change->users, &stored);
    acl_remember(acl, user, &acl->seed, &stored);
    acl_remember(acl, users_default(&acl->users), &acl->seed, &stored);
    return true;
}

bool job_store_seed(struct catalog_job *job)
{
    if (change_users(job, bring_seed) < 0) {
        return false;
    }
    job->catalog->options.acl->has_seed = false;
    return true;
}
