#include "sim/machine/tls.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "security/tls/engine.h"
#include "security/tls/issue.h"
#include "security/tls/seeded.h"

#define PURPOSE_TLS 950u
#define VALID_MS ((uint64_t)30u * 86400u * 1000u)
#define BUFFER_BYTES_MAX (SIZE_MAX / 2)
/* At so many of a node's looks, its certificate has been renewed, or is only half written. */
#define RENEWED_PER_MILLE 20u
#define TORN_PER_MILLE 20u
/* Clients reconnect thousands of times, and a handshake costs as much as a thousand events. */
#define HANDSHAKES_AT_FIRST 16u
#define HANDSHAKE_EVERY_US SECOND_US

struct machine {
    struct sim_tls *tls;
    struct sim_env *env;
    char names[2 * SIM_ADDRESS_BYTES];
    struct tls_pair pair;
    enum tls_demand cluster;
    struct tls_settings settings;
    struct tls_reader reader;
};

struct sim_tls {
    struct sim_network *network;
    struct prng prng;
    bool is_switching; /* The cluster begins in plain text, and restarts bring it to TLS. */
    const char *protocols;
    uint64_t handshakes; /* of clients */
    struct tls_pair authority;
    struct tls_context *clients;
    struct machine machines[SIM_NODES_MAX];
};

/* ---- the operator ---------------------------------------------------------------------------- */

static void issue(struct sim_tls *t,
                  enum tls_holder holder,
                  const char *names,
                  struct tls_pair *pair)
{
    struct tls_order order = {
        .holder = holder,
        .names = names,
        .from_ms = SIM_WALL_START_MS - VALID_MS,
        .until_ms = SIM_WALL_START_MS + VALID_MS,
        .authority = holder != TLS_HOLDER_AUTHORITY ? &t->authority : NULL,
    };
    tls_pair_deinit(pair);
    tls_pair_init(pair);
    enum status s = tls_issue(&order, pair, NULL);
    ensure(s == STATUS_OK);
}

static enum status read_authority(void *owner,
                                  const char *path,
                                  bool is_directory,
                                  struct buf *out,
                                  struct error *error)
{
    (void)path;
    (void)is_directory;
    (void)error;
    buf_append_bytes(out, buf_bytes(&((struct sim_tls *)owner)->authority.certificate));
    return STATUS_OK;
}

static enum status read_file(void *owner,
                             const char *path,
                             bool is_directory,
                             struct buf *out,
                             struct error *error)
{
    struct machine *m = owner;
    struct sim_tls *t = m->tls;
    if (m->env->place == SIM_PLACE_LOOP) {
        sim_env_misuse(m->env, "a certificate is read on the loop");
    }
    if (strcmp(path, "ca") == 0) {
        return read_authority(t, path, is_directory, out, error);
    }
    bool is_key = strcmp(path, "key") == 0;
    bool is_running = m->env->place == SIM_PLACE_JOB;
    if (is_running && !is_key && prng_chance(&t->prng, RENEWED_PER_MILLE)) {
        reached("sim: a certificate is renewed");
        issue(t, TLS_HOLDER_NODE, m->names, &m->pair);
    }
    struct bytes text = buf_bytes(is_key ? &m->pair.key : &m->pair.certificate);
    if (is_running && prng_chance(&t->prng, TORN_PER_MILLE)) {
        reached("sim: a file of TLS is half written");
        text.size = (size_t)prng_below(&t->prng, text.size);
    }
    buf_append_bytes(out, text);
    return STATUS_OK;
}

/* Each restart takes a node one step on, but to `yes` only when no other is at `no`. */
static enum tls_demand next_demand(const struct sim_tls *t, const struct machine *m)
{
    bool has_plain = false;
    bool has_strict = false;
    for (unsigned i = 0; i < t->network->machine_count; i++) {
        has_plain |= t->machines[i].cluster == TLS_NO && !t->network->machines[i]->is_vacant;
        has_strict |= t->machines[i].cluster == TLS_YES;
    }
    if (!t->is_switching || m->cluster == TLS_YES || (m->cluster == TLS_OPTIONAL && !has_plain)) {
        return TLS_YES;
    }
    return m->env->boot_count > 1 || has_strict ? TLS_OPTIONAL : TLS_NO;
}

static void set(struct tls_settings *settings, enum tls_setting which, const char *text)
{
    const char *problem = tls_settings_set(settings, which, bytes_of_text(text));
    ensure(problem == NULL);
}

