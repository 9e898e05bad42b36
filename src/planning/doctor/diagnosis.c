/* This file runs the checks of findings.def. */
#include <stdarg.h>
#include <stdio.h>

#include "base/level.h"
#include "planning/doctor/checks.h"

#define SENTENCES_MAX 5u
#define SENTENCE_BYTES 1024u

/* In a mend, this word stands for the finding's first node. */
#define NODE_WORD "NODE"

struct check {
    const char *id;
    enum severity severity;
    check_fn *run;
    const char *why;
    const char *mend;
};

#define FINDING(id, severity, check, when, why, mend)
#define ALONE(id, severity, name, when, why, mend)                                                 \
    static const struct check name = {id, SEVERITY_##severity, NULL, why, mend};
#include "planning/doctor/findings.def"
#undef FINDING
#undef ALONE

static const struct check checks[] = {
#define FINDING(id, severity, check, when, why, mend) {id, SEVERITY_##severity, check, why, mend},
#define ALONE(id, severity, name, when, why, mend)
#include "planning/doctor/findings.def"
#undef FINDING
#undef ALONE
};

#define CHECK_COUNT COUNT_OF(checks)
_Static_assert(CHECK_COUNT <= DIAGNOSIS_FINDINGS_MAX, "each check has room for its finding");

/* ---- the exam -------------------------------------------------------------------------------- */

uint32_t exam_next(const struct exam *e, uint32_t after)
{
    for (uint32_t n = after + 1; n <= e->map->node_count; n++) {
        if (e->attendance[n] == ATTENDANCE_REPORTED) {
            return n;
        }
    }
    return 0;
}

static enum attendance attendance_of(const struct checkup *c, uint32_t node)
{
    if (!map_has_node(c->map, node)) {
        return ATTENDANCE_NONE;
    }
    if (c->nodes[node].health != NULL) {
        return ATTENDANCE_REPORTED;
    }
    if (map_node(c->map, node)->state == MAP_REMOVING && map_count_replicas(c->map, node) == 0) {
        return ATTENDANCE_NONE; /* It stops by itself. */
    }
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        const struct health *witness = c->nodes[n].health;
        if (witness == NULL || !health_peer(witness, node).is_heard) {
            continue;
        }
        if (health_peer(witness, node).level < LEVEL_MONITORING) {
            return ATTENDANCE_OLDER;
        }
        /* A direct question has waited for longer than the witness takes to miss a node. */
        return c->nodes[node].problem == NULL ? ATTENDANCE_SILENT : ATTENDANCE_DOWN;
    }
    return ATTENDANCE_DOWN;
}

static void exam_init(struct exam *e, const struct checkup *c)
{
    *e = (struct exam){.checkup = c, .map = c->map};
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        e->attendance[n] = attendance_of(c, n);
    }
    exam_each(witness, e) {
        e->is_formed = e->is_formed || exam_figure(e, witness, HEALTH_IS_FORMED) != 0;
        for (uint32_t n = 1; n <= c->map->node_count; n++) {
            uint32_t stalled = health_peer(exam_health(e, witness), n).stalled_groups;
            if (e->attendance[n] > ATTENDANCE_DOWN && stalled > e->stalled_groups[n]) {
                e->stalled_groups[n] = stalled;
            }
        }
    }
}

bool exam_needs_nodes(const struct exam *e, const struct finding *f)
{
    for (uint32_t g = 0; g < e->map->group_count; g++) {
        const struct map_group *row = &e->map->groups[g];
        uint32_t running = 0;
        uint32_t sound = 0;
        for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
            bool votes = r->role == MAP_VOTER && e->attendance[r->node] > ATTENDANCE_DOWN;
            running += votes;
            sound += votes && !f->has_node[r->node];
        }
        if (sound < running && 2 * sound <= map_count_voters(row)) {
            return true;
        }
    }
    return false;
}

/* ---- findings -------------------------------------------------------------------------------- */

uint32_t finding_count_nodes(const struct finding *f)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        count += f->has_node[n];
    }
    return count;
}

