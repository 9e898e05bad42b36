// node-redis uses JSON documents and Bloom filters in both protocols, for test_module_types.py.
"use strict";

const { deepEqual: same } = require("node:assert/strict");

async function useDocuments({ json }) {
  const order = { id: 1, city: "Oslo", paid: false, lines: [{ n: 2 }, { n: 0.5 }] };
  same(await json.set("order", "$", order), "OK");
  same(await json.set("order", "$", 0, { condition: "NX" }), null);
  same(await json.get("order"), order);
  same(await json.get("order", { path: ["$..n", "$.id"] }), { "$..n": [2, 0.5], "$.id": [1] });
  same(await json.numIncrBy("order", "$..n", 1), [3, 1.5]);
  same(await json.toggle("order", "$.paid"), [1]);
  same(await json.strAppend("order", "!", { path: "$.city" }), [5]);
  same(await json.arrAppend("order", "$.lines", "a", "b"), [4]);
  same(await json.arrIndex("order", "$.lines", "b"), [3]);
  same(await json.arrPop("order", { path: "$.lines" }), ["b"]);
  same(await json.arrTrim("order", "$.lines", 0, 0), [1]);
  same(await json.type("order", { path: "$.lines" }), ["array"]);
  same(await json.merge("order", "$", { paid: null, id: 2 }), "OK");
  same(await json.objKeys("order"), ["id", "city", "lines"]);
  same(await json.mSet([{ key: "other", path: "$", value: { id: 3 } }]), "OK");
  same(await json.mGet(["order", "other", "absent"], "$.id"), [[2], [3], null]);
  same(await json.del("order", { path: "$.*" }), 3);
}

async function useFilters(client) {
  const { bf } = client;
  same(await bf.reserve("seen", 0.001, 1000, { EXPANSION: 4 }), "OK");
  same(await bf.mAdd("seen", ["a", "b", "a"]), [true, true, false]);
  same(await bf.insert("seen", "c", { NOCREATE: true }), [true]);
  same(await bf.mExists("seen", ["c", "d"]), [true, false]);
  same(await client.multi().bf.add("seen", "d").rPush("queue", "d").exec(), [true, 1]);
  same((await bf.info("seen"))["Number of items inserted"], await bf.card("seen"));
}

async function main() {
  for (const library of ["redis", "redis6"]) {
    for (const RESP of [2, 3]) {
      const client = await require(library).createClient({ url: process.argv[2], RESP }).connect();
      await client.flushAll();
      await useDocuments(client);
      await useFilters(client);
      await client.close();
    }
  }
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
