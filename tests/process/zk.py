"""A small client of ZooKeeper's protocol, and servers for it. It never pings or reconnects unasked.

    client = zk.Client(node.zk_port)
    client.ok(zk.create("/a", b"x", zk.EPHEMERAL))  # "/a"
    client.call(zk.get("/b", watch=True))           # Reply(zxid, error=NO_NODE, value=None)
    client.event()                                  # (zk.DELETED, "/a")
"""

import base64
import hashlib
import select
import socket
import struct
from collections import namedtuple
from pathlib import Path

import cluster
from lib import REPLY_SECONDS, Server, Skipped, check, check_eq, free_port, shorten, wait_until

JAR = Path("/usr/share/java/zookeeper.jar")
PLAIN, EPHEMERAL, SEQUENTIAL, EPHEMERAL_SEQUENTIAL, CONTAINER, TTL, TTL_SEQUENTIAL = range(7)
CREATED, DELETED, DATA, CHILDREN = range(1, 5)
READ, WRITE, CREATE, DELETE, ADMIN, ALL = 1, 2, 4, 8, 16, 31
OPEN = [(ALL, "world", "anyone")]
MARSHALLING_ERROR, UNIMPLEMENTED, BAD_ARGUMENTS = -5, -6, -8
NO_NODE, NO_AUTH, BAD_VERSION, NO_CHILDREN_FOR_EPHEMERALS = -101, -102, -103, -108
NODE_EXISTS, NOT_EMPTY, SESSION_EXPIRED, INVALID_ACL, AUTH_FAILED = -110, -111, -112, -114, -115
SESSION_MOVED, NO_WATCHER = -118, -121
SASL = 102
FIXED_XIDS = {11: -2, 100: -4, 101: -8, 105: -8}

Stat = namedtuple(
    "Stat", "czxid mzxid ctime mtime version cversion aversion owner length children pzxid"
)
Reply = namedtuple("Reply", "zxid error value")
Request = namedtuple("Request", "opcode body", defaults=[b""])


def i32(*values):
    return struct.pack(f">{len(values)}i", *values)


def i64(value):
    return struct.pack(">q", value)


def sized(value):
    value = value.encode() if isinstance(value, str) else value
    return i32(-1) if value is None else i32(len(value)) + value


def vector(items, encode=sized):
    return i32(len(items)) + b"".join(map(encode, items))


def encoded_acl(acl):
    return vector(acl, lambda entry: i32(entry[0]) + sized(entry[1]) + sized(entry[2]))


def digest(secret):
    """Returns the id that an ACL has for user:password."""
    hashed = base64.b64encode(hashlib.sha1(secret.encode()).digest()).decode()
    return f"{secret.partition(':')[0]}:{hashed}"


def create(path, data=b"", mode=PLAIN, acl=OPEN, ttl=0, opcode=None):
    """The value is the path, and with an opcode other than 1 a pair of path and Stat."""
    opcode = opcode or {CONTAINER: 19, TTL: 21, TTL_SEQUENTIAL: 21}.get(mode, 1)
    body = sized(path) + sized(data) + encoded_acl(acl) + i32(mode)
    return Request(opcode, body + (i64(ttl) if opcode == 21 else b""))


def delete(path, version=-1):
    return Request(2, sized(path) + i32(version))


def exists(path, watch=False):
    return Request(3, sized(path) + bytes([watch]))


def get(path, watch=False):
    return Request(4, sized(path) + bytes([watch]))


def set_data(path, data, version=-1):
    return Request(5, sized(path) + sized(data) + i32(version))


def get_acl(path):
    return Request(6, sized(path))


def set_acl(path, acl, version=-1):
    return Request(7, sized(path) + encoded_acl(acl) + i32(version))


def children(path, watch=False, stat=False):
    return Request(12 if stat else 8, sized(path) + bytes([watch]))


def sync(path="/"):
    return Request(9, sized(path))


def check_version(path, version):
    return Request(13, sized(path) + i32(version))


def multi(*parts, opcode=14):
    """The value has a pair for each part: its opcode and value, or -1 and its error."""
    body = b"".join(i32(part.opcode) + b"\0" + i32(-1) + part.body for part in parts)
    return Request(opcode, body + i32(-1) + b"\1" + i32(-1))


def multi_read(*parts):
    return multi(*parts, opcode=22)


def check_watches(path, kind=3):
    return Request(17, sized(path) + i32(kind))


