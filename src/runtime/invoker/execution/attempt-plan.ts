/** Decides where and how an attempt runs, and builds its replay. */

import {
  type AttemptFailure,
  COMMAND_TYPES,
  INVOCATION_ID_BYTES,
  type InvocationId,
  isEventService,
  isNotificationType,
  NOTIFICATION_TYPES,
  randomSeedOf,
  splitJsonList,
  startIdOf,
  writeInvocationId,
} from "#core/model/index";
import type { ScopeRule } from "#core/model/services/calling-handler";
import {
  chooseProtocolVersion,
  encodeStartFrame,
  isSupportedVersion,
  type ProtocolVersion,
} from "#core/service-protocol/index";
import { readUsedUnits } from "#runtime/calls/call-flow";
import { templateFailureReporter } from "#runtime/calls/handler-cache";
import type {
  HandlerOptions,
  ResolvedDeployment,
  RetryPolicy,
  SchemaView,
} from "#runtime/schema/index";
import type { AttemptContext, ResolveCommand } from "../attempt/attempt.ts";
import { attemptFailureOf } from "../attempt/failure-cause.ts";
import type { AttemptInput, EagerState } from "../invoker-contract.ts";
import type { InvokerLimits } from "../resource-limits.ts";
import { chooseOrder, encodeWithOrderHeader } from "./order-header.ts";
import type { ReleaseAssignment } from "./release-trial.ts";

/** The deployment, protocol version and options with which an attempt runs. */
export interface AttemptPlan {
  readonly deployment: ResolvedDeployment;
  readonly version: ProtocolVersion;
  readonly options: HandlerOptions;
  readonly used?: AttemptContext["used"];
  readonly scopeRule?: ScopeRule | undefined;
  readonly tenant?: string | undefined;
  readonly side?: ReleaseAssignment["side"] | undefined;
  readonly libraryOrder?: string | undefined;
}

/** A plan, or the reason why there is none. In that case the retry policy decides what follows. */
export type AttemptPlanResult =
  | { readonly ok: true; readonly plan: AttemptPlan }
  | {
      readonly ok: false;
      readonly cause: AttemptFailure;
      /** Policy of the handler, if it is known. */
      readonly retryPolicy: RetryPolicy | undefined;
    };

/**
 * Chooses the deployment and protocol version: the pinned ones, or else the service's latest
 * deployment. The call is already accepted, so it may use deployments that new calls may not.
 * @param versionMax newest protocol version for invocations that are not pinned
 * @param joined the deployment that a running gradual release chose, which replaces the latest
 */
export function planAttempt(
  input: AttemptInput,
  view: SchemaView,
  versionMax: number,
  joined?: ReleaseAssignment,
): AttemptPlanResult {
  const schema = view.forAcceptedCalls ?? view;
  const { target } = input;
  const chosenId = input.pinnedDeploymentId ?? joined?.deploymentId;
  const latest = schema.resolveHandler(target.service, target.handler);
  const handler =
    chosenId === undefined
      ? latest
      : schema.resolvePinnedHandler(chosenId, target.service, target.handler);
  const id = chosenId ?? latest?.deploymentId;
  const deployment = id === undefined ? undefined : schema.deployment(id);
  if (handler === undefined || deployment === undefined) {
    const cause = attemptFailureOf("RT0011", describeMissing(input, schema));
    return { ok: false, cause, retryPolicy: latest?.options.retryPolicy };
  }
  const { options } = handler;
  const version = versionOf(input.pinnedProtocolVersion, deployment, versionMax);
  if (typeof version !== "number") {
    return { ok: false, cause: version, retryPolicy: options.retryPolicy };
  }
  const template = handler.flow && view.allowsFlow?.() !== false ? handler.flow.used : undefined;
  const used =
    template &&
    ((result: Uint8Array) =>
      readUsedUnits(template, resultsOf(input, result), templateFailureReporter(view, handler)));
  // Take the scope rule from the attempt's own deployment. Before pinning, the registry also
  // applies the old deployment's rule to a handler that a gradual release adds, and the handler's
  // streams must not change scope when the invocation is pinned.
  const scopeRule =
    handler.scopeRule && view.allowsFlow?.() !== false
      ? schema.resolvePinnedHandler(deployment.id, target.service, target.handler)?.scopeRule
      : undefined;
  const libraryOrder = chooseOrder(input, handler, view);
  const side = joined?.side;
  const tenant = handler.isShared ? undefined : input.tenant;
  const plan = { deployment, version, options, used, scopeRule, tenant, side, libraryOrder };
  return { ok: true, plan };
}

/**
 * Splits the result of a batch by call, since each call has its own cost and reports its own usage.
 */
function resultsOf({ group }: AttemptInput, result: Uint8Array): readonly Uint8Array[] {
  return (group?.parts.length && splitJsonList(result, group.parts)) || [result];
}

/** Returns a message that says which deployment or handler is missing, and how to fix that. */
function describeMissing(
  { pinnedDeploymentId: id, target }: AttemptInput,
  schema: SchemaView,
): string {
  if (isEventService(target.service)) {
    return (
      `the destination of events behind ${target.service} does not exist; ` +
      "create it again, or kill the invocation"
    );
  }
  const name = `${target.service}/${target.handler}`;
  if (id === undefined) {
    return `no deployment was found for the handler ${name}; register one that has it`;
  }
  const elsewhere = "resume the invocation on another deployment";
  const deployment = schema.deployment(id);
  if (deployment === undefined) {
    return (
      `the deployment '${id}' was not found in the registry, it might have been removed; ` +
      elsewhere
    );
  }
  return (
    `the deployment '${id}' at ${deployment.uri} no longer has the handler ${name}: it was ` +
    `overwritten by one without it. Register one that has it there, with force, or ${elsewhere}`
  );
}

