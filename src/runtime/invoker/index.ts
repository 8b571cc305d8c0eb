/**
 * Runs attempts: slots, retries, and one stream per attempt.
 *
 * The invoker does not depend on partitions or the log: an `InvokerHost` reads for it and receives
 * its reports. The caller must pass each notification of a live attempt once it is durable, in
 * journal order, and must call `attemptFailureRecorded` before a retry can start.
 */

export { DialIns } from "./dial-in/dial-ins.ts";
export type { KnownNode, KnownNodes } from "./dial-in/known-nodes.ts";
export { knownNodesMessage } from "./dial-in/known-nodes.ts";
export type { DialInHead, DialInPart } from "./dial-in/part.ts";
export {
  dialInPartCodec,
  fromHeaders,
  RECEIPT_HEADER,
  RECEIVED_STATUS,
  REQUEST_BYTES_MAX,
  toHeaders,
} from "./dial-in/part.ts";
export { encodeReplay } from "./execution/attempt-plan.ts";
export type { AttemptTrace, AttemptTracer, BegunAttempt } from "./execution/attempt-tracer.ts";
export type { BuiltInCallResult, BuiltInCalls } from "./execution/call-resolver.ts";
export { CrashSuspects } from "./execution/crash-suspects.ts";
export type {
  ReleaseTrial,
  ReleaseTrialFailure,
  ReleaseTrialInfo,
  ReleaseTrialTracker,
} from "./execution/release-trial.ts";
export type { IdentityHeaders, RequestIdentityOptions } from "./execution/request-identity.ts";
export { RequestIdentity } from "./execution/request-identity.ts";
export { createInvoker } from "./invoker.ts";
export type {
  AttemptInput,
  AttemptToken,
  EagerState,
  InvocationHandover,
  Invoker,
  InvokerHost,
  InvokerStatus,
  StateSelection,
} from "./invoker-contract.ts";
export type {
  AttemptMode,
  AttemptResult,
  FinishedAttempt,
  InvokerObserver,
} from "./invoker-observer.ts";
export type { InvokerOptions } from "./invoker-options.ts";
export { readPermitRequest } from "./limits/permit-request.ts";
export type { InvokerStatistics, NodeInvoker, TrackedAttempt } from "./node-invoker.ts";
export { WORK_STATES } from "./queues/deployment-work.ts";
export type { InvokerLimits } from "./resource-limits.ts";
export { FRAMING_BYTES, INVOKER_LIMITS } from "./resource-limits.ts";
export { parseRetryAfter } from "./retries/retry-after.ts";
export { guardedLookup } from "./transport/address-guard.ts";
export type { ConnectionMetrics } from "./transport/connection-metrics.ts";
export { createTransport } from "./transport/create-transport.ts";
export { deploymentPath, deploymentTargetOf } from "./transport/deployment-target.ts";
export { fetchOnce } from "./transport/fetch-once.ts";
export { LambdaTransport } from "./transport/lambda/lambda-transport.ts";
export {
  type OpenRequest,
  type RequestStream,
  type StreamHandlers,
  type Transport,
  TransportError,
} from "./transport/transport.ts";
