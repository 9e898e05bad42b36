// Uses LangGraph.js and redis-om in rounds, until it is killed or a result is wrong. The arguments
// are a file and the URLs of the nodes. Each round goes to the node whose position the file has.
import { deepEqual as same } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { RedisStore } from "@langchain/langgraph-checkpoint-redis/store";
import { createClient } from "redis";
import { Repository, Schema } from "redis-om";
import { addingGraph, DIMENSIONS, embeddings } from "./shared.js";

const [choice, ...urls] = process.argv.slice(2);
const THREADS = 8;
const KEYS = 3;
const schema = new Schema("order", { round: { type: "number" }, state: { type: "string" } });

async function connect(url) {
  // Without a listener, node-redis ends the process when it loses an idle connection.
  const client = await createClient({ url })
    .on("error", () => {})
    .connect();
  const store = new RedisStore(client, { index: { dims: DIMENSIONS, embed: embeddings } });
  const orders = new Repository(schema, client);
  await store.setup();
  await orders.createIndex();
  return { graph: addingGraph({ checkpointer: new RedisSaver(client) }), store, orders };
}

async function runGraph({ graph }, round) {
  const thread = { configurable: { thread_id: `t-${round % THREADS}` } };
  const runs = Math.floor(round / THREADS) + 1;
  same(await graph.invoke({ sum: 0 }, thread), { sum: 11 * runs });
  let inputs = 0;
  for await (const _ of graph.getStateHistory(thread, { filter: { step: 4 * runs - 5 } })) inputs++;
  same(inputs, 1);
}

// A put searches for the old item and ignores errors, so a bad search shows as a duplicate.
async function useStore({ store }, round) {
  const text = `note ${round}`;
  await store.put(["notes"], `k${round % KEYS}`, { round, text });
  const rounds = (await store.search(["notes"])).map((item) => item.value.round);
  same(
    rounds.sort((a, b) => a - b),
    [round - 2, round - 1, round].filter((n) => n >= 0),
  );
  same((await store.search(["notes"], { query: text, limit: 1 }))[0].value.text, text);
}

async function useRepository({ orders }, round) {
  const having = (state) => orders.search().where("state").eq(state).return;
  await orders.save(`${round}`, { round, state: "open" });
  same(await having("open").allIds(), [`${round}`]);
  await orders.save(`${round}`, { round, state: "done" });
  same(await having("done").count(), round + 1);
}

const nodes = [];
for (const url of urls) nodes.push(await connect(url));
for (let round = 0; ; round++) {
  const position = Number(readFileSync(choice, "utf8"));
  await Promise.all([runGraph, useStore, useRepository].map((use) => use(nodes[position], round)));
  console.log(`round on ${position}`);
}
