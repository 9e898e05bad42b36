#!/usr/bin/python3
"""python3-redis, ioredis and kazoo over TLS, with a client's certificate and a password."""

import os
import subprocess
from pathlib import Path

import harness  # noqa: F401 (It finds the modules below.)
import redis
from certificates import HOST, TlsNode, path
from kazoo.client import KazooClient
from lib import check, check_eq, free_port, run

HERE = Path(__file__).resolve().parent
WATCHDOG_SECONDS = 60
PASSWORD = "open sesame"
IOREDIS = """
const Redis = require("ioredis");
const read = (name) => require("fs").readFileSync(process.env[name]);
const tls = { ca: read("CA"), cert: read("CERT"), key: read("KEY") };
const options = { host: process.env.HOST, port: process.env.PORT, password: process.env.PASS, tls };
const [client, listener] = [new Redis(options), new Redis(options)];
(async () => {
  const heard = new Promise((resolve) => listener.on("message", (_, text) => resolve(text)));
  await listener.subscribe("news");
  const replies = await client.multi().set("k", "x".repeat(1 << 20)).get("k").exec();
  await client.publish("news", "hello");
  console.log(replies[1][1].length, await heard, await client.quit(), await listener.quit());
})();
"""


def start(*more: str) -> TlsNode:
    return TlsNode(more=["--requirepass", PASSWORD, *more]).start_closed()


def test_redis_py() -> None:
    client = redis.Redis(
        HOST,
        start().tls_port,
        password=PASSWORD,
        ssl=True,
        ssl_ca_certs=path("ca.crt"),
        ssl_certfile=path("app.crt"),
        ssl_keyfile=path("app.key"),
        ssl_check_hostname=True,
    )
    value = os.urandom(1 << 20)
    check_eq(client.pipeline().set("k", value).get("k").execute(), [True, value], "a transaction")
    listener = client.pubsub()
    listener.subscribe("news")
    check(listener.get_message(timeout=10), "no confirmation")
    client.publish("news", "hello")
    check_eq(listener.get_message(timeout=10)["data"], b"hello", "the message")


def test_ioredis() -> None:
    files = {"CA": path("ca.crt"), "CERT": path("app.crt"), "KEY": path("app.key")}
    place = {"HOST": HOST, "PORT": str(start().tls_port), "PASS": PASSWORD}
    done = subprocess.run(
        ["node", "-e", IOREDIS],
        cwd=HERE,
        env={**os.environ, **files, **place},
        capture_output=True,
        text=True,
        timeout=30,
    )
    check_eq((done.stdout, done.stderr), (f"{1 << 20} hello OK OK\n", ""), "what it prints")


def test_kazoo() -> None:
    """If replies shared a record, each round would wait 13 s for a ping, until the watchdog fires."""
    address = f"{HOST}:{free_port()}"
    start("--listen-zookeeper-tls", address)
    files = {"ca": path("ca.crt"), "certfile": path("app.crt"), "keyfile": path("app.key")}
    login = [("digest", f"default:{PASSWORD}")]
    client = KazooClient(address, 40, auth_data=login, use_ssl=True, **files)
    client.start()
    value = os.urandom(100_000)
    client.create("/a", value)
    check_eq(client.get("/a")[0], value, "the data")
    for version in range(10, 201, 10):
        pending = [client.set_async("/a", b"") for _ in range(10)]
        check_eq(pending[-1].get().version, version, "the version")
    client.stop()


if __name__ == "__main__":
    run([test_redis_py, test_ioredis, test_kazoo], WATCHDOG_SECONDS)
