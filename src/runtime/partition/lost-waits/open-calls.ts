/** Finds the calls and attaches of a journal that have no result. Payloads may be encrypted. */
import { traitsOfCommand } from "#core/journal/index";
import {
  decodeNotification,
  type Future,
  type InvocationId,
  type InvocationMetadata,
  isInvocationlessService,
  isNotificationType,
  type JournalEntry,
  parseInvocationId,
} from "#core/model/index";
import { type AttachTarget, decodeCommand } from "#core/service-protocol/index";
import { type InvocationLookupKey, invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import { ownScopeOf } from "#runtime/calls/inherited-scope";
import type { CallWait } from "./wait.ts";

export interface OpenCall extends Pick<CallWait, "completionId" | "calleeId"> {
  /** The target of an attach command, if the handler gave it by name and without a scope. */
  readonly named?: InvocationLookupKey | undefined;
}

/**
 * Returns the id that an attach by name has reached if it inherited the caller's scope. The journal
 * does not say whether it did.
 */
export function inheritedCalleeOf(
  named: OpenCall["named"],
  { target, flow }: Pick<InvocationMetadata, "target" | "flow">,
): InvocationId | undefined {
  const scope = named && ownScopeOf({ target, tenant: flow?.tenant });
  return named && scope !== undefined ? invocationIdOfLookupKey({ ...named, scope }) : undefined;
}

export function awaitedCompletionIds({ completions, nested }: Future): Set<number> {
  return new Set([
    ...completions,
    ...nested.flatMap((future) => [...awaitedCompletionIds(future)]),
  ]);
}

/**
 * Finds the open calls in a journal. It reads backwards, so it sees each result before its command.
 */
export class OpenCallSearch {
  readonly found: OpenCall[] = [];
  readonly #awaited: Set<number> | undefined;
  readonly #answered = new Set<number>();
  readonly #calleeIds = new Map<number, string>();

  /**
   * @param awaited restricts the search to these completion ids. The search removes ids from this
   *   set.
   */
  constructor(awaited?: Set<number>) {
    this.#awaited = awaited;
  }

  get isOver(): boolean {
    return this.#awaited?.size === 0;
  }

  /** Examines one entry. Entries must be added from newest to oldest. */
  add({ type, body }: JournalEntry): void {
    if (isNotificationType(type)) {
      const { id, result } = decodeNotification(body);
      if (id.kind !== "completion") return;
      this.#answered.add(id.completionId);
      if (result.kind === "invocation-id")
        this.#calleeIds.set(id.completionId, result.invocationId);
    } else if (traitsOfCommand(type)?.awaits === "call") {
      const call = readCall({ type, body }, this.#calleeIds);
      const isAwaited = call !== undefined && (this.#awaited?.delete(call.completionId) ?? true);
      if (isAwaited && !this.#answered.has(call.completionId)) this.found.push(call);
    }
  }
}

function readCall(
  { type, body }: Pick<JournalEntry, "type" | "body">,
  calleeIds: ReadonlyMap<number, string>,
): OpenCall | undefined {
  const command = decodeCommand(type, body);
  // This call goes to a built-in service for limits or streams, so the handler does not wait for
  // another invocation.
  if (command?.kind === "call" && isInvocationlessService(command.request.service))
    return undefined;
  let calleeId: InvocationId | undefined;
  if (command?.kind === "call") calleeId = idOf(calleeIds.get(command.invocationIdCompletionId));
  else if (command !== undefined && "target" in command) calleeId = idOfTarget(command.target);
  else return undefined;
  const target = "target" in command ? command.target : undefined;
  const named = target?.kind === "invocation" || target?.scope ? undefined : target;
  return calleeId && { completionId: command.completionId, calleeId, named };
}

function idOfTarget(target: AttachTarget): InvocationId | undefined {
  return target.kind === "invocation"
    ? idOf(target.invocationId)
    : invocationIdOfLookupKey({ ...target, scope: target.scope === "" ? undefined : target.scope });
}

function idOf(text: string | undefined): InvocationId | undefined {
  const parsed = text === undefined ? undefined : parseInvocationId(text);
  return parsed?.ok === true ? parsed.value : undefined;
}
