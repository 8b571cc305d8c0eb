/**
 * Queries coordinator partitions for the holders of their slots and the runners of their groups,
 * and then queries what those calls are doing.
 */
import type { SlotHolder } from "#core/api-types/limit-usage";
import { formatRfc3339, formatTarget, type InvocationId } from "#core/model/index";
import { type LimitLevel, limitLevelsWithRules } from "#core/state-machine/flow-control/levels";
import { blockRowName } from "#core/state-machine/flow-control/limit-tables";
import { hasFairQueueing } from "#core/state-machine/flow-control/slots-and-rules";
import { coordinatorIdOf } from "#core/state-machine/flow-control/tickets";
import { type Inspector, type InspectorClient, queryInspector } from "../inspection/inspectors.ts";
import {
  type CallStatus,
  type CallStatusContext,
  type CallStatusQuery,
  readCallStatuses,
} from "./call-status.ts";
import { type GroupWaiter, type GroupWaitStatus, readGroupWaits } from "./group-wait.ts";
import { type LimitCoordinators, queryPartitionPages } from "./limit-queries.ts";
import {
  type LimitLevelGrants,
  readSlotGrants,
  readTicketGrants,
  readTicketlessGrants,
  type SlotGrant,
} from "./slot-holders.ts";

/**
 * One row of the SQL table of slot holders: a call that holds a concurrency slot at one limit path.
 */
export interface LimitHolderRow extends Omit<SlotHolder, "doing"> {
  readonly level: string;
  readonly rule: string | undefined;
  readonly call: CallStatus["target"];
}

/** Whether the client may see the calls of a target. */
export type IsTargetVisible = (target: CallStatus["target"]) => boolean;

const CALLS = "limits.calls";
const GRANTS = "limits.grants";
const TICKET_GRANTS = "limits.ticket-grants";
const DIRECT_GRANTS = "limits.direct-grants";
const GROUP_WAITS = "limits.group-places";
/**
 * Timeout for querying a partition. It is short, because the results only add detail to a view, or
 * are requested again soon.
 */
const TIMEOUT_MS = 300;
/** Most tickets that a coordinator reads for one query about holders, over all its levels. */
const ROWS_MAX = 10_000;

interface GrantQuery {
  readonly levels: readonly string[];
  readonly grantsMax: number;
  /** If true, omits the limit paths at which no call waits for a slot. */
  readonly onlyFull?: boolean;
}

export function holderInspectors(context: CallStatusContext): Readonly<Record<string, Inspector>> {
  return {
    [CALLS]: (partition, query) => readCallStatuses(partition, query as CallStatusQuery, context),
    async [GRANTS](coordinator, query) {
      const { levels: requested, grantsMax, onlyFull } = query as GrantQuery;
      const levels = await coordinator.read(({ limits }) =>
        requested.filter((level) => !onlyFull || limits.blocks.get(blockRowName(level, "slots"))),
      );
      const search = { grantsMax, rowsMax: Math.ceil(ROWS_MAX / levels.length) };
      const found: [string, LimitLevelGrants][] = [];
      for (const level of levels)
        found.push([level, await readSlotGrants(coordinator, level, search)]);
      return found;
    },
    [TICKET_GRANTS]: (coordinator, after) => readTicketGrants(coordinator, after as string),
    [DIRECT_GRANTS]: (coordinator, after) => readTicketlessGrants(coordinator, after as string),
    [GROUP_WAITS]: (coordinator, waiters) =>
      readGroupWaits(coordinator, waiters as readonly GroupWaiter[]),
  };
}

/**
 * Sends each partition its items, and concatenates the results. Rejects if any partition fails to
 * respond.
 */
async function queryEach<Item, Row>(
  partitions: Pick<InspectorClient, "inspect" | "partitionOf">,
  { name, items }: { readonly name: string; readonly items: readonly Item[] },
  ownerOf: (item: Item) => InvocationId,
  requestOf: (items: readonly Item[]) => unknown,
): Promise<readonly Row[]> {
  const byPartition = Map.groupBy(items, (item) => partitions.partitionOf(ownerOf(item)));
  const answers = Array.from(byPartition, async ([partitionId, own]) => {
    const inspection = { partitionId, name, request: requestOf(own), leaderTimeoutMs: TIMEOUT_MS };
    return await queryInspector<readonly Row[]>(partitions, inspection);
  });
  return (await Promise.all(answers)).flat();
}

