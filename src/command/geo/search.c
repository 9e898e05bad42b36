/*
 * The geo searches. They read the members in the cells around an area, and gather those inside it
 * in a worktable. One that stores runs at the gateway (COMMAND-4).
 */
#include "base/protocol/resp_writer.h"
#include "command/geo/query.h"
#include "model/keyspace/element.h"

static enum command_result search_run(struct command_call *call);

static const struct command_option_key radius_options[] = {
    {.access = "OW update", .keyword = "STORE", .start_from = GEO_RADIUS_OPTIONS_AT},
    {.access = "OW update", .keyword = "STOREDIST", .start_from = GEO_RADIUS_OPTIONS_AT},
    {.access = NULL},
};

static const struct command_option_key by_member_options[] = {
    {.access = "OW update", .keyword = "STORE", .start_from = GEO_BY_MEMBER_OPTIONS_AT},
    {.access = "OW update", .keyword = "STOREDIST", .start_from = GEO_BY_MEMBER_OPTIONS_AT},
    {.access = NULL},
};

#define RADIUS_COMMAND                                                                             \
    .handler = search_run, GEO_COMMAND,                                                            \
    .complexity =                                                                                  \
        "O(N+log(M)) where N is the number of elements inside the bounding box of the circular "   \
        "area delimited by center and radius and M is the number of items inside the index."

#define UNIT_SYNTAX "<M | KM | FT | MI>"
#define WITH_SYNTAX "[WITHCOORD] [WITHDIST] [WITHHASH]"
#define SEARCH_SYNTAX                                                                              \
    "<FROMMEMBER member | FROMLONLAT longitude:double latitude:double> "                           \
    "<<BYRADIUS radius:double> " UNIT_SYNTAX " | <BYBOX width:double> height:double " UNIT_SYNTAX  \
    "> [ASC | DESC] [<COUNT count:int> [ANY]]"
#define RADIUS_SYNTAX                                                                              \
    "radius:double " UNIT_SYNTAX " " WITH_SYNTAX " [<COUNT count:int> [ANY]] [ASC | DESC]"

const struct command command_table_geo_search[] = {
    {
        .name = "geosearch",
        .handler = search_run,
        .id = COMMAND_ID_GEOSEARCH,
        GEO_COMMAND,
        .arity = -7,
        .syntax = "key " SEARCH_SYNTAX " " WITH_SYNTAX,
        .flags = COMMAND_READ | COMMAND_INEXACT,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "6.2.0",
        .complexity =
            "O(N+log(M)) where N is the number of elements in the grid-aligned bounding box area "
            "around the shape provided as the filter and M is the number of items inside the shape",
        .summary = "Query a sorted set representing a geospatial index to fetch members inside an "
                   "area of a box or a circle.",
    },
    {
        .name = "geosearchstore",
        .handler = search_run,
        .id = COMMAND_ID_GEOSEARCHSTORE,
        GEO_COMMAND,
        .arity = -8,
        .syntax = "destination:key source:key " SEARCH_SYNTAX " [STOREDIST]",
        .flags =
            COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_COPIES | COMMAND_INEXACT,
        .keys = {.first = 1, .last = 2, .step = 1, .access = "OW update|RO access"},
        .since = "6.2.0",
        .complexity =
            "O(N+log(M)) where N is the number of elements in the grid-aligned bounding box area "
            "around the shape provided as the filter and M is the number of items inside the shape",
        .summary = "Query a sorted set representing a geospatial index to fetch members inside an "
                   "area of a box or a circle, and store the result in another key.",
    },
    {
        .name = "georadius",
        RADIUS_COMMAND,
        .id = COMMAND_ID_GEORADIUS,
        .arity = -6,
        .syntax =
            "key longitude:double latitude:double " RADIUS_SYNTAX " [STORE key | STOREDIST key]",
        .flags =
            COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_COPIES | COMMAND_INEXACT,
        .keys =
            {
                .first = 1,
                .last = 1,
                .step = 1,
                .access = "RO access",
                .stored_at = geo_query_radius_stored_at,
                .reader = COMMAND_ID_GEORADIUS_RO,
                .options = radius_options,
            },
        .since = "3.2.0",
        .summary = "Query a sorted set representing a geospatial index to fetch members matching a "
                   "given maximum distance from a point",
    },
    {
        .name = "georadius_ro",
        RADIUS_COMMAND,
        .id = COMMAND_ID_GEORADIUS_RO,
        .arity = -6,
        .syntax = "key longitude:double latitude:double " RADIUS_SYNTAX,
        .flags = COMMAND_READ | COMMAND_INEXACT,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "3.2.10",
        .summary = "A read-only variant for GEORADIUS",
    },
    {
        .name = "georadiusbymember",
        RADIUS_COMMAND,
        .id = COMMAND_ID_GEORADIUSBYMEMBER,
        .arity = -5,
        .syntax = "key member " RADIUS_SYNTAX " [STORE key | STOREDIST key]",
        .flags =
            COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES | COMMAND_COPIES | COMMAND_INEXACT,
        .keys =
            {
                .first = 1,
                .last = 1,
                .step = 1,
                .access = "RO access",
                .stored_at = geo_query_by_member_stored_at,
                .reader = COMMAND_ID_GEORADIUSBYMEMBER_RO,
                .options = by_member_options,
            },
        .since = "3.2.0",
        .summary = "Query a sorted set representing a geospatial index to fetch members matching a "
                   "given maximum distance from a member",
    },
    {
        .name = "georadiusbymember_ro",
        RADIUS_COMMAND,
        .id = COMMAND_ID_GEORADIUSBYMEMBER_RO,
        .arity = -5,
        .syntax = "key member " RADIUS_SYNTAX,
        .flags = COMMAND_READ | COMMAND_INEXACT,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "3.2.10",
        .summary = "A read-only variant for GEORADIUSBYMEMBER",
    },
    {.name = NULL},
};

