/**
 * The format in which the node sends encoded journal entries to the query process: two flat arrays,
 * which are cheap to copy.
 */
import { INVOCATION_ID_BYTES } from "#core/model/index";
import type { StoredJournalRun } from "#runtime/partition/stored-runs";

export interface JournalPage {
  /**
   * Three numbers for each chunk of consecutive journal entries: the index of its first entry, the
   * entry count, and its end offset in `bytes`.
   */
  readonly numbers: Uint32Array;
  /** For each chunk of consecutive journal entries: the invocation id, then the entries. */
  readonly bytes: Uint8Array;
  /**
   * The invocation's scope for each chunk of journal entries. Undefined if no chunk has a scope.
   */
  readonly scopes: readonly (string | undefined)[] | undefined;
}

const NUMBERS = 3;

export function packJournalPage(runs: readonly StoredJournalRun[]): JournalPage {
  const numbers = new Uint32Array(runs.length * NUMBERS);
  const size = runs.reduce((sum, { chunk }) => sum + INVOCATION_ID_BYTES + chunk.length, 0);
  const bytes = new Uint8Array(size);
  let at = 0;
  let end = 0;
  for (const { id, first, count, chunk } of runs) {
    bytes.set(id, end);
    bytes.set(chunk, end + INVOCATION_ID_BYTES);
    end += INVOCATION_ID_BYTES + chunk.length;
    numbers[at++] = first;
    numbers[at++] = count;
    numbers[at++] = end;
  }
  const hasScopes = runs.some(({ scope }) => scope !== undefined);
  return { numbers, bytes, scopes: hasScopes ? runs.map(({ scope }) => scope) : undefined };
}

export function unpackJournalPage({
  numbers,
  bytes,
  scopes,
}: JournalPage): readonly StoredJournalRun[] {
  const runs: StoredJournalRun[] = [];
  for (let at = 0, start = 0; at < numbers.length; at += NUMBERS) {
    const end = numbers[at + 2] as number;
    runs.push({
      id: bytes.subarray(start, start + INVOCATION_ID_BYTES),
      first: numbers[at] as number,
      count: numbers[at + 1] as number,
      chunk: bytes.subarray(start + INVOCATION_ID_BYTES, end),
      scope: scopes?.[at / NUMBERS],
    });
    start = end;
  }
  return runs;
}
