/* Geo commands on the members that a client names. Their scores are geohashes (geohash.h). */
#include "command/geo/geo.h"

#include <math.h>
#include <stdio.h>

#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/geo/area.h"
#include "command/types/number.h"

static enum command_result geoadd_run(struct command_call *call);
static enum command_result geopos_run(struct command_call *call);
static enum command_result geohash_run(struct command_call *call);
static enum command_result geodist_run(struct command_call *call);

const struct command command_table_geo[] = {
    {
        .name = "geoadd",
        .handler = geoadd_run,
        .id = COMMAND_ID_GEOADD,
        GEO_COMMAND,
        .arity = -5,
        .syntax = "key [NX | XX] [CH] <longitude:double latitude:double member> ...",
        .flags = COMMAND_WRITE | COMMAND_GROWS,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"},
        .since = "3.2.0",
        .complexity =
            "O(log(N)) for each item added, where N is the number of elements in the sorted set.",
        .summary = "Add one or more geospatial items in the geospatial index represented using a "
                   "sorted set",
    },
    {
        .name = "geopos",
        .handler = geopos_run,
        .id = COMMAND_ID_GEOPOS,
        GEO_COMMAND,
        .arity = -2,
        .syntax = "key [member ...]",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "3.2.0",
        .complexity = "O(N) where N is the number of members requested.",
        .summary = "Returns longitude and latitude of members of a geospatial index",
    },
    {
        .name = "geohash",
        .handler = geohash_run,
        .id = COMMAND_ID_GEOHASH,
        GEO_COMMAND,
        .arity = -2,
        .syntax = "key [member ...]",
        .flags = COMMAND_READ,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "3.2.0",
        .complexity = "O(log(N)) for each member requested, where N is the number of elements in "
                      "the sorted set.",
        .summary = "Returns members of a geospatial index as standard geohash strings",
    },
    {
        .name = "geodist",
        .handler = geodist_run,
        .id = COMMAND_ID_GEODIST,
        GEO_COMMAND,
        .arity = -4,
        .syntax = "key member1 member2 [M | KM | FT | MI]",
        .flags = COMMAND_READ | COMMAND_INEXACT,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RO access"},
        .since = "3.2.0",
        .complexity = "O(log(N))",
        .summary = "Returns the distance between two members of a geospatial index",
    },
    {.name = NULL},
};

/* ---- points and distances as text ------------------------------------------------------------ */

/* A distance is shown with four decimals. */
#define DISTANCE_SCALE 10000
#define DISTANCE_FORMAT "%lld.%04lld"
/* A coordinate has up to twenty digits, and is printed like a result of INCRBYFLOAT. */
#define COORDINATE_WORK (2u * NUMBER_FORMAT_WORK)

const char *geo_read_point(const struct bytes words[2],
                           struct geo_error *room,
                           struct geo_point *out_point)
{
    if (!number_score_parse(words[0], &out_point->longitude) ||
        !number_score_parse(words[1], &out_point->latitude)) {
        return NUMBER_NOT_A_FLOAT;
    }
    if (geohash_covers(*out_point)) {
        return NULL;
    }
    (void)snprintf(room->text,
                   sizeof room->text,
                   "ERR invalid longitude,latitude pair %f,%f",
                   out_point->longitude,
                   out_point->latitude);
    return room->text;
}

const char *geo_read_unit(struct bytes word, double *out_meters)
{
    *out_meters = geo_meters_of(word);
    return *out_meters > 0 ? NULL : "ERR unsupported unit provided. please use M, KM, FT, MI";
}

static void write_coordinate(struct collection *c, double degrees)
{
    char text[NUMBER_FLOAT_TEXT_BYTES];
    if (collection_reply_fits(c, 0) && pages_spend(&c->tree.pages, COORDINATE_WORK)) {
        size_t size = number_float_text(float80_of(degrees), text);
        resp_write_double_text(c->call->reply, c->call->resp, bytes_of(text, size));
    }
}

void geo_write_point(struct collection *c, struct geo_point point)
{
    resp_write_array(c->call->reply, 2);
    write_coordinate(c, point.longitude);
    write_coordinate(c, point.latitude);
}

void geo_write_distance(struct collection *c, double distance)
{
    char text[DECIMAL_BYTES + sizeof "." + DECIMAL_BYTES];
    long long scaled = llrint(distance * DISTANCE_SCALE);
    if (pages_spend(&c->tree.pages, NUMBER_FORMAT_WORK)) {
        (void)snprintf(text,
                       sizeof text,
                       DISTANCE_FORMAT,
                       scaled / DISTANCE_SCALE,
                       scaled % DISTANCE_SCALE);
        collection_write(c, bytes_of_text(text));
    }
}

