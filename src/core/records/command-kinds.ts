/**
 * A table that gives, for each kind of log record, its payload size and the invocation rows to
 * prefetch. A new kind does not compile without an entry.
 */

import {
  type AttemptEvent,
  type IfHasUserContents,
  type InvocationId,
  type InvocationResult,
  type NotificationResult,
  streamBytesOf,
} from "#core/model/index";
import type { ImportedRow } from "#core/state-machine/imported-rows";
import {
  type Command,
  type CommandOf,
  type OutboxMessage,
  receiverIdOf,
} from "#core/state-machine/index";
import { isStreamMessage } from "#core/state-machine/streams/handler-calls";
import { journalCommandPayloadOf } from "./journal-command.ts";

type Visit = (id: InvocationId) => void;

interface CommandKind<Of> {
  /**
   * Returns the size of the payloads in the command. The encoded log record is a few hundred bytes
   * larger.
   */
  readonly bytes: IfHasUserContents<Of, (command: Of) => number, ((command: Of) => number) | 0>;
  /**
   * Calls `visit` for each invocation whose row the command is sure to read, so that those rows can
   * be prefetched together.
   */
  readonly rows: ((command: Of, visit: Visit) => void) | "none";
}

const itsInvocation = (command: { readonly invocationId: InvocationId }, visit: Visit): void =>
  visit(command.invocationId);

const ABOUT_INVOCATION = { bytes: 0, rows: itsInvocation } as const;
const ABOUT_PARTITION = { bytes: 0, rows: "none" } as const;

const COMMAND_KINDS: { readonly [Kind in Command["kind"]]: CommandKind<CommandOf<Kind>> } = {
  invoke: {
    bytes: ({ request }) => request.payload.length,
    rows: ({ request }, visit) => visit(request.id),
  },
  ingest: {
    bytes: ({ calls }) => sum(calls, ({ request }) => request.payload.length),
    rows: ({ calls }, visit) => {
      for (const { request } of calls) visit(request.id);
    },
  },
  deliver: {
    bytes: ({ items }) => sum(items, ({ message }) => outboxPayloadBytesOf(message)),
    rows: ({ items }, visit) => {
      for (const { message } of items) {
        const isForLimit = message.kind === "ask-ticket" || message.kind === "report-ticket";
        if (!isForLimit && !isStreamMessage(message)) visit(receiverIdOf(message));
      }
    },
  },
  "fire-timers": {
    bytes: 0,
    rows: ({ timers }, visit) => {
      for (const timer of timers) if ("invocationId" in timer) visit(timer.invocationId);
    },
  },
  "sweep-timers": {
    bytes: 0,
    rows: ({ timers }, visit) => {
      for (const { invocationId } of timers) visit(invocationId);
    },
  },
  "renew-retries": {
    bytes: 0,
    rows: ({ retries }, visit) => {
      for (const { invocationId } of retries) visit(invocationId);
    },
  },
  "rewind-times": {
    bytes: 0,
    rows: ({ retries = [], leases = [] }, visit) => {
      for (const id of [...retries, ...leases]) visit(id);
    },
  },
  "purge-expired": {
    bytes: 0,
    rows: ({ expiries }, visit) => {
      for (const { invocationId } of expiries) visit(invocationId);
    },
  },
  "attempt-event": { bytes: ({ events }) => sum(events, eventBytes), rows: itsInvocation },
  "append-signal": { bytes: ({ result }) => resultBytes(result), rows: itsInvocation },
  "complete-promise": { bytes: ({ result }) => resultBytes(result), rows: itsInvocation },
  "resume-invocation": { bytes: ({ given }) => resultBytes(given?.result), rows: itsInvocation },
  "kill-invocation": { bytes: ({ failure }) => failure?.message.length ?? 0, rows: itsInvocation },
  "restart-invocation": {
    bytes: ({ input, given }) => (input?.length ?? 0) + resultBytes(given?.result),
    rows: itsInvocation,
  },
  "patch-state": {
    bytes: ({ mutation }) => sum(mutation.state, ([key, value]) => key.length + value.length),
    rows: "none",
  },
  "put-schedule": { bytes: ({ definition }) => definition.call.payload.length, rows: "none" },
  "write-streams": {
    bytes: ({ writes }) => sum(writes, ({ write }) => streamBytesOf(write)),
    rows: "none",
  },
  "import-rows": {
    bytes: ({ rows }) => sum(rows, importedBytesOf),
    rows: ({ rows }, visit) => {
      for (const row of rows) if ("id" in row) visit(row.id);
    },
  },
  "attach-invocation": ABOUT_INVOCATION,
  "cancel-invocation": ABOUT_INVOCATION,
  "pause-invocation": ABOUT_INVOCATION,
  "purge-invocation": ABOUT_INVOCATION,
  "purge-journal": ABOUT_INVOCATION,
  "list-producers": ABOUT_PARTITION,
  "truncate-outbox": ABOUT_PARTITION,
  "append-audit": ABOUT_PARTITION,
  "update-rules": ABOUT_PARTITION,
  "tend-objects": ABOUT_PARTITION,
  "wake-limits": ABOUT_PARTITION,
  "change-level": ABOUT_PARTITION,
  "review-claims": ABOUT_PARTITION,
  "fire-schedules": ABOUT_PARTITION,
  "change-schedule": ABOUT_PARTITION,
  "configure-changes": ABOUT_PARTITION,
  "move-change-sink": ABOUT_PARTITION,
  "mark-cut": ABOUT_PARTITION,
  "check-digest": { bytes: ({ slice }) => slice?.from.length ?? 0, rows: "none" },
};

