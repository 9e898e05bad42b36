/*
 * The empty file DIR/users says that the cluster may have users. A node that starts with it serves
 * nobody before it has read them (ACL-3).
 */
#include "base/level.h"
#include "node/node_internal.h"

#define USERS_FILE "users"
#define RETRY_US 1000000u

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

struct acl_options node_users_options(struct node *node)
{
    char path[DISK_PATH_BYTES];
    struct env_file *file = NULL;
    struct acl_options o = {
        .requirepass = node->options.requirepass,
        .cost = node->options.password_cost,
        .seeding = seeding_of(node),
    };
    disk_path(path, node->options.config.data_dir, USERS_FILE);
    enum status s = env_file_open(node->env, path, ENV_OPEN_READ, &file);
    env_file_close(node->env, s == STATUS_OK ? file : NULL);
    node->users_marker.is_written = s == STATUS_OK;
    if (s != STATUS_NOT_FOUND) {
        o.state = ACL_GUARDED;
    } else if (node->cluster.identity.level >= LEVEL_USERS || node->cluster.identity.has_joined) {
        o.state = ACL_UNSURE;
    }
    return o;
}

static void write_run(struct env_work *work)
{
    struct users_marker *m = container_of(work, struct users_marker, work);
    char path[DISK_PATH_BYTES];
    struct env_file *file = NULL;
    disk_path(path, m->dir, USERS_FILE);
    m->status = env_file_open(m->env, path, ENV_OPEN_CREATE, &file);
    if (m->status == STATUS_OK) {
        m->status = env_file_sync(m->env, file);
        env_file_close(m->env, file);
    }
    if (m->status == STATUS_OK || m->status == STATUS_EXISTS) {
        m->status = env_dir_sync(m->env, m->dir);
    }
}

static void write_done(struct env_work *work)
{
    struct users_marker *m = container_of(work, struct users_marker, work);
    m->is_under_way = false;
    m->is_written = m->status == STATUS_OK;
    m->retry_us = env_now_us(m->env) + RETRY_US;
    if (!m->is_written && m->status != STATUS_NO_SPACE) {
        env_halt(m->env, "cannot write %s/users; check the disk", m->dir);
    }
}

void node_users_flush(struct node *node)
{
    struct users_marker *m = &node->users_marker;
    if (node->server.acl.state == ACL_GUARDED && !m->is_written && !m->is_under_way &&
        node->cluster.state == NODE_STATE_RUNNING && env_now_us(node->env) >= m->retry_us) {
        *m = (struct users_marker){
            .work = {.run = write_run, .done = write_done},
            .env = node->env,
            .dir = node->options.config.data_dir,
            .is_under_way = true,
        };
        env_work_submit(node->env, &m->work);
    }
}
