import type { InvocationId } from "#core/model/index";
import type { InvokerStatus, KnownAttempt } from "#runtime/invoker/index";
import type { WatchReply, WatchRequest } from "./watch-codec.ts";

/** Asks the leader of a partition; undefined if that is this node by now. */
export type AskLeader = (request: WatchRequest) => Promise<WatchReply | undefined>;

/** A partition that another node leads. */
interface Watched {
  readonly attempts: Map<InvocationId, InvokerStatus>;
  readonly hasRows: boolean;
  session: string;
}

/** What was learned about a partition that another node leads. */
export interface LeaderNews {
  readonly partitionId: number;
  /** Last record that the leader had applied. */
  readonly appliedIndex: number;
  /** Rows that the leader told, if they were asked for. */
  readonly rows: readonly Uint8Array[];
  /** Rows that were told before do not count any more. */
  readonly isNew: boolean;
}

/** Follows what other leaders know better than the replicas of this node. */
export class LeaderWatch {
  readonly #ask: AskLeader;
  readonly #watched = new Map<number, Watched>();

  constructor(ask: AskLeader) {
    this.#ask = ask;
  }

  /** Attempts of partitions that have a replica here, and are led elsewhere. */
  attempts(): readonly KnownAttempt[] {
    return [...this.#watched].flatMap(([partitionId, { attempts }]) =>
      [...attempts].map(([invocationId, status]) => ({
        invocationId,
        partitionId,
        status: () => status,
      })),
    );
  }

  /** Forgets partitions that this node leads now. */
  keep(partitionIds: readonly number[]): void {
    for (const partitionId of this.#watched.keys()) {
      if (!partitionIds.includes(partitionId)) this.#watched.delete(partitionId);
    }
  }

  /**
   * Learns what has changed in a partition.
   *
   * @param wantsRows where this node has no replica
   */
  async learn(partitionId: number, wantsRows: boolean): Promise<LeaderNews | undefined> {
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
        // This node leads it now, and its own invoker knows.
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
