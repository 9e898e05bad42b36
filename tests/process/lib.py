"""What the process tests share: servers of their own, a RESP2 client, checks.

Every wait has an end. Only processes started here are ended, by their id; they also die with us.
DOUGONG names the binary; the default is the newer of build/dougong and build/sim/dougong. A
redis-server works too, so that a test can be tried against the original:
DOUGONG=/usr/bin/redis-server tests/process/TOPIC/test_x.py

DOUGONG_TIER=test leaves out the tests that are marked @long, and takes samples of the others.
DOUGONG_TIER=full runs those others with all their rounds, and DOUGONG_TIER=long only the marked.
"""

import atexit
import contextlib
import ctypes
import itertools
import os
import random
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
_built = [ROOT / "build/dougong", ROOT / "build/sim/dougong"]
_newest = max(_built, key=lambda path: path.stat().st_mtime if path.exists() else 0)
BINARY = os.environ.get("DOUGONG", str(_newest))
# The tests of `make install` and `make run` use this build.
BUILD = "build/sim" if Path(BINARY).resolve() == _built[1].resolve() else "build"
# Where the machine's own Redis is not 7.0, tools/setup has put that version into build/reference.
REDIS = (
    shutil.which("redis-server", path=ROOT / "build/reference")
    or shutil.which("redis-server")
    or "/usr/bin/redis-server"
)

START_SECONDS = 20.0
STOP_SECONDS = 20.0
REPLY_SECONDS = 20.0
PR_SET_PDEATHSIG = 1
M_TRIM_THRESHOLD = -1
M_MMAP_MAX = -4
PEER_DISTANCE = 10000  # nodes talk at ports so much higher, unless told otherwise
# Also those 10000 higher, where nodes talk, are below what the kernel gives to clients (32768).
# Tests that run beside each other have ranges of their own, so that none takes what another chose.
# All ranges together span less than PEER_DISTANCE, so no node's peer port lies in any of them.
PORTS = range(*map(int, os.environ.get("DOUGONG_PORTS", "20000 22700").split()))

_libc = ctypes.CDLL(None)
# The test keeps the memory that it frees: faulting in each copy of a large value costs more than
# the copy. The programs that it starts do not inherit this.
_libc.mallopt(M_MMAP_MAX, 0)
_libc.mallopt(M_TRIM_THRESHOLD, 1 << 30)


def allow_files(count):
    """Raises the limit on open files, also for child processes, and returns what was granted."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft < count:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(count, hard), hard))
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0]


# A login shell allows 1024 files, and several tests open more connections than that.
allow_files(16384)


def is_redis(binary):
    """Or Valkey, which is started in the same way."""
    return Path(binary).name.startswith(("redis-server", "valkey-server"))


def later_server(name: str) -> str | None:
    """Returns the program of redis74, redis8 or valkey9, if tools/setup could install it."""
    folder = Path(os.environ.get("DOUGONG_REFERENCES", ROOT / "build/reference"))
    return shutil.which(name.rstrip("0123456789") + "-server", path=folder / name / "bin")


def die_with_parent():
    _libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def is_free(port, may_linger=True):
    """`may_linger` counts a port as free that only has connections in TIME_WAIT."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, may_linger)
        try:
            probe.bind(("127.0.0.1", port))
            return True
        except OSError:
            return False


# Ports are handed out in order from a random start, so each comes once before any comes again.
# That a port is free is not enough: who was given it may not listen there yet.
_ports = itertools.islice(itertools.cycle(PORTS), random.SystemRandom().randrange(len(PORTS)), None)


def free_ports(count, may_linger=True):
    """The first of so many free ports in a row, whose peer ports are free too."""
    in_a_row = 0
    for port in itertools.islice(_ports, len(PORTS) + count):
        if is_free(port, may_linger) and is_free(port + PEER_DISTANCE, may_linger):
            in_a_row = 1 if port == PORTS[0] else in_a_row + 1
        else:
            in_a_row = 0
        if in_a_row == count:
            return port - count + 1
    raise RuntimeError(f"found no {count} free ports in a row")


