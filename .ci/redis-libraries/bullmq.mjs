// Uses BullMQ as a program does, and throws if a result is wrong. The arguments are the redis://
// URLs of two servers of one cluster.
import assert from "node:assert/strict";
import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";

const [options, second] = process.argv.slice(2).map((url) => ({ connection: { url } }));
const queue = new Queue("jobs", { ...options, streams: { events: { maxLen: 100 } } });
const events = new QueueEvents("jobs", { ...options, lastEventId: "0" });
const flows = new FlowProducer(options);
await queue.waitUntilReady();

const order = [];
async function work(job) {
  switch (job.name) {
    case "square":
      return job.data.n ** 2;
    case "ordered":
      return order.push(job.data.n);
    case "flaky":
      if (job.attemptsMade < 2) throw new Error("not yet");
      return job.data.text ?? "at last";
    case "sum":
      return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b);
    default:
      throw new Error("no such job");
  }
}
const result = (job) => job.waitUntilFinished(events);

// Jobs wait for a worker, and then run in the order of their priorities.
const ordered = await queue.addBulk([3, 1, 2].map((n) => ({ name: "ordered", data: { n }, opts: { priority: n } })));
const workers = [new Worker("jobs", work, options)];
await Promise.all(ordered.map(result));
assert.deepEqual(order, [1, 2, 3]);

// Results arrive through the stream of events, which is trimmed meanwhile.
workers.push(new Worker("jobs", work, { ...second, concurrency: 4 }));
for (let first = 0; first < 200; first += 8) {
  const numbers = Array.from({ length: 8 }, (_, i) => first + i);
  const jobs = await queue.addBulk(numbers.map((n) => ({ name: "square", data: { n } })));
  assert.deepEqual(await Promise.all(jobs.map(result)), numbers.map((n) => n * n));
}

assert.equal(await result(await queue.add("square", { n: 7 }, { delay: 100 })), 49);
assert.equal(await result(await queue.add("flaky", {}, { attempts: 3, backoff: 10 })), "at last");
const texts = [100, 5000, 1_000_000].flatMap((size) => ["a", "b"].map((end) => end.padStart(size, "x")));
const sized = await queue.addBulk(texts.map((text, n) => ({ name: "flaky", data: { text }, opts: { delay: (n % 2) * 100, attempts: 3, backoff: 10 } })));
assert.deepEqual(await Promise.all(sized.map(result)), texts);
await assert.rejects(result(await queue.add("unknown", {})), /no such job/);
const children = [3, 4].map((n) => ({ name: "square", queueName: "jobs", data: { n } }));
assert.equal(await result((await flows.add({ name: "sum", queueName: "jobs", children })).job), 25);
assert.deepEqual(await queue.getJobCounts("completed", "failed", "waiting"), { completed: 214, failed: 1, waiting: 0 });
assert.equal((await queue.getWorkers()).length, 2);

await Promise.all([...workers, events, flows].map((each) => each.close()));
await queue.obliterate();
assert.equal(await queue.getCompletedCount(), 0);
await queue.close();
