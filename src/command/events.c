#include "command/events.h"

#include "base/assert.h"
#include "command/types/set_options.h"

/* The way says what a command announces besides its own event. */
enum way {
    WRITES,    /* If it deletes the key, the event is `del` instead. */
    TAKES,     /* If it takes the last element, `del` follows. */
    SETS,      /* If it gives the key an expiry, `expire` follows. */
    REPLACES,  /* The key counts as new even if it existed. */
    RENAMES,   /* It does too, and the event of the source comes first. */
    MOVES,     /* The pop from the source follows. */
    ANNOUNCES, /* It has no event but those of command_announce, `new` and `del`. */
};

static const struct rule {
    enum event event;
    enum way way;
} rules[COMMAND_ID_COUNT] = {
    [COMMAND_ID_DEL] = {EVENT_DEL, WRITES},
    [COMMAND_ID_UNLINK] = {EVENT_DEL, WRITES},
    [COMMAND_ID_DELEX] = {EVENT_DEL, WRITES},
    [COMMAND_ID_DELIFEQ] = {EVENT_DEL, WRITES},
    [COMMAND_ID_GETDEL] = {EVENT_DEL, WRITES},
    [COMMAND_ID_EXPIRE] = {EVENT_EXPIRE, WRITES},
    [COMMAND_ID_PEXPIRE] = {EVENT_EXPIRE, WRITES},
    [COMMAND_ID_EXPIREAT] = {EVENT_EXPIRE, WRITES},
    [COMMAND_ID_PEXPIREAT] = {EVENT_EXPIRE, WRITES},
    [COMMAND_ID_GETEX] = {EVENT_EXPIRE, WRITES},
    [COMMAND_ID_PERSIST] = {EVENT_PERSIST, WRITES},
    [COMMAND_ID_RENAME] = {EVENT_RENAME_TO, RENAMES},
    [COMMAND_ID_RENAMENX] = {EVENT_RENAME_TO, RENAMES},
    [COMMAND_ID_MOVE] = {EVENT_MOVE_TO, RENAMES},
    [COMMAND_ID_COPY] = {EVENT_COPY_TO, REPLACES},
    [COMMAND_ID_RESTORE] = {EVENT_RESTORE, REPLACES},
    [COMMAND_ID_SET] = {EVENT_SET, SETS},
    [COMMAND_ID_SET_IF] = {EVENT_SET, SETS},
    [COMMAND_ID_MSETEX] = {EVENT_SET, SETS},
    [COMMAND_ID_SETEX] = {EVENT_SET, SETS},
    [COMMAND_ID_PSETEX] = {EVENT_SET, SETS},
    [COMMAND_ID_SETNX] = {EVENT_SET, WRITES},
    [COMMAND_ID_GETSET] = {EVENT_SET, WRITES},
    [COMMAND_ID_MSET] = {EVENT_SET, WRITES},
    [COMMAND_ID_MSETNX] = {EVENT_SET, WRITES},
    [COMMAND_ID_BITOP] = {EVENT_SET, WRITES},
    [COMMAND_ID_BITOP_MORE] = {EVENT_SET, WRITES},
    [COMMAND_ID_INCR] = {EVENT_INCRBY, WRITES},
    [COMMAND_ID_DECR] = {EVENT_INCRBY, WRITES},
    [COMMAND_ID_INCRBY] = {EVENT_INCRBY, WRITES},
    [COMMAND_ID_DECRBY] = {EVENT_INCRBY, WRITES},
    [COMMAND_ID_INCRBYFLOAT] = {EVENT_INCRBYFLOAT, WRITES},
    [COMMAND_ID_APPEND] = {EVENT_APPEND, WRITES},
    [COMMAND_ID_SETRANGE] = {EVENT_SETRANGE, WRITES},
    [COMMAND_ID_SETBIT] = {EVENT_SETBIT, WRITES},
    [COMMAND_ID_BITFIELD] = {EVENT_SETBIT, WRITES},
    [COMMAND_ID_PFADD] = {EVENT_PFADD, WRITES},
    [COMMAND_ID_PFMERGE] = {EVENT_PFADD, WRITES},
    [COMMAND_ID_LPUSH] = {EVENT_LPUSH, WRITES},
    [COMMAND_ID_LPUSHX] = {EVENT_LPUSH, WRITES},
    [COMMAND_ID_RPUSH] = {EVENT_RPUSH, WRITES},
    [COMMAND_ID_RPUSHX] = {EVENT_RPUSH, WRITES},
    [COMMAND_ID_LINSERT] = {EVENT_LINSERT, WRITES},
    [COMMAND_ID_LSET] = {EVENT_LSET, WRITES},
    [COMMAND_ID_LPOP] = {EVENT_LPOP, TAKES},
    [COMMAND_ID_RPOP] = {EVENT_RPOP, TAKES},
    [COMMAND_ID_LREM] = {EVENT_LREM, TAKES},
    [COMMAND_ID_LTRIM] = {EVENT_LTRIM, TAKES},
    [COMMAND_ID_LMPOP] = {EVENT_LPOP, TAKES},
    [COMMAND_ID_LMOVE] = {EVENT_LPUSH, MOVES},
    [COMMAND_ID_RPOPLPUSH] = {EVENT_LPUSH, MOVES},
    [COMMAND_ID_SORT] = {EVENT_SORTSTORE, WRITES},
    [COMMAND_ID_HSET] = {EVENT_HSET, WRITES},
    [COMMAND_ID_HMSET] = {EVENT_HSET, WRITES},
    [COMMAND_ID_HSETNX] = {EVENT_HSET, WRITES},
    [COMMAND_ID_HINCRBY] = {EVENT_HINCRBY, WRITES},
    [COMMAND_ID_HINCRBYFLOAT] = {EVENT_HINCRBYFLOAT, WRITES},
    [COMMAND_ID_HDEL] = {EVENT_HDEL, TAKES},
    [COMMAND_ID_HGETDEL] = {EVENT_HDEL, TAKES},
    [COMMAND_ID_HEXPIRE] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_HPEXPIRE] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_HEXPIREAT] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_HPEXPIREAT] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_HPERSIST] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_HGETEX] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_HSETEX] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_SADD] = {EVENT_SADD, WRITES},
    [COMMAND_ID_SINTERSTORE] = {EVENT_SINTERSTORE, WRITES},
    [COMMAND_ID_SUNIONSTORE] = {EVENT_SUNIONSTORE, WRITES},
    [COMMAND_ID_SDIFFSTORE] = {EVENT_SDIFFSTORE, WRITES},
    [COMMAND_ID_SREM] = {EVENT_SREM, TAKES},
    [COMMAND_ID_SPOP] = {EVENT_SPOP, TAKES},
    [COMMAND_ID_SMOVE] = {EVENT_SREM, TAKES},
    [COMMAND_ID_ZADD] = {EVENT_ZADD, WRITES},
    [COMMAND_ID_GEOADD] = {EVENT_ZADD, WRITES},
    [COMMAND_ID_ZINCRBY] = {EVENT_ZINCR, WRITES},
    [COMMAND_ID_ZREM] = {EVENT_ZREM, TAKES},
    [COMMAND_ID_ZREMRANGEBYRANK] = {EVENT_ZREMRANGEBYRANK, TAKES},
    [COMMAND_ID_ZREMRANGEBYSCORE] = {EVENT_ZREMRANGEBYSCORE, TAKES},
    [COMMAND_ID_ZREMRANGEBYLEX] = {EVENT_ZREMRANGEBYLEX, TAKES},
    [COMMAND_ID_ZPOPMIN] = {EVENT_ZPOPMIN, TAKES},
    [COMMAND_ID_ZPOPMAX] = {EVENT_ZPOPMAX, TAKES},
    [COMMAND_ID_ZMPOP] = {EVENT_ZPOPMIN, TAKES},
    [COMMAND_ID_ZINTERSTORE] = {EVENT_ZINTERSTORE, WRITES},
    [COMMAND_ID_ZUNIONSTORE] = {EVENT_ZUNIONSTORE, WRITES},
    [COMMAND_ID_ZDIFFSTORE] = {EVENT_ZDIFFSTORE, WRITES},
    [COMMAND_ID_ZRANGESTORE] = {EVENT_ZRANGESTORE, WRITES},
    [COMMAND_ID_GEOSEARCHSTORE] = {EVENT_GEOSEARCHSTORE, WRITES},
    [COMMAND_ID_GEORADIUS] = {EVENT_GEORADIUSSTORE, WRITES},
    [COMMAND_ID_GEORADIUSBYMEMBER] = {EVENT_GEORADIUSSTORE, WRITES},
    [COMMAND_ID_XADD] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_XTRIM] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_XACK] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_XDELEX] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_XACKDEL] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_XCLAIM] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_XAUTOCLAIM] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_XREADGROUP] = {EVENT_CHANGED, ANNOUNCES},
    [COMMAND_ID_XDEL] = {EVENT_XDEL, WRITES},
    [COMMAND_ID_XSETID] = {EVENT_XSETID, WRITES},
    [COMMAND_ID_XGROUP_CREATE] = {EVENT_XGROUP_CREATE, WRITES},
    [COMMAND_ID_XGROUP_SETID] = {EVENT_XGROUP_SETID, WRITES},
    [COMMAND_ID_XGROUP_DESTROY] = {EVENT_XGROUP_DESTROY, WRITES},
    [COMMAND_ID_XGROUP_CREATECONSUMER] = {EVENT_XGROUP_CREATECONSUMER, WRITES},
    [COMMAND_ID_XGROUP_DELCONSUMER] = {EVENT_XGROUP_DELCONSUMER, WRITES},
    [COMMAND_ID_JSON_SET] = {EVENT_JSON_SET, WRITES},
    [COMMAND_ID_JSON_DEL] = {EVENT_JSON_DEL, TAKES},
    [COMMAND_ID_JSON_MERGE] = {EVENT_JSON_MERGE, WRITES},
    [COMMAND_ID_JSON_MSET] = {EVENT_JSON_MSET, WRITES},
    [COMMAND_ID_JSON_NUMINCRBY] = {EVENT_JSON_NUMINCRBY, WRITES},
    [COMMAND_ID_JSON_NUMMULTBY] = {EVENT_JSON_NUMMULTBY, WRITES},
    [COMMAND_ID_JSON_TOGGLE] = {EVENT_JSON_TOGGLE, WRITES},
    [COMMAND_ID_JSON_CLEAR] = {EVENT_JSON_CLEAR, WRITES},
    [COMMAND_ID_JSON_STRAPPEND] = {EVENT_JSON_STRAPPEND, WRITES},
    [COMMAND_ID_JSON_ARRAPPEND] = {EVENT_JSON_ARRAPPEND, WRITES},
    [COMMAND_ID_JSON_ARRINSERT] = {EVENT_JSON_ARRINSERT, WRITES},
    [COMMAND_ID_JSON_ARRPOP] = {EVENT_JSON_ARRPOP, WRITES},
    [COMMAND_ID_JSON_ARRTRIM] = {EVENT_JSON_ARRTRIM, WRITES},
    [COMMAND_ID_JSON_FORGET] = {EVENT_JSON_DEL, TAKES},
    [COMMAND_ID_BF_RESERVE] = {EVENT_BF_RESERVE, WRITES},
    [COMMAND_ID_BF_ADD] = {EVENT_BF_ADD, WRITES},
    [COMMAND_ID_BF_MADD] = {EVENT_BF_ADD, WRITES},
    [COMMAND_ID_BF_INSERT] = {EVENT_BF_ADD, WRITES},
    [COMMAND_ID_BF_LOADCHUNK] = {EVENT_BF_LOADCHUNK, WRITES},
    [COMMAND_ID_TS_CREATE] = {EVENT_TS_CREATE, WRITES},
    [COMMAND_ID_TS_ALTER] = {EVENT_TS_ALTER, WRITES},
    [COMMAND_ID_TS_ADD] = {EVENT_TS_ADD, WRITES},
    [COMMAND_ID_TS_MADD] = {EVENT_TS_ADD, WRITES},
    [COMMAND_ID_TS_INCRBY] = {EVENT_TS_INCRBY, WRITES},
    [COMMAND_ID_TS_DECRBY] = {EVENT_TS_DECRBY, WRITES},
    [COMMAND_ID_TS_DEL] = {EVENT_TS_DEL, WRITES},
    [COMMAND_ID_TS_DELIVER] = {EVENT_TS_ADD_DEST, WRITES},
    [COMMAND_ID_TS_GET] = {EVENT_TS_ADD_DEST, WRITES},
    [COMMAND_ID_TS_RANGE] = {EVENT_TS_ADD_DEST, WRITES},
    [COMMAND_ID_TS_REVRANGE] = {EVENT_TS_ADD_DEST, WRITES},
    [COMMAND_ID_TS_INFO] = {EVENT_TS_ADD_DEST, WRITES},
    [COMMAND_ID_TS_CREATERULE] = {EVENT_TS_CREATERULE_SRC, WRITES},
    [COMMAND_ID_TS_DELETERULE] = {EVENT_TS_DELETERULE_SRC, WRITES},
};

