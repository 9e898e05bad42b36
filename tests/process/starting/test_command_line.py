#!/usr/bin/env python3
"""The command line as people type it."""

import json
import os
import socket
import subprocess
import threading
from pathlib import Path

import helpers  # noqa: F401
from certificates import TlsNode, await_line, node_files, path
from lib import (
    BINARY,
    PEER_DISTANCE,
    REPLY_SECONDS,
    Server,
    check,
    check_eq,
    free_port,
    run,
    temp_dir,
    wait_until,
)

WATCHDOG_SECONDS = 120
PASSWORD = "p@ss,w/rd"


def dougong(*words, auth=""):
    done = subprocess.run(
        [BINARY, *words],
        capture_output=True,
        text=True,
        timeout=REPLY_SECONDS,
        env={**os.environ, "DOUGONG_AUTH": auth},
    )
    return done.returncode, done.stdout, done.stderr


def must(*words, **more):
    status, out, complaint = dougong(*words, **more)
    check_eq((status, complaint), (0, ""), f"{words}")
    return out


def arguments_of(process):
    return Path(f"/proc/{process.pid}/cmdline").read_text()


def test_each_verb_has_its_own_help():
    listed = must("--help").splitlines()
    check(len(listed) <= 50, f"--help has {len(listed)} lines")
    headings = [line for line in listed if line.endswith(":")][:5]
    check_eq(headings, ["Run:", "Inspect:", "Change:", "Back up and move:", "Repair:"], "groups")
    verbs = [line.split()[0] for line in listed if line.startswith("  ")]
    check({"server", "status", "help", "version"} <= set(verbs), f"the verbs: {verbs}")
    for verb in verbs:
        text = must(verb, "--help")
        check(text.startswith(f"Usage: dougong {verb}"), text)
        check_eq("--log-size" in text, verb == "server", f"--log-size in the help of {verb}")
        check(verb in ("help", "version") or dougong(verb, "--nosuch")[0] == 2, f"{verb} runs")
    check_eq(must("help", "drain"), must("drain", "1", "--force", "--help"), "help drain")
    check_eq(must("version"), must("--version"), "version")
    for words in (["stauts"], ["help", "stauts"], ["stauts", "--help"]):
        wanted = (2, "", "dougong: stauts: unknown verb; did you mean status?\n")
        check_eq(dougong(*words), wanted, f"{words}")


def test_a_node_takes_values_as_people_write_them():
    node = Server()
    node.node_options = [f"--listen=LOCALHOST:{free_port()}", "--log-size=1.5G"]
    node.node_options += ["--down-out", "5", "min", "--request-timeout=5s", "--cache-memory", "512"]
    node.start()
    must("status", "--connect", node.node_options[0].partition("=")[2])
    said = Path(node.output).read_text()
    check("--cache-memory 512 has no unit, so it is 512 bytes; did you mean 512mb?" in said, said)


def test_several_nodes_are_asked_in_turn():
    node = Server().start()
    dead, live = f"127.0.0.1:{free_port()}", f"127.0.0.1:{node.port}"
    wait_until(lambda: dougong("ring", "--connect", live)[0] == 0, REPLY_SECONDS, "the first map")
    for words in (["status"], ["ring"], ["drain", "1", "--undo"]):
        must(*words, f"--connect={dead},{live}")
    node.kill()
    status, _, complaint = dougong("status", f"--connect={dead},{live}")
    check_eq((status, complaint.count("\n")), (1, 1), complaint)
    check(dead in complaint and live in complaint, complaint)


def test_passwords_come_from_urls_files_and_the_environment():
    node = TlsNode(more=["--tls-auth-clients", "no"]).start()
    with node.client() as client:
        check_eq(client.call("ACL", "SETUSER", "ops", "on", ">other", "+@all"), "OK", "SETUSER")
        check_eq(client.call("CONFIG", "SET", "requirepass", PASSWORD), "OK", "the password")
    at = f"127.0.0.1:{node.port}"
    saved = f"\ufeff{PASSWORD}\r\n"
    file = Path(temp_dir(), "password")
    file.write_bytes(saved.encode())
    must("status", "--connect", at, auth=saved)
    must("status", "--connect", at, "--pass-file", file, auth="wrong")
    must("status", "--connect", f"redis://ops@{at}", auth="other")
    for login in (f":{PASSWORD}", PASSWORD, "default:p%40ss%2Cw%2Frd", "ops:other"):
        must("status", "--connect", f"redis://{login}@{at}/0")
    secure = f"rediss://ops:other@127.0.0.1:{node.tls_port}"
    check(json.loads(must("nodes", "--json", "--connect", secure, "--cacert", path("ca.crt"))), "")
    status, _, complaint = dougong("status", "--connect", f"redis://ops:secret@{at}")
    check(status == 1 and "WRONGPASS" in complaint and "secret" not in complaint, complaint)
    for words, more in ((["--pass-file", f"{file}.none"], {}), ([], {"auth": "x" * 513})):
        check_eq(dougong("status", "--connect", at, *words, **more)[0], 2, f"{words}")


def test_ps_shows_no_password():
    with socket.create_server(("127.0.0.1", 0)) as mute:
        mute.settimeout(REPLY_SECONDS)
        at = f"127.0.0.1:{mute.getsockname()[1]}"
        for words in (
            ["--connect", at, "--pass=secret"],
            ["--connect", f"redis://u:secret@{at}"],
            [f"--connect=redis://:secret@{at}"],
        ):
            process = subprocess.Popen([BINARY, "status", *words], stderr=subprocess.DEVNULL)
            with mute.accept()[0]:
                shown = arguments_of(process)
            process.wait(REPLY_SECONDS)
            check(at in shown and "secret" not in shown, shown)


def guest_of(port, *options):
    guest = Server(node_options=["--join", f"127.0.0.1:{port}", *options])
    guest.spawn()
    return guest


def test_join_finds_any_peer_port_from_any_port_for_clients():
    for tls in ([], ["--tls-cluster", "yes", *node_files()]):
        options = ["--requirepass", PASSWORD, *tls]
        first = TlsNode(more=["--peer", f"127.0.0.1:{free_port()}", *options])
        first.spawn()
        for guest in [guest_of(port, *options) for port in (first.port, first.tls_port)]:
            await_line(guest, "joined node=")


def test_join_guesses_the_peer_port_of_a_node_that_does_not_tell():
    """The answers are those of an older build, and two that are damaged."""
    answers = [b"-ERR unknown command\r\n", b"+PEER-ADDRESS x\r\n", b"+PEER-ADDRESS " + b"x" * 999]

    def serve(listener, answer):
        for _ in ("hello", "question"):
            with listener.accept()[0] as connection:
                connection.recv(4096)
                connection.sendall(answer)

    for answer in answers:
        port = free_port()
        with socket.create_server(("127.0.0.1", port)) as old:
            with socket.create_server(("127.0.0.1", port + PEER_DISTANCE)) as peers:
                peers.settimeout(REPLY_SECONDS)
                threading.Thread(target=serve, args=(old, answer), daemon=True).start()
                guest = guest_of(port)
                with peers.accept()[0] as connection:
                    check_eq(connection.recv(8), b"DGONGPER", "the greeting")
                guest.kill()


if __name__ == "__main__":
    run(
        [test for name, test in list(globals().items()) if name.startswith("test_")],
        WATCHDOG_SECONDS,
    )
