/*
 * The empty file DIR/users says that the cluster may have users. A node that starts with it serves
 * nobody before it has read them (ACL-3). DIR/users.last has the users that it last read, by which
 * it lets operators look at it if it starts during an outage (ACL-11).
 */
#include "base/config/tls_settings.h"
#include "base/crc.h"
#include "base/endian.h"
#include "base/level.h"
#include "node/node_internal.h"

#define USERS_FILE "users"
#define COPY_FILE "users.last"
#define CHECKSUM_BYTES 4u
#define RETRY_US 1000000u
/* The loop encodes all users for a copy, so a large one is renewed only every few seconds. */
#define PAUSE_US_PER_BYTE 1u

static enum acl_seeding seeding_of(const struct node *node)
{
    if (node->cluster.state == NODE_STATE_JOINING) {
        return ACL_PRESET_JOINS;
    }
    if (node->options.config.resets_default_user) {
        return ACL_PRESET_RESETS;
    }
    bool is_first = !node->cluster.identity.is_formed || node->cluster.identity.start_number == 1;
    return is_first ? ACL_PRESET_FOUNDS : ACL_PRESET_CHANGES;
}

static struct bytes users_in(const struct buf *copy)
{
    return bytes_of(copy->data + CHECKSUM_BYTES, copy->size - CHECKSUM_BYTES);
}

static uint32_t checksum_of(const struct buf *copy)
{
    return crc32c(0, users_in(copy).data, users_in(copy).size);
}

/* A copy that is torn or damaged counts as none, because group 0 has the original. */
static struct bytes read_copy(struct users_marker *m, const struct cipher_key *key)
{
    char path[DISK_PATH_BYTES];
    struct env_file *file = NULL;
    uint64_t size = 0;
    size_t got = 0;
    disk_path(path, m->dir, COPY_FILE);
    if (env_file_open(m->env, path, ENV_OPEN_READ, &file) != STATUS_OK) {
        return (struct bytes){0};
    }
    if (env_file_size(m->env, file, &size) == STATUS_OK && size > CHECKSUM_BYTES &&
        size <= CHECKSUM_BYTES + LIMIT_USERS_BYTES + (key != NULL ? DATA_KEY_TRAILER_BYTES : 0) &&
        env_file_read(m->env, file, 0, buf_reserve(&m->copy, size), size, &got) == STATUS_OK) {
        buf_extend(&m->copy, got);
    }
    env_file_close(m->env, file);
    if (key != NULL && !data_key_open_file(key, COPY_FILE, &m->copy)) {
        /* It may be plain, from before a rebuild. If it stays, the next copy replaces it. */
        m->status = env_file_remove(m->env, path);
        return (struct bytes){0};
    }
    if (m->copy.size <= CHECKSUM_BYTES || get_u32_le(m->copy.data) != checksum_of(&m->copy)) {
        return (struct bytes){0};
    }
    reached("node: a start finds the last known users");
    m->checksum = get_u32_le(m->copy.data);
    return users_in(&m->copy);
}

struct acl_options node_users_options(struct node *node)
{
    char path[DISK_PATH_BYTES];
    struct env_file *file = NULL;
    struct acl_options o = {
        .requirepass = node->options.requirepass,
        .cost = node->options.password_cost,
        .seeding = seeding_of(node),
        /* A guesser reaches all siblings at their shared ports, so each allows its share. */
        .guess_interval_ms = node->options.config.wrong_password_delay_ms *
                             MAX(node->options.config.sibling_count, 1u),
        .takes_certificates = tls_settings_user_field(node->options.tls) != TLS_USER_OFF,
        .offers_sasl = listen_either(&node->options.listen, LISTEN_ZOOKEEPER)[0] != NULL,
    };
    disk_path(path, node->options.config.data_dir, USERS_FILE);
    enum status s = env_file_open(node->env, path, ENV_OPEN_READ, &file);
    env_file_close(node->env, s == STATUS_OK ? file : NULL);
    node->users_marker = (struct users_marker){
        .env = node->env,
        .dir = node->options.config.data_dir,
        .is_written = s == STATUS_OK,
        .copy = buf_empty(BUF_UNBOUNDED),
    };
    if (s != STATUS_NOT_FOUND) {
        o.state = ACL_GUARDED;
        o.saved = read_copy(&node->users_marker, node_data_key(node));
    } else if (node->cluster.identity.level >= LEVEL_USERS || node->cluster.identity.has_joined) {
        o.state = ACL_UNSURE;
    }
    return o;
}

