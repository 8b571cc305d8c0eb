/** Prints the gate's table, as Markdown that also lines up in a terminal. */
import type { Results } from "./results.ts";

export function abbreviate(revision: string): string {
  return revision.slice(0, 9);
}

export function formatSeconds(seconds: number): string {
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

/** Below the table stand the cause and the log of each row that is not green, and the counts. */
export function formatTable(names: readonly string[], results: Results): string {
  const head = ["target", "revision", "result", "min:s", "checks"];
  const body = names.map((name) => {
    const last = results.runsOf(name).at(-1);
    if (last === undefined) return [name, "", results.resultOf(name), "", ""];
    const { revision, seconds, outcome, detail } = last;
    const checks = outcome === "passed" ? detail : "";
    return [name, abbreviate(revision), results.resultOf(name), formatSeconds(seconds), checks];
  });
  const widths = head.map((_, i) => Math.max(...[head, ...body].map((row) => row[i]?.length ?? 0)));
  const lines = [head, widths.map((width) => "-".repeat(width)), ...body].map(
    (row) => `| ${row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(" | ")} |`,
  );
  const causes = names
    .filter((name) => results.resultOf(name) !== "green")
    .flatMap((name) => results.runsOf(name).findLast(({ outcome }) => outcome !== "passed") ?? [])
    .map(({ row, detail, log }) => `- ${row}: ${detail} (${log})`);
  const groups = Map.groupBy(names, (name) => results.resultOf(name));
  const counts = [...groups].map(([result, { length }]) => `${length} ${result}`);
  return [...lines, "", ...causes, counts.join(", ")].join("\n");
}
