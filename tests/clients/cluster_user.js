// The clients in JavaScript for test_cluster_changes.py, which describes the jobs.
"use strict";

const { setTimeout: sleep } = require("timers/promises");
const glide = require("@valkey/valkey-glide");

const PAUSE_MS = 50;
const TIMEOUT_MS = 3000;
const START_MS = 60000; // A node's first login derives a key, which is slow on a busy machine.
const COMMAND_MS = 20000; // Otherwise a login at a hung node holds up all subscriptions.
const REFRESH_MS = 2000;
const settings = JSON.parse(process.env.FAILOVER);
const password = settings.password ?? undefined;
const addresses = settings.clusterPorts.map((port) => ({ host: settings.host, port }));
const scanOptions = { match: "stock:*", count: settings.scanCount };
glide.Logger.init("off"); // It would print among the reports.

function ioredis(module, slotsRefreshInterval, complain) {
  const { Cluster } = require(module);
  const options = {
    shardedSubscribers: true,
    slotsRefreshInterval,
    slotsRefreshTimeout: TIMEOUT_MS,
    redisOptions: { password, commandTimeout: slotsRefreshInterval && COMMAND_MS },
  };
  const client = new Cluster(addresses, options).on("error", complain);
  return {
    add: (key, member) => client.sadd(key, member),
    async *scan() {
      await client.ping(); // Until it is connected, it takes the seeds for the masters.
      await new Promise((resolve) => client.refreshSlotsCache(resolve));
      for (const master of client.nodes("master")) yield* master.scanStream(scanOptions);
    },
    async listen(hear) {
      client.on("smessage", hear);
      await client.ping();
      for (const channel of settings.channels) client.ssubscribe(channel).catch(complain);
    },
  };
}

async function valkeyGlide(connectionTimeout) {
  const client = await glide.GlideClusterClient.createClient({
    addresses,
    credentials: password && { password },
    requestTimeout: TIMEOUT_MS,
    periodicChecks: { duration_in_sec: REFRESH_MS / 1000 },
    advancedConfiguration: { connectionTimeout },
  });
  return {
    add: (key, member) => client.sadd(key, [member]),
    close: () => client.close(),
    async *scan() {
      for (let keys, cursor = new glide.ClusterScanCursor(); !cursor.isFinished(); yield keys) {
        [cursor, keys] = await client.scan(cursor, scanOptions);
      }
    },
    async listen(hear) {
      await client.ssubscribeLazy(settings.channels);
      for (;;) {
        const { channel, message } = await client.getPubSubMessage();
        hear(channel, message);
      }
    },
  };
}

// GLIDE stays with a hung master, but a new client finds the next one.
function renewedGlide() {
  let client;
  return {
    async add(key, member) {
      client ??= await valkeyGlide(TIMEOUT_MS);
      await client.add(key, member).catch((error) => {
        client.close();
        client = undefined;
        throw error;
      });
    },
  };
}

const CLIENTS = {
  glide: () => valkeyGlide(START_MS),
  "glide-renewed": renewedGlide,
  ioredis: (complain) => ioredis("ioredis", REFRESH_MS, complain),
  "ioredis-default": (complain) => ioredis("ioredis", undefined, complain),
  "ioredis6-default": (complain) => ioredis("ioredis6", undefined, complain),
};

async function repeat(step, complain) {
  for (; ; await sleep(PAUSE_MS)) await step().catch(complain);
}

const JOBS = {
  writes(name, client, complain) {
    let number = 0;
    return repeat(async () => {
      await client.add(settings.sets[number % settings.sets.length], `${name} ${number}`);
      console.log(`${name} ${number++}`);
    }, complain);
  },
  scans: (name, client, complain) =>
    repeat(async () => {
      const found = new Set();
      for await (const keys of client.scan()) {
        keys.forEach((key) => found.add(key));
        await sleep(PAUSE_MS);
      }
      console.log(`${name} ${found.size}`);
    }, complain),
  listens: (name, client) =>
    client.listen((channel, message) => console.log(`${name} ${channel} ${message}`)),
};

process.argv.slice(2).forEach(async (name) => {
  const [client, job] = name.split("/");
  const complain = (error) => console.error(`${name} ${error}`);
  await JOBS[job](name, await CLIENTS[client](complain), complain);
});
