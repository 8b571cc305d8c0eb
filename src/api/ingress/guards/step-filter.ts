import type { EntryDetails } from "#core/journal/index";
import {
  builtInRouteOf,
  hideSignedTokens,
  type InvocationTarget,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import type { HandlerCache } from "#runtime/calls/handler-cache";
import { failureWithoutTokens, hideSignedTokensInBytes } from "./hide-tokens.ts";
import { isPublicHandler } from "./public-handler.ts";

/** A journal entry as a client sees it. `omittedBytes` is the size of a value that it may not. */
export type ShownEntry = EntryDetails & { readonly omittedBytes?: number | undefined };

/** These entries bring the id or the result of another invocation. */
const OF_CALLEES: ReadonlySet<number> = new Set([
  NOTIFICATION_TYPES.call,
  NOTIFICATION_TYPES.callInvocationId,
  NOTIFICATION_TYPES.attachInvocation,
  NOTIFICATION_TYPES.getInvocationOutput,
]);

/**
 * Decides what a restricted token sees of one journal, whose entries it takes in order. The token
 * sees no signed token, and no value that a private handler has, gets or returns.
 */
export class StepFilter {
  readonly #handlers: HandlerCache;
  /** The completion ids of calls to public and built-in handlers that have no result yet. */
  readonly #open = new Set<number>();

  constructor(handlers: HandlerCache) {
    this.#handlers = handlers;
  }

  show(owner: InvocationTarget, type: number, entry: EntryDetails): ShownEntry {
    const { input, result, failure } = entry;
    const name = hideSignedTokens(entry.name);
    if (isPublicHandler(this.#handlers, owner) && !this.#isOfPrivateCallee(type, entry)) {
      return {
        ...entry,
        name,
        input: input && hideSignedTokensInBytes(input),
        result: result && hideSignedTokensInBytes(result),
        failure: failure && failureWithoutTokens(failure),
      };
    }
    return {
      ...entry,
      name,
      input: undefined,
      result: undefined,
      invocationId: undefined,
      failure: failure && { ...WITHHELD, code: failure.code },
      omittedBytes: (result ?? input)?.length,
    };
  }

  /** A result whose call came before the client's cursor counts as that of a private handler. */
  #isOfPrivateCallee(type: number, { target, completionIds }: EntryDetails): boolean {
    if (OF_CALLEES.has(type)) return !completionIds.every((id) => this.#open.delete(id));
    if (target === undefined) return false;
    const { service, handler = "run" } = target;
    if (!builtInRouteOf(service) && !isPublicHandler(this.#handlers, { service, handler }))
      return true;
    for (const id of completionIds) this.#open.add(id);
    return false;
  }
}

const WITHHELD = {
  message: "The error is of a private handler",
  metadata: undefined,
  stacktrace: undefined,
};
