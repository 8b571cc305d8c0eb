import { ServerError } from "#core/errors/index";
import type { LatestBackedUpDocumentName } from "./document-table.ts";

/** Reports which external copies of a document (backups, snapshots) lack its latest change. */
export interface DocumentCopyReport {
  /**
   * The backups and snapshots that the cluster writes and that still lack the change, each
   * described in a sentence.
   */
  readonly pending: readonly string[];
  /**
   * Backup or snapshot locations that the cluster does not update, and that may therefore hold an
   * older version of the document.
   */
  readonly notReached: readonly string[];
}

/**
 * Throws if a copy that the cluster maintains is still behind.
 * @param done describes the change, as the start of the error message
 * @throws ServerError `BACKUP_PENDING`
 */
export function requireCopiesCurrent({ pending }: DocumentCopyReport, done: string): void {
  if (pending.length === 0) return;
  const reasons = pending.join(", ");
  const text = `${done} on the nodes, but a restore could undo that: ${reasons}`;
  throw new ServerError("BACKUP_PENDING", text);
}

/**
 * Lets a command wait until backups and snapshots contain its change, before it reports success.
 */
export interface DocumentCopyWaiter {
  /**
   * Waits until backups and snapshots have the document's latest version, but only for a few
   * seconds. Never rejects.
   *
   * @param looksOnce checks only once, for a caller that polls itself
   */
  follow(name: LatestBackedUpDocumentName, looksOnce?: boolean): Promise<DocumentCopyReport>;
}

/**
 * Maps each backup or snapshot folder that the cluster writes to the reason why it lacks a
 * document's latest change, or to undefined if it is up to date.
 */
export type CopyStatusByLocation = ReadonlyMap<string, string | undefined>;