struct search {
    struct geo_query query;
    struct collection result;
    /* The score of an element is its distance in meters, and the value is its score in the source.
     */
    struct worktable table;
    size_t span_count;
    struct collection_span spans[GEO_AREA_RANGES_MAX];
};

/* This is the round of an element that is within COUNT. */
#define IS_WANTED 1u

static double source_score(const struct element *e)
{
    double score = 0;
    memcpy(&score, element_value(e).data, sizeof score);
    return score;
}

/* ---- gathering ------------------------------------------------------------------------------- */

/* Returns the number of matches after which the search stops. */
static uint64_t enough(const struct geo_query *q)
{
    return (q->options & GEO_ANY) != 0 ? q->most : UINT64_MAX;
}

/*
 * Finds the ranks of the cells, and returns how many members they hold. All pages are announced
 * before the first is read, or a gateway would need further runs for each cell.
 */
static uint64_t find_spans(struct search *s, struct tree *t)
{
    struct geohash_range ranges[GEO_AREA_RANGES_MAX];
    size_t count = zset_count(t) > 0 ? geo_area_ranges(&s->query.area, ranges) : 0;
    uint64_t total = 0;
    for (size_t i = 0; i < count && pages_spend(&t->pages, 2 * WORK_SEEK); i++) {
        zset_expect_score(t, ranges[i].low);
        zset_expect_score(t, ranges[i].high);
    }
    for (size_t i = 0; i < count; i++) {
        uint64_t first = zset_rank_by_score(t, ranges[i].low, ZSET_BEFORE);
        uint64_t end = zset_rank_by_score(t, ranges[i].high, ZSET_BEFORE);
        if (first < end && tree_is_good(t)) {
            s->spans[s->span_count++] =
                (struct collection_span){.first = first, .count = end - first};
            total += end - first;
            tree_range(t, first, MIN(end - first, enough(&s->query)), TREE_FORWARD);
            tree_expect_range(t);
        }
    }
    return total;
}

/* A member outside the area takes no room, but counts towards the limit on elements. */
static void consider(struct search *s, struct bytes member, double score)
{
    double distance = 0;
    if (!geo_area_contains(&s->query.area, geohash_point(score), &distance)) {
        (void)worktable_pass(&s->table, 0);
        return;
    }
    struct bytes value = bytes_of(&score, sizeof score);
    /* Only a sorted set that is stored needs the places of its members. */
    struct element *e = s->query.store_at > 0 ? worktable_put(&s->table, member, value)
                                              : worktable_add(&s->table, member, value);
    if (e != NULL) {
        e->score = distance;
    }
}

