#!/usr/bin/env python3
"""A new node's password locks nobody out, and there is a way back from a lock-out (ACL-6)."""

import helpers  # noqa: F401
from cluster import Cluster
from lib import Server, check, check_eq, long, run
from logins import check_error, launch, log_in, ok, say, settled, whole_log
from members import HALTED, Members
from connections.test_listen import refusal
from security.test_users import check_password, restart


def guest_with(cluster, password):
    guest = cluster.guest(cluster.nodes[0].peer())
    guest.options = ["--requirepass", password]
    return guest


def test_a_node_with_another_password_cannot_join():
    cluster = Members(1).start()
    first = cluster.nodes[0]
    guest = guest_with(cluster, "right")
    guest.check_refuses("the cluster has none", HALTED)
    admin = first.client()
    ok(admin, "ACL SETUSER default >right >spare")
    guest.options = ["--requirepass", "rihgt"]
    guest.check_refuses("its password is not the cluster's", HALTED)
    check_eq(len(say(admin, "DOUGONG NODES")), 1, "the nodes after the refusals")
    guest.options = ["--requirepass", "right"]
    guest.spawn()
    guest.wait_said("ready listen=")  # Its port may be open before it has joined.
    check_password([guest, first], "right", "rihgt")
    check_password([first], "spare")


def test_there_is_a_way_back():
    node = Server(node_options=["--requirepass", "first"])

    def start_with(*words):
        check_eq(node.stop(), 0, "exit status")
        node.node_options = ["--requirepass", *words]
        launch(node)
        return settled(node, f"AUTH {words[0]}")

    launch(node)
    admin = log_in(node, "first")
    ok(admin, "SET key value")
    ok(admin, "ACL SETUSER default off -acl")
    check_error(start_with("first"), "WRONGPASS", "a restart alone")
    check("--reset-default-user" in whole_log(node), "the log does not name the way back")
    check_eq(start_with("second"), "OK", "a new password")
    check_error(say(log_in(node, "second"), "ACL LIST"), "NOPERM", "the rights that it had")
    check_eq(start_with("first", "--reset-default-user"), "OK", "the reset")
    admin = log_in(node, "first")
    ok(admin, "ACL SETUSER app on nopass")
    check_eq(say(admin, "GET key"), b"value", "the data")
    check_password([node], "first", "second")
    check("needs a password" in refusal("--reset-default-user")[1], "a reset without a password")


@long("src/security/acl/", "src/node/node_users.c")
def test_one_node_resets_the_whole_cluster():
    cluster = Cluster(3, 16).start()
    admin = cluster.nodes[0].client()
    ok(admin, "ACL SETUSER app on >secret +ping")
    ok(admin, "ACL SETUSER default reset")
    restart(cluster.nodes[1], "--requirepass", "new")
    check_error(settled(cluster.nodes[1], "AUTH new"), "WRONGPASS", "a user that is off on purpose")
    restart(cluster.nodes[1], "--requirepass", "new", "--reset-default-user")
    check_password(cluster.nodes, "new")
    check_eq(say(log_in(cluster.nodes[2], "app secret"), "PING"), "PONG", "another user")


if __name__ == "__main__":
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 200)
