// What the parent of several nodes does when one of them, or itself, dies at a bad moment.
// The nodes are fakes: this is about files, ports and orders, and takes no time.
import type { ChildProcess } from "node:child_process";
import { EventEmitter } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { runSupervisor } from "#node/supervisor/machine";
import { NodeCountFile } from "#node/supervisor/node-count";
import { WorkerProcess } from "#node/supervisor/worker-process";
import { loadConfiguration } from "#platform/config/index";
import { lockAddress } from "#platform/listener/address-lock";
import { skipWhen } from "../../fixtures/skip.ts";

const ON_LINUX = skipWhen(process.platform !== "linux", "only Linux lets sockets share a port");

interface Order {
  readonly kind: "stop" | "question";
  readonly id: number;
  readonly service: string;
  readonly request: {
    readonly nodeId: number;
    readonly otherNodeIds?: readonly number[];
    readonly workerState: string;
  };
}

interface Member {
  readonly nodeId: number;
  readonly nodeName: string;
  readonly machine: string;
  workerState: string;
  replicas: number;
}

let folder: string;
/** What the cluster knows. */
let members: Member[];
/** All processes that were started, by the number of their node. */
let started: { readonly index: number; readonly ingressPort: number; readonly child: FakeNode }[];
/** What else happens when the cluster is asked. */
let onAsked: (service: string, workerState: string) => void;
/** What the machine has said is wrong. */
let errors: string[];
let stop: () => void;
let end: Promise<number>;

/** Stands for the process of a node. */
class FakeNode extends EventEmitter {
  connected = true;

  send(order: Order): void {
    if (order.kind === "stop") this.die(0);
    else queueMicrotask(() => this.emit("message", this.#answer(order)));
  }

  beReady(): void {
    this.emit("message", { kind: "ready" });
  }

  die(exitCode: number | null): void {
    this.connected = false;
    this.emit("exit", exitCode, exitCode === null ? "SIGKILL" : null);
  }

  #answer({ id, service, request }: Order): object {
    const nodeIds = [request.nodeId, ...(request.otherNodeIds ?? [])];
    const named = members.filter(({ nodeId }) => nodeIds.includes(nodeId));
    if (service === "nodes.setWorkerState")
      for (const member of named) member.workerState = request.workerState;
    if (service === "nodes.remove") members = members.filter((each) => !named.includes(each));
    onAsked(service, request.workerState);
    const nodes = members.map((each) => ({ ...each }));
    return { kind: "answer", id, reply: service === "nodes.list" ? { nodes } : {} };
  }
}

function configure(threads: number) {
  const flags = {
    "node-name": "box",
    "base-dir": folder,
    "worker.threads": threads,
    "listen-mode": "tcp",
    "bind-address": "127.0.0.1:0",
    "ingress.bind-address": "127.0.0.1:0",
  };
  const readFile = () => "";
  return loadConfiguration({ environment: {}, hostName: "box", flags, readFile }).configuration;
}

/** Starts a machine whose nodes are not ready yet. */
async function start(threads: number): Promise<void> {
  const stopped = Promise.withResolvers<void>();
  stop = stopped.resolve;
  const log = () => undefined;
  const error = (message: string) => void errors.push(message);
  const logger = { error, warn: log, info: log, debug: log, child: () => logger };
  const before = started.length;
  end = runSupervisor({
    configuration: configure(threads),
    logger,
    stopped: stopped.promise,
    startWorker: ({ index, ingressPort }) => {
      const child = new FakeNode();
      started.push({ index, ingressPort, child });
      return new WorkerProcess(child as unknown as ChildProcess);
    },
  });
  const { present } = counts();
  await eventually(() => expect(started.length).toBe(before + Math.max(threads, present)));
}

function countFile(): NodeCountFile {
  return new NodeCountFile(configure(1).node);
}

function counts() {
  return countFile().read();
}

function latest(index: number): FakeNode {
  return started.findLast((each) => each.index === index)?.child as FakeNode;
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "machine-"));
  members = [1, 2].map((nodeId) => ({
    nodeId,
    nodeName: nodeId === 1 ? "box" : `box.${nodeId}`,
    machine: "box",
    workerState: "active",
    replicas: 0,
  }));
  onAsked = () => undefined;
  started = [];
  errors = [];
});

afterEach(async () => {
  stop();
  await end;
  rmSync(folder, { recursive: true, force: true });
});

