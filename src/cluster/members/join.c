/*
 * A node with an empty directory joins as a guest of any member. It repeats its request until the
 * member answers with a map that has it, stores that map, and then starts like any other node.
 *
 *   guest                   member
 *   JOIN profile       -->  proposes a map with the guest
 *                      <--  WAIT or NEVER, with a reason; or nothing yet
 *   JOIN profile       -->
 *                      <--  MAP
 *
 * A guest with a password adds its hash, and is refused unless that fits the cluster (ACL-6). A
 * member answers SALT if the hash has another salt than the default user, as the first one does.
 */
#include <inttypes.h>

#include "base/codec.h"
#include "base/config/address.h"
#include "cluster/internal.h"
#include "planning/placement/map_edit.h"
#include "replication/peer/peers_audit.h"

#define GUEST_WAS_REMOVED "it " REFUSAL_WAS_REMOVED
#define ASK_MS 100u
/* The guest says so once if no seed has answered within this time. */
#define SILENCE_MS 3000u
#define NON_VOTING_TOO_NEW "--non-voting needs all members upgraded"

/* This is a decoded JOIN or JOIN_HASHED. */
struct request {
    bool has_password;
    struct salt salt;
    struct digest hash;
    bool is_volatile; /* The guest's store is. */
    struct map_profile profile;
};

static void append_salt(struct buf *out, const struct salt *salt)
{
    buf_append(out, &salt->cost, 1);
    buf_append(out, salt->bytes, SALT_BYTES);
}

static struct salt decode_salt(struct decoder *d)
{
    struct salt salt = {.cost = decode_u8(d)};
    decode_into(d, salt.bytes, SALT_BYTES);
    return salt;
}

/* ---- the guest ------------------------------------------------------------------------------- */

static bool has_password(const struct cluster *c)
{
    return c->options.requirepass != NULL && c->options.requirepass[0] != '\0';
}

void cluster_join_ask(struct cluster *c, uint32_t number)
{
    if (c->profile.is_non_voting && peers_is_connected(c->peers, number) &&
        peers_level(c->peers, number) < LEVEL_LINKS) {
        cluster_join_refused(c, false, bytes_of_text(NON_VOTING_TOO_NEW));
        return;
    }
    struct buf message = buf_empty(MAP_TEXT_BYTES_MAX);
    enum map_message type = MAP_MESSAGE_JOIN;
    uint8_t is_volatile = c->disk->options.is_store_volatile ? 1 : 0;
    if (has_password(c) && peers_level(c->peers, number) >= LEVEL_JOIN_PASSWORD) {
        append_salt(&message, &c->joining.salt);
        buf_append(&message, c->joining.hash.bytes, DIGEST_BYTES);
        type = MAP_MESSAGE_JOIN_HASHED;
    }
    buf_append(&message, &is_volatile, 1);
    map_profile_print(&c->profile, &message);
    c->joining.was_answered |= cluster_map_send(c, number, type, buf_bytes(&message));
    buf_deinit(&message);
}

/* This blocks the loop, which is harmless because no client is served yet. */
static void end_as_guest(struct cluster *c)
{
    struct error error;
    cluster_set_damage_hint(c);
    peers_set_self(c->peers, c->identity.number, c->identity.start_number + 1);
    if (identity_store(c->env, c->options.data_dir, &c->identity, &error) != STATUS_OK ||
        c->options.open_member(c->options.owner, &error) != STATUS_OK) {
        env_halt(c->env, "%s", error.text);
    }
}

static void become_member(struct cluster *c)
{
    struct identity *identity = &c->identity;
    identity->number = map_find_id(identity->map, identity->node);
    identity->groups = map_founded_groups(identity->map);
    identity->is_formed = true;
    identity->start_number = map_start_floor(map_node(identity->map, identity->number));
    memcpy(identity->cluster, identity->map->cluster, IDENTITY_ID_BYTES);
    env_log(c->env, ENV_LEVEL_INFO, "joined node=%" PRIu32, identity->number);
    end_as_guest(c);
}

static const char *seed_text(const struct cluster *c)
{
    return c->options.join != NULL ? c->options.join[0] : c->options.initial_members;
}

