// The load of `peers queues` for BullMQ. One producer adds empty jobs, 100 at a time, while 8
// workers with the default options complete them. It prints the seconds that the jobs have taken.
import assert from "node:assert/strict";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";

const { addr, name, jobs, warm, wait } = JSON.parse(process.argv[1]);
const workerCount = 8;
const bulk = 100;

// Replicated follows each script with WAIT 1 in the same packet, except in pipelines.
class Replicated extends Redis {
  /** @type {Redis["sendCommand"]} */
  sendCommand(command, pipeline) {
    if (pipeline || this.status !== "ready" || !command.name.startsWith("eval")) {
      return super.sendCommand(command, pipeline);
    }
    this.stream.cork();
    const both = Promise.all([super.sendCommand(command), this.wait(1, 0)]);
    this.stream.uncork();
    return both.then(([reply]) => reply);
  }
}

const connect = () => new (wait ? Replicated : Redis)(`redis://${addr}`, { maxRetriesPerRequest: null });
const producer = connect();
const queue = new Queue(name, { connection: producer });
const workers = Array.from({ length: workerCount }, () => new Worker(name, async () => {}, { connection: connect() }));
let onCompleted = () => {};
for (const worker of workers) {
  worker.on("completed", () => onCompleted());
  worker.on("error", (error) => {
    console.error(error);
    process.exit(1);
  });
}

/** @param {number} n how many jobs to add and to wait for */
async function pass(n) {
  let left = n;
  const done = new Promise((resolve) => (onCompleted = () => --left || resolve(null)));
  for (let added = 0; added < n; added += bulk) {
    await queue.addBulk(Array.from({ length: Math.min(bulk, n - added) }, () => ({ name: "job", data: {} })));
    if (wait) await producer.wait(1, 0);
  }
  await done;
}

await pass(warm);
const began = performance.now();
await pass(jobs);
console.log((performance.now() - began) / 1000);
assert.equal(await queue.getCompletedCount(), warm + jobs);
process.exit();
