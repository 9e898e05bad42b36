"""A valid call of each command in a node's table, and data on which that call has an effect."""

from dataclasses import dataclass
from typing import Any

from cluster import as_dict
from lib import Client, ReplyError, check, check_eq

LIBRARY = """#!lua name=ways
redis.register_function('attempt', function(keys, args) return redis.pcall(unpack(args)) end)
redis.register_function{function_name='one', callback=function() return 1 end, flags={'no-writes'}}"""
SPARE = "#!lua name=%s\nredis.register_function('%s', function() return 1 end)"
SPARE_INDEX = "FT.CREATE spare PREFIX 1 rw: SCHEMA 1 TAG".split()
DUMP_OF_ABC = bytes.fromhex("00036162630b00b0738d4ebced4b6b")
KEYS_MAX = 3
FILLINGS = {
    "string": "SET K 5",
    "list": "RPUSH K 1 2 3",
    "hash": "HSET K 1 5",
    "set": "SADD K 1 2",
    "sorted-set": "ZADD K 1 1 2 2",
    "geo": "GEOADD K 1 1 1",
    "hyperloglog": "PFADD K K",
    "fields": "HSETEX K EX 9999 FIELDS 1 1 5",
    "stream": "XADD K 1 f v; XGROUP CREATE K 1 0; XCLAIM K 1 1 0 1 FORCE TIME 1",
    "json": 'JSON.SET K $ {"a":[1,2],"b":true,"n":1,"s":"x"}',
    "bf": "BF.ADD K 0",
    "timeseries": "TS.ADD K 0 5",
    "linked": "TS.CREATE K",
    "expiring": "SET K 5 EX 9999",
}

