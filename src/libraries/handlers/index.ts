/** `stet-library`: typed access to the features of Stet, for handlers of the official SDK. */

export {
  CancelledError,
  type Duration,
  type InvocationHandle,
  type InvocationId,
  InvocationIdParser,
  RestatePromise,
  RetryableError,
  type RetryPolicy,
  rpc,
  type Serde,
  serde,
  TerminalError,
  TimeoutError,
} from "@restatedev/restate-sdk/fetch";
export type { Budget } from "#libraries/client/budget";
export type { ListPage } from "#libraries/client/object-lists";
export type { Draft, StepRun, StreamEnd, StreamPage } from "#libraries/client/stream-types";
export {
  type Context,
  extend,
  type Features,
  type ObjectContext,
  type ObjectSharedContext,
  type WorkflowContext,
  type WorkflowSharedContext,
} from "./context.ts";
export type { HandlerOptions, StateType } from "./definitions.ts";
export { handler, object, service, shared, state, workflow } from "./definitions.ts";
export { PauseError } from "./errors.ts";
export type { FanOutOptions, ItemResult, Progress, Task } from "./fan-out.ts";
export type { ErrorInfo, JobOptions, Retry, StepInfo } from "./job-options.ts";
export { type Limit, type LimitLevel, type LimitOptions, limit, type Rule } from "./limit.ts";
export type { ApprovalOptions, ApprovalRequest, CallbackOptions } from "./links.ts";
export type { Indexed, ListOptions, ValuesOf } from "./lists.ts";
export { handlerMetadata, metadata } from "./metadata.ts";
export type { Failure } from "./on-failure.ts";
export type { IndexValues } from "./paths.ts";
export { LimitError } from "./permits.ts";
export { ProviderError } from "./provider-errors.ts";
export type { ProviderErrorKind } from "./provider-table.ts";
export type { Recorded } from "./recorded.ts";
export type { Schedule } from "./schedule.ts";
export type { StepOptions } from "./steps.ts";
export type { SharedStream, Stream } from "./streams.ts";
export { task } from "./task.ts";
export { sendOptions } from "./times.ts";
export { createToken, type EndUserToken, TokenError, type TokenOptions } from "./tokens.ts";
