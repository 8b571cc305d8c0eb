import type { InvocationId } from "#core/model/index";
import type { InvokerStatus, KnownAttempt } from "#runtime/invoker/index";

/** What the invoker knows of an invocation; no status if it has let go of it. */
export interface AttemptChange {
  readonly invocationId: InvocationId;
  readonly partitionId: number;
  readonly status: InvokerStatus | undefined;
}

/** A source of known attempts. */
export interface AttemptSource {
  /** Those of one partition, or all. */
  attempts(partitionId?: number): Iterable<KnownAttempt>;
}

/** Attempts that are looked at before the event loop serves others. */
const ATTEMPTS_AT_ONCE = 500;

/** Finds the attempts that have changed since it looked last. */
export class AttemptWatch {
  readonly #source: AttemptSource;
  #known = new Map<InvocationId, AttemptChange>();
  /** Attempts of the previous look that the present one has not come to. */
  #unvisited = new Map<InvocationId, AttemptChange>();
  #forgotten = new Set<InvocationId>();

  constructor(source: AttemptSource) {
    this.#source = source;
  }

  /** The next look finds this attempt, if there is one, whether it has changed or not. */
  forget(id: InvocationId): void {
    // Others are found anyway. The next look may be days away, so their ids must not gather.
    if (this.#known.has(id) || this.#unvisited.has(id)) this.#forgotten.add(id);
  }

  /** The invocation has ended, so no look has to report that its attempt is gone. */
  drop(id: InvocationId): void {
    this.#known.delete(id);
    this.#unvisited.delete(id);
    this.#forgotten.delete(id);
  }

  /** As `forget`, for all attempts of a partition. */
  forgetAll(partitionId: number): void {
    for (const attempts of [this.#known, this.#unvisited]) {
      for (const [id, attempt] of attempts) {
        if (attempt.partitionId === partitionId) this.#forgotten.add(id);
      }
    }
  }

  /** In pages, between which the event loop does other work. */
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
    // If one still counts as invoked, no node runs it any more.
    const gone = known
      .values()
      .map((attempt) => ({ ...attempt, status: undefined }))
      .toArray();
    while (gone.length > 0) yield gone.splice(-ATTEMPTS_AT_ONCE);
    known.clear();
  }
}

/** The next attempts, as they are now. */
function nextPage(attempts: Iterator<KnownAttempt>): AttemptChange[] {
  const page: AttemptChange[] = [];
  for (let next = attempts.next(); next.done !== true; next = attempts.next()) {
    if (page.push(withStatus(next.value)) === ATTEMPTS_AT_ONCE) break;
  }
  return page;
}

export function withStatus(attempt: KnownAttempt): AttemptChange {
  const { invocationId, partitionId } = attempt;
  return { invocationId, partitionId, status: attempt.status() };
}

function isSame(left: InvokerStatus | undefined, right: InvokerStatus | undefined): boolean {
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
