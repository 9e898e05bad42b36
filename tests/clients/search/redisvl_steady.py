"""Uses RedisVL's index and cache in rounds, in the manner of steady.js."""

import itertools
import sys
from pathlib import Path

from redisvl.query import CountQuery, VectorQuery
from redisvl.query.filter import Num
from redisvl_cases import COUNT, answers, create_people, embed, numbers, open_cache, same

choice, *urls = sys.argv[1:]
indexes = [create_people(url, "json") for url in urls]
caches = [open_cache(url, "answers") for url in urls]
for n in itertools.count(COUNT):
    position = int(Path(choice).read_text())
    index, cache = indexes[position], caches[position]
    index.load([{"n": n, "v": embed(f"p{n}")}], id_field="n")
    same(index.query(CountQuery(Num("n") >= 0)), n + 1)
    cache.store(f"q{n}", str(n))
    for asked in n, (COUNT + n) // 2:
        query = VectorQuery(embed(f"p{asked}"), "v", ["n"], num_results=1)
        same(numbers(index.query(query)), [asked])
        same(answers(cache, f"q{asked}")[:1], [str(asked)])
    print(f"round on {position}", flush=True)
