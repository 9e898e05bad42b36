#include "planning/placement/domains.h"

#include <math.h>

#include "planning/placement/majorities.h"
#include "planning/placement/space.h"

/* So many halvings find a share to the precision of a double. */
#define BISECTIONS 80u

bool domains_are_same(const struct map *map, enum domain_level level, uint32_t a, uint32_t b)
{
    const struct map_profile *one = &map_node(map, a)->profile;
    const struct map_profile *other = &map_node(map, b)->profile;
    ensure(level != DOMAIN_NODE);
    if (a == b || strcmp(one->zone, other->zone) != 0) {
        return a == b;
    }
    return (level == DOMAIN_ZONE && one->zone[0] != '\0') ||
           (one->host[0] != '\0' && strcmp(one->host, other->host) == 0);
}

void domains_init(struct domains *d, const struct map *map)
{
    *d = (struct domains){.map = map, .guards = majorities_guards(map)};
    space_parts(map, d->space);
    for (uint32_t n = 1; n <= map->node_count; n++) {
        uint32_t zone = n;
        uint32_t host = n;
        for (uint32_t m = 1; m < n && host == n; m++) {
            if (domains_are_same(map, DOMAIN_ZONE, m, n)) {
                host = domains_are_same(map, DOMAIN_HOST, m, n) ? m : n;
                zone = d->of[DOMAIN_ZONE][m];
            }
        }
        d->of[DOMAIN_ZONE][n] = (uint16_t)zone;
        d->of[DOMAIN_HOST][n] = (uint16_t)host;
        d->of[DOMAIN_NODE][n] = (uint16_t)n;
        if (map_is_preferred(map, n) && map_is_wanted(map_node(map, n))) {
            d->preferred = zone;
        }
    }
}

bool domains_admit(const struct domains *d,
                   unsigned guards,
                   uint32_t node,
                   const struct seats *seats,
                   uint32_t most)
{
    /* A host lies within its zone, so the widest guarded domain decides. */
    const uint16_t *of = d->of[(guards & 1u << DOMAIN_ZONE) != 0 ? DOMAIN_ZONE : DOMAIN_HOST];
    uint32_t count = 0;
    for (uint32_t i = 0; i < seats->count; i++) {
        count += of[seats->nodes[i]] == of[node] ? 1 : 0;
    }
    return guards == 0 || count < most;
}

bool domains_lack_preferred(const struct domains *d, const struct seats *seats, uint32_t without)
{
    for (uint32_t i = 0; i < seats->count; i++) {
        if (seats->nodes[i] != without && d->of[DOMAIN_ZONE][seats->nodes[i]] == d->preferred) {
            return false;
        }
    }
    return d->preferred != 0;
}

uint32_t domains_overlap_within(const struct domains *d, const struct seats *seats)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < seats->count; i++) {
        sum += domains_overlap(d, seats->nodes[i], seats, seats->nodes[i]);
    }
    return sum / 2;
}

/* ---- the best that a group can do ------------------------------------------------------------ */

/* This says whether ties are broken for or against the nodes of one domain. */
struct leaning {
    enum domain_level level;
    uint32_t domain;
    bool is_for;
};

/* Domains nest, so taking the node with the least overlap each time gives the least in the end. */
static struct seats best_seats(const struct domains *d, uint32_t copies, struct leaning leaning)
{
    struct seats seats = {0};
    while (seats.count < copies) {
        uint32_t best = 0;
        uint32_t least = UINT32_MAX;
        for (uint32_t n = 1; n <= d->map->node_count && least > 0; n++) {
            bool is_liked = (d->of[leaning.level][n] == leaning.domain) == leaning.is_for;
            uint32_t cost = 2 * domains_overlap(d, n, &seats, 0) + !is_liked;
            if (cost < least && map_is_wanted(map_node(d->map, n)) && !seats_have(&seats, n) &&
                domains_admit(d, domains_guards_for(d, copies), n, &seats, copies / 2)) {
                best = n;
                least = cost;
            }
        }
        if (best == 0) {
            break;
        }
        seats_add(&seats, best);
    }
    return seats;
}