/** Queries the status of calls in any partition. Omits calls that have ended. */
export async function queryCallStatuses(
  partitions: InspectorClient,
  { ids, isBrief }: CallStatusQuery,
): Promise<ReadonlyMap<InvocationId, CallStatus>> {
  const calls = await queryEach<InvocationId, CallStatus>(
    partitions,
    { name: CALLS, items: [...new Set(ids)] },
    (id) => id,
    (own) => ({ ids: own, isBrief }),
  );
  return new Map(calls.map((call) => [call.id, call]));
}

export async function querySlotGrants(
  partitions: Pick<InspectorClient, "inspect" | "partitionOf">,
  query: GrantQuery,
): Promise<ReadonlyMap<string, LimitLevelGrants>> {
  const requested = { name: GRANTS, items: query.levels };
  return new Map(
    await queryEach(partitions, requested, coordinatorIdOf, (own) => ({ ...query, levels: own })),
  );
}

export async function queryGroupWaits(
  partitions: InspectorClient,
  waiters: readonly GroupWaiter[],
): Promise<ReadonlyMap<InvocationId, GroupWaitStatus>> {
  return new Map(
    await queryEach(
      partitions,
      { name: GROUP_WAITS, items: waiters },
      ({ homeId: groupId }) => groupId,
      (own) => own,
    ),
  );
}

/**
 * Returns some holders of each level, with what they are doing. Omits calls that the client may not
 * see.
 */
export async function querySlotHolders(
  partitions: InspectorClient,
  query: GrantQuery,
  isSeen: IsTargetVisible,
): Promise<ReadonlyMap<string, readonly SlotHolder[]>> {
  const found = [...(await querySlotGrants(partitions, query))];
  const ids = found.flatMap(([, { grants }]) => grants.map(({ invocationId }) => invocationId));
  const calls = await queryCallStatuses(partitions, { ids, isBrief: false });
  const holdersOf = ({ grants }: LimitLevelGrants) =>
    grants.flatMap((grant) => {
      const call = calls.get(grant.invocationId);
      return call && isSeen(call.target)
        ? { ...holderOf(grant, call), doing: call.doing ?? "" }
        : [];
    });
  return new Map(found.map(([level, grants]) => [level, holdersOf(grants)]));
}

/**
 * Yields every concurrency slot that is held in the cluster, page by page. Yields nothing unless
 * the rules use fair queueing.
 */
export async function* scanSlotHolders(
  partitions: LimitCoordinators,
): AsyncIterable<readonly LimitHolderRow[]> {
  const rules = partitions.rules.known ?? [];
  for (const name of hasFairQueueing(rules) ? [TICKET_GRANTS, DIRECT_GRANTS] : []) {
    for await (const grants of queryPartitionPages<SlotGrant>(
      partitions,
      name,
      partitions.allPartitionIds,
    )) {
      const ids = grants.map(({ invocationId }) => invocationId);
      const calls = await queryCallStatuses(partitions, { ids, isBrief: true });
      yield grants.flatMap((grant) => {
        const call = calls.get(grant.invocationId);
        if (call === undefined) return [];
        return grant.levels.map((level) => {
          const { rule } = limitLevelsWithRules(rules, level).at(-1) as LimitLevel;
          return { ...holderOf(grant, call), level, rule: rule?.pattern, call: call.target };
        });
      });
    }
  }
}

/**
 * Converts a slot holder to its API form. `kind` defaults to `slot` if the call's own partition has
 * not yet learned that the slot was granted.
 */
function holderOf({ number, sinceMs }: SlotGrant, { id, target, holds }: CallStatus) {
  const { kind = "slot", leaseUntilMs } = holds.find((held) => held.number === number) ?? {};
  return {
    id,
    target: formatTarget(target),
    kind,
    since: sinceMs === undefined ? null : formatRfc3339(sinceMs),
    lease_until: leaseUntilMs === undefined ? null : formatRfc3339(leaseUntilMs),
  };
}
