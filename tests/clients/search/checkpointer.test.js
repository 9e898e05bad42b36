// LangGraph's validation suite judges its checkpointer for Redis. vitest runs this file.
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { validate } from "@langchain/langgraph-checkpoint-validation";
import { createClient } from "redis";

const url = process.env.REDIS_URL;

// The checkpointer only prints a refused FT.CREATE, and would then do without its indexes.
console.error = (...words) => {
  throw new Error(words.join(" "));
};

validate({
  checkpointerName: "@langchain/langgraph-checkpoint-redis",
  createCheckpointer: () => RedisSaver.fromUrl(url),
  async destroyCheckpointer(saver) {
    await saver.end();
    const client = await createClient({ url }).connect();
    const keys = await client.keys("*");
    if (keys.length > 0) await client.del(keys);
    await client.quit();
  },
});
