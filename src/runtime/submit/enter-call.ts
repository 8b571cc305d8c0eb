/** The one way in for a call: from both ports, from streams of records, and from the admin API. */

import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import type { ErrorCode, ServerError } from "#core/errors/index";
import type { Header, InvocationTarget } from "#core/model/index";
import { resolveTarget } from "#runtime/calls/build-call";
import type { CallTracer } from "#runtime/calls/call-tracer";
import type { HandlerEntry } from "#runtime/calls/handler-cache";
import { checkLimitKey, type FlowFeatures } from "#runtime/calls/scope-checks";
import type { WayIn } from "#runtime/calls/ways-in";
import type {
  Caller,
  PartitionClient,
  PartitionReply,
  PartitionRequest,
} from "#runtime/partition/index";
import { describeMissingScope } from "#runtime/schema/scope-rule";
import { describeRefusal, isWithin, type TokenRestrictions } from "#security/permissions/limits";
import { accept, acceptCall, refusalOfLimit } from "./flow-refusal.ts";
import { IngressError, invalidArgument } from "./ingress-error.ts";
import { validateInput } from "./input-rules.ts";
import { refuseRoutingFailure } from "./routing-failure.ts";

export interface Entrance {
  readonly partitions: PartitionClient;
  readonly random: Random;
  readonly clock: Clock;
  readonly features: FlowFeatures;
  /** Of the token that calls; undefined if everything may be called. */
  readonly limits?: TokenRestrictions | undefined;
  /** Told of calls outside of these limits. */
  readonly onOutside?: (() => void) | undefined;
  /** Undefined unless the node exports traces. */
  readonly tracer?: CallTracer | undefined;
  /** Why a scope takes no calls any more; undefined if it does. */
  readonly problemOfScope?: ((scope: string | undefined) => ServerError | undefined) | undefined;
}

export interface CallAddress {
  readonly entry: HandlerEntry;
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly idempotencyKey: string | undefined;
  /** An operator has chosen the service, as the sink of a subscription. */
  readonly mayBePrivate?: boolean;
}

/** A call that this caller may make, as far as its address tells. */
export interface AdmittedCall extends CallAddress {
  readonly target: InvocationTarget;
}

/** What the call says besides its address. */
export interface CallContent {
  readonly wayIn: WayIn;
  readonly mode: "call" | "send";
  readonly limitKey: string | undefined;
  readonly payload: Uint8Array;
  /** That of the payload; undefined if the caller names none. */
  readonly contentType: string | undefined;
  /** What the handler gets to see; throws IngressError if it cannot. */
  headers(): readonly Header[];
  /** When the handler is to run; undefined: at once. Throws IngressError if that is unclear. */
  startMs(): number | undefined;
  readonly traceParent: string | undefined;
  /** IP address of the client, for traces. */
  readonly clientAddress?: string | undefined;
  /** Waits for the result, and may leave before. */
  readonly caller: Caller | undefined;
}

export type CallCommand = Extract<PartitionRequest, { readonly kind: "append-invocation" }>;

/** What the partition answers to a call or send. A send that a limit refuses gets a failure. */
export type CallReply = Extract<PartitionReply, { readonly kind: "result" | "submitted" }>;

/**
 * Checks the address of a call, before anything else of it is read.
 *
 * @param keyPlace where the caller names a key, for people
 * @throws IngressError if the call is refused
 */
export function admitCall(
  address: CallAddress,
  {
    features,
    limits,
    onOutside,
    problemOfScope,
  }: Pick<Entrance, "features" | "limits" | "onOutside" | "problemOfScope">,
  keyPlace = "",
): AdmittedCall {
  const { entry, key, scope, idempotencyKey } = address;
  requireCallable(entry, address.mayBePrivate);
  requireFittingKey(entry, key, keyPlace);
  if (idempotencyKey !== undefined && entry.plainTarget.handlerType === "workflow") {
    throw invalidArgument(
      "cannot use the idempotency key with workflow handlers. " +
        "The handler invocation will already be idempotent by the workflow key itself.",
    );
  }
  const target = accept(resolveTarget(entry, { key, scope }, features));
  if (limits !== undefined && !isWithin(limits, target)) {
    onOutside?.();
    throw new IngressError("ROLE_INSUFFICIENT", describeRefusal(limits));
  }
  if (scope === undefined && entry.resolved.scopeRule?.isRequired && entry.allowsFlow()) {
    const text = `${describeMissingScope(target.service)}, and the call has none`;
    throw new IngressError("SCOPE_REQUIRED", text);
  }
  // Its partition would refuse it, too, but only after records behind it were handed over.
  const problem = problemOfScope?.(scope);
  if (problem !== undefined) throw new IngressError(problem.code, problem.message);
  return { entry, key, scope, idempotencyKey, target };
}