bool command_has_events(const struct command *command)
{
    return rules[command->id].event != EVENT_CHANGED || rules[command->id].way == ANNOUNCES;
}

/* ---- events that depend on arguments --------------------------------------------------------- */

/* With INCR there is one pair. The other flags of ZADD have two letters, and no score does. */
static bool increments(const struct command_call *call)
{
    for (size_t i = 2; i + 2 < call->arg_count; i++) {
        struct bytes word = call->args[i];
        if (word.size != 2 || word.data[0] < 'A') {
            return bytes_equal_nocase(word, "incr");
        }
    }
    return false;
}

/* Returns whether LMPOP or ZMPOP has this word behind its keys. */
static bool pops_at(const struct command_call *call, const char *end)
{
    size_t keys = command_key_count(call->command, call->args, call->arg_count);
    size_t last = command_key_at(call->command, call->args, call->arg_count, keys - 1);
    return bytes_equal_nocase(call->args[last + 1], end);
}

static bool has_expiry(const struct touch *t)
{
    return t->object != NULL && t->object->expires_ms != 0;
}

static enum event event_of(const struct command_call *call, const struct touch *t)
{
    enum event usual = rules[call->command->id].event;
    switch ((int)call->command->id) {
    case COMMAND_ID_GETEX:
        return has_expiry(t) ? usual : EVENT_PERSIST;
    case COMMAND_ID_LMPOP:
        return pops_at(call, "right") ? EVENT_RPOP : usual;
    case COMMAND_ID_LMOVE:
        return bytes_equal_nocase(call->args[4], "right") ? EVENT_RPUSH : usual;
    case COMMAND_ID_SMOVE:
        return bytes_equal(t->key, call->args[2]) ? EVENT_SADD : usual;
    case COMMAND_ID_TS_CREATERULE:
        return bytes_equal(t->key, call->args[2]) ? EVENT_TS_CREATERULE_DEST : usual;
    case COMMAND_ID_TS_DELETERULE:
        return bytes_equal(t->key, call->args[2]) ? EVENT_TS_DELETERULE_DEST : usual;
    case COMMAND_ID_ZADD:
        return increments(call) ? EVENT_ZINCR : usual;
    case COMMAND_ID_ZMPOP:
        return pops_at(call, "max") ? EVENT_ZPOPMAX : usual;
    default:
        return usual;
    }
}

