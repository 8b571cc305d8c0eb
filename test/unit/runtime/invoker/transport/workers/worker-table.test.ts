import { expect, test } from "vitest";
import { Worker } from "#runtime/invoker/transport/workers/worker";
import { type PresentWorker, WorkerTable } from "#runtime/invoker/transport/workers/worker-table";
import { START_MS, useFakeNetwork } from "../fake-network.ts";

useFakeNetwork();

function start() {
  const present: PresentWorker[] = [];
  const table = new WorkerTable(() => present);
  const list = (atMs = 0) => table.list(atMs).map(({ name, state }) => `${name} ${state}`);
  return { table, present, list };
}

test.each([
  [undefined, 59_999, ["a ready"]],
  [undefined, 60_000, []],
  ["lost", 599_999, ["a down"]],
  ["lost", 600_000, []],
  ["left", 0, []],
] as const)(
  "a worker whose absence is %s is listed %i ms later as %j",
  (absence, laterMs, listed) => {
    const { table, list } = start();

    table.noteAbsence(table.named("a", "host", 0), absence, 500);

    expect(list(500 + laterMs)).toEqual(listed);
  },
);

test("a worker stays while it has a connection or a call, and when it is seen again", () => {
  const { table, present, list } = start();
  const connected = table.named("connected", "host", 0);
  present.push({ worker: connected });
  table.noteAbsence(connected, "left", 0);
  table.named("busy", "host", 0).begin();
  table.noteAbsence(table.named("back", "host", 0), "lost", 0);

  table.named("back", "host", 1);

  expect(list(60_000)).toEqual(["connected ready", "busy ready", "back ready"]);
});

test.each([
  [59_999, true],
  [60_000, false],
])("a new name %i ms after the last sweep keeps an absent worker: %s", (laterMs, isKept) => {
  const { table } = start();
  const worker = table.named("a", "host", 0);
  table.list(500);

  table.named("b", "host", 500 + laterMs);

  expect(table.named("a", "host", 70_000) === worker).toBe(isKept);
});

test.each([
  [899, false, 899, "898"],
  [900, false, 899, "899"],
  [1_001, false, 899, "1000"],
  [1_001, true, 1_000, "999"],
])("of %i workers (busy: %s), %i are listed, up to %s", (count, isBusy, listed, last) => {
  const { table, list } = start();

  for (let index = 0; index < count; index++) {
    const worker = table.named(`${index}`, undefined, 0);
    if (isBusy) worker.begin();
    table.noteAbsence(worker, undefined, 0);
  }

  expect([list().length, list().at(-1)]).toEqual([listed, `${last} new`]);
});

test("a name has at most 100 characters, and means another worker at another address", () => {
  const { table, list } = start();

  for (const address of ["a", "b"]) table.named("x".repeat(102), address, 0);

  expect(list()).toEqual(Array(2).fill(`${"x".repeat(100)}… (2 more characters) new`));
});

test.each([
  [["sound"], "new"],
  [["leaving"], "leaving"],
  [["sick", "sound"], "new"],
  [["sick", "sick", "sound"], "sick"],
  [["sick", "leaving"], "sick"],
])("a worker that has lost a connection and has %j is %s", (ways, state) => {
  const { table, present, list } = start();
  const named = table.named("a", "host", 0);
  table.noteAbsence(named, "lost", 0);
  for (const way of ways) {
    const worker = new Worker(named.counts, 0);
    if (way === "sick") worker.noteOutcome("broken");
    present.push({ worker, isLeaving: way === "leaving" });
  }

  expect(list()).toEqual([`a ${state}`]);
});

test.each([
  [{}, "host", ["pod new"]],
  [{}, "other", ["host new", "pod new"]],
  [{ calls: 1, openCalls: 1 }, "host", ["host new", "pod new"]],
])("an address with %j and a named worker at %s are listed as %j", (counts, address, listed) => {
  const { table, present, list } = start();
  const worker = table.named("host", "host", 0);
  Object.assign(worker.counts, counts);

  present.push({ worker }, { worker: table.named("pod", address, 0) });

  expect(list()).toEqual(listed);
});

test("an address that is down is forgotten unless it is expected, or has had calls", () => {
  const { table, list } = start();
  table.named("up", "up", 0).noteOutcome("broken");
  table.named("idle", "idle", 0);
  table.named("busy", "busy", 0).begin();
  table.named("used", "used", 0).noteOutcome(undefined);
  for (const address of ["busy", "used", "expected", "other"])
    table.noteDown(address, "refused", 0);

  table.forgetDown(() => ["expected"]);

  expect(list()).toEqual(["up sick", "idle new", "busy down", "used down", "expected down"]);
});

test.each([
  ["pod", 49_000, true],
  ["pod", 50_000, false],
  ["host", 0, false],
])("a failure of %s is that of a name %i ms later: %s", (name, laterMs, is) => {
  const { table } = start();
  table.named("sound", "host", 0);

  table.named(name, "host", 0).noteOutcome("broken");

  expect(table.hasFailingName(START_MS + laterMs)).toBe(is);
});
