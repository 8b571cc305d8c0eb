import { forEachLimited } from "#async/for-each-limited";
import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCalls } from "#cluster";
import type { SnapshotList, SnapshotRow } from "#core/api-types/operators";
import { ServerError } from "#core/errors/index";
import type { SnapshotExportTarget } from "./cluster-archive.ts";
import type { SnapshotExporter } from "./snapshot-exporter.ts";
import type { LatestSnapshot, RetainedSnapshot } from "./snapshot-format.ts";

export interface SnapshotServicesOptions {
  readonly nodeId: number;
  readonly calls: NodeCalls;
  readonly exporter: SnapshotExporter;
  readonly archive: SnapshotExportTarget;
  readonly scheduler: Scheduler;
  partitionIds(): readonly number[];
  /** Nodes that hold a replica. */
  nodesOf(partitionId: number): readonly number[];
  appliedIndex(partitionId: number): number;
  saveDocuments(): Promise<void>;
  /**
   * Trims the log of a partition up to an index, but not beyond the state that is durable on this
   * node.
   */
  trimLog(partitionId: number, index: number): Promise<void>;
}

type ExportRequest = ReturnType<typeof exportRequestOf>;

const CREATE_SERVICE = "snapshots.create";
const LIST_SERVICE = "snapshots.list";
/** The RPC that makes a partition's leader export a snapshot. */
const EXPORT_SERVICE = "snapshots.export";
/** The most partitions that one request exports or reads concurrently. */
const CONCURRENCY_MAX = 4;
/**
 * The number of rounds in which all nodes of a partition are tried, before it counts as leaderless.
 */
const ROUNDS_MAX = 20;
const ROUND_PAUSE_MS = 250;
/** The most polls while waiting for the leader to apply the requested index. */
const APPLIED_POLLS_MAX = 40;

/** Serves `snapshots.create` and `snapshots.list` on any node. Requests and responses are JSON. */
export class SnapshotServices {
  readonly #options: SnapshotServicesOptions;

  constructor(options: SnapshotServicesOptions) {
    this.#options = options;
  }

