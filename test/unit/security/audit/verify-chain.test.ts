// A known place in a log that was restored: undone by the restore, or replaced by somebody.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { AuditChainVerifier, type KnownAuditPosition } from "#security/audit/verify-chain";

const timeOf = (second: number) => new Date(second * 1_000).toISOString();
const change = (second: number, more = {}) => ({ time: timeOf(second), result: "done", ...more });
const restore = (second: number, moment: number) => ({
  time: timeOf(second),
  operation: "restore_cluster",
  restored_moment: timeOf(moment),
});

function chainOf(...entries: readonly object[]): string[] {
  let previous = "0".repeat(64);
  return entries.map((entry, i) => {
    const text = JSON.stringify({ number: i + 1, previous, ...entry });
    previous = createHash("sha256").update(text).digest("hex");
    return `${text.slice(0, -1)},"hash":"${previous}"}`;
  });
}

function placeIn(lines: readonly string[], number: number): KnownAuditPosition {
  const check = new AuditChainVerifier();
  for (const line of lines.slice(0, number)) check.add(line);
  return { number, hash: check.last?.hash ?? "", restoredAtMs: check.restoredAtMs };
}

function verdict(lines: readonly string[], known: KnownAuditPosition): string {
  const check = new AuditChainVerifier(known);
  for (const line of lines) check.add(line);
  return check.fault?.problem ?? (check.undoneBy ? `undone by ${check.undoneBy.number}` : "fine");
}

const KEPT = [change(1), change(2)];
const ORIGINAL = chainOf(...KEPT, change(4), change(5), change(6));
const RESTORED = [...KEPT, restore(10, 3), change(11)];

test("places up to the moment hold, and later ones are undone, however long the log is", () => {
  const verdicts = [1, 2, 3, 4, 5].map((at) =>
    verdict(chainOf(...RESTORED), placeIn(ORIGINAL, at)),
  );

  expect(verdicts).toEqual(["fine", "fine", "undone by 3", "undone by 3", "undone by 3"]);
});

test("a restore does not excuse a change before its moment", () => {
  const forged = chainOf(change(1, { target: "other" }), ...RESTORED.slice(1));

  expect(verdict(forged, placeIn(ORIGINAL, 2))).toBe("entry 2 was replaced");
});

test("a restore does not excuse a broken chain", () => {
  const lines = chainOf(...RESTORED, change(12)).toSpliced(3, 1);

  expect(verdict(lines, placeIn(ORIGINAL, 3))).toBe("entry 4 is missing");
});

test("only a later restore excuses the loss of a place from a restored log", () => {
  const known = placeIn(chainOf(...RESTORED), 4);
  const forged = chainOf(...RESTORED.with(3, change(11, { target: "other" })));
  const restoredAgain = chainOf(...KEPT, restore(20, 3), change(21));

  expect([verdict(forged, known), verdict(restoredAgain, known)]).toEqual([
    "entry 4 was replaced",
    "undone by 3",
  ]);
});

test("the late entry of an earlier release's restore excuses only what lay after its moment", () => {
  const since = [change(2, { result: "unknown" }), change(11), restore(99, 3)];
  const forged = chainOf(change(1), change(2, { target: "other" }), ...since);

  expect(verdict(chainOf(...KEPT, ...since), placeIn(ORIGINAL, 3))).toBe("undone by 5");
  expect(verdict(forged, placeIn(ORIGINAL, 2))).toBe("entry 2 was replaced");
});

test("what a client has named is no restore", () => {
  const target = ',"operation":"restore_cluster",';
  const lines = chainOf(...KEPT, change(10, { target }), change(11));

  expect(verdict(lines, placeIn(ORIGINAL, 4))).toBe("entry 4 was replaced");
});

test("an entry holds whose target has a separator of lines, which JSON need not escape", () => {
  const lines = chainOf(change(1), change(2, { target: "a\u2028b" }));

  expect(verdict(lines, placeIn(lines, 1))).toBe("fine");
});
