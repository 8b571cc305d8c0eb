import { sleep } from "#async/sleep";
import type { InvocationId } from "#core/model/index";
import type { InvocationHandover, InvokerHost } from "#runtime/invoker/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { AttemptReports } from "./attempt-reports.ts";
import type { AttemptsElsewhere } from "./attempts-elsewhere.ts";
import type { LeaderServices } from "./leader-services.ts";
import { readOpenSteps } from "./open-steps.ts";
import type { UnusedLimitGrants } from "./paused-services.ts";
import { readStoredAttempt } from "./stored-attempt.ts";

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
  readonly elsewhere: AttemptsElsewhere;
  readonly reports: Pick<AttemptReports, "isInherited" | "hasPause" | "fence">;
  /** The invocations with a step that a node may still run, if it does not answer. */
  readonly doubtful: Set<InvocationId>;
  /** The invocations that start when the attempt of an earlier leader is over. */
  readonly deferred: Set<InvocationId>;
  onError(error: unknown): void;
  /** Returns true if the attempts of a service should start now. */
  includes(service: string): boolean;
  /** Returns true once the leadership has ended. */
  isClosed(): boolean;
}

/**
 * Starts an attempt for each invocation that is stored as running. Those that an earlier leader
 * still runs start later, when that attempt is over, and this function does not wait for them.
 */
export async function recoverAttempts(recovery: AttemptRecoveryContext): Promise<void> {
  const { elsewhere, doubtful } = recovery;
  await elsewhere.whenKnown();
  const waiting: InvocationId[] = [];
  for await (const id of runningInStore(recovery)) {
    if (recovery.isClosed()) return;
    // A node that lists an attempt now may stop answering later.
    const ageMs = elsewhere.has(id) ? 0 : elsewhere.awaitedStepMs;
    if (ageMs !== undefined && (await hasOpenStep(recovery, id, ageMs))) doubtful.add(id);
    if (!(await recoverAttempt(recovery, id))) waiting.push(id);
  }
  recoverWhenIdle(recovery, waiting).catch(recovery.onError);
}

/**
 * Passes running invocations from the store to the invoker as it gains capacity. The invoker left
 * them in the store because it was full.
 */
