/*
 * The nodes of --connect are asked first, and then those that their map names. Each question has a
 * thread, so that any number of hanging nodes costs one timeout. A node also passes on the reports
 * of those that it reaches, so one address is enough behind a tunnel or a load balancer.
 */
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/protocol/error_texts.h"
#include "planning/doctor/diagnosis.h"
#include "program/verbs/exit.h"
#include "program/verbs/net/remote.h"
#include "program/verbs/query.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

/* A full node has a few spare places, which other clients hold only for a moment. */
#define ROOM_TRIES 60u
#define ROOM_PAUSE_US 50000u
#define CALL_TIMEOUT_MS 3000u
#define KEY_PATIENCE_MS 5000u
#define KEY_PAUSE_US 150000u

enum outcome {
    OUTCOME_UNREACHABLE,
    OUTCOME_NOT_JOINED,
    OUTCOME_NOT_FORMED,
    OUTCOME_REFUSED, /* It answers, but gives no report. */
    OUTCOME_NO_ROOM,
    OUTCOME_NO_MAJORITY, /* It cannot confirm the login (ACL-7). */
    OUTCOME_DENIED,      /* It has judged the user. */
    OUTCOME_ANSWERED,
};

/* Its thread owns a visit until it is joined. */
struct visit {
    char address[ADDRESS_BYTES];
    uint32_t node;      /* that the map has at this address; 0 for an address of --connect */
    struct asker asker; /* It has its own reply and error, and borrows all else. */
    pthread_t thread;
    bool has_thread;
    enum outcome outcome;
    struct map *map; /* An older build gives this without a checkup. */
    struct checkup checkup;
};

/* This tries the endpoints of one node. Its thread writes only to it and to `result`. */
struct round {
    const struct visit *guide;
    uint32_t node;
    struct checkup_node *result;
    struct error errors[ENDPOINT_COUNT];
    pthread_t thread;
    bool has_thread;
};

struct visits {
    const struct asker *asker;
    uint32_t count;
    struct visit *at[LIMIT_LISTEN_ADDRESSES + LIMIT_NODES];
    struct round *rounds; /* at [number], or NULL */
};

/* ---- asking one node ------------------------------------------------------------------------- */

static enum status ask(struct visit *v, const char *subcommand)
{
    struct question q = {.words = {"DOUGONG", subcommand}, .timeout_ms = ASK_TIMEOUT_MS};
    enum status s = query_try(&v->asker, v->address, &q);
    for (unsigned i = 1; i < ROOM_TRIES && v->asker.refusal == CLIENT_NO_ROOM; i++) {
        (void)usleep(ROOM_PAUSE_US);
        s = query_try(&v->asker, v->address, &q);
    }
    return s;
}

/* The finding explains what follows from a lost majority, so only the cause is shown. */
static void cut_consequence(char *text)
{
    char *consequence = strstr(text, ERROR_CONSEQUENCE);
    if (consequence != NULL) {
        *consequence = '\0';
    }
}

static enum outcome ask_for_checkup(struct visit *v)
{
    struct error *error = &v->asker.error;
    enum status s = ask(v, "HEALTH");
    if (s == STATUS_OK) {
        v->map = checkup_read(v->asker.head.text, &v->checkup);
        if (v->map == NULL) {
            s = ask_refuse_reply(&v->asker, v->address);
        }
    }
    if (s == STATUS_OK || s == STATUS_IO) {
        return s == STATUS_OK ? OUTCOME_ANSWERED : OUTCOME_UNREACHABLE;
    }
    if (v->asker.refusal == CLIENT_NOT_FORMED || v->asker.refusal == CLIENT_NOT_JOINED) {
        return v->asker.refusal == CLIENT_NOT_FORMED ? OUTCOME_NOT_FORMED : OUTCOME_NOT_JOINED;
    }
    if (v->asker.refusal == CLIENT_NO_ROOM) {
        return OUTCOME_NO_ROOM;
    }
    if (v->asker.refusal == CLIENT_CLUSTER_DOWN) {
        cut_consequence(error->text);
        return OUTCOME_NO_MAJORITY;
    }
    if (v->asker.refusal == CLIENT_WRONG_PASSWORD || v->asker.refusal == CLIENT_NO_PERMISSION) {
        return OUTCOME_DENIED;
    }
    if (v->asker.refusal == CLIENT_UNKNOWN_SUBCOMMAND) {
        v->map = ask(v, "MAP") == STATUS_OK ? map_parse(v->asker.head.text) : NULL;
        (void)error_set(error,
                        s,
                        "%s: its build is too old for the doctor; use `dougong status`",
                        v->address);
    }
    return OUTCOME_REFUSED;
}

static void *run_visit(void *ctx)
{
    struct visit *v = ctx;
    v->outcome = ask_for_checkup(v);
    return NULL;
}

