/** Adds to each row of a list the sentence that the invocation's own page shows. */

import { decodeJson } from "#base/json-bytes";
import type {
  InvocationList,
  InvocationSummary,
  ListedInvocation,
  ListRowSentence,
  ProblemCause,
} from "#core/api-types/lists";
import type { DecryptedContentCaches, DeploymentId, InvocationId } from "#core/model/index";
import type { InspectorClient } from "#runtime/partition/index";
import { findDeployment, type SchemaRegistry, type SchemaSnapshot } from "#runtime/schema/index";
import { describeInvocation } from "./describe-invocation.ts";
import {
  DESCRIBED_ROWS_MAX,
  type ListRowDescription,
  type ListRowDescriptions,
} from "./describe-list-rows.ts";
import { queryPartition } from "./inspectors.ts";
import type { InspectorContext } from "./invocation-view.ts";
import { toListRowSentence } from "./list-sentence.ts";
import { describeMissingHandler, diagnoseMissingHandler } from "./missing-code.ts";
import { sentenceText } from "./sentence-parts.ts";

/**
 * Maximum invocations of a page that are read from their partitions. The rest are described from
 * the index.
 */
const INSPECTED_MAX = DESCRIBED_ROWS_MAX;

export interface ListDescriptionSources {
  readonly inspection: InspectorClient;
  readonly registry: Pick<SchemaRegistry, "view">;
  readonly caches: DecryptedContentCaches;
}

export async function addStatusSentences(
  list: InvocationList,
  { inspection, registry }: ListDescriptionSources,
): Promise<InvocationList> {
  const context = { nowMs: Date.parse(list.as_of), schema: registry.view() };
  const unfinished = list.invocations.filter(({ ended_at }) => ended_at === null);
  const lines = await inspect(
    inspection,
    unfinished.map(({ id }) => id),
  );
  return {
    ...list,
    invocations: list.invocations.map((row) => {
      const line = lines.get(row.id);
      if (line === undefined) return { ...row, ...describeRow(row, context) };
      return { ...row, ...line, error: row.error ?? line.error };
    }),
  };
}

/**
 * Adds to a summary's failure causes what the SQL index lacks: why invocations were paused, and
 * which have lost their deployment.
 */
export async function addFailureCauseMessages(
  summary: InvocationSummary,
  { inspection, registry, caches }: ListDescriptionSources,
): Promise<InvocationSummary> {
  const isUnexplained = ({ state, message }: ProblemCause) =>
    state === "paused" && message === null;
  const unexplained = summary.causes.filter(isUnexplained);
  const explained = caches.of(inspection, newExplained);
  const known = explained.errors;
  const isNew = (cause: ProblemCause) => !known.has(nameOf(cause));
  const ids = unexplained.filter(isNew).flatMap((cause) => cause.ids.slice(0, 1));
  const lines = await inspect(inspection, ids);
  const errors = new Map<string, string | null>();
  for (const cause of unexplained) {
    const name = nameOf(cause);
    const error = lines.get(cause.ids[0] ?? "")?.error ?? known.get(name);
    // If the partition had no leader, cache nothing, so that the next summary queries it again.
    if (error !== undefined) errors.set(name, error);
  }
  explained.errors = errors;
  const schema = registry.view();
  const causes = summary.causes.map((cause) => {
    const error = isUnexplained(cause) ? errors.get(nameOf(cause)) : cause.message;
    return { ...cause, message: withMissing(cause, error ?? null, schema) };
  });
  return { ...summary, causes };
}

function withMissing(
  cause: ProblemCause,
  error: string | null,
  schema: SchemaSnapshot,
): string | null {
  const { state, service, handler, lost_deployment: deployment } = cause;
  if (state === "failed" || deployment === null || handler === null) return error;
  if (state !== "waiting") return `Its deployment was removed. ${error ?? ""}`.trimEnd();
  const pin = { deploymentId: deployment as DeploymentId };
  const missing = diagnoseMissingHandler(schema, { target: { service, handler }, pin });
  return missing && sentenceText(describeMissingHandler({ ...missing, is_running: false }, state));
}

/** Returns the ids of the removed deployments whose address has not been registered again. */
export function removedDeploymentIds({ document }: SchemaSnapshot): readonly string[] {
  const isBack = ({ uri }: { readonly uri: string }) =>
    findDeployment(document, { uri, additionalHeaders: [] }, []) !== undefined;
  return document.removed.filter((each) => !isBack(each)).map(({ id }) => id);
}

/**
 * Creates a cache that maps each failure cause to the error that paused its invocations. An entry
 * stays valid until another invocation is paused for that cause.
 */
const newExplained = () => ({ errors: new Map<string, string | null>() });

function nameOf({ fingerprint, ids, last_at }: ProblemCause): string {
  return `${fingerprint} ${ids[0]} ${last_at}`;
}

async function inspect(
  inspection: InspectorClient,
  listed: readonly string[],
): Promise<ReadonlyMap<string, ListRowDescription>> {
  // The cast is safe, because the SQL index holds only valid invocation ids.
  const ids = listed.slice(0, INSPECTED_MAX) as InvocationId[];
  const found = new Map<string, ListRowDescription>();
  const byPartition = Map.groupBy(ids, (id) => inspection.partitionOf(id));
  const requests = [...byPartition].map(async ([partitionId, members]) => {
    const answer = await queryPartition(inspection, "console.lines", { partitionId, ids: members });
    const lines = decodeJson<ListRowDescriptions>(answer ?? new Uint8Array());
    for (const [id, line] of Object.entries(lines)) found.set(id, line);
  });
  // If a partition has no leader, or its leader runs an earlier version, its rows are described
  // from the index.
  await Promise.allSettled(requests);
  return found;
}

function describeRow(
  row: ListedInvocation,
  { nowMs, schema }: Omit<InspectorContext, "queues">,
): ListRowSentence {
  const { error, step, ended_at, state } = row;
  const failure =
    error === null ? null : { code: 0, message: error, stack: null, step_index: null, step };
  const pin =
    row.deployment === null ? undefined : { deploymentId: row.deployment as DeploymentId };
  const missing = ended_at === null ? diagnoseMissingHandler(schema, { target: row, pin }) : null;
  const missing_code = missing && { ...missing, is_running: state === "running" };
  const described = { ...row, failure, missing_code, waiting_for: [], needs: "all" } as const;
  return toListRowSentence(describeInvocation(described, { nowMs }), described);
}
