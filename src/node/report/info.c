/* INFO gives the Redis fields that clients read, with values true for Dougong, and our own. */
#include "node/report/info.h"

#include <inttypes.h>

#include "base/units.h"
#include "node/report/figures.h"

/* Writes a size in the form "1.48M". */
static void write_human(struct buf *out, const char *name, uint64_t bytes)
{
    static const char units[] = "BKMGTP";
    unsigned unit = 0;
    double value = (double)bytes;
    while (value >= KIB && units[unit + 1] != '\0') {
        value /= KIB;
        unit++;
    }
    buf_printf(out, "%s_human:%.*f%c\r\n", name, unit == 0 ? 0 : 2, value, units[unit]);
}

static void write_value(const struct figure *f, uint64_t value, struct buf *out)
{
    if (f->style == STYLE_FRACTION) {
        buf_printf(out, "%s:%" PRIu64, f->field, value / SECOND_US);
        buf_printf(out, ".%06" PRIu64 "\r\n", value % SECOND_US);
        return;
    }
    buf_printf(out, "%s:%" PRIu64 "\r\n", f->field, value);
    if (f->style == STYLE_HUMAN) {
        write_human(out, f->field, value);
    }
}

static bool is_named(const struct figure *f, struct bytes name)
{
    return bytes_equal_nocase(name, f->section) || bytes_equal_nocase(name, "all") ||
           bytes_equal_nocase(name, "everything") ||
           (f->shown == SHOWN_BY_DEFAULT && bytes_equal_nocase(name, "default"));
}

static bool is_wanted(const struct figure *f, const struct bytes *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (is_named(f, names[i])) {
            return f->shown != SHOWN_NEVER;
        }
    }
    return count == 0 && f->shown == SHOWN_BY_DEFAULT;
}

static void write_section(struct node *node,
                          const struct client *client,
                          const struct figure *f,
                          struct buf *out)
{
    struct readings r = {.node = node, .topology = client != NULL ? client->topology : NULL};
    if (client != NULL && client->topology == NULL && client->scope != CLIENT_SCOPE_NODE) {
        r.server = node->server_figures;
    }
    buf_printf(out, "%s# %s\r\n", out->size > 0 ? "\r\n" : "", f->title);
    if (f->read != NULL) {
        f->read(&r);
    }
    for (f++; f < figures + figure_count && f->section == NULL; f++) {
        if (f->value != NULL) {
            uint64_t own = f->value(&r);
            write_value(f, r.server != NULL ? server_figures_value(r.server, f, own) : own, out);
        } else if (f->text != NULL) {
            f->text(&r, out);
        }
    }
}

void info_write(void *owner,
                const struct client *client,
                const struct bytes *names,
                size_t count,
                struct buf *out)
{
    for (const struct figure *f = figures; f < figures + figure_count; f++) {
        if (f->section != NULL && is_wanted(f, names, count)) {
            write_section(owner, client, f, out);
        }
    }
}
