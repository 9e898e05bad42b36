#include "program/verbs/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/units.h"

#define REDRAW_MS 100u
#define BAR_FULL "####################"
#define BAR_COLUMNS ((int)sizeof BAR_FULL - 1)
#define USUAL_COLUMNS 80
#define MINUTE_S 60u

/* A process has only one standard error. */
static struct {
    const char *label; /* NULL if there is no bar */
    uint64_t began_ms;
    uint64_t began_at; /* Work that is resumed does not begin at 0. */
    uint64_t due_ms;
    bool is_drawn;
} bar;

struct progress_size progress_size(uint64_t bytes)
{
    static const char units[] = "KMGTPE";
    struct progress_size size;
    double value = (double)bytes / KIB;
    size_t unit = 0;
    for (; value >= KIB; unit++) {
        value /= KIB;
    }
    if (bytes < KIB) {
        (void)snprintf(size.text, sizeof size.text, "%u bytes", (unsigned)bytes);
    } else {
        (void)snprintf(size.text, sizeof size.text, "%.1f %ciB", value, units[unit]);
    }
    return size;
}

static uint64_t now_ms(void)
{
    struct timespec t = {0};
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &t);
    return (uint64_t)t.tv_sec * SECOND_MS + (uint64_t)t.tv_nsec / (MS_US * MS_US);
}

/* Returns 0 if no bar is wanted: in a journal, on a dumb terminal, or from a background job. */
static int columns(void)
{
    struct winsize window;
    const char *kind = getenv("TERM");
    pid_t foreground = tcgetpgrp(STDERR_FILENO);
    if (ioctl(STDERR_FILENO, TIOCGWINSZ, &window) != 0 ||
        (kind != NULL && strcmp(kind, "dumb") == 0) ||
        (foreground > 0 && foreground != getpgrp())) {
        return 0;
    }
    return window.ws_col > 0 ? window.ws_col : USUAL_COLUMNS;
}

static void describe(struct buf *line, uint64_t done, uint64_t total, uint64_t elapsed_ms)
{
    bool has_total = total > 0 && done <= total;
    buf_printf(line, "%s ", bar.label);
    if (has_total) {
        double share = (double)done / (double)total;
        buf_printf(line,
                   "[%-*.*s] %3d%% ",
                   BAR_COLUMNS,
                   (int)(share * BAR_COLUMNS),
                   BAR_FULL,
                   (int)(share * 100));
    }
    buf_append_text(line, progress_size(done).text);
    uint64_t rate = elapsed_ms >= SECOND_MS ? (done - bar.began_at) * SECOND_MS / elapsed_ms : 0;
    if (rate > 0) {
        buf_printf(line, ", %s/s", progress_size(rate).text);
    }
    if (rate > 0 && has_total) {
        uint64_t left_s = (total - done) / rate;
        buf_printf(line, ", %" PRIu64 ":%02" PRIu64 " left", left_s / MINUTE_S, left_s % MINUTE_S);
    }
}

void progress_show(const char *label, uint64_t done, uint64_t total)
{
    uint64_t now = now_ms();
    if (bar.label == NULL || strcmp(bar.label, label) != 0 || done < bar.began_at) {
        bar.label = label;
        bar.began_ms = now;
        bar.began_at = done;
    } else if (now < bar.due_ms) {
        return;
    }
    bar.due_ms = now + REDRAW_MS;
    int width = columns();
    if (width == 0) {
        return;
    }
    struct buf line = buf_empty(KIB);
    describe(&line, done, total, now - bar.began_ms);
    /* A line that wraps could not be overwritten. */
    int shown = (int)line.size < width ? (int)line.size : width - 1;
    (void)fprintf(stderr, "\r%.*s\033[K", shown, (const char *)line.data);
    bar.is_drawn = true;
    buf_deinit(&line);
}

void progress_end(void)
{
    if (bar.is_drawn) {
        (void)fputs("\r\033[K", stderr);
    }
    bar.label = NULL;
    bar.is_drawn = false;
}

void progress_note(const char *line)
{
    progress_end();
    (void)puts(line);
    (void)fflush(stdout);
}
