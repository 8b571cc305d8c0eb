// Deadlines, and what becomes of requests when their process ends; in virtual time.
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { QueryProcessOptions } from "#api/introspection/process/query-process";
import { RequestSlots } from "#api/introspection/process/request-slots";
import { QuerySupervisor, type SupervisedRequest } from "#api/introspection/process/supervisor";
import type { ToQueryProcess } from "#api/introspection/queries/worker-protocol";
import type { Logger } from "#base/logger";

const TIMEOUT_MS = 60_000;
const RESTART_MS = 1_000;

/** Does nothing by itself. */
interface Process extends Pick<QueryProcessOptions, "onMessage" | "onEnd"> {
  readonly posted: ToQueryProcess[];
  readonly mayResume: boolean;
  isStopped: boolean;
}

let processes: Process[];
let supervisor: QuerySupervisor;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  processes = [];
  supervisor = new QuerySupervisor({
    spawn(told, mayResume) {
      const process: Process = { ...told, mayResume, posted: [], isStopped: false };
      processes.push(process);
      setTimeout(() => told.onMessage({ kind: "ready" }), 0);
      return {
        post(message) {
          process.posted.push(message);
          if (message.kind !== "build-index") return;
          setTimeout(() => told.onMessage({ kind: "index-ready" }), RESTART_MS);
        },
        residentBytes: () => 0,
        async stop() {
          process.isStopped = true;
        },
      };
    },
    timeoutMs: TIMEOUT_MS,
    memoryBytesMax: 2 ** 30,
    idleTimeoutMs: TIMEOUT_MS,
    logger: { warn: () => {}, error: () => {} } as unknown as Logger,
    sqlIndex: { isFollowing: true, accept: () => {}, detach: () => {} },
  });
});

afterEach(() => vi.useRealTimers());

const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms);
const current = () => processes.at(-1) as Process;

function send(client: string, kind: SupervisedRequest["kind"] = "statement") {
  const left = new AbortController();
  const sent = {
    kind,
    client,
    isRepeatable: true,
    ids: [] as number[],
    failure: "",
    isGone: false,
    start: (queryId: number) => void sent.ids.push(queryId),
    accept: () => {},
    fail({ message }: Error) {
      sent.failure ||= message;
    },
    onGone() {
      sent.isGone = true;
    },
    leave: () => left.abort(),
    end: () => current().onMessage({ kind: "end", queryId: sent.ids.at(-1) ?? 0 }),
  };
  supervisor.run(sent, left.signal);
  return sent;
}

async function runOutOfMemory(): Promise<void> {
  current().onEnd({ cause: "memory", detail: "" });
  await pass();
}

test.each(["statement", "question"] as const)(
  "a %s fails at its deadline, whatever its process does",
  async (kind) => {
    const slow = send("ada", kind);
    await pass(TIMEOUT_MS - 1);
    expect(slow.failure).toBe("");

    await pass(1);

    expect(slow.failure).toContain("admin.query-engine.timeout is 60 s");
    expect(current().posted).toEqual([{ kind: "cancel", queryId: slow.ids[0] }]);
  },
);

test("a request that stops when its client leaves costs no restart", async () => {
  const request = send("ada");
  await pass();
  request.leave();
  request.end();

  await pass(TIMEOUT_MS);

  expect([request.isGone, processes.length, current().isStopped]).toEqual([true, 1, false]);
});

test("a request that does not stop has the process replaced, once statements of others are over", async () => {
  const [stuck, statement, list] = [send("ada"), send("bob"), send("bob", "question")];
  await pass();
  stuck.leave();
  await pass(10_000);
  expect([stuck.isGone, current().isStopped]).toEqual([false, false]);

  statement.end();
  await pass();

  expect(processes).toMatchObject([{ isStopped: true }, { isStopped: false, mayResume: true }]);
  expect([stuck.isGone, list.ids.length, list.failure]).toEqual([true, 2, ""]);
});

test("a process that never becomes ready is replaced", async () => {
  const request = send("ada");
  // Among them is the one that makes it ready.
  vi.clearAllTimers();
  request.leave();

  await pass(60_000);

  expect([request.isGone, processes[0]?.isStopped]).toEqual([true, true]);
});

