#include "command/timeseries/query.h"

#include <math.h>

#include "command/types/number.h"

/* Each value that a filter asks for may take two clauses in the search of the index. */
_Static_assert(2 * LIMIT_SERIES_FILTER_VALUES < LIMIT_QUERY_CLAUSES, "the search has room for all");

enum option {
    OPTION_LATEST,
    OPTION_WITHLABELS,
    OPTION_SELECTED_LABELS,
    OPTION_FILTER,
    /* Only ranges have the rest. */
    OPTION_FILTER_BY_TS,
    OPTION_FILTER_BY_VALUE,
    OPTION_COUNT,
    OPTION_ALIGN,
    OPTION_AGGREGATION,
    OPTION_BUCKETTIMESTAMP,
    OPTION_EMPTY,
    OPTION_GROUPBY,
    OPTION_END,
};

static const char *const option_names[OPTION_END] = {
    [OPTION_LATEST] = "latest",
    [OPTION_WITHLABELS] = "withlabels",
    [OPTION_SELECTED_LABELS] = "selected_labels",
    [OPTION_FILTER] = "filter",
    [OPTION_FILTER_BY_TS] = "filter_by_ts",
    [OPTION_FILTER_BY_VALUE] = "filter_by_value",
    [OPTION_COUNT] = "count",
    [OPTION_ALIGN] = "align",
    [OPTION_AGGREGATION] = "aggregation",
    [OPTION_BUCKETTIMESTAMP] = "buckettimestamp",
    [OPTION_EMPTY] = "empty",
    [OPTION_GROUPBY] = "groupby",
};

struct parser {
    struct ts_query *q;
    struct ts_words rest;
    const struct bytes *ends; /* the two arguments of the range */
    bool has_alignment;
};

/* Returns no bytes at the end, which no option takes for a value. */
static struct bytes take(struct parser *p)
{
    if (p->rest.count == 0) {
        return (struct bytes){0};
    }
    p->rest.count--;
    return *p->rest.list++;
}

static struct ts_words take_to_option(struct parser *p)
{
    struct ts_words words = {p->rest.list, 0};
    for (; p->rest.count > 0 && ts_find_word(*p->rest.list, option_names, OPTION_END) == OPTION_END;
         words.count++) {
        (void)take(p);
    }
    return words;
}

static const char *read_times(struct parser *p)
{
    struct ts_words words = take_to_option(p);
    if (words.count > TS_FILTER_TIMES_MAX) {
        return TS_ERROR("FILTER_BY_TS may have at most 128 timestamps");
    }
    bool is_good = words.count > 0;
    for (p->q->time_count = 0; is_good && p->q->time_count < words.count; p->q->time_count++) {
        is_good = ts_read_time(words.list[p->q->time_count], &p->q->times[p->q->time_count]);
    }
    return is_good ? NULL : TS_ERROR("FILTER_BY_TS one or more arguments are missing");
}

static const char *read_alignment(struct parser *p)
{
    static const char *const words[] = {"start", "-", "end", "+"};
    struct bytes word = take(p);
    size_t end = ts_find_word(word, words, COUNT_OF(words)) / 2;
    p->has_alignment = true;
    if (ts_read_time(end < 2 ? p->ends[end] : word, &p->q->bucketing.alignment)) {
        return NULL;
    }
    return end == 0   ? TS_ERROR("start alignment can only be used with explicit start timestamp")
           : end == 1 ? TS_ERROR("end alignment can only be used with explicit end timestamp")
                      : TS_ERROR("unknown ALIGN parameter");
}

static const char *read_stamp(struct parser *p)
{
    static const char *const words[] = {"-", "~", "+", "low", "mid", "high", "start", "mid", "end"};
    size_t i = ts_find_word(take(p), words, COUNT_OF(words));
    p->q->bucket_halves = i % 3;
    return i < COUNT_OF(words) ? NULL : TS_ERROR("unknown BUCKETTIMESTAMP parameter");
}

static const char *read_group(struct parser *p)
{
    struct ts_query *q = p->q;
    q->group_by = p->rest.list;
    (void)take(p);
    if (!bytes_equal_nocase(take(p), "reduce")) {
        return TS_ERROR("GROUPBY needs a label, REDUCE and a reducer");
    }
    q->reducer = ts_find_word(take(p), ts_aggregator_names, TS_AGGREGATOR_COUNT);
    return q->reducer == TS_AGGREGATOR_COUNT || q->reducer == TS_FIRST || q->reducer == TS_LAST
               ? TS_ERROR("Invalid reducer type")
               : NULL;
}

static bool is_allowed(unsigned form, enum option option)
{
    bool is_of_labels =
        (option >= OPTION_WITHLABELS && option <= OPTION_FILTER) || option == OPTION_GROUPBY;
    return (!is_of_labels || (form & TS_FORM_BY_LABELS) != 0) &&
           (option < OPTION_FILTER_BY_TS || (form & TS_FORM_RANGE) != 0);
}

