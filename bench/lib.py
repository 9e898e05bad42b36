"""What the benchmarks share: servers of their own, load by redis-benchmark, tables, the machine.

DOUGONG names another binary than build/dougong; BENCH_FOLDER another place for all data.
"""

import argparse
import csv
import ctypes
import datetime
import hashlib
import io
import json
import os
import platform
import random
import resource
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Callable, Iterable, NamedTuple, Optional

ROOT = Path(__file__).resolve().parent.parent
# Two runs at a time must not meet.
FOLDER = Path(os.environ.get("BENCH_FOLDER", ROOT / "build")) / f"bench/{os.getpid()}"
RESULTS = ROOT / "build/bench-results"
BINARY = os.environ.get("DOUGONG", str(ROOT / "build/dougong"))
# bench/page.py writes these, so their changes leave the tree clean.
OUTPUTS = (
    "README.md",
    "bench/results.md",
    "bench/saved",
    "docs/operate/performance.md",
    "docs/plots",
)

PORTS = range(*map(int, os.environ.get("DOUGONG_PORTS", "20000 32000").split()))
START_SECONDS = 20
STOP_SECONDS = 20
RUN_SECONDS_MAX = 60
CALIBRATION_REQUESTS = 300
CALIBRATION_ROUNDS = 16
CALIBRATION_SECONDS = 0.5
REST_WINDOW_SECONDS = 0.025
REST_CORES = 0.04  # for each server
# Dougong syncs its store 2 s after a burst of writes, which must not fall into another's run.
LULL_SECONDS = 2.3
PR_SET_PDEATHSIG = 1
VALUE_BYTES = 128
KEYS = 100000
SYNC_SAMPLES = 300
NODES = 3
SLOTS = 16384

Report = tuple[list[str], list[str]]  # the lines to show, and what is missed
# The figures behind a report, by their kind. They are saved with it, and plots are made of them.
RAW: dict[str, list[dict[str, Any]]] = {}


def record(kind: str, **figures: Any) -> None:
    RAW.setdefault(kind, []).append(figures)


def bold(figure: str, miss: str) -> str:
    """Marks a figure that misses its requirement. A page then leaves out the line that says so."""
    record("marked", miss=miss)
    return f"**{figure}**"


def joined(reports: Iterable[Report]) -> Report:
    lines, missed = [], []
    for shown, more in reports:
        lines += shown
        missed += more
    return lines, missed


class Cell(NamedTuple):
    """What is measured; for etcd set is a Put, get a Range, and a pipeline so many streams."""

    name: str
    test: str  # of redis-benchmark, unless there are commands
    clients: int
    pipeline: int
    is_spread: bool  # a third of the clients on each node
    commands: tuple = ()  # each with its share of the clients, on the first node


class Figures(NamedTuple):
    rate: float  # requests per second
    p50: float  # milliseconds
    p99: float
    cpu_us: float = 0.0  # per request, of all server processes together
    p999: float = 0.0
    written: float = 0.0  # bytes to disk, per request


_libc = ctypes.CDLL(None)


def die_with_parent():
    _libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


_taken = set()


def free_port():
    for _ in range(100):
        port = random.SystemRandom().choice(PORTS)
        if port in _taken:
            continue
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
                _taken.add(port)
                return port
            except OSError:
                continue
    sys.exit("bench: no free port found")


def run_together(argvs, seconds_max=RUN_SECONDS_MAX):
    """Load programs at the same time: their outputs."""
    running = []
    try:
        for argv in argvs:
            running.append(
                subprocess.Popen(
                    argv,
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.STDOUT,
                    text=True,
                    preexec_fn=die_with_parent,
                )
            )
        texts = [process.communicate(timeout=seconds_max)[0] for process in running]
    finally:
        for process in running:
            if process.poll() is None:
                process.kill()
                process.wait()
    for process, argv, text in zip(running, argvs, texts):
        if process.returncode != 0:
            raise RuntimeError(f"{' '.join(argv)}: {text[-500:]}")
    return texts


def together(parts, requests):
    """Of programs that ran at the same time: all requests by the time of the slowest, the worst
    latencies."""
    seconds = max(requests / part.rate for part in parts)
    return Figures(
        len(parts) * requests / seconds,
        max(part.p50 for part in parts),
        max(part.p99 for part in parts),
    )


def stat_of(task):
    """The fields after the name; none if the task has just ended."""
    try:
        return (task / "stat").read_text().rpartition(")")[2].split()
    except OSError:
        return []


