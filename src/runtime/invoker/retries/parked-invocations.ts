import type { Clock } from "#base/clock";
import type {
  AttemptFailure,
  DeploymentId,
  InvocationId,
  InvocationTarget,
  IsScopeKeyDestroyed,
} from "#core/model/index";
import type { RetryPolicy } from "#runtime/schema/index";
import { ActiveInvocation, type ActiveInvocationDriver } from "../active-invocation.ts";
import type { Deadlines } from "../deadlines.ts";
import type { InvokerHost } from "../invoker-contract.ts";
import { InvocationLimits } from "../limits/invocation-limits.ts";
import {
  PARKED_FLOAT_COLUMNS,
  PARKED_INTEGER_COLUMNS,
  type ParkedRow,
  ParkedRows,
} from "./parked-rows.ts";
import { RetryBacklog } from "./retry-backlog.ts";

/**
 * Maximum of cached `Kind` objects (fields that parked invocations share) per service and
 * deployment. Beyond it, the cache is cleared.
 */
const KINDS_MAX = 1_024;

/** The fields that change when a retry is counted as failed. */
type Counts = Pick<
  ActiveInvocation,
  "attemptCount" | "budgetUsed" | "failuresSinceEntry" | "lastStartAtMs" | "nextRetryAtMs"
>;

/** The state that decides an invocation's retries, whether it is parked or not. */
export type RetryState = Counts &
  Pick<
    ActiveInvocation,
    | "partitionId"
    | "service"
    | "lastDeploymentId"
    | "retryPolicy"
    | "schemaVersion"
    | "keepsLimitSlots"
  >;

/** The fields that many parked invocations share. */
interface Kind {
  readonly host: InvokerHost;
  readonly target: InvocationTarget;
  readonly lastDeploymentId: DeploymentId | undefined;
  readonly lastServer: string | undefined;
  readonly lastFailure: AttemptFailure | undefined;
  readonly retryPolicy: RetryPolicy;
  readonly schemaVersion: number;
  readonly isLimited: boolean;
  readonly keepsLimitSlots: boolean;
}

/**
 * The non-numeric fields of a parked invocation. Invocations of one `Kind` without key and scope
 * share one instance.
 */
interface RowValue {
  readonly kind: Kind;
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly ownerScope: string | undefined;
}

interface Service {
  readonly backlog: RetryBacklog;
  readonly kinds: Map<string, RowValue>;
}

export interface ParkedInvocationsOptions {
  readonly driver: ActiveInvocationDriver;
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  /**
   * Counts a due retry as failed without sending it, and returns the delay until the next. Returns
   * undefined if the retry must really be sent.
   */
  shareFailure(retries: RetryState): number | undefined;
  /** Called when an invocation has left the table. It is backing off, but has no deadline yet. */
  onUnparked(active: ActiveInvocation): void;
  /** Starts the retry of an invocation that has just left the table. */
  retry(active: ActiveInvocation): void;
}

/**
 * Stores invocations that back off from an unreachable deployment as compact rows, instead of
 * objects with timers. A row holds all state that outlasts an attempt, and is turned back into an
 * `ActiveInvocation` before any operation on it.
 */
export class ParkedInvocations {
  readonly #parts: ParkedInvocationsOptions;
  readonly #rows = new ParkedRows<RowValue>();
  readonly #deployments = new Map<DeploymentId | undefined, Map<string, Service>>();