void finding_add(struct finding *f, uint32_t node, const char *format, ...)
{
    char text[SENTENCE_BYTES];
    uint32_t before = finding_count_nodes(f);
    ensure(!f->has_node[node]);
    f->has_node[node] = true;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (before < SENTENCES_MAX) {
        buf_printf(&f->what, "%sNode %" PRIu32 " %s.", f->what.size > 0 ? " " : "", node, text);
    } else if (before == SENTENCES_MAX) {
        buf_append_text(&f->what, " There are more such nodes.");
    }
}

void finding_name_nodes(struct finding *f)
{
    const char *before = finding_count_nodes(f) == 1 ? "node " : "nodes ";
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        if (f->has_node[n]) {
            buf_printf(&f->what, "%s%" PRIu32, before, n);
            before = ", ";
        }
    }
}

static struct finding finding_of(const struct check *check)
{
    struct finding f = {.id = check->id, .severity = check->severity, .why = check->why};
    buf_init(&f.what, BUF_UNBOUNDED);
    buf_init(&f.mend, BUF_UNBOUNDED);
    return f;
}

static void write_mend(struct finding *f, const char *text)
{
    uint32_t first = 1;
    while (first < LIMIT_NODES && !f->has_node[first]) {
        first++;
    }
    for (const char *at = strstr(text, NODE_WORD); at != NULL; at = strstr(text, NODE_WORD)) {
        ensure(f->has_node[first]);
        buf_printf(&f->mend, "%.*s%" PRIu32, (int)(at - text), text, first);
        text = at + strlen(NODE_WORD);
    }
    buf_append_text(&f->mend, text);
}

static void insert(struct diagnosis *d, const struct check *check, struct finding *f)
{
    uint32_t at = d->count++;
    if (f->mend.size == 0) {
        write_mend(f, check->mend);
    }
    for (; at > 0 && d->findings[at - 1].severity < f->severity; at--) {
        d->findings[at] = d->findings[at - 1];
    }
    d->findings[at] = *f;
    d->verdict = d->findings[0].severity;
}

void diagnosis_init(struct diagnosis *d, const struct checkup *c)
{
    struct exam e;
    exam_init(&e, c);
    *d = (struct diagnosis){.checkup = c, .failures_tolerated = exam_failures_tolerated(&e)};
    /* Before the founders have met, the advice of all checks but the first would mislead. */
    for (size_t i = 0; i < (e.is_formed ? CHECK_COUNT : 1); i++) {
        struct finding f = finding_of(&checks[i]);
        checks[i].run(&e, &f);
        if (f.what.size > 0) {
            insert(d, &checks[i], &f);
            e.is_broken = d->verdict == SEVERITY_BROKEN;
        }
    }
}

static void init_alone(struct diagnosis *d,
                       const struct check *check,
                       const char *what,
                       const char *said)
{
    struct finding f = finding_of(check);
    *d = (struct diagnosis){0};
    buf_printf(&f.what, "%s %s.", what, said);
    insert(d, check, &f);
}

void diagnosis_init_unreachable(struct diagnosis *d, const char *said)
{
    init_alone(d, &unreachable, "No node that was named answers.", said);
}

void diagnosis_init_without_login(struct diagnosis *d, const char *said)
{
    init_alone(d, &without_login, "No node that was named reaches a majority.", said);
}

void diagnosis_init_not_formed(struct diagnosis *d, const char *said)
{
    init_alone(d, &founders_wait, "The cluster has not formed yet.", said);
}

void diagnosis_init_not_joined(struct diagnosis *d, const char *said)
{
    init_alone(d, &only_guests, "No node that was named has joined a cluster.", said);
}

void diagnosis_init_without_room(struct diagnosis *d, const char *said)
{
    init_alone(d, &without_room, "No node that was named has room for a client.", said);
}

void diagnosis_deinit(struct diagnosis *d)
{
    for (uint32_t i = 0; i < d->count; i++) {
        buf_deinit(&d->findings[i].what);
        buf_deinit(&d->findings[i].mend);
    }
}
