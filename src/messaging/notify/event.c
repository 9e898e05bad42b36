#include "messaging/notify/event.h"

/* The letter at position n stands for the flag 1 << n. Redis shows them in this order. */
static const char letters[] = "g$lshzxetdnKEm";

static const struct {
    const char *name;
    unsigned class;
} events[EVENT_COUNT] = {
    [EVENT_NEW] = {"new", EVENTS_NEW},
    [EVENT_EXPIRED] = {"expired", EVENTS_EXPIRED},
    [EVENT_EVICTED] = {"evicted", EVENTS_EVICTED},
    [EVENT_DEL] = {"del", EVENTS_GENERIC},
    [EVENT_EXPIRE] = {"expire", EVENTS_GENERIC},
    [EVENT_PERSIST] = {"persist", EVENTS_GENERIC},
    [EVENT_RENAME_FROM] = {"rename_from", EVENTS_GENERIC},
    [EVENT_RENAME_TO] = {"rename_to", EVENTS_GENERIC},
    [EVENT_MOVE_FROM] = {"move_from", EVENTS_GENERIC},
    [EVENT_MOVE_TO] = {"move_to", EVENTS_GENERIC},
    [EVENT_COPY_TO] = {"copy_to", EVENTS_GENERIC},
    [EVENT_RESTORE] = {"restore", EVENTS_GENERIC},
    [EVENT_SET] = {"set", EVENTS_STRING},
    [EVENT_SETRANGE] = {"setrange", EVENTS_STRING},
    [EVENT_SETBIT] = {"setbit", EVENTS_STRING},
    [EVENT_APPEND] = {"append", EVENTS_STRING},
    [EVENT_INCRBY] = {"incrby", EVENTS_STRING},
    [EVENT_INCRBYFLOAT] = {"incrbyfloat", EVENTS_STRING},
    [EVENT_PFADD] = {"pfadd", EVENTS_STRING},
    [EVENT_LPUSH] = {"lpush", EVENTS_LIST},
    [EVENT_RPUSH] = {"rpush", EVENTS_LIST},
    [EVENT_LPOP] = {"lpop", EVENTS_LIST},
    [EVENT_RPOP] = {"rpop", EVENTS_LIST},
    [EVENT_LINSERT] = {"linsert", EVENTS_LIST},
    [EVENT_LSET] = {"lset", EVENTS_LIST},
    [EVENT_LREM] = {"lrem", EVENTS_LIST},
    [EVENT_LTRIM] = {"ltrim", EVENTS_LIST},
    [EVENT_SORTSTORE] = {"sortstore", EVENTS_LIST},
    [EVENT_HSET] = {"hset", EVENTS_HASH},
    [EVENT_HINCRBY] = {"hincrby", EVENTS_HASH},
    [EVENT_HINCRBYFLOAT] = {"hincrbyfloat", EVENTS_HASH},
    [EVENT_HDEL] = {"hdel", EVENTS_HASH},
    [EVENT_SADD] = {"sadd", EVENTS_SET},
    [EVENT_SREM] = {"srem", EVENTS_SET},
    [EVENT_SPOP] = {"spop", EVENTS_SET},
    [EVENT_SINTERSTORE] = {"sinterstore", EVENTS_SET},
    [EVENT_SUNIONSTORE] = {"sunionstore", EVENTS_SET},
    [EVENT_SDIFFSTORE] = {"sdiffstore", EVENTS_SET},
    [EVENT_ZADD] = {"zadd", EVENTS_ZSET},
    [EVENT_ZINCR] = {"zincr", EVENTS_ZSET},
    [EVENT_ZREM] = {"zrem", EVENTS_ZSET},
    [EVENT_ZREMRANGEBYRANK] = {"zremrangebyrank", EVENTS_ZSET},
    [EVENT_ZREMRANGEBYSCORE] = {"zremrangebyscore", EVENTS_ZSET},
    [EVENT_ZREMRANGEBYLEX] = {"zremrangebylex", EVENTS_ZSET},
    [EVENT_ZPOPMIN] = {"zpopmin", EVENTS_ZSET},
    [EVENT_ZPOPMAX] = {"zpopmax", EVENTS_ZSET},
    [EVENT_ZINTERSTORE] = {"zinterstore", EVENTS_ZSET},
    [EVENT_ZUNIONSTORE] = {"zunionstore", EVENTS_ZSET},
    [EVENT_ZDIFFSTORE] = {"zdiffstore", EVENTS_ZSET},
    [EVENT_ZRANGESTORE] = {"zrangestore", EVENTS_ZSET},
    [EVENT_GEORADIUSSTORE] = {"georadiusstore", EVENTS_ZSET},
    [EVENT_GEOSEARCHSTORE] = {"geosearchstore", EVENTS_ZSET},
    [EVENT_HEXPIRE] = {"hexpire", EVENTS_HASH},
    [EVENT_HPERSIST] = {"hpersist", EVENTS_HASH},
    [EVENT_HEXPIRED] = {"hexpired", EVENTS_HASH},
    [EVENT_XADD] = {"xadd", EVENTS_STREAM},
    [EVENT_XTRIM] = {"xtrim", EVENTS_STREAM},
    [EVENT_XDEL] = {"xdel", EVENTS_STREAM},
    [EVENT_XSETID] = {"xsetid", EVENTS_STREAM},
    [EVENT_XGROUP_CREATE] = {"xgroup-create", EVENTS_STREAM},
    [EVENT_XGROUP_SETID] = {"xgroup-setid", EVENTS_STREAM},
    [EVENT_XGROUP_DESTROY] = {"xgroup-destroy", EVENTS_STREAM},
    [EVENT_XGROUP_CREATECONSUMER] = {"xgroup-createconsumer", EVENTS_STREAM},
    [EVENT_XGROUP_DELCONSUMER] = {"xgroup-delconsumer", EVENTS_STREAM},
    [EVENT_JSON_SET] = {"json.set", EVENTS_MODULE},
    [EVENT_JSON_DEL] = {"json.del", EVENTS_MODULE},
    [EVENT_JSON_MERGE] = {"json.merge", EVENTS_MODULE},
    [EVENT_JSON_MSET] = {"json.mset", EVENTS_MODULE},
    [EVENT_JSON_NUMINCRBY] = {"json.numincrby", EVENTS_MODULE},
    [EVENT_JSON_NUMMULTBY] = {"json.nummultby", EVENTS_MODULE},
    [EVENT_JSON_TOGGLE] = {"json.toggle", EVENTS_MODULE},
    [EVENT_JSON_CLEAR] = {"json.clear", EVENTS_MODULE},
    [EVENT_JSON_STRAPPEND] = {"json.strappend", EVENTS_MODULE},
    [EVENT_JSON_ARRAPPEND] = {"json.arrappend", EVENTS_MODULE},
    [EVENT_JSON_ARRINSERT] = {"json.arrinsert", EVENTS_MODULE},
    [EVENT_JSON_ARRPOP] = {"json.arrpop", EVENTS_MODULE},
    [EVENT_JSON_ARRTRIM] = {"json.arrtrim", EVENTS_MODULE},
    [EVENT_BF_RESERVE] = {"bf.reserve", EVENTS_MODULE},
    [EVENT_BF_ADD] = {"bf.add", EVENTS_MODULE},
    [EVENT_BF_LOADCHUNK] = {"bf.loadchunk", EVENTS_MODULE},
    [EVENT_TS_CREATE] = {"ts.create", EVENTS_MODULE},
    [EVENT_TS_ALTER] = {"ts.alter", EVENTS_MODULE},
    [EVENT_TS_ADD] = {"ts.add", EVENTS_MODULE},
    [EVENT_TS_INCRBY] = {"ts.incrby", EVENTS_MODULE},
    [EVENT_TS_DECRBY] = {"ts.decrby", EVENTS_MODULE},
    [EVENT_TS_DEL] = {"ts.del", EVENTS_MODULE},
    [EVENT_TS_ADD_DEST] = {"ts.add:dest", EVENTS_MODULE},
    [EVENT_TS_CREATERULE_SRC] = {"ts.createrule:src", EVENTS_MODULE},
    [EVENT_TS_CREATERULE_DEST] = {"ts.createrule:dest", EVENTS_MODULE},
    [EVENT_TS_DELETERULE_SRC] = {"ts.deleterule:src", EVENTS_MODULE},
    [EVENT_TS_DELETERULE_DEST] = {"ts.deleterule:dest", EVENTS_MODULE},
};

const char *event_name(enum event event)
{
    return events[event].name;
}

unsigned event_class(enum event event)
{
    return events[event].class;
}

bool event_flags_parse(struct bytes text, unsigned *out_flags)
{
    unsigned flags = 0;
    for (size_t i = 0; i < text.size; i++) {
        const char *letter = memchr(letters, text.data[i], sizeof letters - 1);
        if (letter == NULL && text.data[i] != 'A') {
            return false;
        }
        flags |= letter != NULL ? 1u << (letter - letters) : EVENTS_ALL;
    }
    *out_flags = flags;
    return true;
}

void event_flags_append(struct buf *out, unsigned flags)
{
    if ((flags & EVENTS_ALL) == EVENTS_ALL) {
        buf_append_text(out, "A");
        flags &= ~(unsigned)(EVENTS_ALL | EVENTS_NEW); /* Redis 7.0 does not show "n" beside "A". */
    }
    for (size_t i = 0; i < sizeof letters - 1; i++) {
        if ((flags & 1u << i) != 0) {
            buf_append(out, &letters[i], 1);
        }
    }
}
