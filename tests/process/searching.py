"""Random documents and queries for the tests of search, and a filter that says what each finds."""

import fnmatch
import json
import math
import random
import struct
from collections.abc import Callable, Iterable
from typing import Any

from cluster import as_dict
from lib import Client, ReplyError, Server, check, check_eq, shorten, wait_until

Document = dict[str, Any]
Query = tuple[str, Callable[[Document], bool]]

BUILD_SECONDS = 60
TRANSIENT = ("TRYAGAIN", "CLUSTERDOWN")
STEMS = {"running": "run", "runs": "run", "cats": "cat", "walked": "walk"}
WORDS = [*STEMS, "run", "cat", "car", "walk", "wall", "größe", "東京"]
TAGS = ["red", "Green", "dark red", "a-b", "redder", "é"]
EARTH_KM = 6372.797560856
FIELDS = {
    "n": "NUMERIC",
    "g": "TAG",
    "t": "TEXT",
    "u": "TEXT NOSTEM",
    "p": "GEO",
    "v": "VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2",
}


class Resp3(Client):
    def __init__(self, node: Server) -> None:
        super().__init__(node.port)
        self.call("HELLO", 3)

    def read(self) -> Any:
        while self.at == len(self.buffer):
            self._fill()
        if self.buffer[self.at] not in b"%~,":
            return super().read()
        line = self._line()
        if line[:1] == b",":
            return float(line[1:])
        if line[:1] == b"~":
            return {self.read() for _ in range(int(line[1:]))}
        return dict((text_of(self.read()), self.read()) for _ in range(int(line[1:])))


def text_of(reply: Any) -> Any:
    return reply.decode() if isinstance(reply, bytes) else reply


def packed(vector: Iterable[float], code: str = "f") -> bytes:
    return b"".join(struct.pack("<" + code, number) for number in vector)


def send(client: Client, commands: Iterable[Any]) -> None:
    """Each command is a text or a sequence of words, and none may fail."""
    calls = [command.split() if isinstance(command, str) else command for command in commands]
    for at in range(0, len(calls), 500):
        for call, reply in zip(calls[at:], client.pipeline(calls[at : at + 500])):
            if isinstance(reply, ReplyError):
                raise AssertionError(f"{shorten(call)}: {reply}")


def search(client: Client, *words: Any) -> tuple[int, list[tuple[str, dict[str, Any]]]]:
    """Returns the total and each key with its content, in both protocols."""
    reply = client.call("FT.SEARCH", *words)
    if isinstance(reply, ReplyError):
        raise AssertionError(f"FT.SEARCH {shorten(words)}: {reply}")
    if isinstance(reply, dict):
        hits = [(hit["id"].decode(), hit.get("extra_attributes", {})) for hit in reply["results"]]
        return reply["total_results"], hits
    if "NOCONTENT" in words:
        return reply[0], [(key.decode(), {}) for key in reply[1:]]
    return reply[0], [(key.decode(), as_dict(c)) for key, c in zip(reply[1::2], reply[2::2])]


def found(client: Client, index: str, query: str, *more: Any) -> list[str]:
    total, hits = search(client, index, query, "NOCONTENT", "LIMIT", 0, 100_000, *more)
    check_eq(total, len(hits), f"the total of {query:.200}")
    return [key for key, _ in hits]


def index_info(client: Client, index: str) -> dict[str, Any]:
    reply = client.call("FT.INFO", index)
    check(reply, f"FT.INFO {index}")
    return reply if isinstance(reply, dict) else as_dict(reply)


def wait_built(client: Client, index: str) -> None:
    def answers() -> Any:
        reply = client.call("FT.SEARCH", index, "*", "LIMIT", 0, 0)
        check(not isinstance(reply, ReplyError) or reply.startswith(TRANSIENT), str(reply))
        return reply

    wait_until(answers, BUILD_SECONDS, f"{index} answers")


def kilometers(a: tuple[float, float], b: tuple[float, float]) -> float:
    (x, y), (u, v) = (map(math.radians, point) for point in (a, b))
    half = math.sin((v - y) / 2) ** 2 + math.cos(y) * math.cos(v) * math.sin((u - x) / 2) ** 2
    return 2 * EARTH_KM * math.asin(math.sqrt(half))


