/*
 * At each tick a node measures one report of each kind, takes it like that of any other node, and
 * sends it to those that lack it. A report replaces the sender's last one. An empty one is sent
 * only to withdraw another, so an idle and healthy node says little.
 */
#include "cluster/internal.h"

static const struct kind {
    enum map_message type;
    size_t empty_bytes;    /* The empty report is so many zeros. */
    uint32_t repeat_ticks; /* An unchanged report is sent again so often. */
    uint32_t life_ticks;   /* A report counts for so long; if 0, until its connection ends. */
    /* Returns the size without what is appended only for builds below LEVEL_MANY_GROUPS. */
    size_t (*measure)(struct cluster *c, struct buf *report);
    /* Checks a report and counts it instead of the last one, which is still stored. */
    enum status (*take)(struct cluster *c, uint32_t from, struct bytes report);
} kinds[REPORT_KIND_COUNT] = {
    {MAP_MESSAGE_LOAD, LOAD_REPORT_BYTES_MIN, 1, 0, cluster_load_measure, cluster_load_take},
    /* A deposed leader's sizes may arrive last, so even they are repeated. */
    {MAP_MESSAGE_SIZES, sizeof(struct disk_use), 30, 0, cluster_sizes_measure, cluster_sizes_take},
    {MAP_MESSAGE_STALLS, 0, 1, STALL_REPORT_TICKS, cluster_stalls_measure, cluster_stalls_take},
    {MAP_MESSAGE_DISTANCES, 0, 30, 0, cluster_distances_measure, cluster_distances_take},
    {MAP_MESSAGE_LAGS, 0, 1, STALL_REPORT_TICKS, cluster_lags_measure, cluster_lags_take},
};

static struct bytes empty_report(enum report_kind k)
{
    static const uint8_t zeros[sizeof(struct disk_use)];
    return bytes_of(zeros, kinds[k].empty_bytes);
}

enum status cluster_report_receive(struct cluster *c,
                                   enum report_kind k,
                                   uint32_t from,
                                   struct bytes report)
{
    struct report *r = &c->presences[from - 1].reports[k];
    enum status s = kinds[k].take(c, from, report);
    if (s == STATUS_OK) {
        buf_clear(&r->last, KIB);
        buf_append_bytes(&r->last, report);
        r->tick = c->report_ticks;
    }
    return s;
}

static void set_report(struct cluster *c, enum report_kind k, uint32_t from, struct bytes report)
{
    enum status s = cluster_report_receive(c, k, from, report);
    ensure(s == STATUS_OK);
}

struct bytes cluster_report(const struct cluster *c, enum report_kind k, uint32_t from)
{
    const struct report *r = &c->presences[from - 1].reports[k];
    bool is_over = kinds[k].life_ticks > 0 && c->report_ticks - r->tick > kinds[k].life_ticks;
    return is_over || r->last.size == 0 ? empty_report(k) : buf_bytes(&r->last);
}

void cluster_reports_disconnected(struct cluster *c, uint32_t number)
{
    for (enum report_kind k = 0; k < REPORT_KIND_COUNT; k++) {
        c->presences[number - 1].reports[k].has_newest = false;
        if (kinds[k].life_ticks == 0) {
            set_report(c, k, number, empty_report(k));
        }
    }
}

/* Older builds do not know these messages. */
static bool understands(const struct cluster *c, enum report_kind k, uint32_t number)
{
    return (k == REPORT_LOAD && c->map->epoch > 0) ||
           (k == REPORT_SIZES && c->level >= LEVEL_SPLITS) ||
           ((k == REPORT_DISTANCES || k == REPORT_LAGS) && c->level >= LEVEL_LINKS) ||
           (k == REPORT_STALLS && peers_level(c->peers, number) >= LEVEL_STALLS);
}

/* A withdrawal is tried until it is sent, but only once if the report runs out by itself. */
static void tell(struct cluster *c, enum report_kind k, uint32_t to, struct bytes own, bool is_new)
{
    struct report *r = &c->presences[to - 1].reports[k];
    bool is_empty = bytes_equal(own, empty_report(k));
    bool must_withdraw = kinds[k].life_ticks > 0 ? is_new : r->may_have_one;
    r->has_newest &= !is_new && c->report_ticks % kinds[k].repeat_ticks != 0;
    if ((is_empty ? must_withdraw : !r->has_newest) && understands(c, k, to) &&
        cluster_map_send(c, to, kinds[k].type, own)) {
        r->has_newest = true;
        r->may_have_one = !is_empty;
    }
}

void cluster_reports_tick(struct cluster *c)
{
    c->report_ticks++;
    for (enum report_kind k = 0; k < REPORT_KIND_COUNT; k++) {
        struct buf whole = buf_empty(MIB);
        size_t size = kinds[k].measure(c, &whole);
        struct bytes own = bytes_of(whole.data, size);
        bool is_new = !bytes_equal(own, cluster_report(c, k, c->identity.number));
        set_report(c, k, c->identity.number, own);
        for (uint32_t n = 1; n <= peers_last(c->peers); n++) {
            bool is_older = peers_level(c->peers, n) < LEVEL_MANY_GROUPS;
            tell(c, k, n, is_older ? buf_bytes(&whole) : own, is_new);
        }
        buf_deinit(&whole);
    }
}
