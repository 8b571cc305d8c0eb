import { assertNever } from "#base/assert";
import {
  type InvocationId,
  type InvocationMetadata,
  isExclusive,
  type JournalEntry,
  NOTIFICATION_TYPES,
  serviceInstanceKeyOf,
  splitServiceInstanceKey,
} from "#core/model/index";
import type { CommandOf } from "../command.ts";
import { retainCompleted } from "../completion.ts";
import { completePromise, listenToPromise } from "../entries/promise.ts";
import { admit } from "../flow-control/admission.ts";
import type { ImportedInvocation, ImportedRow, ImportedWaitRow } from "../imported-rows.ts";
import { journalPositionAfter } from "../journal-draft.ts";
import { reply, send, sendResultToSink } from "../messages.ts";
import { appendFeedChange } from "../note-change.ts";
import {
  listOpenSleep,
  resumeStartedInvocation,
  startedFieldsOf,
  takesNotifications,
} from "../notifications.ts";
import { afterStateChange, beforeStateChange } from "../objects/state-changes.ts";
import { endedByCancel } from "../output.ts";
import { isFutureResolved } from "../resolve-future.ts";
import type { Turn } from "../turn.ts";

/**
 * Stores rows of another server. Only a leader of a paused cluster proposes this. A row that
 * contradicts the tables is skipped, and the comparison at the end of the import reports it.
 */
export function applyImportRows(turn: Turn, { rows, requestId }: CommandOf<"import-rows">): void {
  turn.state.objects.expect(rows.flatMap(instancesOf));
  for (const row of rows) store(turn, row);
  reply(turn, requestId, { kind: "done" });
}

function instancesOf(row: ImportedRow): readonly string[] {
  if ("instance" in row) return [row.instance];
  if (row.kind !== "invocation" || row.stage.kind === "completed") return [];
  return isExclusive(row.metadata.target) ? [serviceInstanceKeyOf(row.metadata.target)] : [];
}

function store(turn: Turn, row: ImportedRow): void {
  switch (row.kind) {
    case "state":
      storeValue(turn, row);
      return;
    case "promise":
      storePromise(turn, row);
      return;
    case "invocation":
      if (turn.state.invocations.get(row.id) === undefined) create(turn, row);
      else extend(turn, row.id, 0, row.entries);
      return;
    case "entries":
      extend(turn, row.id, row.from, row.entries);
      return;
    default:
      wake(turn, row);
  }
}

function storeValue(turn: Turn, { instance, name, value }: ImportedRow & { kind: "state" }): void {
  const { service } = splitServiceInstanceKey(instance);
  const tended = beforeStateChange(turn, service, instance);
  turn.state.objects.setStateValue(instance, name, value);
  if (tended !== undefined) afterStateChange(turn, tended, name);
  const origin = { instance, cause: "operator", invocationId: undefined } as const;
  appendFeedChange(turn, service, { kind: "set", ...origin, name, value });
  turn.state.objects.release(instance);
}

function storePromise(turn: Turn, row: ImportedRow & { kind: "promise" }): void {
  const { instance, name: key, result } = row;
  const id = turn.state.objects.promise(instance, key)?.listeners[0]?.invocationId;
  if (id !== undefined) completePromise(turn, { id, instance, key, result });
  else turn.state.objects.setPromise(instance, key, { result, ...NO_LISTENERS });
}

const NO_LISTENERS = { listeners: [], listenerPage: undefined, isRestricted: undefined };

/**
 * The fields of an invocation's metadata that an import does not supply. They are set to undefined,
 * so that the object has the same properties as a decoded row.
 */
const NOT_IMPORTED = {
  traceParent: undefined,
  submission: undefined,
  lineage: undefined,
  senderScope: undefined,
  checkedCommands: undefined,
  flow: undefined,
  hasClaims: undefined,
  seat: undefined,
  streams: undefined,
  isExpiry: undefined,
};

