import { sleep } from "#async/sleep";
import type { InvocationId } from "#core/model/index";
import type { InvocationHandover, InvokerHost } from "#runtime/invoker/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { LeaderServices } from "./leader-services.ts";
import type { UnusedLimitGrants } from "./paused-services.ts";
import { readStoredAttempt } from "./stored-attempt.ts";

/**
 * Poll interval for handlers that an earlier leader left running. They get five seconds to end; the
 * new leader waits `BUSY_POLLS_MAX` polls, which is slightly longer.
 */
const BUSY_POLL_MS = 50;
const BUSY_POLLS_MAX = 120;
/**
 * Stored invocations are read in pages of this size. While the invoker is full, the pause between
 * checks is at least `CAPACITY_POLL_MS`.
 */
const PAGE_ROWS = 256;
const CAPACITY_POLL_MS = 100;
/**
 * A scan of the store also reads invocations for which the invoker has no capacity yet. To limit
 * that waste, the next scan is delayed by 1 ms for every this many of them, unless a new queue
 * waits for it.
 */
const PUT_BACK_PER_MS = 2;

/** Dependencies of the functions that recover attempts. */
export interface AttemptRecoveryContext {
  readonly leader: InvokerHost;
  readonly services: LeaderServices;
  readonly store: PartitionStore;
  readonly unusedGrants: UnusedLimitGrants;
  /** Returns true if the attempts of a service should start now. */
  includes(service: string): boolean;
  /** Returns true once the leadership has ended. */
  isClosed(): boolean;
}

/**
 * Starts an attempt for each invocation that is stored as running. If an earlier leader is still
 * alive and running an invocation's handler, the new attempt waits for that handler to end.
 */
export async function recoverAttempts(recovery: AttemptRecoveryContext): Promise<void> {
  const { services, leader } = recovery;
  const tables = services.tables(leader.partitionId);
  const busy = await services.busyElsewhere(leader.partitionId);
  const waiting: InvocationId[] = [];
  for await (const id of tables.invoked()) {
    if (recovery.isClosed()) return;
    if (busy.has(id)) waiting.push(id);
    else await recoverAttempt(recovery, id);
  }
  if (waiting.length > 0) await recoverWhenIdle(recovery, waiting);
}

/**
 * Passes running invocations from the store to the invoker as it gains capacity. The invoker left
 * them in the store because it was full.
 */
export async function startAttemptsLeftInStore(recovery: AttemptRecoveryContext): Promise<void> {
  const { services, store, leader, isClosed } = recovery;
  const { invoker, clock, scheduler, random } = services;
  // Add jitter to the polling. Otherwise the same partition would always poll first and take all of
  // the invoker's free capacity.
  const pause = () => sleep(scheduler, CAPACITY_POLL_MS + random.nextBelow(CAPACITY_POLL_MS));
  invoker.stored.setReader(leader, (id, wokenBy) => {
    recoverAttempt(recovery, id, { wokenBy }).catch((error: unknown) => {
      if (!isClosed()) services.onLeaderFailed(leader.partitionId, error);
    });
  });
  let putBack = 0;
  do {
    const nextPassMs = clock.monotonicMs() + putBack / PUT_BACK_PER_MS;
    do await pause();
    while (clock.monotonicMs() < nextPassMs && !isClosed() && !invoker.stored.hasNewQueue(leader));
    putBack = 0;
    // Begin only when there is capacity, so that the scan includes all that were stored until then.
    while (!isClosed() && !invoker.stored.wantsMore(leader)) await pause();
    if (isClosed()) return;
    invoker.stored.beginPass(leader);
    await services.flush();
    let ids: InvocationId[] = [];
    do {
      if (isClosed()) return;
      ids = await services.tables(leader.partitionId).invokedAfter(ids.at(-1), PAGE_ROWS);
      const stored = ids.filter((id) => !invoker.has(id));
      if (isClosed()) return;
      store.trim();
      await store.invocations.preload(stored);
      for (const id of stored) {
        while (!isClosed() && !invoker.stored.wantsMore(leader)) await pause();
        if (isClosed()) return;
        await recoverAttempt(recovery, id, { isFromPass: true });
        if (!invoker.has(id)) putBack++;
      }
    } while (ids.length > 0);
  } while (invoker.stored.endPass(leader));
}

async function recoverWhenIdle(
  recovery: AttemptRecoveryContext,
  ids: readonly InvocationId[],
): Promise<void> {
  const { services, leader } = recovery;
  let waiting = ids;
  for (let poll = 1; waiting.length > 0 && !recovery.isClosed(); poll++) {
    await sleep(services.scheduler, BUSY_POLL_MS);
    const isLast = poll >= BUSY_POLLS_MAX;
    const busy = isLast ? new Set() : await services.busyElsewhere(leader.partitionId);
    for (const id of waiting) if (!busy.has(id)) await recoverAttempt(recovery, id);
    waiting = waiting.filter((id) => busy.has(id));
  }
}

async function recoverAttempt(
  recovery: AttemptRecoveryContext,
  id: InvocationId,
  origin: Pick<InvocationHandover, "isFromPass" | "wokenBy"> = {},
): Promise<void> {
  const { services, store, leader } = recovery;
  const isOwnGrant = (index: number) => services.invoker.stored.isOwnGrant(leader, index);
  const read = () => store.readStored((state) => readStoredAttempt(state, id, isOwnGrant));
  // No log record may be applied between reading the status and passing the invocation to the
  // invoker.
  let stored = read();
  for (; stored instanceof Promise; stored = read()) await stored;
  // An attempt that has just ended is still stored as running, until its report is applied.
  if (services.invoker.has(id) || stored === undefined || recovery.isClosed()) return;
  const { token, metadata, isPausing, pin } = stored.status;
  if (!recovery.includes(metadata.target.service)) return;
  if (origin.wokenBy === "operator" && stored.waitsFor !== "retry") return;
  if (isPausing === true) {
    // A pause was requested for the end of the current step. That step ended with the old leader,
    // so pause the invocation now.
    const pause = { kind: "pause", cause: undefined, isAskedFor: true } as const;
    leader.report(id, token, [pause], metadata.target);
    return;
  }
  const { target, hasClaims } = metadata;
  const mustAsk = hasClaims === true || leader.isLimited(target);
  const grant = recovery.unusedGrants.take(id, token) ?? stored.grant;
  const wait = grant === undefined ? { mustAsk, waitsFor: stored.waitsFor } : { grant };
  const pinnedId = pin?.deploymentId;
  services.invoker.invoke(leader, {
    invocationId: id,
    token,
    target,
    pinnedId,
    ...origin,
    ...wait,
  });
}
