/*
 * With --auto-join all nodes have the same --cluster, whatever their directories hold. An empty one
 * begins as a guest of the founders, and what it hears decides (MOVE-13):
 *
 *   it hears                                          it
 *   a member of a cluster, called or calling          joins under a new number, and never founds
 *   that all other founders are new, and is listed    becomes a founder, and bootstrap begins
 *   anything else, or nothing                         waits
 *
 * Bootstrap then checks again that all founders are new, so a stale answer founds nothing.
 *
 * Founders that have all lost their directories, and that no member reaches, cannot tell that from
 * a first start. Only an operator can. So with --await-init one of them also needs an order from
 * `dougong init`, which lasts no longer than that command. Without it, rivals.c limits the harm.
 */
#include <assert.h>
#include <inttypes.h>

#include "cluster/disk/space.h"
#include "cluster/identity/origin.h"
#include "cluster/internal.h"

/*
 * All founders may have lost their directories while later members live. Those call a missing node
 * within this time, even if their last call went to an address that no longer answers.
 */
#define QUIET_MS (PEER_HELLO_MS + PEER_PATIENCE_MS + PEER_RETRY_MS_MAX)

static_assert(IDENTITY_INITIAL_MEMBERS_MAX <= PEER_SEEDS_MAX, "each founder can be a seed");

void cluster_auto_join_seed(struct cluster *c)
{
    char list[IDENTITY_LIST_BYTES_MAX + 1];
    size_t size = strlen(c->options.initial_members) + 1;
    ensure(size <= sizeof list);
    char *rest = memcpy(list, c->options.initial_members, size);
    while (rest != NULL) {
        const char *address = strsep(&rest, ",");
        if (strcmp(address, c->profile.peer) != 0) {
            peers_add_founder(c->peers, address);
        }
    }
}

/* Removes the file that `dougong init` keeps writing. Returns true if it was there. */
static bool take_order(struct cluster *c)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, c->options.data_dir, IDENTITY_INIT_FILE);
    return env_file_remove(c->env, path) == STATUS_OK;
}

void cluster_auto_join_start(struct cluster *c)
{
    uint32_t number = bootstrap_place(c->options.initial_members, c->profile.peer);
    cluster_auto_join_seed(c);
    if (number != 0 && !identity_id_is_set(c->identity.cluster)) {
        c->joining.founder_number = number;
        peers_set_founding(c->peers, PEER_FOUNDING_NEW);
    }
}

void cluster_auto_join_note_member(struct cluster *c,
                                   const struct peer_hello *hello,
                                   const char *address)
{
    ensure(c->state == NODE_STATE_JOINING);
    if (c->options.is_auto_join && address[0] != '\0') {
        peers_set_caller(c->peers, address); /* No founder may be left to ask. */
    }
    if (c->joining.founder_number == 0) {
        return;
    }
    c->joining.founder_number = 0;
    peers_set_founding(c->peers, PEER_FOUNDING_NONE);
    env_log(c->env,
            ENV_LEVEL_WARNING,
            "this directory is new, but node %" PRIu32 " shows that the cluster exists; "
            "this node will join it in place of the one that had its address",
            hello->number);
    memcpy(c->identity.cluster, hello->cluster_id, IDENTITY_ID_BYTES);
    cluster_store_guest(c);
}

static void log_all_new(const struct cluster *c)
{
    if (c->options.awaits_init) {
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "all founders are new; if this is the cluster's first start, run `dougong init` "
                "beside one of them, else bring their volumes back");
    } else {
        env_log(c->env, ENV_LEVEL_INFO, "all founders are new; founding in_ms=%u", QUIET_MS);
    }
}

bool cluster_auto_join_founds(struct cluster *c, uint32_t passed_ms)
{
    struct joining *j = &c->joining;
    if (j->founder_number == 0) {
        return false;
    }
    enum peer_founding others = peers_founding_of_seeds(c->peers);
    bool is_ordered = take_order(c) || others == PEER_FOUNDING_ORDERED;
    if (others != PEER_FOUNDING_NONE && j->all_new_ms == 0) {
        log_all_new(c);
    }
    j->all_new_ms = others != PEER_FOUNDING_NONE ? j->all_new_ms + passed_ms : 0;
    if (j->all_new_ms < QUIET_MS || (c->options.awaits_init && !is_ordered)) {
        return false;
    }
    if (!c->options.awaits_init) {
        origin_mark(c->profile.id, env_wall_ms(c->env));
        peers_set_id(c->peers, c->profile.id);
    }
    const struct bootstrap_flags flags = {.initial_members = c->options.initial_members,
                                          .number = j->founder_number,
                                          .groups = c->options.groups};
    const uint8_t no_cluster[IDENTITY_ID_BYTES] = {0};
    struct data_key data_key = c->identity.data_key;
    bootstrap_identity(&c->identity, &flags, c->profile.id, no_cluster);
    c->identity.data_key = data_key;
    peers_set_count(c->peers, identity_initial_member_count(&c->identity));
    return true;
}
