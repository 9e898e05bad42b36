// The worker and the producer of Bee-Queue for test_queues.py.
// Usage: node queue_bee.js PORT works, and node queue_bee.js PORT FIRST END produces.
"use strict";
const assert = require("node:assert/strict");
const Queue = require("bee-queue");

const CONCURRENCY = 2;
const POLL_MS = 50;
const [port, first, end] = process.argv.slice(2).map(Number);
const isWorker = first === undefined;
const redis = { host: "127.0.0.1", port };
const queue = new Queue("jobs", { redis, isWorker, getEvents: false });

function note(job) {
  return new Promise((done, fail) => {
    queue.client.rpush("done", job.data.number, (error) => (error ? fail(error) : done()));
  });
}

// It polls, because a subscriber that is dropped when a node dies misses events.
async function produce() {
  for (let number = first; number < end; number++) {
    await queue.createJob({ number }).save();
  }
  while ((await queue.checkHealth()).succeeded < end) {
    await new Promise((done) => setTimeout(done, POLL_MS));
  }
  assert.equal(await queue.checkStalledJobs(), 0);
  const counts = { waiting: 0, active: 0, succeeded: end, failed: 0, delayed: 0, newestJob: end };
  assert.deepEqual(await queue.checkHealth(), counts);
  process.exit(0);
}

queue.on("error", (error) => console.log(error));
if (isWorker) {
  queue.process(CONCURRENCY, note);
} else {
  produce();
}
