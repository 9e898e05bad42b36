// Uses the features of LangGraph.js, redis-om and LangChain.js, and prints a line for each case.
import { ok, rejects, deepEqual as same } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { ShallowRedisSaver } from "@langchain/langgraph-checkpoint-redis/shallow";
import { RedisStore } from "@langchain/langgraph-checkpoint-redis/store";
import * as langchain from "@langchain/redis";
import { createClient } from "redis";
import { EntityId, Repository, Schema } from "redis-om";
import { addingGraph, cosineDistance, DIMENSIONS, embed, embeddings } from "./shared.js";

const client = await createClient({ url: process.argv[2] }).connect();
const TEXTS = ["red fox", "red fox runs", "blue whale", "green sea turtle", "red whale sings"];

async function test(name, body) {
  try {
    await body();
    console.log(`ok ${name}`);
  } catch (error) {
    console.log(`FAIL ${name}: ${error.stack ?? error.message}`);
  }
}

async function all(iterator) {
  const items = [];
  for await (const item of iterator) items.push(item);
  return items;
}

// `found` has pairs of a text and its distance.
function checkNearest(found, query, texts, count) {
  const distance = (text) => cosineDistance(embed(query), embed(text));
  const wanted = [...texts].sort((a, b) => distance(a) - distance(b)).slice(0, count);
  same(
    found.map(([text]) => text),
    wanted,
  );
  for (const [text, got] of found) ok(Math.abs(got - distance(text)) < 1e-5, `${text}: ${got}`);
}

async function useCheckpointers() {
  const checkpointer = new RedisSaver(client);
  const thread = { configurable: { thread_id: "user-1@example.org/a b" } };
  await test("LangGraph: a graph keeps its state and its history", async () => {
    const graph = addingGraph({ checkpointer });
    same(await graph.invoke({ sum: 0 }, thread), { sum: 11 });
    same(await graph.invoke({ sum: 0 }, thread), { sum: 22 });
    const steps = async (options) =>
      (await all(graph.getStateHistory(thread, options))).map((s) => s.metadata.step).sort();
    same(await steps(), [-1, 0, 1, 2, 3, 4, 5, 6]);
    same(await steps({ filter: { source: "input" } }), [-1, 3]);
    same(await steps({ filter: { step: -1 } }), [-1]);
    await checkpointer.deleteThread(thread.configurable.thread_id);
    same(await steps(), []);
  });
  await test("LangGraph: an interrupted graph resumes", async () => {
    const graph = addingGraph({ checkpointer, interruptBefore: ["ten"] });
    same((await graph.invoke({ sum: 0 }, thread)).sum, 1);
    same((await graph.getState(thread)).next, ["ten"]);
    same(await graph.invoke(null, thread), { sum: 11 });
  });
  await test("LangGraph: the shallow checkpointer keeps one checkpoint", async () => {
    const shallow = new ShallowRedisSaver(client);
    const other = { configurable: { thread_id: "shallow-1" } };
    const graph = addingGraph({ checkpointer: shallow });
    await graph.invoke({ sum: 0 }, { ...other, durability: "sync" });
    same((await all(shallow.list(other, { filter: { source: "loop" } }))).length, 1);
  });
}