def edits(a: str, b: str) -> int:
    row = list(range(len(b) + 1))
    for i, x in enumerate(a):
        above, row = row, [i + 1]
        for j, y in enumerate(b):
            row.append(min(above[j] + (x != y), above[j + 1] + 1, row[j] + 1))
    return row[-1]


def squared(a: Iterable[float], b: Iterable[float]) -> float:
    return sum((x - y) ** 2 for x, y in zip(a, b))


class Library:
    """An index, and what its keys should be. Any field of a document may be missing."""

    def __init__(self, seed: int, kind: str = "HASH", name: str = "") -> None:
        self.random = random.Random(seed)
        self.kind = kind
        self.name = name or kind.lower()
        self.documents: dict[str, Document] = {}

    def create(self, client: Client) -> None:
        path = "$.{0} AS {0}" if self.kind == "JSON" else "{0}"
        schema = " ".join(f"{path.format(name)} {kind}" for name, kind in FIELDS.items())
        send(
            client, [f"FT.CREATE {self.name} ON {self.kind} PREFIX 1 {self.name}: SCHEMA {schema}"]
        )

    def place(self) -> tuple[float, float]:
        """Some lie on both sides of the date line, and some far north."""
        x, y = self.random.choice([(0, 0), (180, -30), (10, 83)])
        return (x + self.random.uniform(-2, 2) + 180) % 360 - 180, y + self.random.uniform(-2, 2)

    def vector(self) -> list[int]:
        return [self.random.randint(-9, 9) for _ in range(3)]

    def write(self, key: str) -> tuple[Any, ...]:
        """Returns a command that changes the key, and assumes that it is carried out."""
        r = self.random
        values = {
            "n": r.randint(-20, 20) / 2,
            "g": r.sample(TAGS, r.randint(1, 3)),
            "t": r.choices(WORDS, k=r.randint(1, 5)),
            "u": r.choices(WORDS, k=2),
            "p": self.place(),
            "v": self.vector(),
        }
        new = {name: value for name, value in values.items() if r.random() < 0.85}
        stored = {**values, "p": "%r,%r" % values["p"], "u": " ".join(values["u"]).title()}
        stored["t"] = r.choice([" ", ", ", " the "]).join(values["t"])
        if self.kind == "JSON":
            self.documents[key] = new
            return "JSON.SET", key, "$", json.dumps({name: stored[name] for name in new})
        self.documents.setdefault(key, {}).update(new)
        stored |= {"g": " , ".join(values["g"]), "v": packed(values["v"])}
        return "HSET", key, "other", 1, *(word for name in new for word in (name, stored[name]))

    def fill(self, client: Client, count: int) -> None:
        send(client, [self.write(f"{self.name}:{number}") for number in range(count)])

    def change(self, client: Client, count: int) -> None:
        commands = []
        for _ in range(count):
            key = f"{self.name}:{self.random.randrange(len(self.documents) + count)}"
            if self.random.random() < 0.3:
                self.documents.pop(key, None)
                commands.append(("DEL", key))
            else:
                commands.append(self.write(key))
        send(client, commands)

    def word_query(self) -> Query:
        r = self.random
        word, other = r.choices(WORDS, k=2)
        fields = r.choice(["t", "u", "tu"])

        def has_stem(field: str, words: list[str]) -> bool:
            stems = [STEMS.get(w, w) for w in words if field == "t"]
            return word in words or STEMS.get(word, word) in stems

        def like(pattern: str) -> Any:
            return lambda _, words: any(fnmatch.fnmatch(w.casefold(), pattern) for w in words)

        folded = word.casefold()
        text, holds = r.choice(
            [
                (word.upper(), has_stem),
                (f"{folded[:2]}*", like(f"{folded[:2]}*")),
                (f"*{folded[-2:]}", like(f"*{folded[-2:]}")),
                (f"*{folded[1:3]}*", like(f"*{folded[1:3]}*")),
                (f"w'{folded[0]}*{folded[-1]}'", like(f"{folded[0]}*{folded[-1]}")),
                ("w'?a?'", like("?a?")),
                (f"%{word}%", lambda _, words: any(edits(w, word) <= 1 for w in words)),
                (f'"{word} {other}"', lambda _, words: (word, other) in zip(words, words[1:])),
            ]
        )
        named = r.choice(["", "@t|u:"]) if fields == "tu" else f"@{fields}:"
        return f"{named}({text})", lambda d: any(holds(f, d.get(f, [])) for f in fields)

    def field_query(self) -> Query:
        r = self.random
        low, high = sorted(r.randint(-22, 22) / 2 for _ in range(2))
        tags, name = r.sample(TAGS, r.randint(1, 2)), r.choice(list(FIELDS))
        escaped = " | ".join(tag.upper().replace("-", r"\-").replace(" ", r"\ ") for tag in tags)
        center, km = self.place(), r.choice([20, 150, 400, 9000])
        choices: list[tuple[str, Any]] = [
            (f"@n:[{low} {high}]", lambda n: low <= n <= high),
            (f"@n:[({low} ({high}]", lambda n: low < n < high),
            (f"@n:[-inf {high}]", lambda n: n <= high),
            (f"@n:[{low}]", lambda n: n == low),
            (f"@n>{low}", lambda n: n > low),
            (f"@n<={high}", lambda n: n <= high),
            (f"@g:{{{escaped}}}", lambda own: bool(set(own) & set(tags))),
            (f'@g:{{"{tags[0]}"}}', lambda own: tags[0] in own),
            ("@g:{red*}", lambda own: any(tag.startswith("red") for tag in own)),
            ("@g:{*red}", lambda own: any(tag.endswith("red") for tag in own)),
            (f"@p:[{center[0]} {center[1]} {km} km]", lambda p: kilometers(p, center) <= km),
            ("@v:[VECTOR_RANGE 60 $zero]", lambda v: squared(v, [0, 0, 0]) <= 60),
        ]
        if r.random() < 0.1:
            return f"ismissing(@{name})", lambda d: name not in d
        text, holds = r.choice(choices)
        return text, lambda d: text[1] in d and holds(d[text[1]])

    def query(self, depth: int = 2) -> Query:
        way = self.random.randrange(6 if depth > 0 else 3)
        if way < 3:
            return self.field_query() if way > 0 else self.word_query()
        (left, first), (right, second) = self.query(depth - 1), self.query(depth - 1)
        if way == 3:
            return f"-({left})", lambda d: not first(d)
        if way == 4:
            return f"({left}) ({right})", lambda d: first(d) and second(d)
        return f"({left}) | ({right})", lambda d: first(d) or second(d)

    def verify(self, client: Client, queries: int = 15) -> None:
        """Each query is asked alone, and as the filter of KNN."""
        everything: Query = "*", lambda _: True
        for text, holds in [everything, *(self.query() for _ in range(queries))]:
            to = self.vector()
            more = "DIALECT", 2, "PARAMS", 4, "zero", packed([0, 0, 0]), "to", packed(to)
            wanted = sorted(key for key, document in self.documents.items() if holds(document))
            got = found(client, self.name, text, *more)
            check_eq(sorted(set(got) ^ set(wanted)), [], f"keys that differ for {text}")
            check_eq(got, wanted, f"the order of {text}")
            vectors = [(self.documents[key].get("v"), key) for key in wanted]
            nearest = [key for _, key in sorted((squared(v, to), k) for v, k in vectors if v)]
            text = f"({text})=>[KNN 7 @v $to]"
            check_eq(found(client, self.name, text, *more), nearest[:7], text)
        check_eq(int(index_info(client, self.name)["num_docs"]), len(self.documents), "num_docs")
        listed = sorted(key.decode() for key in client.call("KEYS", f"{self.name}:*"))
        check_eq(listed, sorted(self.documents), "KEYS")


def libraries(client: Client, seed: int, count: int) -> list[Library]:
    """The index of hashes sees its keys come, and that of JSON documents is built over them."""
    hashes, documents = Library(seed), Library(seed + 1, "JSON")
    hashes.create(client)
    hashes.fill(client, count)
    documents.fill(client, count)
    documents.create(client)
    wait_built(client, documents.name)
    return [hashes, documents]
