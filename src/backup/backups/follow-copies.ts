/** Reports to commands whether backups and snapshots have picked up a change of keys or tokens. */

import { sleep, withTimeout } from "#async/sleep";
import { RESTORE_REPORT_DOCUMENT } from "#backup/snapshots/restore-report";
import type { Scheduler } from "#base/clock";
import { decodeJson } from "#base/json-bytes";
import type { Cluster, Metadata } from "#cluster";
import {
  BACKUP_FOLDERS_DOCUMENT,
  type BackupFolderRegistry,
  RESTORED_BACKUP_DOCUMENT,
} from "#core/api-types/backups";
import { hasCode } from "#core/errors/index";
import type {
  CopyStatusByLocation,
  DocumentCopyReport,
  DocumentCopyWaiter,
} from "#platform/documents/document-copies";
import type { LatestBackedUpDocumentName } from "#platform/documents/document-table";

/** A destination of backups or snapshots. */
interface Destination {
  readonly location: string;
  checkCopies(cluster: Cluster, name: LatestBackedUpDocumentName): Promise<CopyStatusByLocation>;
  /** Finds the folders that hold this cluster's keys, including those of other clusters. */
  findKeyHolders?(
    cluster: Cluster,
    onListed: (locations: readonly string[]) => void,
  ): Promise<readonly string[]>;
}

/**
 * The longest wait for backups and snapshots to pick up a change. It is shorter than the CLI's
 * request timeout.
 */
const TIMEOUT_MS = 4_000;
const POLL_MS = 200;
const UNLISTED = "the store does not list its folders";

export function createDocumentCopyWaiter(
  scheduler: Scheduler,
  cluster: Cluster,
  destinations: readonly Destination[],
): DocumentCopyWaiter {
  const follow = async (
    name: LatestBackedUpDocumentName,
    looksOnce = false,
  ): Promise<DocumentCopyReport> => {
    const ended = new AbortController();
    const found = new Map<Destination, CopyStatusByLocation>();
    const holders = new Map<Destination, readonly string[]>();
    const unlisted = new Set<Destination>();
    const search = async (destination: Destination): Promise<void> => {
      if (name !== "schema/keys" || looksOnce || destination.findKeyHolders === undefined) return;
      unlisted.add(destination);
      // Until the search succeeds, any listed folder may hold the keys. Another cluster's folder
      // that cannot be read is thus named in a receipt, and does not prevent it.
      const note = (locations: readonly string[]): void => {
        unlisted.delete(destination);
        holders.set(destination, locations);
      };
      while (!ended.signal.aborted) {
        try {
          return note(await destination.findKeyHolders(cluster, note));
        } catch (error) {
          // No retry ends a refusal, such as that of credentials which may not list.
          if (hasCode(error, "OBJECT_STORE_REFUSED"))
            return note(holders.get(destination) ?? [destination.location]);
        }
        await sleep(scheduler, POLL_MS, ended.signal);
      }
    };
    const watch = async (destination: Destination): Promise<void> => {
      const failed = (reason: string) => new Map([[destination.location, reason]]);
      found.set(destination, failed("the store does not answer"));
      while (!ended.signal.aborted) {
        const checking = destination.checkCopies(cluster, name);
        const copies = await checking.catch((error: Error) => failed(error.message));
        found.set(destination, copies);
        if (looksOnce || copies.values().every((reason) => reason === undefined)) return;
        await sleep(scheduler, POLL_MS, ended.signal);
      }
    };
    const watching = Promise.all([...destinations.map(watch), ...destinations.map(search)]);
    await withTimeout(scheduler, TIMEOUT_MS, watching, ended.signal);
    ended.abort();
    const kept = new Map([...found.values()].flatMap((copies) => [...copies]));
    for (const { location } of unlisted) kept.set(location, kept.get(location) ?? UNLISTED);
    const pending = [...kept].flatMap(([location, why]) => (why ? [`${location} (${why})`] : []));
    // A backup folder also counts as pending if it is inside a location that does not have the
    // change yet.
    const isPending = (location: string) =>
      kept
        .entries()
        .some(([folder, why]) => why && location.startsWith(folder.replace(/\/?$/, "/")));
    const known = [
      ...new Set([await knownLocations(cluster.metadata), ...holders.values()].flat()),
    ];
    return {
      pending,
      notReached: known.filter((location) => !kept.has(location) && !isPending(location)),
    };
  };
  return { follow };
}

/** Returns every location that this cluster has written backups to, or was restored from. */
async function knownLocations(metadata: Metadata): Promise<readonly string[]> {
  const read = async <T>(name: string) => {
    const document = await metadata.get(name);
    return document && decodeJson<T>(document.contents);
  };
  const { tokens = {}, inherited = [] } =
    (await read<BackupFolderRegistry>(BACKUP_FOLDERS_DOCUMENT)) ?? {};
  const locations = new Set([...Object.keys(tokens), ...inherited.map(({ location }) => location)]);
  for (const name of [RESTORED_BACKUP_DOCUMENT, RESTORE_REPORT_DOCUMENT]) {
    const origin = await read<{ readonly location: string }>(name);
    if (origin !== undefined) locations.add(origin.location);
  }
  for (const { location, isRemoved } of inherited) if (isRemoved) locations.delete(location);
  return [...locations];
}