def remove_watches(path, kind=3):
    return Request(18, sized(path) + i32(kind))


def auth(secret, scheme="digest"):
    return Request(100, i32(0) + sized(scheme) + sized(secret))


def set_watches(zxid, data=(), exist=(), child=(), persistent=(), recursive=()):
    lasting = [persistent, recursive] if persistent or recursive else []
    body = i64(zxid) + b"".join(map(vector, [data, exist, child, *lasting]))
    return Request(105 if lasting else 101, body)


def ephemerals(prefix="/"):
    return Request(103, sized(prefix))


def descendants(path):
    return Request(104, sized(path))


def add_watch(path, recursive=False):
    return Request(106, sized(path) + i32(recursive))


PING, WHO_AM_I, CLOSE = Request(11), Request(107), Request(-11)


class Reader:
    def __init__(self, data):
        self.data = data
        self.at = 0

    def take(self, layout):
        values = struct.unpack_from(">" + layout, self.data, self.at)
        self.at += struct.calcsize(">" + layout)
        return values

    def number(self):
        return self.take("i")[0]

    def buffer(self):
        size = self.number()
        return None if size < 0 else self.take(f"{size}s")[0]

    def text(self):
        return self.buffer().decode()

    def stat(self):
        return Stat(*self.take("qqqqiiiqiiq"))

    def names(self):
        """The protocol promises no order."""
        return sorted(self.text() for _ in range(self.number()))

    def acl(self):
        return [(self.number(), self.text(), self.text()) for _ in range(self.number())]

    def pairs(self):
        return sorted((self.text(), self.text()) for _ in range(self.number()))

    def parts(self):
        parts = []
        while (header := self.take("i?i")) != (-1, True, -1):
            opcode, _, error = header
            parts.append((opcode, self.body(opcode)))
            check_eq(error, parts[-1][1] if opcode == -1 else 0, "the error of a part")
        return parts

    def body(self, opcode):
        values = tuple(read(self) for read in BODIES.get(opcode, []))
        return values[0] if len(values) == 1 else values or None


BODIES = {
    opcode: readers
    for opcodes, readers in [
        ([1, 9], [Reader.text]),
        ([15, 19, 21], [Reader.text, Reader.stat]),
        ([3, 5, 7], [Reader.stat]),
        ([4], [Reader.buffer, Reader.stat]),
        ([6], [Reader.acl, Reader.stat]),
        ([8, 103], [Reader.names]),
        ([12], [Reader.names, Reader.stat]),
        ([14, 22], [Reader.parts]),
        ([-1, 104, 106], [Reader.number]),
        ([SASL], [Reader.buffer]),
        ([107], [Reader.pairs]),
    ]
    for opcode in opcodes
}


