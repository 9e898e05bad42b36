/*
 * A guest that has to wait opens its plain and its TLS port, and tells whoever calls what it waits
 * for. With closed ports, clients and the doctor could not tell it from a node that is down.
 */
#include <ctype.h>

#include "base/protocol/error_texts.h"
#include "base/protocol/resp_writer.h"
#include "node/node_internal.h"
#include "node/readiness.h"
#include "planning/doctor/diagnosis.h"

/* Most guests have joined by then, so whoever waits for their port finds a node that serves. */
#define CLOSED_MS 1000u

static void write_refusal(void *owner, struct buf *reply)
{
    const struct cluster *c = owner;
    const struct joining *j = &c->joining;
    if (j->founder_number == 0) {
        const char *why = j->was_answered ? "no majority has admitted it" : "no member answers";
        resp_write_errorf(reply, ERROR_NOT_JOINED "%s", j->notice[0] != '\0' ? j->notice : why);
    } else if (peers_missing_founder(c->peers) != NULL) {
        resp_write_errorf(reply,
                          ERROR_NOT_FORMED "the founder %s is missing",
                          peers_missing_founder(c->peers));
    } else {
        resp_write_errorf(reply,
                          ERROR_NOT_FORMED "all founders are new, and %s",
                          c->options.awaits_init ? "wait for `dougong init`" : "begin in seconds");
    }
}

void node_write_guest_diagnosis(struct node *node, struct buf *reply)
{
    struct buf refusal = buf_empty(BUF_UNBOUNDED);
    struct diagnosis d;
    write_refusal(&node->cluster, &refusal);
    refusal.data[refusal.size - strlen("\r\n")] = '\0';
    bool is_founder = node->cluster.joining.founder_number != 0;
    char *why = (char *)refusal.data + 1 + strlen(is_founder ? ERROR_NOT_FORMED : ERROR_NOT_JOINED);
    why[0] = (char)toupper((unsigned char)why[0]);
    if (is_founder) {
        diagnosis_init_not_formed(&d, why);
    } else {
        diagnosis_init_not_joined(&d, why);
    }
    diagnosis_write(&d, 3, reply);
    diagnosis_deinit(&d);
    buf_deinit(&refusal);
}

static void open_ports(struct env_timer *timer)
{
    struct node *node = container_of(timer, struct node, guest_timer);
    struct error error;
    struct front_options ports = {
        .listen = &node->options.listen,
        .peer_address = node->cluster.profile.peer,
        .tls = node->tls,
    };
    struct front_guest guest = {write_refusal, &node->cluster};
    if (node->cluster.state == NODE_STATE_JOINING &&
        front_open_as_guest(&node->front, node->env, &ports, guest, &error) != STATUS_OK) {
        env_halt(node->env, "%s", error.text);
    }
}

void node_guest_start(struct node *node)
{
    if (node->options.answers_as_guest) {
        node->guest_timer.cb = open_ports;
        env_timer_start(node->env, &node->guest_timer, CLOSED_MS);
    }
}