/**
 * Checks the rest of a call. What is returned submits it, and resolves with the result, or for a
 * send when it is accepted; it rejects with `IngressError`.
 *
 * @throws IngressError if the call is refused
 */
export function prepareCall(
  admitted: AdmittedCall,
  content: CallContent,
  entrance: Entrance,
): () => Promise<CallReply> {
  const command = buildCommand(admitted, content, entrance);
  return () => submitCall(command, entrance, content.caller);
}

/** The second half of `prepareCall`. */
export function submitCall(
  command: CallCommand,
  { partitions }: Entrance,
  caller?: Caller,
): Promise<CallReply> {
  return partitions.request(command.request.id, command, caller).then(expectReply, refuse);
}

/** The first half of `prepareCall`, for records, which pass a gate in between. */
export function buildCommand(
  { entry, target, idempotencyKey: givenKey }: AdmittedCall,
  content: CallContent,
  entrance: Entrance,
): CallCommand {
  const { wayIn, mode, payload, contentType, clientAddress } = content;
  // Clients read the first complaint, and the original has this order.
  validateInput(entry.resolved.inputRules, { contentType, bodyIsEmpty: payload.length === 0 });
  const startMs = content.startMs();
  const limitKey = accept(checkLimitKey(content.limitKey, target.scope));
  const headers = content.headers();
  if (startMs !== undefined && mode === "call") throw delayOnCall();
  const { id, isFresh, idempotencyKey, retention, flow } = acceptCall(
    entry,
    {
      wayIn,
      target,
      headers,
      payload,
      limitKey,
      idempotencyKey: givenKey,
      mayMissOutcome: true,
      tokenLimits: entrance.limits,
    },
    entrance,
  );
  const given = content.traceParent;
  const { tracer } = entrance;
  const traceParent = tracer
    ? tracer.enter({ id, target, traceParent: given, clientAddress })
    : given;
  const request = {
    id,
    target,
    headers,
    payload,
    idempotencyKey,
    limitKey,
    executionTimeMs: startMs,
    retention,
    invokedBy: { kind: "ingress" },
    traceParent,
    flow,
  } as const;
  return { kind: "append-invocation", request, mode, fresh: isFresh };
}

/**
 * The answer to a send, for those who cannot pass on a failure.
 *
 * @throws IngressError if a limit has refused the call
 */
export function requireSubmitted(
  reply: CallReply,
  code?: ErrorCode,
): CallReply & { readonly kind: "submitted" } {
  if (reply.kind === "submitted") return reply;
  if (reply.result.kind !== "failure") throw new Error("A send was answered with a value");
  throw refusalOfLimit(reply.result.failure, code);
}

function delayOnCall(): IngressError {
  return invalidArgument(
    "cannot use the delay query parameter with calls. The delay is supported only with sends",
  );
}

function expectReply(reply: PartitionReply): CallReply {
  if (reply.kind === "result" || reply.kind === "submitted") return reply;
  throw new Error(`Unexpected reply to an invocation: ${reply.kind}`);
}

function refuse(error: unknown): never {
  return refuseRoutingFailure(error, "invoke");
}

function requireCallable(
  { resolved, deprecatedDeployment }: HandlerEntry,
  mayBePrivate = false,
): void {
  if (!resolved.options.public && !mayBePrivate) {
    throw new IngressError("SERVICE_NOT_PUBLIC", "the invoked service is not public");
  }
  if (deprecatedDeployment === undefined) return;
  const { service } = resolved;
  throw new IngressError(
    "DEPLOYMENT_OUTDATED",
    `the service ${service} is exposed by the deprecated deployment ${deprecatedDeployment}. ` +
      `Upgrade the SDK used by ${service}.`,
  );
}

/** Objects and workflows have one instance per key; services have none. */
function requireFittingKey(
  { plainTarget: { service, serviceType } }: HandlerEntry,
  key: string | undefined,
  keyPlace: string,
): void {
  if ((key === undefined) === (serviceType === "service")) return;
  const text =
    key === undefined
      ? `'${service}' has one instance per key: name it${keyPlace === "" ? "" : `, as ${keyPlace}`}`
      : `'${service}' is a service without keys: leave out the key '${key}'`;
  throw invalidArgument(text);
}
