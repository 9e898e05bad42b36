// Adds jobs to a Bull queue with the default prefix and works them off, for bull.py.
// Usage: node bull.js PORT QUEUE JOBS CONCURRENCY. It prints the errors that Bull has met.
const Queue = require("bull");

const [port, name, jobs, concurrency] = process.argv.slice(2);
const queue = new Queue(name, { redis: { host: "127.0.0.1", port: Number(port) } });
let added = 0;
let completed = 0;

function report(error) {
  console.log(error.message);
}

async function produce() {
  while (added < Number(jobs)) {
    await queue.add({ number: added++ }).catch((error) => {
      added--;
      report(error);
    });
  }
}

queue.on("error", report);
queue.on("failed", (_job, error) => report(error));
queue.on("completed", () => {
  if (++completed === Number(jobs)) process.exit(0);
});
queue.process(Number(concurrency), async (job) => job.data.number);
for (let i = 0; i < Number(concurrency); i++) produce();