static enum event pop_of_move(const struct command_call *call)
{
    bool is_left = call->arg_count > 3 && bytes_equal_nocase(call->args[3], "left");
    return is_left ? EVENT_LPOP : EVENT_RPOP;
}

/* ---- naming ---------------------------------------------------------------------------------- */

static void add(struct event_namer *n, enum event event, uint8_t database, struct bytes key)
{
    bool is_unasked = event == EVENT_EXPIRED || event == EVENT_HEXPIRED || event == EVENT_EVICTED;
    uint64_t origin = is_unasked ? 0 : n->origin;
    if (database < LIMIT_DATABASES) {
        changes_add(n->out, &(struct key_change){event, database, n->index, origin, key});
    }
}

static void name_put(struct event_namer *n, const struct touch *t, enum way way)
{
    const struct command_call *call = n->call;
    enum event event = event_of(call, t);
    if (t->kind == TOUCH_CREATED || way == REPLACES || way == RENAMES) {
        add(n, EVENT_NEW, t->database, t->key);
    }
    if (way == RENAMES) {
        enum event from = event == EVENT_MOVE_TO ? EVENT_MOVE_FROM : EVENT_RENAME_FROM;
        add(n, from, call->database, call->args[1]);
    }
    add(n, event, t->database, t->key);
    if (way == SETS && has_expiry(t) && !set_keeps_expiry(call)) {
        add(n, EVENT_EXPIRE, t->database, t->key);
    }
    if (way == MOVES) {
        add(n, pop_of_move(call), t->database, call->args[1]);
    }
    if (way == MOVES && n->has_emptied) {
        add(n, EVENT_DEL, t->database, call->args[1]);
    }
}

