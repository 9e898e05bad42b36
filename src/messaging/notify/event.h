/* An event says what has happened to a key. Names and classes are those of Redis. */
#ifndef NOTIFY_EVENT_H
#define NOTIFY_EVENT_H

#include "base/bytes.h"
#include "base/status.h"

/* These numbers are on the wire and in the log, so only append to them. */
enum event {
    EVENT_CHANGED = 0, /* a change without a name, which only invalidates */
    EVENT_FLUSHED = 1, /* has no key */
    EVENT_NEW = 2,
    EVENT_EXPIRED = 3,
    EVENT_DEL = 4,
    EVENT_EXPIRE = 5,
    EVENT_PERSIST = 6,
    EVENT_RENAME_FROM = 7,
    EVENT_RENAME_TO = 8,
    EVENT_MOVE_FROM = 9,
    EVENT_MOVE_TO = 10,
    EVENT_COPY_TO = 11,
    EVENT_RESTORE = 12,
    EVENT_SET = 13,
    EVENT_SETRANGE = 14,
    EVENT_SETBIT = 15,
    EVENT_APPEND = 16,
    EVENT_INCRBY = 17,
    EVENT_INCRBYFLOAT = 18,
    EVENT_PFADD = 19,
    EVENT_LPUSH = 20,
    EVENT_RPUSH = 21,
    EVENT_LPOP = 22,
    EVENT_RPOP = 23,
    EVENT_LINSERT = 24,
    EVENT_LSET = 25,
    EVENT_LREM = 26,
    EVENT_LTRIM = 27,
    EVENT_SORTSTORE = 28,
    EVENT_HSET = 29,
    EVENT_HINCRBY = 30,
    EVENT_HINCRBYFLOAT = 31,
    EVENT_HDEL = 32,
    EVENT_SADD = 33,
    EVENT_SREM = 34,
    EVENT_SPOP = 35,
    EVENT_SINTERSTORE = 36,
    EVENT_SUNIONSTORE = 37,
    EVENT_SDIFFSTORE = 38,
    EVENT_ZADD = 39,
    EVENT_ZINCR = 40,
    EVENT_ZREM = 41,
    EVENT_ZREMRANGEBYRANK = 42,
    EVENT_ZREMRANGEBYSCORE = 43,
    EVENT_ZREMRANGEBYLEX = 44,
    EVENT_ZPOPMIN = 45,
    EVENT_ZPOPMAX = 46,
    EVENT_ZINTERSTORE = 47,
    EVENT_ZUNIONSTORE = 48,
    EVENT_ZDIFFSTORE = 49,
    EVENT_ZRANGESTORE = 50,
    EVENT_GEORADIUSSTORE = 51,
    EVENT_GEOSEARCHSTORE = 52,
    EVENT_HEXPIRE = 53,
    EVENT_HPERSIST = 54,
    EVENT_HEXPIRED = 55,
    EVENT_XADD = 56,
    EVENT_XTRIM = 57,
    EVENT_XDEL = 58,
    EVENT_XSETID = 59,
    EVENT_XGROUP_CREATE = 60,
    EVENT_XGROUP_SETID = 61,
    EVENT_XGROUP_DESTROY = 62,
    EVENT_XGROUP_CREATECONSUMER = 63,
    EVENT_XGROUP_DELCONSUMER = 64,
    EVENT_EVICTED = 65,
    EVENT_JSON_SET = 66,
    EVENT_JSON_DEL = 67,
    EVENT_JSON_MERGE = 68,
    EVENT_JSON_MSET = 69,
    EVENT_JSON_NUMINCRBY = 70,
    EVENT_JSON_NUMMULTBY = 71,
    EVENT_JSON_TOGGLE = 72,
    EVENT_JSON_CLEAR = 73,
    EVENT_JSON_STRAPPEND = 74,
    EVENT_JSON_ARRAPPEND = 75,
    EVENT_JSON_ARRINSERT = 76,
    EVENT_JSON_ARRPOP = 77,
    EVENT_JSON_ARRTRIM = 78,
    EVENT_BF_RESERVE = 79,
    EVENT_BF_ADD = 80,
    EVENT_BF_LOADCHUNK = 81,
    EVENT_TS_CREATE = 82,
    EVENT_TS_ALTER = 83,
    EVENT_TS_ADD = 84,
    EVENT_TS_INCRBY = 85,
    EVENT_TS_DECRBY = 86,
    EVENT_TS_DEL = 87,
    EVENT_TS_ADD_DEST = 88,
    EVENT_TS_CREATERULE_SRC = 89,
    EVENT_TS_CREATERULE_DEST = 90,
    EVENT_TS_DELETERULE_SRC = 91,
    EVENT_TS_DELETERULE_DEST = 92,
    EVENT_COUNT
};

/* These are the letters of `notify-keyspace-events`. Their values are on the wire. */
enum event_flags {
    EVENTS_GENERIC = 1u << 0,
    EVENTS_STRING = 1u << 1,
    EVENTS_LIST = 1u << 2,
    EVENTS_SET = 1u << 3,
    EVENTS_HASH = 1u << 4,
    EVENTS_ZSET = 1u << 5,
    EVENTS_EXPIRED = 1u << 6,
    EVENTS_EVICTED = 1u << 7,
    EVENTS_STREAM = 1u << 8,
    EVENTS_MODULE = 1u << 9,
    EVENTS_ALL = (1u << 10) - 1, /* "A" */
    EVENTS_NEW = 1u << 10,
    EVENTS_KEYSPACE = 1u << 11,
    EVENTS_KEYEVENT = 1u << 12,
    EVENTS_MISS = 1u << 13,
};

/* An event that subscribers never get has no name, and the class 0. */
const char *event_name(enum event event);
unsigned event_class(enum event event);

/* Returns false if the text has an unknown letter. */
MUST_CHECK bool event_flags_parse(struct bytes text, unsigned *out_flags);
void event_flags_append(struct buf *out, unsigned flags);

#endif
