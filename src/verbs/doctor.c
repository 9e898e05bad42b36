/*
 * The nodes of --connect are asked first, and then those that their map names. Each question has a
 * thread, so that any number of hanging nodes costs one timeout. A node also passes on the reports
 * of those that it reaches, so one address is enough behind a tunnel or a load balancer.
 */
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "base/mem.h"
#include "doctor/diagnosis.h"
#include "protocol/error_texts.h"
#include "verbs/exit.h"
#include "verbs/query.h"
#include "verbs/usage.h"
#include "verbs/verbs.h"

enum outcome {
    OUTCOME_UNREACHABLE,
    OUTCOME_REFUSED,     /* It answers, but gives no report. */
    OUTCOME_NO_MAJORITY, /* Nobody can log in (ACL-7). */
    OUTCOME_DENIED,      /* It has judged the user, so it has a majority. */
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

struct visits {
    const struct asker *asker;
    uint32_t count;
    struct visit *at[LIMIT_LISTEN_ADDRESSES + LIMIT_NODES];
};

/* ---- asking one node ------------------------------------------------------------------------- */

static enum status ask(struct visit *v, const char *subcommand)
{
    struct question q = {.words = {"DOUGONG", subcommand}, .timeout_ms = ASK_TIMEOUT_MS};
    return query_try(&v->asker, v->address, &q);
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
}

static bool leads_here(const char *address)
{
    struct bytes host = address_host(bytes_of_text(address));
    return address_host_is_loopback(host) || address_host_is_any(host);
}

/*
 * A node that listens on all its addresses is called at its host for peers. The loopback address
 * of a distant node would lead to some program on this machine, which must not get the password.
 */
static bool find_address(const struct visit *guide, uint32_t node, char out[ADDRESS_BYTES])
{
    const struct map_profile *p = &map_node(guide->map, node)->profile;
    map_callable(p, p->client, out);
    struct bytes host = address_host(bytes_of_text(out));
    return host.size > 0 && !address_host_is_any(host) &&
           (!leads_here(out) || (leads_here(guide->address) && leads_here(p->peer)));
}

static void visit_member(struct visits *all, const struct visit *guide, uint32_t node)
{
    char address[ADDRESS_BYTES];
    uint32_t named = all->asker->nodes->count;
    if (!map_has_node(guide->map, node) || !find_address(guide, node, address)) {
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
        error_join(&said, STATUS_IO, v->asker.error.text);
    }
    switch (best->outcome) {
    case OUTCOME_UNREACHABLE:
        diagnosis_init_unreachable(out, said.text);
        return STATUS_OK;
    case OUTCOME_NO_MAJORITY:
        diagnosis_init_without_login(out, said.text);
        return STATUS_OK;
    case OUTCOME_ANSWERED:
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
        return query_show(a, true, o->is_watching);
    }
    diagnosis_print(d, &a->reply);
    return query_print(buf_bytes(&a->reply), o->is_watching, &a->error);
}

static enum status examine(struct asker *a,
                           const struct options_query *o,
                           enum severity *out_verdict)
{
    struct visits all = {.asker = a};
    struct diagnosis diagnosis = {0};
    enum status s = visit_all(&all, &a->error);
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