def free_port():
    """Its peer port is free too, as even a node that is alone listens there."""
    return free_ports(1, may_linger=False)


class Skipped(Exception):
    """What the test needs is not on this machine. Neither passed nor failed, and said loudly."""


class ReplyError(str):
    """An error reply: a value, not an exception, as pipelines may hold many."""


class Client:
    """A RESP2 client on one blocking socket. Closed: EOFError or ConnectionError."""

    def __init__(self, port, seconds=REPLY_SECONDS, host="127.0.0.1", password=None):
        self.socket = socket.create_connection((host, port), seconds)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = b""
        self.at = 0
        if password is not None:
            self.call("AUTH", password)  # If this fails, so does the next command.

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    @staticmethod
    def encode(*args):
        parts = [b"*%d\r\n" % len(args)]
        for arg in args:
            if not isinstance(arg, bytes):
                arg = str(arg).encode()
            parts.append(b"$%d\r\n%s\r\n" % (len(arg), arg))
        return b"".join(parts)

    def send(self, data):
        self.socket.sendall(data)

    def call(self, *args):
        self.send(self.encode(*args))
        return self.read()

    def pipeline(self, commands):
        self.send(b"".join(self.encode(*c) for c in commands))
        return [self.read() for _ in commands]

    def _fill(self):
        data = self.socket.recv(1 << 16)
        if not data:
            raise EOFError("connection closed")
        self.buffer = self.buffer[self.at :] + data
        self.at = 0

    def _line(self):
        while True:
            end = self.buffer.find(b"\r\n", self.at)
            if end >= 0:
                line = self.buffer[self.at : end]
                self.at = end + 2
                return line
            self._fill()

    def _exactly(self, size):
        if len(self.buffer) - self.at < size:
            parts = [self.buffer[self.at :]]
            have = len(parts[0])
            while have < size:
                data = self.socket.recv(1 << 20)
                if not data:
                    raise EOFError("connection closed")
                parts.append(data)
                have += len(data)
            self.buffer = b"".join(parts)
            self.at = 0
        data = self.buffer[self.at : self.at + size]
        self.at += size
        return data

    def read(self):
        line = self._line()
        kind, rest = line[:1], line[1:]
        if kind == b"+":
            return rest.decode()
        if kind == b"-":
            return ReplyError(rest.decode(errors="replace"))
        if kind == b":":
            return int(rest)
        if kind == b"$":
            size = int(rest)
            return None if size < 0 else self._exactly(size + 2)[:-2]
        if kind == b"*":
            count = int(rest)
            return None if count < 0 else [self.read() for _ in range(count)]
        raise ValueError(f"not RESP2: {line[:80]!r}")