# K is a key with data of the command's group, K=kind one with other data, and N one that is absent.
# L is a lock that the owner O holds with the token T, and S a session. C is a channel. What a key
# needs comes from COMMAND, unless it follows a slash. Other commands get keys and ones.
FORMS = {
    "acl|cat": "",
    "acl|deluser": "spare",
    "acl|dryrun": "default ping",
    "acl|setuser": "spare on",
    "auth": "default wrong",
    "bf.info": "K",
    "bf.insert": "K ITEMS 1",
    "bf.loadchunk": "K 2 x",
    "bf.reserve": "N 0.1 9",
    "bitfield": "K INCRBY u8 0 1; K/r GET u8 0",
    "bitop": "OR N K K; ANDOR N K K",
    "blmove": "K K LEFT LEFT 0.001",
    "blmpop": "0.001 2 K K LEFT",
    "blpop": "K K 0.001",
    "brpop": "K K 0.001",
    "brpoplpush": "K K 0.001",
    "bzmpop": "0.001 2 K K MIN",
    "bzpopmax": "K K 0.001",
    "bzpopmin": "K K 0.001",
    "client|kill": "ID 999999999",
    "client|no-evict": "on",
    "client|no-touch": "on",
    "client|order": "key",
    "client|scope": "CLUSTER",
    "client|staleness": "0",
    "client|reply": "on",
    "client|setinfo": "lib-name forms",
    "client|tracking": "off",
    "command|getkeys": "get key",
    "command|getkeysandflags": "get key",
    "config|set": "slowlog-max-len 77; requirepass other",
    "copy": "K N",
    "debug": "sleep 0",
    "delex": "K; K IFEQ 5",
    "delifeq": "K 5",
    "dougong|catalog": "state",
    "dougong|backup": "end 1",
    "dougong|cut": "1",
    "dougong|partialcut": "1 0",
    "dougong|pull": "x",
    "dougong|load": "end none",
    "dougong|standby": "state",
    "dougong|fill": "N x x",
    "dougong|znodes": "N x",
    "dougong|drain": "99",
    "dougong|remove": "99",
    "dougong|copies": "4",
    "dougong|prefer": "NONE",
    "dougong|verify": "0",
    "dougong|recover": "CHECK 200 0 0",
    "dougong|split": "99",
    "eval": "return 2 K K",
    "eval_ro": "return 2 K K",
    "evalsha": "63143b6f8007b98c53ca2149822777b3566f9241 2 K K",
    "evalsha_ro": "63143b6f8007b98c53ca2149822777b3566f9241 2 K K",
    "expire": "K 9999",
    "fcall": "one 2 K K",
    "fcall_ro": "one 2 K K",
    "fence": "L T",
    "ft.create": "another PREFIX 1 rw: SCHEMA 1 TAG",
    "ft.dropindex": "spare",
    "ft.info": "spare",
    "ft.search": "spare *",
    "function|delete": "spare",
    "function|load": "REPLACE LIBRARY",
    "geoadd": "K 2 2 2",
    "georadius": "K 1 1 9 km STORE N; K 1 1 9 km STOREDIST N",
    "georadius_ro": "K 1 1 9 km",
    "georadiusbymember": "K 1 9 km STORE N; K 1 9 km STOREDIST N",
    "georadiusbymember_ro": "K 1 9 km",
    "geosearch": "K FROMMEMBER 1 BYRADIUS 9 km",
    "geosearchstore": "N K FROMMEMBER 1 BYRADIUS 9 km",
    "getex": "K EX 9999",
    "hexpire": "K 9999 FIELDS 1 1",
    "hexpireat": "K 9999 FIELDS 1 1",
    "hexpiretime": "K FIELDS 1 1",
    "hgetdel": "K FIELDS 1 1",
    "hgetex": "K EX 9999 FIELDS 1 1",
    "hpersist": "K=fields FIELDS 1 1",
    "hpexpire": "K 9999999 FIELDS 1 1",
    "hpexpireat": "K 9999 FIELDS 1 1",
    "hpexpiretime": "K FIELDS 1 1",
    "hpttl": "K FIELDS 1 1",
    "hscan": "K 0; K 0 NOVALUES",
    "hsetex": "K EX 9999 FIELDS 1 1 6",
    "hsetnx": "K 2 2",
    "httl": "K FIELDS 1 1",
    "json.arrappend": "K a 1",
    "json.arrindex": "K a 1",
    "json.arrinsert": "K a 0 1",
    "json.arrlen": "K a",
    "json.arrpop": "K a",
    "json.arrtrim": "K a 0 0",
    "json.merge": "K n 2",
    "json.mget": "K K n",
    "json.mset": "K n 2 K n 2",
    "json.numincrby": "K n 2",
    "json.nummultby": "K n 2",
    "json.set": "K n 2",
    "json.strappend": 'K s "y"',
    "json.strlen": "K s",
    "json.toggle": "K b",
    "latency|graph": "command",
    "lcs": "K K",
    "linsert": "K BEFORE 1 1",
    "lmove": "K K LEFT LEFT",
    "lmpop": "2 K K LEFT",
    "lock.acquire": "N O; N O WAIT 1",
    "lock.acquireall": "2 N N O",
    "lock.break": "L",
    "lock.extend": "L O T",
    "lock.info": "L",
    "lock.release": "L O T",
    "mset": "K 1 K 1",
    "msetex": "2 K 1 K 1 EX 9999",
    "msetnx": "N 1 N 1",
    "persist": "K=expiring",
    "pfadd": "K 1",
    "psubscribe": "C C",
    "publish": "C 1",
    "rename": "K K",
    "renamenx": "K N",
    "restore": "N 0 DUMP",
    "rpoplpush": "K K",
    "sadd": "K 3",
    "script|debug": "no",
    "script|load": "return",
    "session.close": "S",
    "session.info": "S",
    "session.keepalive": "S",
    "set": "K/w 1; K/rw 1 GET; K/w 1 IFEQ 5; K/rw 1 IFEQ 5 GET",
    "setnx": "N 1",
    "sintercard": "2 K K",
    "sinterstore": "N K K",
    "smove": "K N 1",
    "sort": "K=list STORE N",
    "sort_ro": "K=list",
    "spublish": "C 1",
    "ssubscribe": "C C",
    "subscribe": "C C",
    "sunionstore": "N K K",
    "ts.alter": "K RETENTION 9",
    "ts.create": "N",
    "ts.createrule": "K K AGGREGATION sum 9",
    "ts.del": "K 0 1",
    "ts.deleterule": "K=linked K=linked",
    "ts.madd": "K 1 1 K 1 1",
    "ts.mget": "FILTER a=b",
    "ts.mrange": "- + FILTER a=b",
    "ts.mrevrange": "- + FILTER a=b",
    "ts.queryindex": "a=b",
    "wait": "0 0",
    "xackdel": "K 1 IDS 1 1",
    "xadd": "K * f v",
    "xdelex": "K IDS 1 1",
    "xgroup|create": "K 2 0",
    "xgroup|createconsumer": "K 1 2",
    "xread": "COUNT 1 STREAMS K K 0 0",
    "xreadgroup": "GROUP 1 streams STREAMS K K > >",
    "xsetid": "K 2",
    "xtrim": "K MAXLEN 0",
    "zadd": "K 3 3",
    "zdiff": "2 K K",
    "zdiffstore": "K 2 K K",
    "zinter": "2 K K",
    "zintercard": "2 K K",
    "zinterstore": "N 2 K K",
    "zlexcount": "K - +",
    "zmpop": "2 K K MIN",
    "zrangebylex": "K - +",
    "zrangestore": "N K 0 1",
    "zrank": "K 1; K 1 WITHSCORE",
    "zremrangebylex": "K - +",
    "zrevrangebylex": "K + -",
    "zunion": "2 K K",
    "zunionstore": "N 2 K K",
}


@dataclass
class Slot:
    """An argument that names a key, a lock or a channel."""

    at: int
    kind: str
    needs: set[str]  # of "r" and "w"; if it is empty, either will do


@dataclass
class Form:
    name: str
    flags: list[str]
    categories: list[str]
    words: list[str]
    slots: list[Slot]

    def call(self, data: "Data", changed: Slot | None = None, prefix: str = "rw") -> list[Any]:
        """All slots have names that begin with "rw", except the changed one."""
        words = [data.words.get(word, word) for word in self.words]
        for number, slot in enumerate(self.slots):
            words[slot.at] = f"{prefix if slot is changed else 'rw'}:{slot.kind}:{number}"
        return words