uint32_t domains_least_overlap(const struct domains *d, uint32_t copies)
{
    struct seats seats = best_seats(d, copies, (struct leaning){0});
    return domains_overlap_within(d, &seats);
}

/* Returns the fewest or the most copies that a domain has of a group with the least overlap. */
static uint32_t bound_of(const struct domains *d, uint32_t copies, struct leaning leaning)
{
    struct seats seats = best_seats(d, copies, leaning);
    uint32_t count = 0;
    for (uint32_t i = 0; i < seats.count; i++) {
        count += d->of[leaning.level][seats.nodes[i]] == leaning.domain ? 1 : 0;
    }
    return count;
}

/* ---- shares ---------------------------------------------------------------------------------- */

/* This is one of the domains among which the share of a larger one is divided. */
struct part {
    uint32_t domain;
    double weight;
    double least; /* copies of one group */
    double most;
    double space; /* for so many of those */
};

struct parts {
    uint32_t count;
    struct part at[LIMIT_NODES];
};

/* Zones are parts of the domain 0. */
static void list_parts(const struct domains *d,
                       enum domain_level level,
                       uint32_t whole,
                       struct parts *out)
{
    out->count = 0;
    for (uint32_t n = 1; n <= d->map->node_count; n++) {
        if ((level > DOMAIN_ZONE ? d->of[level - 1][n] : 0) != whole ||
            !map_is_wanted(map_node(d->map, n))) {
            continue;
        }
        struct part *part = out->at;
        while (part < out->at + out->count && part->domain != d->of[level][n]) {
            part++;
        }
        if (part == out->at + out->count) {
            out->at[out->count++] = (struct part){.domain = d->of[level][n]};
        }
        part->weight += map_node(d->map, n)->profile.weight;
        part->space += d->space[n];
    }
}

static double portion(const struct part *part, double per_weight)
{
    return fmin(fmax(fmin(part->weight * per_weight, part->space), part->least), part->most);
}

static void divide(const struct domains *d,
                   uint32_t copies,
                   enum domain_level level,
                   uint32_t whole,
                   double share,
                   double *out_shares)
{
    struct parts parts;
    list_parts(d, level, whole, &parts);
    if (parts.count == 1) {
        out_shares[parts.at[0].domain] = share;
        return;
    }
    for (struct part *part = parts.at; part < parts.at + parts.count; part++) {
        part->least = bound_of(d, copies, (struct leaning){level, part->domain, false});
        part->most = bound_of(d, copies, (struct leaning){level, part->domain, true});
    }
    double low = 0;
    double high = copies;
    for (unsigned i = 0; i < BISECTIONS; i++) {
        double middle = (low + high) / 2;
        double sum = 0;
        for (uint32_t at = 0; at < parts.count; at++) {
            sum += portion(&parts.at[at], middle);
        }
        *(sum < share ? &low : &high) = middle;
    }
    for (uint32_t at = 0; at < parts.count; at++) {
        out_shares[parts.at[at].domain] = portion(&parts.at[at], high);
    }
}

void domains_share(const struct domains *d,
                   uint32_t groups,
                   uint32_t copies,
                   double out_shares[LIMIT_NODES + 1])
{
    double wholes[LIMIT_NODES + 1] = {best_seats(d, copies, (struct leaning){0}).count};
    for (enum domain_level level = DOMAIN_ZONE; level < DOMAIN_LEVEL_COUNT; level++) {
        memset(out_shares, 0, sizeof wholes);
        for (uint32_t whole = 0; whole <= d->map->node_count; whole++) {
            if (wholes[whole] > 0) {
                divide(d, copies, level, whole, wholes[whole], out_shares);
            }
        }
        memcpy(wholes, out_shares, sizeof wholes);
    }
    for (uint32_t n = 1; n <= d->map->node_count; n++) {
        out_shares[n] *= groups;
    }
}
