/** What a recorded log and store must show. Another kind in a union does not compile here. */

import { assert } from "#base/assert";
import type {
  AttemptEvent,
  InvocationStatus,
  InvokedBy,
  JournalCommand,
  NotificationResult,
  StreamCall,
  StreamWrite,
} from "#core/model/index";
import { COMMAND_TYPES, NOTIFICATION_TYPES } from "#core/model/index";
import type {
  Command,
  OutboxMessage,
  PartitionRule,
  PinChange,
  Timer,
} from "#core/state-machine/index";
import type { CatalogueStep } from "#core/state-machine/objects/catalogue";
import type { TestPartition } from "#fixtures/partition";
import { TABLES } from "#runtime/partition-store/keys";
import { decodeInstance } from "#runtime/partition-store/rows/row-formats";
import { findLimitFields, LIMIT_FIELDS } from "./limit-coverage.ts";

type Every<Kind extends string> = Readonly<Record<Kind, true>>;

const COMMANDS: Every<Command["kind"]> = {
  invoke: true,
  ingest: true,
  "list-producers": true,
  "attempt-event": true,
  "fire-timers": true,
  "sweep-timers": true,
  "renew-retries": true,
  deliver: true,
  "truncate-outbox": true,
  "mark-cut": true,
  "attach-invocation": true,
  "append-signal": true,
  "cancel-invocation": true,
  "kill-invocation": true,
  "pause-invocation": true,
  "resume-invocation": true,
  "restart-invocation": true,
  "purge-invocation": true,
  "purge-journal": true,
  "purge-expired": true,
  "patch-state": true,
  "update-rules": true,
  "wake-limits": true,
  "change-level": true,
  "rewind-times": true,
  "review-claims": true,
  "check-digest": true,
  "fire-schedules": true,
  "put-schedule": true,
  "change-schedule": true,
  "complete-promise": true,
  "append-audit": true,
  "configure-changes": true,
  "move-change-sink": true,
  "write-streams": true,
  "tend-objects": true,
  "import-rows": true,
};
const EVENTS: Every<AttemptEvent["kind"]> = {
  pin: true,
  command: true,
  "run-completion": true,
  suspend: true,
  end: true,
  "fail-attempt": true,
  started: true,
  "ask-limits": true,
  pause: true,
  fail: true,
};
const ENTRIES: Every<JournalCommand["kind"]> = {
  "record-only": true,
  output: true,
  "get-lazy-state": true,
  "get-lazy-state-keys": true,
  "set-state": true,
  "clear-state": true,
  "clear-all-state": true,
  "get-promise": true,
  "peek-promise": true,
  "complete-promise": true,
  sleep: true,
  call: true,
  "one-way-call": true,
  "send-signal": true,
  "attach-invocation": true,
  "get-invocation-output": true,
  permit: true,
  "built-in": true,
};
const MESSAGES: Every<OutboxMessage["kind"]> = {
  invoke: true,
  complete: true,
  signal: true,
  kill: true,
  attach: true,
  "answer-page": true,
  "continue-kill": true,
  "drop-sleeps": true,
  "release-lock": true,
  "start-waiters": true,
  "ask-ticket": true,
  "report-ticket": true,
  "grant-ticket": true,
  "queue-ticket": true,
  "refuse-ticket": true,
  "join-group": true,
  "leave-group": true,
  "group-order": true,
  "call-stream": true,
  "leave-stream": true,
  "wake-stream": true,
};
const STREAM_WRITES: Every<StreamWrite["kind"]> = {
  create: true,
  append: true,
  delete: true,
  ensure: true,
  begin: true,
  touch: true,
  refuse: true,
};
const STREAM_CALLS: Every<StreamCall["kind"]> = {
  append: true,
  configure: true,
  ensure: true,
  open: true,
  read: true,
  close: true,
  delete: true,
  commit: true,
  abandon: true,
};
const TEND_STEPS: Every<CatalogueStep["kind"]> = { "follow-rules": true, pass: true, expire: true };
const PIN_CHANGES: Every<PinChange["kind"]> = { keep: true, unpin: true, move: true };
const RULES: Every<PartitionRule["kind"]> = {
  limit: true,
  pause: true,
  event: true,
  objects: true,
  waits: true,
  lineage: true,
};
const TIMERS: Every<Timer["kind"]> = {
  sleep: true,
  start: true,
  schedule: true,
  group: true,
  stream: true,
  claims: true,
};
const STATUSES: Every<InvocationStatus["kind"]> = {
  scheduled: true,
  inboxed: true,
  invoked: true,
  suspended: true,
  paused: true,
  completed: true,
};
const INVOKED_BY: Every<InvokedBy["kind"]> = {
  ingress: true,
  service: true,
  subscription: true,
  "restart-as-new": true,
};
/** In outbox and deliveries; the others are in journals, by type. */
const RESULTS: Every<NotificationResult["kind"]> = {
  void: true,
  success: true,
  failure: true,
  "invocation-id": true,
  "state-keys": true,
};
const BY_HAND = ["input", "result of resume-invocation", "result of restart-invocation"];
/** Optional fields that some row has to have in the end. */
const METADATA_FIELDS = [
  "lineage",
  "senderScope",
  "checkedCommands",
  "restrictedSignalMax",
  "seat",
  "streams",
  "isExpiry",
  "hasRefusedBackend",
  "supersededBy",
] as const;
const MESSAGE_FIELDS = {
  signal: ["rerunTag", "tenant"],
  kill: ["tenant", "callerId", "sparesSends"],
  "continue-kill": ["sparesSends"],
  attach: ["tenant"],
};
/** These optional fields must have a value in some record, or in a row at the end. */
const OPTIONAL_FIELDS = {
  command: {
    "append-signal": ["rerunTag"],
    "kill-invocation": ["failure"],
    "restart-invocation": ["once"],
    "check-digest": ["slice"],
  },
  event: { fail: ["onFailure"] },
  entry: {
    "send-signal": ["rerunTag", "tenant"],
    "attach-invocation": ["tenant"],
    "get-invocation-output": ["tenant"],
  },
  delivered: MESSAGE_FIELDS,
  outbox: MESSAGE_FIELDS,
  row: {
    journal: ["sleeps", "sleepPageCount"],
    retry: ["ownFailures"],
    digestSlice: ["equalAtMs", "difference"],
    timers: ["sweptToMs"],
  },
};
/** What only tenants lead to. */
const OF_TENANTS = ["field promisesOf", "field lacksScope", "refusal scope-required"];
/** Results that never leave an invocation. */
const INNER_RESULTS: ReadonlySet<string> = new Set(["invocation-id", "state-keys"]);