static void gather(struct search *s, struct tree *t)
{
    struct pages *result = &s->result.tree.pages;
    struct bytes member;
    double score = 0;
    uint64_t capacity = MIN(find_spans(s, t), enough(&s->query));
    pages_fail(result, tree_status(t));
    worktable_init(&s->table, &s->result.tree, capacity, s->result.call->seed);
    for (size_t i = 0; i < s->span_count; i++) {
        tree_range(t, s->spans[i].first, s->spans[i].count, TREE_FORWARD);
        while (s->table.count < capacity && pages_spend(result, GEO_AREA_WORK) &&
               zset_next(t, &member, &score)) {
            consider(s, member, score);
        }
    }
    pages_fail(result, tree_status(t));
}

/* ---- the result ------------------------------------------------------------------------------ */

static uint64_t nearest_first(const struct element *e)
{
    return element_score_order(e->score);
}

static uint64_t farthest_first(const struct element *e)
{
    return ~nearest_first(e);
}

/* Sorts the table, and returns how many of its elements are wanted. */
static uint32_t arrange(struct search *s)
{
    const struct geo_query *q = &s->query;
    bool order_shows = q->store_at == 0 || q->most < s->table.count;
    if (order_shows && (q->options & (GEO_ASCENDING | GEO_DESCENDING)) != 0) {
        bool is_ascending = (q->options & GEO_ASCENDING) != 0;
        worktable_sort(&s->table, is_ascending ? nearest_first : farthest_first, NULL);
    }
    return (uint32_t)MIN(s->table.count, q->most);
}

static void write_match(struct collection *c, const struct geo_query *q, const struct element *e)
{
    if ((q->options & GEO_WITH) != 0) {
        resp_write_array(c->call->reply, 1 + (size_t)__builtin_popcount(q->options & GEO_WITH));
    }
    collection_write(c, element_name(e));
    if ((q->options & GEO_WITH_DISTANCE) != 0) {
        geo_write_distance(c, e->score / q->area.unit);
    }
    if ((q->options & GEO_WITH_HASH) != 0 && pages_spend(&c->tree.pages, WORK_MISS)) {
        resp_write_integer(c->call->reply, (int64_t)source_score(e));
    }
    if ((q->options & GEO_WITH_POINT) != 0) {
        geo_write_point(c, geohash_point(source_score(e)));
    }
}

static void write_matches(struct search *s, uint32_t count)
{
    resp_write_array(s->result.call->reply, count);
    for (uint32_t i = 0; i < count && pages_spend(&s->result.tree.pages, WORK_MISS); i++) {
        write_match(&s->result, &s->query, worktable_at(&s->table, i));
    }
}

static void store_matches(struct search *s, uint32_t count)
{
    bool stores_distances = (s->query.options & (GEO_DISTANCES | GEO_DISTANCES_TO_KEY)) != 0;
    for (uint32_t i = 0; i < count && pages_spend(&s->result.tree.pages, WORK_MISS); i++) {
        struct element *e = worktable_at(&s->table, i);
        e->score = stores_distances ? e->score / s->query.area.unit : source_score(e);
        e->round = IS_WANTED;
    }
    worktable_keep(&s->table, IS_WANTED);
    zset_load(&s->table);
    resp_write_integer(s->result.call->reply, count);
}

static enum command_result search_run(struct command_call *call)
{
    struct search s = {0};
    struct collection source;
    size_t source_at = call->command->id == COMMAND_ID_GEOSEARCHSTORE ? 2 : 1;
    if (!collection_open(&source, call, call->args[source_at])) {
        return source.stop;
    }
    const char *error = geo_query_read(&source, &s.query);
    if (error != NULL || !collection_is_good(&source)) {
        return collection_refuse(&source, error);
    }
    const struct bytes *destination = s.query.store_at > 0 ? &call->args[s.query.store_at] : NULL;
    if (!collection_create(&s.result, call, destination, OBJECT_TYPE_ZSET)) {
        collection_close(&source);
        return s.result.stop;
    }
    gather(&s, &source.tree);
    collection_close(&source);
    if (destination != NULL) {
        store_matches(&s, arrange(&s));
    } else {
        write_matches(&s, arrange(&s));
    }
    worktable_deinit(&s.table);
    return collection_finish(&s.result);
}
