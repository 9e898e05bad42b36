#include "program/migrate/rights.h"

#include <stdlib.h>

#include "command/command.h"
#include "command/rdb/module.h"
#include "program/migrate/recreate.h"

#define KEY " " TARGET_CHECKPOINT_KEY
/* No pattern but the one for all keys is likely to match this key. */
#define ODD_KEY " \1"
#define ALWAYS 0u
#define FOR_PIECES UINT32_MAX
#define FOR_BITMAPS (1u << 31)
#define FOR(type) (1u << OBJECT_TYPE_##type)

/* These are the commands of target.c, survey.c, recreate.c and series.c. They are only queued. */
static const struct {
    const char *words;
    unsigned need;
} samples[] = {
    {"SELECT 0", ALWAYS},
    {"WATCH" KEY, ALWAYS},
    {"GET" KEY, ALWAYS},
    {"SET" KEY " 0", ALWAYS},
    {"EXISTS" KEY, ALWAYS},
    {"RESTORE" KEY " 0 0", ALWAYS},
    {"FUNCTION RESTORE 0", ALWAYS},
    {"DOUGONG LOAD STATE", ALWAYS},
    {"DEL" KEY, FOR_PIECES},
    {"PEXPIREAT" KEY " 0", FOR_PIECES},
    {"SETBIT" KEY " 0 0", FOR_BITMAPS},
    {"SETRANGE" KEY " 0 0", FOR_BITMAPS},
    {"RPUSH" KEY " 0", FOR(LIST)},
    {"SADD" KEY " 0", FOR(SET)},
    {"ZADD" KEY " 0 0", FOR(ZSET)},
    {"HSET" KEY " 0 0", FOR(HASH)},
    {"HSETEX" KEY " FIELDS 1 0 0", FOR(HASH)},
    {"XADD" KEY " * 0 0", FOR(STREAM)},
    {"XSETID" KEY " 0", FOR(STREAM)},
    {"XTRIM" KEY " MAXLEN 0", FOR(STREAM)},
    {"XCLAIM" KEY " 0 0 0 0", FOR(STREAM)},
    {"XGROUP CREATE" KEY " 0 0", FOR(STREAM)},
    {"XGROUP CREATECONSUMER" KEY " 0 0", FOR(STREAM)},
    {"TS.CREATE" KEY, FOR(TIMESERIES)},
    {"TS.ALTER" KEY, FOR(TIMESERIES)},
    {"TS.ADD" KEY " 0 0", FOR(TIMESERIES)},
    {"TS.MADD" KEY " 0 0", FOR(TIMESERIES)},
    {"TS.CREATERULE" KEY KEY " AGGREGATION sum 1", FOR(TIMESERIES)},
};

void rights_check_init(struct rights_check *c, struct target *t)
{
    *c = (struct rights_check){.target = t};
    batch_init(&c->keys);
}

void rights_check_deinit(struct rights_check *c)
{
    batch_deinit(&c->keys);
}

static void list_refusal(void *context, const struct bytes *args, struct bytes why)
{
    struct rights_check *c = context;
    c->refusals++;
    target_note(c->target,
                "cannot send %.*s %s: %s",
                (int)args[0].size,
                (const char *)args[0].data,
                target_quote(args[1]).text,
                target_quote(why).text);
}

static void note_restriction(void *context, const struct bytes *args, struct bytes why)
{
    struct rights_check *c = context;
    (void)args, (void)why;
    c->tries_keys = true;
}

/* SET stands for RESTORE, so that the lack of that command is not told for each key. */
void rights_check_begin(struct rights_check *c)
{
    batch_begin(&c->keys, 0, "SET" ODD_KEY " 0");
    target_each_forbidden(c->target, &c->keys, note_restriction, c);
}

void rights_check_key(struct rights_check *c, const struct rdb_item *item)
{
    bool is_whole = recreate_is_whole(item, RECREATE_WHOLE_WEIGHT) && !rdb_item_is_series(item);
    c->needs |= is_whole ? 0 : 1u << item->type;
    c->needs |= rdb_item_is_bitmap(item) ? FOR_BITMAPS : 0;
    c->types |= 1u << item->type;
    if (c->tries_keys) {
        batch_begin(&c->keys, 0, "SET");
        batch_add_all(&c->keys, (struct bytes[]){item->key, bytes_of_text("0")}, 2);
    }
    if (batch_is_full(&c->keys)) {
        target_each_forbidden(c->target, &c->keys, list_refusal, c);
    }
}

/* Only a master that has the types of a module is expected to write them. */
static bool is_expected(const struct rights_check *c, const struct command *command)
{
    return command->section <= SECTION_STREAM ||
           (command->section == SECTION_JSON && (c->types & FOR(JSON)) != 0) ||
           (command->section == SECTION_BLOOM && (c->types & FOR(BLOOM)) != 0);
}

/* A master sends no blocking command, and a user may well be denied the dangerous ones. */
static void add_write(void *context, const struct command *command)
{
    struct rights_check *c = context;
    unsigned kinds = CATEGORY_WRITE | CATEGORY_BLOCKING | CATEGORY_DANGEROUS;
    if (!is_expected(c, command) || (command_categories(command) & kinds) != CATEGORY_WRITE) {
        return;
    }
    batch_begin(&c->keys, 0, command->name);
    for (int i = 1; i < MAX(abs(command->arity), 2); i++) {
        batch_add_words(&c->keys, "1");
    }
}

void rights_check_stream(struct rights_check *c)
{
    c->tries_stream = true;
}

bool rights_check_end(struct rights_check *c)
{
    if (c->tries_stream) {
        command_each(add_write, c);
    }
    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        if (samples[i].need == ALWAYS || (samples[i].need & c->needs) != 0) {
            batch_begin(&c->keys, 0, samples[i].words);
        }
    }
    for (const struct rdb_module *const *m = rdb_modules; *m != NULL; m++) {
        if ((c->needs & 1u << (*m)->type) != 0) {
            batch_begin(&c->keys, 0, (*m)->recreated_by);
            batch_add_words(&c->keys, TARGET_CHECKPOINT_KEY " 0 0");
        }
    }
    target_each_forbidden(c->target, &c->keys, list_refusal, c);
    if (c->refusals > 0) {
        return target_fail(c->target,
                           "the cluster's user may not send what is listed above; grant that with "
                           "ACL SETUSER, or give another --user");
    }
    return target_may_execute(c->target);
}
