import { type ChildProcess, spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { join } from "node:path";
import process from "node:process";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { ParentProcessLink, WorkerProcess } from "#node/supervisor/worker-process";

const MODULE = join(import.meta.dirname, "../../../../src/node/supervisor/worker-process.ts");

/** Stands for a process; keeps what it is sent. */
class FakeChild extends EventEmitter {
  connected = true;
  readonly sent: { readonly kind: string; readonly id: number }[] = [];

  send(order: { readonly kind: string; readonly id: number }): void {
    this.sent.push(order);
  }
}

function open() {
  const child = new FakeChild();
  return { child, node: new WorkerProcess(child as unknown as ChildProcess) };
}

test("a node is asked when it can answer, and not before", async () => {
  const { child, node } = open();
  const asked = node.ask("nodes.list");
  await Promise.resolve();
  expect(child.sent).toEqual([]);
  child.emit("message", { kind: "ready" });
  await expect.poll(() => child.sent.length).toBe(1);
  child.emit("message", { kind: "answer", id: child.sent[0]?.id, reply: { nodes: [] } });
  expect(await asked).toEqual({ nodes: [] });
});

test.each(["before it is asked", "before it is ready", "before it answers"])(
  "a node that ends %s is said to have ended",
  async (moment) => {
    const { child, node } = open();
    if (moment === "before it is asked") child.emit("exit", null, "SIGKILL");
    if (moment === "before it answers") child.emit("message", { kind: "ready" });
    const asked = node.ask("nodes.list");
    if (moment === "before it answers") await expect.poll(() => child.sent.length).toBe(1);
    if (moment !== "before it is asked") child.emit("exit", null, "SIGKILL");
    await expect(asked).rejects.toThrow("The node has ended");
  },
);

test("a node that tells a dead process something does not call that a defect", () => {
  const { send } = process;
  const events = ["disconnect", "message", "SIGTERM", "SIGINT", "SIGHUP", "SIGUSR1"];
  const before = events.map((event) => process.listeners(event as "exit"));
  onTestFinished(() => {
    Object.assign(process, { send });
    for (const [at, event] of events.entries()) {
      for (const listener of process.listeners(event as "exit")) {
        if (before[at]?.includes(listener) !== true) process.off(event, listener);
      }
    }
  });
  // As Node does: an error goes to the callback, and without one it ends the process.
  const broken = (_news: unknown, onSent?: (error: Error) => void) => {
    const error = new Error("write EPIPE");
    if (onSent === undefined) throw error;
    onSent(error);
  };
  Object.assign(process, { send: broken });
  const link = new ParentProcessLink();
  expect(() => link.open(async () => undefined)).not.toThrow();
});

test("a node opens no debugger when all processes of its service get a signal", async () => {
  const program = `
    const { ParentProcessLink } = await import(${JSON.stringify(MODULE)});
    new ParentProcessLink().stopped.then(() => process.exit());
    process.send("listening");
  `;
  const node = spawn(process.execPath, ["--input-type=module", "--eval", program], {
    stdio: ["ignore", "ignore", "pipe", "ipc"],
  });
  const errors = text(node.stderr as NodeJS.ReadableStream);
  await once(node, "message");
  node.kill("SIGUSR1");
  node.kill("SIGHUP");
  // The debugger opens at once, on a thread of its own.
  await new Promise((resolve) => setTimeout(resolve, 200));
  node.kill("SIGTERM");

  expect(await errors).not.toContain("Debugger");
});