export async function startAttemptsLeftInStore(recovery: AttemptRecoveryContext): Promise<void> {
  const { services, leader, isClosed } = recovery;
  const { invoker, clock, scheduler, random } = services;
  // Add jitter to the polling. Otherwise the same partition would always poll first and take all of
  // the invoker's free capacity.
  const pause = () => sleep(scheduler, CAPACITY_POLL_MS + random.nextBelow(CAPACITY_POLL_MS));
  invoker.stored.setReader(leader, (id) => {
    recoverAttempt(recovery, id, { isGranted: true }).catch(recovery.onError);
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
    for await (const id of runningInStore(recovery)) {
      if (invoker.has(id)) continue;
      while (!isClosed() && !invoker.stored.wantsMore(leader)) await pause();
      if (isClosed()) return;
      const isOffered = await recoverAttempt(recovery, id, { isFromPass: true });
      // A node has listed the attempt late. The invoker forgets what a scan has not offered.
      if (!isOffered && !recovery.deferred.has(id))
        recoverWhenIdle(recovery, [id]).catch(recovery.onError);
      if (!invoker.has(id)) putBack++;
    }
    if (isClosed()) return;
  } while (invoker.stored.endPass(leader));
}

/**
 * Completes the pause of an invocation that this node's invoker does not have in memory. It first
 * waits until no earlier leader can have its attempt.
 * @param recovery includes no service, since the pause may have been withdrawn by then
 */
export async function completePause(
  recovery: AttemptRecoveryContext,
  id: InvocationId,
): Promise<void> {
  const { elsewhere, isClosed } = recovery;
  while (!isClosed() && (elsewhere.has(id) || elsewhere.isAwaited(id))) await elsewhere.nextRound();
  if (!isClosed()) await handOver(recovery, id, {});
}

/**
 * Yields the running invocations, without those in the table of retries. It loads them by pages,
 * since each read waits for a turn of the event loop, which is long on a busy node.
 */
async function* runningInStore(recovery: AttemptRecoveryContext): AsyncIterable<InvocationId> {
  const { services, store, leader, isClosed } = recovery;
  let after: InvocationId | undefined;
  do {
    if (isClosed()) return;
    const rows = await services.tables(leader.partitionId).runningAfter(after, PAGE_ROWS);
    after = rows.at(-1)?.id;
    const ids = rows.flatMap(({ id, isQueued }) => (isQueued ? [] : id));
    if (isClosed()) return;
    store.trim();
    await store.invocations.preload(ids);
    yield* ids;
  } while (after !== undefined);
}

async function recoverWhenIdle(
  recovery: AttemptRecoveryContext,
  ids: readonly InvocationId[],
): Promise<void> {
  const waiting = new Set(ids);
  for (const id of ids) recovery.deferred.add(id);
  while (waiting.size > 0 && !recovery.isClosed()) {
    if ([...waiting].every((id) => runsElsewhere(recovery, id)))
      await recovery.elsewhere.nextRound();
    for (const id of waiting) {
      if (!(await recoverAttempt(recovery, id))) continue;
      for (const set of [waiting, recovery.deferred, recovery.doubtful]) set.delete(id);
    }
  }
}

function runsElsewhere({ elsewhere, doubtful }: AttemptRecoveryContext, id: InvocationId): boolean {
  return elsewhere.has(id) || (doubtful.has(id) && elsewhere.isAwaited(id));
}

function hasOpenStep(
  { store, services }: AttemptRecoveryContext,
  id: InvocationId,
  ageMsMin: number,
): boolean | Promise<boolean> {
  const nowMs = services.clock.nowMs();
  return store.readStored((state) => {
    const status = state.invocations.get(id);
    if (status?.kind !== "invoked" || (status.retry?.dueAtMs ?? 0) > nowMs) return false;
    return readOpenSteps(state, id).some(
      (step) => Math.max(nowMs - step.appendedAtMs, 0) >= ageMsMin,
    );
  });
}

/** Resolves with false if the invocation has to wait for the attempt of an earlier leader. */
async function recoverAttempt(
  recovery: AttemptRecoveryContext,
  id: InvocationId,
  origin: Pick<InvocationHandover, "isFromPass" | "isGranted"> = {},
): Promise<boolean> {
  if (recovery.isClosed()) return true;
  if (runsElsewhere(recovery, id)) return false;
  await handOver(recovery, id, origin);
  return true;
}

async function handOver(
  recovery: AttemptRecoveryContext,
  id: InvocationId,
  origin: Pick<InvocationHandover, "isFromPass" | "isGranted">,
): Promise<void> {
  const { services, store, leader, reports } = recovery;
  const isOwnGrant = (index: number) => services.invoker.stored.isOwnGrant(leader, index);
  const read = () =>
    store.readStored((state) => {
      const found = readStoredAttempt(state, id, isOwnGrant);
      if (found === undefined) return undefined;
      const { target, hasClaims } = found.status.metadata;
      const mustAsk = hasClaims === true || leader.isLimited(target);
      const asksFirst = mustAsk && !found.waitsForLimits && reports.isInherited(found.status);
      return { ...found, mustAsk, openSteps: asksFirst ? readOpenSteps(state, id).length : 0 };
    });
  // No log record may be applied between reading the status and passing the invocation to the
  // invoker.
  let stored = read();
  for (; stored instanceof Promise; stored = read()) await stored;
  // An attempt that has just ended is still stored as running, until its report is applied.
  if (services.invoker.has(id) || stored === undefined || recovery.isClosed()) return;
  const { token, metadata, isPausing, pin, retry } = stored.status;
  if (reports.hasPause(id, token)) return;
  const takeGrant = () => recovery.unusedGrants.take(id, token) ?? stored.grant;
  if (isPausing === true) {
    // The pause waits for the end of an attempt, and none is left.
    const neverStarted = takeGrant() !== undefined || stored.waitsForLimits;
    const pause = { kind: "pause", cause: undefined, isAskedFor: true, neverStarted } as const;
    leader.report(id, token, [pause], metadata.target);
    return;
  }
  if (!recovery.includes(metadata.target.service)) return;
  const [{ target }, { mustAsk, openSteps }] = [metadata, stored];
  const grant = takeGrant();
  const wait = grant === undefined ? { mustAsk, waitsForLimits: stored.waitsForLimits } : { grant };
  if (openSteps > 0 && grant === undefined) {
    // The request to the limits would be this leader's first report, and hide the steps' loss.
    const { leadership, journal } = stored.status;
    const inherited = { openSteps, lastEvent: journal.lastEvent };
    void reports.fence(id, { token, leadership, inherited });
  }
  const pinnedId = pin?.deploymentId;
  services.invoker.invoke(leader, {
    invocationId: id,
    token,
    target,
    pinnedId,
    retry: retry && (services.encryption?.()?.decryptor.retry(retry) ?? retry),
    ...origin,
    ...wait,
  });
}
