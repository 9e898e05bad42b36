#include "node/report/server_figures.h"

#include <stdatomic.h>

#include "base/assert.h"
#include "base/mem.h"
#include "node/report/figures.h"

#define POST_MS 250u
/* A sibling that has posted nothing for so long has no clients any more. */
#define SILENT_MS 2000u

enum sharing {
    SHARING_NONE,    /* It describes one node, or is the same on all. */
    SHARING_COUNTER, /* All rows of the type TOTAL are this, unless they are listed below. */
    SHARING_GAUGE,
    SHARING_HIGHEST, /* Each replica counts the same events. */
};

static const struct {
    const char *field;
    enum sharing sharing;
} sharings[] = {
    {"total_connections_received", SHARING_COUNTER},
    {"total_commands_processed", SHARING_COUNTER},
    {"total_net_input_bytes", SHARING_COUNTER},
    {"total_net_output_bytes", SHARING_COUNTER},
    {"total_reads_processed", SHARING_COUNTER},
    {"total_writes_processed", SHARING_COUNTER},
    {"total_error_replies", SHARING_COUNTER},
    {"client_output_buffer_limit_disconnections", SHARING_COUNTER},
    {"io_threaded_reads_processed", SHARING_COUNTER},
    {"io_threaded_writes_processed", SHARING_COUNTER},
    {"rejected_connections", SHARING_COUNTER},
    {"connected_clients", SHARING_GAUGE},
    {"blocked_clients", SHARING_GAUGE},
    {"tracking_clients", SHARING_GAUGE},
    {"pubsub_clients", SHARING_GAUGE},
    {"watching_clients", SHARING_GAUGE},
    {"clients_in_timeout_table", SHARING_GAUGE},
    {"instantaneous_ops_per_sec", SHARING_GAUGE},
    {"expired_keys", SHARING_HIGHEST},
    {"evicted_keys", SHARING_HIGHEST},
    {"keys_expired", SHARING_HIGHEST},
    {"keys_evicted", SHARING_HIGHEST},
    {"uptime_in_seconds", SHARING_HIGHEST},
    {"uptime_in_days", SHARING_HIGHEST},
};

struct server_figures {
    struct node *node;
    struct sibling_figures siblings;
    struct posted_figures *own;
    uint64_t due_us;
    enum sharing sharing[POSTED_FIGURES_MAX];
    /* These are the node's own values, as it has posted them last. */
    uint64_t values[POSTED_FIGURES_MAX];
    uint64_t commands[POSTED_COMMANDS_MAX][POSTED_CALL_COUNT];
    uint64_t errors[ERROR_COUNTS_WORDS];
};

static const struct posted_figures *end_of(const struct server_figures *s)
{
    return s->siblings.all + s->siblings.count;
}

static void post_gain(_Atomic uint64_t *posted, uint64_t *last, uint64_t value)
{
    if (value > *last) {
        *posted += value - *last;
    }
    *last = value;
}

/* ---- the rows of the table ------------------------------------------------------------------- */

static void post_value(struct server_figures *s, size_t row, uint64_t own)
{
    if (s->sharing[row] == SHARING_GAUGE) {
        s->own->values[row] = own;
    } else {
        post_gain(&s->own->values[row], &s->values[row], own);
    }
}

uint64_t server_figures_value(struct server_figures *s, const struct figure *f, uint64_t own)
{
    size_t row = (size_t)(f - figures);
    enum sharing sharing = s->sharing[row];
    if (sharing == SHARING_NONE) {
        return own;
    }
    post_value(s, row, own);
    uint64_t silent_ms = sharing == SHARING_GAUGE ? env_wall_ms(s->node->env) - SILENT_MS : 0;
    uint64_t sum = 0;
    for (const struct posted_figures *p = s->siblings.all; p < end_of(s); p++) {
        uint64_t value = p == s->own || p->posted_ms >= silent_ms ? p->values[row] : 0;
        sum = sharing == SHARING_HIGHEST ? MAX(sum, value) : sum + value;
    }
    return sum;
}

static void post_rows(struct server_figures *s)
{
    struct readings r = {0};
    const struct figure *unread = NULL;
    for (size_t row = 0; row < figure_count; row++) {
        unread = figures[row].section != NULL ? &figures[row] : unread;
        if (s->sharing[row] != SHARING_NONE && unread != NULL) {
            r = (struct readings){.node = s->node};
            if (unread->read != NULL) {
                unread->read(&r);
            }
            unread = NULL;
        }
        if (s->sharing[row] != SHARING_NONE) {
            post_value(s, row, figures[row].value(&r));
        }
    }
}

/* ---- commands and errors --------------------------------------------------------------------- */

static void post_command(void *ctx, const struct command_stat *stat)
{
    struct server_figures *s = ctx;
    size_t row = (size_t)(stat - s->node->server.command_stats.rows);
    const uint64_t own[POSTED_CALL_COUNT] = {
        [POSTED_CALLS] = stat->time.count + stat->scripted,
        [POSTED_US] = stat->time.sum_us,
        [POSTED_REJECTED] = stat->rejected,
        [POSTED_FAILED] = stat->failed,
    };
    for (size_t i = 0; i < POSTED_CALL_COUNT; i++) {
        post_gain(&s->own->commands[row][i], &s->commands[row][i], own[i]);
    }
}

