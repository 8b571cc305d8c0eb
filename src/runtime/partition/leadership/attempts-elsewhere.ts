import { sleep } from "#async/sleep";
import type { InvocationId } from "#core/model/index";
import type { BusyHandlers } from "./busy-handlers.ts";
import type { LeaderServices } from "./leader-services.ts";

/** The leader asks this often at first, when most attempts end, and less often later. */
const POLL_MS = { early: 50, late: 250 } as const;
/**
 * Handlers that an earlier leader has abandoned get five seconds to end, from when it steps down.
 * This is a bit more.
 */
const ABANDONED_MS = 6_000;
/** A node that is silent for this long counts as lost, together with its attempts. */
const SILENT_MS_MAX = 10_000;
/**
 * A node that shows signs of life, but whose answers do not get through, is waited for this long.
 * Its link may be too thin ever to deliver a result.
 */
const UNANSWERED_MS_MAX = 60_000;
/**
 * While a node is silent, the leader waits only for the steps that have run for this long. It
 * repeats younger ones immediately, since the node is more often lost than paused.
 */
const LONG_STEP_MS = 3_000;
/**
 * An earlier leader that has not noticed the change yet, or is very busy, gets this long. Only its
 * answer names the steps that the log lacks, and these repeat afterwards.
 */
const FIRST_ANSWER_MS_MAX = 10_000;

/**
 * Tells a new leader which invocations still have an attempt of an earlier one, on this node or
 * another. It asks the partition's replicas until none is left.
 *
 * The answers only avoid repeats. If the leader starts such an invocation all the same, its fence
 * ends the earlier attempt (`attempt-reports.ts`).
 */
export class AttemptsElsewhere {
  readonly #partitionId: number;
  readonly #services: LeaderServices;
  readonly #answers = new Map<number, BusyHandlers & { readonly atMs: number }>();
  #ids: ReadonlySet<InvocationId> | undefined;
  /** The time since which each node has not said which attempts it has. */
  readonly #unansweredSinceMs = new Map<number, number>();
  /** The time at which each node first answered that it does not lead. */
  readonly #steppedDownMs = new Map<number, number>();
  /** The nodes that may still say which attempts they have, each with its `awaitedStepMs`. */
  #awaited: ReadonlyMap<number, number> = new Map();
  /** The node that has listed each carried attempt. */
  readonly #carriers = new Map<InvocationId, number>();
  #round = Promise.withResolvers<void>();
  #isClosed = false;

  constructor(partitionId: number, services: LeaderServices) {
    this.#partitionId = partitionId;
    this.#services = services;
  }

  /** Before the first answers, any invocation may have such an attempt. */
  has(id: InvocationId): boolean {
    return this.#ids?.has(id) ?? true;
  }

