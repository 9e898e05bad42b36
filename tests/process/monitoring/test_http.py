#!/usr/bin/env python3
"""The HTTP port: its paths, its users, its probes, and what it does with bad or idle callers."""

import base64
import contextlib
import http.client
import json
import os
import re
import resource
import select
import signal
import socket
import struct
import time

import helpers  # noqa: F401
from certificates import HOST, TlsClient, TlsNode, await_line, client_context, must, path, tool
from cluster import Cluster
from lib import (
    BINARY,
    REPLY_SECONDS,
    START_SECONDS,
    Server,
    Skipped,
    allow_files,
    check,
    check_eq,
    free_port,
    free_ports,
    long,
    paused,
    run,
    temp_dir,
    wait_until,
)
from logins import ask, check_error, log_in, ok, say, tell

REQUEST_BYTES = 16 * 1024
CONNECTIONS = 128
PROBES = ["/healthz", "/readyz"]
WITH_KEYS = ["/api/hotkeys", "/api/slowlog", "/api/locks?count=9", "/api/lock?name=secret:lock"]
WITHOUT_KEYS = ["/", "/metrics"] + [
    f"/api/{name}" for name in "status nodes groups moves transactions doctor events".split()
]
ADMIN = "default:pass:wörd"


class Web:
    """One connection, which opens with its first request."""

    def __init__(self, port, context=None):
        if context is None:
            self.link = http.client.HTTPConnection(HOST, port, timeout=REPLY_SECONDS)
        else:
            self.link = http.client.HTTPSConnection(
                HOST, port, timeout=REPLY_SECONDS, context=context
            )

    def send(self, target, login=None, method="GET", **headers):
        if login is not None:
            headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        self.link.request(method, target, headers=headers)
        return self

    def read(self, status, what):
        response = self.link.getresponse()
        self.headers = response.headers
        body = response.read().decode()
        check_eq(response.status, status, f"the status of {what} ({body[:200]})")
        return body

    def expect(self, status, target, login=None, **more):
        return self.send(target, login, **more).read(status, f"{target} {login} {more}")


def with_http(node, *more):
    node.http = free_port()
    node.more = node.node_options = [*node.node_options, "--http", f"{HOST}:{node.http}", *more]
    return node


def guarded(node, *more):
    node.password = ADMIN.partition(":")[2]
    return with_http(node, "--requirepass", node.password, *more)


def connect(port):
    return socket.create_connection((HOST, port), REPLY_SECONDS)


def read_all(link):
    parts = []
    with contextlib.suppress(ConnectionError):
        while part := link.recv(1 << 20):
            parts.append(part)
    return b"".join(parts)


def exchange(port, data):
    """Sends bytes, ends its input, and returns all that comes back."""
    with connect(port) as link:
        with contextlib.suppress(OSError):
            link.sendall(data)
            link.shutdown(socket.SHUT_WR)
        return read_all(link)


def request(target, more=""):
    return f"GET {target} HTTP/1.1\r\nHost: localhost\r\n{more}\r\n".encode()


def has_input(link, ms=0):
    poll = select.poll()
    poll.register(link, select.POLLIN)
    return bool(poll.poll(ms))


def await_readiness(node, text):
    def says_so():
        with contextlib.suppress(ConnectionRefusedError):
            said = exchange(node.http, request("/readyz")).decode()
            return text in said and said.split()[1] == ("200" if text == "ok" else "503")

    wait_until(says_so, START_SECONDS, f"/readyz says {text}")


