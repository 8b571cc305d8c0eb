import { assertPresent } from "#base/assert";
import type { Message } from "#raft";
import type { SnapshotStaging, StagedSnapshot } from "./snapshot-staging.ts";
import type { StateMachine } from "./state-machine.ts";

/**
 * The Raft responses that wait for a log write with a snapshot, split into those due after the
 * write and the one due after the snapshot's restore.
 */
export interface SnapshotStorageResponses {
  /** Responses to deliver once the log and the received snapshot are durable. */
  readonly written: readonly Message[];
  /**
   * The acknowledgement that the Raft core gets once the state machine has restored the snapshot.
   */
  readonly installed: Message;
}

/**
 * Splits the responses to a log append that includes a snapshot: those to deliver once the write is
 * durable, and the one to deliver once the snapshot is restored.
 */
export function splitSnapshotResponses(responses: readonly Message[]): SnapshotStorageResponses {
  const answer = assertPresent(
    responses.find(({ snapshot }) => snapshot !== undefined),
    "storage answers a snapshot",
  );
  const written = responses.map((response) =>
    response === answer ? { ...response, snapshot: undefined } : response,
  );
  return { written, installed: { ...answer, index: 0, logTerm: 0 } };
}

/** Restores a state machine from a staged image, and then removes the image. */
export async function restoreStagedSnapshot(
  staging: SnapshotStaging,
  machine: StateMachine,
  staged: StagedSnapshot,
): Promise<void> {
  await machine.restore(staging.read(staged), staged.index);
  await staging.removeAll(staged.group);
}
