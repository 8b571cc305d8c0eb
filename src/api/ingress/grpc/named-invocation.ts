/** The message by which clients name an earlier call. */

import { type InvocationId, parseInvocationId } from "#core/model/index";
import { findValueProblem } from "#core/model/scope-name";
import { type CallSubject, invocationIdOf } from "#runtime/calls/call-subject";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import type { IngressRequest } from "../http/ingress-request.ts";
import type { Maybe, Target } from "./call-message.ts";
import { readCallMetadata } from "./call-metadata.ts";
import { ingressMessage } from "./ingress-message.ts";

/** The run of a workflow. */
export type WorkflowRun = Maybe<{ workflow: string; key: string; scope: string }>;

type IdempotentCall = Maybe<{ target: Target; idempotencyKey: string }>;

/** An earlier call. */
export type NamedInvocation = Maybe<{
  invocationId: string;
  workflow: WorkflowRun;
  idempotent: IdempotentCall;
}>;
export const invocationMessage = ingressMessage<NamedInvocation>("Invocation");

/** @throws IngressError if nothing is named, or no invocation can be called so */
export function idOf(named: NamedInvocation | undefined, request: IngressRequest): InvocationId {
  const id = named?.invocationId;
  if (id !== undefined) {
    const parsed = parseInvocationId(id);
    if (parsed.ok) return parsed.value;
    throw invalidArgument(`bad invocation id '${id}': ${parsed.error}`);
  }
  const subject = subjectOf(named?.workflow, named?.idempotent);
  if (subject !== undefined) return idOfSubject({ ...subject, scope: scopeOf(subject, request) });
  const text = "name the invocation: by its id, as run of a workflow, or by an idempotency key";
  throw invalidArgument(text);
}

/** The scope that a message names, or else the metadata. */
export function scopeOf({ scope }: Maybe<{ scope: string }>, { exchange }: IngressRequest) {
  return scope ?? readCallMetadata(exchange.headers).scope;
}

/** @throws IngressError if the scope is no valid name */
export function idOfSubject(subject: CallSubject): InvocationId {
  const problem = subject.scope === undefined ? undefined : findValueProblem(subject.scope);
  if (problem === undefined) return invocationIdOf(subject);
  throw invalidArgument(`bad scope value: ${problem}`);
}

function subjectOf(
  run: WorkflowRun | undefined,
  request: IdempotentCall | undefined,
): CallSubject | undefined {
  if (run?.workflow !== undefined && run.key !== undefined) {
    return { kind: "workflow", workflow: run.workflow, key: run.key, scope: run.scope };
  }
  const { service, handler, key, scope } = request?.target ?? {};
  const idempotencyKey = request?.idempotencyKey;
  if (service === undefined || handler === undefined || idempotencyKey === undefined) {
    return undefined;
  }
  return { kind: "idempotent-request", service, handler, key, scope, idempotencyKey };
}

/** Refuses a question about something unknown. */
export function unknownInvocation(id: InvocationId): IngressError {
  return new IngressError("INVOCATION_NOT_FOUND", `the invocation ${id} is unknown, or forgotten`);
}
