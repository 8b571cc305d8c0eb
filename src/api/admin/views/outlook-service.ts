/**
 * Gathers upcoming timers and schedules, and recent changes. Clients that ask at about the same
 * time share one result.
 */

import { withTimeout } from "#async/sleep";
import { systemScheduler } from "#async/timers";
import { decodeJson } from "#base/json-bytes";
import type { AuditRow } from "#core/api-types/audit";
import type { FailingSchedule, RecentChange, StartPageOutlook } from "#core/api-types/overview";
import { formatRfc3339, type ScheduleStatus } from "#core/model/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import type { ClientVisibility } from "#security/permissions/view";
import type { AdminServices } from "../admin-services.ts";
import { findAuditEntries } from "../routes/audit-search.ts";
import type { SleepCountsQuery, UpcomingSleepCounts } from "./coming-timers.ts";
import { queryPartition } from "./inspectors.ts";
import {
  changesOfBulkOperations,
  changesOfDeployments,
  changesOfReleases,
  changesOfRules,
  changesOfSchedules,
  changesOfSettings,
  listNotableReleases,
  mergeAuditEntries,
} from "./recent-changes.ts";
import {
  countScheduledCalls,
  findFailingSchedules,
  findNextSchedules,
} from "./schedule-outlook.ts";

const MINUTE_MS = 60_000;
const MINUTES = 30;
const SCHEDULES_MAX = 10_000;
const NO_PAYLOAD = new Uint8Array(0);
const CHANGES_MAX = 50;
const CHANGES_MS = 7 * 24 * 60 * MINUTE_MS;
const AUDIT_ENTRIES = 200;
/**
 * Share of a CPU core that recomputing the overview of upcoming work and recent changes may use.
 * `KEPT_MS_MIN` and `KEPT_MS_MAX` bound the time between two computations.
 */
const SHARE = 0.005;
const KEPT_MS_MIN = 1_000;
const KEPT_MS_MAX = 30_000;
/**
 * Failing schedules are cached only briefly: they are urgent, and cheap to find unless there are
 * thousands of schedules.
 */
const FAILING_KEPT_MS = 4_000;
const KEPT_MS_PER_SCHEDULE = 3;
/**
 * Timeout for each data source, so that a partition without a leader does not hold up the whole
 * response.
 */
const SOURCE_TIMEOUT_MS = 2_000;

interface Gathered {
  readonly outlook: StartPageOutlook;
  readonly entries: readonly AuditRow[];
}

/** The latest changes in the audit log, up to the entry with the number `last`. */
interface Audited {
  readonly last: number;
  readonly entries: readonly AuditRow[];
}

/** The failing schedules, or undefined if no read of the schedules has succeeded yet. */
type Failing = readonly FailingSchedule[] | undefined;

/**
 * The cached overview of upcoming work, and the cached failing schedules. Only unrestricted clients
 * share them, since they contain the error messages of schedules.
 */
interface Shared {
  whole?: {
    readonly gathered: Promise<Gathered>;
    readonly document: SchemaSnapshot["document"];
    untilMs: number;
  };
  failing?: { readonly found: Promise<Failing>; untilMs: number };
}

const newShared = (): Shared => ({});

/**
 * Serves `GET /stet/outlook`: upcoming timers and schedules, and recent changes. Clients without
 * access restrictions share one cached result. A data source that does not respond in time is left
 * out.
 */
export class ActivityOverviewService {
  #audited: Audited = { last: 0, entries: [] };
  #document: SchemaSnapshot["document"];
  #settings: readonly RecentChange[] = [];

  constructor({ document }: SchemaSnapshot) {
    this.#document = document;
  }

  /** Records changes of service settings. Must be called with every new version of the registry. */
  noteRegistry({ document }: SchemaSnapshot, nowMs: number): void {
    const changes = changesOfSettings(this.#document, document, Math.floor(nowMs));
    this.#settings = [...changes, ...this.#settings].slice(0, CHANGES_MAX);
    this.#document = document;
  }

  /**
   * Returns the upcoming timers and schedules, and the recent changes, that a client may see.
   *
   * @param services the admin API's dependencies, restricted to what the client may see. A
   *   restricted client gets only its own schedules
   */
  async answer(
    services: AdminServices,
    { limits, seesAudit }: ClientVisibility,
  ): Promise<StartPageOutlook> {
    if (limits !== undefined) return (await this.#gather(services, true)).outlook;
    const [{ outlook: kept, entries }, failing] = await Promise.all([
      this.#share(services),
      this.#findFailing(services),
    ]);
    const outlook = { ...kept, failing_schedules: failing ?? kept.failing_schedules };
    if (!seesAudit) return outlook;
    return {
      ...outlook,
      changes: latest(mergeAuditEntries(outlook.changes, entries), outlook.as_of),
    };
  }

  #share(services: AdminServices): Promise<Gathered> {
    const startMs = performance.now();
    const shared = services.caches.of(this, newShared);
    const { whole } = shared;
    if (whole?.document === this.#document && startMs < whole.untilMs) return whole.gathered;
    const gathered = this.#gather(services, false).finally(() => {
      const keptMs = Math.max(KEPT_MS_MIN, (performance.now() - startMs) / SHARE);
      kept.untilMs = performance.now() + Math.min(KEPT_MS_MAX, keptMs);
    });
    const kept = { gathered, document: this.#document, untilMs: Number.POSITIVE_INFINITY };
    shared.whole = kept;
    return gathered;
  }

  #findFailing(services: AdminServices): Promise<Failing> {
    const startMs = services.clock.nowMs();
    const shared = services.caches.of(this, newShared);
    const { failing } = shared;
    if (failing !== undefined && startMs < failing.untilMs) return failing.found;
    const last = failing?.found;
    const found = inTime(readSchedules(services)).then((all) => {
      kept.untilMs += all === undefined ? 2 * SOURCE_TIMEOUT_MS : all.length * KEPT_MS_PER_SCHEDULE;
      // If the read fails, keep the last result: a schedule must not seem recovered only because
      // the node is busy.
      return all === undefined ? last : findFailingSchedules(all);
    });
    const kept = { found, untilMs: startMs + FAILING_KEPT_MS };
    shared.failing = kept;
    return found;
  }

