"""Uses the features of RedisVL, and prints a line for each case. It needs RedisVL's own Python."""

import asyncio
import hashlib
import sys
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager

import numpy as np
from redisvl.exceptions import RedisSearchError
from redisvl.extensions.cache.embeddings import EmbeddingsCache
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import MessageHistory, SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import AsyncSearchIndex, SearchIndex
from redisvl.query import (
    AggregateHybridQuery,
    CountQuery,
    FilterQuery,
    TextQuery,
    VectorQuery,
    VectorRangeQuery,
)
from redisvl.query.filter import FilterExpression, Geo, GeoRadius, Num, Tag, Text
from redisvl.redis.utils import array_to_buffer
from redisvl.utils.vectorize import CustomVectorizer

DIMENSIONS = 32
COUNT = 60
JOBS = "builds engines", "engine driver", "sells houses"
PLACES = "10.75,59.91", "12.5,41.9"
# Each filter comes with what it means for the person with the number n.
FILTERS = {
    "a tag": (Tag("team") == "a-1", lambda n: n % 4 == 1),
    "one of some tags": (Tag("team") == ["a-1", "a-2"], lambda n: n % 4 in (1, 2)),
    "not a tag": (Tag("team") != "a-1", lambda n: n % 4 != 1),
    "a tag in quotes": (FilterExpression("@team:{'a-1' | \"a-2\"}"), lambda n: n % 4 in (1, 2)),
    "the end of a tag": (Tag("team") % "*3", lambda n: n % 4 == 3),
    "a missing tag": (Tag("boss").is_missing(), lambda n: n % 5 != 0),
    "a range": (Num("n").between(5, 20, inclusive="left"), lambda n: 5 <= n < 20),
    "not a number": (Num("n") != 7, lambda n: n != 7),
    "a phrase": (Text("job") == "engine driver", lambda n: n % 3 == 1),
    "not a phrase": (Text("job") != "engine driver", lambda n: n % 3 != 1),
    "single quotes": (Text("job") % "'engine driver'|'houses sells'", lambda n: n % 3 == 1),
    "apostrophes": (Text("job") % "driver'a sells'a|houses", lambda n: n % 3 == 2),
    "a wildcard": (Text("job") % "w'd?iv*'", lambda n: n % 3 == 1),
    "a stem": (Text("job") % "engine", lambda n: n % 3 != 2),
    "patterns": (Text("job") % "driv*|%%hoses%%", lambda n: n % 3 != 0),
    "a circle": (Geo("place") == GeoRadius(10.7, 59.9, 9, "km"), lambda n: n % 2 == 0),
    "and with or": (
        ((Num("n") < 9) | (Num("n") >= 50)) & (Tag("team") == "a-0"),
        lambda n: (n < 9 or n >= 50) and n % 4 == 0,
    ),
}
DISTANCES = {
    "cosine": lambda a, b: 1 - a @ b / np.linalg.norm(a) / np.linalg.norm(b),
    "l2": lambda a, b: (a - b) @ (a - b),
    "ip": lambda a, b: 1 - a @ b,
}


def embed(text: str, **_: object) -> list[float]:
    """A text's vector is the sum of the hashes of its words."""
    hashes = [np.frombuffer(hashlib.sha256(w.encode()).digest(), np.int8) for w in text.split()]
    return (np.sum(hashes, axis=0) / 128).tolist()


VECTORIZER = CustomVectorizer(embed)


def same(got: object, wanted: object) -> None:
    assert got == wanted, f"got {got}, wanted {wanted}"


@contextmanager
def case(name: str) -> Iterator[None]:
    try:
        yield
        print(f"ok {name}")
    except Exception:  # A case may fail in any way.
        print(f"FAIL {name}: {traceback.format_exc(limit=-3)}")


@contextmanager
def refused(name: str, hint: str) -> Iterator[None]:
    with case(f"RedisVL, refused: {name}"):
        try:
            yield
        except RedisSearchError as error:
            assert hint in str(error), error
        else:
            raise AssertionError("it was accepted")


