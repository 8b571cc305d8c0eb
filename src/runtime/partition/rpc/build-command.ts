import { assertNever } from "#base/assert";
import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import {
  type InvocationId,
  type InvocationMetadata,
  type InvocationRequest,
  type InvocationStatus,
  invocationIdWithUuid,
  type Retention,
  type ScheduleStatus,
  type StreamRequest,
  traceParentIn,
  ULID_RANDOM_BYTES,
  ulidFromParts,
} from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { Command, PartitionState, PinChange, RequestId } from "#core/state-machine/index";
import type { BuiltInCallParser } from "#runtime/invoker/index";
import type { SchemaView } from "#runtime/schema/index";
import { lacksScope } from "#runtime/schema/scope-rule";
import type { Encryption } from "#security/encryption/index";
import type { DeploymentChoice, PartitionReply, PartitionRequest } from "../client.ts";
import { buildPutSchedule, buildScheduleChange } from "./build-schedule-command.ts";
import { keepsAwakeableId } from "./kept-awakeables.ts";
import { findOpenPermits } from "./open-permits.ts";
import { findOpenStreamWriters } from "./open-writers.ts";
import type { ReadRequest } from "./read-reply.ts";
import { findRerunFlowControl } from "./rerun-flow.ts";

/**
 * The inputs that the leader reads to build a log command, such as the registry and the clock.
 * Replicas then apply the command without them.
 */
export interface CommandBuildContext {
  read<T>(query: (state: PartitionState) => T): T | Promise<T>;
  readonly schema: SchemaView;
  readonly encryption?: Encryption | undefined;
  readonly builtIn?: BuiltInCallParser | undefined;
  readonly clock: Clock;
  readonly random: Random;
  /** The storage format in which records may be written. */
  readonly format: number;
  /** The timestamp that this leader assigned to the last request to trigger a schedule. */
  readonly triggers: { lastMs: number };
  /** Waits while a handler may run outside steps. Resolves with true if its steps are hidden. */
  awaitStepOrEnd(id: InvocationId): Promise<boolean>;
}

export interface CommandOrigin {
  /** Identifies the caller that waits for the reply. */
  readonly requestId: RequestId;
  /** Identifies retries of a request. Undefined if the invocation id already does. */
  readonly deduplicationId: string | undefined;
}

/**
 * A function that completes a log command with its request id and deduplication id, or an immediate
 * reply if nothing has to be logged.
 */
export type BuiltCommand =
  ((origin: CommandOrigin) => Command) | { readonly reply: PartitionReply };

/** A request that must be written to the partition's log. */
export type LoggedRequest = Exclude<PartitionRequest, ReadRequest>;

/**
 * Turns a request into a log command. The leader resolves everything that depends on its clock, the
 * registry or randomness, so that all replicas apply the same command.
 */
export function buildLogCommand(
  request: LoggedRequest,
  context: CommandBuildContext,
): BuiltCommand | Promise<BuiltCommand> {
  switch (request.kind) {
    case "append-invocation": {
      const { mode } = request;
      const content = withKnownTrace(request.request, context.format);
      const isFresh = request.fresh ? true : undefined;
      // Even a lone replica has to recognize retries, since its partition may move during the call.
      const isNoted = formatAllows(context.format, "submissions");
      return ({ requestId, deduplicationId = "" }) => {
        const submission = isNoted ? deduplicationId : undefined;
        return { kind: "invoke", request: content, requestId, mode, isFresh, submission };
      };
    }
    case "attach-invocation": {
      const { kind, invocationId } = request;
      return ({ requestId }) => ({ kind, invocationId, requestId });
    }
    case "cancel-invocation":
    case "kill-invocation":
    case "purge-invocation":
    case "purge-journal": {
      const { kind, invocationId } = request;
      return (origin) => ({ kind, invocationId, ...origin });
    }
    case "pause-invocation": {
      // A step may start before the pause is applied, so each pause waits for the attempt's end.
      const { kind, invocationId } = request;
      const afterStep = formatAllows(context.format, "pauses-after-steps") || undefined;
      return (origin) => ({ kind, invocationId, afterStep, ...origin });
    }
    case "attempt-event":
    case "ingest":
    case "list-producers":
    case "write-streams":
    case "import-rows":
    case "configure-changes":
    case "move-change-sink":
    case "append-audit":
      return ({ requestId }) => ({ ...request, requestId });
    case "append-signal":
    case "complete-promise":
      return (origin) => ({ ...request, ...origin });
    case "change-level": {
      const { idempotencyKey: key, ...command } = request;
      const own = key && { deduplicationId: JSON.stringify([key, command.path, command.change]) };
      return (origin) => ({ ...command, ...origin, ...own });
    }
    case "resume-invocation":
      return withStatus(context, request.invocationId, (status) => {
        const isPausing = status.kind === "invoked" && status.isPausing === true;
        const build = () => buildResume(request, context, status);
        // An attempt outside steps would pin the call to its old deployment, or finish there.
        if (!isPausing || request.deployment.kind === "keep") return build();
        const refuseIfUnpinned = (later: InvocationStatus) =>
          later.kind === "invoked" && later.pin === undefined ? NOT_MOVABLE : build();
        return context
          .awaitStepOrEnd(request.invocationId)
          .then((isHidden) =>
            isHidden ? withStatus(context, request.invocationId, refuseIfUnpinned) : build(),
          );
      });
    case "restart-invocation":
      return withStatus(context, request.invocationId, (status) =>
        buildRestart(request, context, status),
      );
    case "patch-state":
      return buildPatchState(request, context);
    case "put-schedule":
      return buildPutSchedule(request, context);
    case "change-schedule": {
      const status = context.read((state) => state.schedules.get(request.scheduleId));
      const build = (found: ScheduleStatus | undefined) =>
        buildScheduleChange(request, context, found);
      return status instanceof Promise ? status.then(build) : build(status);
    }
    default:
      return assertNever(request);
  }
}