class Server:
    """One node (or redis-server) on a directory; start() after stop() or kill() opens it again."""

    def __init__(self, binary=BINARY, data=None, redis_options=(), node_options=()):
        self.binary = binary
        self.node_options = node_options  # ignored by redis-server
        self.redis_options = redis_options  # ignored by a node
        self.data = data or temp_dir()
        self.port = free_port()
        self.process = None
        self.password = None  # with which its clients log in
        self.environment = []  # NAME=value, for this node alone
        self.output = os.path.join(temp_dir(), "output")

    def argv(self):
        if is_redis(self.binary):
            os.makedirs(self.data, exist_ok=True)
            words = f"--port {self.port} --bind 127.0.0.1 --appendonly yes --appendfsync always"
            return [
                self.binary,
                *words.split(),
                "--save",
                "",
                "--dir",
                self.data,
                *self.redis_options,
            ]
        listen = f"127.0.0.1:{self.port}"
        words = ["server", "--data", self.data, "--listen", listen]
        return [self.binary, *words, *self.node_options]

    def preexec(self):
        """Runs in the child, before it becomes the server."""
        die_with_parent()

    def defaults(self) -> dict[str, str]:
        """Variables that options override. Most of a first start is spent on filling the reserve
        and the log's first segment. So `make test` keeps both small, except on a disk to fill."""
        small = {"DOUGONG_DISK_RESERVE": "4mb", "DOUGONG_LOG_SIZE": "64mb"}
        folder = next(p for p in (Path(self.data), *Path(self.data).parents) if p.exists())
        has_own_disk = folder.stat().st_dev != os.stat(tempfile.gettempdir()).st_dev
        return {} if has_own_disk else sample_or_all(small, {})

    def spawn(self):
        # Otherwise only root could read the node's files in /proc. Released builds would warn.
        inspectable = {"DOUGONG_CORE_DUMPS": "yes"} if self.binary == BINARY else {}
        with open(self.output, "ab") as out:
            self.process = subprocess.Popen(
                ["env", *self.environment, *self.argv()] if self.environment else self.argv(),
                env=inspectable | self.defaults() | dict(os.environ),
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                preexec_fn=self.preexec,
            )
        if self not in _servers:
            _servers.append(self)

    def start(self):
        self.spawn()
        end = time.monotonic() + START_SECONDS
        while time.monotonic() < end:
            if self.process.poll() is not None:
                raise RuntimeError(f"server ended with {self.process.returncode}: {self.said()}")
            try:
                with Client(self.port, 2.0, password=self.password) as client:
                    if client.call("PING") == "PONG":
                        return self
            except (OSError, EOFError):
                pass
            time.sleep(0.01)
        raise RuntimeError(f"server did not answer within {START_SECONDS} s: {self.said()}")

    def said(self):
        with open(self.output, "rb") as out:
            return out.read().decode(errors="replace")[-2000:].strip()

    def wait(self, seconds=STOP_SECONDS):
        """Exit status; a server that does not end is killed and counts as None."""
        try:
            return self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            return None

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        return self.wait()

    def kill(self):
        if self.process is not None and self.process.poll() is None:
            self.process.kill()
            self.process.wait(STOP_SECONDS)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def memory_bytes(self, field="VmRSS"):
        with open(f"/proc/{self.process.pid}/status") as status:
            for line in status:
                if line.startswith(field + ":"):
                    return int(line.split()[1]) * 1024
        return 0

    def cpu_seconds(self, of_loop=False):
        """What it has computed since its start, or its loop alone: other processes add nothing."""
        pid = self.process.pid
        path = f"/proc/{pid}/task/{pid}/stat" if of_loop else f"/proc/{pid}/stat"
        with open(path) as stat:
            fields = stat.read().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def client(self, seconds=REPLY_SECONDS):
        return Client(self.port, seconds, password=self.password)


_servers = []
_dirs = []
_kept = set()


@contextlib.contextmanager
def paused(*nodes: Server) -> Iterator[None]:
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, node.process.pid, os.WSTOPPED)
    try:
        yield
    finally:
        for node in nodes:
            node.process.send_signal(signal.SIGCONT)


def temp_dir():
    path = tempfile.mkdtemp(prefix="dougong-process-")
    _dirs.append(path)
    return path


def use_the_disk():
    """The runner gives tests a folder in memory (tools/schedule.py). This is for tests of files."""
    tempfile.tempdir = "/var/tmp"


def keep(servers):
    """These and their directories outlast each test that passes."""
    for server in servers:
        _kept.update([server, server.data, os.path.dirname(server.output)])


def clean_up(kept=()):
    for server in _servers:
        if server not in kept:
            server.kill()
    for path in _dirs:
        if path not in kept:
            shutil.rmtree(path, ignore_errors=True)
    _servers[:] = [server for server in _servers if server in kept]
    _dirs[:] = [path for path in _dirs if path in kept]


def check(condition, text):
    """An error reply is a text that is not empty, and still proves nothing."""
    if isinstance(condition, ReplyError):
        raise AssertionError(f"{text}: {condition}")
    if not condition:
        raise AssertionError(text)