async function useStore() {
  const store = new RedisStore(client, { index: { dims: DIMENSIONS, embed: embeddings } });
  await store.setup();
  const ann = ["users", "ann-1", "notes"];
  const keys = (items) => items.map((item) => item.key).sort();
  await test("store: a put replaces, and a delete removes", async () => {
    for (const key of ["plain", "a-b.c:d e@f|{g}", "é ü 日本"]) {
      for (let n = 0; n < 5; n++) await store.put(ann, key, { n });
      same((await store.get(ann, key)).value, { n: 4 });
      same(keys(await store.search(ann)), [key]);
      await store.delete(ann, key);
      same(await store.get(ann, key), null);
    }
  });
  await test("store: namespaces, filters and pages", async () => {
    for (const [n, text] of TEXTS.entries()) await store.put(ann, `k${n}`, { n, text });
    await store.put(["users", "bob-2", "notes"], "k0", { n: 9 });
    await store.put(["teams", "blue"], "t", { text: "red fox" });
    same((await store.search(["users"])).length, 6);
    same(keys(await store.search(ann, { filter: { n: { $gte: 3 } } })), ["k3", "k4"]);
    same(keys(await store.search(ann, { limit: 2, offset: 1 })), ["k2", "k3"]);
    same(await store.listNamespaces({ maxDepth: 1 }), [["teams"], ["users"]]);
    same(await store.listNamespaces({ prefix: ["users", "ann-1"] }), [ann]);
  });
  await test("store: the nearest texts", async () => {
    const items = await store.search(ann, { query: "red fox sings", limit: 3 });
    const found = items.map((item) => [item.value.text, 2 - 2 * item.score]);
    checkNearest(found, "red fox sings", TEXTS, 3);
  });
  await test("store: statistics", async () => {
    const { totalDocuments, namespaceCount, vectorDocuments, indexInfo } =
      await store.getStatistics();
    same([totalDocuments, namespaceCount, vectorDocuments], [7, 3, 6]);
    same(Number(indexInfo.numDocs), 7);
  });
  await test("store: a batch", async () => {
    const item = { namespace: ["batch"], key: "b" };
    const [, got] = await store.batch([{ ...item, value: { n: 1 } }, item]);
    same(got.value, { n: 1 });
  });
  await test("store: an expired item is not found", async () => {
    await store.put(["brief"], "k", { text: "soon gone" }, { ttl: 1 / 60 });
    await sleep(1100);
    same(await store.search(["brief"]), []);
    same(await store.search(["brief"], { query: "soon gone" }), []);
  });
}

const OSLO = { longitude: 10.75, latitude: 59.91 };
const ROME = { longitude: 12.5, latitude: 41.9 };
const ALBUMS = [
  ["Ann & Co.", "The running foxes", 1990, true, ["rock", "hard rock"], OSLO],
  ["Bob", "A fox runs home", 1995, false, ["jazz"], ROME],
  ["Cy-3", "Songs of the whale", 2000, true, ["rock", "jazz"], ROME],
  ["Dee", "Vitamin w", -5.5, false, ["folk"], OSLO],
];
// Each query has the positions of the albums that it finds.
const QUERIES = [
  ["all", (s) => s, "0123"],
  ["a string with punctuation", (s) => s.where("artist").eq("Ann & Co."), "0"],
  ["a string in another case", (s) => s.where("artist").eq("cy-3"), "2"],
  ["the beginning of a string", (s) => s.where("artist").eq("Bo*"), "1"],
  ["not a string", (s) => s.where("artist").not.eq("Bob"), "023"],
  ["a number", (s) => s.where("year").eq(-5.5), "3"],
  ["an open range", (s) => s.where("year").gt(1990).and("year").lt(2000), "1"],
  ["a closed range", (s) => s.where("year").between(1990, 1995), "01"],
  ["a boolean", (s) => s.where("sold").true(), "02"],
  ["not a boolean", (s) => s.where("sold").not.true(), "13"],
  ["a date", (s) => s.where("added").after(new Date(2020, 1, 1)), "23"],
  ["a member", (s) => s.where("genres").contains("hard rock"), "0"],
  ["one of some members", (s) => s.where("genres").containsOneOf("jazz", "folk"), "123"],
  ["a circle", (s) => s.where("place").inRadius((c) => c.origin(10.7, 59.9).radius(9).km), "03"],
  ["a stem", (s) => s.where("title").matches("run"), "01"],
  ["two words", (s) => s.where("title").matches("home fox"), "1"],
  ["not two words", (s) => s.where("title").not.matches("home fox"), "023"],
  ["the word w", (s) => s.where("title").matches("vitamin w"), "3"],
  ["the beginning of a word", (s) => s.where("title").matches("wha*"), "2"],
  ["a phrase", (s) => s.where("title").matchesExactly("fox runs"), "1"],
  ["a misspelled word", (s) => s.where("title").matches("whalo", { fuzzyMatching: true }), "2"],
  ["or", (s) => s.where("artist").eq("Bob").or("year").gte(2000), "12"],
  [
    "a nested query",
    (s) =>
      s
        .where("sold")
        .false()
        .and((t) => t.where("year").lt(0).or("genres").contains("rock")),
    "3",
  ],
];

