// Shares one limiter of bottleneck between two servers of one cluster, and throws if a job fails or
// too many run at once. The arguments are their redis:// URLs, and the number of runs.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import Bottleneck from "bottleneck";

const [first, second, runs] = process.argv.slice(2);
for (let run = 0; run < Number(runs); run++) {
  const id = `limiter-${process.pid}-${run}`;
  const limiters = [first, second].map((url) => new Bottleneck({ id, maxConcurrent: 3, datastore: "ioredis", clientOptions: url }));
  for (const limiter of limiters) limiter.on("error", (error) => setImmediate(assert.ifError, error));
  await Promise.all(limiters.map((limiter) => limiter.ready()));

  let running = 0;
  async function work(n) {
    assert.ok(++running <= 3);
    await sleep(5);
    running--;
    return n;
  }
  const numbers = Array.from({ length: 40 }, (_, n) => n);
  assert.deepEqual(await Promise.all(numbers.map((n) => limiters[n % 2].schedule(work, n))), numbers);
  assert.equal(await limiters[0].done(), numbers.length);
  for (const limiter of limiters) limiter.removeAllListeners("error"); // its last scripts meet a closed connection
  await Promise.all(limiters.map((limiter) => limiter.disconnect()));
}