static void name_announced(struct event_namer *n, const struct touch *t)
{
    if (t->kind == TOUCH_CREATED) {
        add(n, EVENT_NEW, t->database, t->key);
    }
    for (unsigned i = 0; i < n->announced_count; i++) {
        add(n, n->announced[i], t->database, t->key);
    }
    if (t->kind == TOUCH_DELETED || n->announced_count == 0) {
        add(n, t->kind == TOUCH_DELETED ? EVENT_DEL : EVENT_CHANGED, t->database, t->key);
    }
    n->announced_count = 0;
}

void command_announce(struct command_call *call, enum event event)
{
    ensure(rules[call->command->id].way == ANNOUNCES);
    if (call->view->observer != NULL) {
        struct event_namer *n = container_of(call->view->observer, struct event_namer, observer);
        ensure(n->announced_count < EVENTS_ANNOUNCED_MAX);
        n->announced[n->announced_count++] = event;
    }
}

/* To keep the order of Redis, the source of a move is announced together with the destination. */
static void name_write(struct event_namer *n, const struct touch *t)
{
    enum way way = rules[n->call->command->id].way;
    if (way == ANNOUNCES) {
        name_announced(n, t);
    } else if (way == MOVES && !bytes_equal(t->key, n->call->args[2])) {
        n->has_emptied = t->kind == TOUCH_DELETED;
    } else if (t->kind != TOUCH_DELETED) {
        name_put(n, t, way);
    } else if (way != RENAMES) {
        if (way == TAKES) {
            add(n, event_of(n->call, t), t->database, t->key);
        }
        add(n, EVENT_DEL, t->database, t->key);
    }
}

