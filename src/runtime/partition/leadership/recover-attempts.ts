import { sleep } from "#async/sleep";
import type { InvocationId } from "#core/model/index";
import type { InvokerHost } from "#runtime/invoker/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { LeaderServices } from "./leader-services.ts";
import type { UnusedGrants } from "./paused-services.ts";

/** Looks at handlers that an earlier leader has left at work; they get five seconds to end. */
const BUSY_LOOK_MS = 50;
const BUSY_LOOKS_MAX = 120;

/** What the recovery of attempts works with. */
export interface AttemptRecovery {
  readonly leader: InvokerHost;
  readonly services: LeaderServices;
  readonly store: PartitionStore;
  readonly unusedGrants: UnusedGrants;
  /** Whether the attempts of a service are to start now. */
  includes(service: string): boolean;
  /** The leadership has ended. */
  isClosed(): boolean;
}

/**
 * Starts an attempt for each invocation that is stored as running. An earlier leader that lives
 * may have handlers at work; nothing is started beside them.
 */
export async function recoverAttempts(recovery: AttemptRecovery): Promise<void> {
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

async function recoverWhenIdle(
  recovery: AttemptRecovery,
  ids: readonly InvocationId[],
): Promise<void> {
  const { services, leader } = recovery;
  let waiting = ids;
  for (let look = 1; waiting.length > 0 && !recovery.isClosed(); look++) {
    await sleep(services.scheduler, BUSY_LOOK_MS);
    const isLast = look >= BUSY_LOOKS_MAX;
    const busy = isLast ? new Set() : await services.busyElsewhere(leader.partitionId);
    for (const id of waiting) if (!busy.has(id)) await recoverAttempt(recovery, id);
    waiting = waiting.filter((id) => busy.has(id));
  }
}

async function recoverAttempt(recovery: AttemptRecovery, id: InvocationId): Promise<void> {
  const { services, store, leader } = recovery;
  const status = await store.readStored((state) => state.invocations.get(id));
  if (status?.kind !== "invoked" || recovery.isClosed()) return;
  const { token, metadata, isPausing } = status;
  if (!recovery.includes(metadata.target.service)) return;
  if (isPausing === true) {
    // The step that it was to pause after has ended with its leader.
    const pause = { kind: "pause", cause: undefined, isAskedFor: true } as const;
    leader.report(id, token, [pause], metadata.target);
    return;
  }
  const { target, hasClaims } = metadata;
  const mustAsk =
    hasClaims === true || (target.scope !== undefined && leader.isLimited(target.scope));
  const grant = recovery.unusedGrants.take(id, token);
  const limits = grant === undefined ? mustAsk && { mustAsk } : { grant };
  const pinnedId = status.pin?.deploymentId;
  services.invoker.invoke(leader, { invocationId: id, token, target, pinnedId, ...limits });
}