static void log_silence(const struct cluster *c)
{
    const struct joining *j = &c->joining;
    if (identity_id_is_set(c->identity.cluster) && !j->was_answered) {
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "no member answers; this directory " IDENTITY_KNOWS_CLUSTER);
    } else if (j->founder_number == 0) {
        env_log(c->env,
                ENV_LEVEL_WARNING,
                j->was_answered ? "not admitted yet; has the cluster of %s a majority? Still trying"
                                : "no node answers at %s; is that its peer address? Still trying",
                seed_text(c));
    } else if (j->all_new_ms == 0) {
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "this directory is new; waiting for a member to join, or for all of --cluster");
    }
}

static void ask_due(struct env_timer *timer)
{
    struct cluster *c = container_of(timer, struct cluster, joining.timer);
    struct joining *j = &c->joining;
    if (c->identity.map != NULL) {
        become_member(c);
        return;
    }
    if (j->is_id_spent) {
        j->is_id_spent = false;
        cluster_renew_guest(c);
    }
    if (cluster_auto_join_founds(c, ASK_MS)) {
        end_as_guest(c);
        return;
    }
    env_timer_start(c->env, timer, ASK_MS);
    for (uint32_t n = 1; n <= peers_last(c->peers); n++) {
        cluster_join_ask(c, n);
    }
    j->waited_ms += j->waited_ms <= SILENCE_MS ? ASK_MS : 0;
    if (j->waited_ms == SILENCE_MS && j->notice[0] == '\0') {
        log_silence(c);
    }
}

void cluster_join_start(struct cluster *c)
{
    c->joining.timer.cb = ask_due;
    env_timer_start(c->env, &c->joining.timer, ASK_MS);
    env_log(c->env, ENV_LEVEL_INFO, "joining join=%s", seed_text(c));
    if (c->options.join == NULL) {
        cluster_auto_join_start(c);
    }
}

static void take_map(struct cluster *c, struct bytes text)
{
    struct map *map = map_parse(text);
    if (map == NULL || !map_has_node(map, map_find_id(map, c->identity.node))) {
        map_destroy(map);
        return;
    }
    c->identity.map = map;
    env_timer_start(c->env, &c->joining.timer, 0);
}

/* This blocks the loop for one run of scrypt, which is harmless because no client is served yet. */
static void take_salt(struct cluster *c, struct decoder *d)
{
    struct salt salt = decode_salt(d);
    if (decoder_is_done(d) && has_password(c) && salt.cost > 0 && salt.cost <= PASSWORD_COST_MAX &&
        !salt_equal(&salt, &c->joining.salt)) {
        struct digest digest = password_digest(bytes_of_text(c->options.requirepass));
        c->joining.salt = salt;
        c->joining.hash = password_hash(&salt, &digest);
    }
}

void cluster_join_refused(struct cluster *c, bool is_final, struct bytes text)
{
    char reason[sizeof c->joining.notice] = "";
    for (size_t i = 0; i < text.size && i + 1 < sizeof reason; i++) {
        reason[i] = (char)(text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?');
    }
    bool was_removed =
        refusal_of(reason) == REFUSAL_REMOVED || strcmp(reason, GUEST_WAS_REMOVED) == 0;
    if ((c->options.is_auto_join && refusal_of(reason) == REFUSAL_REPLACED) ||
        (c->options.rejoins && was_removed)) {
        c->joining.is_id_spent = true;
    } else if (is_final) {
        env_halt(c->env, "this node cannot join: %s", reason);
    } else if (strcmp(reason, c->joining.notice) != 0) {
        memcpy(c->joining.notice, reason, sizeof reason);
        env_log(c->env, ENV_LEVEL_WARNING, "this node cannot join yet: %s", reason);
    }
}

void cluster_join_receive(struct cluster *c, struct bytes message)
{
    struct decoder d = decoder_of(message);
    decoder_require(&d, decode_u8(&d) == MESSAGE_MAP);
    uint8_t type = decode_u8(&d);
    if (c->identity.map != NULL) {
        return;
    }
    if (type == MAP_MESSAGE_MAP) {
        take_map(c, d.rest);
    } else if (type == MAP_MESSAGE_SALT) {
        take_salt(c, &d);
    } else if (type == MAP_MESSAGE_WAIT || type == MAP_MESSAGE_NEVER) {
        cluster_join_refused(c, type == MAP_MESSAGE_NEVER, d.rest);
    }
}

/* ---- the member ------------------------------------------------------------------------------ */

static bool is_address_in_use(const struct cluster *c, const char *address)
{
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (cluster_reaches(c, n) && strcmp(map_node(c->map, n)->profile.peer, address) == 0) {
            return true;
        }
    }
    return false;
}