/* ---- asking all ------------------------------------------------------------------------------ */

static void start_visit(struct visits *all, const char *address, uint32_t node)
{
    struct visit *v = mem_alloc_zero(sizeof *v);
    ensure(all->count < COUNT_OF(all->at));
    all->at[all->count++] = v;
    (void)snprintf(v->address, sizeof v->address, "%s", address);
    v->node = node;
    v->asker = *all->asker;
    buf_init(&v->asker.reply, ASK_REPLY_BYTES_MAX);
    v->has_thread = pthread_create(&v->thread, NULL, run_visit, v) == 0;
    if (!v->has_thread) {
        (void)run_visit(v);
    }
}

static void await_visits(struct visits *all)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (all->at[i]->has_thread) {
            int failed = pthread_join(all->at[i]->thread, NULL);
            ensure(failed == 0);
            all->at[i]->has_thread = false;
        }
    }
}

static void free_visits(struct visits *all)
{
    for (uint32_t i = 0; i < all->count; i++) {
        checkup_deinit(&all->at[i]->checkup);
        map_destroy(all->at[i]->map);
        buf_deinit(&all->at[i]->asker.reply);
        mem_free(all->at[i]);
    }
    mem_free(all->rounds);
}

static bool leads_here(const char *address)
{
    struct bytes host = address_host(bytes_of_text(address));
    return address_host_is_loopback(host) || address_host_is_any(host) || address_is_path(address);
}

/*
 * A node that listens on all its addresses is called at its host for peers. The loopback address
 * of a distant node would lead to some program on this machine, which must not get the password.
 */
static bool find_address(const struct visit *guide,
                         uint32_t node,
                         enum endpoint kind,
                         char out[ADDRESS_BYTES])
{
    const struct map_profile *p = &map_node(guide->map, node)->profile;
    if (!checkup_endpoint(guide->map, node, kind, out)) {
        return false;
    }
    struct bytes host = address_host(bytes_of_text(out));
    return host.size > 0 && !address_host_is_any(host) &&
           (!leads_here(out) || (leads_here(guide->address) && leads_here(p->peer)));
}

/* Older builds tell only one address, whatever its kind. */
static enum endpoint kind_to_visit(const struct visit *guide)
{
    for (uint32_t n = 1; guide->asker.tls != NULL && n <= guide->map->node_count; n++) {
        if (map_node(guide->map, n)->endpoints.at[ENDPOINT_TLS - 1][0] != '\0') {
            return ENDPOINT_TLS;
        }
    }
    return ENDPOINT_PLAIN;
}

static void visit_member(struct visits *all, const struct visit *guide, uint32_t node)
{
    char address[ADDRESS_BYTES];
    uint32_t named = all->asker->nodes->count;
    if (!map_has_node(guide->map, node) ||
        !find_address(guide, node, kind_to_visit(guide), address)) {
        return;
    }
    for (uint32_t i = 0; i < named; i++) {
        if (all->at[i]->checkup.asker == node) {
            return;
        }
    }
    for (uint32_t i = 0; i < named; i++) {
        if (address_is_same(bytes_of_text(all->at[i]->address), bytes_of_text(address))) {
            all->at[i]->node = node;
            return;
        }
    }
    start_visit(all, address, node);
}

static bool is_of_other_cluster(const struct visit *v, const struct visit *guide)
{
    return v->map != NULL && memcmp(v->map->cluster, guide->map->cluster, MAP_ID_BYTES) != 0;
}

static enum status visit_all(struct visits *all, struct error *error)
{
    const struct visit *guide = NULL; /* It has the newest map. */
    for (uint32_t i = 0; i < all->asker->nodes->count; i++) {
        start_visit(all, all->asker->nodes->text[i], 0);
    }
    await_visits(all);
    for (uint32_t i = 0; i < all->count; i++) {
        const struct visit *v = all->at[i];
        if (guide != NULL && is_of_other_cluster(v, guide)) {
            return error_set(error,
                             STATUS_INVALID,
                             "%s and %s are not in the same cluster",
                             guide->address,
                             v->address);
        }
        if (v->map != NULL && (guide == NULL || v->map->epoch > guide->map->epoch)) {
            guide = v;
        }
    }
    for (uint32_t n = 1; guide != NULL && n <= guide->map->node_count; n++) {
        visit_member(all, guide, n);
    }
    await_visits(all);
    for (uint32_t i = 0; guide != NULL && i < all->count; i++) {
        struct visit *v = all->at[i];
        if (is_of_other_cluster(v, guide)) {
            v->outcome = OUTCOME_REFUSED;
            (void)error_set(&v->asker.error,
                            STATUS_INVALID,
                            "%s: a node of another cluster answers there",
                            v->address);
        }
    }
    return STATUS_OK;
}