function versionOf(
  pinned: number | undefined,
  deployment: ResolvedDeployment,
  versionMax: number,
): ProtocolVersion | AttemptFailure {
  const { id, minProtocolVersion: min, maxProtocolVersion: max } = deployment;
  if (pinned === undefined) {
    return (
      chooseProtocolVersion({ min, max }, versionMax) ??
      attemptFailureOf(
        "RT0013",
        `the deployment '${id}' supports the service protocol versions [${min}, ${max}], ` +
          `which do not include a version that this server speaks (up to ${versionMax})`,
      )
    );
  }
  if (isSupportedVersion(pinned) && pinned >= min && pinned <= max) return pinned;
  return attemptFailureOf(
    "RT0014",
    `cannot resume the invocation: it runs on service protocol version ${pinned}, ` +
      `the deployment '${id}' supports [${min}, ${max}]`,
  );
}

/** Bytes of journal and state per Lambda call. In base64, this stays within Lambda's 6 MiB. */
const LAMBDA_EAGER_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Returns how many bytes of state the Start message may carry, or 0 for none. The handler reads the
 * rest on demand.
 */
export function eagerStateBudget(
  input: AttemptInput,
  plan: AttemptPlan,
  { eagerStateBytesMax }: InvokerLimits,
): number {
  const isWanted =
    input.target.serviceType !== "service" && plan.options.preloadedStateKeys?.length !== 0;
  if (!isWanted) return 0;
  if (plan.deployment.lambda === undefined) return eagerStateBytesMax;
  const available = input.entries.reduce(
    (left, { body }) => left - body.length,
    LAMBDA_EAGER_BYTES_MAX - (input.long?.bytes ?? 0),
  );
  return Math.max(0, Math.min(available, eagerStateBytesMax));
}

/**
 * The state in a Start message that carries none. It is marked partial, so the handler reads on
 * demand.
 */
export const NO_EAGER_STATE: EagerState = { entries: [], partial: true };

/** Builds the fixed inputs of the attempt's state machine. */
export function attemptContextOf(
  invocationId: InvocationId,
  input: AttemptInput,
  plan: AttemptPlan,
  shared: { readonly limits: InvokerLimits; readonly resolveCommand: ResolveCommand },
): AttemptContext {
  let commandCount = input.long?.commandCount ?? 0;
  let hasOutput = input.long?.output !== undefined;
  let openCalls = 0;
  for (const { type } of input.entries) {
    if (!isNotificationType(type)) commandCount++;
    if (type === COMMAND_TYPES.output) hasOutput = true;
    else if (type === COMMAND_TYPES.call) openCalls++;
    else if (type === NOTIFICATION_TYPES.call) openCalls--;
  }
  const { deployment, options, version } = plan;
  return {
    invocationId,
    target: input.target,
    user: input.user,
    deploymentId: deployment.id,
    version,
    libraryOrder: plan.libraryOrder,
    isPinned: input.pinnedDeploymentId !== undefined && input.pinnedOrder === plan.libraryOrder,
    knownEntries: input.long?.length ?? input.entries.length,
    commandCount,
    openCalls: input.long === undefined ? openCalls : undefined,
    hasOutput,
    isRequestResponse:
      deployment.protocolMode === "request-response" || options.inactivityTimeoutMs === 0,
    abortTimeoutMs: options.abortTimeoutMs,
    bodyBytesMax: shared.limits.messageBytesMax,
    futureDepthMax: shared.limits.futureDepthMax,
    resolveCommand: shared.resolveCommand,
    used: plan.used,
    scopeRule: plan.scopeRule,
    tenant: plan.tenant,
    side: plan.side,
  };
}

const idBytes = new Uint8Array(INVOCATION_ID_BYTES);

/** Encodes the Start message, and the journal unless it is long, as buffers to send. */
export function encodeReplay(
  invocationId: InvocationId,
  input: AttemptInput,
  details: {
    readonly version: ProtocolVersion;
    readonly libraryOrder?: string | undefined;
    readonly state: EagerState;
    readonly retryCount: number;
    readonly nowMs: number;
  },
): readonly Uint8Array[] {
  const { entries, long, target } = input;
  const { version, state } = details;
  const isNewest = version >= 7;
  const lastEntryMs = long?.lastEntryAtMs ?? entries.at(-1)?.appendedAtMs ?? details.nowMs;
  writeInvocationId(invocationId, idBytes, 0);
  const start = encodeStartFrame({
    id: input.rerunTag === undefined ? idBytes : startIdOf(invocationId, input.rerunTag),
    debugId: input.shownId ?? invocationId,
    knownEntries: long?.length ?? entries.length,
    state: state.entries,
    partialState: state.partial,
    key: target.key ?? "",
    retryCount: details.retryCount,
    durationSinceLastEntryMs: Math.max(0, details.nowMs - lastEntryMs),
    randomSeed: input.randomSeed ?? randomSeedOf(idBytes, input.createdAtMs),
    scope: isNewest ? target.scope : undefined,
    limitKey: isNewest ? input.limitKey : undefined,
    idempotencyKey: isNewest ? input.idempotencyKey : undefined,
  });
  return encodeWithOrderHeader(entries, details.libraryOrder, [start]);
}
