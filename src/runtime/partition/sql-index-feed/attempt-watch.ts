import type { InvocationId } from "#core/model/index";
import type { InvocationAttemptStatus, TrackedInvocation } from "#runtime/invoker/index";

/** The invoker's status of an invocation. `status` is undefined if the invoker no longer has it. */
export interface AttemptChange {
  readonly invocationId: InvocationId;
  readonly partitionId: number;
  readonly status: InvocationAttemptStatus | undefined;
}

/** Lists the attempts that an invoker is tracking. */
export interface AttemptSource {
  /** Returns the attempts of one partition, or of all partitions. */
  attempts(partitionId?: number): Iterable<TrackedInvocation>;
}

/** Number of attempts examined before yielding to the event loop. */
const ATTEMPTS_AT_ONCE = 500;

/** Finds the attempts whose status has changed since its previous scan. */
export class AttemptWatch {
  readonly #source: AttemptSource;
  #known = new Map<InvocationId, AttemptChange>();
  /** Attempts from the previous scan that the current scan has not reached yet. */
  #unvisited = new Map<InvocationId, AttemptChange>();
  #forgotten = new Set<InvocationId>();

  constructor(source: AttemptSource) {
    this.#source = source;
  }

  /** Makes the next scan report this invocation's attempt, if any, even if it is unchanged. */
  forget(id: InvocationId): void {
    // Mark the id only if its attempt is tracked; the next scan reports untracked ones anyway.
    // Other ids would pile up, since that scan may be days away.
    if (this.#known.has(id) || this.#unvisited.has(id)) this.#forgotten.add(id);
  }

  /** Stops tracking an invocation that has ended, so no scan reports that its attempt is gone. */
  drop(id: InvocationId): void {
    this.#known.delete(id);
    this.#unvisited.delete(id);
    this.#forgotten.delete(id);
  }

  /** Makes the next scan report all attempts of a partition, even those that are unchanged. */
  forgetAll(partitionId: number): void {
    for (const attempts of [this.#known, this.#unvisited]) {
      for (const [id, attempt] of attempts) {
        if (attempt.partitionId === partitionId) this.#forgotten.add(id);
      }
    }
  }

  /**
   * Scans the attempts and yields the changed ones in pages, freeing the event loop between pages.
   */
  async *changes(): AsyncGenerator<readonly AttemptChange[]> {
    const known = this.#known;
    const forgotten = this.#forgotten;
    this.#unvisited = known;
    this.#known = new Map();
    this.#forgotten = new Set();
    const attempts = this.#source.attempts()[Symbol.iterator]();
    for (let page = nextPage(attempts); page.length > 0; page = nextPage(attempts)) {
      for (const attempt of page) this.#known.set(attempt.invocationId, attempt);
      yield page.filter(({ invocationId: id, status }) => {
        const before = known.get(id);
        known.delete(id);
        return before === undefined || forgotten.has(id) || !isSame(before.status, status);
      });
      await new Promise<void>((resolve) => setImmediate(resolve));
    }
    // The invoker no longer has the remaining attempts, so report them as gone. Their invocations
    // are not running, even if they are still stored as invoked.
    const gone = known
      .values()
      .map((attempt) => ({ ...attempt, status: undefined }))
      .toArray();
    while (gone.length > 0) yield gone.splice(-ATTEMPTS_AT_ONCE);
    known.clear();
  }
}

/** Returns the next page of attempts, with their current status. */
function nextPage(attempts: Iterator<TrackedInvocation>): AttemptChange[] {
  const page: AttemptChange[] = [];
  for (let next = attempts.next(); next.done !== true; next = attempts.next()) {
    if (page.push(toAttemptChange(next.value)) === ATTEMPTS_AT_ONCE) break;
  }
  return page;
}

export function toAttemptChange(attempt: TrackedInvocation): AttemptChange {
  const { invocationId, partitionId } = attempt;
  return { invocationId, partitionId, status: attempt.status() };
}

function isSame(
  left: InvocationAttemptStatus | undefined,
  right: InvocationAttemptStatus | undefined,
): boolean {
  return (
    left?.phase === right?.phase &&
    left?.retryCount === right?.retryCount &&
    left?.lastStartAtMs === right?.lastStartAtMs &&
    left?.nextRetryAtMs === right?.nextRetryAtMs &&
    left?.lastAttemptDeploymentId === right?.lastAttemptDeploymentId &&
    left?.lastAttemptServer === right?.lastAttemptServer &&
    left?.lastFailure === right?.lastFailure &&
    left?.lastAwaitingOn === right?.lastAwaitingOn &&
    left?.isFailing === right?.isFailing
  );
}