/* ---- reading --------------------------------------------------------------------------------- */

static void write_geohash(struct collection *c, struct geo_point point)
{
    char text[GEOHASH_TEXT_BYTES];
    geohash_text(point, text);
    collection_write(c, bytes_of(text, sizeof text));
}

static enum command_result tell_each(struct command_call *call,
                                     void (*write_point)(struct collection *c,
                                                         struct geo_point point),
                                     void (*write_absent)(struct buf *out, int version))
{
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    resp_write_array(call->reply, call->arg_count - 2);
    for (size_t i = 2; i < call->arg_count && pages_spend(&c.tree.pages, WORK_MISS); i++) {
        double score = 0;
        hash_expect(&c.tree, call->args + i, call->arg_count - i, 1);
        if (zset_score(&c.tree, call->args[i], &score)) {
            write_point(&c, geohash_point(score));
        } else {
            write_absent(call->reply, call->resp);
        }
    }
    return collection_finish(&c);
}

static enum command_result geopos_run(struct command_call *call)
{
    return tell_each(call, geo_write_point, resp_write_null_array);
}

static enum command_result geohash_run(struct command_call *call)
{
    return tell_each(call, write_geohash, resp_write_null);
}

static enum command_result geodist_run(struct command_call *call)
{
    enum {
        UNIT_AT = 4
    };
    double unit = 1;
    const char *error = call->arg_count > UNIT_AT + 1 ? ERROR_SYNTAX : NULL;
    if (call->arg_count == UNIT_AT + 1) {
        error = geo_read_unit(call->args[UNIT_AT], &unit);
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    double from = 0;
    double to = 0;
    if (zset_score(&c.tree, call->args[2], &from) && zset_score(&c.tree, call->args[3], &to)) {
        geo_write_distance(&c, geo_distance(geohash_point(from), geohash_point(to)) / unit);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    return collection_finish(&c);
}

/* ---- adding ---------------------------------------------------------------------------------- */

/* Each member follows its longitude and latitude. */
#define MEMBER_AT 2u
#define ARGS_PER_MEMBER 3u

struct additions {
    unsigned flags; /* for zset_put */
    bool counts_moved;
    size_t first;
};

/* Returns false for a syntax error. */
static bool read_additions(const struct command_call *call, struct additions *out)
{
    *out = (struct additions){.first = 2};
    for (; out->first < call->arg_count; out->first++) {
        struct bytes word = call->args[out->first];
        if (bytes_equal_nocase(word, "nx")) {
            out->flags |= ZSET_IF_ABSENT;
        } else if (bytes_equal_nocase(word, "xx")) {
            out->flags |= ZSET_IF_PRESENT;
        } else if (bytes_equal_nocase(word, "ch")) {
            out->counts_moved = true;
        } else {
            break;
        }
    }
    size_t left = call->arg_count - out->first;
    return left > 0 && left % ARGS_PER_MEMBER == 0 &&
           out->flags != (ZSET_IF_ABSENT | ZSET_IF_PRESENT);
}

static uint64_t point_work(const struct bytes words[2])
{
    return number_parse_work(words[0]) + number_parse_work(words[1]);
}

/* All points have been checked. */
static enum command_result add_all(struct collection *c, const struct additions *a)
{
    struct command_call *call = c->call;
    struct geo_error room;
    int64_t count = 0;
    for (size_t i = a->first;
         i < call->arg_count && pages_spend(&c->tree.pages, point_work(call->args + i));
         i += ARGS_PER_MEMBER) {
        struct geo_point point = {0};
        const struct bytes *member = call->args + i + MEMBER_AT;
        (void)geo_read_point(call->args + i, &room, &point);
        double score = geohash_score(point);
        hash_expect(&c->tree, member, call->arg_count - i - MEMBER_AT, ARGS_PER_MEMBER);
        enum zset_outcome outcome = zset_put(&c->tree, *member, &score, a->flags, call->seed);
        count += outcome == ZSET_ADDED || (outcome == ZSET_MOVED && a->counts_moved);
    }
    resp_write_integer(call->reply, count);
    return collection_finish(c);
}

static enum command_result geoadd_run(struct command_call *call)
{
    struct additions additions;
    struct geo_error room;
    const char *error = read_additions(call, &additions) ? NULL : ERROR_SYNTAX;
    for (size_t i = additions.first; i < call->arg_count && error == NULL; i += ARGS_PER_MEMBER) {
        struct geo_point point;
        if (!view_spend(call->view, point_work(call->args + i))) {
            return COMMAND_NOT_CACHED;
        }
        error = geo_read_point(call->args + i, &room, &point);
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    struct collection c;
    if (!collection_open(&c, call, call->args[1])) {
        return c.stop;
    }
    return add_all(&c, &additions);
}
