/**
 * Derives spans from changes to a partition's tables: the start and end of an invocation, and its
 * waits. Ids and times come from stored rows, so any leader can finish a span that another leader
 * began.
 */
import { decodeEntryDetails } from "#core/journal/index";
import {
  COMMAND_TYPES,
  formatFailureCode,
  type InvocationId,
  type InvocationResult,
  type InvocationStatus,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { entriesOfTypes, type PartitionState, queueKindOf } from "#core/state-machine/index";
import type { RecordTrace } from "#runtime/partition/partition-tracer";
import { deriveSpanId } from "./ids.ts";
import { type SpanRecorder, spanFailureMessage } from "./recorder.ts";
import { buildInvocationSpan, clipUserText, type Span, type TracedInvocation } from "./span.ts";

/** Maps a notification type to the command that waits for it, and to the name of its span. */
const WAITS: ReadonlyMap<number, { readonly type: number; readonly name: string }> = new Map([
  [NOTIFICATION_TYPES.sleep, { type: COMMAND_TYPES.sleep, name: "sleep" }],
  [NOTIFICATION_TYPES.getPromise, { type: COMMAND_TYPES.getPromise, name: "promise" }],
  [NOTIFICATION_TYPES.attachInvocation, { type: COMMAND_TYPES.attachInvocation, name: "attach" }],
]);
/** Maximum number of journal entries to search backwards for a notification's command. */
const SEARCHED_ENTRIES_MAX = 1_024;
/**
 * The number of preceding journal entries that are searched first for a notification's command. It
 * is nearly always among them.
 */
const NEAR_ENTRIES = 8;

type Store = Parameters<RecordTrace["commit"]>[0];

interface Change {
  readonly traced: TracedInvocation;
  readonly before: InvocationStatus | undefined;
  readonly result: InvocationResult | undefined;
}

interface Notified {
  readonly id: InvocationId;
  readonly index: number;
  readonly entry: JournalEntry;
}

export class LogRecordTracer implements RecordTrace {
  readonly #recorder: SpanRecorder;
  readonly #changes: Change[] = [];
  readonly #notified: Notified[] = [];

  constructor(recorder: SpanRecorder) {
    this.#recorder = recorder;
  }

  onPut(id: InvocationId, before: InvocationStatus | undefined, after: InvocationStatus): void {
    const isSame = before?.kind === after.kind;
    if (isSame && (!isWaiting(before) || before.modifiedAtMs === after.modifiedAtMs)) return;
    const traced = this.#recorder.sampler.find(id, after.metadata);
    if (traced === undefined) return;
    const result = after.kind === "completed" ? after.result : undefined;
    this.#changes.push({ traced, before, result });
  }

  onDelete(
    id: InvocationId,
    before: InvocationStatus | undefined,
    result?: InvocationResult,
  ): void {
    if (before === undefined || result === undefined) return;
    const traced = this.#recorder.sampler.find(id, before.metadata);
    if (traced !== undefined) this.#changes.push({ traced, before, result });
  }

  onEntry(id: InvocationId, index: number, entry: JournalEntry): void {
    if (WAITS.has(entry.type)) this.#notified.push({ id, index, entry });
  }

  commit(store: Store, timeMs: number): void {
    if (this.#changes.length + this.#notified.length === 0) return;
    const { record } = this.#recorder;
    for (const { traced, before, result } of this.#changes) {
      if (before === undefined) record(startSpan(traced, timeMs));
      else if (isWaiting(before) && before.modifiedAtMs < timeMs) {
        record(waitSpan(traced, before, timeMs));
      }
      if (result !== undefined) record(endSpan(traced, result, timeMs, this.#recorder));
    }
    for (const notified of this.#notified) void this.#recordWait(store, notified);
    this.rollBack();
  }

  rollBack(): void {
    this.#changes.length = 0;
    this.#notified.length = 0;
  }

  /**
   * Records the span of a completed wait. This is asynchronous, so that no log record waits while a
   * suspended invocation's journal is read.
   */
  async #recordWait(store: Store, notified: Notified): Promise<void> {
    try {
      const span = await store.readStored((state) => {
        const { id } = notified;
        const status = state.invocations.get(id);
        const traced = status && this.#recorder.sampler.find(id, status.metadata);
        return traced && commandSpan(traced, notified, state.journals);
      });
      if (span !== undefined) this.#recorder.record(span);
    } catch {
      // Drop the span if the journal cannot be read: the replica has closed, or its store has
      // failed, which the partition reports itself.
    }
  }
}

function isWaiting({ kind }: InvocationStatus): boolean {
  return kind !== "invoked" && kind !== "completed";
}

function startSpan(traced: TracedInvocation, timeMs: number): Span {
  return buildInvocationSpan(traced, {
    scope: "services",
    name: `invocation-start ${traced.title}`,
    kind: "consumer",
    spanId: traced.startId,
    parentId: traced.callerId,
    link: traced.link,
    startMs: timeMs,
    endMs: timeMs,
  });
}

const QUEUES = { key: "key", group: "group", tickets: "limit", arrival: "limit" } as const;

/**
 * Returns the span for the time that an invocation spent not running, since its status last
 * changed.
 */
function waitSpan(traced: TracedInvocation, status: InvocationStatus, endMs: number): Span {
  const queue = queueKindOf(status);
  return buildInvocationSpan(traced, {
    scope: "stet",
    name: `invocation-${queue === undefined ? status.kind : "queued"} ${traced.title}`,
    spanId: deriveSpanId(`${traced.startId} wait`, status.modifiedAtMs),
    startMs: status.modifiedAtMs,
    endMs,
    attributes: queue === undefined ? {} : { "stet.queue": QUEUES[queue] },
  });
}

function endSpan(
  traced: TracedInvocation,
  result: InvocationResult,
  timeMs: number,
  recorder: SpanRecorder,
): Span {
  const own = {
    scope: "services",
    name: `invocation-end ${traced.title}`,
    spanId: deriveSpanId(`${traced.startId} end`, 0),
    startMs: timeMs,
    endMs: timeMs,
  } as const;
  const outcome = { "restate.invocation.result": result.kind };
  if (result.kind === "success")
    return buildInvocationSpan(traced, { ...own, attributes: outcome, status: "ok" });
  const error = spanFailureMessage(result.failure, recorder);
  const attributes = {
    ...outcome,
    "restate.invocation.error.code": formatFailureCode(result.failure.code),
    "error.message": error,
  };
  return buildInvocationSpan(traced, { ...own, attributes, status: { error } });
}

/** Returns the span from a command to its notification, which may cover several attempts. */
function commandSpan(
  traced: TracedInvocation,
  { id, index, entry }: Notified,
  journals: PartitionState["journals"],
): Span | undefined {
  const wait = WAITS.get(entry.type);
  if (wait === undefined) return undefined;
  const [completionId = 0] = decodeEntryDetails(id, entry).completionIds;
  const findAmongLast = (count: number) =>
    journals
      .select(id, {
        from: Math.max(0, index - count),
        end: index,
        filter: entriesOfTypes(wait.type),
      })
      .findLast((each) => decodeEntryDetails(id, each).completionIds.includes(completionId));
  const command = findAmongLast(NEAR_ENTRIES) ?? findAmongLast(SEARCHED_ENTRIES_MAX);
  if (command === undefined) return undefined;
  const { name } = decodeEntryDetails(id, command);
  return buildInvocationSpan(traced, {
    scope: "stet",
    name: wait.name,
    spanId: deriveSpanId(`${traced.startId} entry`, index),
    startMs: command.appendedAtMs,
    endMs: Math.max(command.appendedAtMs, entry.appendedAtMs),
    attributes: name === "" ? {} : { "restate.journal.command.name": clipUserText(name) },
  });
}