def create_people(url: str, storage: str, **vector: str) -> SearchIndex:
    vector = {"algorithm": "flat", "distance_metric": "cosine", "datatype": "float32"} | vector
    fields = [
        {"name": "n", "type": "numeric", "attrs": {"sortable": True}},
        {"name": "team", "type": "tag"},
        {"name": "boss", "type": "tag", "attrs": {"index_missing": True}},
        {"name": "job", "type": "text", "attrs": {"weight": 2}},
        {"name": "place", "type": "geo"},
        {"name": "v", "type": "vector", "attrs": {"dims": DIMENSIONS, **vector}},
    ]
    head = {"name": "people", "prefix": "person", "storage_type": storage}
    index = SearchIndex.from_dict({"index": head, "fields": fields}, redis_url=url)
    index.create(overwrite=True, drop=True)
    people = []
    for n in range(COUNT):
        v = embed(f"p{n}")
        person = {"n": n, "team": f"a-{n % 4}", "job": JOBS[n % 3], "place": PLACES[n % 2]}
        person["v"] = array_to_buffer(v, vector["datatype"]) if storage == "hash" else v
        people.append(person | ({"boss": "yes"} if n % 5 == 0 else {}))
    index.load(people, id_field="n")
    return index


def distances(metric: str = "cosine") -> dict[int, float]:
    """Returns the distance of each person from the text "query", the nearest first."""
    query = np.array(embed("query"))
    found = {n: DISTANCES[metric](query, np.array(embed(f"p{n}"))) for n in range(COUNT)}
    return dict(sorted(found.items(), key=lambda pair: pair[1]))


def numbers(results: list[dict]) -> list[int]:
    return [int(result["n"]) for result in results]


def nearest(count: int, **more: object) -> VectorQuery:
    return VectorQuery(embed("query"), "v", ["n"], num_results=count, **more)


def use_filters(url: str, storage: str) -> None:
    index = create_people(url, storage)
    order = list(distances())
    for name, (expression, holds) in FILTERS.items():
        with case(f"RedisVL: {storage}, {name}"):
            wanted = [n for n in range(COUNT) if holds(n)]
            query = FilterQuery(expression, ["n"], num_results=COUNT, sort_by="n")
            same(numbers(index.query(query)), wanted)
            same(index.query(CountQuery(expression)), len(wanted))
            found = index.query(nearest(5, filter_expression=expression))
            same(numbers(found), [n for n in order if holds(n)][:5])
    with case(f"RedisVL: {storage}, a range of distances"):
        radius = float(np.mean(list(distances().values())[19:21]))
        query = VectorRangeQuery(
            embed("query"), "v", ["n"], Num("n") < 30, distance_threshold=radius, num_results=COUNT
        )
        same(numbers(index.query(query)), [n for n in order[:20] if n < 30])
    with case(f"RedisVL: {storage}, pages and batches"):
        pages = index.paginate(FilterQuery(Num("n") >= 0, ["n"], sort_by="n"), page_size=7)
        same([n for page in pages for n in numbers(page)], list(range(COUNT)))
        same(
            list(map(numbers, index.batch_query([nearest(1), nearest(3)]))), [order[:1], order[:3]]
        )
    with case(f"RedisVL: {storage}, whole documents"):
        same([p["job"] for p in index.query(FilterQuery(Num("n") == 1))], [JOBS[1]])
    with case(f"RedisVL: {storage}, the schema is read back"):
        same(SearchIndex.from_existing("people", redis_url=url).schema, index.schema)
        same(int(index.info()["num_docs"]), COUNT)
    with case(f"RedisVL: {storage}, asyncio"):
        same(numbers(asyncio.run(query_with_asyncio(url))), order[:4])
    with case(f"RedisVL: {storage}, clearing and deleting"):
        same(index.drop_documents(["1", "2"]), 2)
        same(index.clear(), COUNT - 2)
        same(index.query(nearest(5)), [])
        index.delete()
        same(index.exists(), False)


async def query_with_asyncio(url: str) -> list[dict]:
    async with await AsyncSearchIndex.from_existing("people", redis_url=url) as index:
        return await index.query(nearest(4))


