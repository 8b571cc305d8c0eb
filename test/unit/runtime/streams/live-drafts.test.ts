import { expect, test, vi } from "vitest";
import { LiveDrafts } from "#runtime/streams/live-drafts";
import { stub } from "../../stub.ts";
import { virtualTime } from "../../virtual-time.ts";

const address = { scope: undefined, name: "chat" };
const headOf = (invocationId: string) => ({
  writer: { draft: { id: "d" }, caller: { invocationId } },
});

function open(replica?: object) {
  const time = virtualTime();
  const stream = vi.fn(async () => headOf("from the leader"));
  const deliver = vi.fn(async (_signs: object[]) => ["running"]);
  const host = {
    partitionOf: () => 0,
    processor: () => replica,
    view: () => ({ tables: { stream } }),
  };
  const drafts = new LiveDrafts(
    stub({ host, attempts: { deliver }, clock: time, scheduler: time }),
  );
  /** Appends to drafts, and resolves with the signs of the following second. */
  async function append(...ids: string[]) {
    for (const id of ids) drafts.noteAppend(address, id);
    deliver.mockClear();
    await time.pass(1_000);
    return deliver.mock.calls.flat(2);
  }
  return { drafts, append, stream, deliver, pass: time.pass };
}

const store = { readStored: () => headOf("from the replica") };

test.each([
  ["from the leader", undefined],
  ["from the replica", { store }],
  ["from the leader", { store, isQuarantined: true }],
])("a second's appends give one sign, for the writer %s (%#)", async (invocationId, replica) => {
  expect(await open(replica).append("d", "replaced", "d")).toEqual([
    { invocationId, draftAgeMs: 1_000 },
  ]);
});

test("a writer is looked up until it is found, and only appends give signs", async () => {
  const { append, stream } = open();
  stream.mockRejectedValueOnce(new Error("no leader"));

  const signs = [await append("d"), await append("d"), await append("d"), await append("other")];

  expect(signs).toMatchObject([[], [{ draftAgeMs: 2_000 }], [{ draftAgeMs: 3_000 }], []]);
  expect(stream).toHaveBeenCalledTimes(3);
});

test("later appends learn of a cancellation, which stays", async () => {
  const { drafts, append, deliver } = open();
  const seen: boolean[] = [];

  for (const state of ["running", "cancelled", "unknown"]) {
    deliver.mockResolvedValue([state]);
    await append("d");
    seen.push(drafts.noteAppend(address, "d"));
  }
  drafts.close();

  expect([seen, await append()]).toEqual([[false, true, true], []]);
});

test.each([
  [899_999, 901_999],
  [900_000, 1_000],
])("a draft that was idle for %i ms goes on at the age %i", async (idleMs, draftAgeMs) => {
  const { append, pass } = open();
  await append("busy", "d");
  await pass(idleMs - 1_000);
  await append("busy");

  expect(await append("d")).toMatchObject([{ draftAgeMs }]);
});

test.each([
  [19_999, true],
  [20_000, false],
])("beside %i newer idle drafts, a node remembers one: %s", async (length, isKnown) => {
  const { drafts, append, deliver, stream } = open();
  deliver.mockResolvedValue(["cancelled"]);
  await append("d");
  stream.mockRejectedValue(new Error("no leader"));
  await append(...Array.from({ length }, (_, at) => `${at}`));

  await append("one more");

  expect(drafts.noteAppend(address, "d")).toBe(isKnown);
});
