"""The clients in Python for failover.py, set up as docs/build/connecting.md says."""

import itertools
import json
import os
import sys
import threading
import time

import redis

SETTINGS = json.loads(os.environ["FAILOVER"])
HOST, PASSWORD, TLS, SETS = (SETTINGS[name] for name in ("host", "password", "tls", "sets"))
NODES = [(HOST, port) for port in SETTINGS["ports"]]
LOGIN = {"password": PASSWORD}
if TLS:
    LOGIN.update(ssl=True, ssl_ca_certs=TLS["ca"], ssl_certfile=TLS["cert"], ssl_keyfile=TLS["key"])
FOR_SENTINELS = {**LOGIN, "socket_timeout": 1, "retry": None}
PAUSE_SECONDS = 0.03


def sentinel(**more):
    sentinels = redis.Sentinel(NODES, sentinel_kwargs=FOR_SENTINELS)
    return sentinels.master_for("mymaster", socket_timeout=3, **LOGIN, **more).sadd


def sentinel_port():
    nodes = [(HOST, port) for port in SETTINGS["sentinelPorts"]]
    sentinels = redis.Sentinel(nodes, sentinel_kwargs={**FOR_SENTINELS, "password": None})
    return sentinels.master_for("mymaster", socket_timeout=3, **LOGIN).sadd


def cluster():
    login = {**LOGIN, "socket_timeout": 3}
    if redis.VERSION >= (5,):
        nodes = [redis.cluster.ClusterNode(HOST, port) for port in SETTINGS["clusterPorts"]]
        return redis.RedisCluster(startup_nodes=nodes, **login).sadd
    # 4.3 cannot open a connection to a startup node later on, also with Redis Cluster.
    nodes = [
        redis.cluster.ClusterNode(HOST, port, redis_connection=redis.Redis(HOST, port, **login))
        for port in SETTINGS["clusterPorts"]
    ]
    return redis.RedisCluster(startup_nodes=nodes, dynamic_startup_nodes=False, **login).sadd


def haproxy():
    return redis.Redis(HOST, SETTINGS["balancerPort"], **LOGIN).sadd


def django():
    from django.conf import settings
    from django.core.cache import cache

    options = {
        "CLIENT_CLASS": "django_redis.client.SentinelClient",
        "SENTINELS": NODES,
        "SENTINEL_KWARGS": FOR_SENTINELS,
        "PASSWORD": PASSWORD,
        "SOCKET_TIMEOUT": 3,
    }
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": "redis://mymaster/0"}
    settings.configure(
        DJANGO_REDIS_CONNECTION_FACTORY="django_redis.pool.SentinelConnectionFactory",
        CACHES={"default": {**backend, "OPTIONS": options}},
    )

    def add(key, member):
        cache.set(member, member)  # A wrong value from the "replica" shows as a lost write.
        cache.client.get_client().sadd(key, str(cache.get(member)))

    return add


def celery():
    from celery import Celery

    app = Celery()
    app.conf.broker_url = ";".join(f"sentinel://:{PASSWORD}@{host}:{port}" for host, port in NODES)
    app.conf.broker_transport_options = {
        "master_name": "mymaster",
        "sentinel_kwargs": FOR_SENTINELS,
        "socket_timeout": 3,
    }

    def add(key, member):
        with app.producer_or_acquire() as producer:
            app.send_task("note", [member], producer=producer)
            producer.channel.client.sadd(key, member)

    return add


CLIENTS = {
    "sentinel": sentinel,
    "sentinel-resp3": lambda: sentinel(protocol=3),
    "sentinel-port": sentinel_port,
    "cluster": cluster,
    "haproxy": haproxy,
    "django": django,
    "celery": celery,
}


def write(name):
    add = None
    for number in itertools.count():
        while True:
            time.sleep(PAUSE_SECONDS)
            try:
                add = add or CLIENTS[name.partition("/")[2]]()
                add(SETS[number % len(SETS)], f"{name} {number}")
                break
            except Exception as error:  # Each library has classes of its own.
                print(name, repr(error), file=sys.stderr)
        os.write(1, f"{name} {number}\n".encode())


for client in sys.argv[1:]:
    threading.Thread(target=write, args=[client]).start()
threading.Event().wait()  # Some libraries cannot be imported once the main thread has ended.