function reportIndex({ ids }: { ids: number[] }, indexed?: { part: number; rows: number }): void {
  current().onMessage({ kind: "indexing", queryId: ids[0] ?? 0, indexed });
}

test("a query waits for an index that grows, and then has its whole time", async () => {
  const query = send("ada");
  for (let rows = 200; rows <= 1_000; rows += 200) {
    reportIndex(query, { part: 0.4, rows });
    await pass(TIMEOUT_MS - 1);
  }
  reportIndex(query);
  await pass(TIMEOUT_MS - 1);
  expect(query.failure).toBe("");

  await pass(1);

  expect(query.failure).toContain("took too long");
});

test("a query does not wait for an index that has stopped growing", async () => {
  const query = send("ada");
  reportIndex(query, { part: 0.4, rows: 200 });

  await pass(2 * TIMEOUT_MS);

  expect(query.failure).toContain("Invocations are being indexed for SQL (40 %, 200 rows)");
});

test("the only statement of a process without memory is refused, and lists are repeated", async () => {
  const [greedy, list] = [send("ada"), send("bob", "question")];

  await runOutOfMemory();

  expect(greedy.failure).toContain("admin.query-engine.memory-size is 1024 MiB");
  expect([list.ids.length, list.failure]).toEqual([2, ""]);
});

test("of several statements, the one is refused that ends the process again", async () => {
  const long = send("bob");
  await pass(20_000);
  const greedy = send("ada");
  await pass(500);
  const short = send("eve");
  await runOutOfMemory();
  const further = send("ada");
  expect([short, greedy, long, further].map(({ ids }) => ids.length)).toEqual([2, 1, 1, 0]);
  short.end();
  await pass();

  await runOutOfMemory();
  long.end();
  await pass();

  expect([short, greedy, long].map(({ failure }) => failure !== "")).toEqual([false, true, false]);
  expect([long.isGone, further.ids.length]).toEqual([true, 1]);
});

test("a slow list that ends the process is refused, and not the statement beside it", async () => {
  const greedy = send("ada", "question");
  await pass(5_000);
  const statement = send("bob");
  await runOutOfMemory();
  statement.end();
  await pass();

  await runOutOfMemory();

  expect([statement.failure, greedy.failure]).toEqual(["", expect.stringContaining("memory-size")]);
});

test("an answer that has begun is not repeated", async () => {
  const [begun, other] = [send("ada"), send("bob")];
  begun.isRepeatable = false;

  await runOutOfMemory();

  expect([begun.ids.length, begun.isGone, other.ids.length]).toEqual([1, true, 2]);
});

test("a list that ends each process is given up", async () => {
  const list = send("ada", "question");

  for (let count = 0; count < 3; count++) await runOutOfMemory();

  expect([list.ids.length, list.failure]).toEqual([3, expect.stringContaining("memory-size")]);
});

test("after its second restart, the statements of a client wait, and nobody else does", async () => {
  for (let count = 0; count < 2; count++) {
    expect(send("ada").ids).toHaveLength(1);
    await runOutOfMemory();
    await pass(RESTART_MS);
  }

  const sent = [send("ada"), send("ada", "question"), send("bob")];
  await pass(5 * RESTART_MS - 1);

  expect(sent.map(({ ids }) => ids.length)).toEqual([0, 1, 1]);
  await pass(1);
  expect(sent[0]?.ids).toHaveLength(1);
});

test("a process that is stopped leaves no index to go on with", async () => {
  const before = send("ada");

  void supervisor.stop();
  send("ada");
  await pass();

  expect([before.failure, current().mayResume]).toEqual(["Query service not available", false]);
});

test("one client cannot take all places, and a free one goes to who has the fewest", async () => {
  const places = new RequestSlots({ inAll: 3, perClient: 2 });
  const entered: string[] = [];
  const enter = (client: string) => places.take(client).finally(() => entered.push(client));
  const [, , , ofBob] = ["ada", "ada", "ada", "bob", "bob", "eve"].map(enter);
  const [leave] = [await ofBob];
  expect(entered).toEqual(["ada", "ada", "bob"]);

  leave?.();
  await pass();

  expect([entered.slice(3), places.waitingCount]).toEqual([["bob"], 2]);
});