class Client:
    """One connection. `resume` is an earlier client whose session it takes over; `session` is 0 if
    that has ended. `tls` is an SSLContext. Closed: EOFError or ConnectionError."""

    def __init__(self, port, timeout_ms=40000, resume=None, tls=None, seconds=REPLY_SECONDS):
        self.socket = socket.create_connection(("127.0.0.1", port), seconds)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.buffer = bytearray()
        self.events = []  # those that came before the last reply, and that nobody has taken
        self.pending = []
        self.xid = 0
        self.zxid = resume.zxid if resume else 0
        session, password = (resume.session, resume.password) if resume else (0, bytes(16))
        hello = struct.pack(">iqiq", 0, self.zxid, timeout_ms, session) + sized(password) + b"\0"
        self.socket.sendall(sized(hello))
        answer = self.packet()
        _, self.timeout_ms, self.session = answer.take("iiq")
        self.password = answer.buffer()

    def drop(self):
        """Closes the connection, and leaves the session."""
        self.socket.close()

    def close(self):
        self.ok(CLOSE)
        self.drop()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.drop()

    def packet(self):
        while len(self.buffer) < (end := 4 + int.from_bytes(self.buffer[:4], "big")):
            data = self.socket.recv(1 << 16)
            if not data:
                raise EOFError("connection closed")
            self.buffer += data
        packet = Reader(self.buffer[4:end])
        del self.buffer[:end]
        return packet

    def send(self, *requests):
        packets = []
        for opcode, body in requests:
            self.xid += 1
            self.pending.append((FIXED_XIDS.get(opcode, self.xid), opcode))
            packets.append(sized(i32(*self.pending[-1]) + body))
        rest = memoryview(b"".join(packets))
        while rest:
            self.wait_for_room()
            rest = rest[self.socket.send(rest) :]

    def wait_for_room(self):
        """ZooKeeper refuses a packet by shutting the socket down, and may close it much later.
        If its buffer is full by then, no reset comes, and a plain `sendall` would wait."""
        poll, seconds = select.poll(), self.socket.gettimeout()
        poll.register(self.socket, select.POLLOUT | select.POLLRDHUP)
        events = poll.poll(seconds and seconds * 1000)
        if not events:
            raise TimeoutError("the server takes no more")
        if not events[0][1] & select.POLLOUT:
            raise EOFError("connection closed")

    def receive(self):
        """Returns the next reply, or None after an event."""
        packet = self.packet()
        xid, zxid, error = packet.take("iqi")
        if xid == -1:
            kind, state = packet.take("ii")
            check_eq((error, state), (0, 3), "the error and the state of an event")
            self.events.append((kind, packet.text()))
            return None
        # A reply with a fixed xid may pass others.
        at = [sent for sent, _ in self.pending].index(xid) if xid < 0 else 0
        sent, opcode = self.pending.pop(at)
        check_eq(xid, sent, "the xid of a reply")
        self.zxid = max(self.zxid, zxid)
        value = None if error and opcode != SASL else packet.body(opcode)
        check(packet.at == len(packet.data), f"the reply to opcode {opcode} is too long")
        return Reply(zxid, error, value)

    def read(self):
        while (reply := self.receive()) is None:
            pass
        return reply

    def call(self, request):
        self.send(request)
        return self.read()

    def ok(self, request):
        reply = self.call(request)
        if reply.error:
            raise AssertionError(f"error {reply.error} for {shorten(request)}")
        return reply.value

    def pipeline(self, requests):
        self.send(*requests)
        return [self.read() for _ in requests]

    def event(self):
        """Waits for the next event."""
        while not self.events:
            check_eq(self.receive(), None, "a reply in the place of an event")
        return self.events.pop(0)

    def events_so_far(self):
        """Takes the events of all writes that have been answered, to whichever client."""
        self.ok(sync())
        events, self.events = self.events, []
        return events


def tree_of(client, top="/"):
    tree, paths = {}, [top]
    while paths:
        some, paths = paths[:200], paths[200:]
        replies = [client.pipeline([*map(ask, some)]) for ask in (get, get_acl, children)]
        for path, data, acl, names in zip(some, *replies):
            tree[path] = data.value, acl.value
            paths += [f"{path.rstrip('/')}/{name}" for name in names.value]
    return tree


def word(port, text):
    with socket.create_connection(("127.0.0.1", port), REPLY_SECONDS) as connection:
        connection.sendall(text.encode())
        return b"".join(iter(lambda: connection.recv(1 << 16), b"")).decode()


def serves(port):
    try:
        Client(port, seconds=2).close()
        return True
    except (OSError, EOFError):
        return False


class Cluster(cluster.Cluster):
    """Each node also listens on its `zk_port`."""

    def __init__(self, count=3, groups=1, more=()):
        super().__init__(count, groups, more)
        for node in self.nodes:
            node.zk_port = free_port()
            node.more += ["--listen-zookeeper", f"127.0.0.1:{node.zk_port}"]


class ZooKeeper(Server):
    """The original, alone. `properties` are further ones of its own, as "name=value"."""

    def __init__(self, properties=()):
        if not JAR.exists():
            raise Skipped("ZooKeeper is not installed")
        super().__init__("java")
        self.zk_port = self.port
        self.properties = ["extendedTypesEnabled=true", "forceSync=no", *properties]

    def argv(self):
        config = Path(self.data, "zoo.cfg")
        config.write_text(
            f"dataDir={self.data}\nclientPort={self.port}\nclientPortAddress=127.0.0.1\n"
            "tickTime=2000\nmaxClientCnxns=0\npreAllocSize=1024\nadmin.enableServer=false\n"
            "4lw.commands.whitelist=*\n"
        )
        words = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", str(JAR)]
        words += [f"-Dzookeeper.{setting}" for setting in self.properties]
        # It would delete containers at moments that no test can foresee.
        words += ["-Dznode.container.checkIntervalMs=3600000"]
        return [*words, "org.apache.zookeeper.server.ZooKeeperServerMain", str(config)]

    def start(self):
        self.spawn()
        wait_until(lambda: serves(self.port), 90, "ZooKeeper serves")
        return self
