#include "program/migrate/zookeeper/size_limit.h"

#include <stdio.h>

#include "base/level.h"
#include "model/format/zk_message.h"
#include "model/znode/import.h"

/* A step has room for this beside the path, the ACL and a batch of smaller znodes. */
#define DATA_BYTES_MAX (ZNODE_STEP_BYTES_MAX - 512u * KIB)

static enum status ask_option(struct client_link *link, int64_t *inout_bytes)
{
    struct client_reply reply;
    struct resp_value name;
    struct resp_value value;
    enum status s = client_config(link, &reply, "GET", "zookeeper-max-buffer");
    if (s != STATUS_OK || reply.rest.size == 0) {
        return s; /* An older node lacks the option. */
    }
    bool is_good = resp_value_read(&reply.rest, &name) == STATUS_OK &&
                   resp_value_read(&reply.rest, &value) == STATUS_OK &&
                   bytes_to_i64(value.text, inout_bytes);
    return is_good ? s : client_refuse_reply(link);
}

enum status tree_report_read(struct client_link *link, struct loading_report *out_of_tree)
{
    struct client_reply reply = {0};
    enum status s = client_call(link, &reply, NULL, "LOAD STATE");
    struct decoder d = decoder_of(reply.value.text);
    for (unsigned group = 0; group <= ZK_GROUP && s == STATUS_OK; group++) {
        loading_report_decode(&d, out_of_tree);
    }
    return s;
}

enum status size_limit_learn(struct size_limit *l, struct client_link *link)
{
    int64_t bytes = 0;
    struct loading_report report = {0};
    *l = (struct size_limit){.bytes = LIMIT_ZNODE_REQUEST_BYTES};
    enum status s = ask_option(link, &bytes);
    bool is_raised = s == STATUS_OK && bytes > LIMIT_ZNODE_REQUEST_BYTES;
    s = is_raised ? tree_report_read(link, &report) : s;
    if (s == STATUS_INVALID) {
        /* A user who may not ask can still import all that the default allows. */
        l->advice = "to learn --zookeeper-max-buffer, the user needs CONFIG GET and DOUGONG LOAD";
        return STATUS_OK;
    }
    if (is_raised && report.level < LEVEL_LARGE_ZNODES) {
        l->advice = "--zookeeper-max-buffer counts once all nodes are upgraded";
    } else if (is_raised) {
        l->bytes = MIN((size_t)bytes, DATA_BYTES_MAX);
    }
    return s;
}

const char *size_limit_explain(struct size_limit *l, size_t size)
{
    const char *advice = l->advice != NULL
                             ? l->advice
                             : "restart the nodes with a --zookeeper-max-buffer above that";
    (void)snprintf(l->text,
                   sizeof l->text,
                   "has %zu bytes of data; %s",
                   size,
                   size > DATA_BYTES_MAX ? "that is too much for any --zookeeper-max-buffer"
                                         : advice);
    return l->text;
}
