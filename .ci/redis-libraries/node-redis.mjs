// Uses node-redis with its client-side cache as a program does, and throws if a result is wrong.
// The arguments are the redis:// URLs of two servers of one cluster.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { BasicClientSideCache, BasicPooledClientSideCache, createClient, createClientPool } from "redis";

const [first, second] = process.argv.slice(2);
const writer = await createClient({ url: second }).connect();
const own = new BasicClientSideCache();
const shared = new BasicPooledClientSideCache();
const readers = [
  [createClient({ url: first, RESP: 3, clientSideCache: own }), own],
  [createClientPool({ url: first, RESP: 3 }, { minimum: 3, clientSideCache: shared }), shared],
];

for (const [reader, cache] of readers) {
  await reader.connect();

  /**
   * cached waits until the cache itself answers a read with a value. Its entries never expire, so
   * only an invalidation ends an old one.
   * @param {() => Promise<unknown>} read @param {unknown} want
   */
  async function cached(read, want) {
    for (const deadline = Date.now() + 60_000; ; await sleep(5)) {
      const hits = cache.stats().hitCount;
      const got = await read();
      if (isDeepStrictEqual(got, want) && cache.stats().hitCount > hits) return;
      assert(Date.now() < deadline, `${read} returns ${got}, want ${want} from the cache`);
    }
  }

  await cached(() => reader.get("price"), null);
  await writer.set("price", "1");
  await cached(() => reader.get("price"), "1");
  await reader.incr("price");
  await cached(() => reader.get("price"), "2");

  await cached(() => reader.mGet(["price", "stock"]), ["2", null]);
  await cached(() => reader.hGet("user", "name"), null);
  await writer.multi().set("stock", "7").hSet("user", "name", "a").exec();
  await cached(() => reader.mGet(["price", "stock"]), ["2", "7"]);
  await cached(() => reader.hGet("user", "name"), "a");
  await writer.eval("redis.call('hset', KEYS[1], 'name', 'b')", { keys: ["user"] });
  await cached(() => reader.hGet("user", "name"), "b");

  await writer.pExpire("price", 200);
  await cached(() => reader.get("price"), null);
  await writer.flushDb();
  await cached(() => reader.hGet("user", "name"), null);
  await reader.close();
}
await writer.close();