  constructor(parts: ParkedInvocationsOptions) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#rows.size;
  }

  has(id: InvocationId): boolean {
    return this.#rows.find(id) !== undefined;
  }

  countOf(deploymentId: DeploymentId | undefined, service: string): number {
    return this.#deployments.get(deploymentId)?.get(service)?.backlog.count ?? 0;
  }

  hasAny(deploymentId: DeploymentId | undefined): boolean {
    return this.#deployments.has(deploymentId);
  }

  /** Yields the number of parked invocations of each deployment, in one entry per service. */
  *counts(): Iterable<readonly [DeploymentId, number]> {
    for (const [id, services] of this.#deployments) {
      if (id !== undefined) for (const { backlog } of services.values()) yield [id, backlog.count];
    }
  }

  /** Stores a row for an invocation whose retry is due after this delay. */
  park(active: ActiveInvocation, delayMs: number): void {
    const { backlog, kinds } = this.#serviceOf(active);
    const value = rowValueOf(active, kinds);
    const row = this.#rows.add(backlog.listAfter(delayMs), active.invocationId, value);
    backlog.count++;
    this.#rows.setNumber(row, PARKED_FLOAT_COLUMNS.token, active.token);
    this.#rows.setNumber(row, PARKED_FLOAT_COLUMNS.failingSinceMs, active.failingSinceMs ?? 0);
    this.#writeCounts(row, active);
  }

  unpark(id: InvocationId): ActiveInvocation | undefined {
    const row = this.#rows.find(id);
    return row === undefined ? undefined : this.#unpark(row, id);
  }

  /** Unparks an invocation that waits for a deployment, preferably one whose retry is due. */
  unparkNext(
    deploymentId: DeploymentId | undefined,
  ): { readonly active: ActiveInvocation; readonly isDue: boolean } | undefined {
    const services = this.#deployments.get(deploymentId);
    const [first] = services ?? [];
    if (first === undefined) return undefined;
    const [name, service] = first;
    // Move the service to the end of the map, so that services are served round-robin.
    services?.delete(name);
    services?.set(name, service);
    const { firstDue } = service.backlog;
    const row = firstDue ?? (service.backlog.firstEarly as ParkedRow);
    return { active: this.#unpark(row), isDue: firstDue !== undefined };
  }

  /**
   * Returns a read-only copy of a parked invocation, which stays parked. Undefined if it is not
   * parked.
   */
  copyOf(id: InvocationId): ActiveInvocation | undefined {
    const row = this.#rows.find(id);
    return row === undefined ? undefined : this.#activeAt(row, id);
  }

  idsOf(selects: (host: InvokerHost) => boolean): Iterable<InvocationId> {
    return this.#rows.ids(({ kind }) => selects(kind.host));
  }

  idsOfDestroyed(isDestroyed: IsScopeKeyDestroyed): Iterable<InvocationId> {
    return this.#rows.ids(({ ownerScope }) => isDestroyed(ownerScope));
  }

  #serviceOf({ lastDeploymentId, service: name }: ActiveInvocation): Service {
    const services = this.#deployments.get(lastDeploymentId) ?? new Map<string, Service>();
    const known = services.get(name);
    if (known !== undefined) return known;
    const backlog = new RetryBacklog({
      rows: this.#rows,
      clock: this.#parts.clock,
      deadlines: this.#parts.deadlines,
      shareFailure: (row) => this.#shareFailure(row),
      retry: (row) => {
        const active = this.#unpark(row);
        this.#parts.retry(active);
        return active;
      },
    });
    const service = { backlog, kinds: new Map() };
    this.#deployments.set(lastDeploymentId, services.set(name, service));
    return service;
  }

  #shareFailure(row: ParkedRow): number | undefined {
    const retries = this.#retriesAt(row);
    const delayMs = this.#parts.shareFailure(retries);
    if (delayMs !== undefined) this.#writeCounts(row, retries);
    return delayMs;
  }

  #unpark(row: ParkedRow, id = this.#rows.idOf(row)): ActiveInvocation {
    const active = this.#activeAt(row, id);
    const { backlog } = this.#serviceOf(active);
    this.#rows.remove(row);
    if (--backlog.count === 0) {
      backlog.close();
      const services = this.#deployments.get(active.lastDeploymentId);
      services?.delete(active.service);
      if (services?.size === 0) this.#deployments.delete(active.lastDeploymentId);
    }
    this.#parts.onUnparked(active);
    return active;
  }

  #activeAt(row: ParkedRow, invocationId: InvocationId): ActiveInvocation {
    const { kind, key, scope, ownerScope } = this.#rows.valueAt(row);
    const token = this.#rows.number(row, PARKED_FLOAT_COLUMNS.token);
    const handover = { invocationId, token, target: { ...kind.target, key, scope } };
    const active = new ActiveInvocation(this.#parts.driver, kind.host, handover);
    const { partitionId: _, service: __, ...retries } = this.#retriesAt(row);
    Object.assign(active, retries);
    // Of the encryption context `owner`, restore only the scope, which selects the key. The next
    // attempt reads the rest from the store.
    if (ownerScope !== scope) active.owner = { scope: ownerScope };
    active.phase = "backing-off";
    active.hasRetryPlace = true;
    active.isFailing = true;
    active.failingSinceMs = this.#rows.number(row, PARKED_FLOAT_COLUMNS.failingSinceMs);
    if (kind.isLimited) active.limits = new InvocationLimits(active, this.#parts.deadlines);
    active.lastServer = kind.lastServer;
    active.lastFailure = kind.lastFailure;
    return active;
  }

  #retriesAt(row: ParkedRow): RetryState {
    const rows = this.#rows;
    const { kind } = rows.valueAt(row);
    const { host, lastDeploymentId, retryPolicy, schemaVersion, keepsLimitSlots } = kind;
    return {
      partitionId: host.partitionId,
      service: kind.target.service,
      lastDeploymentId,
      retryPolicy,
      schemaVersion,
      keepsLimitSlots,
      attemptCount: rows.integer(row, PARKED_INTEGER_COLUMNS.attemptCount),
      budgetUsed: rows.integer(row, PARKED_INTEGER_COLUMNS.budgetUsed),
      failuresSinceEntry: rows.integer(row, PARKED_INTEGER_COLUMNS.failuresSinceEntry),
      lastStartAtMs: rows.number(row, PARKED_FLOAT_COLUMNS.lastStartAtMs),
      nextRetryAtMs: rows.number(row, PARKED_FLOAT_COLUMNS.nextRetryAtMs),
    };
  }

  #writeCounts(row: ParkedRow, counts: Counts): void {
    const rows = this.#rows;
    rows.setInteger(row, PARKED_INTEGER_COLUMNS.attemptCount, counts.attemptCount);
    rows.setInteger(row, PARKED_INTEGER_COLUMNS.budgetUsed, counts.budgetUsed);
    rows.setInteger(row, PARKED_INTEGER_COLUMNS.failuresSinceEntry, counts.failuresSinceEntry);
    rows.setNumber(row, PARKED_FLOAT_COLUMNS.lastStartAtMs, counts.lastStartAtMs ?? 0);
    rows.setNumber(row, PARKED_FLOAT_COLUMNS.nextRetryAtMs, counts.nextRetryAtMs ?? 0);
  }
}