function withStatus(
  context: CommandBuildContext,
  id: InvocationId,
  build: (status: InvocationStatus) => BuiltCommand | Promise<BuiltCommand>,
): BuiltCommand | Promise<BuiltCommand> {
  const status = context.read((state) => state.invocations.get(id));
  const buildIfFound = (found: InvocationStatus | undefined): ReturnType<typeof build> =>
    found === undefined ? { reply: { kind: "not-found" } } : build(found);
  return status instanceof Promise ? status.then(buildIfFound) : buildIfFound(status);
}

function buildResume(
  { invocationId, deployment, given }: LoggedRequest & { readonly kind: "resume-invocation" },
  context: CommandBuildContext,
  status: InvocationStatus,
): BuiltCommand {
  const pinChange = resolvePinChange(deployment, context.schema, status.metadata);
  if (pinChange === undefined) return DEPLOYMENT_NOT_FOUND;
  return (origin) => ({ kind: "resume-invocation", invocationId, pinChange, given, ...origin });
}

function buildRestart(
  request: LoggedRequest & { readonly kind: "restart-invocation" },
  context: CommandBuildContext,
  status: InvocationStatus,
): BuiltCommand | Promise<BuiltCommand> {
  const { invocationId, from, deployment, input, inputType, given, checksState } = request;
  const { schema, clock, random } = context;
  if (status.kind === "completed" && lacksScope(schema, status.metadata.target)) {
    return { reply: { kind: "refused", reason: { kind: "scope-required" } } };
  }
  const pinChange: PinChange | undefined =
    from === 0 && deployment.kind === "latest"
      ? { kind: "unpin" }
      : resolvePinChange(deployment, schema, status.metadata);
  if (pinChange === undefined) return DEPLOYMENT_NOT_FOUND;
  if (pinChange.kind === "unpin" && wouldUseRemoved(schema, status)) return DEPLOYMENT_NOT_FOUND;
  const uuid = ulidFromParts(clock.nowMs(), random.nextBytes(ULID_RANDOM_BYTES));
  const { keepsKey } = request;
  const newInvocationId = keepsKey ? invocationId : invocationIdWithUuid(invocationId, uuid);
  const retention = keepsKey
    ? status.metadata.retention
    : restartRetention(schema, status.metadata);
  // Only an invocation with `hasClaims` can hold permits. Invocations from before the storage
  // format `flow-control` never have that flag.
  const mayHavePermits = from > 0 && status.metadata.hasClaims === true;
  const builtIn = from > 0 && formatAllows(context.format, "streams") ? context.builtIn : undefined;
  const open = context.read((state) => ({
    isRefused: keepsKey === true && keepsAwakeableId(state, invocationId, from),
    permits: mayHavePermits ? findOpenPermits(state, request) : [],
    writers:
      builtIn === undefined ? [] : findOpenStreamWriters(state, request, { builtIn, schema }),
    flow: findRerunFlowControl(state, request, context),
  }));
  const encrypt = (writer: StreamRequest) =>
    context.encryption?.isActive === true
      ? context.encryption.for(undefined).streamRequest(writer)
      : writer;
  const build =
    ({ permits, writers, flow }: Awaited<typeof open>): BuiltCommand =>
    (origin) => ({
      kind: "restart-invocation",
      invocationId,
      newInvocationId,
      from,
      pinChange,
      retention,
      input,
      inputType,
      flow,
      given,
      checksState,
      once: formatAllows(context.format, "marked-restarts") ? request.once === true : undefined,
      ...(permits.length > 0 && { permits }),
      ...(writers.length > 0 && { writers: writers.map(encrypt) }),
      ...origin,
    });
  const decide = (found: Awaited<typeof open>) =>
    found.isRefused ? UNSUPPORTED_RESTART : build(found);
  return open instanceof Promise ? open.then(decide) : decide(open);
}

