// A session, a rate limiter, a transfer, a lock, a job queue and a notification, with node-redis.
//
//   npm ci && node shop.mjs [redis://127.0.0.1:6379]
//
// Nothing here is special to anode. The program prints the same lines with Redis.

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient, WatchError } from "redis";

const db = await createClient({ url: process.argv[2] ?? "redis://127.0.0.1:6379" }).connect();
const shop = `shop:${randomUUID()}`; // each run has its own keys

const times = (n, fn) => Promise.all(Array.from({ length: n }, fn));

// WATCH, blocking commands and subscriptions need a connection of their own.
async function withConnection(fn) {
  const connection = await db.duplicate().connect();
  try {
    return await fn(connection);
  } finally {
    connection.destroy();
  }
}

async function session() {
  const key = `${shop}:session`;
  await db.multi().hSet(key, { user: "alice", theme: "dark" }).expire(key, 3600).exec();
  console.log("session of", (await db.hGetAll(key)).user);
  await db.pExpire(key, 50);
  while (await db.exists(key)) await sleep(10);
  console.log("session has expired");
}

async function rateLimiter() {
  const key = `${shop}:rate`;
  const replies = await times(20, () => db.multi().incr(key).expire(key, 60, "NX").exec());
  console.log(`${replies.filter(([n]) => n <= 5).length} of 20 requests allowed`);
}

async function transfers() {
  const [alice, bob] = [`${shop}:alice`, `${shop}:bob`]; // they can be on different shards
  await db.mSet({ [alice]: "100", [bob]: "0" });

  async function transfer(tx) {
    for (;;) {
      await tx.watch(alice);
      if (Number(await tx.get(alice)) < 30) return;
      try {
        return await tx.multi().decrBy(alice, 30).incrBy(bob, 30).exec();
      } catch (error) {
        if (!(error instanceof WatchError)) throw error;
      }
    }
  }

  await times(8, () => withConnection(transfer));
  console.log("balances:", ...(await db.mGet([alice, bob])));
  await db.del([alice, bob]);
}

async function lock() {
  const [key, token] = [`${shop}:lock`, randomUUID()];
  const options = { condition: "NX", expiration: { type: "EX", value: 60 } };
  await db.set(key, token, options);
  console.log("second lock", (await db.set(key, randomUUID(), options)) ? "granted" : "refused");
  // A script is one transaction.
  const release = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])";
  await db.eval(release, { keys: [key], arguments: [token] });
}

async function jobQueue() {
  const [waiting, active] = [`${shop}:waiting`, `${shop}:active`];
  const worker = withConnection(async (connection) => {
    for (let i = 0; i < 2; i++) {
      // A job stays in a list until it is done.
      const job = await connection.blMove(waiting, active, "LEFT", "RIGHT", 60);
      console.log("job:", job);
      await connection.lRem(active, 1, job);
    }
  });
  await db.rPush(waiting, ["pack", "ship"]);
  await worker;
}

async function notification(subscriber) {
  let receive;
  const message = new Promise((resolve) => (receive = resolve));
  await subscriber.subscribe(`${shop}:news`, receive);
  await db.publish(`${shop}:news`, "sold out");
  console.log("news:", await message);
}

await session();
await rateLimiter();
await transfers();
await lock();
await jobQueue();
await withConnection(notification);
await db.close();
