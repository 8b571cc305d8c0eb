import type { InvocationId } from "#core/model/index";
import type { InvocationAttemptStatus, TrackedInvocation } from "#runtime/invoker/index";
import type { IndexWatchReply, IndexWatchRequest } from "./watch-codec.ts";

/** Polls the leader of a partition. Resolves with undefined if this node has become the leader. */
export type PollLeader = (request: IndexWatchRequest) => Promise<IndexWatchReply | undefined>;

/** A partition that another node leads. */
interface Watched {
  readonly attempts: Map<InvocationId, InvocationAttemptStatus>;
  readonly hasRows: boolean;
  session: string;
}

/** The result of polling a partition that another node leads. */
export interface IndexWatchUpdate {
  readonly partitionId: number;
  /** Index of the last record that the leader had applied. */
  readonly appliedIndex: number;
  /** Rows that the leader sent, if they were requested. */
  readonly rows: readonly Uint8Array[];
  /** True if all rows received earlier are invalid. */
  readonly isNew: boolean;
}

/**
 * Polls the leaders on other nodes for data that this node lacks: attempt status, and the rows of
 * partitions without a local replica. `IndexWatchService` is the server side.
 */
export class IndexWatchClient {
  readonly #ask: PollLeader;
  readonly #watched = new Map<number, Watched>();

  constructor(ask: PollLeader) {
    this.#ask = ask;
  }

  /** Returns the attempts of partitions that have a local replica and a remote leader. */
  attempts(): readonly TrackedInvocation[] {
    return [...this.#watched].flatMap(([partitionId, { attempts }]) =>
      [...attempts].map(([invocationId, status]) => ({
        invocationId,
        partitionId,
        status: () => status,
      })),
    );
  }

  /**
   * Stops watching all partitions except the given ones, for example those that this node now leads
   * itself.
   */
  keep(partitionIds: readonly number[]): void {
    for (const partitionId of this.#watched.keys()) {
      if (!partitionIds.includes(partitionId)) this.#watched.delete(partitionId);
    }
  }

  /**
   * Polls the leader of a partition for changes.
   *
   * @param wantsRows true if this node has no replica of the partition
   */
  async learn(partitionId: number, wantsRows: boolean): Promise<IndexWatchUpdate | undefined> {
    const known = this.#watched.get(partitionId);
    const watched =
      known?.hasRows === wantsRows
        ? known
        : { attempts: new Map(), hasRows: wantsRows, session: "" };
    this.#watched.set(partitionId, watched);
    const rows: Uint8Array[] = [];
    let isNew = false;
    for (;;) {
      const { session } = watched;
      const reply = await this.#ask({ partitionId, session, wantsRows });
      if (reply === undefined) {
        // This node leads the partition now, so its own invoker has the attempts.
        this.#watched.delete(partitionId);
        return undefined;
      }
      if (reply.isNew) {
        isNew = true;
        watched.attempts.clear();
        rows.length = 0;
      }
      watched.session = reply.session;
      for (const { invocationId, status } of reply.attempts) {
        if (status === undefined) watched.attempts.delete(invocationId);
        else watched.attempts.set(invocationId, status);
      }
      if (reply.rows.length > 0) rows.push(reply.rows);
      const { appliedIndex } = reply;
      if (!reply.isMore) return { partitionId, appliedIndex, rows, isNew };
    }
  }
}
