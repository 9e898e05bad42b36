"""The one record in Dougong that says whether a distributed transaction has committed.

Each outcome is a mark of FENCEMIN. Recording one raises its own mark to 2, and presents 1 to the
other's. So whichever comes second is refused as FENCED, and can be told apart from an error. Unlike
keys, marks outlast the FLUSHDB of cache.clear().
"""

import uuid

from dougong.nodes import Command, Nodes, checked, has_code

PREFIX = "dougong"


def origin_of(nodes: Nodes) -> str:
    """Names where decisions are kept, so that recovery cannot look in the wrong place."""
    status = checked(nodes.insist(("DOUGONG", "STATUS")))
    fields = status if isinstance(status, dict) else dict(zip(status[::2], status[1::2]))
    cluster = fields.get(b"cluster_id") or fields.get("cluster_id")
    return (
        f"{PREFIX}:{cluster.decode() if isinstance(cluster, bytes) else cluster}:{nodes.database}"
    )


def new_id(nodes: Nodes) -> str:
    return f"{origin_of(nodes)}:{uuid.uuid4().hex}"


def marks(transaction_id: str, committed: object, aborted: object) -> list[Command]:
    return [
        ("FENCEMIN", f"{{{transaction_id}}}:committed", committed),
        ("FENCEMIN", f"{{{transaction_id}}}:aborted", aborted),
    ]


def commit_commands(transaction_id: str) -> list[Command]:
    return marks(transaction_id, committed=2, aborted=1)


def has_committed(nodes: Nodes, transaction_id: str) -> bool:
    """Records "aborted" unless it has, so the answer is final."""
    reply = nodes.insist(("MULTI",), *marks(transaction_id, committed=1, aborted=2), ("EXEC",))
    if has_code(reply, "FENCED"):
        return True
    checked(reply)
    return False


def forget(nodes: Nodes, transaction_id: str) -> None:
    """Only the worker may do this, because only it knows that all databases have committed."""
    nodes.send([("MULTI",), *marks(transaction_id, "FORGET", "FORGET"), ("EXEC",)])