/** Approximate memory of an outbox message besides its fields, and of each object in it. */
const MESSAGE_OVERHEAD_BYTES = 256;
const OBJECT_BYTES = 48;
/** Each call under a limit sends three of these. Their fields are short, and are not measured. */
const TICKET_MESSAGE_BYTES = 768;

/** Bytes of the values that a command carries. */
export function payloadBytesOf(command: Command): number {
  const { bytes } = COMMAND_KINDS[command.kind];
  return bytes === 0 ? 0 : bytes(command as never);
}

/** Visits the invocations whose status a command certainly reads. */
export function forEachInvocationToPrefetch(command: Command, visit: Visit): void {
  const { rows } = COMMAND_KINDS[command.kind];
  if (rows !== "none") rows(command as never, visit);
}

/** Bytes of the value that a message of an outbox carries. */
function outboxPayloadBytesOf(message: OutboxMessage): number {
  if (message.kind === "invoke") return message.request.payload.length;
  if (message.kind === "join-group") return message.member.call?.payload.length ?? 0;
  if (message.kind === "call-stream") return streamBytesOf(message.request.action);
  return "result" in message ? resultBytes(message.result) : 0;
}

/**
 * Approximate memory of an outbox message. It counts every field, since headers, keys and the
 * metadata of a failure can be as large as a payload.
 */
export function outboxMessageBytesOf(message: OutboxMessage): number {
  const { kind } = message;
  if (kind === "ask-ticket" || kind === "grant-ticket") return TICKET_MESSAGE_BYTES;
  if (kind === "report-ticket") return TICKET_MESSAGE_BYTES * (1 + message.settlements.length);
  return MESSAGE_OVERHEAD_BYTES + contentBytesOf(message);
}

function contentBytesOf(value: unknown): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null) return 0;
  if (value instanceof Uint8Array) return value.length;
  let bytes = OBJECT_BYTES;
  if (Array.isArray(value)) return bytes + sum(value, contentBytesOf);
  for (const name in value) bytes += contentBytesOf((value as Record<string, unknown>)[name]);
  return bytes;
}

/** Bytes of the values and keys of an imported row. */
export function importedBytesOf(row: ImportedRow): number {
  if ("instance" in row) {
    const valueBytes = row.kind === "state" ? row.value.length : resultBytes(row.result);
    return row.instance.length + row.name.length + valueBytes;
  }
  const result = "stage" in row && row.stage.kind === "completed" ? row.stage.result : undefined;
  return resultBytes(result) + ("entries" in row ? sum(row.entries, ({ body }) => body.length) : 0);
}

function eventBytes(event: AttemptEvent): number {
  // Count the payload twice, since a log record may hold it both in the command's wire body and in
  // the decoded command.
  if (event.kind === "command") {
    const copyBytes = event.command.kind === "built-in" ? event.body.length : 0;
    return event.body.length + (journalCommandPayloadOf(event.command)?.length ?? copyBytes);
  }
  if (event.kind === "fail")
    return event.failure.message.length + (event.onFailure?.payload.length ?? 0);
  return event.kind === "run-completion" ? resultBytes(event.result) : 0;
}

function resultBytes(result: InvocationResult | NotificationResult | undefined): number {
  if (result?.kind === "failure") return result.failure.message.length;
  return result?.kind === "success" ? result.value.length : 0;
}

function sum<Item>(items: readonly Item[], bytesOf: (item: Item) => number): number {
  let bytes = 0;
  for (const item of items) bytes += bytesOf(item);
  return bytes;
}
