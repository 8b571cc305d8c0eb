import { Semaphore } from "#async/semaphore";
import { documentVersionsKey, readDocumentsToBackUp } from "#backup/snapshots/index";
import { encodeJson } from "#base/json-bytes";
import { ServerError } from "#core/errors/index";
import { formatAllows } from "#core/records/formats";
import { restoresNewestVersion } from "#platform/documents/document-table";
import { type ConsistentCut, documentToBase64 } from "./backup-format.ts";
import type { BackupNodeContext } from "./backup-host.ts";
import { ENCRYPTION_KEYS_DOCUMENT } from "./newest-documents.ts";
import { MARK_CUT_RPC } from "./partition-work.ts";

/**
 * The cluster's metadata documents at a backup cut. Consecutive cuts share one instance until a
 * document changes.
 */
export interface MetadataAtCut {
  readonly versions: string;
  readonly bytes: Uint8Array;
}

export interface CutWithMetadata {
  readonly cut: ConsistentCut;
  readonly documents: MetadataAtCut;
}

/**
 * Backup cut numbers are built from the time and from the node id modulo this value, so that two
 * nodes that make a cut at the same moment get different numbers.
 */
const NODES = 1_024;
const TRIES_MAX = 5;
/**
 * Maximum time for making a consistent cut. A slower cut includes too much that happened after its
 * timestamp, so it is retried once.
 */
const SLOW_MS = 1_000;

/**
 * Makes consistent cuts across all partitions, one at a time, for backups and the log archive. It
 * sends a new cut number to the leader of each partition, which responds with the cut's log index.
 * If any partition already has a higher number, it retries with a number above that.
 */
export class ConsistentCutMaker {
  readonly #host: BackupNodeContext;
  #lastNumber = 0;
  #documents: MetadataAtCut | undefined;
  readonly #turns = new Semaphore();

  constructor(host: BackupNodeContext) {
    this.#host = host;
  }

  /** Makes a cut that contains everything that was acknowledged before the call. */
  make(): Promise<CutWithMetadata> {
    return this.#turns.run(async () => {
      requireBackupSupport(this.#host.cluster.format);
      const cut = await this.#mark();
      // Read the metadata documents after the cut, so that they include every deployment that an
      // invocation before the cut has used.
      await this.#host.cluster.metadata.getLatest(ENCRYPTION_KEYS_DOCUMENT);
      return { cut, documents: await this.documents() };
    });
  }

  /**
   * Returns this node's view of the cluster's metadata documents. It omits those that a restore
   * always takes in their newest version, such as the encryption keys.
   */
  async documents(): Promise<MetadataAtCut> {
    const all = await readDocumentsToBackUp(this.#host.cluster.metadata);
    const documents = all.filter(({ name }) => !restoresNewestVersion(name));
    const versions = documentVersionsKey(documents);
    if (this.#documents?.versions !== versions) {
      this.#documents = { versions, bytes: encodeJson(documents.map(documentToBase64)) };
    }
    return this.#documents;
  }

  async #mark(): Promise<ConsistentCut> {
    const { clock, cluster, partitions } = this.#host;
    for (let tries = 1; tries <= TRIES_MAX; tries++) {
      const [timeMs, startMs] = [Math.floor(clock.nowMs()), clock.monotonicMs()];
      const round = Math.max(timeMs, Math.floor(this.#lastNumber / NODES) + 1);
      const number = round * NODES + (cluster.membership.self.nodeId % NODES);
      this.#lastNumber = number;
      const marks = await Promise.all(
        partitions.allPartitionIds.map((id) => MARK_CUT_RPC.ask(this.#host, id, number)),
      );
      this.#lastNumber = Math.max(...marks.map((mark) => mark.number));
      const isSlow = tries === 1 && clock.monotonicMs() - startMs > SLOW_MS;
      if (this.#lastNumber !== number || isSlow) continue;
      const [indexes, terms] = [marks.map(({ index }) => index), marks.map(({ term }) => term)];
      return { number, timeMs, indexes, terms };
    }
    throw new Error("Another node makes cuts at the same time");
  }
}

/**
 * Checks that the cluster's format allows backups.
 * @throws ServerError `UPGRADE_UNFINISHED`
 */
export function requireBackupSupport(format: number): void {
  if (formatAllows(format, "cuts")) return;
  const text = 'The cluster makes backups after "stet cluster finish-upgrade"';
  throw new ServerError("UPGRADE_UNFINISHED", text);
}