/* Returns the number of a look at the node's data key whose result some report lacks, or 0. */
static uint64_t running_look(const struct visits *all, uint32_t node)
{
    uint64_t first = 0;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct health *h = all->at[i]->checkup.nodes[node].health;
        uint64_t look = h != NULL ? h->figures[HEALTH_KEY_LOOK] : 0;
        if (look != 0 && (first == 0 || look < first)) {
            first = look;
        }
    }
    return first;
}

/* The first question has made the nodes fetch their keys, but they answer at once (SEAL-7). */
static enum status await_keys(struct visits *all, struct error *error)
{
    uint64_t awaited[LIMIT_NODES + 1];
    uint64_t until_ms = ask_now_ms() + KEY_PATIENCE_MS;
    enum status s = STATUS_OK;
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        awaited[n] = running_look(all, n);
    }
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        while (s == STATUS_OK && awaited[n] != 0 && running_look(all, n) == awaited[n] &&
               ask_now_ms() < until_ms) {
            (void)usleep(KEY_PAUSE_US);
            free_visits(all);
            *all = (struct visits){.asker = all->asker};
            s = visit_all(all, error);
        }
    }
    return s;
}

/* ---- the announced addresses ----------------------------------------------------------------- */

/* Only in Cluster mode must an address lead to one node. Others may be shared or balanced. */
static bool is_right_answer(const struct round *r, enum endpoint kind, struct bytes reply)
{
    const struct map *map = r->guide->map;
    size_t head = strlen(ADDRESS_ANSWER);
    if (reply.size < head + 2 || memcmp(reply.data, ADDRESS_ANSWER, head) != 0) {
        return true; /* An older build, or a node without a peer port, does not say who it is. */
    }
    struct bytes peer = bytes_of(reply.data + head, reply.size - head - 2);
    bool may_be_any = kind != ENDPOINT_CLUSTER && kind != ENDPOINT_CLUSTER_TLS;
    for (uint32_t n = 1; n <= map->node_count; n++) {
        if ((may_be_any || n == r->node) &&
            bytes_equal_text(peer, map_node(map, n)->profile.peer)) {
            return true;
        }
    }
    return false;
}

/* The question needs no login, so a stranger at that address gets no password. */
static enum status call(struct round *r, enum endpoint kind, const char *address)
{
    struct asker access = {.tls = r->guide->asker.tls};
    struct remote_options options = {.access = &access,
                                     .address = address,
                                     .error = &r->errors[kind],
                                     .input_bytes_max = ASK_REPLY_BYTES_MAX,
                                     .timeout_ms = CALL_TIMEOUT_MS,
                                     .is_timeout_total = true};
    struct remote *c = NULL;
    struct bytes reply = {0};
    enum status s = remote_open(&options, &c);
    if (s == STATUS_OK) {
        remote_queue_raw(c, bytes_of_text(ADDRESS_QUESTION "\r\n"));
        s = remote_receive(c, &reply);
    }
    if (s == STATUS_OK && !is_right_answer(r, kind, reply)) {
        s = error_set(options.error, STATUS_INVALID, "%s: another node answers there", address);
    }
    remote_close(c);
    return s;
}

/* A firewall may rightly keep this machine from the ports of the kind that it does not use. */
static void *run_round(void *ctx)
{
    static const enum endpoint kinds[][2] = {{ENDPOINT_PLAIN, ENDPOINT_TLS},
                                             {ENDPOINT_CLUSTER, ENDPOINT_CLUSTER_TLS},
                                             {ENDPOINT_SENTINEL, ENDPOINT_SENTINEL_TLS}};
    struct round *r = ctx;
    char address[ADDRESS_BYTES];
    for (size_t i = 0; i < COUNT_OF(kinds); i++) {
        enum endpoint kind = kinds[i][r->guide->asker.tls != NULL];
        if (find_address(r->guide, r->node, kind, address)) {
            bool is_reached = call(r, kind, address) == STATUS_OK;
            r->result->is_endpoint_reached[kind] = is_reached;
            r->result->endpoint_problems[kind] = is_reached ? NULL : r->errors[kind].text;
        }
    }
    return NULL;
}

static void try_endpoints(struct visits *all, struct visit *best)
{
    best->checkup.address = best->address;
    all->rounds = mem_alloc_zero((best->map->node_count + 1) * sizeof all->rounds[0]);
    for (uint32_t n = 1; n <= best->map->node_count; n++) {
        struct round *r = &all->rounds[n];
        *r = (struct round){.guide = best, .node = n, .result = &best->checkup.nodes[n]};
        if (map_has_node(best->map, n) && r->result->health != NULL) {
            r->has_thread = pthread_create(&r->thread, NULL, run_round, r) == 0;
            if (!r->has_thread) {
                (void)run_round(r);
            }
        }
    }
    for (uint32_t n = 1; n <= best->map->node_count; n++) {
        int failed = all->rounds[n].has_thread ? pthread_join(all->rounds[n].thread, NULL) : 0;
        ensure(failed == 0);
    }
}

