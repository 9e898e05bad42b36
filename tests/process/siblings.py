"""Servers that run several nodes each, as `dougong server --nodes N` does."""

import re
from collections.abc import Sequence
from pathlib import Path

from lib import ReplyError, check_eq, free_ports, wait_until
from members import Facts, Member, facts_of

SECONDS = 60
PORT_STEP = 16
NODES_MAX = 4


class Supervised(Member):
    """`count` is the --nodes of its next start, and None leaves the option out."""

    def __init__(self, number: int, port: int, count: int | None, options: Sequence[str]) -> None:
        super().__init__(number, options)
        self.port = port
        self.count = count

    def argv(self) -> list[str]:
        return super().argv() + (["--nodes", str(self.count)] if self.count else [])

    def url(self) -> str:
        return f"redis://{self.address()}"

    def log(self) -> str:
        return Path(self.output).read_text(errors="replace")

    def pids(self, sibling: object = r"\d+") -> list[int]:
        """All processes that this sibling has had."""
        return [int(pid) for pid in re.findall(rf"started sibling={sibling} pid=(\d+)", self.log())]

    def node_of(self, sibling: int) -> int:
        return int(re.findall(rf"\[sibling {sibling}, node (\d+)\]", self.log())[-1])

    def folders(self) -> list[str]:
        return sorted(path.name for path in Path(self.data).glob("sibling.*"))

    def statuses(self) -> list[Facts]:
        """What new connections to the shared port are told; nothing if any of them fails."""
        try:
            replies = [self.call("DOUGONG", "STATUS") for _ in range(NODES_MAX)]
        except (OSError, EOFError):
            return []
        is_refused = any(isinstance(reply, ReplyError) for reply in replies)
        return [] if is_refused else [facts_of(reply) for reply in replies]

    def serving(self) -> set[int]:
        return {status["node"] for status in self.statuses()}

    def wait_serving(self, count: int) -> None:
        what = f"{count} nodes serve the port of server {self.number}"
        wait_until(lambda: len(self.serving()) == count, SECONDS, what)

    def wait_settled(self, members: int) -> None:
        def is_settled() -> bool:
            seen = {(status["healthy"], status["nodes"]) for status in self.statuses()}
            return seen == {(1, members)} and not self.call("DOUGONG", "MOVES")

        wait_until(is_settled, SECONDS, f"{members} nodes are healthy, at server {self.number}")

    def wait_folders(self, *names: str) -> None:
        wait_until(lambda: self.folders() == list(names), SECONDS, f"the folders are {names}")

    def restart(self, count: int | None) -> None:
        check_eq(self.stop(), 0, f"exit status of server {self.number}")
        self.count = count
        self.spawn()

    def kill_with_nodes(self) -> None:
        pids = self.pids()
        self.kill()
        wait_until(lambda: not any(map(is_alive, pids)), SECONDS, "no node outlives its server")


def is_alive(pid: int) -> bool:
    """A process keeps its files until its last thread is gone."""
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return False
    return "State:\tZ" not in status or "Threads:\t1\n" not in status


def servers(counts: Sequence[int | None], options: Sequence[str] = ()) -> list[Supervised]:
    """Founders at consecutive ports, which are not started. The next ports are free too."""
    first = free_ports(NODES_MAX * PORT_STEP)
    made = [Supervised(i + 1, first + i, count, options) for i, count in enumerate(counts)]
    for server in made if len(made) > 1 else []:
        server.origin = ["--cluster", ",".join(other.peer() for other in made)]
        server.options += ["--host", f"host{server.number}"]
    return made


def start(made: list[Supervised]) -> list[Supervised]:
    for server in made:
        server.spawn()
    for server in made:
        server.wait_serving(server.count or 1)
        server.wait_settled(sum(other.count or 1 for other in made))
    return made