void sim_tls_equip(struct sim_tls *t, struct sim_env *e, struct node_options *options)
{
    static const char *const demands[] =
        {[TLS_NO] = "no", [TLS_OPTIONAL] = "optional", [TLS_YES] = "yes"};
    struct machine *m = &t->machines[e->index];
    const char *address = e->addresses[SIM_PORT_CLIENT];
    char names[sizeof m->names];
    /* Connections come from the machine's name, which stays when its addresses move. */
    (void)snprintf(names, sizeof names, "%.*s,%s", (int)strcspn(address, ":"), address, e->name);
    if (strcmp(names, m->names) != 0) {
        issue(t, TLS_HOLDER_NODE, memcpy(m->names, names, sizeof names), &m->pair);
    }
    m->tls = t;
    m->env = e;
    m->cluster = next_demand(t, m);
    m->reader = (struct tls_reader){.read = read_file, .owner = m};
    set(&m->settings, TLS_CERT_FILE, "certificate");
    set(&m->settings, TLS_KEY_FILE, "key");
    set(&m->settings, TLS_CA_CERT_FILE, "ca");
    set(&m->settings, TLS_AUTH_CLIENTS, "optional");
    set(&m->settings, TLS_PROTOCOLS, t->protocols);
    set(&m->settings, TLS_CLUSTER, demands[m->cluster]);
    options->tls = &m->settings;
    options->tls_reader = &m->reader;
    options->listen.at[LISTEN_TLS][0] = SIM_TLS_ADDRESS;
}

struct sim_tls *sim_tls_create(struct sim_network *n)
{
    if (!n->options.has_tls) {
        return NULL;
    }
    struct sim_tls *t = mem_alloc_zero(sizeof *t);
    t->network = n;
    t->prng = world_prng(n->world, PURPOSE_TLS);
    t->is_switching = prng_chance(&t->prng, 330);
    t->protocols = prng_chance(&t->prng, 250) ? "TLSv1.2" : "";
    tls_seed_openssl(prng_next(&t->prng));
    issue(t, TLS_HOLDER_AUTHORITY, "sim", &t->authority);
    struct tls_settings settings = {0};
    set(&settings, TLS_CA_CERT_FILE, "ca");
    struct tls_recipe recipe = {.settings = &settings,
                                .reader = {.read = read_authority, .owner = t}};
    struct error error;
    enum status s = tls_context_create(&recipe, &t->clients, &error);
    ensure(s == STATUS_OK);
    return t;
}

void sim_tls_destroy(struct sim_tls *t)
{
    if (t == NULL) {
        return;
    }
    for (unsigned i = 0; i < SIM_NODES_MAX; i++) {
        tls_pair_deinit(&t->machines[i].pair);
    }
    tls_pair_deinit(&t->authority);
    tls_context_destroy(t->clients);
    mem_free(t);
}

/* ---- clients --------------------------------------------------------------------------------- */

bool sim_tls_picks_client(struct sim_tls *t)
{
    bool is_picked =
        t->handshakes < HANDSHAKES_AT_FIRST + t->network->world->now_us / HANDSHAKE_EVERY_US;
    t->handshakes += is_picked ? 1 : 0;
    return is_picked;
}

static void send_and_free(struct sim_end *end, struct buf *output)
{
    if (output->size > 0) {
        sim_pipe_send(end, buf_bytes(output));
    }
    buf_deinit(output);
}

void sim_tls_begin(struct sim_end *end)
{
    struct sim_network *n = end->conn->network;
    uint64_t wall_ms = SIM_WALL_START_MS + n->world->now_us / MS_US;
    const char *address = end->conn->target->addresses[SIM_PORT_CLIENT];
    end->stream = tls_engine_create(n->tls->clients, TLS_ROLE_DIAL, address, wall_ms);
    sim_tls_receive(end, bytes_of(NULL, 0));
}

void sim_tls_receive(struct sim_end *end, struct bytes bytes)
{
    struct buf output;
    struct buf plain;
    buf_init(&output, BUFFER_BYTES_MAX);
    buf_init(&plain, BUFFER_BYTES_MAX);
    enum tls_step step = end->is_shaken ? tls_engine_read(end->stream, bytes, &plain, &output)
                                        : tls_engine_shake(end->stream, &bytes, &output);
    if (step == TLS_STEP_SHAKEN) {
        end->is_shaken = true;
        (void)tls_engine_read(end->stream, bytes, &plain, &output);
    }
    send_and_free(end, &output);
    if (tls_engine_has_failed(end->stream)) {
        world_fail(end->conn->network->world,
                   "a client's TLS fails: %s",
                   tls_engine_reason(end->stream));
    } else if (step == TLS_STEP_SHAKEN) {
        end->events->connected(end->owner);
    }
    if (plain.size > 0 && end->events != NULL) {
        end->events->read(end->owner, buf_bytes(&plain));
    }
    buf_deinit(&plain);
}

void sim_tls_send(struct sim_end *end, struct bytes bytes)
{
    struct buf output;
    buf_init(&output, BUFFER_BYTES_MAX);
    ensure(end->is_shaken);
    tls_engine_write(end->stream, bytes, &output);
    send_and_free(end, &output);
}
