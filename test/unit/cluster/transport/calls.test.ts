// Method: both ends of a stream of calls, with what lies between them in the test's hands.
import { beforeEach, describe, expect, test } from "vitest";

import type { ScheduledCall, Scheduler } from "#base/clock";
import type { ClusterError } from "#base/cluster-error";
import { CallClient } from "../../../../cluster/transport/call-client.ts";
import { CallServer } from "../../../../cluster/transport/call-server.ts";
import type { FrameSink } from "../../../../cluster/transport/frame-queue.ts";
import { LocalServices } from "../../../../cluster/transport/local-services.ts";

/** Timers that run when told. */
class ManualScheduler implements Scheduler {
  readonly timers = new Map<number, () => void>();
  #lastId = 0;

  after(_delayMs: number, run: () => void): ScheduledCall {
    const id = ++this.#lastId;
    this.timers.set(id, run);
    return { cancel: () => void this.timers.delete(id) };
  }

  fireAll(): void {
    for (const [id, run] of [...this.timers]) {
      this.timers.delete(id);
      run();
    }
  }
}

/** Keeps messages until they are passed on. */
class Wire implements FrameSink {
  readonly waiting: { bytes: Uint8Array; onWritten: () => void }[] = [];

  write(bytes: Uint8Array, onWritten: () => void): void {
    this.waiting.push({ bytes, onWritten });
  }

  passTo(receive: (bytes: Uint8Array) => void): void {
    for (const { bytes, onWritten } of this.waiting.splice(0)) {
      receive(bytes);
      onWritten();
    }
  }
}

const limits = { callQueueBytesMax: 1000, pendingCallsMax: 4 };
const now = (run: () => void) => run();
const empty = new Uint8Array(0);
let scheduler: ManualScheduler;
let services: LocalServices;
let client: CallClient;
let server: CallServer;
let there: Wire;
let back: Wire;

beforeEach(() => {
  scheduler = new ManualScheduler();
  services = new LocalServices();
  client = new CallClient({ node: "node 2", scheduler, defer: now, limits });
  server = new CallServer({ services, caller: { nodeId: 1, kind: "members" }, defer: now, limits });
  there = new Wire();
  back = new Wire();
  client.attach(there);
  server.attach(back);
});

async function settle(): Promise<void> {
  there.passTo((bytes) => server.receive(bytes));
  await new Promise((resolve) => setImmediate(resolve));
  back.passTo((bytes) => client.receive(bytes));
}

function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "no error",
    (error: ClusterError) => error.code,
  );
}

