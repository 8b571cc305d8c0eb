/** The result of a run: a line per check, a column per way, and the sums. */

import { writeFileSync } from "node:fs";
import { closingLines } from "../../../fixtures/closing-lines.ts";

import type { Check } from "./check.ts";
import type { Way } from "./way.ts";

/** How a check ended in one column. */
export interface Outcome {
  /** `skipped`: the way has nothing of what the check speaks of. */
  readonly kind: "ok" | "failed" | "missing" | "skipped";
  readonly durationMs: number;
  readonly detail?: string;
}

/** Outcomes of one column by the id of the check. */
export type Outcomes = ReadonlyMap<string, Outcome>;

/** All columns that ran. */
export type Results = ReadonlyMap<Way, Outcomes>;

const CELLS = { ok: "ok", failed: "FAIL", missing: "todo", skipped: "-" } as const;

/** Tells whether some check failed. */
export function hasFailures(results: Results): boolean {
  return outcomesOf(results).some(({ kind }) => kind === "failed");
}

/** Prints one line per check, then the sums. */
export function printTable(checks: readonly Check[], results: Results): void {
  const ways = [...results.keys()];
  const idWidth = Math.max(...checks.map((check) => check.id.length), 2);
  const nameWidth = Math.max(...checks.map((check) => check.name.length), 4);
  const widths = ways.map((way) => Math.max(way.name.length, 6));
  const line = (id: string, name: string, cells: readonly string[]) => {
    const padded = cells.map((cell, index) => cell.padEnd(widths[index] ?? 0));
    const text = [id.padEnd(idWidth), name.padEnd(nameWidth), ...padded].join("  ");
    process.stdout.write(`${text.trimEnd()}\n`);
  };
  line(
    "id",
    "name",
    ways.map((way) => way.name),
  );
  for (const check of checks) {
    const cells = ways.map((way) => cellOf(check, results.get(way)?.get(check.id)));
    line(check.id, check.name, cells);
  }
  printSums(checks, results);
}

function cellOf(check: Check, outcome: Outcome | undefined): string {
  const { kind } = outcome ?? { kind: "failed" };
  const isMarked = check.differs !== undefined && kind !== "skipped";
  return `${CELLS[kind]}${isMarked ? "*" : ""}`;
}

function printSums(checks: readonly Check[], results: Results): void {
  process.stdout.write("\n");
  for (const [way, outcomes] of results) {
    const count = (kind: Outcome["kind"]) => countOf([...outcomes.values()], kind);
    const todo = count("missing") === 0 ? "" : `, ${count("missing")} not done yet (todo)`;
    process.stdout.write(
      `${way.name.padEnd(8)} ${count("ok")} ok, ${count("failed")} failed${todo}, ` +
        `${count("skipped")} not of this way (-): ${way.description}\n`,
    );
  }
  const differing = checks.filter((check) => check.differs !== undefined).length;
  process.stdout.write(
    `conformance: ${checks.length} checks; ${differing} where Stet differs on purpose (*)\n`,
  );
  for (const [way, outcomes] of results) {
    for (const [id, { kind, detail = "" }] of outcomes) {
      const cause = detail.replaceAll(/\s+/g, " ");
      if (kind === "failed") process.stdout.write(`FAILED ${id} (${way.name}): ${cause}\n`);
    }
  }
  const all = outcomesOf(results);
  const skipped = all.filter(({ kind }) => kind === "skipped" || kind === "missing");
  const reasons = skipped.map(({ kind, detail = "the check is written for another way" }) =>
    kind === "missing" ? `Stet lacks this: ${detail}` : `conformance: ${detail}`,
  );
  const counts = { passed: countOf(all, "ok"), failed: countOf(all, "failed") };
  process.stdout.write(closingLines(counts, reasons));
}

function outcomesOf(results: Results): Outcome[] {
  return [...results.values()].flatMap((outcomes) => [...outcomes.values()]);
}

function countOf(outcomes: readonly Outcome[], kind: Outcome["kind"]): number {
  return outcomes.filter((outcome) => outcome.kind === kind).length;
}

/** Writes the results for programs. */
export function writeJson(file: string, checks: readonly Check[], results: Results): void {
  const rows = checks.map(({ id, topic, name, differs, missing }) => ({
    id,
    topic,
    name,
    differs,
    missing,
    results: Object.fromEntries(
      [...results].map(([way, outcomes]) => [way.name, outcomes.get(id)]),
    ),
  }));
  writeFileSync(file, `${JSON.stringify(rows, null, 2)}\n`);
}
