// node-redis uses time series in both protocols, for test_timeseries.py.
"use strict";

const { deepEqual: same, rejects } = require("node:assert/strict");

const sample = (timestamp, value) => ({ timestamp, value });
// Some replies are objects without a prototype.
const plain = (reply) => JSON.parse(JSON.stringify(reply));

async function useOne(client) {
  const { ts } = client;
  const LABELS = { kind: "heat", room: "1" };
  const options = { RETENTION: 1000, ENCODING: "UNCOMPRESSED", DUPLICATE_POLICY: "SUM", LABELS };
  same(await ts.create("a", { ...options, IGNORE: { maxTimeDiff: 0, maxValDiff: 0 } }), "OK");
  same(await ts.get("a"), null);
  same(await ts.add("b", 10, 4, { LABELS: { kind: "heat", room: "2" } }), 10);
  same(await ts.create("mean"), "OK");
  same(await ts.createRule("a", "mean", "AVG", 10), "OK");
  same(await ts.mAdd([10, 11].map((time) => ({ key: "a", ...sample(time, time / 10) }))), [10, 11]);
  same(await ts.add("a", 11, 2, { ON_DUPLICATE: "LAST" }), 11);
  same(await ts.incrBy("a", 3, { TIMESTAMP: 30 }), 30);
  same(await ts.decrBy("a", 1, { TIMESTAMP: 31 }), 31);
  same(await ts.range("mean", "-", "+"), [sample(10, 1.5)]);
  same(await ts.get("mean", { LATEST: true }), sample(30, 4.5));
  same(await ts.revRange("a", "-", "+", { COUNT: 1 }), [sample(31, 4)]);
  const AGGREGATION = { type: "SUM", timeBucket: 10, EMPTY: true };
  const sums = [sample(10, 3), sample(20, 0), sample(30, 9)];
  same(await ts.range("a", 0, 99, { ALIGN: "-", AGGREGATION }), sums);
  await rejects(ts.add("b", 10, 5), /BLOCK/);
  same(await client.multi().ts.add("a", 40, 1).ts.get("mean").exec(), [40, sample(30, 4.5)]);
  const { totalSamples, retentionTime } = await ts.info("a");
  same([totalSamples, retentionTime], [5, 1000]);
  same(await ts.deleteRule("a", "mean"), "OK");
  same(await ts.del("a", 11, "+"), 4);
  same(await ts.alter("a", { RETENTION: 0 }), "OK");
}

async function useMany({ ts }, misreadsLabels) {
  same(await ts.queryIndex(["kind=heat", "room!=2"]), ["a"]);
  same(plain(await ts.mGet("room=2")), { b: { sample: sample(10, 4) } });
  same(plain(await ts.mGetWithLabels("room=2")).b.labels, { kind: "heat", room: "2" });
  same(plain(await ts.mRange("-", "+", "kind=heat")), { a: [sample(10, 1)], b: [sample(10, 4)] });
  const selected = await ts.mRevRangeSelectedLabels("-", "+", ["room", "none"], "room=1");
  same(selected.a.samples, [sample(10, 1)]);
  // In RESP3, node-redis 5 takes the wrong part of this reply for the labels.
  if (!misreadsLabels) {
    same(plain(selected.a.labels), { room: "1", none: null });
  }
  const groups = await ts.mRangeGroupBy("-", "+", "kind=heat", { label: "kind", REDUCE: "SUM" });
  same(groups["kind=heat"].samples, [sample(10, 5)]);
}

async function main() {
  for (const library of ["redis", "redis6"]) {
    for (const RESP of [2, 3]) {
      // node-redis 5 hands out TS.INFO in RESP3 only with this option, and then unchanged.
      const options = { url: process.argv[2], RESP, unstableResp3: true };
      const client = await require(library).createClient(options).connect();
      await client.flushAll();
      await useOne(client);
      await useMany(client, library === "redis" && RESP === 3);
      await client.close();
    }
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
