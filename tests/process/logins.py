"""What the tests of users share."""

from typing import Any

from lib import START_SECONDS, Client, ReplyError, Server, check, check_eq, wait_until

EVERYTHING = "~* &* +@all"
CLOSED = "(closed)"


def say(client: Client, line: str) -> Any:
    try:
        return client.call(*line.split())
    except (EOFError, ConnectionError):
        return CLOSED


def hear(client: Client) -> Any:
    try:
        return client.read()
    except (EOFError, ConnectionError):
        return CLOSED


def tell(client: Client, line: str) -> None:
    """Sends a command without waiting for its reply."""
    client.send(client.encode(*line.split()))


def ask(node: Server, line: str) -> Any:
    """Sends a command on a new connection."""
    with node.client() as client:
        return say(client, line)


def ok(client: Client, line: str) -> None:
    check_eq(say(client, line), "OK", line[:80])


def log_in(node: Server, credentials: str) -> Client:
    client = node.client()
    ok(client, f"AUTH {credentials}")
    return client


def check_error(reply: Any, start: str, what: str) -> None:
    check(
        isinstance(reply, ReplyError) and reply.startswith(start), f"{what}: {reply!r}, not {start}"
    )


def listens(node: Server) -> bool:
    check(node.is_running(), f"the node has ended: {node.said()}")
    try:
        node.client().close()
        return True
    except OSError:
        return False


def launch(*nodes: Server) -> None:
    """Starts nodes that may not answer PING."""
    for node in nodes:
        node.spawn()
    for node in nodes:
        wait_until(lambda: listens(node), START_SECONDS, "the node listens")


def settled(where: Server | Client, line: str) -> Any:
    """Returns the first reply that is not about the state of the cluster."""
    if line.startswith("AUTH "):
        settled(where, "ECHO current")  # AUTH alone may go by the last known users.
    replies = []

    def is_final() -> bool:
        replies.append(say(where, line) if isinstance(where, Client) else ask(where, line))
        return not str(replies[-1]).startswith("CLUSTERDOWN")

    wait_until(is_final, START_SECONDS, f"an answer to {line}")
    return replies[-1]


def whole_log(node: Server) -> str:
    with open(node.output, errors="replace") as out:
        return out.read()
