// Uses Bull as a program does, and throws if a result is wrong. The arguments are the redis:// URLs
// of two servers of one cluster.
import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import Queue from "bull";

setMaxListeners(0); // each job that is waited for has some
const [first, second] = process.argv.slice(2);
const producer = new Queue("bull", first);
const workers = [first, first, second, second].map((url) => new Queue("bull", url));

// Each worker holds one job until all four have one. So they are all connected then.
let busy = 0, release;
const allBusy = new Promise((resolve) => (release = resolve));
for (const worker of workers) {
  worker.process(async (job) => {
    if (++busy === workers.length) release();
    await allBusy;
    if (job.attemptsMade < (job.data.failures ?? 0)) throw new Error("not yet");
    return job.data.text ?? job.data.n ** 2;
  });
}

const numbers = Array.from({ length: 100 }, (_, n) => n);
const jobs = await producer.addBulk(numbers.map((n) => ({ data: { n } })));
await allBusy;
assert.equal((await producer.getWorkers()).length, 4);
assert.deepEqual(await Promise.all(jobs.map((job) => job.finished())), numbers.map((n) => n * n));

assert.equal(await (await producer.add({ n: 7 }, { delay: 100 })).finished(), 49);
assert.equal(await (await producer.add({ n: 8, failures: 2 }, { attempts: 3 })).finished(), 64);
await assert.rejects((await producer.add({ failures: 1 })).finished(), /not yet/);
const texts = [100, 5000, 1_000_000].flatMap((size) => ["a", "b"].map((end) => end.padStart(size, "x")));
const sized = await producer.addBulk(texts.map((text, n) => ({ data: { text, failures: 1 }, opts: { delay: (n % 2) * 100, attempts: 2, backoff: 10 } })));
assert.deepEqual(await Promise.all(sized.map((job) => job.finished())), texts);
assert.deepEqual(await producer.getJobCounts(), { completed: 108, failed: 1, waiting: 0, active: 0, delayed: 0, paused: 0 });

await Promise.all([producer, ...workers].map((queue) => queue.close()));
