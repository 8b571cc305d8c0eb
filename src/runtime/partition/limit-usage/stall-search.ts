/** Looks for stalled limits and groups in one partition that this node leads. */
import { ServerError } from "#core/errors/index";
import type { InvocationId, InvocationTarget } from "#core/model/index";
import { firstQueuedTicket } from "#core/state-machine/flow-control/coordinator/fair-queueing";
import { limitPathOfQueueNode } from "#core/state-machine/flow-control/coordinator/queue-names";
import { type LimitLevel, limitLevelsWithRules } from "#core/state-machine/flow-control/levels";
import { lackedResourceOf } from "#core/state-machine/flow-control/limit-tables";
import { levelsOf } from "#core/state-machine/flow-control/tickets";
import type { PartitionState } from "#core/state-machine/index";
import { CALL_GROUP_LAYOUT } from "#runtime/partition-store/rows/group-rows";
import type { InspectorClient } from "../inspection/inspectors.ts";
import type { CallStatus } from "./call-status.ts";
import { queryCallStatuses } from "./holder-queries.ts";
import { type CoordinatorReader, oldestWaitByLevel } from "./level-use.ts";
import { areSlotHoldersUnchanged, type LimitLevelGrants, readSlotGrants } from "./slot-holders.ts";
import { EXAMINED_HOLDERS_MAX, findStalledCalls, STALL_THRESHOLD_MS } from "./standstill.ts";

/** A limit path or a call group at which calls have made no progress for five minutes. */
export interface Stall {
  readonly kind: "limit" | "group";
  /** The path of the level, or the id of the group. */
  readonly name: string;
  readonly waiting: number;
  /** Time since which the oldest call has waited. */
  readonly sinceMs: number;
  readonly oldest: { readonly id: InvocationId; readonly target: InvocationTarget };
  readonly holderCount: number;
  /**
   * The first few slot holders, each with the call that it waits for. For a holder that has ended,
   * `call` is undefined.
   */
  readonly holders: readonly StalledHolder[];
}

export interface StalledHolder {
  readonly id: InvocationId;
  readonly call: CallStatus | undefined;
  readonly awaited: CallStatus | undefined;
}

/** Counts of one service's groups, and of the calls that wait in them. */
export interface CallGroupCounts {
  groups: number;
  waiting: number;
}

interface Candidate extends Pick<Stall, "kind" | "name" | "waiting"> {
  /** Resolves with the stall, or with undefined if the candidate is not stalled. */
  examine(): Promise<Stall | undefined>;
}

interface Holders {
  readonly ids: readonly InvocationId[];
  readonly count: number;
}

/** The search of a partition ends once it has found this many stalls. */
const STALLS_MAX = 10;
const NAMED_HOLDERS_MAX = 3;
/**
 * Most limit paths, and most call groups, that one round of the stall search examines, besides
 * known stalls. The next round continues after them.
 */
const CANDIDATES_MAX = 200;
/**
 * If a limit has more slot holders than a search remembers, the search result is reused for this
 * long.
 */
const REUSE_MS = 60_000;

/**
 * Searches one partition for stalls, one round per call of `run`. All times come from stored rows,
 * so a new leader finds a stall in its first round. The state kept between rounds only saves work.
 */
export class StallSearch {
  readonly #partitions: InspectorClient;
  readonly #coordinator: CoordinatorReader;
  /**
   * For each limit without free slots, the result of the last search for its slot holders. A limit
   * that granted a slot recently is skipped for a while.
   */
  #searched = new Map<string, LimitLevelGrants & { readonly atMs: number }>();
  readonly #after = { limit: "", group: 0 };
  stalls: readonly Stall[] = [];
  /** Group counts by service, as of the last round. */
  groups: ReadonlyMap<string, CallGroupCounts> = new Map();

  constructor(partitions: InspectorClient, coordinator: CoordinatorReader) {
    this.#partitions = partitions;
    this.#coordinator = coordinator;
  }

