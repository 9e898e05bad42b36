/* These checks look at the failures that the nodes have counted, and at the room for clients. */
#include "planning/doctor/checks.h"

#define NEAR_PERCENT 90u
/* Doubling a tiny limit would not help for long. */
#define MORE_CLIENTS_MIN 100u
/* This covers what a node keeps for its store, its peers and its HTTP port (UV-5). */
#define FILES_BESIDES_CLIENTS 2000u
/* The Sentinel port gets at most a quarter of the files that the store has left. */
#define FILES_PER_SENTINEL_CLIENT 5u
#define BUFFER_MIB_MIN 64u

static const struct {
    const char *finding;
    uint32_t note_from;
    uint32_t warning_from;
    uint32_t lasts_ms;
    const char *what;
} causes[] = {
#define CAUSE(name, finding, note_from, warning_from, lasts_s, what)                               \
    {finding, note_from, warning_from, SECOND_MS * (lasts_s), what},
#include "planning/doctor/failures.def"
};

/* ---- counted failures ------------------------------------------------------------------------ */

static uint32_t count_at(const struct exam *e, uint32_t node, enum failure_cause cause)
{
    const struct failure_summary *s = &exam_health(e, node)->failures[cause];
    return s->age_ms < causes[cause].lasts_ms ? s->count : 0;
}

static void append_part(struct buf *out, const char *before, struct bytes part)
{
    if (part.size > 0) {
        buf_append_text(out, before);
        buf_append(out, part.data, part.size - (part.data[part.size - 1] == '.' ? 1 : 0));
    }
}

static void describe(const struct failure_summary *s, enum failure_cause cause, struct buf *out)
{
    buf_printf(out,
               "has %s %" PRIu32 " %s within a minute, last %u s ago",
               causes[cause].what,
               s->count,
               s->count == 1 ? "time" : "times",
               (unsigned)(s->age_ms / SECOND_MS));
    append_part(out, " at ", s->last.port);
    append_part(out, " from ", s->last.client);
    append_part(out, ": ", s->last.reason);
}

/* A balancer spreads one client's attempts, so the thresholds are for all nodes together. */
static void add_failures(const struct exam *e, enum failure_cause cause, struct finding *f)
{
    uint64_t count = 0;
    bool is_fresh = false;
    exam_each(n, e) {
        count += count_at(e, n, cause);
    }
    exam_each(n, e) {
        const struct failure_summary *s = &exam_health(e, n)->failures[cause];
        if (count >= causes[cause].note_from && count_at(e, n, cause) > 0) {
            struct buf text = buf_empty(BUF_UNBOUNDED);
            describe(s, cause, &text);
            finding_add(f, n, "%.*s", (int)text.size, (const char *)text.data);
            buf_deinit(&text);
            is_fresh = is_fresh || s->age_ms < causes[cause].lasts_ms / 2;
        }
    }
    bool are_many = causes[cause].warning_from > 0 && count >= causes[cause].warning_from;
    f->severity = is_fresh && are_many ? SEVERITY_WARNING : SEVERITY_NOTE;
}

void check_failures(const struct exam *e, struct finding *f)
{
    for (enum failure_cause cause = 0; cause < FAILURE_CAUSE_COUNT; cause++) {
        if (strcmp(causes[cause].finding, f->id) == 0) {
            add_failures(e, cause, f);
        }
    }
}

/* Where the reason is known, the advice for unexplained failures would mislead. */
void check_unexplained(const struct exam *e, struct finding *f)
{
    if (!e->is_broken) {
        check_failures(e, f);
    }
}

void check_buffer_memory(const struct exam *e, struct finding *f)
{
    check_failures(e, f);
    exam_each(n, e) {
        uint64_t bytes = exam_server_figure(e, n, HEALTH_BUFFER_MEMORY_BYTES);
        if (f->has_node[n] &&
            exam_figure(e, n, HEALTH_BUFFER_MEMORY_BYTES) < LIMIT_BUFFER_MEMORY_BYTES) {
            buf_printf(
                &f->mend,
                "Its buffers may take %" PRIu64 " KiB. Restart it with `--buffer-memory %" PRIu64
                "mb` or more, or have the clients use shorter pipelines and read their replies.",
                bytes / KIB,
                MAX(2 * (bytes / MIB), BUFFER_MIB_MIN));
            return;
        }
    }
}

void check_output_unread(const struct exam *e, struct finding *f)
{
    check_failures(e, f);
    exam_each(n, e) {
        if (f->has_node[n]) {
            buf_printf(&f->what,
                       " A subscriber may leave %" PRIu64 " KiB unread.",
                       exam_figure(e, n, HEALTH_SUBSCRIBER_BYTES) / KIB);
            return;
        }
    }
}

/* ---- room for connections -------------------------------------------------------------------- */

struct room {
    uint64_t used;
    uint64_t limit; /* 0 if the node does not say */
};

static struct room room_of(const struct exam *e, uint32_t node)
{
    return (struct room){exam_figure(e, node, HEALTH_SERVER_CLIENTS),
                         exam_figure(e, node, HEALTH_MAXCLIENTS)};
}

