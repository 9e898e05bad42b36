/* This file writes samples and labels in the shapes of RedisTimeSeries. */
#include <math.h>

#include "base/decimal_double.h"
#include "command/timeseries/query.h"
#include "command/types/number.h"
#include "model/keyspace/budget.h"

static bool spend(struct ts_reply *r, uint64_t work)
{
    r->is_stopped =
        r->is_stopped || !view_spend(r->view, work) || !budget_allows_reply(r->view, r->out, 0);
    return !r->is_stopped;
}

/* RESP2 has a value as a simple string. */
static void write_sample(struct ts_reply *r, struct ts_sample sample)
{
    char text[DECIMAL_DOUBLE_BYTES + 1] = "NaN";
    resp_write_array(r->out, 2);
    resp_write_integer(r->out, (int64_t)sample.time);
    if (r->resp != 2) {
        resp_write_double(r->out, r->resp, sample.value);
        return;
    }
    if (!isnan(sample.value)) {
        text[decimal_of_double(sample.value, text)] = '\0';
    }
    resp_write_simple(r->out, text);
}

void ts_write_samples(struct ts_reply *r, struct bytes samples)
{
    size_t count = samples.size / sizeof(struct ts_sample);
    resp_write_array(r->out, count);
    for (size_t i = 0; i < count && spend(r, NUMBER_FORMAT_WORK); i++) {
        write_sample(r, ts_sample_at(samples, i));
    }
}

void ts_write_newest(struct ts_reply *r, struct bytes samples)
{
    if (samples.size >= sizeof(struct ts_sample)) {
        write_sample(r, ts_sample_at(samples, 0));
    } else {
        resp_write_array(r->out, 0);
    }
}

void ts_write_pairs(struct ts_reply *r, size_t count)
{
    if (r->resp == 2) {
        resp_write_array(r->out, count);
    } else {
        resp_write_map(r->out, r->resp, count);
    }
}

void ts_write_pair(struct ts_reply *r, struct bytes name, struct bytes value)
{
    if (!spend(r, WORK_MISS + name.size + value.size)) {
        return;
    }
    if (r->resp == 2) {
        resp_write_array(r->out, 2);
    }
    resp_write_bulk(r->out, name);
    if (value.size > 0) {
        resp_write_bulk(r->out, value);
    } else {
        resp_write_null(r->out, r->resp);
    }
}

void ts_write_labels(struct ts_reply *r, struct bytes labels)
{
    size_t count = 0;
    for (struct decoder d = decoder_of(labels); d.rest.size > 0 && !d.has_failed; count++) {
        (void)decode_sized(&d);
        (void)decode_sized(&d);
    }
    ts_write_pairs(r, count);
    for (struct decoder d = decoder_of(labels); count > 0; count--) {
        struct bytes name = decode_sized(&d);
        ts_write_pair(r, name, decode_sized(&d));
    }
}
