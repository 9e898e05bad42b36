/* `dougong prefer ZONE` names the zone in which the leaders should be. */
#include <stdio.h>

#include "program/verbs/query.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

int prefer_run(struct command_line *line)
{
    struct options_prefer options;
    struct asker a = {0};
    if (options_parse_prefer(line, &options) != STATUS_OK ||
        asker_init(&a, &options.access, line) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    struct question order = {
        .words = {"DOUGONG", "PREFER", options.is_undone ? "NONE" : "ZONE", options.zone},
        .timeout_ms = ORDER_TIMEOUT_MS,
    };
    enum status s = query_ask_any(&a, &order);
    if (s == STATUS_OK && options.is_undone) {
        (void)puts("no zone is preferred for leaders");
    } else if (s == STATUS_OK) {
        (void)printf("zone %s is preferred for leaders; see `dougong nodes`\n", options.zone);
    }
    asker_deinit(&a);
    return usage_exit_status(s, &a.error);
}
