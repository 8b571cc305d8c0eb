/**
 * Digests that verify an import. The command computes one for each row that it reads, and the
 * leader for each row that it has stored.
 */
import { hash } from "node:crypto";
import { encodeToSharedChunk } from "#base/wire-codec";
import type { ImportRowKey } from "#core/api-types/import";
import type { InvocationId, InvocationStatus } from "#core/model/index";
import { importedRowCodec } from "#core/records/import-codec";
import type { ComparableImportedRow, ImportedStage } from "#core/state-machine/imported-rows";
import type { PartitionState } from "#core/state-machine/index";

const QUEUED = { kind: "queued" } as const;

/**
 * Returns the digest of an imported row. It ignores the fields that change when an invocation
 * becomes ready to run, which can happen even while the cluster is paused.
 */
export function importRowDigest(row: ComparableImportedRow): string {
  const lasting =
    row.kind === "invocation"
      ? { ...row, runningAtMs: 0, stage: row.stage.kind === "suspended" ? QUEUED : row.stage }
      : row;
  return hash("sha256", encodeToSharedChunk(importedRowCodec, lasting), "hex").slice(0, 16);
}

export function importRowKeyOf(row: ComparableImportedRow): ImportRowKey {
  if ("instance" in row) return { kind: row.kind, instance: row.instance, name: row.name };
  const from = row.kind === "entries" ? row.from : 0;
  return { kind: row.kind, id: row.id, from, count: row.entries.length };
}

/** Builds a row from the tables of its partition; undefined if it is not there. */
export function readImportedRow(
  state: PartitionState,
  row: ImportRowKey<InvocationId>,
): ComparableImportedRow | undefined {
  if ("instance" in row) {
    const { kind, instance, name } = row;
    if (kind === "state") {
      const value = state.objects.stateValue(instance, name);
      return value && { kind, instance, name, value };
    }
    const result = state.objects.promise(instance, name)?.result;
    return result && { kind, instance, name, result };
  }
  const { kind, id, from, count } = row;
  const status = state.invocations.get(id);
  if (status === undefined) return undefined;
  const { metadata } = status;
  const entries = count === 0 ? [] : state.journals.select(id, { from, end: from + count });
  if (kind === "entries") return { kind, id, scope: metadata.target.scope, from, entries };
  const started = status.kind === "inboxed" ? status.resumed : status;
  const pin = started !== undefined && "pin" in started ? started.pin : undefined;
  return { kind, id, metadata, pin, runningAtMs: 0, entries, stage: stageOf(status) };
}

function stageOf(status: InvocationStatus): ImportedStage {
  if (status.kind === "completed")
    return { kind: "completed", atMs: status.completedAtMs, result: status.result };
  if (status.kind === "scheduled") return { kind: "delayed" };
  return status.kind === "paused" ? { kind: "paused" } : QUEUED;
}
