#include "program/main/audit_file.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "adapters/uv/uv_appender.h"
#include "base/version.h"
#include "cluster/disk/space.h"
#include "security/audit/log.h"

/* On the disk of the data, a flood then ends well before writes would be refused. */
#define RESERVES_LEFT 2u

static uint32_t number_of(void *node)
{
    return node_number(node);
}

static enum status check(const char *file, struct error *error)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s", file);
    if (access(file, R_OK | W_OK) == 0 ||
        (errno == ENOENT && access(dirname(path), W_OK | X_OK) == 0)) {
        return STATUS_OK;
    }
    return error_set(error, STATUS_IO, "cannot open the file: %s", strerror(errno));
}

enum status audit_file_open(struct audit_file *f, const struct options *o, struct error *error)
{
    struct error why;
    if (o->audit_log == NULL) {
        return STATUS_OK;
    }
    enum status s = o->only_checks ? check(o->audit_log, &why)
                                   : uv_appender_open(o->audit_log, &f->appender, &why);
    if (s != STATUS_OK) {
        return error_set(error, s, "--audit-log %s: %s", o->audit_log, why.text);
    }
    if (o->only_checks) {
        return STATUS_OK;
    }
    uint64_t total = f->appender->state(f->appender).total_bytes;
    uint64_t reserve = disk_reserve(o->node.disk_reserve, total);
    struct audit_options options = {
        .appender = f->appender,
        .free_bytes_min = MIN(RESERVES_LEFT * reserve, total / 2),
        .node_number = number_of,
        .owner = f->node,
    };
    audit_start(f->env, &options);
    audit_note(f->env, AUDIT_EVENT_START, o->node.data_dir, "version " DOUGONG_VERSION);
    return STATUS_OK;
}

void audit_file_close(struct audit_file *f)
{
    audit_stop(f->env);
    uint64_t lost_bytes = f->appender != NULL ? uv_appender_close(f->appender) : 0;
    f->appender = NULL;
    if (lost_bytes > 0) {
        env_log(f->env, ENV_LEVEL_WARNING, "audit_log_incomplete lost_bytes=%" PRIu64, lost_bytes);
    }
}
