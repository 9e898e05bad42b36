import { createHash } from "node:crypto";
import { Annotation, END, START, StateGraph } from "@langchain/langgraph";

export const DIMENSIONS = 32;

// The frameworks only print some errors, such as a refused FT.CREATE, and then go on.
console.error = (...words) => {
  console.log("FAIL", ...words);
  process.exit(1);
};

// A text's vector is the sum of the hashes of its words, so texts with common words lie close.
export function embed(text) {
  const hashes = text.split(" ").map((word) => createHash("sha256").update(word).digest());
  return Array.from({ length: DIMENSIONS }, (_, i) =>
    hashes.reduce((sum, hash) => sum + hash.readInt8(i) / 128, 0),
  );
}

export const embeddings = {
  embedQuery: async (text) => embed(text),
  embedDocuments: async (texts) => texts.map(embed),
};

export function cosineDistance(a, b) {
  const dot = (x, y) => x.reduce((sum, value, i) => sum + value * y[i], 0);
  return 1 - dot(a, b) / Math.sqrt(dot(a, a) * dot(b, b));
}

// Each run of this graph adds 1 and then 10 to the sum of its thread.
export function addingGraph(options) {
  const State = Annotation.Root({
    sum: Annotation({ reducer: (a, b) => a + b, default: () => 0 }),
  });
  return new StateGraph(State)
    .addNode("one", () => ({ sum: 1 }))
    .addNode("ten", () => ({ sum: 10 }))
    .addEdge(START, "one")
    .addEdge("one", "ten")
    .addEdge("ten", END)
    .compile(options);
}
