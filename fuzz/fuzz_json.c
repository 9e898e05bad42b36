/*
 * Fuzzes the parsers of JSON and of paths. An input is a path, a newline and a document. A stored
 * form must parse to itself, and stay one when matches are removed or merged. Bytes that are no
 * JSON go through the same functions, as those of a forged backup would.
 */
#include "base/assert.h"
#include "model/json/compare.h"
#include "model/json/edit.h"
#include "model/json/layout.h"
#include "model/json/parse.h"
#include "model/json/path.h"

#define STEPS_MAX 20u
#define MATCHES_MAX 1000u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static unsigned steps;

static bool spend(struct json_job *job, uint64_t work)
{
    (void)job;
    (void)work;
    return ++steps < STEPS_MAX;
}

static void check_parses_to(struct bytes text, struct bytes wanted)
{
    struct json_job job;
    struct buf again = buf_empty(LIMIT_VALUE_BYTES);
    json_job_init(&job, 2);
    (void)json_parse(&job, text, &again);
    ensure(json_is_good(&job) ? bytes_equal(buf_bytes(&again), wanted)
                              : strstr(job.error, "nesting") != NULL);
    buf_deinit(&again);
}

static void edit_matches(struct json_job *job,
                         struct json_path *path,
                         struct bytes text,
                         bool is_json)
{
    struct buf memory = buf_empty(BUF_UNBOUNDED);
    size_t count = json_select(job, path, text, MATCHES_MAX, &memory);
    const struct json_match *matches = (const void *)memory.data;
    for (unsigned merges = 0; merges < 2; merges++) {
        struct buf out = buf_empty(LIMIT_VALUE_BYTES);
        struct json_edit edit;
        json_edit_init(&edit, job, text);
        for (size_t i = 0; i < count; i++) {
            struct bytes value = json_match_in(text, &matches[i]);
            ensure(matches[i].item_at <= matches[i].at && matches[i].at + value.size <= text.size);
            if (merges == 1) {
                json_replace(&edit, value.data, value.data + value.size, (struct bytes){0});
                json_merge(job, value, is_json ? text : bytes_of_text("{\"a\":1}"), &edit.pieces);
            } else if (matches[i].depth > 0) {
                json_remove(&edit, text.data + matches[i].item_at, value.data + value.size);
            }
            (void)json_is_equal(job, value, text, false);
            (void)json_is_less(job, value, json_match_in(text, &matches[0]));
        }
        (void)json_edit_apply(&edit, &out);
        if (is_json && json_is_good(job)) {
            check_parses_to(buf_bytes(&out), buf_bytes(&out));
        }
        json_edit_deinit(&edit);
        buf_deinit(&out);
    }
    buf_deinit(&memory);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
    if (newline == NULL) {
        return 0;
    }
    struct bytes given = bytes_from(bytes_of(data, size), (size_t)(newline - data) + 1);
    struct buf stored = buf_empty(LIMIT_VALUE_BYTES);
    struct buf pretty = buf_empty(LIMIT_VALUE_BYTES);
    struct json_job job;
    struct json_path path;
    json_job_init(&job, 1);
    (void)json_parse(&job, given, &stored);
    bool is_json = json_is_good(&job);
    struct bytes text = is_json ? buf_bytes(&stored) : given;

    json_job_init(&job, 1);
    job.spend = spend;
    steps = 0;
    json_lay_out(&job, &(struct json_layout){.newline = bytes_of_text("\n")}, text, &pretty);
    if (is_json && json_is_good(&job)) {
        check_parses_to(buf_bytes(&pretty), text);
    }
    json_path_parse(&job, bytes_of(data, (size_t)(newline - data)), &path);
    edit_matches(&job, &path, text, is_json);
    (void)json_path_cut_name(&job, &path);
    edit_matches(&job, &path, text, is_json);
    json_path_deinit(&path);
    buf_deinit(&stored);
    buf_deinit(&pretty);
    return 0;
}