  /** Unlike `isEmpty`, this is false before the first answers. */
  get hasAny(): boolean {
    return (this.#ids?.size ?? 0) > 0;
  }

  get isEmpty(): boolean {
    return this.#ids?.size === 0;
  }

  /**
   * While a node has not said which attempts it has, and may still do so, the leader waits for the
   * steps that have run for this long. Otherwise this is undefined.
   */
  get awaitedStepMs(): number | undefined {
    return this.#awaited.size === 0 ? undefined : Math.min(...this.#awaited.values());
  }

  /** True if such a node may have the invocation's attempt, since no other one has listed it. */
  isAwaited(id: InvocationId): boolean {
    const carrier = this.#carriers.get(id);
    return carrier === undefined ? this.#awaited.size > 0 : this.#awaited.has(carrier);
  }

  /** Resolves once `has` is based on answers. */
  async whenKnown(): Promise<void> {
    if (this.#ids === undefined) await this.#round.promise;
  }

  /** Resolves after the next answers. Call it only if `has` or `isAwaited` gives a reason. */
  nextRound(): Promise<void> {
    return this.#round.promise;
  }

  /** Asks until no attempt is left. */
  async watch(): Promise<void> {
    const { clock, scheduler, invoker } = this.#services;
    const startMs = clock.monotonicMs();
    invoker.carried.setElsewhere(this.#partitionId, { attempts: new Map(), locks: undefined });
    while (!this.#isClosed) {
      const isSure = await this.#ask();
      const nowMs = clock.monotonicMs();
      const waitedMs = nowMs - startMs;
      if (this.#isClosed) return;
      const answers = [...this.#answers.values()];
      const attempts = new Map(
        answers.flatMap(({ carried, deployments }) => carried.map((id) => [id, deployments?.[id]])),
      );
      if (isSure || this.#ids !== undefined || waitedMs >= FIRST_ANSWER_MS_MAX) {
        const abandoned = [...this.#answers].flatMap(([node, { ids }]) =>
          nowMs - (this.#steppedDownMs.get(node) ?? startMs) < ABANDONED_MS ? ids : [],
        );
        this.#ids = new Set([...attempts.keys(), ...abandoned]);
        const locks = answers.flatMap((answer) => answer.locks);
        const isOver = this.isEmpty && locks.length === 0 && this.#awaited.size === 0;
        invoker.carried.setElsewhere(this.#partitionId, isOver ? "none" : { attempts, locks });
        this.#endRound();
        if (isOver) break;
      } else invoker.carried.setElsewhere(this.#partitionId, { attempts, locks: undefined });
      await sleep(scheduler, waitedMs < ABANDONED_MS ? POLL_MS.early : POLL_MS.late);
    }
    this.#carriers.clear();
  }

  close(): void {
    this.#isClosed = true;
    this.#services.invoker.carried.setElsewhere(this.#partitionId, "none");
    this.#endRound();
  }

  #endRound(): void {
    this.#round.resolve();
    this.#round = Promise.withResolvers();
  }

  /** Asks all replicas. Resolves with false if a node that is alive may have more to say. */
  async #ask(): Promise<boolean> {
    const { clock, nodeId, holderNodes, busyHandlersOf, silentMsOf } = this.#services;
    const nodes = new Set([nodeId, ...holderNodes(this.#partitionId), ...this.#answers.keys()]);
    let isSure = true;
    const awaited = new Map<number, number>();
    const ask = async (node: number): Promise<void> => {
      const answer = await busyHandlersOf(node, this.#partitionId);
      const nowMs = clock.monotonicMs();
      if (answer !== undefined) this.#answers.set(node, { ...answer, atMs: nowMs });
      for (const id of answer?.carried ?? []) this.#carriers.set(id, node);
      // A node that has just thawed lists its attempts only once it has stepped down.
      if (answer?.isLeading === false) {
        if (!this.#steppedDownMs.has(node)) this.#steppedDownMs.set(node, nowMs);
        this.#unansweredSinceMs.delete(node);
        return;
      }
      const silentMs = answer === undefined ? silentMsOf(node) : 0;
      const known = this.#answers.get(node);
      const sinceMs = this.#unansweredSinceMs.get(node) ?? nowMs;
      this.#unansweredSinceMs.set(node, sinceMs);
      const mayReturn = silentMs < SILENT_MS_MAX && nowMs - sinceMs < UNANSWERED_MS_MAX;
      isSure &&= silentMs > 0;
      const hasNone = known?.isLeading === false && known.carried.length === 0;
      if (mayReturn && !hasNone) awaited.set(node, silentMs > 0 ? LONG_STEP_MS : 0);
      const isStale =
        !(hasNone && known.locks.length === 0) && nowMs - (known?.atMs ?? nowMs) > SILENT_MS_MAX;
      if (!mayReturn) this.#answers.delete(node);
      else if (isStale) this.#keepOnlySteps(node);
    };
    await Promise.all([...nodes].map(ask));
    this.#awaited = awaited;
    return isSure;
  }

  /** An old answer holds up only the invocations whose steps would repeat. */
  #keepOnlySteps(node: number): void {
    const known = this.#answers.get(node);
    const carried = known?.withSteps ?? [];
    const kept = new Set(carried);
    const locks = known?.locks.filter(([, holder]) => kept.has(holder)) ?? [];
    if (known === undefined || kept.size === 0) this.#answers.delete(node);
    else this.#answers.set(node, { ...known, carried, locks });
  }
}
