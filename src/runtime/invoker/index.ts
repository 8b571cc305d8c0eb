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
  DIAL_IN_UPLOAD_BYTES_MAX,
  dialInPartCodec,
  headerPairsOfDialInHead,
  RECEIPT_HEADER,
  RECEIVED_STATUS,
  toDialInHeaders,
} from "./dial-in/part.ts";
export { encodeReplay } from "./execution/attempt-plan.ts";
export type { AttemptTrace, AttemptTracer, AttemptTraceStart } from "./execution/attempt-tracer.ts";
export type { BuiltInCallParser, BuiltInCallResult } from "./execution/call-resolver.ts";
export { CrashSuspects } from "./execution/crash-suspects.ts";
export type { HeldLock } from "./execution/locks-elsewhere.ts";
export type {
  ReleaseTrial,
  ReleaseTrialFailure,
  ReleaseTrialInfo,
  ReleaseTrialTracker,
} from "./execution/release-trial.ts";
export type {
  IdentityHeaders,
  RequestIdentitySignerOptions,
} from "./execution/request-identity.ts";
export { RequestIdentitySigner } from "./execution/request-identity.ts";
export { type AttemptState, type SignOfLife, SignsOfLife } from "./execution/signs-of-life.ts";
export type { BusyInvocation } from "./execution/wind-down.ts";
export { createInvoker } from "./invoker.ts";
export type {
  AttemptInput,
  EagerState,
  HandoverToken,
  InvocationAttemptStatus,
  InvocationHandover,
  Invoker,
  InvokerHost,
  LongJournal,
  RetrySource,
  StateSelection,
} from "./invoker-contract.ts";
export type {
  AttemptMode,
  AttemptResult,
  FinishedAttempt,
  InvokerObserver,
  StartedReplay,
} from "./invoker-observer.ts";
export type { DeploymentReach, IngressAddress, InvokerOptions } from "./invoker-options.ts";
export { builtInBudgetCalls } from "./limits/budget-request.ts";
export { readPermitRequest } from "./limits/permit-request.ts";
export type { InvokerStatistics, NodeInvoker, TrackedInvocation } from "./node-invoker.ts";
export { WORK_STATES } from "./queues/deployment-work.ts";
export type { InvokerLimits } from "./resource-limits.ts";
export { INVOKER_LIMITS, MESSAGE_OVERHEAD_BYTES } from "./resource-limits.ts";
export { parseRetryAfter } from "./retries/retry-after.ts";
export { CRASHES_WORKER } from "./retries/suspicion.ts";
export { checkedDnsLookupOption } from "./transport/address-guard.ts";
export type { ConnectionMetrics } from "./transport/connection-metrics.ts";
export { createTransport } from "./transport/create-transport.ts";
export { deploymentPath, deploymentTargetOf } from "./transport/deployment-target.ts";
export { fetchWholeResponse } from "./transport/fetch-once.ts";
export { GrpcStatusError } from "./transport/grpc/grpc-transport.ts";
export { IdTokenTransport } from "./transport/id-token-transport.ts";
export { LAMBDA_PAYLOAD_BYTES_MAX } from "./transport/lambda/lambda-event.ts";
export { LambdaTransport } from "./transport/lambda/lambda-transport.ts";
export {
  type RequestStream,
  type StreamHandlers,
  type Transport,
  TransportError,
  type TransportRequest,
  type WorkerStatus,
} from "./transport/transport.ts";
