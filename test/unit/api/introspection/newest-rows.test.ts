// While the index is being built, lists may lack invocations, but never show outdated ones.
import { expect, test } from "vitest";
import {
  CHANGED_IDS_MAX,
  NEWEST_ROWS_MAX,
  NewestRows,
} from "#api/introspection/sql-index/newest-rows";
import { encode } from "#base/wire-codec";
import type { InvocationStatus } from "#core/model/index";
import { statusCodec } from "#core/records/row-codec";
import { objectTarget } from "#fixtures/partition-commands";
import { type RowChange, RowChangeWriter } from "#runtime/partition/sql-index-feed/change-buffer";
import { readIndexRow } from "#runtime/partition/sql-index-feed/index-rows";

const EMPTY = new Uint8Array(0);
const JOURNAL = { length: 1, commandCount: 1, eventCount: 0 };
const RETRY = {
  attemptCount: 1,
  budgetUsed: 1,
  failuresSinceEntry: 1,
  failingSinceMs: 1,
  lastStartAtMs: 1,
  isQueued: true,
  rejectionCount: 0,
};
type Kind = "scheduled" | "paused" | "invoked";

/** An invocation whose id is its creation time. */
function row(kind: Kind, atMs: number, more = {}) {
  const metadata = {
    target: objectTarget("k"),
    retention: { completionMs: 1, journalMs: 1 },
    invokedBy: { kind: "ingress" },
    createdAtMs: atMs,
    incarnation: 0,
  };
  const started = { journal: JOURNAL, runningAtMs: atMs, token: 1 };
  const status = { kind, metadata, sinks: [], modifiedAtMs: atMs, ...started, ...more };
  const id = Buffer.from(`${atMs}`.padStart(24));
  return { id, awaits: 0, status: encode(statusCodec, status as unknown as InvocationStatus) };
}
type Row = ReturnType<typeof row>;

function changes(kind: RowChange["kind"], rows: readonly Row[], partitionId = 0): Uint8Array {
  const writer = new RowChangeWriter();
  for (const each of rows) writer.add({ kind, partitionId, beforeMs: 0, attempt: EMPTY, ...each });
  return writer.take();
}

function shown({ rows }: NewestRows): string[] {
  const statuses = rows.map((each) => readIndexRow(each.status).status);
  return statuses.map(({ kind, metadata }) => `${kind} ${metadata.createdAtMs}`).sort();
}

test("many invocations of one status leave the newest, and hide none of another", () => {
  const count = 5 * NEWEST_ROWS_MAX + 3;
  const times = Array.from({ length: count }, (_, n) => 10_000 + ((n * 7_919) % count));
  const newest = new NewestRows();

  newest.addStored([...times.map((atMs) => row("scheduled", atMs)), row("paused", 1)], 0);

  const last = times.toSorted().slice(-NEWEST_ROWS_MAX);
  expect(shown(newest)).toEqual(["paused 1", ...last.map((atMs) => `scheduled ${atMs}`)]);
});

test.each(["before", "after"])("changes that arrive %s the store's rows win", (when) => {
  const newest = new NewestRows();
  const stored = [1, 2, 3, 4].map((atMs) => row("scheduled", atMs));
  if (when === "after") newest.addStored(stored, 0);

  for (const bytes of [
    changes("written", [row("paused", 1), row("invoked", 2)]),
    changes("removed", [{ ...row("scheduled", 3), status: EMPTY }]),
    changes("new", [row("scheduled", 5)]),
  ]) {
    newest.addChanges(bytes);
    bytes.fill(0);
  }
  if (when === "before") newest.addStored(stored, 0);

  expect(shown(newest)).toEqual(["paused 1", "scheduled 4", "scheduled 5"]);
});

test("an invocation in the invoker is kept only if its row says that it fails", () => {
  const newest = new NewestRows();

  newest.addStored([row("invoked", 1), row("invoked", 2, { retry: RETRY })], 0);

  expect(shown(newest)).toEqual(["invoked 2"]);
});

test("a partition that is reset loses its rows, and gets no more from the store", () => {
  const newest = new NewestRows();
  newest.addStored([row("paused", 1)], 0);
  newest.addStored([row("paused", 2)], 1);

  newest.addChanges(changes("reset", [{ id: Buffer.alloc(0), awaits: 0, status: EMPTY }], 1));
  newest.addStored([row("paused", 3)], 1);

  expect(shown(newest)).toEqual(["paused 1"]);
});

test("after too many changes, only further changes add rows", () => {
  const newest = new NewestRows();
  const removed = Array.from({ length: CHANGED_IDS_MAX }, (_, n) => {
    return { id: Buffer.from(`x${n}`.padStart(24)), awaits: 0, status: EMPTY };
  });

  newest.addChanges(changes("removed", removed.slice(1)));
  newest.addStored([row("paused", 1)], 0);
  newest.addChanges(changes("removed", removed.slice(0, 1)));
  newest.addStored([row("paused", 2)], 0);
  newest.addChanges(changes("written", [row("paused", 3)]));

  expect(shown(newest)).toEqual(["paused 1", "paused 3"]);
});
