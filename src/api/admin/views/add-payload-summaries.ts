/** Adds a payload summary (business fields and previews) to each invocation of a list. */
import { decodeJson } from "#base/json-bytes";
import type { InvocationList, ListedInvocation, PayloadSummary } from "#core/api-types/lists";
import type { FilterTerm, TextPattern } from "#core/filter-words/index";
import type { InvocationId } from "#core/model/index";
import type { InspectorClient } from "#runtime/partition/index";
import type { ListDescriptionSources } from "./describe-listed.ts";
import { queryPartition } from "./inspectors.ts";
import type { PayloadSummaries, PayloadSummaryQuery } from "./payload-summaries.ts";

/** Maximum cached summaries. The cache lets a live list read the payloads of its new rows only. */
const KNOWN_MAX = 2_000;
const KNOWN_MS = 60_000;
/**
 * Maximum bytes of payloads read for one response. Rows further down get their summaries in the
 * next response.
 */
const READ_BYTES_MAX = 32 * 1024 * 1024;
const FIRST_ROWS = 12;
const GROWTH = 16;

interface Known {
  lines: Map<string, PayloadSummary>;
  untilMs: number;
}

const newKnown = (): Known => ({ lines: new Map(), untilMs: 0 });

export async function addPayloadSummaries(
  list: InvocationList,
  terms: readonly FilterTerm[],
  { inspection, registry, caches }: ListDescriptionSources,
): Promise<InvocationList> {
  const searched = { input: patternsIn(terms, "input"), result: patternsIn(terms, "result") };
  const known = linesOf(caches.of(inspection, newKnown), Date.parse(list.as_of));
  const cacheKeySuffix = `${registry.view().version} ${JSON.stringify(searched)}`;
  const nameOf = ({ id, created_at, ended_at, step_count }: ListedInvocation) =>
    `${id} ${created_at} ${ended_at === null ? "" : `${ended_at} ${step_count}`} ${cacheKeySuffix}`;
  const missing = list.invocations.filter((row) => !known.has(nameOf(row)));
  // Read from the top of the list, in batches that grow as long as the payloads are small.
  let [start, count, readBytes] = [0, FIRST_ROWS, 0];
  while (start < missing.length && readBytes < READ_BYTES_MAX) {
    const rows = missing.slice(start, start + count);
    const read = await readLines(inspection, { ids: rows.map(idOf), searched });
    for (const row of rows) {
      const line = read.lines[idOf(row)];
      if (line !== undefined) known.set(nameOf(row), line);
    }
    start += count;
    readBytes += read.readBytes;
    count = Math.min(count * GROWTH, Math.ceil(((READ_BYTES_MAX - readBytes) * start) / readBytes));
  }
  const invocations = list.invocations.map((row) => ({ ...row, ...known.get(nameOf(row)) }));
  return { ...list, invocations };
}

/**
 * Returns a list row's invocation id. The cast is safe, because the SQL index holds only valid ids.
 */
function idOf({ id }: ListedInvocation): InvocationId {
  return id as InvocationId;
}

async function readLines(
  inspection: InspectorClient,
  { ids, searched }: PayloadSummaryQuery,
): Promise<PayloadSummaries> {
  const all = { lines: {}, readBytes: 0 };
  const byPartition = Map.groupBy(ids, (id) => inspection.partitionOf(id));
  const reads = [...byPartition].map(async ([partitionId, own]) => {
    const answer = await queryPartition(inspection, "console.about", {
      partitionId,
      ids: own,
      searched,
    });
    const { lines, readBytes } = decodeJson<PayloadSummaries>(answer ?? new Uint8Array());
    Object.assign(all.lines, lines);
    all.readBytes += readBytes;
  });
  // If a partition has no leader, or its leader runs an earlier version, its rows get no summary.
  await Promise.allSettled(reads);
  return all;
}

function linesOf(known: Known, nowMs: number): Map<string, PayloadSummary> {
  if (known.lines.size >= KNOWN_MAX || nowMs >= known.untilMs) {
    known.lines = new Map();
    known.untilMs = nowMs + KNOWN_MS;
  }
  return known.lines;
}

function patternsIn(
  terms: readonly FilterTerm[],
  part: "input" | "result",
): readonly TextPattern[] {
  return terms.flatMap((term) =>
    !term.isNot && (term.field === part || term.field === "contains") ? term.values : [],
  );
}