static void refuse(struct buf *out_answer, enum map_message type, const char *reason)
{
    cluster_map_message_start(out_answer, type);
    buf_append_text(out_answer, reason);
}

static void refuse_for_good(const struct cluster *c, struct buf *out_answer, const char *reason)
{
    peers_audit_guest(c->peers, reason);
    refuse(out_answer, MAP_MESSAGE_NEVER, reason);
}

static bool decode_request(struct bytes message, struct request *out)
{
    struct decoder d = decoder_of(message);
    decoder_require(&d, decode_u8(&d) == MESSAGE_MAP);
    uint8_t type = decode_u8(&d);
    out->has_password = type == MAP_MESSAGE_JOIN_HASHED;
    decoder_require(&d, out->has_password || type == MAP_MESSAGE_JOIN);
    if (out->has_password) {
        out->salt = decode_salt(&d);
        decode_into(&d, out->hash.bytes, DIGEST_BYTES);
    }
    out->is_volatile = decode_u8(&d) != 0;
    return d.rest.size > 0 && map_profile_parse(d.rest, &out->profile);
}

/* Without current users there is no answer, and the guest asks again. */
static bool check_password(const struct cluster *c, const struct request *r, struct buf *out_answer)
{
    const struct acl *acl = &c->server->acl;
    const struct salt *salt = &users_default(&acl->users)->salt;
    if (!acl_is_current(acl, env_now_us(c->env))) {
        return false;
    }
    if (!salt_equal(&r->salt, salt)) {
        cluster_map_message_start(out_answer, MAP_MESSAGE_SALT);
        append_salt(out_answer, salt);
        return false;
    }
    const char *objection = acl_objection_to_preset(acl, &r->hash);
    if (objection != NULL) {
        refuse_for_good(c, out_answer, objection);
    }
    return objection == NULL;
}

static void admit(struct cluster *c, const struct request *r, struct buf *out_answer)
{
    struct error error;
    enum status s = cluster_check_stand_in(c, r->profile.peer, &error);
    if (s == STATUS_BUSY) {
        refuse(out_answer, MAP_MESSAGE_WAIT, error.text);
    } else if (s == STATUS_OK && (!r->has_password || check_password(c, r, out_answer))) {
        cluster_keeper_apply(c, &r->profile);
    }
}

void cluster_join_answer(void *owner,
                         const struct peer_hello *hello,
                         struct bytes message,
                         struct buf *out_answer)
{
    struct cluster *c = owner;
    struct request r;
    if (!decode_request(message, &r) || memcmp(r.profile.id, hello->node_id, MAP_ID_BYTES) != 0) {
        c->stats->messages_malformed++;
        return;
    }
    uint32_t number = map_find_id(c->map, r.profile.id);
    if (!peers_guest_fits(c->peers, r.profile.peer)) {
        refuse_for_good(c, out_answer, "its certificate is not for the host of its --peer");
    } else if (map_has_node(c->map, number)) {
        cluster_map_message_start(out_answer, MAP_MESSAGE_MAP);
        map_print(c->map, out_answer);
    } else if (cluster_was_replaced(c->map, r.profile.id)) {
        refuse_for_good(c, out_answer, refusal_text(REFUSAL_REPLACED));
    } else if (number != 0) {
        refuse_for_good(c, out_answer, GUEST_WAS_REMOVED);
    } else if (peers_guest_is_distant(c->peers) &&
               address_host_is_loopback(address_host(bytes_of_text(r.profile.peer)))) {
        refuse_for_good(
            c,
            out_answer,
            "other machines cannot reach it at a loopback address; give --peer HOST:PORT");
    } else if (r.is_volatile && !c->disk->options.is_store_volatile) {
        refuse_for_good(c, out_answer, "with --store mem it could not take a copy");
    } else if (map_free_number(c->map) == 0) {
        refuse_for_good(c, out_answer, "the cluster has as many nodes as it can; remove one");
    } else if (r.profile.is_non_voting && c->level < LEVEL_LINKS) {
        refuse(out_answer, MAP_MESSAGE_WAIT, NON_VOTING_TOO_NEW);
    } else if (is_address_in_use(c, r.profile.peer)) {
        refuse(out_answer, MAP_MESSAGE_WAIT, "a running node has its peer address; give --peer");
    } else {
        admit(c, &r, out_answer);
    }
}
