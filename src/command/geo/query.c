#include "command/geo/query.h"

#include <stdio.h>

#include "command/argument.h"
#include "command/types/number.h"

#define ORDERS (GEO_ASCENDING | GEO_DESCENDING)
#define CENTERS (GEO_FROM_MEMBER | GEO_FROM_POINT)
#define SHAPES (GEO_BY_RADIUS | GEO_BY_BOX)
#define TO_KEY (GEO_HASHES_TO_KEY | GEO_DISTANCES_TO_KEY)
#define COMMON (GEO_WITH | ORDERS | GEO_COUNT | GEO_ANY)

/* ---- words ----------------------------------------------------------------------------------- */

struct word {
    const char *text;
    enum geo_option option;
    unsigned operands;
    unsigned replaces; /* options of which the last one counts */
    unsigned excludes; /* options that must not precede it */
};

static const struct word words[] = {
    {.text = "withdist", .option = GEO_WITH_DISTANCE},
    {.text = "withhash", .option = GEO_WITH_HASH},
    {.text = "withcoord", .option = GEO_WITH_POINT},
    {.text = "asc", .option = GEO_ASCENDING, .replaces = ORDERS},
    {.text = "desc", .option = GEO_DESCENDING, .replaces = ORDERS},
    {.text = "count", .option = GEO_COUNT, .operands = 1},
    {.text = "any", .option = GEO_ANY},
    {.text = "frommember", .option = GEO_FROM_MEMBER, .operands = 1, .excludes = GEO_FROM_POINT},
    {.text = "fromlonlat", .option = GEO_FROM_POINT, .operands = 2, .excludes = GEO_FROM_MEMBER},
    {.text = "byradius", .option = GEO_BY_RADIUS, .operands = 2, .excludes = GEO_BY_BOX},
    {.text = "bybox", .option = GEO_BY_BOX, .operands = 3, .excludes = GEO_BY_RADIUS},
    {.text = "store", .option = GEO_HASHES_TO_KEY, .operands = 1, .replaces = TO_KEY},
    {.text = "storedist", .option = GEO_DISTANCES_TO_KEY, .operands = 1, .replaces = TO_KEY},
    {.text = "storedist", .option = GEO_DISTANCES},
};

/* Returns NULL unless the first of `left` arguments is an allowed option with all its operands. */
static const struct word *word_of(const struct bytes *args, size_t left, unsigned allowed)
{
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        const struct word *w = &words[i];
        if ((w->option & allowed) != 0 && w->operands < left &&
            bytes_equal_nocase(args[0], w->text)) {
            return w;
        }
    }
    return NULL;
}

/* An unknown word ends the search, because the command and its read-only twin fail alike there. */
static size_t stored_at(const struct bytes *args, size_t arg_count, size_t at)
{
    size_t found = 0;
    while (at < arg_count) {
        const struct word *w = word_of(args + at, arg_count - at, COMMON | TO_KEY);
        if (w == NULL) {
            break;
        }
        found = (w->option & TO_KEY) != 0 ? at + 1 : found;
        at += 1 + w->operands;
    }
    return found;
}

size_t geo_query_radius_stored_at(const struct bytes *args, size_t arg_count)
{
    return stored_at(args, arg_count, GEO_RADIUS_OPTIONS_AT);
}

size_t geo_query_by_member_stored_at(const struct bytes *args, size_t arg_count)
{
    return stored_at(args, arg_count, GEO_BY_MEMBER_OPTIONS_AT);
}

/* ---- operands; each function returns an error text, or NULL ---------------------------------- */

static const char *read_member(struct collection *source, struct bytes name, struct geo_area *area)
{
    double score = 0;
    if (collection_count(source) > 0 && !zset_score(&source->tree, name, &score)) {
        return "ERR could not decode requested zset member";
    }
    area->center = geohash_point(score);
    return NULL;
}

static const char *read_radius(const struct bytes *operands, struct geo_area *area)
{
    if (!number_score_parse(operands[0], &area->half_width)) {
        return "ERR need numeric radius";
    }
    area->half_height = area->half_width;
    return area->half_width < 0 ? "ERR radius cannot be negative"
                                : geo_read_unit(operands[1], &area->unit);
}

static const char *read_box(const struct bytes *operands, struct geo_area *area)
{
    double width = 0;
    double height = 0;
    if (!number_score_parse(operands[0], &width)) {
        return "ERR need numeric width";
    }
    if (!number_score_parse(operands[1], &height)) {
        return "ERR need numeric height";
    }
    area->is_box = true;
    area->half_width = width / 2;
    area->half_height = height / 2;
    return width < 0 || height < 0 ? "ERR height or width cannot be negative"
                                   : geo_read_unit(operands[2], &area->unit);
}

static const char *read_count(struct bytes text, uint64_t *out_count)
{
    int64_t count = 0;
    if (!bytes_to_i64(text, &count)) {
        return ERROR_NOT_AN_INTEGER;
    }
    *out_count = (uint64_t)count;
    return count > 0 ? NULL : "ERR COUNT must be > 0";
}

