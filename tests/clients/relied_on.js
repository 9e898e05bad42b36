// Libraries that rely on the microseconds of TIME, or on the invalidation of their own writes, for
// test_relied_on.py. This prints what they have done, which must be what they do on Redis.
"use strict";

const Redis = require("ioredis");
const { createClient } = require("redis");
const Queue = require("rsmq");

const CONNECTIONS = 4;
const ROUNDS = 200;
const host = "127.0.0.1";
const ports = process.argv.slice(2).map(Number);

// All nodes share one limit, and the attempts of each connection are pipelined.
async function limit() {
  const { SlidingWindowRateLimiter } = await import("sliding-window-rate-limiter");
  const clients = ports.flatMap((port) =>
    Array.from({ length: CONNECTIONS }, () => new Redis({ host, port })),
  );
  const limiters = clients.map((redis) =>
    SlidingWindowRateLimiter.createLimiter({ redis, interval: 600_000 }),
  );
  const attempts = Array.from({ length: 1000 }, (_, i) =>
    limiters[i % limiters.length].reserve("login", 10),
  );
  const tokens = (await Promise.all(attempts)).map((result) => result.token).filter(Boolean);
  await Promise.all(clients.map((client) => client.quit()));
  return { admitted: tokens.length, tokens: new Set(tokens).size };
}

// The id of a message begins with the TIME of a transaction, and the queue is sorted by it.
// Messages with the same TIME are ties, and have a random order.
async function queue(port) {
  const sender = new Queue({ host, port });
  const qname = `jobs${port}`;
  await sender.createQueueAsync({ qname });
  const texts = Array.from({ length: ROUNDS }, (_, i) => String(i));
  const ids = await Promise.all(texts.map((message) => sender.sendMessageAsync({ qname, message })));
  const times = ids.map((id) => id.slice(0, 10));
  let misplaced = 0;
  for (const time of times) {
    misplaced += (await sender.popMessageAsync({ qname })).id.startsWith(time) ? 0 : 1;
  }
  sender.quit();
  return { misplaced, ties: ROUNDS - new Set(times).size };
}

async function cache(port) {
  const client = createClient({ socket: { host, port }, RESP: 3, clientSideCache: { ttl: 0 } });
  await client.connect();
  let stale = 0;
  for (let i = 0; i < ROUNDS; i++) {
    const key = `cached:${port}:${i % 16}`;
    await client.get(key);
    await client.set(key, i);
    await client.ping(); // Redis sends the invalidation behind the reply to the write.
    stale += (await client.get(key)) === String(i) ? 0 : 1;
  }
  await client.close();
  return stale;
}

async function main() {
  const sum = (numbers) => numbers.reduce((a, b) => a + b);
  const limiter = await limit();
  const queues = await Promise.all(ports.map(queue));
  const misplaced = sum(queues.map((result) => result.misplaced));
  const ties = sum(queues.map((result) => result.ties));
  const stale = sum(await Promise.all(ports.map(cache)));
  console.log(JSON.stringify({ ...limiter, misplaced, ties, stale }));
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
