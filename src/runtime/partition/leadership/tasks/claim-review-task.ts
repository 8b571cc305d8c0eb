import { sleep } from "#async/sleep";
import type { InvocationId } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import { claimsNeedReview } from "#core/state-machine/flow-control/claim-review";
import { isLeaseInFuture } from "#core/state-machine/flow-control/leases";
import type { Claims } from "#core/state-machine/flow-control/tickets";
import { hasWaitsFeature } from "#core/state-machine/flow-control/wait-rule";
import { isTargetLimited } from "#core/state-machine/index";
import { LIMIT_CLAIMS_LAYOUT } from "#runtime/partition-store/rows/limit-rows";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";
import type { UnusedLimitGrants } from "../paused-services.ts";

/**
 * Invocations read between two pauses of the scan, which is also the most that one log record
 * reviews.
 */
const PAGE_ROWS = 256;
const PAGE_PAUSE_MS = 10;

/**
 * An invocation's id and its flow control state (claims). The claims are undefined if the id was
 * read from the index of running invocations.
 */
type Row = readonly [InvocationId, Claims | undefined];

/**
 * Scans the flow control state (claims) of a partition's invocations after an election, a change of
 * limits, or when paused services resume. Proposes a review for those that the current rules would
 * change; see `flow-control/claim-review.ts`. It also restarts the leases that began in the future,
 * so it scans when the clock is set back.
 */
export class LimitClaimReviewTask implements LeaderTask {
  readonly effectKinds = ["limits-changed"] as const;
  readonly #context: LeaderTaskContext;
  readonly #unusedGrants: UnusedLimitGrants;
  readonly #stopWatching: (() => void) | undefined;
  #isWalking = false;
  /**
   * True if another scan is needed, since the running scan may have passed rows that a change
   * affects.
   */
  #isDue = false;
  #isClosed = false;

  constructor(context: LeaderTaskContext, unusedGrants: UnusedLimitGrants) {
    this.#context = context;
    this.#unusedGrants = unusedGrants;
    this.#stopWatching = context.services.clock.onSetBack?.(() => this.start());
  }

  start(): void {
    this.#isDue = true;
    if (!this.#isWalking) this.#walkWhileDue().catch(this.#context.onError);
  }

  onEffect(): void {
    this.start();
  }

  onResume(): void {
    this.start();
  }

  close(): void {
    this.#isClosed = true;
    this.#stopWatching?.();
  }

  async #walkWhileDue(): Promise<void> {
    const { store, services, paused, partitionId } = this.#context;
    this.#isWalking = true;
    while (
      this.#isDue &&
      !this.#isClosed &&
      hasWaitsFeature(store) &&
      paused()?.released.size !== 0
    ) {
      this.#isDue = false;
      await services.flush();
      await this.#walk((after) => this.#readClaims(after));
      if (paused() === undefined) continue;
      await this.#walk(async (after) => {
        const ids = await services.tables(partitionId).invokedAfter(after, PAGE_ROWS);
        return ids.map((id) => [id, undefined]);
      });
    }
    this.#isWalking = false;
  }

  async #walk(readPage: (after: InvocationId | undefined) => Promise<readonly Row[]>) {
    for (let after: InvocationId | undefined; !this.#isClosed;) {
      const page = await readPage(after);
      if (page.length === 0) return;
      if ((await this.#rewindLeases(page)) && (await this.#review(page))) after = page.at(-1)?.[0];
      await sleep(this.#context.services.scheduler, PAGE_PAUSE_MS);
    }
  }

  async #readClaims(after: InvocationId | undefined): Promise<readonly Row[]> {
    const { services, partitionId } = this.#context;
    const page: Row[] = [];
    for await (const row of services.tables(partitionId).scan(LIMIT_CLAIMS_LAYOUT, after)) {
      if (page.push(row) === PAGE_ROWS) break;
    }
    return page;
  }

  async #rewindLeases(page: readonly Row[]): Promise<boolean> {
    const { services, apply } = this.#context;
    const nowMs = services.clock.nowMs();
    const leases = page.flatMap(([id, claims]) =>
      claims && isLeaseInFuture(claims, nowMs) ? id : [],
    );
    if (leases.length === 0 || !formatAllows(services.format(), "rewound-times")) return true;
    return await apply({ kind: "rewind-times", leases });
  }

  /**
   * Proposes the review of one page. Resolves with false if the log does not accept the record now.
   */
  async #review(page: readonly Row[]): Promise<boolean> {
    const { store, paused, apply } = this.#context;
    const holders = paused() === undefined || this.#isClosed ? [] : await this.#findHolders(page);
    // Read the resumed services only now, with no `await` before the proposal. The review then
    // frees only the slots of invocations that are still paused.
    const released = paused()?.released;
    const held = holders.flatMap(([id, service]) => (released?.has(service) === false ? id : []));
    const reviewed = page.flatMap(([id, claims]) =>
      claims !== undefined && claimsNeedReview(store.rules(), claims) ? id : [],
    );
    if (held.length + reviewed.length === 0) return true;
    const neverStarted = held.filter((id) => this.#unusedGrants.forget(id));
    return apply({ kind: "review-claims", reviewed, held, neverStarted });
  }

  /**
   * Returns the running and suspended invocations that may hold limit slots, with their services.
   */
  async #findHolders(page: readonly Row[]) {
    const { store } = this.#context;
    const rows = page.filter(
      ([, claims]) =>
        claims?.holdsSlots !== false || claims.tickets.some(({ purpose }) => purpose !== "kept"),
    );
    await store.invocations.preload(rows.map(([id]) => id));
    const found: (readonly [InvocationId, string])[] = [];
    for (const [id, claims] of rows) {
      const status = await store.readStored((state) => state.invocations.get(id));
      if (status?.kind !== "invoked" && status?.kind !== "suspended") continue;
      const { target, hasClaims } = status.metadata;
      const holdsDirectly = hasClaims !== true && isTargetLimited(store.rules(), target);
      if (claims !== undefined || holdsDirectly) found.push([id, target.service]);
    }
    return found;
  }
}
