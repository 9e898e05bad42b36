#include "program/rescue/inert_env.h"

static struct env *outer_of(struct env *env)
{
    return container_of(env, struct inert_env, port)->outer;
}

/* ---- what is passed on ----------------------------------------------------------------------- */

static uint64_t now_us(struct env *env)
{
    return env_now_us(outer_of(env));
}

static uint64_t wall_us(struct env *env)
{
    return outer_of(env)->ops->wall_us(outer_of(env));
}

static uint64_t draw(struct env *env)
{
    return env_random(outer_of(env));
}

static enum status dir_list(struct env *env,
                            const char *path,
                            void (*each)(void *ctx, const char *name),
                            void *ctx)
{
    return env_dir_list(outer_of(env), path, each, ctx);
}

static enum status file_open(struct env *env,
                             const char *path,
                             enum env_open mode,
                             struct env_file **out_file)
{
    return mode == ENV_OPEN_CREATE ? STATUS_IO
                                   : env_file_open(outer_of(env), path, ENV_OPEN_READ, out_file);
}

static enum status file_size(struct env *env, struct env_file *file, uint64_t *out_size)
{
    return env_file_size(outer_of(env), file, out_size);
}

static enum status file_read(struct env *env,
                             struct env_file *file,
                             uint64_t offset,
                             void *data,
                             size_t size,
                             size_t *out_read)
{
    return env_file_read(outer_of(env), file, offset, data, size, out_read);
}

static void file_close(struct env *env, struct env_file *file)
{
    env_file_close(outer_of(env), file);
}

/* ---- what is discarded ----------------------------------------------------------------------- */

static void timer_stop(struct env *env, struct env_timer *timer)
{
    (void)env;
    (void)timer;
}

static void timer_start(struct env *env, struct env_timer *timer, uint64_t delay_ms)
{
    (void)delay_ms;
    timer_stop(env, timer);
}

static enum status leave_path(struct env *env, const char *path)
{
    (void)env;
    (void)path;
    return STATUS_OK;
}

static enum status leave_file(struct env *env, struct env_file *file)
{
    (void)env;
    (void)file;
    return STATUS_OK;
}

static enum status file_write(struct env *env,
                              struct env_file *file,
                              uint64_t offset,
                              struct bytes bytes)
{
    (void)offset;
    (void)bytes;
    return leave_file(env, file);
}

static void log_line(struct env *env, enum env_level level, const char *line)
{
    (void)env;
    (void)level;
    (void)line;
}

static void halt(struct env *env, const char *reason)
{
    (void)error_set(&container_of(env, struct inert_env, port)->halt, STATUS_CORRUPT, "%s", reason);
}

void inert_env_init(struct inert_env *e, struct env *outer)
{
    static const struct env_ops ops = {
        .now_us = now_us,
        .wall_us = wall_us,
        .random = draw,
        .timer_start = timer_start,
        .timer_stop = timer_stop,
        .dir_sync = leave_path,
        .dir_list = dir_list,
        .file_open = file_open,
        .file_size = file_size,
        .file_read = file_read,
        .file_write = file_write,
        .file_sync = leave_file,
        .file_close = file_close,
        .file_remove = leave_path,
        .log = log_line,
        .halt = halt,
    };
    *e = (struct inert_env){.port.ops = &ops, .outer = outer};
}
