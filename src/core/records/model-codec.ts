/** Stored form of domain values. Field and case numbers are never reused; see the README. */

import {
  bool,
  bytes,
  type Codec,
  type Field,
  field,
  lazyCodec,
  message,
  narrowedString,
  optional,
  pair,
  repeated,
  string,
  stringEnum,
  uint,
  union,
  type Variant,
  variant,
} from "#base/wire-codec";
import type {
  AttemptFailure,
  BlockingCaller,
  DeploymentId,
  DeploymentPin,
  Failure,
  Future,
  InvocationId,
  InvocationRequest,
  InvocationResult,
  InvocationTarget,
  InvokedBy,
  NotificationResult,
  ReleaseSample,
  ReleaseSide,
  ResponseSink,
  Retention,
  SignalId,
} from "#core/model/index";
import type { RequestId } from "#core/state-machine/index";
import { callFlowCodec } from "./flow-codec.ts";

/** Invocation ids, in their textual form. */
export const invocationIdCodec: Codec<InvocationId> = narrowedString<InvocationId>();
/** Deployment ids, in their textual form. */
export const deploymentIdCodec: Codec<DeploymentId> = narrowedString<DeploymentId>();

const stringPair = pair(string, string);

/** Declares a field that rows of earlier versions lack. In such rows it reads as `absent`. */
export function fieldWithDefault<T>(number: number, codec: Codec<T>, absent: T): Field<T> {
  return { ...field(number, codec), initial: () => absent };
}

export const failureCodec: Codec<Failure> = message<Failure>({
  code: field(1, uint),
  message: field(2, string),
  metadata: optionalList(3, stringPair),
  stacktrace: optional(4, string),
});

export const invocationResultCodec: Codec<InvocationResult> = union<InvocationResult>({
  success: variant(1, { value: field(1, bytes) }),
  failure: variant(2, { failure: field(1, failureCodec) }),
});

export const notificationResultCodec: Codec<NotificationResult> = union<NotificationResult>({
  success: variant(1, { value: field(1, bytes) }),
  failure: variant(2, { failure: field(1, failureCodec) }),
  void: variant(3, {}),
  "invocation-id": variant(4, { invocationId: field(1, string) }),
  "state-keys": variant(5, { keys: repeated(1, string) }),
});

export const targetCodec: Codec<InvocationTarget> = message<InvocationTarget>({
  serviceType: field(1, stringEnum("service", "virtual-object", "workflow")),
  handlerType: field(2, stringEnum("shared", "exclusive", "workflow")),
  service: field(3, string),
  handler: field(4, string),
  key: optional(5, string),
  scope: optional(6, string),
});

export const retentionCodec: Codec<Retention> = message<Retention>({
  completionMs: field(1, uint),
  journalMs: field(2, uint),
});

export const releaseSideCodec: Codec<ReleaseSide> = message<ReleaseSide>({
  release: field(1, string),
  isNew: field(2, bool),
  draw: optional(3, message<ReleaseSample>({ step: field(1, uint), group: field(2, uint) })),
  blocker: optional(
    4,
    message<BlockingCaller>({
      handler: field(1, string),
      blocks: field(2, stringEnum("singleton", "key")),
    }),
  ),
});

const callerCodec = union<InvokedBy>({
  ingress: variant(1, {}),
  service: variant(2, {
    invocationId: field(1, invocationIdCodec),
    target: field(2, targetCodec),
    side: optional(3, releaseSideCodec),
  }),
  subscription: variant(3, { subscriptionId: field(1, string) }),
  "restart-as-new": variant(4, { invocationId: field(1, invocationIdCodec) }),
});

/**
 * The codec for an invocation's caller. If the rarely used `side` (of a gradual release) is unset,
 * decoding leaves the property out, to match the objects that the state machine builds.
 */