class Server:
    """One process; its data lies under build/bench, on the disk of the project."""

    def __init__(self, name, port, argv):
        self.name = name
        self.port = port
        self.log = FOLDER / f"{name}.log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                argv,
                env={"DOUGONG_CORE_DUMPS": "yes", **os.environ},  # This opens /proc/PID/io.
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=die_with_parent,
            )

    def ask(self, request):
        """The first bytes of the reply to one RESP request; empty if there is none yet."""
        try:
            with socket.create_connection(("127.0.0.1", self.port), 1) as conn:
                conn.settimeout(2)
                conn.sendall(request)
                return conn.recv(4096)
        except OSError:
            return b""

    def info(self, section):
        """The whole numbers in a section of INFO."""
        with socket.create_connection(("127.0.0.1", self.port), START_SECONDS) as conn:
            conn.sendall(f"INFO {section}\r\n".encode())
            with conn.makefile("rb") as stream:
                lines = stream.read(int(stream.readline()[1:])).decode().splitlines()
        fields = (line.partition(":") for line in lines)
        return {name: int(value) for name, _, value in fields if value.isdigit()}

    def cpu_seconds(self):
        """Of all its threads, and of children that have ended, such as Redis' AOF rewrites."""
        clock = ctypes.c_int()
        if _libc.clock_getcpuclockid(self.process.pid, ctypes.byref(clock)) != 0:
            raise RuntimeError(f"{self.name} has ended")
        ticks = sum(map(int, stat_of(Path(f"/proc/{self.process.pid}"))[13:15]))
        return time.clock_gettime(clock.value) + ticks / os.sysconf("SC_CLK_TCK")

    def written_bytes(self) -> int:
        """What it has written to files, in whole pages, even if it deleted them before a sync."""
        words = Path(f"/proc/{self.process.pid}/io").read_text().split()
        return int(words[words.index("write_bytes:") + 1])

    def is_active(self):
        """Whether a thread runs, or waits for a core or for the disk."""
        tasks = Path(f"/proc/{self.process.pid}/task").iterdir()
        return any(stat_of(task)[:1] in (["R"], ["D"]) for task in tasks)

    def check_alive(self):
        if self.process.poll() is not None:
            said = self.log.read_text(errors="replace")[-500:].strip()
            raise RuntimeError(f"{self.name} ended with {self.process.returncode}: {said}")

    def stop(self):
        if self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()


class System:
    """One of those compared: `count` servers that start together."""

    name = ""
    programs: tuple = ()  # that must be installed

    def __init__(self, count):
        self.count = count
        FOLDER.mkdir(parents=True, exist_ok=True)
        self.folder = Path(tempfile.mkdtemp(prefix=f"{self.name}-{count}-", dir=FOLDER))
        self.servers = []

    def start(self):
        """Fills self.servers."""
        raise NotImplementedError

    def is_ready(self):
        raise NotImplementedError

    def announced(self, number: int, port: int) -> int:
        """Returns the port by which the others reach the server that listens for them at this."""
        return port

    def can(self, cell):
        return True

    def measure(self, cell, requests):
        """One run of about so many requests."""
        raise NotImplementedError

    def wait_ready(self):
        end = time.monotonic() + START_SECONDS
        while time.monotonic() < end:
            self.check_alive()
            if self.is_ready():
                return
            time.sleep(0.05)
        raise RuntimeError(f"{self.name} is not ready after {START_SECONDS} s")

    def find_leader(self):
        """Puts the server that clients use first, in case the leader has changed."""

    def cpu_seconds(self):
        return sum(server.cpu_seconds() for server in self.servers)

    def has_work(self):
        """Whether something is under way that takes none of the servers' own CPU time now."""
        return any(server.is_active() for server in self.servers)

    def settle(self):
        """Waits for the background work of a run, which would otherwise slow the next system."""
        end = time.monotonic() + RUN_SECONDS_MAX
        while time.monotonic() < end:
            before = self.cpu_seconds()
            time.sleep(REST_WINDOW_SECONDS)
            cores = (self.cpu_seconds() - before) / REST_WINDOW_SECONDS
            if cores < REST_CORES * len(self.servers) and not self.has_work():
                return
        raise RuntimeError(f"{self.name} does not come to rest")

    def check_alive(self):
        for server in self.servers:
            server.check_alive()

    def stop(self):
        for server in self.servers:
            server.process.kill()  # A clean stop would only save what is removed next.
            server.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


