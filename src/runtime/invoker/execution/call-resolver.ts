/** Resolves the services, handlers and ids that commands name, against the latest registry. */

import { assertNever } from "#base/assert";
import {
  type BuiltInParserName,
  type BuiltInRequest,
  builtInRouteOf,
  failureOf,
  type InvocationId,
  type InvocationTarget,
  type JournalCommand,
  LIMITS_SERVICE,
  mintInvocationId,
  type PermitRequest,
  parseAwakeableId,
  parseInvocationId,
  type ResolvedCall,
  SERVICE_BUCKET_COUNT,
  ULID_RANDOM_BYTES,
  ulidFromParts,
} from "#core/model/index";
import type { CallingHandler } from "#core/model/services/calling-handler";
import type { CallRequest, WireCommand } from "#core/service-protocol/index";
import { buildCall, resolveTarget } from "#runtime/calls/build-call";
import type { CallIdDependencies } from "#runtime/calls/call-identity";
import { invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import { HandlerCache, type HandlerEntry } from "#runtime/calls/handler-cache";
import { ownScopeOf, scopeOfAttach } from "#runtime/calls/inherited-scope";
import {
  checkLimitKey,
  type FlowFeatures,
  type ScopeOrLimitKeyProblem,
} from "#runtime/calls/scope-checks";
import { findTenantCallProblem, findTenantPermitProblem } from "#runtime/calls/tenant-calls";
import type { SchemaView } from "#runtime/schema/index";
import {
  adviceWithoutTenants,
  describeMissingScope,
  isSharedService,
} from "#runtime/schema/scope-rule";
import { releaseSideOfCaller } from "#runtime/schema/split";
import type { CommandRefusal, DeferredCommand, ResolvedCommand } from "../attempt/attempt.ts";
import { readPermitRequest } from "../limits/permit-request.ts";

type CallCommand = Extract<WireCommand, { readonly kind: "call" | "one-way-call" }>;

const PERMITS_TARGET: InvocationTarget = {
  serviceType: "service",
  handlerType: "shared",
  service: LIMITS_SERVICE,
  handler: "acquire",
  key: undefined,
  scope: undefined,
};

/**
 * The result of parsing a call of a built-in service: the request, a `problem` if the call is
 * invalid, or `notYet` if the same call may succeed later.
 */
export type BuiltInCallResult =
  BuiltInRequest | { readonly problem: string } | { readonly notYet: string };

/** Parses a call of a built-in service, such as `stet.streams`. `lookUp` never rejects. */
export type BuiltInCallParser = (
  request: CallRequest,
  call: {
    readonly isSend: boolean;
    readonly calleeId: InvocationId;
    readonly caller?: CallingHandler | undefined;
  },
) => BuiltInCallResult | { lookUp(): Promise<BuiltInCallResult> };

export type BuiltInCallParsers = Readonly<Record<BuiltInParserName, BuiltInCallParser>>;

export interface CallResolverOptions extends CallIdDependencies {
  readonly builtIn?: BuiltInCallParsers | undefined;
  readonly schema: () => SchemaView;
  readonly features: FlowFeatures;
}

/**
 * Resolves the commands of all handlers on a node. It works synchronously, except for built-in
 * calls that need a lookup, for which it returns a `DeferredCommand`.
 */
export class CallResolver {
  readonly #options: CallResolverOptions;
  readonly #handlers: HandlerCache;

  constructor(options: CallResolverOptions) {
    this.#options = options;
    this.#handlers = new HandlerCache(options.schema);
  }

  /**
   * Turns the ids and names of a decoded command into the form that the partition stores.
   * @param beside the caller's id, if a call may run in the caller's partition
   */
  resolve(
    command: WireCommand,
    caller: CallingHandler,
    beside?: InvocationId,
  ): ResolvedCommand | DeferredCommand {
    switch (command.kind) {
      case "call":
        return this.#resolveAnyCall(command, caller, beside);
      case "one-way-call":
        // Nobody waits for a send, and a handler may make any number of them in a row.
        return this.#resolveAnyCall(command, caller, undefined);
      case "send-signal":
        return resolveSignal(command, caller);
      case "complete-awakeable":
        return resolveAwakeable(command, this.#options.schema(), caller);
      case "attach-invocation":
      case "get-invocation-output":
        return resolveAttach(command, this.#options.schema(), caller);
      default:
        return accepted(command);
    }
  }

  #resolveAnyCall(
    command: CallCommand,
    caller: CallingHandler,
    beside: InvocationId | undefined,
  ): ResolvedCommand | DeferredCommand {
    const { invocationIdCompletionId } = command;
    let { request } = command;
    const entry = this.#findHandler(request.service, request.handler);
    if (entry === undefined) return this.#resolveUnregistered(command, caller);
    const { scopeRule } = entry.resolved;
    if (caller.isFailedJob && entry.resolved.failureOf !== caller.target.handler) {
      return this.#invalid(command, "it is not the onFailure of this job");
    }
    if (scopeRule !== undefined && !request.scope && entry.allowsFlow()) {
      const scope = scopeRule.inherits ? ownScopeOf(caller) : undefined;
      if (scope === undefined && scopeRule.isRequired) {
        const advice = scopeRule.inherits ? "and the caller has none" : "so give the call one";
        const reason = `${describeMissingScope(request.service)}, ${advice}`;
        return this.#invalid(command, reason + adviceWithoutTenants(entry.resolved));
      }
      request = { ...request, scope };
    }
    const named = { scope: orNone(request.scope), key: request.key };
    const outside = findTenantCallProblem(caller, entry.resolved, named);
    if (outside !== undefined) return this.#invalid(command, outside);
    const built = this.#resolveCall(request, entry, caller, beside);
    if ("kind" in built) return refused(built);
    if (built.problem !== undefined) return this.#invalid(command, built.problem);
    const call = this.#withSide(built.call, caller, command.kind);
    if (command.kind === "call") {
      const { completionId } = command;
      return accepted({ kind: "call", call, invocationIdCompletionId, completionId });
    }
    const { invokeTimeMs } = command;
    return accepted({ kind: "one-way-call", call, invocationIdCompletionId, invokeTimeMs });
  }

  /**
   * During a gradual release, assigns a call of an unkeyed service to the same side (old or new
   * deployment) as its caller.
   */
  #withSide(call: ResolvedCall, caller: CallingHandler, kind: CallCommand["kind"]): ResolvedCall {
    const { serviceType, service, handler } = call.target;
    if (serviceType !== "service") return call;
    const split = this.#options.schema().splitOf?.(service, handler);
    const side = split && releaseSideOfCaller(split, caller);
    if (side === undefined) return call;
    // A one-way call does not inherit `blocker` (the caller that holds a key or singleton): nobody
    // waits for the call, so it holds up no other calls.
    return { ...call, side: kind === "call" ? side : { ...side, blocker: undefined } };
  }

  /**
   * Rejects an invalid call. A waiting caller gets a failure that it can handle. A send would be
   * lost silently, so the attempt fails instead.
   */
  #invalid(command: CallCommand, reason: string): ResolvedCommand {
    const problem = `${command.request.service}/${command.request.handler}: ${reason}`;
    return command.kind === "call"
      ? this.#permit(command, { kind: "invalid", problem })
      : refused(precondition("RT0017", problem));
  }

  #resolveUnregistered(
    command: CallCommand,
    caller: CallingHandler,
  ): ResolvedCommand | DeferredCommand {
    const { service, handler } = command.request;
    const { schema, clock, builtIn } = this.#options;
    const isLater = command.kind === "one-way-call" && command.invokeTimeMs > clock.nowMs();
    const route = builtInRouteOf(service, handler);
    const parse = route && route !== "permit" && route !== "invocation" && builtIn?.[route];
    if (parse) {
      if (!isLater) return this.#builtIn(command, parse, caller);
      return refused(precondition("RT0017", `a call of ${service} cannot be sent with a delay`));
    }
    if (route !== "permit" || schema().allowsFlow?.() === false) {
      const reason = `the service handler ${service}/${handler} was not found`;
      return refused(precondition("RT0018", reason));
    }
    const mode = command.kind === "call" ? "call" : isLater ? "delayed" : "send";
    const { request, unheard } = readPermitRequest(command.request, mode);
    if (unheard !== undefined) {
      const sender = { service: caller.target.service, handler: caller.target.handler };
      schema().onUnreadable?.({ ...sender, metadata: service, detail: unheard });
    }
    const outside =
      request.kind === "acquire" && findTenantPermitProblem(caller, request.limit, schema());
    if (outside) return this.#invalid(command, outside);
    if (request.kind !== "acquire" || schema().allowsWaits?.() !== false) {
      return this.#permit(command, request);
    }
    if (request.maxWaitMs) {
      const reason = `${LIMITS_SERVICE} takes max_wait after "stet cluster finish-upgrade"`;
      return refused(precondition("RT0018", reason));
    }
    // Format 5 cannot store this option. Its permits keep their slots, which exceeds no limit.
    return this.#permit(command, { ...request, freesOnBackOff: undefined });
  }

  #permit(command: CallCommand, request: PermitRequest): ResolvedCommand {
    return accepted({ kind: "permit", request, ...this.#withoutCallee(command) });
  }

  #builtIn(
    command: CallCommand,
    builtIn: BuiltInCallParser,
    caller: CallingHandler,
  ): ResolvedCommand | DeferredCommand {
    const ids = this.#withoutCallee(command);
    const isSend = command.kind !== "call";
    const answer = builtIn(command.request, { isSend, calleeId: ids.calleeId, caller });
    const resolve = (read: BuiltInCallResult): ResolvedCommand => {
      if ("notYet" in read) return refused(precondition("RT0018", read.notYet));
      if (!("problem" in read)) return accepted({ kind: "built-in", request: read, ...ids });
      if (isSend) return refused(precondition("RT0017", read.problem));
      const result = { kind: "failure", failure: failureOf(400, read.problem) } as const;
      return accepted({ kind: "built-in", request: { kind: "answered", result }, ...ids });
    };
    if (!("lookUp" in answer)) return resolve(answer);
    return { lookUp: (onResolved) => void answer.lookUp().then(resolve).then(onResolved) };
  }

  /** Returns the ids for a call that the state machine handles itself, without an invocation. */
  #withoutCallee(command: CallCommand) {
    const { clock, random } = this.#options;
    const ulid = ulidFromParts(clock.nowMs(), random.nextBytes(ULID_RANDOM_BYTES));
    return {
      calleeId: mintInvocationId(PERMITS_TARGET, random.nextBelow(SERVICE_BUCKET_COUNT), ulid),
      invocationIdCompletionId: command.invocationIdCompletionId,
      completionId: command.kind === "call" ? command.completionId : undefined,
    };
  }

  #resolveCall(
    request: CallRequest,
    entry: HandlerEntry,
    caller: CallingHandler,
    beside: InvocationId | undefined,
  ): { readonly call: ResolvedCall; readonly problem: string | undefined } | CommandRefusal {
    const { headers, parameter: payload } = request;
    const keyProblem = findKeyProblem(request, entry);
    if (keyProblem !== undefined) return precondition("RT0017", keyProblem);
    const key = entry.plainTarget.serviceType === "service" ? undefined : request.key;
    const scope = orNone(request.scope);
    const resolved = resolveTarget(entry, { key, scope }, this.#options.features);
    if (!resolved.ok) return precondition("RT0024", describe(resolved.problem, request));
    const target = resolved.value;
    const checked = checkLimitKey(request.limitKey, target.scope);
    if (!checked.ok) return precondition("RT0024", describe(checked.problem, request));
    const limitKey = checked.value;
    const isOwn =
      target.service === caller.target.service && target.handler === caller.target.handler;
    const { id, idempotencyKey, retention, flow, problem } = buildCall(
      entry,
      {
        target,
        headers,
        payload,
        limitKey,
        wayIn: "handler",
        user: isOwn ? caller.user : undefined,
        tenant: caller.tenant,
        idempotencyKey: request.idempotencyKey,
        mayMissOutcome: false,
        beside,
      },
      this.#options,
    );
    const call = {
      calleeId: id,
      target,
      headers,
      payload,
      idempotencyKey,
      limitKey,
      retention,
      flow,
    };
    return { call, problem };
  }

  #findHandler(service: string, handler: string): HandlerEntry | undefined {
    const entry = this.#handlers.service(service);
    return entry === undefined ? undefined : this.#handlers.handler(entry, handler);
  }
}