describe("a call", () => {
  test("ends with its answer, and leaves no timer behind", async () => {
    services.register(
      "partition.digest",
      async (payload) => new Uint8Array([(payload[0] ?? 0) * 2]),
    );

    const answer = client.call("partition.digest", new Uint8Array([21]), { timeoutMs: 100 });
    await settle();

    expect(await answer).toEqual(new Uint8Array([42]));
    expect(scheduler.timers.size).toBe(0);
    expect(client.pendingCount).toBe(0);
  });

  test("that is given up is told to the handler, and its answer goes nowhere", async () => {
    const events: string[] = [];
    let answerLate: (payload: Uint8Array) => void = () => undefined;
    services.register("partition.watch", (_payload, _fromNode, call) => {
      call.onAbandoned(() => events.push("abandoned"));
      return new Promise((resolve) => {
        answerLate = resolve;
      });
    });

    const answer = codeOf(client.call("partition.watch", empty, { timeoutMs: 100 }));
    await settle();
    scheduler.fireAll();
    await settle();
    answerLate(empty);
    await settle();

    expect(await answer).toBe("CALL_TIMED_OUT");
    expect(events).toEqual(["abandoned"]);
    expect(back.waiting).toEqual([]);
  });

  test("whose signal was given before it began does not leave", async () => {
    const answer = codeOf(client.call("x", empty, { signal: AbortSignal.abort() }));

    expect(await answer).toBe("CALL_ABANDONED");
    expect(there.waiting).toEqual([]);
  });

  test("fails with the stream, and a handler that asks later hears of it at once", async () => {
    const events: string[] = [];
    let ask: () => void = () => undefined;
    services.register("partition.watch", (_payload, _fromNode, call) => {
      ask = () => call.onAbandoned(() => events.push("abandoned"));
      return new Promise(() => undefined);
    });
    const answer = codeOf(client.call("partition.watch", empty, {}));
    await settle();

    client.fail(() => Object.assign(new Error("gone"), { code: "NODE_UNREACHABLE" }));
    server.close();
    ask();

    expect(await answer).toBe("NODE_UNREACHABLE");
    expect(events).toEqual(["abandoned"]);
  });

  test("beyond the number that may be under way at the other end is refused there", async () => {
    services.register("partition.watch", () => new Promise(() => undefined));
    client = new CallClient({
      node: "node 2",
      scheduler,
      defer: now,
      limits: { ...limits, pendingCallsMax: 100 },
    });
    client.attach(there);

    const answers = Array.from({ length: 5 }, () =>
      codeOf(client.call("partition.watch", empty, {})),
    );
    await settle();
    await settle();

    expect(await answers[4]).toBe("OVERLOADED");
    expect(client.pendingCount).toBe(4);
  });

  describe("whose answer finds no room on the stream", () => {
    const held: number[] = [];

    /** Asks for answers of 600 bytes, where 1,000 may wait; nothing of them is read yet. */
    async function askFor(count: number): Promise<Promise<string>[]> {
      held.length = 0;
      services.register("partition.rows", async (_payload, _fromNode, call) => {
        call.whileWaiting?.((bytes) => {
          held.push(bytes);
          return () => held.push(-bytes);
        });
        return new Uint8Array(600);
      });
      server = new CallServer({
        services,
        caller: { nodeId: 1, kind: "members" },
        defer: now,
        limits: { ...limits, pendingCallsMax: 100 },
      });
      client = new CallClient({
        node: "node 2",
        scheduler,
        defer: now,
        limits: { ...limits, pendingCallsMax: 100 },
      });
      server.attach(back);
      client.attach(there);
      const answers = Array.from({ length: count }, () =>
        codeOf(client.call("partition.rows", empty, {})),
      );
      for (let i = 0; i < 2; i++) there.passTo((bytes) => server.receive(bytes));
      await new Promise((resolve) => setImmediate(resolve));
      return answers;
    }

    test("gets it later: it has been carried out", async () => {
      const answers = await askFor(7);
      expect(held).toEqual([600, 600, 600]);

      while (back.waiting.length > 0) back.passTo((bytes) => client.receive(bytes));

      expect(await Promise.all(answers)).toEqual(Array.from({ length: 7 }, () => "no error"));
      expect(held).toEqual([600, 600, 600, -600, -600, -600]);
    });

    test("holds up nobody else once it is given up", async () => {
      const answers = await askFor(7);

      server.close();
      client.fail(() => Object.assign(new Error("gone"), { code: "NODE_UNREACHABLE" }));

      expect(new Set(await Promise.all(answers))).toEqual(new Set(["NODE_UNREACHABLE"]));
      expect(held).toEqual([600, 600, 600, -600, -600, -600]);
    });

    test("keeps others from beginning while too many do so", async () => {
      const answers = await askFor(11);

      const late = codeOf(client.call("partition.rows", empty, {}));
      there.passTo((bytes) => server.receive(bytes));
      while (back.waiting.length > 0) back.passTo((bytes) => client.receive(bytes));

      expect(await late).toBe("OVERLOADED");
      expect(new Set(await Promise.all(answers))).toEqual(new Set(["no error"]));
      expect(held.filter((bytes) => bytes > 0)).toHaveLength(7);
    });
  });

  test("that is large and given up before it has left is heard of as given up", async () => {
    const heard: string[] = [];
    services.register("partition.watch", (_payload, _fromNode, call) => {
      heard.push("begun");
      call.onAbandoned(() => heard.push("abandoned"));
      return new Promise(() => {});
    });
    const caller = new AbortController();
    client.fail(() => new Error("The stream is replaced"));
    client.call("partition.watch", new Uint8Array(300 * 1024), caller).catch(() => undefined);
    caller.abort();
    client.attach(there);
    for (let i = 0; i < 3; i++) await settle();

    expect(heard).toEqual(["begun", "abandoned"]);
  });
});

test("a message of a tool has at most 1,024 parts, and that of a member any number", () => {
  const caller = { nodeId: 0, kind: "tools" } as const;
  const forTool = new CallServer({ services, caller, defer: now, limits });
  // Each part says that the call 1 was given up.
  const batchOf = (count: number) => Buffer.alloc(2 * count, Uint8Array.of(3 * 8, 1));

  forTool.receive(batchOf(1_024));
  server.receive(batchOf(1_025));

  expect(() => forTool.receive(batchOf(1_025))).toThrow("more than 1024 calls");
});