/** What the records, effects and rows of a partition do not show; flushes. */
export async function findMissing(partition: TestPartition): Promise<string[]> {
  const seen = new Set<string>();
  const see = (category: string, name: string | number) => seen.add(`${category} ${name}`);
  for (const { record, effects } of partition.records) {
    seeCommand(record.command, see);
    for (const effect of effects) {
      if (effect.kind === "enqueue-outbox") seeMessage(effect.message, see);
      if (effect.kind === "set-timer") see("timer", effect.timer.kind);
      if (effect.kind === "reply" && effect.reply.kind === "schedule-refused") {
        see("refusal", effect.reply.reason);
      }
      if (effect.kind === "reply" && effect.reply.kind === "refused") {
        see("refusal", effect.reply.reason.kind);
      }
    }
  }
  await seeTables(partition, see);
  await seeRowFields(partition, see);
  for (const name of await findLimitFields(partition)) see("limits", name);
  return requirements().filter((required) => !seen.has(required));
}

function requirements(): string[] {
  const every = (category: string, names: object) =>
    Object.keys(names).map((name) => `${category} ${name}`);
  const outerResults = Object.keys(RESULTS).filter((kind) => !INNER_RESULTS.has(kind));
  return [
    ...every("command", COMMANDS),
    ...every("event", EVENTS),
    ...every("entry", ENTRIES),
    ...every("message", MESSAGES),
    ...every("stream write", STREAM_WRITES),
    ...every("stream call", STREAM_CALLS),
    ...every("tend step", TEND_STEPS),
    ...["append-signal", "complete-promise"].map((kind) => `if open ${kind}`),
    ...every("pin change", PIN_CHANGES),
    ...BY_HAND.map((what) => `by hand ${what}`),
    ...every("rule", RULES),
    ...[...METADATA_FIELDS, "landmark", "earlierRaces", "side"].map((name) => `field ${name}`),
    ...OF_TENANTS,
    ...["journal bytes of started", "journal bytes of completed"],
    ...["field startsWaiting", "field stateKeys", "refusal invalid-call"],
    "refusal already-restarted",
    ...Object.entries(OPTIONAL_FIELDS).flatMap(([category, kinds]) =>
      Object.entries(kinds).flatMap(([kind, names]) =>
        names.map((name) => `${category} ${kind}.${name}`),
      ),
    ),
    ...LIMIT_FIELDS.map((name) => `limits ${name}`),
    ...every("timer", TIMERS),
    ...every("status", STATUSES),
    ...every("invoked by", INVOKED_BY),
    ...outerResults.map((kind) => `result ${kind}`),
    ...every("journal", COMMAND_TYPES),
    ...every("journal +", NOTIFICATION_TYPES),
    ...every("table", TABLES),
  ];
}

type See = (category: string, name: string) => void;

function seeFields(
  category: keyof typeof OPTIONAL_FIELDS,
  kind: string,
  value: object,
  see: See,
): void {
  for (const [name, field] of Object.entries(value)) {
    if (field !== undefined) see(category, `${kind}.${name}`);
  }
}