/** On the wire, an empty scope means no scope. */
function orNone(scope: string | undefined): string | undefined {
  return scope === "" ? undefined : scope;
}

function accepted(command: JournalCommand): ResolvedCommand {
  return { ok: true, command };
}

function refused(refusal: CommandRefusal): ResolvedCommand {
  return { ok: false, refusal };
}

function precondition(documentedCode: string, reason: string): CommandRefusal {
  return { kind: "precondition", documentedCode, reason };
}

function findKeyProblem(request: CallRequest, { plainTarget }: HandlerEntry): string | undefined {
  if (plainTarget.serviceType === "service" && request.key !== "") {
    return (
      `a key was provided, but the callee '${request.service}' is a Service. ` +
      "Only VirtualObjects or Workflows accept a key"
    );
  }
  if (request.idempotencyKey === "") return "the idempotency key provided in the request is empty";
  return undefined;
}

function describe(problem: ScopeOrLimitKeyProblem, { scope, limitKey }: CallRequest): string {
  switch (problem.kind) {
    case "scope-malformed":
      return `the provided scope '${scope}' is invalid: ${problem.reason}`;
    case "scopes-off":
      return "scoped invocations require flow control experimental feature to be enabled";
    case "scoped-objects-off":
      return "scope is not supported for Virtual Object targets";
    case "limit-key-malformed":
      return `the provided limit key '${limitKey}' is invalid: ${problem.reason}`;
    case "limit-key-without-scope":
      return (
        "limit key was provided without a scope. " +
        "Limit keys take effect only when used in combination with scope"
      );
    default:
      return assertNever(problem);
  }
}

