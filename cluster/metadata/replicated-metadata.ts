import { backoffMs } from "#async/backoff";
import { sleep, withTimeout } from "#async/sleep";
import { assert } from "#base/assert";
import type { Clock, Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import {
  bool,
  bytes,
  decode,
  encode,
  field,
  message,
  string,
  stringEnum,
  uint,
} from "#base/wire-codec";
import type { NodeCalls } from "#transport";
import type { PartitionLog } from "../multiraft/partition-log.ts";
import type { Metadata, MetadataDocument, MetadataWriteResult } from "./metadata.ts";
import {
  type AppliedMetadataWrite,
  METADATA_CONTENTS_BYTES_MAX,
  type MetadataGroup,
  type MetadataWriteRequest,
} from "./metadata-group.ts";

export interface ReplicatedMetadataOptions {
  readonly group: MetadataGroup;
  readonly log: PartitionLog;
  readonly calls: NodeCalls;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

/** The service through which the leader accepts writes from other nodes. */
const METADATA_WRITE_SERVICE = "metadata.write";

/** Milliseconds after which a write or read without a leader fails. */
const DEADLINE_MS = 5_000;
/** Timeout of one attempt in milliseconds. A leader that is silent for this long counts as lost. */
const ATTEMPT_MS = 2_000;
/**
 * The slowest expected rate of sending and writing a document. Timeouts grow by the document's size
 * divided by this rate.
 */
const BYTES_PER_MS_MIN = 1_000;
const BACKOFF = { firstMs: 50, maxMs: 1_000 };
const NO_CONTENTS = new Uint8Array(0);
/** Transient errors, which a retry may overcome. */
const TRANSIENT_CODES = new Set([
  "NOT_LEADER",
  "OVERLOADED",
  "NODE_UNREACHABLE",
  "CALL_TIMED_OUT",
  "SERVICE_UNKNOWN",
]);
/** The transient errors which guarantee that the write had no effect. */
const WITHOUT_EFFECT = new Set(["OVERLOADED", "SERVICE_UNKNOWN"]);

interface RetryOptions {
  readonly deadlineMs?: number;
  readonly onFailed?: (code: string) => void;
}

const requestCodec = message<MetadataWriteRequest>({
  kind: field(1, stringEnum("put", "delete")),
  name: field(2, string),
  expectedVersion: field(3, uint),
  contents: field(4, bytes),
});

const resultCodec = message<AppliedMetadataWrite>({
  isWritten: field(1, bool),
  version: field(2, uint),
  appliedIndex: field(3, uint),
});

/**
 * Gives every node access to the metadata documents. Reads are local, and writes are forwarded to
 * the leader.
 *
 * If a write's outcome is unknown because the leader was lost, the write is retried. Its expected
 * version prevents it from applying twice, and it counts as successful if the document already
 * holds what the first attempt wrote.
 */
export class ReplicatedMetadata implements Metadata {
  readonly #options: ReplicatedMetadataOptions;
  #isClosed = false;

  constructor(options: ReplicatedMetadataOptions) {
    this.#options = options;
    options.calls.register(METADATA_WRITE_SERVICE, async (payload) => {
      const request = decode(requestCodec, payload);
      return encode(resultCodec, await options.group.request(request));
    });
  }

  async get(name: string): Promise<MetadataDocument | undefined> {
    return this.#options.group.get(name);
  }

  async getLatest(name: string): Promise<MetadataDocument | undefined> {
    await this.#retry(async () => {
      await this.#options.log.readIndex();
    });
    return this.#options.group.get(name);
  }

  async list(prefix: string): Promise<readonly string[]> {
    return this.#options.group.list(prefix);
  }

  put(name: string, contents: Uint8Array, expectedVersion: number): Promise<MetadataWriteResult> {
    assert(contents.length <= METADATA_CONTENTS_BYTES_MAX, "a metadata document is small");
    return this.#write({ kind: "put", name, expectedVersion, contents });
  }

  delete(name: string, expectedVersion: number): Promise<MetadataWriteResult> {
    return this.#write({ kind: "delete", name, expectedVersion, contents: NO_CONTENTS });
  }

  watch(name: string, callback: (document: MetadataDocument | undefined) => void): () => void {
    return this.#options.group.watch(name, callback);
  }

  /** Stops the retries of callers that are still waiting. */
  close(): void {
    this.#isClosed = true;
  }

  async #write(request: MetadataWriteRequest): Promise<MetadataWriteResult> {
    let isDoubtful = false;
    const transferMs = request.contents.length / BYTES_PER_MS_MIN;
    const result = await this.#retry(() => this.#attempt(request, ATTEMPT_MS + transferMs), {
      deadlineMs: DEADLINE_MS + 2 * transferMs,
      onFailed(code) {
        isDoubtful ||= !WITHOUT_EFFECT.has(code);
      },
    });
    const { isWritten, version } = result;
    if (isWritten || !isDoubtful || !this.#isOwnEffect(request, version)) {
      return { isWritten, version };
    }
    return { isWritten: true, version };
  }

  /**
   * Sends a write to the current leader once. Resolves when this node has applied the outcome too,
   * or has waited `timeoutMs` for that.
   */
  async #attempt(request: MetadataWriteRequest, timeoutMs: number): Promise<AppliedMetadataWrite> {
    const { log, group, calls, nodeId } = this.#options;
    if (log.isLeader) return group.request(request);
    const { leaderNode } = log;
    if (leaderNode === undefined || leaderNode === nodeId) throw leaderless();
    const target = { nodeId: leaderNode, service: METADATA_WRITE_SERVICE };
    const reply = await calls.call(target, encode(requestCodec, request), { timeoutMs });
    const result = decode(resultCodec, reply);
    // The wait needs a timeout, because this node may be cut off from the others.
    await withTimeout(this.#options.scheduler, timeoutMs, group.whenApplied(result.appliedIndex));
    return result;
  }

  /** Whether the document is in exactly the state that this request would have produced. */
  #isOwnEffect(request: MetadataWriteRequest, version: number): boolean {
    const document = this.#options.group.get(request.name);
    if (request.kind === "delete") return version === 0 && document === undefined;
    if (version !== request.expectedVersion + 1 || document?.version !== version) return false;
    return isSame(document.contents, request.contents);
  }

  /** Retries transient failures with backoff until the deadline. */
  async #retry<T>(
    attempt: () => Promise<T>,
    { deadlineMs = DEADLINE_MS, onFailed }: RetryOptions = {},
  ): Promise<T> {
    const { clock, scheduler } = this.#options;
    const endMs = clock.monotonicMs() + deadlineMs;
    for (let retries = 0; ; retries++) {
      try {
        return await attempt();
      } catch (error) {
        const code = (error as { code?: string }).code ?? "";
        const pauseMs = backoffMs(BACKOFF, retries);
        const isLate = clock.monotonicMs() + pauseMs >= endMs;
        if (!TRANSIENT_CODES.has(code) || isLate || this.#isClosed) throw error;
        onFailed?.(code);
        await sleep(scheduler, pauseMs);
      }
    }
  }
}

function isSame(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, index) => byte === right[index]);
}

function leaderless(): ClusterError {
  return new ClusterError("NOT_LEADER", "The metadata group has no leader that is known here");
}