function create(turn: Turn, row: ImportedInvocation): void {
  const { id, entries, stage, pin, runningAtMs } = row;
  const { invocations, journals, objects, timers } = turn.state;
  const { target, invokedBy, executionTimeMs = 0 } = row.metadata;
  if ((stage.kind === "suspended" || stage.kind === "paused") && isExclusive(target)) {
    if (objects.lock(serviceInstanceKeyOf(target)) !== undefined) return;
    objects.setLock(serviceInstanceKeyOf(target), id);
  }
  journals.create(id);
  for (const [index, entry] of entries.entries()) journals.append(id, index, entry);
  const journal = journalPositionAfter(turn, entries);
  const metadata: InvocationMetadata = {
    ...row.metadata,
    ...NOT_IMPORTED,
    restartedFrom: invokedBy.kind === "restart-as-new" ? invokedBy.invocationId : undefined,
    incarnation: turn.logIndex,
    inputBytes: journal.length === 1 ? journal.bytes : undefined,
  };
  const live = { metadata, sinks: [], modifiedAtMs: turn.nowMs };
  const started = { journal, pin, inboxedAtMs: undefined, runningAtMs };
  switch (stage.kind) {
    case "delayed":
      invocations.put(id, { kind: "scheduled", ...live });
      // No effect is needed: the leader reads all timers again when the cluster resumes.
      timers.add({ kind: "start", timeMs: executionTimeMs, invocationId: id });
      return;
    case "queued":
      admit(turn, { id, metadata, sinks: [], resumed: undefined, inboxedAtMs: undefined });
      return;
    case "suspended":
      invocations.put(id, { ...stage, ...live, ...started });
      return;
    case "paused":
      invocations.put(id, { ...stage, ...live, ...started, hasEnded: undefined });
      return;
    case "completed": {
      const { result, atMs: nowMs } = stage;
      const wasCancelled = endedByCancel(turn, id, { result, notesCancel: true }) || undefined;
      const status = { kind: "paused", ...live, ...started } as const;
      retainCompleted({ ...turn, nowMs }, { id, status, ...started, result, wasCancelled });
      return;
    }
    default:
      assertNever(stage);
  }
}

/** Appends the entries that an unfinished invocation does not have yet. */
function extend(turn: Turn, id: InvocationId, from: number, given: readonly JournalEntry[]): void {
  const status = turn.state.invocations.get(id);
  if (status === undefined || !takesNotifications(status)) return;
  const { journal: before } = startedFieldsOf(status);
  const entries = given.slice(before.length - from);
  if (from > before.length || entries.length === 0) return;
  for (const [at, entry] of entries.entries()) {
    turn.state.journals.append(id, before.length + at, entry);
  }
  const journal = journalPositionAfter(turn, entries, before);
  const changed = "resumed" in status ? { resumed: { ...status.resumed, journal } } : { journal };
  turn.state.invocations.put(id, { ...status, ...changed });
}

function wake(turn: Turn, row: ImportedWaitRow): void {
  const { id } = row;
  const status = turn.state.invocations.get(id);
  if (status === undefined || !takesNotifications(status)) return;
  if (row.kind === "wake") {
    if (status.kind !== "suspended") return;
    if (
      row.isReady ||
      isFutureResolved(status.awaiting, turn.state.journals.index(id).notifications)
    )
      resumeStartedInvocation(turn, id, status);
    return;
  }
  // Importing the same wait twice is harmless: the waiting command gets two completions, and the
  // journal drops the second.
  const { incarnation, target } = status.metadata;
  const waiter = { invocationId: id, completionId: row.completionId, incarnation };
  if (row.kind === "sleep") {
    const timer = { kind: "sleep", timeMs: row.timeMs, ...waiter } as const;
    turn.state.timers.add(timer);
    listOpenSleep(turn, timer);
  } else if (row.kind === "await-result") {
    const { targetId, notificationType } = row;
    const blocking = notificationType !== NOTIFICATION_TYPES.getInvocationOutput;
    const sink = { kind: "invocation", ...waiter, notificationType } as const;
    send(turn, { kind: "attach", targetId, sink, blocking });
  } else {
    const result = listenToPromise(turn, serviceInstanceKeyOf(target), row.name, waiter);
    const notificationType = NOTIFICATION_TYPES.getPromise;
    const sink = { kind: "invocation", ...waiter, notificationType } as const;
    if (result !== undefined) sendResultToSink(turn, sink, { invocationId: id, target, result });
  }
}
