/**
 * Encrypts the contents of requests before they go into a record. All functions may throw
 * `KEY_DESTROYED`.
 */
import {
  decodeInput,
  encryptionScopeOf,
  type InvocationRequest,
  serviceInstanceKeyOf,
  stateVersion,
} from "#core/model/index";
import { headersForNewInput } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { Encryption } from "#security/encryption/index";
import { findEventDecryptionError } from "../leadership/attempt-input.ts";
import type { LoggedRequest } from "./build-command.ts";

type RequestOf<Kind> = Extract<LoggedRequest, { readonly kind: Kind }>;

const NO_INPUT = { input: undefined, inputType: undefined };

export function encryptSignal(
  request: RequestOf<"append-signal">,
  encryption: Encryption,
  store: Pick<PartitionStore, "readStored">,
): LoggedRequest | Promise<LoggedRequest> {
  if (request.result.kind === "void") return request;
  const encrypt = (scope: string | undefined) => {
    return { ...request, result: encryption.for(scope).result(request.result) };
  };
  const scope = scopeOf(request, store);
  return scope instanceof Promise ? scope.then(encrypt) : encrypt(scope);
}

/**
 * Submits a signal, and afterwards throws if the encryption key of its scope is destroyed. The
 * signal's value is unreadable then, but its log record still wakes the handler, which fails and so
 * unblocks its callers.
 */
export async function submitSignalAndCheckKey<Reply>(
  request: RequestOf<"append-signal">,
  encryption: Encryption,
  store: Pick<PartitionStore, "readStored">,
  submit: () => Promise<Reply>,
): Promise<Reply> {
  const [scope, reply] = await Promise.all([scopeOf(request, store), submit()]);
  if (request.result.kind !== "void") encryption.requireKey(scope);
  return reply;
}

function scopeOf(
  { invocationId }: RequestOf<"append-signal">,
  store: Pick<PartitionStore, "readStored">,
) {
  return store.readStored((state) => state.invocations.get(invocationId)?.metadata.target.scope);
}

export function encryptPromiseResult(
  request: RequestOf<"complete-promise">,
  encryption: Encryption,
) {
  const { scope } = request.instance;
  encryption.requireKey(scope);
  return { ...request, result: encryption.for(scope).result(request.result) };
}

export function encryptSchedule(request: RequestOf<"put-schedule">, encryption: Encryption) {
  const { scope } = request.definition.call;
  encryption.requireKey(scope);
  return { ...request, definition: encryption.for(scope).schedule(request.definition) };
}

export function encryptCall<Call extends { readonly request: InvocationRequest }>(
  call: Call,
  encryption: Encryption,
): Call {
  const { scope } = call.request.target;
  encryption.requireKey(scope);
  return { ...call, request: encryption.for(scope).request(call.request) };
}

/**
 * Encrypts the result or input that an operator has entered for an invocation. A new input keeps
 * the headers of the old input.
 */
export function encryptOperatorValues(
  request: RequestOf<"resume-invocation" | "restart-invocation">,
  encryption: Encryption,
  store: Pick<PartitionStore, "readStored">,
): LoggedRequest | Promise<LoggedRequest> {
  const { invocationId, given } = request;
  const { input, inputType } = request.kind === "restart-invocation" ? request : NO_INPUT;
  const isEntered = given !== undefined || input !== undefined;
  if (!isEntered && request.kind === "resume-invocation") return request;
  const found = store.readStored((stored) => {
    const status = stored.invocations.get(invocationId);
    const isKept = input !== undefined && status?.kind === "completed" && status.journalLength > 0;
    const first = isKept
      ? encryption.decrypt(stored).journals.select(invocationId, { end: 1 })[0]
      : undefined;
    const headers = first === undefined ? [] : decodeInput(first.body).headers;
    const problem = findEventDecryptionError(stored, invocationId, encryption);
    return { scope: status && encryptionScopeOf(status.metadata), headers, problem };
  });
  const encrypt = ({ scope, headers, problem }: Awaited<typeof found>): LoggedRequest => {
    if (problem !== undefined) throw problem;
    if (!isEntered) return request;
    encryption.requireKey(scope);
    const encryptor = encryption.for(scope);
    return {
      ...request,
      given: given && { ...given, result: encryptor.result(given.result) },
      ...(input && {
        input: encryptor.input(headersForNewInput(headers, inputType), input),
        inputType: undefined,
      }),
    };
  };
  return found instanceof Promise ? found.then(encrypt) : encrypt(found);
}

/**
 * Encrypts a state patch, and translates its expected version. Clients compute the version from the
 * plaintext, but replicas compare the version of the encrypted values.
 */
export function encryptStatePatch(
  request: RequestOf<"patch-state">,
  encryption: Encryption,
  store: Pick<PartitionStore, "readStored">,
): LoggedRequest | Promise<LoggedRequest> {
  const { scope, expectedVersion } = request;
  // Removing state needs no key, so a scope can be erased after its key was destroyed.
  if (request.state.length === 0 && expectedVersion === undefined) return request;
  encryption.requireKey(scope);
  const encryptor = encryption.for(scope);
  const state = request.state.map(([key, value]) => [key, encryptor.value(value)] as const);
  const encrypted = { ...request, state };
  if (expectedVersion === undefined) return encrypted;
  const instance = serviceInstanceKeyOf(request);
  const version = store.readStored((stored) => {
    const isExpected =
      stateVersion(encryption.decrypt(stored).objects.stateValues(instance)) === expectedVersion;
    return isExpected ? stateVersion(stored.objects.stateValues(instance)) : expectedVersion;
  });
  const withVersion = (found: string) => ({ ...encrypted, expectedVersion: found });
  return version instanceof Promise ? version.then(withVersion) : withVersion(version);
}