  async #gather(services: AdminServices, isLimited: boolean): Promise<Gathered> {
    const { clock, registry, rules, operations, inspection } = services;
    const nowMs = Math.floor(clock.nowMs());
    const span = { fromMs: nowMs - (nowMs % MINUTE_MS), minutes: MINUTES };
    const partitionIds = isLimited ? [] : inspection.allPartitionIds;
    const [schedules, operated, audited, ...timers] = await Promise.all([
      inTime(readSchedules(services)),
      isLimited ? undefined : inTime(operations.list()),
      isLimited ? undefined : inTime(this.#readAudit(services, nowMs - CHANGES_MS)),
      ...partitionIds.map((partitionId) => inTime(readTimers(services, partitionId, span))),
    ]);
    const known = schedules ?? [];
    const calls = countScheduledCalls(known, span);
    const steps = { from: formatRfc3339(span.fromMs), step_ms: MINUTE_MS };
    const sleeps = calls.counts.map((_, minute) =>
      timers.reduce((sum, each) => sum + (each?.counts[minute] ?? 0), 0),
    );
    const changes = isLimited
      ? []
      : [
          ...changesOfDeployments(registry.view().document),
          ...changesOfReleases(registry.view().document),
          ...this.#settings,
          ...changesOfRules(rules.view()),
          ...changesOfBulkOperations(operated ?? []),
        ];
    const as_of = formatRfc3339(nowMs);
    const hasAll = schedules !== undefined && known.length < SCHEDULES_MAX;
    const outlook = {
      as_of,
      timers: { ...steps, counts: sleeps },
      scheduled_calls: { ...steps, counts: calls.counts },
      is_whole: hasAll && [calls, ...timers].every((each) => each?.isWhole === true),
      next_schedules: findNextSchedules(known),
      failing_schedules: findFailingSchedules(known),
      changes: latest([...changes, ...changesOfSchedules(known)], as_of),
      releases: isLimited ? [] : listNotableReleases(registry.view().document, nowMs),
    };
    return { outlook, entries: audited?.entries ?? [] };
  }

  /**
   * Reads the changes from the audit log. Most entries are reads, so this caches the changes and
   * scans only new entries.
   */
  async #readAudit({ auditStore }: AdminServices, sinceMs: number): Promise<Audited> {
    const known = this.#audited;
    const last = (await auditStore.segments()).at(-1)?.last ?? 0;
    const { entries } = await findAuditEntries(auditStore, {
      limit: AUDIT_ENTRIES,
      after: known.last,
      before: last + 1,
      sinceMs,
      access: "change",
      result: "done",
    });
    this.#audited = {
      last: Math.max(last, known.last),
      entries: [...entries, ...known.entries].slice(0, AUDIT_ENTRIES),
    };
    return this.#audited;
  }
}

function latest(changes: readonly RecentChange[], now: string): readonly RecentChange[] {
  const oldest = formatRfc3339(Date.parse(now) - CHANGES_MS);
  return changes
    .filter(({ at }) => at >= oldest)
    .sort((left, right) => Number(left.at < right.at) - Number(left.at > right.at))
    .slice(0, CHANGES_MAX);
}

async function readSchedules({ schedules }: AdminServices): Promise<readonly ScheduleStatus[]> {
  const found: ScheduleStatus[] = [];
  for await (const page of schedules({})) {
    if (found.push(...page.map(withoutPayload)) >= SCHEDULES_MAX) break;
  }
  return found;
}

/** The overview shows no inputs, which could take gigabytes for all schedules together. */
function withoutPayload(status: ScheduleStatus): ScheduleStatus {
  const call = { ...status.definition.call, payload: NO_PAYLOAD };
  return { ...status, definition: { ...status.definition, call } };
}

async function readTimers(
  { inspection }: AdminServices,
  partitionId: number,
  span: SleepCountsQuery,
): Promise<UpcomingSleepCounts | undefined> {
  const answer = await queryPartition(inspection, "console.timers", { partitionId, ...span });
  return answer && decodeJson<UpcomingSleepCounts>(answer);
}

/** Resolves with `undefined` if the promise rejects or takes too long. */
function inTime<T>(promise: Promise<T>): Promise<T | undefined> {
  return withTimeout(systemScheduler, SOURCE_TIMEOUT_MS, promise).catch(() => undefined);
}
