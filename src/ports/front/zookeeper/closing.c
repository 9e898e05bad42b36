/*
 * A close that has arrived counts (ZK-27). Usually it is the last request of its connection. If the
 * node ends the connection before that, the input that will never run is searched for a close, and
 * a report ends the session.
 */
#include "base/assert.h"
#include "base/endian.h"
#include "ports/front/zookeeper/client.h"

bool zk_close_may_begin(struct zk_client *z)
{
    z->close.has_arrived = true;
    if (list_is_empty(&z->requests)) {
        return true;
    }
    /* One of them may yet leave a hole in the numbers, behind which the close would be refused. */
    reached("zookeeper: a close waits for open requests");
    session_wait_begin(&z->connection->session, AWAIT_FRONT, NULL);
    return false;
}

static void take_head(struct zk_close *close)
{
    const uint32_t header_bytes = sizeof close->head - sizeof(int32_t);
    uint32_t size = get_u32_be(close->head);
    close->head_bytes = 0;
    if (size < header_bytes) {
        close->skip_bytes = UINT64_MAX; /* Nobody can tell where the next packet begins. */
        return;
    }
    close->skip_bytes = size - header_bytes;
    close->has_arrived = (int32_t)get_u32_be(close->head + 2 * sizeof(int32_t)) == ZK_CLOSE;
}

static void search(struct zk_close *close, struct bytes bytes)
{
    while (!close->has_arrived && bytes.size > 0 && close->skip_bytes < bytes.size) {
        close->head[close->head_bytes++] = bytes.data[close->skip_bytes];
        bytes = bytes_from(bytes, close->skip_bytes + 1);
        close->skip_bytes = 0;
        if (close->head_bytes == sizeof close->head) {
            take_head(close);
        }
    }
    close->skip_bytes -= MIN(close->skip_bytes, bytes.size);
}

void zk_discard_input(struct zk_client *z, struct bytes more)
{
    struct input *input = &z->connection->input;
    do {
        search(&z->close, input_front(input));
        input_take(input, input_front(input).size);
    } while (input_refill(input));
    search(&z->close, more);
}

void zk_close_after_all(struct zk_client *z)
{
    zk_discard_input(z, bytes_of(NULL, 0));
    if (z->close.has_arrived && z->phase != ZK_PHASE_DETACHED) {
        reached("zookeeper: a close outlives its connection");
        zk_send_report(z, (struct zk_order){.verb = ZK_VERB_CLOSE, .number = ZK_ANY_NUMBER});
    }
}
