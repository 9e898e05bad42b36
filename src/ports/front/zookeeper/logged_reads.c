/*
 * A read waits for the writes before it, and a write for the reads. So that a session which mixes
 * them does not pay a round trip for each, its reads go into the log while writes are near. They
 * are numbered like those, and their replies are remembered for retries (ZK-20).
 *
 * Nobody knows beforehand how long a reply is. One that is too long to be remembered leaves a hole
 * in the numbers, and so does a full disk. Nothing behind a hole takes effect (ZK-6). When all
 * requests have come back they are sent again, and that read then stays out of the log:
 *
 *     request   setData   exists   getData     setData   exists
 *     first     1 done    2 done   3 too large 4 hole    5 hole
 *     again                        done        3 done    4 done
 *
 * The router's own logged reads (ROUTER-18) cannot fail like this. They need a replica at the
 * gateway that has the rows, which it lacks for a znode that is just being created.
 */
#include "base/assert.h"
#include "base/endian.h"
#include "base/level.h"
#include "model/znode/znode.h"
#include "ports/front/zookeeper/client.h"

/* This bounds the replies that come at once, whether or not the client takes them. */
#define LOGGED_READS_MAX 512u
/* More reads in a row are worth a round trip, because every replica would run them. */
#define IN_A_ROW_MAX 256u
/* If two reads fail within so many numbers, so many of the next stay out of the log. */
#define RESTING_READS 64u

bool zk_logged_reads_hold(const struct zk_client *z)
{
    return z->logged.must_repeat || z->logged.count >= LOGGED_READS_MAX;
}

/* Counts the reads with which the input begins, if a write follows them. Otherwise returns 0. */
static uint32_t count_leading(struct zk_client *z)
{
    struct decoder input = decoder_of(input_front(&z->connection->input));
    for (uint32_t count = 0; count <= IN_A_ROW_MAX; count++) {
        struct decoder packet = decoder_of(jute_bytes(&input));
        (void)jute_i32(&packet);
        enum znode_access access = packet.has_failed ? ZNODE_FOREIGN : znode_access_of(packet.rest);
        if (access != ZNODE_READS) {
            return access == ZNODE_FOREIGN ? 0 : count;
        }
    }
    return 0;
}

static bool is_near_write(struct zk_client *z)
{
    struct zk_logged_reads *l = &z->logged;
    if (list_is_empty(&z->requests)) {
        l->leading = count_leading(z);
    }
    if (l->leading > 0) {
        l->leading--;
        return true;
    }
    return z->writes_sent - z->writes_done > l->count && l->in_a_row++ < IN_A_ROW_MAX;
}

/* These two may take long although their replies are short, and would stall all replicas. */
static bool may_be_slow(const struct zk_order *read)
{
    return read->body.size > ZK_SHORT_READ_BYTES ||
           get_u32_be(read->body.data) == ZK_GET_EPHEMERALS;
}

static bool should_log(struct zk_client *z, const struct zk_order *read)
{
    const struct session *session = &z->connection->session;
    /* Outside the log, a read must gather all its rows in one step to see one state (STEP-3). */
    if (read->body.size > LIMIT_ZNODE_REQUEST_BYTES) {
        return true;
    }
    if (session->server->level < LEVEL_PIPELINES || !is_near_write(z)) {
        return false;
    }
    if (z->logged.resting > 0) {
        z->logged.resting--;
        return false;
    }
    return !session->pipeline.is_paused && !may_be_slow(read);
}

static void number(struct zk_client *z, struct zk_order *order)
{
    order->number = order->verb != ZK_VERB_READ ? ++z->writes_sent : 0;
}

void zk_number_order(struct zk_client *z, struct zk_order *order)
{
    if (order->verb != ZK_VERB_READ) {
        z->logged.in_a_row = 0;
    } else if (should_log(z, order)) {
        reached("zookeeper: a read goes into the log");
        order->verb = ZK_VERB_LOGGED_READ;
    }
    number(z, order);
}

/* Where reads fail often, all leave the log, or each would have the others sent once more. */
void zk_repeat_requests(struct zk_client *z)
{
    bool fails_often = z->has_hole || z->writes_done < z->logged.trusted_from;
    reached("zookeeper: requests are sent again");
    z->logged = (struct zk_logged_reads){
        .resting = fails_often ? RESTING_READS : 0,
        .trusted_from = z->writes_done + RESTING_READS,
    };
    /* Writes that were pipelined behind a refused one must still be refused, so its hole stays. */
    z->writes_sent = z->writes_done + (z->has_hole ? 1 : 0);
    list_each(link, &z->requests) {
        struct zk_request *r = container_of(link, struct zk_request, link);
        struct zk_order order;
        if (r->verb == 0) {
            continue;
        }
        enum status status = zk_order_read(bytes_of(r->kept, r->kept_bytes), &order);
        ensure(status == STATUS_OK && r->is_done);
        if (order.verb == ZK_VERB_LOGGED_READ && (fails_often || link == z->requests.next)) {
            order.verb = ZK_VERB_READ;
        }
        number(z, &order);
        zk_route(r, &order);
    }
    router_wake(z->port->server->router); /* This turn's requests may have left already. */
}
