/**
 * Label values for the state machine's commands and effects, as Restate's dashboards expect them.
 */
import { entryTypeName } from "#core/model/index";
import type { Command, Effect } from "#core/state-machine/index";

/** The Raft group of the metadata. Partition p is group p + 1. */
export const METADATA_GROUP = 0;

const COMMANDS: Partial<Record<Command["kind"], string>> = {
  invoke: "Invoke",
  "attempt-event": "InvokerEffect",
  "fire-timers": "Timer",
  deliver: "InvocationResponse",
  "append-signal": "NotifySignal",
  "cancel-invocation": "TerminateInvocation",
  "kill-invocation": "TerminateInvocation",
  "restart-invocation": "RestartAsNewInvocation",
};

const ACTIONS: Record<Effect["kind"], string> = {
  invoke: "Invoke",
  notify: "ForwardNotification",
  "acknowledge-command": "AckStoredCommand",
  "acknowledge-run": "AckStoredRun",
  "attempt-failure-recorded": "ScheduleRetry",
  abort: "AbortInvocation",
  "end-after-step": "EndAfterStep",
  fenced: "FenceAttempt",
  "retry-now": "RetryNow",
  "limits-granted": "LimitsGranted",
  "limits-due": "LimitsDue",
  "limits-changed": "LimitsChanged",
  "limit-refused": "LimitRefused",
  "stream-send-refused": "StreamSendRefused",
  "message-dropped": "MessageDropped",
  "objects-due": "ObjectsDue",
  "object-expired": "ObjectExpired",
  reply: "IngressResponse",
  "set-timer": "RegisterTimer",
  "window-opened": "WindowOpened",
  "schedule-stopped": "ScheduleStopped",
  "enqueue-outbox": "NewOutboxMessage",
};

/** Returns the label of a command. Kinds that Restate lacks keep their name, in PascalCase. */
export function commandLabel(kind: string): string {
  return COMMANDS[kind as Command["kind"]] ?? pascalCase(kind);
}

/** Label of an effect that a leader has carried out. */
export function effectLabel(kind: string): string {
  return ACTIONS[kind as Effect["kind"]] ?? pascalCase(kind);
}

function pascalCase(kind: string): string {
  return kind
    .split("-")
    .map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    .join("");
}

/** Returns Restate's label for a journal entry type, such as `Command/Run` or `Completion/Run`. */
export function journalEntryLabel(type: number): string {
  const name = entryTypeName(type);
  if (name === "Notification: Signal") return "Signal";
  return name.replace("Notification: ", "Completion/").replace("Command: ", "Command/");
}

/** Returns the label of a Raft group: its partition id, or `metadata`. */
export function raftGroupLabel(group: number): string {
  return group === METADATA_GROUP ? "metadata" : `${group - 1}`;
}
