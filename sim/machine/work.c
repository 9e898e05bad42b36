/*
 * This file charges a slowed machine for the work that its commands report (keyspace/view.h). The
 * linker puts these functions in front of the node's own, so the node pays nothing for a hook.
 */
#include "command/events.h"
#include "shard/task.h"
#include "sim/machine/cpu.h"

/* A short command reports next to no work, although it is decoded, looked up and answered. */
#define COMMAND_WORK WORK_PAGE

enum command_result real_run(struct command_call *call) __asm__("__real_command_run_named");
enum command_result sim_work_run(struct command_call *call) __asm__("__wrap_command_run_named");
bool real_resume(struct task *t, uint64_t work_max) __asm__("__real_task_resume");
bool sim_work_resume(struct task *t, uint64_t work_max) __asm__("__wrap_task_resume");

enum command_result sim_work_run(struct command_call *call)
{
    const struct execution *e = call->view != NULL ? call->view->execution : NULL;
    if (e == NULL || e->pause != NULL) {
        return real_run(call); /* A task pays for each step. */
    }
    uint64_t before = e->work;
    enum command_result result = real_run(call);
    sim_cpu_charge_work(COMMAND_WORK + e->work - before);
    return result;
}

bool sim_work_resume(struct task *t, uint64_t work_max)
{
    bool has_ended = real_resume(t, work_max);
    sim_cpu_charge_work(t->options.view->execution.work);
    return has_ended;
}
