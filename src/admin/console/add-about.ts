/** Puts into lists what each invocation is about. */
import { decodeJson } from "#base/json-bytes";
import type { Pattern, Term } from "#filter-words";
import type { InvocationId } from "#model";
import type { PartitionInspection } from "#partition";
import type { AboutLines } from "./about-lines.ts";
import type { ListSources } from "./describe-listed.ts";
import { ask } from "./inspectors.ts";
import type { About, InvocationList, ListedInvocation } from "./list-types.ts";

/** Lines that are remembered, so that a list that follows changes reads only its new rows. */
const KNOWN_MAX = 2_000;
/** Contents whose key is destroyed are gone from lists after this time. */
const KNOWN_MS = 60_000;

interface Known {
  readonly lines: Map<string, About>;
  readonly untilMs: number;
}

const remembered = new WeakMap<PartitionInspection, Known>();

export async function addAbout(
  list: InvocationList,
  terms: readonly Term[],
  { inspection, registry }: ListSources,
): Promise<InvocationList> {
  const searched = { input: patternsIn(terms, "input"), result: patternsIn(terms, "result") };
  const known = knownOf(inspection, Date.parse(list.as_of));
  const asked = `${registry.view().version} ${JSON.stringify(searched)}`;
  const nameOf = ({ id, created_at, ended_at, step_count }: ListedInvocation) =>
    `${id} ${created_at} ${ended_at === null ? "" : `${ended_at} ${step_count}`} ${asked}`;
  const missing = list.invocations.filter((row) => !known.has(nameOf(row)));
  // The index has read them from ids of invocations.
  const idOf = ({ id }: ListedInvocation) => id as InvocationId;
  const byPartition = Map.groupBy(missing, (row) => inspection.partitionOf(idOf(row)));
  const reads = [...byPartition].map(async ([partitionId, rows]) => {
    const question = { partitionId, ids: rows.map(idOf), searched };
    const answer = await ask(inspection, "console.about", question);
    const lines = decodeJson<AboutLines>(answer ?? new Uint8Array());
    for (const row of rows) {
      const line = lines[idOf(row)];
      if (line !== undefined) known.set(nameOf(row), line);
    }
  });
  // Where a leader is missing, or has an earlier version, rows do without.
  await Promise.allSettled(reads);
  const invocations = list.invocations.map((row) => ({ ...row, ...known.get(nameOf(row)) }));
  return { ...list, invocations };
}

function knownOf(inspection: PartitionInspection, nowMs: number): Map<string, About> {
  const known = remembered.get(inspection);
  if (known && known.lines.size < KNOWN_MAX && nowMs < known.untilMs) return known.lines;
  const lines = new Map<string, About>();
  remembered.set(inspection, { lines, untilMs: nowMs + KNOWN_MS });
  return lines;
}

function patternsIn(terms: readonly Term[], part: "input" | "result"): readonly Pattern[] {
  return terms.flatMap((term) =>
    !term.isNot && (term.field === part || term.field === "contains") ? term.values : [],
  );
}
