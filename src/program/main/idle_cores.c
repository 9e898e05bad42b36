#include "program/main/idle_cores.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/numbers.h"
#include "base/units.h"

#define LINE_BYTES 256u
#define PREFIX "cpu"
/* A core's line counts ticks as user, nice, system, idle and iowait, which is idle too. */
#define BUSY_COLUMNS 3u
#define IDLE_COLUMNS 2u

uint64_t idle_cores_read_us(const char *path, const cpu_set_t *cores)
{
    char line[LINE_BYTES];
    uint64_t ticks = 0;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return 0;
    }
    while (fgets(line, sizeof line, file) != NULL && strncmp(line, PREFIX, strlen(PREFIX)) == 0) {
        char *at = line + strlen(PREFIX);
        size_t core = isdigit((unsigned char)*at) ? strtoul(at, &at, 10) : CPU_SETSIZE;
        if (core >= CPU_SETSIZE || !CPU_ISSET(core, cores)) {
            continue;
        }
        for (unsigned i = 0; i < BUSY_COLUMNS + IDLE_COLUMNS; i++) {
            uint64_t count = strtoull(at, &at, 10);
            ticks += i >= BUSY_COLUMNS ? count : 0;
        }
    }
    (void)fclose(file);
    return ticks * (SECOND_US / (uint64_t)sysconf(_SC_CLK_TCK));
}

uint32_t idle_cores_between(struct core_times before, struct core_times after, uint32_t usable)
{
    if (before.idle_us == 0 || after.idle_us < before.idle_us || after.now_us <= before.now_us) {
        return 0;
    }
    uint64_t span_us = after.now_us - before.now_us;
    uint64_t quota_us = usable * span_us;
    quota_us -= MIN(quota_us, after.server_us - before.server_us);
    return (uint32_t)((MIN(after.idle_us - before.idle_us, quota_us) + span_us / 2) / span_us);
}