test("a node that is killed before it is ready starts again, and the others stay", async () => {
  await start(2);
  latest(1).beReady();
  latest(2).die(null);
  await eventually(() => expect(started.map(({ index }) => index)).toEqual([1, 2, 2]));
  latest(2).beReady();
  await eventually(() => expect(counts()).toEqual({ present: 2, wanted: 2 }));
});

test("a node that says why it cannot start ends the machine", async () => {
  await start(2);
  latest(2).die(1);
  expect(await end).toBe(1);
  expect(started.length).toBe(2);
});

test("nodes that were about to go stay, also if the machine dies before they heard of it", async () => {
  countFile().write({ present: 2, wanted: 1 });
  for (const member of members) if (member.nodeId === 2) member.workerState = "draining";
  await start(2);
  // Killed now: the next start finds this file.
  expect(counts()).toEqual({ present: 2, wanted: 1 });
  for (const index of [1, 2]) latest(index).beReady();
  await eventually(() => expect(counts()).toEqual({ present: 2, wanted: 2 }));
  expect(members.map(({ workerState }) => workerState)).toEqual(["active", "active"]);
});

test("a disk that refuses the new number does not end the nodes", async () => {
  await start(2);
  mkdirSync(join(folder, "box.nodes.new"));
  for (const index of [1, 2]) latest(index).beReady();
  const said = "The number of nodes cannot change; the next start tries again";
  await eventually(() => expect(errors).toEqual([said]));
  expect([latest(1).connected, latest(2).connected]).toEqual([true, true]);
});

test("what an interrupted removal has left is gone when its node stays", async () => {
  countFile().write({ present: 2, wanted: 1 });
  mkdirSync(join(folder, "box.2.removed"));
  await start(2);
  for (const index of [1, 2]) latest(index).beReady();
  await eventually(() => expect(counts()).toEqual({ present: 2, wanted: 2 }));
  expect(readdirSync(folder)).toEqual(["box.nodes"]);
});

test("what an interrupted removal has left does not stop the next one", async () => {
  countFile().write({ present: 2, wanted: 1 });
  for (const name of ["box.2", "box.2.removed"]) {
    mkdirSync(join(folder, name));
    writeFileSync(join(folder, name, "data"), "");
  }
  await start(1);
  for (const index of [1, 2]) latest(index).beReady();
  await eventually(() => expect(counts()).toEqual({ present: 1, wanted: 1 }));
  expect(readdirSync(folder)).toEqual(["box.nodes"]);
  expect(members.map(({ nodeName }) => nodeName)).toEqual(["box"]);
});

test("a node that has just died is not started again while it is removed", async () => {
  countFile().write({ present: 2, wanted: 2 });
  mkdirSync(join(folder, "box.2"));
  await start(1);
  latest(2).beReady();
  latest(2).die(null);
  await eventually(() => expect(started.length).toBe(3));
  latest(2).die(null);
  latest(1).beReady();
  await eventually(() => expect(counts()).toEqual({ present: 1, wanted: 1 }));
  // It would start after its pause, which has begun before.
  await sleep(300);
  expect(started.length).toBe(3);
});

test("a node that is given a replica at the last moment stays until that has moved", async () => {
  countFile().write({ present: 2, wanted: 2 });
  mkdirSync(join(folder, "box.2"));
  const second = members[1] as Member;
  let looks = 0;
  onAsked = (service, workerState) => {
    if (workerState === "disabled") second.replicas = 1;
    if (service !== "nodes.list" || second.replicas === 0) return;
    looks++;
    if (looks < 3) expect(latest(2).connected).toBe(true);
    else second.replicas = 0;
  };
  await start(1);
  for (const index of [1, 2]) latest(index).beReady();
  await eventually(() => expect(counts()).toEqual({ present: 1, wanted: 1 }));
  expect(looks).toBe(3);
});

test("a machine frees its ports for a successor while a node still drains", ON_LINUX, async () => {
  await start(2);
  const lock = () => lockAddress("127.0.0.1", started[0]?.ingressPort as number);
  await expect(lock()).rejects.toThrow("EADDRINUSE");
  latest(2).send = () => undefined;

  stop();
  await eventually(() => expect(latest(1).connected).toBe(false));

  try {
    expect((await lock())?.close()).toBeDefined();
  } finally {
    latest(2).die(0);
  }
});
