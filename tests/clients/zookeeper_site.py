"""The servers for the tests of ZooKeeper's clients.

DOUGONG=/usr/share/java/zookeeper.jar tries the tests against the original.
"""

from collections.abc import Callable

import harness  # noqa: F401 (It finds the modules below.)
import lib
import zk

SECONDS = 90
LOGIN = "app:secret"
USER = "app on >secret ~/ +zk|read +zk|write"  # The default user would pass all ACLs.
IS_ORIGINAL = lib.BINARY.endswith(".jar")


class Ensemble:
    """Running nodes. `hosts` is their connect string."""

    def __init__(self, count: int = 3, groups: int = 1, password: str | None = None) -> None:
        if IS_ORIGINAL:
            self.nodes = [zk.ZooKeeper().start()]
        else:
            options = ["--requirepass", password] if password else []
            self.cluster = zk.Cluster(count, groups, options)
            self.nodes = self.cluster.nodes
            for node in self.nodes:
                node.password = password
            self.cluster.start()
            if password:
                with self.nodes[0].client() as client:
                    lib.check_eq(client.call("ACL", "SETUSER", *USER.split()), "OK", "the user")
        self.hosts = ",".join(f"127.0.0.1:{node.zk_port}" for node in self.nodes)

    def kill_each(self, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Every client loses its connection, and every group its leader."""
        for node in self.nodes:
            node.kill()
            if len(self.nodes) > 1:
                meanwhile()
            node.start()
            if not IS_ORIGINAL:
                self.cluster.wait_ready()
