// Runs 10,000 jobs of BullMQ while nodes and Redis servers are killed, and throws if a job is lost
// that was acknowledged. It starts a cluster of 4 shards with two Redis servers.
//
//   node bullmq-kills.mjs ANODE_PROGRAM NEW_DIRECTORY LOOPBACK_ADDRESS [NODES]
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [program, dir, host, nodeCount = "3"] = process.argv.slice(2);
const total = 10_000;
const bulk = 50;
const backlog = 500; // keeps the producers at work until the last fault

/** Service is a process of anode that can be killed and started again. */
class Service {
  /** @param {string} name @param {string[]} args */
  constructor(name, args) {
    this.args = args;
    this.log = fs.openSync(`${dir}/${name}.log`, "a");
    this.start();
    process.on("exit", () => this.child.kill());
  }

  start() {
    this.child = spawn(program, this.args, { stdio: ["ignore", this.log, this.log] });
    this.child.on("exit", () => assert(this.child.killed, `anode ${this.args.join(" ")} has ended; see ${dir}`));
  }

  /** @param {NodeJS.Signals} signal */
  async stop(signal) {
    this.child.kill(signal);
    await once(this.child, "exit");
  }
}

/** @param {() => boolean | Promise<boolean>} condition */
async function until(condition) {
  while (!(await condition())) await sleep(20);
}

process.on("SIGTERM", () => assert.fail(`stopped with ${acknowledged.size} jobs acknowledged and ${ran.size} run`));
fs.mkdirSync(dir);
const members = Array.from({ length: Number(nodeCount) }, (_, i) => ({ name: `n${i}`, host, port: 25000 + 10 * i }));
const nodes = members.map(({ name }) => {
  const config = { cluster: 1, node: name, "data-dir": `${dir}/${name}`, admin: "off", offload: "off", shards: 4, nodes: members };
  fs.writeFileSync(`${dir}/${name}.yaml`, JSON.stringify(config));
  return new Service(name, ["serve", "--config", `${dir}/${name}.yaml`]);
});
const addresses = members.map(({ port }) => `${host}:${port}`).join();
const ports = [25998, 25999];
const servers = ports.map((port) => new Service(`redis-${port}`, ["redis", "--listen", `${host}:${port}`, "--servers", addresses]));

/** @type {Map<string, number>} the number in each job whose producer has got its ID */
const acknowledged = new Map();
/** @type {Map<string, number>} the number that a worker has found in each job */
const ran = new Map();
let numbers = 0, runs = 0;

const errors = fs.openSync(`${dir}/bullmq.log`, "a");
/** @param {Error} error */
const logError = (error) => void fs.writeSync(errors, `${error.message}\n`);
const connections = ports.map((port) => ({ host, port, maxRetriesPerRequest: null, retryStrategy: () => 100 }));
// BullMQ counts an attempt as failed if its completion gets an error such as UNAVAILABLE.
const defaultJobOptions = { attempts: 10 };
const queues = connections.map((connection) => new Queue("jobs", { connection, defaultJobOptions }).on("error", logError));

/** @param {import("bullmq").Job} job */
async function work(job) {
  runs++;
  ran.set(job.id, job.data.n);
}
// A job whose worker has missed a reply counts as stalled when its lock expires, and runs again.
const options = { concurrency: 8, lockDuration: 15_000, stalledInterval: 1000, maxStalledCount: 100, runRetryDelay: 100 };
for (let i = 0; i < 8; i++) new Worker("jobs", work, { connection: connections[i % 2], ...options }).on("error", logError);

/** @param {Queue} queue */
async function produce(queue) {
  while (acknowledged.size < total || faults.length > 0) {
    await until(() => acknowledged.size - ran.size < backlog);
    const jobs = Array.from({ length: bulk }, () => ({ name: "job", data: { n: numbers++ } }));
    for (const job of (await queue.addBulk(jobs).catch(logError)) ?? []) {
      assert(!acknowledged.has(job.id), `two jobs have got the ID ${job.id}`);
      acknowledged.set(job.id, job.data.n);
    }
  }
}

// Faults follow the progress of the jobs, so they are the same on a slow machine. After the death
// of a single process, jobs must go on without it. Redis servers die first, so that the locks of
// their jobs expire during the other faults.
const faults = [servers, [servers[0]], [servers[1]], [nodes[0]], [nodes[1]], [nodes[2]], nodes];
async function injectFaults() {
  const step = total / (2 * faults.length);
  const progress = (from = ran.size) => until(() => ran.size >= from + step);
  for (; faults.length > 0; faults.shift()) {
    await progress();
    await Promise.all(faults[0].map((victim) => victim.stop("SIGKILL")));
    if (faults[0].length === 1) await progress();
    for (const victim of faults[0]) victim.start();
  }
}

await Promise.all([injectFaults(), ...queues.map(produce)]);
await until(async () => (await queues[0].getJobCountByTypes("waiting", "active").catch(logError)) === 0);

assert.equal(await queues[0].getFailedCount(), 0);
const completed = new Set(await queues[0].getRanges(["completed"], 0, -1));
const lost = [...acknowledged].filter(([id, n]) => !completed.has(id) || ran.get(id) !== n);
assert.deepEqual(lost, []);
console.log(`BullMQ under kills: all ${acknowledged.size} acknowledged jobs are completed; ${runs - ran.size} runs were repeated`);
for (const group of [servers, nodes]) await Promise.all(group.map((service) => service.stop("SIGTERM")));
process.exit();
