import type { ScheduledCall, Scheduler } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCalls } from "#cluster";
import type { ObjectStore } from "#platform/object-store/object-store";
import { CLUSTER_FILE_BYTES_MAX, CLUSTER_FILE_KEY } from "./snapshot-format.ts";

export interface SharedFolderCheckOptions {
  readonly calls: NodeCalls;
  readonly scheduler: Scheduler;
  /** The folder of this cluster as this node sees it. */
  folder(): Promise<ObjectStore>;
  /** Returns the other nodes that hold a replica, and so may lead partitions. */
  otherNodes(): readonly number[];
  /** True on the one node that checks where the other nodes export their snapshots. */
  isAsking(): boolean;
}

/** A node that exports its snapshots to another location than the other nodes, or not at all. */
export interface NodeExportingElsewhere {
  readonly nodeId: number;
  /** The node's export location, or `undefined` if it has no destination. */
  readonly location: string | undefined;
}

interface FolderReply {
  readonly location: string;
  /** The object version of `cluster.json`, or `null` if the file is missing. */
  readonly version: string | null;
}

const FOLDER_SERVICE = "snapshots.folder";
/**
 * The RPC to call instead on nodes that run an earlier version of Stet, and do not serve
 * `FOLDER_SERVICE`.
 */
const LIST_SERVICE = "snapshots.list";
const CHECK_MS = 10_000;
const CALL_TIMEOUT_MS = 10_000;
/**
 * The number of consecutive checks in which a node must see another version of `cluster.json`
 * before it is reported, since the file may be changing.
 */
const CHECKS_MIN = 2;

/**
 * Finds nodes that do not export to the same location as the others, because of a folder that is
 * not shared, another destination, or none. No node could then restore all partitions.
 *
 * One node regularly asks the others which version of `cluster.json` they see.
 */
export class SharedSnapshotFolderCheck {
  readonly #options: SharedFolderCheckOptions;
  readonly #mismatchCounts = new Map<number, number>();
  #strays: readonly NodeExportingElsewhere[] = [];
  #timer: ScheduledCall | undefined;
  #isClosed = false;

  constructor(options: SharedFolderCheckOptions) {
    this.#options = options;
  }

  /** Nodes that were found to write elsewhere. */
  get strays(): readonly NodeExportingElsewhere[] {
    return this.#strays;
  }

  /** Starts serving the checks of other nodes, and schedules this node's checks. */
  start(): void {
    this.#options.calls.register(FOLDER_SERVICE, async () => encodeJson(await this.#read()));
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.scheduler.after(CHECK_MS, () => {
      // Ignore a failed check: the snapshot exports already report an unreadable object store.
      this.#check().then(
        () => this.#schedule(),
        () => this.#schedule(),
      );
    });
  }

  async #check(): Promise<void> {
    const { otherNodes, isAsking } = this.#options;
    const nodes = isAsking() ? otherNodes() : [];
    const own = nodes.length === 0 ? undefined : await this.#read();
    // Ask the other nodes only once `cluster.json` exists, since there is no version to compare
    // before that.
    const answers = own?.version == null ? [] : await this.#askAll(nodes, own.version);
    for (const nodeId of this.#mismatchCounts.keys()) {
      if (!answers.some((stray) => stray.nodeId === nodeId)) this.#mismatchCounts.delete(nodeId);
    }
    for (const { nodeId } of answers)
      this.#mismatchCounts.set(nodeId, (this.#mismatchCounts.get(nodeId) ?? 0) + 1);
    this.#strays = answers.filter(
      ({ nodeId }) => (this.#mismatchCounts.get(nodeId) ?? 0) >= CHECKS_MIN,
    );
  }

  async #askAll(nodes: readonly number[], version: string): Promise<NodeExportingElsewhere[]> {
    const strays = await Promise.all(nodes.map((nodeId) => this.#ask(nodeId, version)));
    return strays.filter((stray) => stray !== undefined);
  }

  async #ask(nodeId: number, version: string): Promise<NodeExportingElsewhere | undefined> {
    const { calls } = this.#options;
    const options = { timeoutMs: CALL_TIMEOUT_MS };
    try {
      const payload = await calls.call(
        { nodeId, service: FOLDER_SERVICE },
        encodeJson({}),
        options,
      );
      const reply = decodeJson<FolderReply>(payload);
      return reply.version === version ? undefined : { nodeId, location: reply.location };
    } catch (error) {
      if (!isUnknownService(error)) return undefined;
    }
    try {
      await calls.call(
        { nodeId, service: LIST_SERVICE },
        encodeJson({ partitionIds: [] }),
        options,
      );
      return undefined;
    } catch (error) {
      return isUnknownService(error) ? { nodeId, location: undefined } : undefined;
    }
  }

  async #read(): Promise<FolderReply> {
    const store = await this.#options.folder();
    const file = await store.get(CLUSTER_FILE_KEY, CLUSTER_FILE_BYTES_MAX);
    return { location: store.location, version: file?.version ?? null };
  }
}

function isUnknownService(error: unknown): boolean {
  return (error as { readonly code?: string }).code === "SERVICE_UNKNOWN";
}