void server_figures_each_command(struct server_figures *s,
                                 void (*fn)(void *ctx, const struct command_stat *stat),
                                 void *ctx)
{
    const struct command_stats *stats = &s->node->server.command_stats;
    command_stats_each(stats, post_command, s);
    for (size_t row = 0; row < stats->count; row++) {
        struct command_stat sum = {.command = stats->rows[row].command};
        for (const struct posted_figures *p = s->siblings.all; p < end_of(s); p++) {
            sum.time.count += p->commands[row][POSTED_CALLS];
            sum.time.sum_us += p->commands[row][POSTED_US];
            sum.rejected += p->commands[row][POSTED_REJECTED];
            sum.failed += p->commands[row][POSTED_FAILED];
        }
        if (sum.time.count + sum.rejected > 0) {
            fn(ctx, &sum);
        }
    }
}

static void post_errors(struct server_figures *s)
{
    const struct error_counts *errors = &s->node->server.errors;
    struct posted_figures *own = s->own;
    for (const struct error_count *e = errors->rows; e < errors->rows + errors->size; e++) {
        size_t at = 0;
        while (at < own->word_count && strcmp(own->words[at], e->word) != 0) {
            at++;
        }
        if (at == own->word_count && at < ERROR_COUNTS_WORDS) {
            memcpy(own->words[at], e->word, sizeof e->word);
            own->word_count++;
        }
        if (at < ERROR_COUNTS_WORDS) {
            post_gain(&own->errors[at], &s->errors[at], e->count);
        }
    }
}

void server_figures_errors(struct server_figures *s, struct error_counts *out_errors)
{
    *out_errors = (struct error_counts){0};
    post_errors(s);
    for (const struct posted_figures *p = s->siblings.all; p < end_of(s); p++) {
        for (size_t at = 0; at < p->word_count; at++) {
            uint64_t count = p->errors[at];
            if (count > 0) {
                error_counts_add(out_errors, bytes_of_text(p->words[at]), count);
            }
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void server_figures_flush(struct server_figures *s, uint64_t now_us)
{
    if (s != NULL && now_us >= s->due_us && s->node->cluster.state < NODE_STATE_CLOSING) {
        s->due_us = now_us + (uint64_t)POST_MS * MS_US;
        post_rows(s);
        command_stats_each(&s->node->server.command_stats, post_command, s);
        post_errors(s);
        s->own->posted_ms = env_wall_ms(s->node->env);
    }
}

/* A counter that has fallen since it was posted is one that CONFIG RESETSTAT resets. */
void server_figures_reset(struct server_figures *s)
{
    uint64_t before[POSTED_FIGURES_MAX];
    if (s == NULL) {
        return;
    }
    memcpy(before, s->values, sizeof before);
    post_rows(s);
    for (size_t row = 0; row < figure_count; row++) {
        bool is_reset = s->values[row] < before[row] || s->values[row] == 0;
        if (is_reset && s->sharing[row] != SHARING_GAUGE) {
            s->own->values[row] = s->values[row];
        }
    }
    for (size_t row = 0; row < POSTED_COMMANDS_MAX; row++) {
        for (size_t i = 0; i < POSTED_CALL_COUNT; i++) {
            s->own->commands[row][i] = s->commands[row][i] = 0;
        }
    }
    for (size_t at = 0; at < ERROR_COUNTS_WORDS; at++) {
        s->own->errors[at] = s->errors[at] = 0;
    }
}

static enum sharing sharing_of(const struct figure *f)
{
    for (size_t i = 0; i < COUNT_OF(sharings); i++) {
        if (strcmp(sharings[i].field, f->field) == 0) {
            return sharings[i].sharing;
        }
    }
    bool is_counter = f->metric.name != NULL && f->metric.type == METRIC_COUNTER;
    return is_counter ? SHARING_COUNTER : SHARING_NONE;
}

struct server_figures *server_figures_create(struct node *node)
{
    const struct sibling_figures *siblings = &node->options.sibling_figures;
    if (siblings->all == NULL) {
        return NULL;
    }
    ensure(figure_count <= POSTED_FIGURES_MAX &&
           node->server.command_stats.count <= POSTED_COMMANDS_MAX);
    struct server_figures *s = mem_alloc_zero(sizeof *s);
    s->node = node;
    s->siblings = *siblings;
    s->own = &siblings->all[siblings->own];
    bool is_in_info = true;
    for (size_t row = 0; row < figure_count; row++) {
        const struct figure *f = &figures[row];
        is_in_info = f->section != NULL ? f->shown != SHOWN_NEVER : is_in_info;
        s->sharing[row] = is_in_info && f->value != NULL ? sharing_of(f) : SHARING_NONE;
    }
    return s;
}

void server_figures_destroy(struct server_figures *s)
{
    mem_free(s);
}