export const invokedByCodec: Codec<InvokedBy> = {
  ...callerCodec,
  read(reader) {
    const read = callerCodec.read(reader);
    if (read.kind !== "service" || read.side !== undefined) return read;
    return { kind: "service", invocationId: read.invocationId, target: read.target };
  },
};

export const headerCodec = stringPair;

export const invocationRequestCodec: Codec<InvocationRequest> = message<InvocationRequest>({
  id: field(1, invocationIdCodec),
  target: field(2, targetCodec),
  headers: repeated(3, headerCodec),
  payload: field(4, bytes),
  idempotencyKey: optional(5, string),
  limitKey: optional(6, string),
  executionTimeMs: optional(7, uint),
  retention: field(8, retentionCodec),
  invokedBy: field(9, invokedByCodec),
  traceParent: optional(10, string),
  lineage: optional(11, string),
  flow: optional(12, callFlowCodec),
});

type InvocationSink = Extract<ResponseSink, { readonly kind: "invocation" }>;

export const invocationSinkVariant: Variant<InvocationSink> = variant<InvocationSink>(2, {
  invocationId: field(1, invocationIdCodec),
  completionId: field(2, uint),
  notificationType: field(3, uint),
  incarnation: fieldWithDefault(4, uint, 0),
  runId: optional(5, invocationIdCodec),
});

export const sinkCodec: Codec<ResponseSink> = union<ResponseSink>({
  request: variant(1, { epoch: field(1, uint), sequence: field(2, uint) }),
  invocation: invocationSinkVariant,
  page: variant(3, { page: field(1, uint) }),
});

export const requestIdCodec: Codec<RequestId> = message<RequestId>({
  epoch: field(1, uint),
  sequence: field(2, uint),
});

export const pinCodec: Codec<DeploymentPin> = message<DeploymentPin>({
  deploymentId: field(1, deploymentIdCodec),
  protocolVersion: field(2, uint),
  libraryOrder: optional(3, string),
});

export const futureCodec: Codec<Future> = message<Future>({
  combinator: field(
    1,
    stringEnum(
      "unknown",
      "first-completed",
      "all-completed",
      "first-succeeded-or-all-failed",
      "all-succeeded-or-first-failed",
    ),
  ),
  completions: repeated(2, uint),
  signals: repeated(3, uint),
  namedSignals: repeated(4, string),
  nested: repeated(
    5,
    lazyCodec(() => futureCodec),
  ),
});

export const attemptFailureCodec: Codec<AttemptFailure> = message<AttemptFailure>({
  failure: field(1, failureCodec),
  documentedCode: optional(2, string),
  relatedCommandIndex: optional(3, uint),
  relatedCommandName: optional(4, string),
  relatedCommandType: optional(5, string),
});

interface SignalIdParts {
  readonly index: number | undefined;
  readonly name: string | undefined;
}

const signalIdParts = message<SignalIdParts>({
  index: optional(1, uint),
  name: optional(2, string),
});

/** A signal index or a signal name. */
export const signalIdCodec: Codec<SignalId> = {
  wireType: 2,
  write: (writer, value) => {
    const isIndex = typeof value === "number";
    signalIdParts.write(writer, {
      index: isIndex ? value : undefined,
      name: isIndex ? undefined : value,
    });
  },
  read: (reader) => {
    const { index, name } = signalIdParts.read(reader);
    return index ?? (name as string);
  },
};

/** Encodes one state entry: its key and its value. */
export const stateEntryCodec = pair(string, bytes);

interface Box<T> {
  readonly items: readonly T[];
}

/** Declares a list field for which an absent list differs from an empty one. */
export function optionalList<T>(number: number, item: Codec<T>) {
  const box = message<Box<T>>({ items: repeated(1, item) });
  const codec: Codec<readonly T[]> = {
    wireType: 2,
    write: (writer, items) => box.write(writer, { items }),
    read: (reader) => box.read(reader).items,
  };
  return optional(number, codec);
}