  /** Registers the services; once per node. */
  register(): void {
    const { calls } = this.#options;
    calls.register(CREATE_SERVICE, async (payload) =>
      encodeJson({ snapshots: await this.#create(decodeJson(payload)) } satisfies SnapshotList),
    );
    calls.register(LIST_SERVICE, async (payload) =>
      encodeJson({ snapshots: await this.#list(decodeJson(payload)) } satisfies SnapshotList),
    );
    calls.register(EXPORT_SERVICE, async (payload) =>
      encodeJson(await this.#export(decodeJson(payload))),
    );
  }

  async #create(request: unknown): Promise<readonly SnapshotRow[]> {
    const { partitionIds, ...rest } = createRequestOf(request);
    const ids = this.#known(partitionIds);
    await this.#options.saveDocuments();
    const outcomes = await inTurns(ids, (partitionId) =>
      this.#exportOnLeader({ ...rest, partitionId }),
    );
    const rows = outcomes.flatMap((outcome) => (outcome.isDone ? [outcome.value] : []));
    const failed = outcomes.flatMap((outcome, i) =>
      outcome.isDone ? [] : [`partition ${ids[i]}: ${outcome.reason}`],
    );
    if (failed.length === 0) return rows;
    throw new ServerError(
      "OBJECT_STORE_UNAVAILABLE",
      `${failed.length} of ${ids.length} partitions were not exported. ${failed.join("; ")}`,
      { details: { location: this.#options.archive.location, key: "" } },
    );
  }

  async #list(request: unknown): Promise<readonly SnapshotRow[]> {
    const { archive } = this.#options;
    const ids = this.#known(createRequestOf(request).partitionIds);
    const outcomes = await inTurns(ids, (partitionId) => archive.latest(partitionId));
    return outcomes.flatMap((outcome, i) => {
      if (!outcome.isDone) throw outcome.error;
      const { latest } = outcome.value ?? {};
      const partitionId = ids[i] as number;
      return (latest?.retained_snapshots ?? []).map((row) => this.#rowOf(partitionId, row));
    });
  }

  /** Sends the export request to the partition's replicas in turn, until the leader serves it. */
  async #exportOnLeader(request: ExportRequest): Promise<SnapshotRow> {
    const { calls, nodeId, nodesOf } = this.#options;
    const { partitionId } = request;
    let reason: unknown;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const nodes = [...nodesOf(partitionId)].sort(
        (left, right) => Number(right === nodeId) - Number(left === nodeId),
      );
      for (const node of nodes) {
        try {
          const target = { nodeId: node, service: EXPORT_SERVICE };
          return decodeJson(await calls.call(target, encodeJson(request), {})) as SnapshotRow;
        } catch (error) {
          if (!SOMEWHERE_ELSE.has((error as { readonly code?: string }).code ?? "")) throw error;
          reason = error;
        }
      }
      await sleep(this.#options.scheduler, ROUND_PAUSE_MS);
    }
    throw reason ?? new Error("it has no replicas");
  }

  async #export(request: unknown): Promise<SnapshotRow> {
    const { exporter, trimLog } = this.#options;
    const { partitionId, minIndex, trimLog: isTrimmed } = exportRequestOf(request);
    if (minIndex !== undefined) await this.#whenApplied(partitionId, minIndex);
    let latest = await exporter.export(partitionId);
    // Export again if the call joined a running export that began before `minIndex` was applied.
    if (latest.min_applied_lsn < (minIndex ?? 0)) latest = await exporter.export(partitionId);
    if (isTrimmed === true) {
      await trimLog(partitionId, exporter.archivedIndex(partitionId));
    }
    return this.#rowOf(partitionId, newest(latest));
  }

  async #whenApplied(partitionId: number, index: number): Promise<void> {
    const { appliedIndex } = this.#options;
    for (let look = 0; appliedIndex(partitionId) < index; look++) {
      if (look >= APPLIED_POLLS_MAX) {
        const expected = `an index that partition ${partitionId} reaches`;
        throw new ServerError("INVALID_ARGUMENT", `Index ${index} is not applied yet`, {
          details: { field: "minIndex", expected },
        });
      }
      await sleep(this.#options.scheduler, ROUND_PAUSE_MS);
    }
  }

  #known(requested: readonly number[] | undefined): readonly number[] {
    const all = this.#options.partitionIds();
    const stranger = requested?.find((id) => !all.includes(id));
    if (stranger === undefined) return requested ?? all;
    throw new ServerError("NOT_FOUND", `The cluster has no partition ${stranger}`, {
      details: { path: `${stranger}` },
    });
  }

  #rowOf(partitionId: number, snapshot: RetainedSnapshot): SnapshotRow {
    return {
      partitionId,
      snapshotId: snapshot.snapshot_id,
      appliedIndex: snapshot.min_applied_lsn,
      term: snapshot.term,
      createdAt: snapshot.created_at,
      bytes: snapshot.bytes,
      path: snapshot.path,
      location: `${this.#options.archive.location}/${partitionId}/${snapshot.path}`,
    };
  }
}

/** Error codes after which the request is sent to another node. */
const SOMEWHERE_ELSE: ReadonlySet<string> = new Set([
  "PARTITION_NOT_LEADER",
  "NODE_UNREACHABLE",
  "SERVICE_UNKNOWN",
]);

function newest({ retained_snapshots: retained }: LatestSnapshot): RetainedSnapshot {
  return retained[0] as RetainedSnapshot;
}

type Outcome<T> =
  | { readonly isDone: true; readonly value: T }
  | { readonly isDone: false; readonly reason: string; readonly error: unknown };

/** Calls `work` for each id, a few at a time, and returns the outcomes in the order of the ids. */
async function inTurns<T>(
  ids: readonly number[],
  work: (id: number) => Promise<T>,
): Promise<readonly Outcome<T>[]> {
  const outcomes: Outcome<T>[] = [];
  await forEachLimited(ids, CONCURRENCY_MAX, async (id, position) => {
    outcomes[position] = await work(id).then(
      (value) => ({ isDone: true, value }) as const,
      (error: unknown) => ({ isDone: false, reason: (error as Error).message, error }) as const,
    );
  });
  return outcomes;
}

function createRequestOf(request: unknown) {
  const { partitionIds, minIndex, trimLog } = request as Record<string, unknown>;
  const areIds = Array.isArray(partitionIds) && partitionIds.every(isCount);
  if (partitionIds !== undefined && !areIds) throw invalid("partitionIds", "a list of ids");
  return {
    ...(areIds ? { partitionIds: partitionIds as number[] } : {}),
    ...choicesOf({ minIndex, trimLog }),
  };
}

function exportRequestOf(request: unknown) {
  const { partitionId, minIndex, trimLog } = request as Record<string, unknown>;
  if (!isCount(partitionId)) throw invalid("partitionId", "a whole number");
  return { partitionId, ...choicesOf({ minIndex, trimLog }) };
}

function choicesOf({ minIndex, trimLog }: Record<"minIndex" | "trimLog", unknown>) {
  if (minIndex !== undefined && !isCount(minIndex)) throw invalid("minIndex", "a whole number");
  if (trimLog !== undefined && typeof trimLog !== "boolean") throw invalid("trimLog", "a switch");
  return {
    ...(minIndex === undefined ? {} : { minIndex }),
    ...(trimLog === undefined ? {} : { trimLog }),
  };
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function invalid(field: string, expected: string): ServerError {
  return new ServerError("INVALID_ARGUMENT", `"${field}" is ${expected}`, {
    details: { field, expected },
  });
}
