/*
 * A leader runs functions from its node's copy of the libraries. It trusts that copy from a stable
 * refresh until its term ends or a REVOKE comes (SCRIPT-7). At other times, each job waits for a
 * refresh that has begun after its arrival.
 */
#include "base/protocol/resp_writer.h"
#include "shard/script/parts.h"

static struct functions *functions_of(const struct shard *s)
{
    return s->options.scripts->functions;
}

static void end_trust(struct shard *s)
{
    s->script_queue->trust_term = replica_term(s->replica);
    s->script_queue->trust_from = functions_next_refresh(functions_of(s));
}

enum status script_functions_revoke(struct shard *s, const struct command_call *call)
{
    if (s->options.scripts != NULL && functions_of(s) != NULL) {
        end_trust(s);
    }
    resp_write_simple(call->reply, "OK");
    return STATUS_OK;
}

void script_functions_declare(struct script_job *job, const struct shard_command *c)
{
    struct shard *s = job->shard;
    if (functions_of(s) == NULL ||
        !script_is_by_name(c->command, s->body_args.list[c->head.arg_count])) {
        return;
    }
    if (s->script_queue->trust_term != replica_term(s->replica)) {
        end_trust(s); /* Another leader may have taken a REVOKE meanwhile. */
    }
    job->refresh = functions_next_refresh(functions_of(s));
}

bool script_functions_are_awaited(struct script_job *job)
{
    const struct functions *f = functions_of(job->shard);
    if (job->refresh == 0 || f->refreshed >= job->refresh ||
        f->stable >= job->shard->script_queue->trust_from) {
        job->refresh = 0;
        return false;
    }
    reached("shard: a function waits for the libraries");
    f->refresh(f->owner, job->refresh, true);
    return true;
}
