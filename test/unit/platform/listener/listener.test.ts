import { once } from "node:events";
import type { Socket } from "node:net";
import { Worker } from "node:worker_threads";
import { expect, test } from "vitest";
import { Listener } from "#platform/listener/listener";

const CONNECTIONS = 50;
/** Connects from another thread, so that this one can be busy meanwhile. */
const CLIENTS = `
  const { connect } = require("node:net");
  const { parentPort, workerData: { port, count, connected } } = require("node:worker_threads");
  const flag = new Int32Array(connected);
  const outcomes = [];
  let openCount = count;
  for (let index = 0; index < count; index++) {
    const socket = connect(port, "127.0.0.1", () => {
      socket.write("GET / HTTP/1.1\\r\\n\\r\\n");
      Atomics.add(flag, 0, 1);
      Atomics.notify(flag, 0);
    });
    socket.on("error", (error) => outcomes.push(error.code));
    socket.on("data", (data) => outcomes.push(data.toString()));
    socket.on("close", () => {
      if (--openCount === 0) parentPort.postMessage(outcomes);
    });
  }
`;

test("connections that wait to be accepted are served when a listener stops accepting", async () => {
  const http1 = { accept: (socket: Socket) => void socket.end("served") };
  const listener = new Listener({
    port: "ingress",
    servers: { http1, http2: http1 },
    connectionsMax: CONNECTIONS,
  });
  const address = await listener.listen({ host: "127.0.0.1", port: 0 });
  const connected = new SharedArrayBuffer(4);
  const port = "port" in address ? address.port : 0;
  const clients = new Worker(CLIENTS, {
    eval: true,
    workerData: { port, count: CONNECTIONS, connected },
  });
  const flag = new Int32Array(connected);
  for (let count = 0; count < CONNECTIONS; count = Atomics.load(flag, 0)) {
    Atomics.wait(flag, 0, count);
  }

  // It may come while the listener stops.
  const told = once(clients, "message");
  await listener.stopAccepting();

  const [outcomes] = await told;
  expect(outcomes).toEqual(Array(CONNECTIONS).fill("served"));
});

/** Each client connects again as soon as it has a response, until the port is closed. */
const BUSY_CLIENTS = `
  const { connect } = require("node:net");
  const { parentPort, workerData: { ports } } = require("node:worker_threads");
  const call = (port) => new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => socket.write("GET / HTTP/1.1\\r\\n\\r\\n"));
    socket.on("data", () => resolve("served")).on("error", (error) => resolve(error.code));
    socket.on("close", () => resolve("closed"));
  });
  Promise.all(ports.map(async (port) => {
    let outcome = "served";
    while (outcome === "served") outcome = await call(port);
    return outcome;
  })).then((outcomes) => parentPort.postMessage(outcomes));
`;

test("clients that connect for each request are served or refused, never reset", async () => {
  const served = Promise.withResolvers<void>();
  let servedCount = 0;
  const accept = (socket: Socket) => {
    socket.end("served");
    if (++servedCount === 10 * CONNECTIONS) served.resolve();
  };
  const servers = { http1: { accept }, http2: { accept } };
  const listeners = Array.from(
    { length: CONNECTIONS },
    () => new Listener({ port: "ingress", servers }),
  );
  const bound = await Promise.all(
    listeners.map((listener) => listener.listen({ host: "127.0.0.1", port: 0 })),
  );
  const ports = bound.map((address) => ("port" in address ? address.port : 0));
  const ended = once(new Worker(BUSY_CLIENTS, { eval: true, workerData: { ports } }), "message");
  await served.promise;

  await Promise.all(listeners.map((listener) => listener.stopAccepting()));

  expect(await ended).toEqual([Array(CONNECTIONS).fill("ECONNREFUSED")]);
});
