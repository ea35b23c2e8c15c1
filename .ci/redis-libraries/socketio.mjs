// Uses socket.io with both Redis adapters as a program does, and throws if a result is wrong. The
// arguments are the redis:// URLs of two servers of one cluster.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { createClient } from "redis";
import { Server } from "socket.io";
import { io as connect } from "socket.io-client";

// start starts a socket.io server at a Redis server, and connects one client to it.
async function start(adapter, url, name) {
  const pub = await createClient({ url }).connect();
  const sub = await pub.duplicate().connect();
  const http = createServer().listen(0, "127.0.0.1");
  await once(http, "listening");
  const io = new Server(http, { adapter: adapter(pub, sub) });
  io.on("name?", (reply) => reply(name));
  io.on("connection", (socket) => {
    socket.data.name = name;
    socket.join(`room of ${name}`);
  });
  const client = connect(`http://127.0.0.1:${http.address().port}`, { transports: ["websocket"] });
  client.on("who?", (reply) => reply(name));
  await once(client, "connect");
  await sub.ping(); // the adapter does not wait for the confirmations of its subscriptions
  async function stop() {
    client.close();
    await io.close();
    await sub.ping();
    await Promise.all([pub.close(), sub.close()]);
  }
  return { io, client, stop };
}

const names = async (sockets) => (await sockets.fetchSockets()).map((socket) => socket.data.name).sort();

for (const adapter of [createAdapter, createShardedAdapter]) {
  const a = await start(adapter, process.argv[2], "a");
  const b = await start(adapter, process.argv[3], "b");

  // These requests wait for as many answers as Redis counts subscribers.
  assert.deepEqual(await names(a.io), ["a", "b"]);
  assert.deepEqual(await names(b.io), ["a", "b"]);
  assert.deepEqual(await names(a.io.in("room of b")), ["b"]);
  assert.deepEqual(await a.io.serverSideEmitWithAck("name?"), ["b"]);
  assert.deepEqual((await b.io.timeout(30_000).emitWithAck("who?")).sort(), ["a", "b"]);

  const news = once(b.client, "news");
  a.io.to("room of b").emit("news", "hello", Buffer.from([0, 255]));
  assert.deepEqual(await news, ["hello", Buffer.from([0, 255])]);

  // A server that has stopped is not waited for.
  await b.stop();
  assert.deepEqual(await names(a.io), ["a"]);
  await a.stop();
}
process.exit(); // the adapter keeps the timers of requests that were answered