function resolveSignal(
  command: Extract<WireCommand, { readonly kind: "send-signal" }>,
  { tenant }: CallingHandler,
): ResolvedCommand {
  const target = parseInvocationId(command.targetId);
  if (!target.ok) return refused(badField("target_invocation_id", target.error));
  const { signal, result } = command;
  return accepted({ kind: "send-signal", targetId: target.value, signal, result, tenant });
}

function resolveAwakeable(
  command: Extract<WireCommand, { readonly kind: "complete-awakeable" }>,
  schema: SchemaView,
  { tenant }: CallingHandler,
): ResolvedCommand {
  const awakeable = parseAwakeableId(command.awakeableId);
  if (!awakeable.ok) return refused(badField("awakeable_id", awakeable.error));
  const { kind, invocationId, index, rerunTag } = awakeable.value;
  // Nodes of earlier versions would drop the tag from the record, and no run has one before then.
  if (rerunTag !== undefined && schema.allowsReruns?.() === false) {
    return refused(badField("awakeable_id", "bad length"));
  }
  // Only record the command: an awakeable id in the legacy format belongs to an invocation that is
  // too old to exist in this cluster.
  if (kind === "legacy") return accepted({ kind: "record-only" });
  const { result } = command;
  const signal = { targetId: invocationId, signal: index, rerunTag, result, tenant };
  return accepted({ kind: "send-signal", ...signal });
}

function badField(field: string, reason: string): CommandRefusal {
  return { kind: "bad-field", reason: `BadFieldError("${field}": ${reason})` };
}

function resolveAttach(
  command: Extract<WireCommand, { readonly kind: "attach-invocation" | "get-invocation-output" }>,
  schema: SchemaView,
  caller: CallingHandler,
): ResolvedCommand {
  const { kind, target, completionId } = command;
  const { tenant } = caller;
  if (target.kind !== "invocation") {
    const scope = scopeOfAttach(schema, target, ownScopeOf(caller));
    const targetId = invocationIdOfLookupKey({ ...target, scope });
    // The keys of a shared service belong to all who may call it.
    const service = target.kind === "workflow" ? target.workflow : target.service;
    const isOfAll = scope === undefined && isSharedService(schema, service);
    return accepted({ kind, targetId, completionId, tenant: isOfAll ? undefined : tenant });
  }
  const parsed = parseInvocationId(target.invocationId);
  if (parsed.ok) return accepted({ kind, targetId: parsed.value, completionId, tenant });
  const reason = `invalid invocation id ${target.invocationId}: ${parsed.error}`;
  return refused(precondition("RT0017", reason));
}
