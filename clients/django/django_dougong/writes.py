"""The commands that a distributed transaction queues for Dougong."""

from typing import Any, NoReturn, Optional

from dougong.nodes import Command
from redis.commands import CoreCommands

# These would end the transaction early, or change a connection that others use afterwards.
REFUSED = set("MULTI EXEC DISCARD WATCH RESET QUIT SELECT HELLO AUTH CLIENT".split())
# These are called only for their replies. A test compares them with Dougong's table of commands.
READS = set(
    """BF.CARD BF.DEBUG BF.EXISTS BF.INFO BF.MEXISTS BF.SCANDUMP BITCOUNT BITFIELD_RO BITPOS
    CHANGES.POSITION CHANGES.READ DBSIZE DIGEST DOUGONG DUMP ECHO EVALSHA_RO EVAL_RO EXISTS
    EXPIRETIME FCALL_RO FT.INFO FT.SEARCH FT._LIST GEODIST GEOHASH GEOPOS GEORADIUSBYMEMBER_RO
    GEORADIUS_RO GEOSEARCH GET GETBIT GETRANGE HEXISTS HEXPIRETIME HGET HGETALL HKEYS HLEN HMGET
    HPEXPIRETIME HPTTL HRANDFIELD HSCAN HSTRLEN HTTL HVALS INFO JSON.ARRINDEX JSON.ARRLEN JSON.DEBUG
    JSON.GET JSON.MGET JSON.OBJKEYS JSON.OBJLEN JSON.RESP JSON.STRLEN JSON.TYPE KEYS LCS LINDEX LLEN
    LOCK.EXTEND LOCK.INFO LOCK.LIST LOLWUT LPOS LRANGE MEMORY MGET OBJECT PEXPIRETIME PFCOUNT PING
    PTTL PUBSUB RANDOMKEY SCAN SCARD SDIFF SESSION.INFO SESSION.KEEPALIVE SESSION.LIST SINTER
    SINTERCARD SISMEMBER SMEMBERS SMISMEMBER SORT_RO SRANDMEMBER SSCAN STRLEN SUBSTR SUNION TIME
    TOUCH TS.GET TS.INFO TS.MGET TS.MRANGE TS.MREVRANGE TS.QUERYINDEX TS.RANGE TS.REVRANGE TTL TYPE
    XINFO XLEN XPENDING XRANGE XREAD XREVRANGE ZCARD ZCOUNT ZDIFF ZINTER ZINTERCARD ZLEXCOUNT
    ZMSCORE ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZRANK ZREVRANGE ZREVRANGEBYLEX
    ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE ZUNION""".split()
)


def name_of(command: Command) -> str:
    """redis-py splits the first word at its spaces."""
    word = command[0].decode() if isinstance(command[0], bytes) else str(command[0])
    return "".join(word.upper().split()[:1])


class Queued:
    """Stands for a reply that is still to come. None would pass for "not set" or "no element"."""

    def __init__(self, name: str, index: int) -> None:
        self.name = name
        self.index = index

    def __repr__(self) -> str:
        return f"<{self.name}, queued as replies[{self.index}]>"

    def _refuse(self, *_others: object) -> NoReturn:
        raise TypeError(
            f"{self.name} runs when the transaction commits; its reply is then in "
            f"replies[{self.index}]"
        )

    __bool__ = __eq__ = __ne__ = __str__ = __int__ = __float__ = __iter__ = _refuse


class Writes(CoreCommands):
    """This has the methods of a redis-py client. Writes run at the commit, and reads are refused.

    Afterwards `replies` has the raw replies, unless those were lost, and `is_complete` says
    whether all databases show the transaction already.
    """

    def __init__(self) -> None:
        self.commands: list[Command] = []
        self.replies: Optional[list[Any]] = None
        self.is_complete = False
        self.is_open = True

    def execute_command(self, *words: object, **_options: object) -> Queued:
        name = name_of(words)
        if name in READS:
            raise ValueError(
                f"{name} has no reply before the transaction commits; read with a client of your "
                "own, or use queue() and look into replies afterwards"
            )
        return self.queue(*words)

    def queue(self, *words: object) -> Queued:
        """Takes a read, too, for a caller that wants its reply after the commit."""
        name = name_of(words)
        if name in REFUSED:
            raise ValueError(f"{name} cannot be part of a distributed transaction")
        if not self.is_open:
            raise RuntimeError("the distributed transaction has ended")
        self.commands.append(words)
        return Queued(name, len(self.commands) - 1)