def needs_of(spec: dict[str, Any]) -> set[str]:
    uses = {"access": "r", "update": "w", "insert": "w", "delete": "w"}
    return {uses[flag] for flag in spec["flags"] if flag in uses}


def plain_form(arity: int, before: int, specs: list[dict[str, Any]]) -> str:
    has_many = any(as_dict(as_dict(s["find_keys"])["spec"]).get("lastkey") == -1 for s in specs)
    keys = ["K"] * (KEYS_MAX if has_many else len(specs))
    return " ".join(keys + ["1"] * (abs(arity) - before - len(keys)))


def forms_of(entry: list[Any], group: str) -> list[Form]:
    name, arity, flags = entry[0].decode(), entry[1], entry[2]
    specs = [spec for spec in map(as_dict, entry[8]) if "not_key" not in spec["flags"]]
    head = name.split("|")
    kinds = {"K": group if group in FILLINGS else "string", "N": "absent", "L": "lock"}
    kinds["C"] = "channel"
    forms = []
    for text in FORMS.get(name, plain_form(arity, len(head), specs)).split(";"):
        form = Form(name, flags, entry[6], head + text.split(), [])
        for at, word in enumerate(form.words):
            word, _, needs = word.partition("/")
            letter, _, kind = word.partition("=")
            if letter in kinds:
                spec = specs[-1 if form.slots else 0] if specs else {"flags": []}
                form.slots.append(Slot(at, kind or kinds[letter], set(needs) or needs_of(spec)))
        check(form.slots or not specs, f"the form of {name} has no keys")
        forms.append(form)
    return forms


def all_forms(client: Client) -> list[Form]:
    docs = as_dict(client.call("COMMAND", "DOCS"))
    forms = []
    for entry in sorted(client.call("COMMAND")):
        group = as_dict(docs[entry[0].decode()])["group"].decode()
        is_only_a_container = entry[9] and entry[1] == -2
        for own in entry[9] + ([] if is_only_a_container else [entry]):
            forms += forms_of(own, group)
    check_eq(FORMS.keys() - {form.name for form in forms}, set(), "forms without a command")
    return forms


class Data:
    """What the forms work on, under names with these prefixes."""

    def __init__(self, admin: Client, prefixes: list[str]) -> None:
        self.admin = admin
        self.prefixes = prefixes
        self.words: dict[str, Any] = {"O": "me", "DUMP": DUMP_OF_ABC}
        self.words["LIBRARY"] = SPARE % ("another", "another")

    def names(self, kind: str) -> list[str]:
        return [
            f"{prefix}:{kind}:{number}" for prefix in self.prefixes for number in range(KEYS_MAX)
        ]

    def fill(self) -> None:
        commands: list[list[Any]] = [["MULTI"], ["FLUSHALL"]]
        for kind, text in FILLINGS.items():
            commands += [
                part.replace("K", key).split()
                for key in self.names(kind)
                for part in text.split(";")
            ]
        commands += [["EXEC"], ["SCRIPT", "LOAD", "return"], ["ACL", "SETUSER", "spare", "off"]]
        commands += [SPARE_INDEX]
        commands += [
            f"TS.CREATERULE {p}:linked:0 {p}:linked:1 AGGREGATION sum 9".split()
            for p in self.prefixes
        ]
        commands += [["FUNCTION", "LOAD", "REPLACE", t] for t in (LIBRARY, SPARE % ("spare", "s"))]
        commands += [["LOCK.BREAK", f"rw:absent:{number}"] for number in range(2)]
        commands += [["LOCK.ACQUIRE", f"{p}:lock:0", "me", "TTL", 600_000] for p in self.prefixes]
        replies = self.admin.pipeline([*commands, ["SESSION.OPEN", "TTL", 600_000]])
        check_eq([reply for reply in replies if isinstance(reply, ReplyError)], [], "filling")
        self.words["T"] = replies[-1 - len(self.prefixes) + self.prefixes.index("rw")][0]
        self.words["S"] = replies[-1]

    def state(self) -> list[Any]:
        """Returns all that is the same on all nodes and that some form would change."""
        keys = [key for kind in [*FILLINGS, "absent"] for key in self.names(kind)]
        commands: list[list[Any]] = [
            [read, key] for key in keys for read in ("DUMP", "PEXPIRETIME")
        ]
        commands += [["FUNCTION", "LIST"], ["ACL", "LIST"], ["SESSION.LIST"], ["DBSIZE"]]
        commands += [["FT._LIST"]]
        # DUMP refuses a series.
        commands += [["TS.INFO", key] for key in self.names("timeseries") + self.names("linked")]
        commands += [["TS.GET", key] for key in self.names("timeseries")]
        locks = [name for kind in ("lock", "absent") for name in self.names(kind)]
        are_held = [
            info is not None for info in self.admin.pipeline([["LOCK.INFO", n] for n in locks])
        ]
        return self.admin.pipeline(commands) + are_held
