// BullMQ for test_queues.py: node queue_bullmq.js URL OTHER_URL. With jobs waiting, active, delayed
// and stalled, it sets the key `ready`, and goes on when the test has pushed to the list `killed`.
"use strict";
const assert = require("node:assert/strict");
const { fork } = require("node:child_process");
const { once } = require("node:events");
const { FlowProducer, Queue, QueueEvents, Worker } = require("bullmq");
const Redis = require("ioredis");

const JOBS = 20; // before the kill, and again during it
const DELAY_MS = 500;
const STALL_MS = 200;
const ATTEMPTS = 3;
const [url, otherUrl] = process.argv.slice(2);
const at = (url, more) => ({ connection: { url }, ...more });
const patient = { concurrency: 2, lockDuration: 600_000, stalledInterval: STALL_MS };

function fail(error) {
  console.log(error.stack);
  process.exit(1);
}

async function main() {
  const killed = new Redis(url).blpop("killed", 0);
  const queue = new Queue("jobs", at(url)).on("error", fail);
  const events = new QueueEvents("jobs", at(otherUrl, { lastEventId: "0" })).on("error", fail);
  const seen = { completed: [], failed: [], stalled: [], progress: [] };
  for (const [name, ids] of Object.entries(seen)) {
    events.on(name, ({ jobId }) => ids.push(jobId));
  }
  const until = async (name, count) => {
    while (seen[name].length < count) await once(events, name);
  };
  const add = (name, jobId, options) => queue.add(name, 1, { jobId, ...options });

  await add("plain", "stalls");
  assert.deepEqual(await once(fork(__filename, [url]), "exit"), [null, "SIGKILL"]);

  const runs = [];
  const kinds = {
    plain: (job) => job.data,
    slow: (job) => job.updateProgress(50).then(() => killed.then(() => job.data)),
    flaky: (job) => assert.equal(job.attemptsMade + 1, ATTEMPTS),
    broken: () => assert.fail("as planned"),
    sum: async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b),
  };
  const work = async (job) => {
    runs.push(job.id);
    return kinds[job.name](job);
  };
  const workers = [url, otherUrl].map((u) => new Worker("jobs", work, at(u, patient)));
  workers.forEach((worker) => worker.on("error", fail));

  const part = (name, data) => ({ name, data, queueName: "jobs", opts: { jobId: name } });
  const children = [part("plain", 2), part("slow", 3)];
  const flow = await new FlowProducer(at(otherUrl)).add({ ...part("sum"), children });
  await until("progress", 1);
  await add("plain", "later", { delay: DELAY_MS });
  for (const name of ["flaky", "broken"]) {
    await add(name, name, { attempts: ATTEMPTS, backoff: DELAY_MS / 2 });
  }
  const numbered = Array.from({ length: 2 * JOBS }, (_, number) => `job${number}`);
  await queue.addBulk(numbered.slice(0, JOBS).map((jobId) => ({ name: "plain", opts: { jobId } })));
  await new Redis(url).set("ready", 1);
  for (const id of numbered.slice(JOBS)) {
    await add("plain", id, { priority: 1 });
  }

  assert.equal(await flow.job.waitUntilFinished(events), 5);
  const onlyOnce = ["stalls", "plain", "slow", "sum", "later", ...numbered];
  const completed = [...onlyOnce, "flaky"].sort();
  await until("completed", completed.length);
  await until("failed", 1);
  await Promise.all(workers.map((worker) => worker.close()));
  seen.completed.sort();
  assert.deepEqual(seen, { completed, failed: ["broken"], stalled: ["stalls"], progress: ["slow"] });
  const repeated = Array(ATTEMPTS).fill(["flaky", "broken"]).flat();
  assert.deepEqual(runs.sort(), [...onlyOnce, ...repeated].sort());
  const delayed = await queue.getJob("later");
  assert(delayed.processedOn >= delayed.timestamp + DELAY_MS);
  assert.equal((await queue.getJob("broken")).failedReason, "as planned");
  const counts = Object.entries(await queue.getJobCounts()).filter(([, count]) => count > 0);
  assert.deepEqual(Object.fromEntries(counts), { completed: completed.length, failed: 1 });
  await queue.obliterate();
  process.exit(0);
}

if (otherUrl === undefined) {
  // This worker dies with its first job.
  const die = () => process.kill(process.pid, "SIGKILL");
  process.on("disconnect", die);
  new Worker("jobs", die, at(url, { lockDuration: STALL_MS, skipStalledCheck: true }));
} else {
  main().catch(fail);
}