void event_namer_touched(struct view_observer *observer, const struct touch *t)
{
    struct event_namer *n = container_of(observer, struct event_namer, observer);
    if (t->kind == TOUCH_EXPIRED) {
        add(n, EVENT_EXPIRED, t->database, t->key);
    } else if (t->kind == TOUCH_EVICTED) {
        add(n, EVENT_EVICTED, t->database, t->key);
    } else if (t->kind == TOUCH_EMPTIED) {
        add(n, EVENT_HEXPIRED, t->database, t->key);
        add(n, EVENT_DEL, t->database, t->key);
    } else if (t->kind == TOUCH_PURGED && n->call != NULL) {
        add(n, EVENT_HEXPIRED, n->call->database, t->key);
    } else if (t->kind == TOUCH_FLUSHED) {
        add(n, EVENT_FLUSHED, t->database, t->key);
    } else if (n->call != NULL) {
        name_write(n, t);
    }
}

void event_namer_init(struct event_namer *n, struct changes *out)
{
    *n = (struct event_namer){.observer.touched = event_namer_touched, .out = out};
}

enum command_result command_run_named(struct command_call *call)
{
    if (call->view->observer == NULL) {
        return call->command->handler(call);
    }
    struct event_namer *n = container_of(call->view->observer, struct event_namer, observer);
    n->call = call;
    n->has_emptied = false;
    n->announced_count = 0;
    enum command_result result = call->command->handler(call);
    n->call = NULL;
    return result;
}
