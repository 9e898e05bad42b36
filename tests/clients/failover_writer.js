// The clients in JavaScript for failover.py, set up as docs/build/connecting.md says.
"use strict";

const { readFileSync } = require("fs");
const { setTimeout: sleep } = require("timers/promises");
const Redis = require("ioredis");
const { createCluster, createSentinel } = require("redis");

const PAUSE_MS = 30;
const settings = JSON.parse(process.env.FAILOVER);
const password = settings.password ?? undefined;
const files = Object.entries(settings.tls ?? {}).map(([name, path]) => [name, readFileSync(path)]);
const tls = settings.tls ? Object.fromEntries(files) : undefined;
const nodesAt = (ports) => ports.map((port) => ({ host: settings.host, port }));
const complain = (error) => console.error(String(error));
console.log = complain; // node-redis prints errors there.

function ofIoredis(client) {
  client.on("error", complain);
  return (key, member) => client.sadd(key, member);
}

async function ofNodeRedis(client) {
  await client.on("error", complain).connect();
  return (key, member) => client.sAdd(key, member);
}

function nodeRedisSentinel(RESP, ports = settings.ports, login = { password }) {
  const socket = { reconnectStrategy: false, socketTimeout: 3000, tls: Boolean(tls), ...tls };
  const options = { password, pingInterval: 1000, socket };
  return createSentinel({
    RESP,
    name: "anything",
    sentinelRootNodes: nodesAt(ports),
    nodeClientOptions: options,
    sentinelClientOptions: { ...options, password: login.password },
  });
}

const clusterOptions = () => ({
  rootNodes: nodesAt(settings.clusterPorts).map((socket) => ({ socket })),
  defaults: { password, socket: { tls: Boolean(tls), ...tls } },
});

// node-redis 5 asks for the slots only after MOVED, which a dead master cannot send.
function renewedCluster() {
  const options = clusterOptions();
  options.defaults.socket.reconnectStrategy = false;
  let client, add;
  return async (key, member) => {
    try {
      add ??= await ofNodeRedis((client = createCluster(options)));
      await add(key, member);
    } catch (error) {
      add = undefined;
      client.destroy();
      throw error;
    }
  };
}

const ioredisSentinel = (ports, sentinelPassword) =>
  new Redis({
    name: "whatever",
    sentinels: nodesAt(ports),
    password,
    sentinelPassword,
    socketTimeout: 3000,
    sentinelCommandTimeout: 1000,
    tls,
    sentinelTLS: tls,
    enableTLSForSentinelMode: Boolean(tls),
  });

const CLIENTS = {
  "ioredis/sentinel": () => ofIoredis(ioredisSentinel(settings.ports, password)),
  "ioredis/sentinel-port": () => ofIoredis(ioredisSentinel(settings.sentinelPorts)),
  "ioredis/cluster": () =>
    ofIoredis(
      new Redis.Cluster(nodesAt(settings.clusterPorts), { redisOptions: { password, tls } }),
    ),
  "node-redis/sentinel": () => ofNodeRedis(nodeRedisSentinel(2)),
  "node-redis/sentinel-resp3": () => ofNodeRedis(nodeRedisSentinel(3)),
  "node-redis/sentinel-port": () => ofNodeRedis(nodeRedisSentinel(3, settings.sentinelPorts, {})),
  "node-redis/cluster": renewedCluster,
  "node-redis6/cluster": () =>
    ofNodeRedis(
      require("redis6").createCluster({
        ...clusterOptions(),
        topologyRefreshOnReconnectionAttemptStrategy: 100,
      }),
    ),
};

async function write(name) {
  const add = await CLIENTS[name]();
  for (let number = 0; ; await sleep(PAUSE_MS)) {
    try {
      await add(settings.sets[number % settings.sets.length], `${name} ${number}`);
      process.stdout.write(`${name} ${number++}\n`);
    } catch (error) {
      complain(`${name} ${error}`);
    }
  }
}

process.argv.slice(2).forEach(write);