  async run(nowMs: number, hasGroups: boolean): Promise<void> {
    const known = new Map(this.stalls.map((stall) => [stall.name, stall]));
    const candidates = [
      ...(await this.#fullLevels(nowMs, known)),
      ...(hasGroups || this.groups.size > 0 ? await this.#busyGroups(nowMs, known) : []),
    ].sort((a, b) => Number(known.has(b.name)) - Number(known.has(a.name)));
    const stalls: Stall[] = [];
    for (const { name, examine } of candidates) {
      // If the check fails, for example because a partition has no leader, keep the previous
      // round's verdict on this candidate.
      const stall = await examine().catch((error: unknown) => {
        if (error instanceof ServerError) return known.get(name);
        throw error;
      });
      if (stall !== undefined && stalls.push(stall) === STALLS_MAX) break;
    }
    this.stalls = stalls;
  }

  async #fullLevels(nowMs: number, known: ReadonlyMap<string, Stall>): Promise<Candidate[]> {
    const full = await this.#coordinator.read((state) => longFullLevels(state, nowMs));
    this.#searched = new Map([...this.#searched].filter(([level]) => full.has(level)));
    const due = [...full.keys()].filter(
      (level) => nowMs - (this.#searched.get(level)?.newestMs ?? 0) >= STALL_THRESHOLD_MS,
    );
    const next = due
      .filter((level) => level > this.#after.limit)
      .sort()
      .slice(0, CANDIDATES_MAX);
    this.#after.limit = next[CANDIDATES_MAX - 1] ?? "";
    return [...new Set([...due.filter((level) => known.has(level)), ...next])].map((name) => {
      const about = { kind: "limit", name, waiting: full.get(name) ?? 0 } as const;
      return { ...about, examine: () => this.#examineLevel(about, nowMs) };
    });
  }

  async #examineLevel(about: Omit<Candidate, "examine">, nowMs: number) {
    const { name: level } = about;
    const { grants, newestMs } = await this.#grantsAt(level, nowMs);
    if (grants.length === 0 || nowMs - newestMs < STALL_THRESHOLD_MS) return undefined;
    const count = await this.#coordinator.read(({ flow }) => flow.slotsInUse(level));
    const ids = [...new Set(grants.map(({ invocationId }) => invocationId))];
    const holders = await this.#stillHolders({ ids, count }, nowMs);
    const head = holders && (await this.#coordinator.read((state) => oldestAt(state, level)));
    const oldest = head && (await this.#brief(head.id));
    return oldest && { ...about, ...holders, sinceMs: head.sinceMs, oldest };
  }

  async #grantsAt(level: string, nowMs: number): Promise<LimitLevelGrants> {
    const last = this.#searched.get(level);
    if (last !== undefined) {
      if (last.grants.length === EXAMINED_HOLDERS_MAX && nowMs - last.atMs < REUSE_MS) return last;
      if (await areSlotHoldersUnchanged(this.#coordinator, level, last.grants)) return last;
    }
    const search = {
      grantsMax: EXAMINED_HOLDERS_MAX,
      rowsMax: Infinity,
      recentMs: nowMs - STALL_THRESHOLD_MS,
    };
    const found = await readSlotGrants(this.#coordinator, level, search);
    this.#searched.set(level, { ...found, atMs: nowMs });
    return found;
  }

  /**
   * Counts all call groups, and returns some of those in which calls are queued behind an
   * invocation that has already started.
   */
  async #busyGroups(nowMs: number, known: ReadonlyMap<string, Stall>): Promise<Candidate[]> {
    const uses = new Map<string, CallGroupCounts>();
    const candidates: Candidate[] = [];
    const first = this.#after.group;
    let count = 0;
    for await (const [name, group] of (await this.#coordinator.tables()).scan(CALL_GROUP_LAYOUT)) {
      const { service, runner, followers, sources } = group;
      if (sources !== undefined) continue;
      const waiting = followers.length + group.waiting.length;
      const use = uses.get(service) ?? { groups: 0, waiting: 0 };
      uses.set(service, { groups: use.groups + 1, waiting: use.waiting + waiting });
      const oldestId = (followers[0] ?? group.waiting[0])?.id;
      if (runner === undefined || oldestId === undefined) continue;
      const index = count++ - first;
      if (!known.has(name) && (index < 0 || index >= CANDIDATES_MAX)) continue;
      const about = { kind: "group", name, waiting } as const;
      const ids = [runner.id];
      const examine = async () => {
        const oldest = await this.#brief(oldestId);
        if (oldest === undefined || nowMs - oldest.sinceMs < STALL_THRESHOLD_MS) return undefined;
        const holders = await this.#stillHolders({ ids, count: 1 }, nowMs);
        return holders && { ...about, ...holders, sinceMs: oldest.sinceMs, oldest };
      };
      candidates.push({ ...about, examine });
    }
    this.#after.group = first + CANDIDATES_MAX < count ? first + CANDIDATES_MAX : 0;
    this.groups = uses;
    return candidates;
  }

  async #stillHolders({ ids, count }: Holders, nowMs: number) {
    const calls = await findStalledCalls(this.#partitions, ids, nowMs);
    if (calls === undefined) return undefined;
    const holders = ids.slice(0, NAMED_HOLDERS_MAX).map((id) => {
      const [need] = calls.get(id)?.needs ?? [];
      const awaited = need?.kind === "call" ? calls.get(need.id) : undefined;
      return { id, call: calls.get(id), awaited };
    });
    return { holders, holderCount: count };
  }

  async #brief(id: InvocationId): Promise<CallStatus | undefined> {
    return (await queryCallStatuses(this.#partitions, { ids: [id], isBrief: true })).get(id);
  }
}

/**
 * Returns the levels without free slots at which calls have waited long, each with its number of
 * waiting calls.
 */
function longFullLevels(state: PartitionState, nowMs: number): ReadonlyMap<string, number> {
  const { blocks, order } = state.limits;
  const full = [...blocks.rows.values()].filter((block) => lackedResourceOf(block) === "slots");
  const oldest = full.length === 0 ? undefined : oldestWaitByLevel(state);
  const long = full.filter(({ path }) => {
    const sinceMs = oldest?.get(path);
    // Include limits whose rule drops calls that have waited long: even when stalled, they may have
    // no old call in the queue.
    const refuses = ({ limits }: LimitLevel) =>
      limits.maxWaitMs !== undefined || limits.dropsOldest;
    if (sinceMs === undefined) return false;
    return (
      nowMs - sinceMs >= STALL_THRESHOLD_MS ||
      limitLevelsWithRules(state.rules(), path).some(refuses)
    );
  });
  return new Map(long.map(({ path }) => [path, order.waitingAt(path)]));
}

function oldestAt(state: PartitionState, level: string) {
  let oldest: { readonly name: string; readonly sinceMs: number } | undefined;
  for (const [name, { lane: queue }] of state.limits.nodes.rows) {
    if (queue === undefined || queue.sinceMs >= (oldest?.sinceMs ?? Infinity)) continue;
    if (levelsOf(limitPathOfQueueNode(name)).includes(level))
      oldest = { name, sinceMs: queue.sinceMs };
  }
  return oldest && { ...oldest, id: firstQueuedTicket(state, oldest.name).ticket.invocationId };
}
