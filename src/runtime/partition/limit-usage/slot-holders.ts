/** Finds the calls that hold the slots of a level, from the rows of its coordinator partition. */
import { type InvocationId, partitionKeyOf } from "#core/model/index";
import { type CoordinatorTicket, ticketName } from "#core/state-machine/flow-control/limit-tables";
import { coordinatorIdOf, hasLevelBit, levelsOf } from "#core/state-machine/flow-control/tickets";
import { type PartitionState, waitOf } from "#core/state-machine/index";
import { LIMIT_TICKET_LAYOUT } from "#runtime/partition-store/rows/limit-rows";
import type { CoordinatorReader, LimitUsagePage } from "./level-use.ts";

/** The slots that one call holds through one ticket, or without a ticket. */
export interface SlotGrant {
  readonly invocationId: InvocationId;
  readonly path: string;
  readonly levels: readonly string[];
  /**
   * The number of the ticket (the call's request to the limit). It is missing, like `sinceMs`, if
   * the call started without a ticket, before its scope had a rule.
   */
  readonly number?: number;
  readonly sinceMs?: number;
}

export interface LimitLevelGrants {
  /** The slots that are held at the limit path, or only some if there are many. */
  readonly grants: readonly SlotGrant[];
  /** Time of the newest grant that was found; 0 if none has a time. */
  readonly newestMs: number;
}

export interface GrantSearchOptions {
  readonly grantsMax: number;
  /**
   * Most rows to read. Granted tickets are stored among waiting ones, so finding a few may take
   * many rows.
   */
  readonly rowsMax: number;
  /** The search ends at the first ticket that was granted after this time. */
  readonly recentMs?: number;
}

const PAGE_ROWS = 500;

/**
 * Finds the calls that hold slots at a limit path: first among its granted tickets, then among
 * running calls without a ticket.
 */
export async function readSlotGrants(
  coordinator: CoordinatorReader,
  level: string,
  { grantsMax, rowsMax, recentMs }: GrantSearchOptions,
): Promise<LimitLevelGrants> {
  const grants: SlotGrant[] = [];
  let [missing, newestMs, rows] = [
    await coordinator.read(({ flow }) => flow.slotsInUse(level)),
    0,
    0,
  ];
  const take = (grant: SlotGrant | undefined): void => {
    if (grant?.levels.includes(level) !== true) return;
    if (grants.length < grantsMax) grants.push(grant);
    newestMs = Math.max(newestMs, grant.sinceMs ?? 0);
    missing--;
  };
  const isDone = () =>
    missing <= 0 || (recentMs === undefined ? grants.length >= grantsMax : newestMs > recentMs);
  const tables = await coordinator.tables();
  for await (const [name, row] of tables.scan(LIMIT_TICKET_LAYOUT, `${level}/`)) {
    if (isDone() || !name.startsWith(`${level}/`) || rows++ >= rowsMax) break;
    take(grantOf(row));
  }
  // A scope's calls are stored in the partition that coordinates the scope's limit, and their ids
  // start with the same partition key.
  const key = partitionKeyOf(coordinatorIdOf(level));
  let after: InvocationId | undefined = coordinatorIdOf(level);
  for (rows = 0; after !== undefined && !isDone() && rows < rowsMax; rows += PAGE_ROWS) {
    const page: InvocationId[] = await tables.invokedAfter(after, PAGE_ROWS);
    const ids = page.filter((id) => partitionKeyOf(id) === key);
    for (const id of ids)
      if (!isDone()) take(await coordinator.read((state) => directGrant(state, id)));
    after = ids[PAGE_ROWS - 1];
  }
  return { grants, newestMs };
}

/**
 * Returns true if the given grants still account for all slots held at a limit path, so that its
 * holders need not be searched again.
 */
export async function areSlotHoldersUnchanged(
  coordinator: CoordinatorReader,
  level: string,
  grants: readonly SlotGrant[],
) {
  for (const grant of grants) {
    const { invocationId, number } = grant;
    const row = await coordinator.read((state) =>
      number === undefined
        ? directGrant(state, invocationId)
        : state.limits.tickets.get(ticketName({ ...grant, number })),
    );
    if (row === undefined) return false;
  }
  return grants.length === (await coordinator.read(({ flow }) => flow.slotsInUse(level)));
}

/** Reads a page of a coordinator partition's granted tickets. */
export async function readTicketGrants(
  coordinator: CoordinatorReader,
  after: string,
): Promise<LimitUsagePage<SlotGrant>> {
  const rows: SlotGrant[] = [];
  let count = 0;
  for await (const [name, row] of (await coordinator.tables()).scan(LIMIT_TICKET_LAYOUT, after)) {
    const grant = grantOf(row);
    if (grant !== undefined) rows.push(grant);
    if (++count === PAGE_ROWS) return { rows, next: name };
  }
  return { rows, next: null };
}

/** Reads a page of a partition's calls that hold slots without a ticket. */
export async function readTicketlessGrants(
  coordinator: CoordinatorReader,
  after: string,
): Promise<LimitUsagePage<SlotGrant>> {
  const tables = await coordinator.tables();
  const ids = await tables.invokedAfter((after || undefined) as InvocationId, PAGE_ROWS);
  const found = await Promise.all(
    ids.map((id) => coordinator.read((state) => directGrant(state, id))),
  );
  return { rows: found.filter((grant) => grant !== undefined), next: ids[PAGE_ROWS - 1] ?? null };
}

function grantOf({
  ticket,
  place: queuePosition,
  sinceMs,
}: CoordinatorTicket): SlotGrant | undefined {
  const { invocationId, path, number, slotLevels } = ticket;
  const levels = levelsOf(path).filter((_, depth) => hasLevelBit(slotLevels, depth));
  if (queuePosition !== undefined || ticket.isPlaceholder || levels.length === 0) return undefined;
  return { invocationId, path, levels, number, sinceMs };
}

function directGrant(state: PartitionState, invocationId: InvocationId): SlotGrant | undefined {
  const held = waitOf(state, invocationId)?.holds.find(({ number }) => number === undefined);
  return held && { invocationId, path: held.path, levels: held.levels };
}
