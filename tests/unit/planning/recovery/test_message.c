#include "harness.h"
#include "planning/recovery/message.h"

#define FORCE_BYTES 34u
#define REPORT_HEAD_BYTES 57u

/* A byte for each node precedes this. */
static const uint8_t golden_order[] = {
    1,                       /* fences */
    2,  0, 0, 0, 0, 0, 0, 0, /* token floor */
    3,  0, 0, 0,             /* lock delay */
    4,  0, 0, 0, 0, 0, 0, 0, /* floors */
    5,  0, 0, 0, 0, 0, 0, 0, /**/
    6,  0,                   /* restater */
    1,                       /* series */
    7,  0,                   /* force: group */
    8,  0, 0, 0, 0, 0, 0, 0, /* id */
    9,  0, 0, 0, 0, 0, 0, 0, /* last term */
    10, 0, 0, 0, 0, 0, 0, 0, /* last index */
    11, 0, 0, 0, 0, 0, 0, 0, /* term */
};

static const uint8_t golden_report[] = {
    1,  0,                   /* node */
    2,  0,                   /* groups */
    3,  0, 0, 0,             /* epoch */
    4,  0, 0, 0,             /* recovered */
    5,  0,                   /* heard */
    6,  0, 0, 0, 0, 0, 0, 0, /* silence */
    1,                       /* has a fence */
    0,                       /* is fenced */
    1,                       /* is full */
    7,  0, 0, 0, 0, 0, 0, 0, /* versions */
    8,  0, 0, 0, 0, 0, 0, 0, /**/
    9,  0, 0, 0, 0, 0, 0, 0, /* floors */
    10, 0, 0, 0, 0, 0, 0, 0, /**/
    2,  0,                   /* replica: group */
    1,  0, 0, 0, 0, 0, 0, 0, /* id */
    12, 0, 0, 0, 0, 0, 0, 0, /* term */
    11, 0, 0, 0, 0, 0, 0, 0, /* last term */
    13, 0, 0, 0, 0, 0, 0, 0, /* last index */
    14, 0, 0, 0, 0, 0, 0, 0, /* its time */
    15, 0, 0, 0, 0, 0, 0, 0, /* counter */
    16, 0, 0, 0,             /* prepared */
    17, 0, 0, 0,             /* split epoch */
    0,                       /* leads */
    1,                       /* is at rest */
    11, 0, 0, 0,             /* configuration: size */
    1,  1,                   /* version, members */
    1,  0, 0, 0, 0, 0, 0, 0, /* id */
    1,                       /* votes */
};

static void append_order(struct buf *out, struct recovery_order o, const struct recovery_force *f)
{
    buf_clear(out, SIZE_MAX);
    recovery_order_append(out, &o);
    recovery_force_append(out, f);
    CHECK(out->data[0] == 0 && out->data[1] == 1);
    CHECK_BYTES(bytes_from(buf_bytes(out), LIMIT_NODES),
                bytes_of(golden_order, sizeof golden_order));
}

TEST(an_order_and_back)
{
    static const size_t limited[] = {0, 8, 12, 20, 28, 31, 33, 65};
    struct recovery_order order =
        {{false, true}, true, 2, 3, {4, 5}, 6, .series = RECOVERY_LIBRARIES};
    struct recovery_force force = {0};
    struct buf out = buf_empty(KIB);
    append_order(&out, order, &(struct recovery_force){7, 8, 9, 10, 11});
    order = (struct recovery_order){0};
    CHECK(recovery_order_read(buf_bytes(&out), &order) &&
          recovery_force_take(&order.forces, &force));
    for (size_t i = 0; i < COUNT_OF(limited); i++) {
        out.data[LIMIT_NODES + limited[i]] = UINT8_MAX;
        CHECK(!recovery_order_read(buf_bytes(&out), &(struct recovery_order){0}));
        append_order(&out, order, &force);
    }
    for (size_t size = 0; size < out.size; size++) {
        CHECK_EQ(recovery_order_read(bytes_of(out.data, size), &order),
                 size == out.size - FORCE_BYTES);
    }
    buf_deinit(&out);
}

static void append_report(struct buf *out,
                          struct recovery_report r,
                          const struct recovery_replica *replica)
{
    buf_clear(out, SIZE_MAX);
    recovery_report_append(out, &r);
    recovery_replica_append(out, replica);
    CHECK_BYTES(buf_bytes(out), bytes_of(golden_report, sizeof golden_report));
}

TEST(a_report_and_back)
{
    static const size_t limited[] = {1, 22, 32, 56, 58, 59, 74, 106, 122};
    struct recovery_report report =
        {1, 2, 3, 4, 5, 6, true, false, true, {7, 8}, .floors = {9, 10}};
    struct recovery_replica replica = {2, 1, 12, 11, 13, 14, 15, 16, 17, .is_at_rest = true};
    struct buf out = buf_empty(KIB);
    replica.config = (struct engine_config){.count = 1, .members = {{1, .is_voter = true}}};
    append_report(&out, report, &replica);
    report = (struct recovery_report){0};
    CHECK(recovery_report_read(buf_bytes(&out), &report) &&
          recovery_replica_take(&report.replicas, &replica));
    for (size_t i = 0; i < COUNT_OF(limited); i++) {
        out.data[limited[i]] = UINT8_MAX;
        CHECK(!recovery_report_read(buf_bytes(&out), &(struct recovery_report){0}));
        append_report(&out, report, &replica);
    }
    for (size_t size = 0; size < out.size; size++) {
        CHECK_EQ(recovery_report_read(bytes_of(out.data, size), &report),
                 size == REPORT_HEAD_BYTES);
    }
    buf_deinit(&out);
}
