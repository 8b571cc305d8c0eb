import { hasCode, ServerError } from "#core/errors/index";
import { KnownState } from "#core/journal/index";
import {
  type EncryptionContext,
  encryptionScopeOf,
  type InvocationId,
  type InvokedStatus,
  isEventService,
  rerunTagOf,
  serviceInstanceKeyOf,
  shortenText,
} from "#core/model/index";
import {
  eventsIncludeResultOf,
  keepsLineages,
  lineageOf,
  type PartitionState,
} from "#core/state-machine/index";
import type { AttemptInput, HandoverToken, LongJournal } from "#runtime/invoker/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { Encryption } from "#security/encryption/index";
import { readOpenSteps } from "./open-steps.ts";

export const UNSCOPED_CONTENT_OWNER: EncryptionContext = { scope: undefined };

const MESSAGE_LENGTH_MAX = 1_000;

/** The input of an attempt, as the store has it. */
export interface StoredAttemptInput extends AttemptInput {
  /** True for a rerun that must pass `findRerunProblem` before it starts. */
  readonly checksState: boolean;
  readonly token: HandoverToken;
  /** The leadership whose report the invocation has taken last. */
  readonly leadership: number | undefined;
  /** Set only if an earlier leader may have made the last attempt. */
  readonly inherited: InheritedAttempt | undefined;
}

export interface InheritedAttempt {
  /** The number of steps that have no result. */
  readonly openSteps: number;
  /** The fingerprint of the last failure since the last command. */
  readonly lastEvent: string | undefined;
}

/** Reads journals that are too long to hold in memory. */
export interface JournalSource {
  /** Returns true if an earlier leader may have made the last attempt. */
  isInherited(status: InvokedStatus): boolean;
  /** Returns undefined if the journal is short. */
  longInfo(id: InvocationId): Pick<LongJournal, "bytes" | "lastEntryAtMs"> | undefined;
  /**
   * Yields the first `length` entries of a journal, decrypted. Throws once the invocation no longer
   * runs under `token`.
   */
  pieces(id: InvocationId, token: HandoverToken, length: number): ReturnType<LongJournal["pieces"]>;
}

/**
 * Returns the input of an attempt (target, pinned deployment, journal), or an error that says why
 * the invocation must not run.
 * @throws ServerError `INVOCATION_NOT_FOUND` if the invocation is no longer running
 */
export function readAttemptInput(
  state: PartitionState,
  id: InvocationId,
  source: JournalSource,
): StoredAttemptInput | ServerError {
  const status = state.invocations.get(id);
  if (status?.kind !== "invoked") {
    // The invocation ended after it was handed to the invoker. The invoker will soon be told to
    // abort the attempt.
    throw new ServerError("INVOCATION_NOT_FOUND", `Invocation "${id}" no longer runs`, {
      details: { invocationId: id },
    });
  }
  const { metadata, pin, journal } = status;
  const info = source.longInfo(id);
  const parts = metadata.flow?.group?.parts;
  return {
    checksState: metadata.checkedCommands === journal.commandCount,
    token: status.token,
    leadership: status.leadership,
    inherited: source.isInherited(status)
      ? { openSteps: readOpenSteps(state, id).length, lastEvent: journal.lastEvent }
      : undefined,
    target: metadata.target,
    limitKey: metadata.limitKey,
    idempotencyKey: metadata.idempotencyKey,
    pinnedDeploymentId: pin?.deploymentId,
    pinnedProtocolVersion: pin?.protocolVersion,
    pinnedOrder: pin?.libraryOrder,
    entries: info === undefined ? state.journals.view(id).entries.slice() : [],
    long: info && {
      ...info,
      length: journal.length,
      commandCount: journal.commandCount,
      output: outputOf(state, id, journal.outputIndex),
      pieces: () => source.pieces(id, status.token, journal.length),
    },
    traceParent: metadata.traceParent,
    invokedBy: metadata.invokedBy,
    createdAtMs: metadata.createdAtMs,
    runningAtMs: status.runningAtMs,
    group: metadata.flow?.group,
    user: metadata.flow?.user,
    tenant: metadata.flow?.tenant,
    randomSeed: metadata.randomSeed,
    rerunTag: rerunTagOf(id, metadata),
    shownId:
      metadata.restartedFrom && isEventService(metadata.target.service)
        ? metadata.restartedFrom
        : undefined,
    // Set `owner`, which says how to encrypt events, even if encryption is off. It may be enabled
    // during the attempt.
    owner: parts?.length ? { scope: metadata.target.scope, parts } : undefined,
  };
}

/**
 * Returns the input of an attempt, with its contents decrypted. Returns an error if the invocation
 * must not run, as when its encryption key was destroyed.
 */
export function readDecryptedAttemptInput(
  stored: PartitionState,
  id: InvocationId,
  source: JournalSource,
  encryption: Encryption,
): StoredAttemptInput | ServerError {
  const input = readAttemptInput(encryption.decrypt(stored), id, source);
  if (input instanceof Error) return input;
  const problem =
    encryption.problemOf(input.target.scope) ?? findEventDecryptionError(stored, id, encryption);
  const metadata = stored.invocations.get(id)?.metadata;
  if (problem !== undefined || metadata === undefined) return problem ?? input;
  const scope = encryptionScopeOf(metadata);
  if (!keepsLineages(stored))
    return scope === input.target.scope ? input : { ...input, owner: { scope } };
  const sendsResult = eventsIncludeResultOf(stored.rules(), input.target);
  return {
    ...input,
    owner: { ...input.owner, scope, lineage: lineageOf(id, metadata), sendsResult },
  };
}

/**
 * Returns an error if the invocation delivers an event whose encryption key was destroyed,
 * otherwise undefined.
 */
export function findEventDecryptionError(
  stored: PartitionState,
  id: InvocationId,
  { decryptor }: Encryption,
): ServerError | undefined {
  const status = stored.invocations.get(id);
  if (status === undefined || !isEventService(status.metadata.target.service)) return undefined;
  if (status.kind === "completed" && status.journalLength === 0) return undefined;
  const input = stored.journals.index(id).entry(0);
  try {
    if (input !== undefined) decryptor.requireInput(input);
    return undefined;
  } catch (error) {
    if (hasCode(error, "KEY_DESTROYED")) return error;
    throw error;
  }
}

/**
 * Returns an error if a rerun must not start: the journal entries that it reuses have read object
 * state that a queued call or an operator has changed since. The rerun holds the key's lock by now,
 * so the check stays valid.
 */
export async function findRerunProblem(
  store: Pick<PartitionStore, "read">,
  id: InvocationId,
  { target, entries, long }: AttemptInput,
): Promise<ServerError | undefined> {
  const known = new KnownState(id);
  for await (const piece of long?.pieces() ?? [entries]) known.add(piece);
  const stale = await store.read((state) =>
    known.findStale(() => state.objects.stateValues(serviceInstanceKeyOf(target))),
  );
  if (stale.length === 0) return undefined;
  // List only the state keys, not their values, because this message is stored unencrypted.
  const names = stale.map(({ name }) => JSON.stringify(name)).join(", ");
  const message = `The rerun has not run, since the state changed while it waited: ${names}`;
  return new ServerError("RERUN_STATE_CHANGED", shortenText(message, MESSAGE_LENGTH_MAX));
}

function outputOf({ journals }: PartitionState, id: InvocationId, index: number | undefined) {
  return index === undefined ? undefined : journals.select(id, { from: index, end: index + 1 })[0];
}