async function useRepository(dataStructure) {
  const fields = {
    artist: { type: "string" },
    title: { type: "text", sortable: true, normalized: false, weight: 2 },
    year: { type: "number", sortable: true },
    sold: { type: "boolean" },
    genres: { type: "string[]" },
    place: { type: "point" },
    added: { type: "date", sortable: true },
    note: { type: "string", indexed: false },
  };
  const open = (options) =>
    new Repository(new Schema(dataStructure, fields, { dataStructure, ...options }), client);
  const albums = open();
  const saved = [];
  const ids = (entities) => entities.map((entity) => entity[EntityId]).join("");
  const its = (name, body) => test(`redis-om: ${dataStructure}, ${name}`, body);
  await its("entities come back as saved", async () => {
    await albums.createIndex();
    for (const [id, [artist, title, year, sold, genres, place]] of ALBUMS.entries()) {
      const added = new Date(2020, id, 1);
      const album = { artist, title, year, sold, genres, place, added, note: "n" };
      saved.push(await albums.save(`${id}`, album));
    }
    same(await albums.search().return.all({ pageSize: 3 }), saved);
  });
  for (const [name, narrow, wanted] of QUERIES) {
    await its(name, async () => same(ids(await narrow(albums.search()).return.all()), wanted));
  }
  await its("order, pages and counts", async () => {
    same(ids(await albums.search().sortDescending("year").return.page(1, 2)), "10");
    same(await albums.search().sortAscending("title").return.allIds(), ["1", "2", "0", "3"]);
    same(await albums.search().return.minId("year"), "3");
    same(await albums.searchRaw("@genres:{rock} -@year:[2000 2000]").return.count(), 1);
  });
  await its("changes and removals", async () => {
    await albums.save({ ...saved[0], artist: "Bob" });
    await albums.remove("1");
    same(await albums.search().where("artist").eq("Bob").return.allIds(), ["0"]);
  });
  await its("a changed schema indexes the old entities", async () => {
    const changed = open({ useStopWords: "OFF" });
    await changed.createIndex();
    same(ids(await changed.search().where("title").matches("of").return.all()), "2");
    await changed.dropIndex();
    await rejects(changed.search().return.all(), /no such index/);
  });
}

async function useVectorStores() {
  const { FluentRedisVectorStore, Num, RedisVectorStore, Text } = langchain;
  const colors = TEXTS.map((text, n) => ({ color: text.split(" ")[0], n }));
  const reds = TEXTS.filter((text) => text.startsWith("red"));
  const search = async (store, count, filter) =>
    (await store.similaritySearchWithScore("whale runs", count, filter)).map(([doc, distance]) => [
      doc.pageContent,
      distance,
    ]);
  await test("LangChain: the vector store", async () => {
    const config = { redisClient: client, indexName: "plain" };
    const store = await RedisVectorStore.fromTexts(TEXTS, colors, embeddings, config);
    checkNearest(await search(store, 3), "whale runs", TEXTS, 3);
    // The store escapes the quotes and the colon, which makes one word of a name and its value.
    checkNearest(await search(store, 9, ['"color":"red"']), "whale runs", reds, 9);
    await store.addDocuments([{ pageContent: "one more", metadata: {} }]);
    same((await client.keys("doc:plain:*")).length, TEXTS.length + 1);
    await store.delete({ deleteAll: true });
    same(await client.keys("doc:plain:*"), []);
  });
  await test("LangChain, refused: a field whose name has an unescaped dot", async () => {
    const customSchema = { color: { type: "TAG" } };
    const config = { redisClient: client, indexName: "dotted", customSchema };
    const store = await RedisVectorStore.fromTexts(TEXTS, colors, embeddings, config);
    const found = store.similaritySearchVectorWithScoreAndMetadata(embed("a"), 1, { color: "red" });
    await rejects(found, /Syntax error at offset 9 near '\.color/);
  });
  await test("LangChain: the vector store with filters", async () => {
    const customSchema = [
      { name: "color", type: "text" },
      { name: "n", type: "numeric" },
    ];
    const config = { redisClient: client, indexName: "fluent", customSchema };
    const store = await FluentRedisVectorStore.fromTexts(TEXTS, colors, embeddings, config);
    const isRed = Text("color").eq("red");
    checkNearest(await search(store, 9, isRed), "whale runs", reds, 9);
    checkNearest(await search(store, 9, isRed.and(Num("n").gt(0))), "whale runs", reds.slice(1), 9);
  });
}

await useCheckpointers();
await useStore();
await useRepository("JSON");
await useRepository("HASH");
await useVectorStores();
await client.quit();