def check_eq(got, wanted, what):
    if got != wanted:  # The text of a large value takes seconds, so only a failure makes it.
        raise AssertionError(f"{what}: got {shorten(got)}, wanted {shorten(wanted)}")


def shorten(value, size=300):
    text = repr(value)
    return text if len(text) <= size else f"{text[:size]}... ({len(text)} characters)"


def wait_until(condition, seconds, what):
    end = time.monotonic() + seconds
    while not (result := condition()) or isinstance(result, ReplyError):
        error = f": {result}" if result else ""
        check(time.monotonic() < end, f"not within {seconds} s: {what}{error}")
        time.sleep(0.02)


def seed():
    """From SEED, or else from the commit, so that one commit is always tested in the same way."""
    words = ["git", "rev-parse", "--quiet", "--verify", "HEAD"]
    head = subprocess.run(words, cwd=ROOT, capture_output=True, text=True)
    value = int(os.environ.get("SEED") or int(head.stdout[:8] or "1", 16))
    print(f"SEED={value}")
    return value


def long(*sources):
    """Marks a test of `make proof`: one at scale, or one that needs an old build. CI runs it
    after a change to a path that begins with one of the sources (tools/run-tests)."""

    def mark(test):
        test.is_long = True
        return test

    return mark


def sample_or_all(sample, whole):
    """Returns the first in `make test`. The long tier runs each file that calls this once more."""
    return sample if os.environ.get("DOUGONG_TIER") == "test" else whole


def some_in_a_proof(cases, count):
    """Returns all cases of a long test, except in `make proof`, which has time for only so many."""
    is_sampled = "DOUGONG_PROOF" in os.environ
    return random.Random(seed()).sample(cases, count) if is_sampled else cases


def chosen(tests):
    """Returns the tests of the wanted tier whose names contain a word of the command line, or
    with --except the others."""
    tier, words = os.environ.get("DOUGONG_TIER"), sys.argv[1:] or [""]
    return [
        test
        for test in tests
        if (tier is None or (tier == "long") == hasattr(test, "is_long"))
        and any(word in test.__name__.removeprefix("test_") for word in words)
        != ("--except" in words)
    ]


class Cost:
    """Counts time from its creation, and the CPU time of this process and its ended children."""

    def __init__(self):
        self.started = os.times()

    def __str__(self):
        *cpu, wall = (now - then for now, then in zip(os.times(), self.started))
        return f"{wall:.1f} s, CPU {sum(cpu):.1f} s"


def give_up(what):
    print(f"FAIL {what}")
    for thread, frame in sys._current_frames().items():
        print(f"thread {thread}\n" + "".join(traceback.format_stack(frame)))
    print("0 passed, 1 failed", flush=True)
    clean_up()
    os._exit(1)


def run(tests, seconds):
    """Runs the functions one after the other; ends the script with the closing line."""
    seconds = max(seconds, int(os.environ.get("TEST_WATCHDOG", 0)))
    watchdog = threading.Timer(seconds, give_up, [f"not done within {seconds} s"])
    watchdog.daemon = True
    watchdog.start()
    atexit.register(clean_up)  # This also covers Ctrl-C.
    passed = failed = skipped = 0
    for test in chosen(tests):
        name = test.__name__.removeprefix("test_")
        cost = Cost()
        try:
            test()
            clean_up(_kept)
            print(f"ok {name} ({cost})")
            passed += 1
        except Skipped as reason:
            print(f"SKIPPED {name}: {reason}")
            skipped += 1
            clean_up()
        except Exception as error:  # a test may fail in any way
            print(f"FAIL {name}: {error}")
            if not isinstance(error, AssertionError):
                traceback.print_exc(file=sys.stdout)
            for server in _servers:
                print(f"  {Path(server.binary).name} said: {server.said()[-600:]}")
            failed += 1
            clean_up()
        sys.stdout.flush()
    watchdog.cancel()
    print(f"{passed} passed, {failed} failed")
    sys.exit(1 if failed or passed + skipped == 0 else 0)