function seeCommand(command: Command, see: See): void {
  see("command", command.kind);
  seeFields("command", command.kind, command, see);
  switch (command.kind) {
    case "attempt-event":
      for (const event of command.events) seeEvent(event, see);
      return;
    case "deliver":
      for (const { message } of command.items) {
        seeMessage(message, see);
        seeFields("delivered", message.kind, message, see);
      }
      return;
    case "write-streams":
      for (const { write } of command.writes) see("stream write", write.kind);
      return;
    case "tend-objects":
      see("tend step", command.step.kind);
      return;
    case "patch-state":
      if (command.promisesOf !== undefined) see("field", "promisesOf");
      return;
    case "append-signal":
    case "complete-promise":
      if (command.ifOpen === true) see("if open", command.kind);
      return;
    case "update-rules":
      for (const { kind } of command.rules) see("rule", kind);
      return;
    case "resume-invocation":
    case "restart-invocation":
      see("pin change", command.pinChange.kind);
      if (command.given !== undefined) see("by hand", `result of ${command.kind}`);
      if ("input" in command && command.input !== undefined) see("by hand", "input");
      return;
    default:
  }
}

function seeEvent(event: AttemptEvent, see: See): void {
  see("event", event.kind);
  seeFields("event", event.kind, event, see);
  if (event.kind === "suspend" && event.earlierRaces) see("field", "earlierRaces");
  if (event.kind !== "command") return;
  see("entry", event.command.kind);
  seeFields("entry", event.command.kind, event.command, see);
}

function seeMessage(message: OutboxMessage, see: See): void {
  see("message", message.kind);
  if (message.kind === "call-stream") see("stream call", message.request.action.kind);
  if (message.kind === "complete") see("result", message.result.kind);
}

async function seeRowFields(partition: TestPartition, see: See): Promise<void> {
  const tables = await partition.tables();
  for await (const { message } of tables.outbox()) seeFields("outbox", message.kind, message, see);
  for await (const [, status] of tables.invocations()) {
    if ("journal" in status) seeFields("row", "journal", status.journal, see);
    if ("retry" in status) seeFields("row", "retry", status.retry ?? {}, see);
  }
  seeFields("row", "digestSlice", partition.store.digestSlice ?? {}, see);
  const sweptToMs = await partition.read(({ timers }) => timers.sweptToMs());
  seeFields("row", "timers", { sweptToMs }, see);
}

async function seeTables(partition: TestPartition, see: See): Promise<void> {
  const tables = await partition.tables();
  const journalBytes = new Map<string, number>();
  for await (const [id, , { body }] of tables.journal()) {
    journalBytes.set(id, (journalBytes.get(id) ?? 0) + body.length);
  }
  for await (const [id, status] of tables.invocations()) {
    const isCompleted = status.kind === "completed";
    const bytes = isCompleted
      ? status.journalBytes
      : "journal" in status
        ? status.journal.bytes
        : undefined;
    if (bytes !== undefined) {
      assert(bytes === journalBytes.get(id), "a status has the bytes of its journal");
      see("journal bytes of", isCompleted ? "completed" : "started");
    }
    see("status", status.kind);
    see("invoked by", status.metadata.invokedBy.kind);
    const { invokedBy } = status.metadata;
    if (invokedBy.kind === "service" && invokedBy.side?.draw !== undefined) see("field", "side");
    for (const name of METADATA_FIELDS) if (status.metadata[name] !== undefined) see("field", name);
  }
  for await (const { callee, results } of tables.schedules()) {
    const hasStarted = callee?.isReadPerCall && results.some(({ cause }) => cause === "time");
    if (hasStarted) see("field", "startsWaiting");
    if (callee?.lacksScope === true) see("field", "lacksScope");
  }
  const producers = await partition.read((state) => [...state.producers.rows.values()]);
  const floors = producers.flatMap((row) => row.floors);
  if (floors.some(({ landmark }) => landmark !== undefined)) see("field", "landmark");
  const typeNames = new Map<number, [category: string, name: string]>();
  for (const [name, type] of Object.entries(COMMAND_TYPES)) typeNames.set(type, ["journal", name]);
  for (const [name, type] of Object.entries(NOTIFICATION_TYPES)) {
    typeNames.set(type, ["journal +", name]);
  }
  for await (const [, , { type }] of tables.journal()) see(...(typeNames.get(type) ?? ["", ""]));
  const tableNames = new Map<number, string>(
    Object.entries(TABLES).map(([name, number]) => [number, name]),
  );
  const range = { start: new Uint8Array(0), end: new Uint8Array(0) };
  for await (const { key, value } of partition.engine.iterate(range)) {
    see("table", tableNames.get(key[2] as number) ?? "");
    const isInstance = key[2] === TABLES.instance;
    if (isInstance && decodeInstance(value).stateKeys.length > 0) see("field", "stateKeys");
  }
}
