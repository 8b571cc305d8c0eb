import { sleep } from "#async/sleep";
import type { InvocationId } from "#core/model/index";
import type { PartitionRequest } from "../../client.ts";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";
import { PASS_BOUND_QUERY, queryLeaderForList, WaitGraph } from "../wait-graph.ts";

/** A call that ends within this time costs no search. */
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 2_000;
/** The pause is this share of the time since a search last helped, so long waits cost little. */
const PAUSE_SHARE = 0.25;
const ROOTS_MAX = 200;

interface Wait {
  clients: number;
  sinceMs: number;
  dueMs: number;
}

/**
 * Keeps the bound of an app from holding up a call for which a client waits. That client may be a
 * job that holds a slot, and nothing in a plain request would tell.
 *
 * If none of the calls that the result depends on is under way, one of them starts without a slot.
 * So a waiting client adds one attempt to the app's load, even if it waits for a fan-out.
 */
export class AwaitedCallsTask implements LeaderTask {
  readonly #context: LeaderTaskContext;
  /** The calls that were searched least recently come first. */
  readonly #waits = new Map<InvocationId, Wait>();
  #deepAtMs = Number.NEGATIVE_INFINITY;
  #isPolling = false;
  #isClosed = false;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
  }

  /** Clients repeat their requests at a new leader, so there is nothing to recover. */
  start(): void {}

  close(): void {
    this.#isClosed = true;
  }

  /** Watches the call that a request waits for, until the reply settles. */
  watch(request: PartitionRequest, reply: Promise<unknown>): void {
    const { services, onError } = this.#context;
    const id = awaitedIdOf(request);
    if (id === undefined || !services.schema().appBounds?.size) return;
    const nowMs = services.clock.monotonicMs();
    const wait = this.#waits.get(id) ?? { clients: 0, sinceMs: nowMs, dueMs: nowMs + PAUSE_MS_MIN };
    wait.clients++;
    this.#waits.set(id, wait);
    const leave = () => {
      if (--wait.clients === 0) this.#waits.delete(id);
    };
    reply.then(leave, leave);
    if (!this.#isPolling) this.#poll().catch(onError);
  }

  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#waits.size > 0 && !this.#isClosed) {
      await sleep(this.#context.services.scheduler, PAUSE_MS_MIN);
      const roots = this.#takeDue();
      if (roots.length > 0 && !this.#isClosed) await this.#help(roots);
    }
    this.#isPolling = false;
  }

  #takeDue(): readonly (readonly [InvocationId, Wait])[] {
    const nowMs = this.#context.services.clock.monotonicMs();
    const all = this.#waits.entries().filter(([, { dueMs }]) => dueMs <= nowMs);
    const due = all.take(ROOTS_MAX).toArray();
    for (const [id, wait] of due) {
      wait.dueMs = nowMs + Math.min(PAUSE_MS_MAX, (nowMs - wait.sinceMs) * PAUSE_SHARE);
      this.#waits.delete(id);
      this.#waits.set(id, wait);
    }
    return due;
  }

  async #help(roots: readonly (readonly [InvocationId, Wait])[]): Promise<void> {
    const { services } = this.#context;
    const nowMs = services.clock.monotonicMs();
    // A deep search may read many rows, so it is rare, and only for waits that last.
    const isDeep = roots.some(
      ([, { sinceMs }]) => nowMs - Math.max(sinceMs, this.#deepAtMs) >= PAUSE_MS_MAX,
    );
    if (isDeep) this.#deepAtMs = nowMs;
    const ids = roots.map(([id]) => id);
    const graph = await WaitGraph.search(services, ids, isDeep, true);
    const passing = new Set<InvocationId>();
    for (const [root, wait] of roots) {
      const id = graph.heldUpByBound(root);
      if (id === undefined) continue;
      passing.add(id);
      wait.sinceMs = nowMs;
      wait.dueMs = nowMs;
    }
    await Promise.all(
      Array.from(
        Map.groupBy(passing, (id) => services.partitionOf(id)),
        ([partitionId, request]) =>
          queryLeaderForList(services, { partitionId, name: PASS_BOUND_QUERY, request }),
      ),
    );
  }
}

/** A tenant or an end user could wait for a whole backlog, so their requests do not count. */
function awaitedIdOf(request: PartitionRequest): InvocationId | undefined {
  if (request.kind === "attach-invocation" && !request.isRestricted) return request.invocationId;
  const isCall = request.kind === "append-invocation" && request.mode === "call";
  return isCall && !request.isRestricted ? request.request.id : undefined;
}