static const char *read_option(struct parser *p)
{
    struct ts_query *q = p->q;
    enum option option = ts_find_word(take(p), option_names, OPTION_END);
    struct ts_words rest = p->rest;
    switch (is_allowed(q->form, option) ? option : OPTION_END) {
    case OPTION_LATEST:
        q->is_latest = true;
        return NULL;
    case OPTION_WITHLABELS:
        q->has_all_labels = true;
        return NULL;
    case OPTION_SELECTED_LABELS:
        q->selected = take_to_option(p);
        return q->selected.count > 0 ? NULL
                                     : TS_ERROR("SELECT_LABELS should have at least 1 parameter");
    case OPTION_FILTER:
        q->filters = take_to_option(p);
        return NULL;
    case OPTION_FILTER_BY_TS:
        return read_times(p);
    case OPTION_FILTER_BY_VALUE:
        if (!number_score_parse(take(p), &q->value_min)) {
            return TS_ERROR("Couldn't parse MIN");
        }
        return number_score_parse(take(p), &q->value_max) ? NULL : TS_ERROR("Couldn't parse MAX");
    case OPTION_COUNT:
        return ts_read_time(take(p), &q->count) && q->count > 0 ? NULL
                                                                : TS_ERROR("Couldn't parse COUNT");
    case OPTION_ALIGN:
        return read_alignment(p);
    case OPTION_AGGREGATION:
        (void)take(p);
        (void)take(p);
        return ts_read_bucketing(rest.list, rest.count, &q->bucketing);
    case OPTION_BUCKETTIMESTAMP:
        return read_stamp(p);
    case OPTION_EMPTY:
        q->fills_gaps = true;
        return NULL;
    case OPTION_GROUPBY:
        return read_group(p);
    case OPTION_END:
        break;
    }
    return TS_ERROR("unknown option");
}

/* Only a filter that asks for values can be looked up in the index. */
static const char *check_filters(const struct ts_query *q)
{
    struct ts_filter filter;
    size_t wanted = 0;
    if (q->has_all_labels && q->selected.count > 0) {
        return TS_ERROR("cannot accept WITHLABELS and SELECT_LABELS together");
    }
    for (size_t i = 0; i < q->filters.count; i++) {
        if (!ts_filter_parse(q->filters.list[i], &filter)) {
            return TS_ERROR("failed parsing labels");
        }
        for (struct bytes value; !filter.is_negated && ts_filter_next(&filter.values, &value);) {
            wanted++;
        }
    }
    if (wanted > LIMIT_SERIES_FILTER_VALUES) {
        return TS_ERROR("the filters of a query may ask for at most 4000 values");
    }
    return wanted > 0 ? NULL : TS_ERROR("please provide at least one matcher");
}

static bool fits(struct ts_words args)
{
    size_t bytes = 0;
    for (size_t i = 0; i < args.count && bytes <= LIMIT_SERIES_QUERY_BYTES; i++) {
        bytes += sizeof(uint32_t) + args.list[i].size;
    }
    return bytes <= LIMIT_SERIES_QUERY_BYTES;
}

const char *ts_query_parse(struct ts_query *q, unsigned form, struct ts_words args)
{
    size_t first = (form & TS_FORM_BY_LABELS) != 0 ? 1 : 2;
    struct parser p = {q, {args.list + first, args.count - first}, args.list + first, false};
    const char *error = NULL;
    *q = (struct ts_query){form, {0, TS_TIME_MAX}, .value_min = -INFINITY, .value_max = INFINITY};
    q->count = (form & TS_FORM_NEWEST) != 0 ? 1 : UINT64_MAX;
    if (!fits(p.rest)) {
        _Static_assert(LIMIT_SERIES_QUERY_BYTES == 131072, "the text has that number");
        return TS_ERROR("the arguments of a query may have at most 131072 bytes");
    }
    if ((form & TS_FORM_RANGE) != 0) {
        error = ts_read_span(p.ends, &q->span);
        p.rest = (struct ts_words){p.ends + 2, p.rest.count - 2};
    } else if (form == TS_FORM_BY_LABELS) {
        q->filters = p.rest;
        p.rest.count = 0;
    }
    while (error == NULL && p.rest.count > 0) {
        error = read_option(&p);
    }
    if (error == NULL && q->bucketing.duration == 0 && (p.has_alignment || q->fills_gaps)) {
        error = p.has_alignment ? TS_ERROR("ALIGN parameter can only be used with AGGREGATION")
                                : TS_ERROR("EMPTY flag should be the 3rd or 5th flag after "
                                           "AGGREGATION flag");
    }
    return error == NULL && (form & TS_FORM_BY_LABELS) != 0 ? check_filters(q) : error;
}