/**
 * Tells whether only a removed deployment has the handler of an ended call. Somebody else may have
 * that address by now, and would get the input and the deployment's headers.
 */
function wouldUseRemoved(schema: SchemaView, { kind, metadata }: InvocationStatus): boolean {
  const { service, handler } = metadata.target;
  if (kind !== "completed" || schema.resolveHandler(service, handler) !== undefined) return false;
  const id = schema.forAcceptedCalls?.resolveHandler(service, handler)?.deploymentId;
  return id !== undefined && schema.deployment(id) === undefined;
}

const UNSUPPORTED_RESTART: BuiltCommand = {
  reply: { kind: "refused", reason: { kind: "unsupported-restart" } },
};

const NOT_MOVABLE: BuiltCommand = {
  reply: { kind: "refused", reason: { kind: "deployment-not-changeable" } },
};

const DEPLOYMENT_NOT_FOUND: BuiltCommand = {
  reply: { kind: "refused", reason: { kind: "deployment-not-found" } },
};

function resolvePinChange(
  choice: DeploymentChoice,
  schema: SchemaView,
  { target }: InvocationMetadata,
): PinChange | undefined {
  if (choice.kind === "keep") return { kind: "keep" };
  const id =
    choice.kind === "id"
      ? choice.id
      : schema.resolveHandler(target.service, target.handler)?.deploymentId;
  const deployment = id === undefined ? undefined : schema.deployment(id);
  if (deployment === undefined) return undefined;
  const { minProtocolVersion, maxProtocolVersion } = deployment;
  return {
    kind: "move",
    deploymentId: deployment.id,
    minProtocolVersion,
    maxProtocolVersion,
    lenient: choice.kind === "latest",
  };
}

/** Retention of a restarted invocation, which has no idempotency key, from the latest schema. */
function restartRetention(
  schema: SchemaView,
  { target, retention }: InvocationMetadata,
): Retention {
  const options = schema.resolveHandler(target.service, target.handler)?.options;
  if (options === undefined) return retention;
  return { completionMs: options.journalRetentionMs, journalMs: options.journalRetentionMs };
}

function buildPatchState(
  request: LoggedRequest & { readonly kind: "patch-state" },
  { schema, format }: CommandBuildContext,
): BuiltCommand {
  const { service, key, scope, expectedVersion, state } = request;
  const waits = request.waitMs !== undefined || request.awaitsOutcome === true;
  const isAwaited = waits && formatAllows(format, "awaited-patches");
  const isWorkflow = schema.serviceType(service) === "workflow";
  const serviceType = isWorkflow ? ("workflow" as const) : ("virtual-object" as const);
  const mutation = { serviceType, service, key, scope, expectedVersion, state };
  return (origin) => ({
    kind: "patch-state",
    mutation: { ...mutation, waiter: isAwaited ? origin.requestId : undefined },
    ...(request.promisesOf !== undefined && { promisesOf: request.promisesOf }),
    ...origin,
  });
}

/**
 * Reduces the trace context to a bare `traceparent` until the cluster's storage format allows more,
 * since earlier versions propagate nothing else.
 */
function withKnownTrace(request: InvocationRequest, format: number): InvocationRequest {
  const { traceParent } = request;
  if (traceParent === undefined || formatAllows(format, "trace-contexts")) return request;
  return { ...request, traceParent: traceParentIn(traceParent) };
}
