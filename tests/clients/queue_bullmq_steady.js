// BullMQ for test_many_cores.py: node queue_bullmq_steady.js URL. It adds one job after the other,
// and prints a line when each is done. It outlasts lost connections, but no error reply.
"use strict";
const assert = require("node:assert/strict");
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue, QueueEvents, Worker } = require("bullmq");

const connection = { url: process.argv[2], maxRetriesPerRequest: null, retryStrategy: () => 100 };
const onError = (error) => assert.notEqual(error.name, "ReplyError", error.stack);

async function main() {
  const queue = new Queue("steady", { connection }).on("error", onError);
  const events = new QueueEvents("steady", { connection, lastEventId: "0" }).on("error", onError);
  new Worker("steady", async (job) => job.data.number * 2, { connection }).on("error", onError);
  for (let number = 1; ; number++) {
    const job = await queue.add("double", { number }, { jobId: `job${number}` });
    assert.equal(await job.waitUntilFinished(events), number * 2);
    console.log(number);
    await sleep(100);
  }
}

main();
