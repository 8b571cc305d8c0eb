/** Finds out whether the steps that a rerun keeps name an awakeable of the old run. */
import { awakeableIdPrefixOf, type InvocationId } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import { selectJournalPrefix } from "#core/state-machine/journal-prefix";

/**
 * A rerun's awakeables have new ids. So a kept call or state write that contains an old one would
 * fail its replay, and a kept result would hand out an id that takes no answer.
 *
 * @param state must have decrypted journals
 */
export function keepsAwakeableId(state: PartitionState, id: InvocationId, from: number): boolean {
  const status = state.invocations.get(id);
  if (from === 0 || status?.kind !== "completed" || status.journalLength === 0) return false;
  const prefix = awakeableIdPrefixOf(id);
  return selectJournalPrefix(state.journals, id, from).some(({ body }) =>
    Buffer.from(body.buffer, body.byteOffset, body.length).includes(prefix),
  );
}