function rowValueOf(active: ActiveInvocation, kinds: Map<string, RowValue>): RowValue {
  const { target, host, lastDeploymentId, lastServer, lastFailure, retryPolicy } = active;
  const { schemaVersion, keepsLimitSlots } = active;
  const isLimited = active.limits !== undefined;
  const limits = `${isLimited} ${keepsLimitSlots}`;
  const handler = `${target.serviceType} ${target.handlerType} ${target.handler} ${limits}`;
  const name = `${host.partitionId} ${schemaVersion} ${handler} ${lastFailure?.failure.message}`;
  let shared = kinds.get(name);
  if (shared?.kind.host !== host || shared.kind.retryPolicy !== retryPolicy) {
    const failed = { lastDeploymentId, lastServer, lastFailure, keepsLimitSlots };
    const kind = { host, target, retryPolicy, schemaVersion, isLimited, ...failed };
    shared = { kind, key: undefined, scope: undefined, ownerScope: undefined };
    if (kinds.size >= KINDS_MAX) kinds.clear();
    kinds.set(name, shared);
  }
  const { key, scope } = target;
  const ownerScope = active.owner.scope;
  if (key === undefined && scope === undefined && ownerScope === undefined) return shared;
  return { kind: shared.kind, key, scope, ownerScope };
}