def sockets_of(node):
    count = 0
    for entry in os.scandir(f"/proc/{node.process.pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            count += os.readlink(entry).startswith("socket:")
    return count


def test_paths_answer_and_are_no_clients():
    node = with_http(Server()).start()
    web, client, monitor = Web(node.http), node.client(), node.client()
    shown = json.loads(must(BINARY, "status", "--json", "--connect", f"{HOST}:{node.port}"))
    ok(monitor, "MONITOR")
    ok(client, "CONFIG SET slowlog-log-slower-than 0 maxclients 2")
    ok(client, "CONFIG RESETSTAT")
    ok(client, "CLIENT PAUSE 600000 ALL")
    check_eq(list(json.loads(web.expect(200, "/api/status"))), list(shown), "the fields")
    first = web.link.sock
    for target in PROBES + WITHOUT_KEYS + WITH_KEYS:
        body = web.expect(200, target)
        check("default-src 'self'" in web.headers["Content-Security-Policy"], "a policy")
        if target.startswith("/api/"):
            json.loads(body)
    check(web.expect(200, "/metrics").startswith("# "), "metrics are plain text")
    check_eq(web.expect(200, "/", method="HEAD"), "", "the body of HEAD")
    for status, target in (404, "/api/drain"), (400, "/api/lock"), (400, "/api/locks?count=x"):
        check_eq(list(json.loads(web.expect(status, target))), ["error"], target)
    check(first is not None and web.link.sock is first, "the connection is kept")
    ok(client, "CLIENT UNPAUSE")
    say(client, "ECHO end")
    check('"ECHO"' in monitor.read(), "MONITOR has seen nothing before")
    traces = str([say(client, "SLOWLOG GET 99"), say(client, "INFO commandstats errorstats")])
    check(not re.search("hello|dougong|errorstat_", traces, re.I), traces)
    check_eq(node.stop(), 0, "the exit status with an open connection")


def test_users_see_only_what_they_may():
    node = guarded(Server()).start()
    web, client = Web(node.http), node.client()
    ok(client, "CONFIG SET slowlog-log-slower-than 0")
    ok(client, "ACL SETUSER some on >p ~own:* %W~secret:key +@all")
    ok(client, "ACL SETUSER scraper on >p +dougong|metrics")
    say(client, "LOCK.ACQUIRE secret:lock secret:owner TTL 600000")

    def is_hot():
        client.pipeline([("GET", "secret:key")] * 200)
        return "secret" in web.expect(200, "/api/hotkeys", ADMIN)

    wait_until(is_hot, START_SECONDS, "the key is hot")
    for target in WITH_KEYS:
        check("secret" in web.expect(200, target, ADMIN), f"{target} has something to hide")
        web.expect(403, target, "some:p")
    check_error(say(log_in(node, "some p"), "DOUGONG SLOWLOG"), "NOPERM", "at the client port")
    for target in WITHOUT_KEYS:
        check("secret" not in web.expect(200, target, "some:p"), f"{target} names no key")
    for target in WITHOUT_KEYS + WITH_KEYS + ["/nothing"]:
        web.expect(401, target)
        check(web.headers["WWW-Authenticate"].startswith("Basic "), "a browser would ask")
    for target in PROBES:
        web.expect(200, target)
    for login in "default:wrong", "nobody:p", "default", "":
        web.expect(401, "/metrics", login)
    web.expect(401, "/metrics", Authorization="Basic !")
    check("nobody" in str(say(client, "ACL LOG")), "a refused login is logged")
    web.expect(200, "/metrics", "scraper:p")
    web.expect(403, "/api/nodes", "scraper:p")
    ok(client, "ACL SETUSER scraper off")
    web.expect(401, "/metrics", "scraper:p")
    ok(client, "ACL SETUSER some %R~*")
    web.expect(200, "/api/hotkeys", "some:p")


def test_the_port_answers_to_the_names_of_its_node():
    names = ["--announce-host", "Pod-0.nodes.test", "--host", "box", "--http-hosts", "db.test."]
    node = with_http(Server(), *names).start()
    own = ["pod-0.NODES.test.:7879", "pod-0", "db.test", "[fe80::1%25lo]:1", socket.gethostname()]
    for host in own:
        Web(node.http).expect(200, "/metrics", Host=host)
    for host in "pod-0.other.test", "x.pod-0.nodes.test", "nodes.test", "box.test", "box%.test":
        said = Web(node.http).expect(421, "/metrics", Host=f"{host}:1")
        check(f'--http-hosts {host}"' in said, said)
    check_eq(node.stop(), 0, "the exit status")


def test_the_port_answers_to_aliases_in_the_hosts_file():
    hosts = os.path.join(temp_dir(), "hosts")
    with open(hosts, "w") as out:
        out.write("127.0.0.1 localhost here.test\n127.0.0.1 blocked.test\n192.0.2.1 db1.test\n")
        out.write("192.0.2.2 long.test BOX # comment.test\n192.0.2.11 other.test\n")
    script = 'mount --bind "$0" /etc/hosts && exec "$@"'
    private = ["unshare", "--mount", "sh", "-c", script, hosts]
    if tool(*private, "true").returncode != 0:
        raise Skipped("no right to mount a file")
    node = with_http(Server(), "--announce-host", "192.0.2.1", "--host", "Box")
    node.environment = private
    node.start()
    for host in "here.test", "db1.test", "db1", "long.test":
        Web(node.http).expect(200, "/metrics", Host=host)
    for host in "blocked.test", "comment.test", "other.test":
        Web(node.http).expect(421, "/metrics", Host=host)


def test_foreign_hosts_and_bad_requests_are_refused():
    node = with_http(Server(), "--host", "box", "--http-hosts", "db.test,*.svc.test").start()
    before = sockets_of(node)
    for host in "LocalHost:1", "[::1]", "[::1]:80", "192.0.2.1", "box", "DB.test.", "a.b.svc.test":
        Web(node.http).expect(200, "/", Host=host)
    for host in "x.test", "127.0.0.1.test", "xdb.test", "db", "asvc.test", "", ".", "a" * 300:
        Web(node.http).expect(421, "/api/status", Host=host)
        Web(node.http).expect(200, "/healthz", Host=host)
    fill = REQUEST_BYTES - len(request("/", "A: \r\n"))
    for status, data in [
        (200, request("/", f"A: {'a' * fill}\r\n")),
        (431, request("/", f"A: {'a' * (fill + 1)}\r\n")),
        (200, b"GET /healthz HTTP/1.0\r\n\r\n"),
        (400, b"GET / HTTP/1.0\r\n\r\n"),
        (405, request("/").replace(b"GET", b"POST")),
        (413, request("/", "Content-Length: 9999999999\r\n")),
        (413, request("/", "Transfer-Encoding: chunked\r\n")),
    ]:
        check_eq(exchange(node.http, data)[9:12], b"%d" % status, data[:70])
    for data in b"", b"GET /", b"*1\r\n$4\r\nPING\r\n", bytes(range(256)), request("/" * 2**21):
        check(b" 200 " not in exchange(node.http, data), f"{data[:20]} is refused")
    wait_until(lambda: sockets_of(node) <= before, START_SECONDS, "all sockets are closed")
    check_eq(node.stop(), 0, "the exit status")


def test_a_late_reader_gets_its_whole_pipeline():
    node = with_http(Server()).start()
    client = node.client()
    ok(client, "CONFIG SET slowlog-log-slower-than 0")
    client.pipeline([["MGET"] + ["\1" * 128] * 30] * 128)
    ok(client, "CONFIG SET slowlog-log-slower-than -1")
    web = Web(node.http)
    body = web.expect(200, "/api/slowlog").encode()
    count = 8 * 2**20 // len(body) + 2  # That is more than the kernel buffers.
    with connect(node.http) as link:
        link.sendall(request("/api/slowlog") * count)
        link.shutdown(socket.SHUT_WR)
        for _ in range(2 * count):
            web.expect(200, "/api/status")
        check_eq(read_all(link).count(body), count, "whole responses")


def test_a_connection_beyond_the_limit_replaces_the_oldest():
    node = with_http(Server()).start()
    webs = [Web(node.http) for _ in range(CONNECTIONS)]
    for web in webs + webs + [Web(node.http)]:
        web.expect(200, "/healthz")
    check_eq(read_all(webs[0].link.sock), b"", "the oldest")
    webs[1].expect(200, "/healthz")


def test_a_crowd_of_requests_takes_turns_with_the_clients():
    node = with_http(Server()).start()
    client, webs = node.client(), [Web(node.http) for _ in range(100)]
    for web in webs:
        web.expect(200, "/healthz")
    # The node finds all this at once. The pipeline takes several turns, and has an INFO in each.
    with paused(node):
        for web in webs:
            web.send("/", "nobody:p")
        silent = b"CLIENT REPLY OFF\n" + b"X\n" * 1000 + b"CLIENT REPLY ON\n"
        client.send((b"INFO stats\n" + silent) * 25)
    infos = [client.read() for _ in range(50)][::2]
    counts = [int(re.search(rb"denied_auth:(\d+)", info)[1]) for info in infos]
    most = max(after - before for before, after in zip(counts, counts[1:]))
    check(most < len(webs) / 2, f"the client has waited for {most} requests at once")
    for web in webs:
        web.read(401, "a request of the crowd")


def test_a_thousand_idle_connections_keep_nobody_out():
    for node, context in (Server(), None), (TlsNode(), client_context()):

        def with_few_files():
            Server.preexec(node)
            resource.setrlimit(resource.RLIMIT_NOFILE, (512, 512))

        node.preexec = with_few_files
        with_http(node).start()
        idle = []
        for i in range(1000):
            idle.append(connect(node.http))
            idle[-1].sendall(b"" if i % 2 else b"\x16" if context else b"GET / HT")
            if i % 250 == 249:
                Web(node.http, context).expect(200, "/metrics")
        clients = [TlsClient(node.tls_port)] if context else [node.client() for _ in range(190)]
        for client in clients:
            check_eq(say(client, "PING"), "PONG", "a client")
        check("accept_paused" not in node.said(), "no port had to wait for descriptors")
        clients += [node.client() for _ in range(300)]
        await_line(node, "accept_paused")
        Web(node.http, context).expect(200, "/healthz")


def test_https_has_the_nodes_certificates():
    node = with_http(TlsNode()).start()
    check(b"use https" in exchange(node.http, request("/")), "plain text gets a hint")
    Web(node.http, client_context()).expect(200, "/metrics", Host="node")
    Web(node.http, client_context()).expect(421, "/metrics", Host="renewed")
    Web(node.http, client_context(None)).expect(200, "/healthz")
    Web(node.http, client_context(None)).expect(403, "/metrics")
    with contextlib.suppress(OSError):
        Web(node.http, client_context("alien")).expect(None, "/metrics")
    await_line(node, "tls_refused port=http", "unknown authority")
    files = f"tls-cert-file {path('renewed.crt')} tls-key-file {path('renewed.key')}"
    check_eq(ask(node, f"CONFIG SET {files}"), "OK", "the change")
    Web(node.http, client_context()).expect(200, "/metrics", Host="renewed")
    check_eq(node.stop(), 0, "the exit status")
    node.node_options += ["--http-auth-clients", "no"]
    Web(node.start().http, client_context(None)).expect(200, "/metrics")


def test_bad_options_are_refused():
    port = free_port()
    with socket.create_server((HOST, 0)) as taken:
        taken_port = taken.getsockname()[1]
        for words, hint in [
            (f"--http 0.0.0.0:{taken_port}", "a password (--requirepass-file), TLS"),
            (f"--http 0.0.0.0:{taken_port} --requirepass p", "needs TLS"),
            ("--http 7879", "HOST:PORT"),
            (f"--http localhost:{port}", "for clients or peers"),
            (f"--http {HOST}:{taken_port}", "--http: listen"),
            ("--http-hosts *test", "*.NAME"),
            ("--http-hosts db:80", "ports"),
            ("--http-auth-clients maybe", "yes and no"),
        ]:
            done = tool(BINARY, "server", "--data", temp_dir(), "--port", port, *words.split())
            check(done.returncode > 0 and hint in done.stderr, f"{words}: {done.stderr}")


def test_readiness_follows_the_life_of_a_node():
    first, second, third = [with_http(node) for node in Cluster(groups=1).nodes]
    joiner = with_http(Server(), "--join", f"{HOST}:{third.port}")
    joiner.spawn()
    first.spawn()
    await_readiness(joiner, "joining")
    check("\ndougong_cluster_formed 0\n" in Web(joiner.http).expect(200, "/metrics"), "metrics")
    Web(joiner.http).expect(200, "/")
    check("not-joined" in Web(joiner.http).expect(200, "/api/doctor"), "the verdict")
    Web(joiner.http).expect(503, "/api/status")
    check_eq(joiner.stop(), 0, "the exit status of a joiner")
    await_readiness(first, "not formed")
    second.spawn()
    third.spawn()
    first.cluster.wait_ready()
    await_readiness(first, "ok")
    client = first.client()
    ok(client, "FLUSHALL")
    ok(client, "DOUGONG LOAD BEGIN a")
    await_readiness(first, "loading")
    ok(client, "DOUGONG LOAD ABORT")
    third.kill()
    await_readiness(first, "ok")
    second.kill()
    await_readiness(first, "no majority")
    for target in "/healthz", "/", "/metrics", "/api/doctor":
        Web(first.http).expect(200, target)
    # The write cannot end without a majority, and so holds the stop up.
    client.send(client.encode("PING") + client.encode("SET", "a", "b"))
    client.read()
    first.process.send_signal(signal.SIGTERM)
    await_readiness(first, "stopping")
    Web(first.http).expect(200, "/healthz")


def test_a_change_of_the_users_leaves_nodes_ready():
    cluster = Cluster(groups=1)
    webs = [Web(with_http(node).http) for node in cluster.nodes]
    for node in cluster.start().nodes:
        await_readiness(node, "ok")
    client = cluster.nodes[0].client()
    for i in range(10):
        tell(client, f"ACL SETUSER user{i} on")
        while not has_input(client.socket):
            for web in webs:
                said = web.send("/readyz").link.getresponse().read()
                check(b"users" not in said, f"change {i}: {said}")
        check_eq(client.read(), "OK", "the change")


def test_local_prints_its_consoles_and_avoids_a_taken_port():
    local = Server()
    port = local.port = free_ports(4)
    words = f"local --nodes 2 --port {port} --http-port {port + 2} --data"
    local.argv = lambda: [BINARY, *words.split(), local.data]
    with socket.create_server((HOST, port + 3)):
        local.spawn()
        wait_until(lambda: "ready:" in local.said(), START_SECONDS, "the cluster is ready")
        ports = [int(p) for p in re.findall(r":(\d+)/", await_line(local, "console:")[0])]
        check_eq(ports[0], port + 2, "the port that was free")
        numbers = [json.loads(Web(p).expect(200, "/api/status"))["node"] for p in ports]
        check_eq(numbers, [1, 2], "the nodes behind the ports")
    check_eq(local.stop(), 0, "the exit status")


@long("adapters/mhd/")
def test_a_request_that_trickles_is_cut_off():
    node = with_http(Server()).start()
    kept = Web(node.http)
    kept.expect(200, "/healthz")
    began = time.monotonic()
    with connect(node.http) as link:
        link.sendall(b"GET /")
        wait_until(lambda: has_input(link, 200) or not link.send(b"a"), 60, "it is closed")
    check(time.monotonic() - began > 9.9, "it has had its time")
    kept.expect(200, "/healthz")


@long("adapters/mhd/", "src/node/http/", "src/gateway/session/inquiry.c", "src/node/readiness.c")
def test_waiting_requests_outlast_their_callers_an_outage_and_restarts():
    cluster = Cluster(groups=16)
    first, *others = [guarded(node) for node in cluster.nodes]
    cluster.start()

    def crowd(node):
        webs = [Web(node.http).send(target, ADMIN) for target in (WITH_KEYS + WITHOUT_KEYS) * 6]
        return webs + [Web(node.http).send("/", f"default:{i}") for i in range(CONNECTIONS)]

    def reset(webs):
        for web in webs:
            web.link.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            web.link.close()

    with paused(*others):
        reset(crowd(first))
        await_readiness(first, "no majority")
        check("missing nodes" in Web(first.http).expect(503, "/api/locks", ADMIN), "the reason")
    for node in cluster.nodes:
        await_readiness(node, "ok")
        webs = crowd(node)
        Web(node.http).expect(200, "/metrics", ADMIN)
        check_eq(node.stop(), 0, "the exit status")
        reset(webs)
        node.spawn()
        await_readiness(node, "ok")
        check_eq(ask(node, "SET a b"), "OK", "a write to a node that is ready")


if __name__ == "__main__":
    allow_files(8192)
    run([test for name, test in list(globals().items()) if name.startswith("test_")], 280)