enum status node_create_file(struct env *env, const char *dir, const char *name, struct bytes text)
{
    char path[DISK_PATH_BYTES];
    struct env_file *file = NULL;
    disk_path(path, dir, name);
    enum status s = env_file_open(env, path, ENV_OPEN_CREATE, &file);
    if (s == STATUS_OK) {
        s = text.size > 0 ? env_file_write(env, file, 0, text) : STATUS_OK;
        s = s == STATUS_OK ? env_file_sync(env, file) : s;
        env_file_close(env, file);
    }
    return s == STATUS_OK || s == STATUS_EXISTS ? env_dir_sync(env, dir) : s;
}

/* The old copy goes first, so that a full disk does not preserve a revoked password. */
static void write_run(struct env_work *work)
{
    struct users_marker *m = container_of(work, struct users_marker, work);
    char path[DISK_PATH_BYTES];
    const char *name = m->is_written ? COPY_FILE : USERS_FILE;
    disk_path(path, m->dir, name);
    m->status = m->is_written ? env_file_remove(m->env, path) : STATUS_OK;
    if (m->status == STATUS_OK || m->status == STATUS_NOT_FOUND) {
        m->status = node_create_file(m->env, m->dir, name, buf_bytes(&m->copy));
    }
}

static void write_done(struct env_work *work)
{
    struct users_marker *m = container_of(work, struct users_marker, work);
    m->is_under_way = false;
    m->retry_us = env_now_us(m->env) + m->copy.size * PAUSE_US_PER_BYTE;
    buf_clear(&m->copy, 0);
    if (m->status == STATUS_OK) {
        m->is_written = true;
    } else if (m->status == STATUS_NO_SPACE) {
        m->retry_us += RETRY_US;
        m->version = 0;
        m->checksum = 0;
    } else {
        env_halt(m->env,
                 "cannot write %s/%s; check the disk",
                 m->dir,
                 m->is_written ? COPY_FILE : USERS_FILE);
    }
}

/* Returns false if the disk has these users already, as it usually does after a start. */
static bool encode_copy(struct users_marker *m, const struct acl *acl, const struct cipher_key *key)
{
    uint32_t before = m->checksum;
    buf_append(&m->copy, &before, CHECKSUM_BYTES);
    users_encode(&acl->users, &m->copy);
    m->version = acl->version;
    m->checksum = checksum_of(&m->copy);
    put_u32_le(m->copy.data, m->checksum);
    if (m->checksum == before) {
        buf_clear(&m->copy, 0);
    } else if (key != NULL) {
        data_key_seal_file(key, COPY_FILE, &m->copy, m->env);
    }
    return m->copy.size > 0;
}

void node_users_flush(struct node *node)
{
    struct users_marker *m = &node->users_marker;
    const struct acl *acl = &node->server.acl;
    if (acl->state != ACL_GUARDED || m->is_under_way || node->cluster.state != NODE_STATE_RUNNING) {
        return;
    }
    /* An older build would not renew the copy. */
    bool is_outdated = m->version != acl->version && node->cluster.level >= LEVEL_HOSTS;
    if ((!m->is_written || is_outdated) && env_now_us(node->env) >= m->retry_us &&
        (!m->is_written || encode_copy(m, acl, node_data_key(node)))) {
        m->work = (struct env_work){.run = write_run, .done = write_done};
        m->is_under_way = true;
        env_work_submit(node->env, &m->work);
    }
}
