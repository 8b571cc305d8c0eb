import type { BulkOperationVerb } from "#core/api-types/bulk";

/** An action that a command applies to invocations, such as cancel or purge. */
export interface InvocationAction {
  readonly name: BulkOperationVerb;
  readonly alias?: string;
  readonly description: string;
  /**
   * The SQL condition for the statuses that the action applies to. `words` has the same condition
   * in the list filter syntax.
   */
  readonly statuses: string;
  readonly words: string;
  readonly done: string;
  /** A caveat to print after the action, about what may still happen. */
  readonly remark?: string;
  /** Advice to print when no invocation matches. */
  readonly otherwise: string;
}

const UNFINISHED = { statuses: "status <> 'completed'", words: "unfinished" } as const;
const FINISHED = { statuses: "status = 'completed'", words: "ended" } as const;

export const CANCEL_ACTION: InvocationAction = {
  name: "cancel",
  description: "ask invocations to end; their handlers may clean up first",
  ...UNFINISHED,
  done: "Cancelled",
  otherwise:
    "Only unfinished invocations can be cancelled; `stet invocations purge` deletes results",
};
export const KILL_ACTION: InvocationAction = {
  name: "kill",
  description: "end invocations with their calls and sends, without cleanup",
  ...UNFINISHED,
  done: "Killed",
  otherwise: "Only unfinished invocations can be killed; `stet invocations purge` deletes results",
};
/** A call that has run may wait for a limit again. */
const IS_BACK_IN_QUEUE = "(status = 'inboxed' AND running_at IS NOT NULL)";
export const INVOCATION_ACTIONS: readonly InvocationAction[] = [
  CANCEL_ACTION,
  KILL_ACTION,
  {
    name: "purge",
    alias: "rm",
    description: "delete ended invocations with their results",
    ...FINISHED,
    done: "Purged",
    otherwise:
      "Only completed invocations can be purged; `stet invocations cancel` ends invocations",
  },
  {
    name: "restart-as-new",
    alias: "restart",
    description: "run ended invocations again, with the same input",
    ...FINISHED,
    done: "Restarted",
    otherwise: "Only completed invocations can be restarted",
  },
  {
    name: "pause",
    description: "pause invocations until you resume them",
    statuses: `(status IN ('invoked', 'suspended') OR ${IS_BACK_IN_QUEUE})`,
    words: "queued,running,failing,waiting -waits:lock",
    done: "Paused",
    remark: "running steps may still finish",
    otherwise: "Only started, unfinished invocations can be paused",
  },
  {
    name: "resume",
    description: "resume paused invocations, and retry failing ones immediately",
    statuses: `(status IN ('paused', 'invoked', 'suspended') OR ${IS_BACK_IN_QUEUE})`,
    words: "paused,queued,running,failing,waiting -waits:lock",
    done: "Resumed",
    otherwise: "Only started, unfinished invocations can be resumed",
  },
];

/** Formats a count: `1 invocation`, `12 invocations`. */
export function formatInvocationCount(count: number): string {
  return count === 1 ? "1 invocation" : `${count} invocations`;
}

/** Builds the confirmation prompt for an action. */
export function confirmationPromptFor({ name }: InvocationAction, count: number): string {
  const words = name.replaceAll("-", " ");
  return `${words.slice(0, 1).toUpperCase()}${words.slice(1)} ${formatInvocationCount(count)}?`;
}
