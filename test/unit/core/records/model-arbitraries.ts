/** Random values of the domain, for the tests of codecs. */
import * as fc from "fast-check";
import type {
  Failure,
  Future,
  InvocationRequest,
  InvocationResult,
  InvocationTarget,
  InvokedBy,
  NotificationResult,
  ResolvedCall,
  Retention,
  SignalId,
} from "#core/model/index";
import { deploymentIdFromUlid } from "#core/model/index";
import { invocationId, list, optional, payload, text, uint, union } from "./arbitraries.ts";

export const deploymentId = fc
  .uint8Array({ minLength: 16, maxLength: 16 })
  .map(deploymentIdFromUlid);

export const target: fc.Arbitrary<InvocationTarget> = fc.record({
  serviceType: fc.constantFrom("service", "virtual-object", "workflow"),
  handlerType: fc.constantFrom("exclusive", "shared", "workflow"),
  service: text,
  handler: text,
  key: optional(text),
  scope: optional(text),
});
export const retention: fc.Arbitrary<Retention> = fc.record({
  completionMs: uint,
  journalMs: uint,
});
const headers = list(fc.tuple(text, text));
export const failure: fc.Arbitrary<Failure> = fc.record({
  code: fc.nat({ max: 65_535 }),
  message: text,
  metadata: optional(fc.array(fc.tuple(text, text), { minLength: 1, maxLength: 2 })),
  stacktrace: optional(text),
});
export const result = union<InvocationResult>({
  success: { value: payload },
  failure: { failure },
});
export const notification = union<NotificationResult>({
  void: {},
  success: { value: payload },
  failure: { failure },
  "invocation-id": { invocationId },
  "state-keys": { keys: list(text) },
});
export const signal: fc.Arbitrary<SignalId> = fc.oneof(fc.nat(), text);
const invokedBy = union<InvokedBy>({
  ingress: {},
  service: { invocationId, target },
  subscription: { subscriptionId: text },
  "restart-as-new": { invocationId },
});
export const callFlow = optional(
  fc.record({ limit: optional(text), cost: list(fc.tuple(text, uint)), priority: optional(uint) }),
);
export const request: fc.Arbitrary<InvocationRequest> = fc.record({
  id: invocationId,
  target,
  headers,
  payload,
  idempotencyKey: optional(text),
  limitKey: optional(text),
  executionTimeMs: optional(uint),
  retention,
  invokedBy,
  traceParent: optional(text),
  flow: callFlow,
});
const side = fc.record({
  release: text,
  isNew: fc.boolean(),
  draw: optional(fc.record({ step: uint, group: uint })),
  blocker: optional(fc.record({ handler: text, blocks: fc.constantFrom("singleton", "key") })),
});
export const call: fc.Arbitrary<ResolvedCall> = fc.record({
  calleeId: invocationId,
  target,
  headers,
  payload,
  idempotencyKey: optional(text),
  limitKey: optional(text),
  retention,
  traceParent: optional(text),
  flow: callFlow,
  side: optional(side),
});
export const { future } = fc.letrec<{ future: Future }>((tie) => ({
  future: fc.record({
    combinator: fc.constantFrom(
      "unknown",
      "first-completed",
      "all-completed",
      "first-succeeded-or-all-failed",
      "all-succeeded-or-first-failed",
    ),
    completions: list(fc.nat()),
    signals: list(fc.nat()),
    namedSignals: list(text),
    nested: fc.oneof({ maxDepth: 3 }, fc.constant([]), list(tie("future"))),
  }),
}));
