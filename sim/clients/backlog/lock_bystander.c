/* This client takes one lock, and renews it after a third of its lease, as the manual says. */
#include <inttypes.h>
#include <stdio.h>

#include "sim/clients/backlog/bystanders.h"
#include "sim/clients/backlog/loads.h"

#define PURPOSE_BYSTANDERS 0x62797374616e00u
#define NAME BACKLOG_NEAR LEDGER_NAME
#define LEASE_US (BYSTANDER_LEASE_MS * MS_US)
#define WAIT_MS 600000u

static void begin(struct lock_bystander *b, struct bytes id)
{
    struct holding h = {
        .is_session = b->is_session,
        .is_shared = b->name == BYSTANDER_SHARED_LOCK,
        .ttl_ms = BYSTANDER_LEASE_MS,
        .wanted = 1u << b->name,
    };
    (void)snprintf(h.id, sizeof h.id, "%.*s", (int)id.size, id.data);
    b->holding = ledger_add_holding(b->ledger, &h);
}

static void take_grant(struct lock_bystander *b, struct bytes fields)
{
    int64_t token = 0;
    if (bytes_to_i64(asker_take(&fields).text, &token)) {
        b->claim = ledger_find(b->ledger, b->name, (uint64_t)token);
    }
    if (b->claim == NULL || b->claim->holding != b->holding) {
        asker_fail(&b->asker, "no replica has made this grant");
    }
    (void)asker_take(&fields);
    b->renewed_us = b->asker.sent_us + (uint64_t)asker_take(&fields).integer * MS_US;
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct lock_bystander *b = owner;
    struct asker *a = &b->asker;
    if (fate != FATE_TOLD) {
        return;
    }
    struct resp_value v = asker_take(&replies);
    if (b->is_logging_in && v.type != RESP_TYPE_ERROR) {
        v = asker_take(&replies);
    }
    if (v.type == RESP_TYPE_ERROR || resp_value_is_null(&v)) {
        b->was_refused |= bystander_node_is_well(a->workload->network->machines[a->node], a->boot);
        asker_hang_up(a);
    } else if (b->holding == NULL) {
        begin(b, v.text);
    } else if (b->claim == NULL) {
        take_grant(b, replies);
    } else if (v.integer > 0) {
        ledger_promise(b->ledger, b->claim, a->sent_us, (uint64_t)v.integer);
        b->renewed_us = a->sent_us;
    } else if (!ledger_has_ended(b->claim)) {
        asker_fail(a, "EXTEND does not find a holder");
    }
}

static void add_acquire(struct lock_bystander *b)
{
    const char *id = b->holding->id;
    const char *mode = b->holding->is_shared ? "SHARED" : "";
    if (b->is_session) {
        asker_add(&b->asker, "LOCK.ACQUIRE " NAME " %s %s", b->name, id, mode);
        return;
    }
    asker_add(&b->asker,
              "LOCK.ACQUIRE " NAME " %s TTL %u WAIT %u %s",
              b->name,
              id,
              BYSTANDER_LEASE_MS,
              WAIT_MS,
              mode);
}

void lock_bystander_tick(struct lock_bystander *b)
{
    struct asker *a = &b->asker;
    bool has_time = a->workload->world->now_us < b->renewed_us + LEASE_US / 3;
    if (b->is_dead || a->is_busy ||
        (b->claim != NULL && (has_time || ledger_has_ended(b->claim)))) {
        return;
    }
    b->is_logging_in = b->has_login && !asker_is_connected(a);
    if (b->is_logging_in) {
        asker_add(a, "AUTH " BYSTANDER_USER " " BYSTANDER_PASSWORD);
    }
    if (b->holding == NULL) {
        asker_add(a, "SESSION.OPEN TTL %u", BYSTANDER_LEASE_MS);
    } else if (b->claim == NULL) {
        add_acquire(b);
    } else if (b->is_session) {
        asker_add(a, "SESSION.KEEPALIVE %s", b->holding->id);
    } else {
        asker_add(a, "LOCK.EXTEND " NAME " %s %" PRIu64, b->name, b->holding->id, b->claim->token);
    }
    /* It stays with a slow node until that has done harm, but leaves one that stops in time. */
    bool is_stopping = a->workload->network->machines[a->node]->is_stopping;
    uint64_t patience_us = is_stopping ? LEASE_US / 4 : LEASE_US * 2 / 3;
    asker_send(a, b->claim != NULL ? patience_us : WAIT_MS * MS_US);
}

void lock_bystander_init(struct lock_bystander *b, struct workload *workload, unsigned node)
{
    asker_init(&b->asker, workload, PURPOSE_BYSTANDERS + b->number, on_done, b);
    b->asker.node = node;
    if (!b->is_session) {
        const uint8_t id[] = {(uint8_t)('a' + b->number)};
        begin(b, bytes_of(id, sizeof id));
    }
}
