/** Encrypts the contents of requests, as they go into a record. All may throw `KEY_DESTROYED`. */
import {
  contentScopeOf,
  decodeInput,
  type InvocationRequest,
  instanceOf,
  stateVersion,
} from "#core/model/index";
import { headersForNewInput } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { Sealing } from "#security/encryption/index";
import { problemOfEvent } from "../leadership/attempt-input.ts";
import type { LoggedRequest } from "./build-command.ts";

type RequestOf<Kind> = Extract<LoggedRequest, { readonly kind: Kind }>;

const NO_INPUT = { input: undefined, inputType: undefined };

export function sealSignal(
  request: RequestOf<"append-signal">,
  sealing: Sealing,
  store: Pick<PartitionStore, "readStored">,
): LoggedRequest | Promise<LoggedRequest> {
  if (request.result.kind === "void") return request;
  const { invocationId } = request;
  const seal = (scope: string | undefined) => {
    return { ...request, result: sealing.for(scope).result(request.result) };
  };
  const scope = store.readStored((state) => state.invocation(invocationId)?.metadata.target.scope);
  return scope instanceof Promise ? scope.then(seal) : seal(scope);
}

export function sealPromise(request: RequestOf<"complete-promise">, sealing: Sealing) {
  const { scope } = request.instance;
  sealing.requireKey(scope);
  return { ...request, result: sealing.for(scope).result(request.result) };
}

export function sealSchedule(request: RequestOf<"put-schedule">, sealing: Sealing) {
  const { scope } = request.definition.call;
  sealing.requireKey(scope);
  return { ...request, definition: sealing.for(scope).schedule(request.definition) };
}

export function sealCall<Call extends { readonly request: InvocationRequest }>(
  call: Call,
  sealing: Sealing,
): Call {
  const { scope } = call.request.target;
  sealing.requireKey(scope);
  return { ...call, request: sealing.for(scope).request(call.request) };
}

/** What an operator has entered for an invocation. A new input keeps the headers of the old one. */
export function sealGiven(
  request: RequestOf<"resume-invocation" | "restart-invocation">,
  sealing: Sealing,
  store: Pick<PartitionStore, "readStored">,
): LoggedRequest | Promise<LoggedRequest> {
  const { invocationId, given } = request;
  const { input, inputType } = request.kind === "restart-invocation" ? request : NO_INPUT;
  const isEntered = given !== undefined || input !== undefined;
  if (!isEntered && request.kind === "resume-invocation") return request;
  const found = store.readStored((stored) => {
    const status = stored.invocation(invocationId);
    const isKept = input !== undefined && status?.kind === "completed" && status.journalLength > 0;
    const first = isKept ? sealing.open(stored).journal(invocationId).entries[0] : undefined;
    const headers = first === undefined ? [] : decodeInput(first.body).headers;
    const problem = problemOfEvent(stored, invocationId, sealing);
    return { scope: status && contentScopeOf(status.metadata), headers, problem };
  });
  const seal = ({ scope, headers, problem }: Awaited<typeof found>): LoggedRequest => {
    if (problem !== undefined) throw problem;
    if (!isEntered) return request;
    sealing.requireKey(scope);
    const sealer = sealing.for(scope);
    return {
      ...request,
      given: given && { ...given, result: sealer.result(given.result) },
      ...(input && {
        input: sealer.input(headersForNewInput(headers, inputType), input),
        inputType: undefined,
      }),
    };
  };
  return found instanceof Promise ? found.then(seal) : seal(found);
}

/**
 * Clients say which state they expect by a fingerprint of what they can read; replicas compare that
 * of the sealed values.
 */
export function sealPatch(
  request: RequestOf<"patch-state">,
  sealing: Sealing,
  store: Pick<PartitionStore, "readStored">,
): LoggedRequest | Promise<LoggedRequest> {
  const { scope, expectedVersion } = request;
  sealing.requireKey(scope);
  const sealer = sealing.for(scope);
  const state = request.state.map(([key, value]) => [key, sealer.value(value)] as const);
  const sealed = { ...request, state };
  if (expectedVersion === undefined) return sealed;
  const instance = instanceOf(request);
  const version = store.readStored((stored) => {
    const isExpected = stateVersion(sealing.open(stored).stateValues(instance)) === expectedVersion;
    return isExpected ? stateVersion(stored.stateValues(instance)) : expectedVersion;
  });
  const withVersion = (found: string) => ({ ...sealed, expectedVersion: found });
  return version instanceof Promise ? version.then(withVersion) : withVersion(version);
}