static const char *read_operands(struct collection *source,
                                 enum geo_option option,
                                 size_t at,
                                 struct geo_query *q)
{
    const struct bytes *operands = source->call->args + at;
    switch ((unsigned)option) {
    case GEO_COUNT:
        return read_count(operands[0], &q->most);
    case GEO_FROM_MEMBER:
        return read_member(source, operands[0], &q->area);
    case GEO_FROM_POINT:
        return geo_read_point(operands, &q->error, &q->area.center);
    case GEO_BY_RADIUS:
        return read_radius(operands, &q->area);
    case GEO_BY_BOX:
        return read_box(operands, &q->area);
    case GEO_HASHES_TO_KEY:
    case GEO_DISTANCES_TO_KEY:
        q->store_at = at;
        return NULL;
    default:
        return NULL;
    }
}

/* ---- whole commands -------------------------------------------------------------------------- */

/* Options may be repeated any number of times, so reading them is work. */
static bool spend_on(struct collection *source, const struct bytes *args, size_t count)
{
    uint64_t work = WORK_SEEK;
    for (size_t i = 0; i < count; i++) {
        work += number_parse_work(args[i]);
    }
    return pages_spend(&source->tree.pages, work);
}

static const char *read_options(struct collection *source,
                                size_t at,
                                unsigned allowed,
                                struct geo_query *q)
{
    const struct command_call *call = source->call;
    const char *error = NULL;
    while (at < call->arg_count && error == NULL) {
        const struct word *w = word_of(call->args + at, call->arg_count - at, allowed);
        if (w == NULL || (q->options & w->excludes) != 0) {
            return ERROR_SYNTAX;
        }
        if (!spend_on(source, call->args + at + 1, w->operands)) {
            return NULL;
        }
        q->options = (q->options & ~w->replaces) | w->option;
        error = read_operands(source, w->option, at + 1, q);
        at += 1 + w->operands;
    }
    return error;
}

static const char *read_georadius(struct collection *source, bool is_by_member, struct geo_query *q)
{
    const struct command_call *call = source->call;
    size_t options_at = is_by_member ? GEO_BY_MEMBER_OPTIONS_AT : GEO_RADIUS_OPTIONS_AT;
    bool may_store = (call->command->flags & COMMAND_WRITE) != 0;
    const char *error =
        read_operands(source, is_by_member ? GEO_FROM_MEMBER : GEO_FROM_POINT, 2, q);
    /* Redis does not look at the radius around a member of an absent key. */
    if (error == NULL && (!is_by_member || collection_count(source) > 0)) {
        error = read_radius(call->args + options_at - 2, &q->area);
    }
    if (error == NULL) {
        error = read_options(source, options_at, may_store ? COMMON | TO_KEY : COMMON, q);
    }
    if (error == NULL && q->store_at > 0 && (q->options & GEO_WITH) != 0) {
        return "ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and "
               "WITHCOORD options";
    }
    return error;
}

static const char *lacks(struct geo_query *q, const char *choice)
{
    (void)snprintf(q->error.text,
                   sizeof q->error.text,
                   "ERR exactly one of %s can be specified for %s",
                   choice,
                   q->store_at > 0 ? "GEOSEARCHSTORE" : "GEOSEARCH");
    return q->error.text;
}

static const char *read_geosearch(struct collection *source, bool stores, struct geo_query *q)
{
    unsigned allowed = COMMON | CENTERS | SHAPES | (stores ? GEO_DISTANCES : 0);
    q->store_at = stores ? 1 : 0;
    const char *error = read_options(source, stores ? 3 : 2, allowed, q);
    if (error != NULL) {
        return error;
    }
    if (stores && (q->options & GEO_WITH) != 0) {
        return "ERR GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options";
    }
    if ((q->options & CENTERS) == 0) {
        return lacks(q, "FROMMEMBER or FROMLONLAT");
    }
    return (q->options & SHAPES) == 0 ? lacks(q, "BYRADIUS and BYBOX") : NULL;
}

const char *geo_query_read(struct collection *source, struct geo_query *out_query)
{
    enum command_id id = source->call->command->id;
    bool is_by_member = id == COMMAND_ID_GEORADIUSBYMEMBER || id == COMMAND_ID_GEORADIUSBYMEMBER_RO;
    *out_query = (struct geo_query){.most = UINT64_MAX};
    const char *error = id == COMMAND_ID_GEOSEARCH || id == COMMAND_ID_GEOSEARCHSTORE
                            ? read_geosearch(source, id == COMMAND_ID_GEOSEARCHSTORE, out_query)
                            : read_georadius(source, is_by_member, out_query);
    if (error == NULL && (out_query->options & (GEO_ANY | GEO_COUNT)) == GEO_ANY) {
        return "ERR the ANY argument requires COUNT argument";
    }
    if ((out_query->options & (GEO_COUNT | GEO_ANY | ORDERS)) == GEO_COUNT) {
        out_query->options |= GEO_ASCENDING; /* COUNT alone asks for the nearest. */
    }
    return error;
}
