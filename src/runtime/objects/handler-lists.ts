/** Handles a handler's calls of the built-in service `stet.objects`. */
import { errorMessage } from "#base/error-message";
import { encodeJson } from "#base/json-bytes";
import { ERRORS, type ErrorCode, ServerError } from "#core/errors/index";
import { failureOf, OBJECTS_SERVICE } from "#core/model/index";
import { isTenantOfKeys } from "#core/model/security/tenant";
import type { CallingHandler } from "#core/model/services/calling-handler";
import type { CallRequest } from "#core/service-protocol/index";
import {
  isConfined,
  KEYS_CONFINED_MESSAGE,
  ownScopeOf,
  SCOPE_CONFINED_MESSAGE,
} from "#runtime/calls/inherited-scope";
import type { BuiltInCallParser, BuiltInCallResult } from "#runtime/invoker/index";
import type { ListedScopes, ObjectLister } from "./object-lists.ts";
import { parseListQueryJson } from "./read-query.ts";

/**
 * The error codes of a listing that the calling handler gets as terminal errors. After any other
 * error, Stet retries the attempt.
 */
const TERMINAL: ReadonlySet<ErrorCode> = new Set([
  "INVALID_ARGUMENT",
  "SERVICE_NOT_FOUND",
  "INDEX_MISSING",
  "LIST_TOO_LARGE",
  "KEY_DESTROYED",
]);

/**
 * Creates the built-in service `stet.objects`, with which handlers list objects. A call starts no
 * invocation: its command and its result reach the journal in one log record.
 */
export function builtInObjectListCalls(lists: Pick<ObjectLister, "list">): BuiltInCallParser {
  return (request, { isSend, caller }) => {
    const { handler, key, limitKey, idempotencyKey } = request;
    if (handler !== "list") return { problem: `${OBJECTS_SERVICE} has only the handler list` };
    if (isSend) return { problem: `${OBJECTS_SERVICE}/list has to be called, not sent` };
    if (key || limitKey || idempotencyKey) {
      return { problem: `${OBJECTS_SERVICE} takes no key, limit key or idempotency key` };
    }
    return { lookUp: () => answer(lists, request, caller).catch(refuse) };
  };
}

async function answer(
  lists: Pick<ObjectLister, "list">,
  request: CallRequest,
  caller: CallingHandler | undefined,
): Promise<BuiltInCallResult> {
  const { service, scope, all_scopes: isAll, ...query } = parseListQueryJson(request.parameter);
  if (typeof service !== "string") throw invalid('"service" must name the objects to list');
  const named = { scope: scope ?? (request.scope || undefined), isAll: isAll ?? false };
  if (request.scope && named.scope !== request.scope) {
    throw invalid('"scope" differs from the scope of the call');
  }
  const range = rangeOf(named, ownScopeOf(caller));
  const isOwn = range !== "all-scopes" && range.scope === ownScopeOf(caller);
  if (!isOwn && isConfined(caller)) {
    throw invalid(`${OBJECTS_SERVICE}/list: ${SCOPE_CONFINED_MESSAGE}`);
  }
  // A handler would take a filtered list for the whole, as when it checks that a name is free.
  if (isTenantOfKeys(caller?.tenant)) {
    const remedy =
      'Let the user list at the ingress. A service with stet.scope = "shared" can list too, ' +
      "but its handlers reach the data of all users";
    throw invalid(`${OBJECTS_SERVICE}/list: ${KEYS_CONFINED_MESSAGE}. ${remedy}`);
  }
  const value = encodeJson(await lists.list(service, range, query));
  return { kind: "answered", result: { kind: "success", value } };
}

function rangeOf(
  { scope, isAll }: { readonly scope: unknown; readonly isAll: unknown },
  ownScope: string | undefined,
): ListedScopes {
  if (typeof isAll !== "boolean") throw invalid('"all_scopes" is true or false');
  if (scope === undefined) return isAll ? "all-scopes" : { scope: ownScope };
  if (isAll) throw invalid('Give either "scope" or "all_scopes"');
  if (typeof scope !== "string") throw invalid('"scope" is a text; an empty one means no scope');
  return { scope: scope || undefined };
}

function refuse(error: unknown): BuiltInCallResult {
  if (!(error instanceof ServerError && TERMINAL.has(error.code))) {
    return { notYet: `objects cannot be listed now: ${errorMessage(error)}` };
  }
  const failure = failureOf(ERRORS[error.code as ErrorCode].status, error.message);
  return { kind: "answered", result: { kind: "failure", failure } };
}

function invalid(text: string): ServerError {
  return new ServerError("INVALID_ARGUMENT", text);
}