def shares(cell, servers):
    """(server, clients) of the load programs of one run."""
    if not cell.is_spread:
        servers = servers[:1] * max(1, len(cell.commands))
    count = len(servers)
    return [(s, cell.clients // count + (i < cell.clients % count)) for i, s in enumerate(servers)]


class RespSystem(System):
    trailer = b""  # a request that its clients send after each unit of bench/load.c
    shards: tuple[range, ...] = ()  # the slots of the first servers, if each serves only its own

    def measure(self, cell, requests):
        loads = shares(cell, self.servers)
        each = max(1, requests // len(loads))
        whats = cell.commands or [("-t", cell.test)] * len(loads)
        argvs = [
            [
                "redis-benchmark",
                "-h",
                "127.0.0.1",
                "-p",
                str(server.port),
                "-c",
                str(clients),
                "-P",
                str(cell.pipeline),
                "-n",
                str(each),
                "-d",
                str(VALUE_BYTES),
                "-r",
                str(KEYS),
                "--csv",
                *what,
            ]
            for (server, clients), what in zip(loads, whats)
        ]
        parts = []
        for text in run_together(argvs):
            figures = text[max(0, text.find('"test"')) :]  # behind warnings
            rows = [r for r in csv.DictReader(io.StringIO(figures)) if r.get("rps")]
            if len(rows) != 1:
                raise RuntimeError(f"redis-benchmark of {self.name}: {text[-500:]}")
            values = [rows[0][k] for k in ("rps", "p50_latency_ms", "p99_latency_ms")]
            parts.append(Figures(*map(float, values)))
        return together(parts, each)


class Dougong(RespSystem):
    name = "dougong"
    before: tuple = ()  # words before the program's
    more: tuple = ()  # options

    def options_of(self, port):
        """Those of the node with this port for clients."""
        return self.more

    def start(self):
        ports = [(free_port(), free_port()) for _ in range(self.count)]
        peers = [f"127.0.0.1:{self.announced(i + 1, peer)}" for i, (_, peer) in enumerate(ports)]
        for i, (port, peer) in enumerate(ports):
            argv = [*self.before, BINARY, "server", "--data", str(self.folder / str(i))]
            argv += ["--listen", f"127.0.0.1:{port}", *self.options_of(port)]
            if self.count > 1:
                argv += ["--peer", peers[i], "--listen-peers", f"127.0.0.1:{peer}"]
                argv += ["--cluster", ",".join(peers)]
            self.servers.append(Server(f"{self.name}-{i}", port, argv))

    def values(self, what, names, server=None):
        """Of DOUGONG GROUPS or NODES: for each name all values that follow it."""
        port = (server or self.servers[0]).port
        words = ("redis-cli", "-p", str(port), "--raw", "DOUGONG", what)
        said = output_of(*words, is_whole=True).splitlines()
        return [[b for a, b in zip(said, said[1:]) if a == name] for name in names]

    def find_leader(self):
        """Where one group has all keys. (Group 0 has none.)"""
        (leaders,) = self.values("GROUPS", ["leader"])
        if self.count == 1 or len(leaders) != 2:
            return
        ports = dict(zip(*self.values("NODES", ["node", "client"])))
        leader = ports.get(leaders[1], "").rpartition(":")[2]
        self.servers.sort(key=lambda server: str(server.port) != leader)

    def is_ready(self):
        # Keys all over the slots, so every group has a leader.
        sets = b"".join(b"SET ready:%d 1\r\n" % i for i in range(256))
        for server in self.servers:
            if not self.does_all(server, sets, 256):
                return False
        return True

    @staticmethod
    def does_all(server, requests, count):
        said = b""
        try:
            with socket.create_connection(("127.0.0.1", server.port), 1) as conn:
                conn.settimeout(START_SECONDS)
                conn.sendall(requests)
                while said.count(b"\r\n") < count:
                    more = conn.recv(65536)
                    if not more:
                        return False
                    said += more
        except OSError:
            return False
        return said == b"+OK\r\n" * count


class OneNode(Dougong):
    name = "one-node"

    def __init__(self, count: int) -> None:
        super().__init__(1)


class Follower(Dougong):
    """A cluster whose clients use a node that does not lead."""

    name = "follower"

    def find_leader(self):
        super().find_leader()
        self.servers.append(self.servers.pop(0))


def calibrate(system, cell, seconds):
    """How many requests take about that long; a first short run warms up and sizes a second."""
    least = max(CALIBRATION_REQUESTS, CALIBRATION_ROUNDS * cell.clients * cell.pipeline)
    rate = system.measure(cell, least).rate
    rate = system.measure(cell, max(least, int(rate * min(CALIBRATION_SECONDS, seconds / 2)))).rate
    system.settle()
    return max(least, int(rate * seconds))


def measured(system, cell, requests, can_rest=True):
    """One run, with the CPU time of the servers until its background work is done."""
    before = system.cpu_seconds()
    figures = system.measure(cell, requests)
    if can_rest:
        system.settle()
    figures = figures._replace(cpu_us=(system.cpu_seconds() - before) * 1e6 / requests)
    record("runs", cell=cell.name, system=system.name, **figures._asdict())
    return figures


def typical(runs):
    """Medians, but the means of the costs: background work falls into only a few of the runs."""
    medians = Figures(*map(statistics.median, zip(*runs)))
    means = Figures(*map(statistics.mean, zip(*runs)))
    return medians._replace(cpu_us=means.cpu_us, written=means.written)


def run_cells(systems, cells, options):
    """{(cell name, system name): medians}."""
    results = {}
    for cell in cells:
        able = [s for s in systems if s.can(cell)]
        counts = {s.name: calibrate(s, cell, options.seconds) for s in able}
        runs = {s.name: [] for s in able}
        for repeat in range(options.repeats):
            for system in able:
                figures = measured(system, cell, counts[system.name])
                system.check_alive()
                runs[system.name].append(figures)
                print(
                    f"{cell.name} | {system.name} x{system.count} "
                    f"{repeat + 1}/{options.repeats}: {figures.rate:.0f}/s, "
                    f"p50 {figures.p50:.2f} ms, p99 {figures.p99:.2f} ms, "
                    f"CPU {figures.cpu_us:.1f} µs",
                    file=sys.stderr,
                )
        for name, figures in runs.items():
            results[(cell.name, name)] = typical(figures)
    return results


@contextmanager
def running(kinds, count=NODES):
    """Yields a ready system of each kind, with `count` servers, and stops them afterwards."""
    systems = []
    try:
        for kind in kinds:
            systems.append(kind(count))
            systems[-1].start()
        for system in systems:
            system.wait_ready()
            system.find_leader()
        yield systems
    finally:
        for system in systems:
            system.stop()


def run_systems(kinds, count, cells, options):
    with running(kinds, count) as systems:
        return run_cells(systems, cells, options)


def sync_microseconds():
    """What one write of 4 KiB and its fdatasync cost here, inside a preallocated file."""
    path = FOLDER / "sync"
    fd = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        os.pwrite(fd, bytes(4096 * SYNC_SAMPLES), 0)
        os.fsync(fd)
        times = []
        for i in range(SYNC_SAMPLES):
            started = time.perf_counter()
            os.pwrite(fd, b"x" * 4096, 4096 * i)
            os.fdatasync(fd)
            times.append((time.perf_counter() - started) * 1e6)
    finally:
        os.close(fd)
        path.unlink()
    return statistics.median(times)


def output_of(*argv, is_whole=False):
    try:
        done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, timeout=10)
    except (OSError, subprocess.TimeoutExpired):
        return "unknown"
    lines = done.stdout.strip().splitlines()
    if done.returncode != 0 or not lines:
        return "unknown"
    return done.stdout if is_whole else lines[0]


def cpu_model():
    for line in Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            return line.split(":", 1)[1].strip()
    return platform.machine()


def memory_gib():
    kib = int(Path("/proc/meminfo").read_text().split()[1])
    return kib / (1 << 20)


def disk():
    """Device and type of the file system under build/bench."""
    best = ("", "unknown", "unknown")
    for line in Path("/proc/mounts").read_text().splitlines():
        device, where, kind = line.split()[:3]
        if FOLDER.is_relative_to(where) and len(where) >= len(best[0]):
            best = (where, device, kind)
    return f"{best[1]}, {best[2]}"


def now_text():
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%d %H:%M UTC")


def changed_files() -> list[str]:
    """Returns what differs from the commit, untracked files included."""
    words = ["git", "--no-optional-locks", "status", "--porcelain", "--branch", "--"]
    said = output_of(*words, *(f":!{path}" for path in OUTPUTS), is_whole=True)
    if said == "unknown":
        return ["unknown, as `git status` fails"]
    return [line[3:] for line in said.splitlines()[1:]]


def program_text(binary: str) -> str:
    """The digest tells two builds of one version apart."""
    if not (found := shutil.which(binary)):
        return "unknown"
    digest, path = hashlib.sha256(Path(found).read_bytes()), os.path.relpath(found, ROOT)
    place = "" if path.startswith("..") else f", `{path}`"
    return f"{output_of(binary, '--version')}{place}, SHA-256 {digest.hexdigest()[:8]}"


def origin(binary: str) -> dict[str, str]:
    """Returns the facts that all figures of the pages must share."""
    commit = output_of("git", "rev-parse", "--short=8", "HEAD")
    return {
        "commit": commit + "-dirty" * bool(changed_files()),
        "program": program_text(binary),
        "machine": f"{cpu_model()}, {os.cpu_count()} cores, {memory_gib():.0f} GiB, "
        f"Linux {platform.release().partition('-')[0]}",
    }


def circumstances() -> dict[str, str]:
    return {
        "date": now_text(),
        **origin(BINARY),
        "disk": f"{disk()}; a write of 4 KiB and its `fdatasync` take {sync_microseconds():.0f} µs",
    }


def add_run_options(parser):
    parser.add_argument("--seconds", type=float, default=4.0, help="length of one run")
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--only", default="", help="cells whose name contains this")


def cell_text(figures):
    return f"{figures.rate:,.0f}" if figures else "–"


def latency_text(figures):
    return f"{figures.p50:.2f} / {figures.p99:.2f}" if figures else "–"


def table(title, results, cells, kinds):
    names = [kind.name for kind in kinds]
    others = [name for name in names if name != Dougong.name] if Dougong in kinds else []
    columns = [f"{name} /s" for name in names] + [f"dougong : {name}" for name in others]
    columns += [f"{name} p50 / p99 ms" for name in names]
    columns += [f"{name} CPU µs" for name in names]
    lines = ["", f"| {title} | " + " | ".join(columns) + " |"]
    lines.append("|---|" + "---:|" * len(columns))
    for cell in cells:
        row = {name: results.get((cell.name, name)) for name in names}
        ours = row.get(Dougong.name)
        texts = [cell_text(row[name]) for name in names]
        for name in others:
            theirs = row[name]
            texts.append(f"{ours.rate / theirs.rate:.2f}" if ours and theirs else "–")
        texts += [latency_text(row[name]) for name in names]
        texts += [f"{row[name].cpu_us:.1f}" if row[name] else "–" for name in names]
        lines.append(f"| {cell.name} | " + " | ".join(texts) + " |")
    return lines


def save(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def run_bench(
    title: str,
    name: str,
    about: Optional[str],
    measure: Callable[[argparse.Namespace], Report],
    add_options: Callable[[argparse.ArgumentParser], object] = lambda parser: None,
) -> argparse.Namespace:
    """Is the main function of a benchmark. A complete run is saved as RESULTS/name.md."""
    parser = argparse.ArgumentParser(
        description=about, formatter_class=argparse.RawTextHelpFormatter
    )
    add_run_options(parser)
    parser.add_argument("--json", type=Path, help="save the report and its figures in this file")
    add_options(parser)
    options = parser.parse_args()
    # A login shell allows fewer files than some benchmarks have clients.
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("bench: ended"))
    FOLDER.mkdir(parents=True, exist_ok=True)
    try:
        facts = circumstances()
        lines, missed = measure(options)
    except (RuntimeError, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"bench: {error}")
    finally:
        shutil.rmtree(FOLDER, ignore_errors=True)
    if not lines:
        sys.exit("bench: nothing to measure; see --help")
    head = [f"# {title}", "", *(f"- {what}: {fact}" for what, fact in facts.items())]
    verdict = ["Missed:", "", *missed] if missed else ["All that is required is met."]
    text = "\n".join([*head, *lines, "", *verdict, ""])
    print(text)
    if options.json:
        save(options.json, json.dumps({"facts": facts, "lines": lines, "missed": missed, **RAW}))
    elif not options.only and not vars(options).get("parts"):
        save(RESULTS / f"{name}.md", text)
    if "failures" in RAW:
        sys.exit("bench: a part has failed")
    return options


def chosen_parts(parts: dict[str, Any], names: list[str]) -> list[Any]:
    if set(names) - set(parts):
        raise RuntimeError(f"the parts are {', '.join(parts)}")
    return [parts[name] for name in names or parts]