/* The doctor may have taken the last place itself, so somebody must also have found none. */
static void add_full_nodes(const struct exam *e, struct finding *f)
{
    const enum failure_cause cause = FAILURE_MAXCLIENTS;
    f->severity = SEVERITY_NOTE;
    exam_each(n, e) {
        const struct failure_summary *s = &exam_health(e, n)->failures[cause];
        struct room room = room_of(e, n);
        bool has_refused = count_at(e, n, cause) > 0;
        bool is_near = room.limit > 0 && room.used * 100 > room.limit * NEAR_PERCENT;
        if (!is_near && !has_refused) {
            continue;
        }
        struct buf text = buf_empty(BUF_UNBOUNDED);
        buf_printf(&text,
                   "counts %" PRIu64 " %s",
                   room.used,
                   room.used == 1 ? "client" : "clients");
        buf_printf(&text, ", and maxclients allows %" PRIu64, room.limit);
        if (room.limit >= exam_figure(e, n, HEALTH_FILE_CLIENTS)) {
            buf_append_text(&text, ", which is all that its open files allow");
        }
        if (has_refused) {
            buf_append_text(&text, ". It ");
            describe(s, cause, &text);
        }
        finding_add(f, n, "%.*s", (int)text.size, (const char *)text.data);
        buf_deinit(&text);
        if (is_near && room.used >= room.limit &&
            (has_refused || exam_figure(e, n, HEALTH_SPARE_CLIENTS) > 0)) {
            f->severity = SEVERITY_BROKEN;
        } else if (f->severity == SEVERITY_NOTE &&
                   (is_near || s->age_ms < causes[cause].lasts_ms / 2)) {
            f->severity = SEVERITY_WARNING;
        }
    }
}

static void advise_files(uint64_t clients, struct finding *f)
{
    buf_printf(&f->mend,
               "Restart it with `ulimit -n %" PRIu64 "`, or that LimitNOFILE in its unit",
               clients + FILES_BESIDES_CLIENTS);
}

/*
 * CONFIG SET reaches all nodes, so its figure must lower no limit, and fit all nodes' files. Values
 * up to `useless` would not help. Returns false if there is no such figure.
 */
static bool advise_maxclients(const struct exam *e, uint64_t useless, struct finding *f)
{
    uint64_t wanted = 0;
    uint64_t least = 0;
    uint64_t possible = LIMIT_CONNECTIONS;
    exam_each(n, e) {
        struct room room = room_of(e, n);
        uint64_t now = MAX(room.used, room.limit);
        now = MAX(now, useless);
        uint64_t more = f->has_node[n] ? MAX(now, MORE_CLIENTS_MIN) : 0;
        uint64_t files = room.limit > 0 ? exam_figure(e, n, HEALTH_FILE_CLIENTS) : possible;
        wanted = MAX(wanted, now + more);
        least = more > 0 ? MAX(least, now + more / 4) : least;
        possible = MIN(possible, files);
    }
    if (least == 0 || least > LIMIT_CONNECTIONS) {
        return false;
    }
    if (possible >= least) {
        buf_printf(&f->mend,
                   "Send `CONFIG SET maxclients %" PRIu64 "`, and put that into the nodes' options",
                   MIN(wanted, possible));
    } else {
        wanted = MIN(wanted, LIMIT_CONNECTIONS);
        advise_files(wanted, f);
        buf_printf(&f->mend, ", and with `--maxclients %" PRIu64 "`", wanted);
    }
    return true;
}

void check_maxclients(const struct exam *e, struct finding *f)
{
    add_full_nodes(e, f);
    if (!advise_maxclients(e, 0, f)) {
        return;
    }
    buf_append_text(
        &f->mend,
        ". Or find leaked connections with `CLIENT LIST`, and end them with `CLIENT KILL`. A full "
        "node takes these commands if they are given as arguments of redis-cli.");
}

static bool names_maxclients(struct bytes reason)
{
    char text[FAILURE_TEXT_BYTES + 1] = "";
    bytes_copy(text, bytes_of(reason.data, MIN(reason.size, FAILURE_TEXT_BYTES)));
    return strstr(text, "maxclients") != NULL;
}

void check_shared_limit(const struct exam *e, struct finding *f)
{
    bool may_grow = false;
    check_failures(e, f);
    exam_each(n, e) {
        may_grow =
            may_grow || names_maxclients(exam_health(e, n)->failures[FAILURE_LIMIT].last.reason);
    }
    if (may_grow && advise_maxclients(e, LIMIT_DEFAULT_CONNECTIONS, f)) {
        buf_append_text(&f->mend, ". Or free what is not needed, or spread it over more nodes.");
    }
}

void check_file_limit(const struct exam *e, struct finding *f)
{
    check_failures(e, f);
    exam_each(n, e) {
        if (f->has_node[n]) {
            advise_files(2 * exam_figure(e, n, HEALTH_FILE_CLIENTS), f);
            buf_append_text(&f->mend,
                            ". If it has few clients, check the machine's fs.file-max, and who "
                            "leaves TLS handshakes unfinished.");
            return;
        }
    }
}

void check_sentinel_port(const struct exam *e, struct finding *f)
{
    check_failures(e, f);
    exam_each(n, e) {
        uint64_t limit = exam_figure(e, n, HEALTH_SENTINEL_MAXCLIENTS);
        uint64_t wanted = limit + MAX(limit, MORE_CLIENTS_MIN);
        if (f->has_node[n] && wanted <= LIMIT_CONNECTIONS) {
            buf_printf(&f->mend,
                       "Look at that client. For more connections, restart the node with "
                       "`--sentinel-maxclients %" PRIu64
                       "`, and with a `ulimit -Hn` of at least %" PRIu64
                       " for each address of the port.",
                       wanted,
                       FILES_PER_SENTINEL_CLIENT * wanted + FILES_BESIDES_CLIENTS);
            return;
        }
    }
}
