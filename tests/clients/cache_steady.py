"""redis-py 7 for test_many_cores.py: cache_steady.py URL. It prints a line whenever its cache
has the value that another connection has written. It outlasts lost connections, but no error."""

import itertools
import sys
import time

import redis
from redis.cache import CacheConfig

cached = redis.Redis.from_url(sys.argv[1], protocol=3, cache_config=CacheConfig())
writer = redis.Redis.from_url(sys.argv[1])
for number in itertools.count():
    try:
        writer.set("cached", number)
        while cached.get("cached") != b"%d" % number or cached.get_cache().size == 0:
            time.sleep(0.01)
        print(number, flush=True)
    except redis.ConnectionError:
        pass
    time.sleep(0.1)
