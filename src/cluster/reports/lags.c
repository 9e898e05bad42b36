/*
 * Only a leader knows for how long a follower has lacked a committed entry. So each node reports
 * the longest such lag of every node in the groups that it leads, and any node can show them all.
 */
#include "base/codec.h"
#include "cluster/internal.h"

/* Shorter lags are left out, so that a busy cluster whose nodes keep up sends no report. */
#define REPORTED_MS_MIN 100u
#define RECORD_BYTES ((size_t)6)

void cluster_lags_of_followers(const struct cluster *c, struct node_lag out[LIMIT_NODES + 1])
{
    memset(out, 0, (LIMIT_NODES + 1) * sizeof out[0]);
    group_set_each(g, c->held) {
        const struct replica *r = c->groups[g].replica;
        struct engine_config config;
        if (!replica_is_leader(r)) {
            continue;
        }
        replica_config(r, &config);
        for (unsigned i = 0; i < config.count; i++) {
            uint64_t id = config.members[i].id;
            if (id == replica_id(r) || !map_has_node(c->map, replica_node(id))) {
                continue;
            }
            struct node_lag *lag = &out[replica_node(id)];
            uint32_t ms = (uint32_t)MIN(replica_lag_ms(r, id), UINT32_MAX);
            lag->ms = MAX(lag->ms, ms);
            if (config.members[i].is_voter) {
                lag->voter_ms = MAX(lag->voter_ms, ms);
            }
        }
    }
}

size_t cluster_lags_measure(struct cluster *c, struct buf *report)
{
    struct node_lag lags[LIMIT_NODES + 1];
    cluster_lags_of_followers(c, lags);
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        if (lags[n].ms >= REPORTED_MS_MIN) {
            struct encoder e = encoder_append(report, RECORD_BYTES);
            encode_u16(&e, (uint16_t)n);
            encode_u32(&e, lags[n].ms);
        }
    }
    return report->size;
}

/* A record's node is only compared, so it may have any number. */
enum status cluster_lags_take(struct cluster *c, uint32_t from, struct bytes body)
{
    if (body.size % RECORD_BYTES != 0 || body.size > LIMIT_NODES * RECORD_BYTES) {
        return STATUS_MALFORMED;
    }
    if (body.size > 0 && from != c->identity.number) {
        reached("node: a lag is reported");
    }
    return STATUS_OK;
}

uint32_t cluster_lag_ms(const struct cluster *c, uint32_t number)
{
    uint32_t longest_ms = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        for (struct decoder d = decoder_of(cluster_report(c, REPORT_LAGS, n)); d.rest.size > 0;) {
            uint32_t node = decode_u16(&d);
            uint32_t ms = decode_u32(&d);
            if (node == number) {
                longest_ms = MAX(longest_ms, ms);
            }
        }
    }
    return longest_ms;
}
