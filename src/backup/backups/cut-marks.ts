/**
 * Checks whether log records continue the history in which a backup cut was made. A log index alone
 * cannot show that, because a cluster that starts from a copied disk reaches the same indexes with
 * other records. But the record right after a cut carries the cut's unique number.
 */

import { decodeRecord } from "#core/records/command-codec";
import { decodeLogEntries } from "#runtime/partition/backup/log-blocks";
import { readImageBlocks } from "#runtime/partition-store/index";

/** A cut in the log of one partition. */
export interface CutMark {
  readonly number: number;
  /** The last index before the cut. */
  readonly index: number;
}

/**
 * Returns whether these blocks of records continue from the cut, or undefined if they end before
 * it.
 * @throws WireFormatError
 */
export async function recordsContinueFromCut(
  { number, index }: CutMark,
  blocks: Uint8Array,
): Promise<boolean | undefined> {
  for await (const block of readImageBlocks([blocks])) {
    const entry = decodeLogEntries(block).find((each) => each.index > index);
    if (entry === undefined) continue;
    const { command } = decodeRecord(entry.data);
    return entry.index === index + 1 && "cut" in command && command.cut === number;
  }
  return undefined;
}