/* ---- the verdict ----------------------------------------------------------------------------- */

/* Clocks and indexes are compared only within one checkup, so the fullest and quickest is best. */
static bool tells_more(const struct visit *a, const struct visit *b)
{
    if (a->outcome != b->outcome) {
        return a->outcome > b->outcome;
    }
    if (a->checkup.report_count != b->checkup.report_count) {
        return a->checkup.report_count > b->checkup.report_count;
    }
    return a->checkup.span_ms < b->checkup.span_ms;
}

static enum status diagnose(struct visits *all, struct diagnosis *out, struct error *error)
{
    struct visit *best = all->at[0];
    struct error said = {0};
    ensure(all->count > 0);
    for (uint32_t i = 1; i < all->count; i++) {
        if (tells_more(all->at[i], best)) {
            best = all->at[i];
        }
    }
    for (uint32_t i = 0; i < all->count; i++) {
        const struct visit *v = all->at[i];
        if (v->outcome == OUTCOME_ANSWERED) {
            checkup_merge(&best->checkup, &v->checkup);
            continue;
        }
        best->checkup.nodes[v->node].problem = v->asker.error.text;
        if (v->outcome == OUTCOME_NOT_JOINED || v->outcome == OUTCOME_NOT_FORMED) {
            best->checkup.guest = v->asker.error.text;
        }
        error_join(&said, STATUS_IO, v->asker.error.text);
    }
    switch (best->outcome) {
    case OUTCOME_UNREACHABLE:
        diagnosis_init_unreachable(out, said.text);
        return STATUS_OK;
    case OUTCOME_NO_MAJORITY:
        diagnosis_init_without_login(out, said.text);
        return STATUS_OK;
    case OUTCOME_NOT_JOINED:
        diagnosis_init_not_joined(out, said.text);
        return STATUS_OK;
    case OUTCOME_NOT_FORMED:
        diagnosis_init_not_formed(out, said.text);
        return STATUS_OK;
    case OUTCOME_NO_ROOM:
        diagnosis_init_without_room(out, said.text);
        return STATUS_OK;
    case OUTCOME_ANSWERED:
        try_endpoints(all, best);
        diagnosis_init(out, &best->checkup);
        return STATUS_OK;
    case OUTCOME_REFUSED:
    case OUTCOME_DENIED:
        break;
    }
    *error = best->asker.error;
    return STATUS_INVALID;
}

static enum status show(struct asker *a, const struct diagnosis *d, const struct options_query *o)
{
    buf_clear(&a->reply, 0);
    if (o->is_json) {
        diagnosis_write(d, 3, &a->reply);
        return query_show(a, true, false, o->is_watching);
    }
    diagnosis_print(d, &a->reply);
    return query_print(a, buf_bytes(&a->reply), isatty(STDOUT_FILENO), o->is_watching);
}

static enum status examine(struct asker *a,
                           const struct options_query *o,
                           enum severity *out_verdict)
{
    struct visits all = {.asker = a};
    struct diagnosis diagnosis = {0};
    enum status s = visit_all(&all, &a->error);
    s = s == STATUS_OK && !o->is_watching ? await_keys(&all, &a->error) : s;
    s = s == STATUS_OK ? diagnose(&all, &diagnosis, &a->error) : s;
    s = s == STATUS_OK ? show(a, &diagnosis, o) : s;
    *out_verdict = diagnosis.verdict;
    diagnosis_deinit(&diagnosis);
    free_visits(&all);
    return s;
}

/* This status is also that of a broken cluster, so the line says that it is no verdict. */
static int give_up(const struct error *error)
{
    (void)fprintf(stderr, "dougong: no verdict: %s\n", error->text);
    return EXIT_USAGE;
}

int doctor_run(struct command_line *line)
{
    struct options_query options;
    struct asker a;
    enum severity verdict = SEVERITY_BROKEN;
    if (options_parse_query(line, false, &options) != STATUS_OK) {
        return give_up(&line->error);
    }
    usage_note_repeated(line->repeated);
    if (asker_init(&a, &options.access, line) != STATUS_OK) {
        return give_up(&line->error);
    }
    enum status s = examine(&a, &options, &verdict);
    while (s == STATUS_OK && options.is_watching && sleep(QUERY_WATCH_SECONDS) == 0) {
        s = examine(&a, &options, &verdict);
    }
    asker_deinit(&a);
    return s == STATUS_OK ? (int)verdict : give_up(&a.error);
}