def use_vectors(url: str) -> None:
    for storage, algorithm, metric, datatype in [
        ("hash", "hnsw", "cosine", "float16"),
        ("hash", "flat", "l2", "float64"),
        ("hash", "hnsw", "ip", "bfloat16"),
        ("json", "hnsw", "l2", "float32"),
    ]:
        with case(f"RedisVL: {storage}, {algorithm}, {metric}, {datatype}"):
            index = create_people(
                url, storage, algorithm=algorithm, distance_metric=metric, datatype=datatype
            )
            tuning = {"ef_runtime": 20} if algorithm == "hnsw" else {}
            found = index.query(nearest(10, dtype=datatype, **tuning))
            wanted = distances(metric)
            same(numbers(found), list(wanted)[:10])
            for hit in found:
                assert abs(float(hit["vector_distance"]) - wanted[int(hit["n"])]) < 1e-4, hit


def open_cache(url: str, name: str) -> SemanticCache:
    fields = [{"name": "user", "type": "tag"}]
    return SemanticCache(name, 0.3, vectorizer=VECTORIZER, filterable_fields=fields, redis_url=url)


def answers(cache: SemanticCache, prompt: str, **more: object) -> list[str]:
    return [hit["response"] for hit in cache.check(prompt, num_results=5, **more)]


def use_caches(url: str) -> None:
    question = "what is the capital of France"
    cache = open_cache(url, "answers")
    with case("RedisVL: the cache answers a similar question"):
        key = cache.store(question, "Paris", metadata={"n": 1}, filters={"user": "ann"})
        same(answers(cache, f"{question} please"), ["Paris"])
        same(answers(cache, "how do whales sing"), [])
        same(answers(cache, question, filter_expression=Tag("user") == "bob"), [])
    with case("RedisVL: the cache is opened again, updated and cleared"):
        again = open_cache(url, "answers")
        again.update(key, metadata={"n": 2})
        same(again.check(question)[0]["metadata"], {"n": 2})
        again.clear()
        same(answers(cache, question), [])
    with case("RedisVL: an expired answer is not found"):
        cache.store(question, "Paris", ttl=1)
        time.sleep(1.1)
        same(answers(cache, question), [])
    with case("RedisVL: the cache of embeddings"):
        vectors = EmbeddingsCache(redis_url=url)
        vectors.set(question, "hashes", embed(question))
        same(vectors.get(question, "hashes")["embedding"], embed(question))


def use_histories(url: str) -> None:
    texts = ["red fox runs", "blue whale sings", "green sea turtle"]
    semantic = SemanticMessageHistory("talks", "s-1", vectorizer=VECTORIZER, redis_url=url)
    for history in MessageHistory("chats", "s-1", redis_url=url), semantic:
        with case(f"RedisVL: {type(history).__name__}"):
            for text in texts:
                history.add_message({"role": "user", "content": text})
            history.add_message({"role": "user", "content": texts[1]}, session_tag="s-2")
            same(history.get_recent(top_k=2, as_text=True), texts[1:])
            history.drop()
            same(history.count(), 2)
    with case("RedisVL: relevant messages"):
        same(semantic.get_relevant("blue whale sings well", as_text=True), [texts[1]])


def try_what_is_left_out(url: str) -> None:
    index = create_people(url, "hash")
    with refused("TextQuery", "not scored by relevance"):
        index.query(TextQuery("engine", "job", stopwords=None))
    with refused("AggregateHybridQuery", "no aggregations"):
        index.query(AggregateHybridQuery("engine", "job", embed("query"), "v", stopwords=None))
    with refused("SemanticRouter", "no aggregations"):
        routes = [Route(name="animals", references=["red fox"])]
        SemanticRouter("router", routes, VECTORIZER, redis_url=url)("red fox")


if __name__ == "__main__":
    use_filters(sys.argv[1], "hash")
    use_filters(sys.argv[1], "json")
    for use in use_vectors, use_caches, use_histories, try_what_is_left_out:
        use(sys.argv[1])
