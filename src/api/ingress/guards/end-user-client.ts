/** Confines an end user to the invocations that the user has started. */
import { ServerError } from "#core/errors/index";
import {
  type Failure,
  failureOf,
  type InvocationId,
  type InvocationResult,
  isWorkflowRun,
} from "#core/model/index";
import type { HandlerCache } from "#runtime/calls/handler-cache";
import type { InvocationProgress, PartitionClient, PartitionReply } from "#runtime/partition/index";
import { asRestricted } from "#runtime/partition/restricted-client";
import { type EndUser, isKeyOfAllUsers } from "#security/auth/end-user";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import { isPublicHandler } from "./public-handler.ts";

interface EndUserContext {
  readonly handlers: HandlerCache;
  readonly limits: TokenRestrictions | undefined;
  onOutside(): void;
}

/** The error of an attempt is for the handler's developers, and may quote the values of steps. */
const ATTEMPT_FAILED = failureOf(500, "The latest attempt has failed");

/**
 * Wraps a client that already keeps the token's restrictions. Requests about another's invocation
 * reject with `ServerError` code `ROLE_INSUFFICIENT`.
 */
export function endUserClient(
  client: PartitionClient,
  { keyPrefix }: EndUser,
  { handlers, limits, onOutside }: EndUserContext,
): PartitionClient {
  const refuse = (): never => {
    onOutside();
    throw new ServerError("ROLE_INSUFFICIENT", "An end user reaches only their own calls");
  };
  // A workflow runs once for each key, so its run belongs to all who may call it with that key.
  const isOwn = ({ target, idempotencyKey }: InvocationProgress) =>
    isWorkflowRun(target)
      ? isPublicHandler(handlers, target) && !isKeyOfAllUsers(target.key, limits)
      : idempotencyKey?.startsWith(keyPrefix);
  const progress: PartitionClient["progress"] = async (...args) => {
    const found = await client.progress(...args);
    if (found === undefined) return undefined;
    if (!isOwn(found)) refuse();
    const { state, failure, result } = found;
    const shown = failure && (state === "completed" ? withoutStack(failure) : ATTEMPT_FAILED);
    return { ...found, entries: [], failure: shown, result: result && shownResult(result) };
  };
  const exists = async (invocationId: InvocationId) =>
    (await progress({ invocationId, known: undefined })) !== undefined;
  return {
    progress,
    localBuckets: (service) => client.localBuckets(service),
    requestByPartitionKey: async () => refuse(),
    async request(id, request, caller): Promise<PartitionReply> {
      switch (request.kind) {
        case "attach-invocation":
        case "get-invocation-output":
        case "cancel-invocation":
          if (!(await exists(id))) return { kind: "not-found" };
          break;
        case "append-invocation":
          break;
        default:
          refuse();
      }
      const reply = await client.request(id, asRestricted(request), caller);
      return reply.kind === "result" ? { ...reply, result: shownResult(reply.result) } : reply;
    },
  };
}

function shownResult(result: InvocationResult): InvocationResult {
  return result.kind === "failure" ? { ...result, failure: withoutStack(result.failure) } : result;
}

function withoutStack(failure: Failure): Failure {
  return { ...failure, stacktrace: undefined };
}
