/* This file parses filters, and judges labels by them. */
#include "command/timeseries/query.h"

bool ts_filter_next(struct bytes *inout_values, struct bytes *out_value)
{
    if (inout_values->size == 0) {
        return false;
    }
    const uint8_t *comma = memchr(inout_values->data, ',', inout_values->size);
    *out_value = *inout_values;
    out_value->size = comma != NULL ? (size_t)(comma - inout_values->data) : inout_values->size;
    *inout_values = bytes_from(*inout_values, out_value->size + (comma != NULL ? 1 : 0));
    return true;
}

/* No label has a bracket or a comma in its value. */
bool ts_filter_parse(struct bytes text, struct ts_filter *out_filter)
{
    const uint8_t *sign = text.size > 0 ? memchr(text.data, '=', text.size) : NULL;
    if (sign == NULL || sign == text.data) {
        return false;
    }
    size_t at = (size_t)(sign - text.data);
    struct bytes values = bytes_from(text, at + 1);
    bool is_list = values.size > 0 && values.data[0] == '(';
    if (is_list ? values.size < 3 || values.data[values.size - 1] != ')'
                : memchr(values.data, ',', values.size) != NULL) {
        return false;
    }
    out_filter->is_negated = sign[-1] == '!';
    out_filter->name = bytes_of(text.data, at - (out_filter->is_negated ? 1 : 0));
    out_filter->values = is_list ? bytes_of(values.data + 1, values.size - 2) : values;
    return out_filter->name.size > 0;
}

struct bytes ts_label_value(struct bytes labels, struct bytes name)
{
    for (struct decoder d = decoder_of(labels); d.rest.size > 0 && !d.has_failed;) {
        bool is_it = bytes_equal(decode_sized(&d), name);
        struct bytes value = decode_sized(&d);
        if (is_it) {
            return value;
        }
    }
    return (struct bytes){0};
}

static bool holds(struct ts_filter filter, struct bytes labels)
{
    struct bytes own = ts_label_value(labels, filter.name);
    bool is_among = filter.values.size == 0 && own.size == 0;
    for (struct bytes value; own.size > 0 && !is_among && ts_filter_next(&filter.values, &value);) {
        is_among = bytes_equal(value, own);
    }
    return is_among != filter.is_negated;
}

bool ts_labels_match(const struct ts_query *q, struct bytes labels, struct pages *work)
{
    struct ts_filter filter;
    for (size_t i = 0; i < q->filters.count; i++) {
        if (!pages_spend(work, WORK_ITEM + labels.size + q->filters.list[i].size) ||
            !ts_filter_parse(q->filters.list[i], &filter) || !holds(filter, labels)) {
            return false;
        }
    }
    return true;
}
