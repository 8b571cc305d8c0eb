/**
 * The single entry point for calls, whether they come from either port, from record streams or from
 * the admin API.
 */

import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import type { ErrorCode, ServerError } from "#core/errors/index";
import { type Header, type InvocationTarget, PRIORITY_HEADER } from "#core/model/index";
import { tenantWithoutScope } from "#core/model/security/tenant";
import { resolveTarget } from "#runtime/calls/build-call";
import type { CallTracer } from "#runtime/calls/call-tracer";
import type { HandlerEntry } from "#runtime/calls/handler-cache";
import { checkLimitKey, type FlowFeatures } from "#runtime/calls/scope-checks";
import type { CallEntryPoint } from "#runtime/calls/ways-in";
import type {
  PartitionClient,
  PartitionReply,
  PartitionRequest,
  WaitingCaller,
} from "#runtime/partition/index";
import { adviceWithoutTenants, describeMissingScope } from "#runtime/schema/scope-rule";
import { type EndUser, isKeyOfAllUsers, USER_HEADER } from "#security/auth/end-user";
import {
  allowedKeyPatterns,
  describeRestrictionRefusal,
  isLimitedToScopes,
  isWithinRestrictions,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import { buildCallOrThrow, limitRefusalError, unwrapFlowCheck } from "./flow-refusal.ts";
import { IngressError, invalidArgument } from "./ingress-error.ts";
import { validateInput } from "./input-rules.ts";
import { rethrowAsIngressError } from "./routing-failure.ts";

export interface CallEntryContext {
  readonly partitions: PartitionClient;
  readonly random: Random;
  readonly clock: Clock;
  readonly features: FlowFeatures;
  /** The restrictions of the calling token, or undefined if it may call everything. */
  readonly limits?: TokenRestrictions | undefined;
  readonly endUser?: EndUser | undefined;
  /** Called when a call is refused for being outside `limits`. */
  readonly onOutside?: (() => void) | undefined;
  /** Undefined unless the node exports traces. */
  readonly tracer?: CallTracer | undefined;
  /** Returns the reason why a scope no longer accepts calls, or undefined if it accepts them. */
  readonly problemOfScope?: ((scope: string | undefined) => ServerError | undefined) | undefined;
}

export interface CallAddress {
  readonly entry: HandlerEntry;
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly idempotencyKey: string | undefined;
  /** Allows a private service, because an operator chose it as the target of a subscription. */
  readonly mayBePrivate?: boolean;
}

/** A call whose address has passed the checks for this caller. */
export interface AdmittedCall extends CallAddress {
  readonly target: InvocationTarget;
}

/** The parts of a call other than its address. */
export interface CallContent {
  readonly wayIn: CallEntryPoint;
  readonly mode: "call" | "send";
  readonly limitKey: string | undefined;
  readonly payload: Uint8Array;
  /** Only calls of a contract's method have it. See `TemplateInput`. */
  readonly sentJson?: Uint8Array | undefined;
  /** The content type of the payload, or undefined if the caller gave none. */
  readonly contentType: string | undefined;
  /** Returns the headers for the handler. Throws `IngressError` if a header is invalid. */
  headers(): readonly Header[];
  /**
   * Returns the time at which the handler should run, or undefined to run it immediately. Throws
   * `IngressError` if the time is invalid.
   */
  startMs(): number | undefined;
  readonly traceParent: string | undefined;
  /** IP address of the client, for traces. */
  readonly clientAddress?: string | undefined;
  /** The caller that waits for the result. It may disconnect earlier. */
  readonly caller: WaitingCaller | undefined;
}

export type CallCommand = Extract<PartitionRequest, { readonly kind: "append-invocation" }>;

/**
 * The partition's reply to a call or send. If a limit refuses a send, the reply is a failure
 * result.
 */
export type CallReply = Extract<PartitionReply, { readonly kind: "result" | "submitted" }>;

/**
 * Checks the address of a call, before the rest of the call is read.
 *
 * @param keyHint tells the user where to put a key, in the error message
 * @throws IngressError if the call is refused
 */
export function admitCall(
  address: CallAddress,
  context: Omit<CallEntryContext, "partitions" | "random" | "clock">,
  keyHint = "",
): AdmittedCall {
  const { entry, key, scope, idempotencyKey } = address;
  const { features, limits, endUser, onOutside, problemOfScope } = context;
  requireCallable(entry, address.mayBePrivate);
  requireFittingKey(entry, key, keyHint);
  if (idempotencyKey !== undefined && entry.plainTarget.handlerType === "workflow") {
    throw invalidArgument(
      "cannot use the idempotency key with workflow handlers. " +
        "The handler invocation will already be idempotent by the workflow key itself.",
    );
  }
  const target = unwrapFlowCheck(resolveTarget(entry, { key, scope }, features));
  const isShared = endUser !== undefined && isKeyOfAllUsers(key, limits);
  if (limits !== undefined && (isShared || !isWithinRestrictions(limits, target))) {
    onOutside?.();
    const text = describeRestrictionRefusal(limits) + (endUser ? describeTarget(target) : "");
    throw new IngressError("ROLE_INSUFFICIENT", text);
  }
  if (scope === undefined && entry.resolved.scopeRule?.isRequired && entry.allowsFlow()) {
    const text = `${describeMissingScope(target.service)}, and the call has none`;
    throw new IngressError("SCOPE_REQUIRED", text + adviceWithoutTenants(entry.resolved));
  }
  // Refuse a call to a scope that no longer accepts calls right here. The partition would refuse it
  // too, but by then an ingest stream may have submitted later records.
  const problem = problemOfScope?.(scope);
  if (problem !== undefined) throw new IngressError(problem.code, problem.message);
  return { entry, key, scope, idempotencyKey, target };
}

/**
 * Checks the rest of a call, and returns a function that submits it. That function resolves with
 * the result, or for a send when it is accepted, and rejects with `IngressError`.
 *
 * @throws IngressError if the call is refused
 */
export function prepareCall(
  admitted: AdmittedCall,
  content: CallContent,
  entrance: CallEntryContext,
): () => Promise<CallReply> {
  const command = buildCallCommand(admitted, content, entrance);
  return () => submitCall(command, entrance, content.caller);
}

/** Submits a command from `buildCallCommand` to its partition. */
export function submitCall(
  command: CallCommand,
  { partitions }: CallEntryContext,
  caller?: WaitingCaller,
): Promise<CallReply> {
  return partitions.request(command.request.id, command, caller).then(expectReply, refuse);
}

/**
 * Checks the content of a call and builds its command. Ingested records use this instead of
 * `prepareCall`, since they must pass the `RecordGate` before `submitCall`.
 */
export function buildCallCommand(
  { entry, target, idempotencyKey: givenKey }: AdmittedCall,
  content: CallContent,
  entrance: CallEntryContext,
): CallCommand {
  const { wayIn, mode, payload, contentType, clientAddress } = content;
  // Clients see only the first error, so the checks run in the same order as in Restate.
  validateInput(entry.resolved.inputRules, { contentType, bodyIsEmpty: payload.length === 0 });
  const startMs = content.startMs();
  const limitKey = unwrapFlowCheck(checkLimitKey(content.limitKey, target.scope));
  const { endUser } = entrance;
  const headers = endUser ? endUserHeaders(content, endUser, entrance) : content.headers();
  if (startMs !== undefined && mode === "call") throw delayOnCall();
  const isOfTenant = endUser !== undefined || isLimitedToScopes(entrance.limits, target);
  const tenant =
    isOfTenant && entry.allowsTenants()
      ? (target.scope ??
        tenantWithoutScope(allowedKeyPatterns(entrance.limits, target), endUser?.keyPrefix))
      : undefined;
  const { id, isFresh, idempotencyKey, retention, flow } = buildCallOrThrow(
    entry,
    {
      wayIn,
      target,
      headers,
      payload,
      sentJson: content.sentJson,
      limitKey,
      idempotencyKey: givenKey,
      mayMissOutcome: true,
      tokenLimits: entrance.limits,
      keyPrefix: endUser?.keyPrefix,
      user: endUser?.keyPrefix,
      tenant,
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
 * Checks that a send was accepted, for callers that cannot return a failure result.
 *
 * @throws IngressError if a limit has refused the call
 */
export function requireSubmitted(
  reply: CallReply,
  code?: ErrorCode,
): CallReply & { readonly kind: "submitted" } {
  if (reply.kind === "submitted") return reply;
  if (reply.result.kind !== "failure") throw new Error("A send was answered with a value");
  throw limitRefusalError(reply.result.failure, code);
}

/**
 * Returns the headers of an end user's call, with the user's name.
 * @throws IngressError if the call chooses its priority or limit key
 */
function endUserHeaders(
  content: CallContent,
  { header }: EndUser,
  { onOutside }: CallEntryContext,
): readonly Header[] {
  const headers = content.headers().filter(([name]) => name !== USER_HEADER);
  if (content.limitKey || headers.some(([name]) => name === PRIORITY_HEADER)) {
    onOutside?.();
    const text = "An end user chooses no priority and no limit key. Call without them";
    throw new IngressError("ROLE_INSUFFICIENT", text);
  }
  return header === undefined ? headers : [...headers, [USER_HEADER, header]];
}

/** The author of a page often does not see the limits that a login has given its token. */
function describeTarget({ service, scope, key }: InvocationTarget): string {
  const ofKey = key === undefined ? "" : ` and the key '${key}'`;
  const ofScope = scope === undefined ? "no scope" : `the scope ${scope}`;
  return `. The call of ${service} has ${ofScope}${ofKey}`;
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
  return rethrowAsIngressError(error, "invoke");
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

/**
 * Throws unless the call has a key exactly if its service needs one. Objects and workflows have one
 * instance per key; services have none.
 */
function requireFittingKey(
  { plainTarget: { service, serviceType } }: HandlerEntry,
  key: string | undefined,
  keyHint: string,
): void {
  if ((key === undefined) === (serviceType === "service")) return;
  const text =
    key === undefined
      ? `'${service}' has one instance per key: name it${keyHint === "" ? "" : `, as ${keyHint}`}`
      : `'${service}' is a service without keys: leave out the key '${key}'`;
  throw invalidArgument(text);
}
