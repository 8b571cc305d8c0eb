import type { InvocationId } from "#core/model/index";
import {
  claimsCodec,
  coordinatorTicketCodec,
  fairQueueNodeCodec,
  levelBlockCodec,
  meterCodec,
  queuedTicketCodec,
} from "#core/records/ticket-codec";
import { FairQueueIndex } from "#core/state-machine/flow-control/coordinator/fair-queue-index";
import type { Meter } from "#core/state-machine/flow-control/coordinator/meter";
import { rowsForNextGrants } from "#core/state-machine/flow-control/coordinator/read-ahead";
import type {
  CachedLimitRows,
  CoordinatorTicket,
  FairQueueNode,
  LevelBlock,
  LimitTables,
  QueuedTicket,
  ResidentLimitRows,
  ShortLivedLimitRows,
} from "#core/state-machine/flow-control/limit-tables";
import { type Claims, limitRootOf } from "#core/state-machine/flow-control/tickets";
import { CacheMissSignal } from "../cache/miss.ts";
import { ResidentTable } from "../tables/resident-table.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import {
  KEYED_BY_ID,
  KEYED_BY_TEXT,
  prefixOfLayout,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import { RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";
import type { InvocationRows } from "./invocation-rows.ts";

export const LIMIT_CLAIMS_LAYOUT: RowLayout<InvocationId, Claims> = {
  table: "claims",
  ...KEYED_BY_ID,
  ...valueFormOfCodec(claimsCodec),
};
export const LIMIT_TICKET_LAYOUT: RowLayout<string, CoordinatorTicket> = {
  table: "ticket",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(coordinatorTicketCodec),
};
export const QUEUED_TICKET_LAYOUT: RowLayout<string, QueuedTicket> = {
  table: "queuedTicket",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(queuedTicketCodec),
};
export const LIMIT_METER_LAYOUT: RowLayout<string, Meter> = {
  table: "meter",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(meterCodec),
};
export const FAIR_QUEUE_NODE_LAYOUT: RowLayout<string, FairQueueNode> = {
  table: "turnNode",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(fairQueueNodeCodec),
};
export const BLOCKED_LIMIT_LAYOUT: RowLayout<string, LevelBlock> = {
  table: "block",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(levelBlockCodec),
};

/**
 * After a cache miss, rows are prefetched for this many of the queued calls that the limit will
 * admit next.
 */
const GRANTS_AHEAD = 512;

type Load = () => Promise<void>;

/**
 * A table whose rows are read individually, and cached within the budget for invocation statuses.
 */
class CachedRows<V extends object> implements CachedLimitRows<V> {
  readonly table: RowTable<V>;
  readonly #readAhead: ((name: string) => Load) | undefined;

  constructor(
    layout: RowLayout<string, V>,
    context: TableContext,
    readAhead?: (name: string) => Load,
  ) {
    const { partitionId, reader, undo, budgets, tables } = context;
    const prefix = prefixOfLayout(layout, partitionId);
    const format = {
      assert: rowAssertion(partitionId, layout.table),
      budget: budgets.invocations,
      key: (name: string) => layout.key(prefix, name),
      encode: layout.encode,
      decode: layout.decode,
    };
    this.table = tables.add(new RowTable(format, reader, undo));
    this.#readAhead = readAhead;
  }

  get(name: string): V | undefined {
    const readAhead = this.#readAhead;
    if (readAhead === undefined || this.table.isLoaded(name)) return this.table.get(name);
    const ahead = readAhead(name);
    const load = async () => void (await Promise.all([this.table.loadMany([name]), ahead()]));
    throw new CacheMissSignal({ load });
  }

  set(name: string, value: V | undefined): void {
    if (value === undefined) this.table.delete(name);
    else this.table.put(name, value);
  }

  expect(names: readonly string[]): void {
    if (names.length > 0) this.table.require(names);
  }
}

/** Rows that last at most as long as an invocation, and so often end before the next flush. */
class ShortLivedRows<V extends object> extends CachedRows<V> implements ShortLivedLimitRows<V> {
  create(name: string, value: V): void {
    this.table.markAbsent(name);
    this.table.put(name, value);
  }

  override set(name: string, value: V | undefined): void {
    super.set(name, value);
    if (value === undefined) this.table.release(name);
  }
}

/**
 * The flow control tables: the requests (tickets), queues and usage of the limits that this
 * partition coordinates, and the flow control state (claims) of its own invocations. Memory grows
 * only with the number of limit keys.
 */
export class LimitRows implements LimitTables {
  readonly order = new FairQueueIndex();
  readonly claims: ShortLivedRows<Claims>;
  readonly tickets: ShortLivedRows<CoordinatorTicket>;
  readonly queued: CachedRows<QueuedTicket>;
  readonly meters: CachedRows<Meter>;
  readonly nodes: ResidentLimitRows<FairQueueNode>;
  readonly blocks: ResidentLimitRows<LevelBlock>;
  readonly #invocations: InvocationRows;
  readonly #isLocal: (id: InvocationId) => boolean;

  constructor(
    context: TableContext,
    invocations: InvocationRows,
    isLocal: (id: InvocationId) => boolean,
  ) {
    const readAhead = (name: string) => this.#readAhead(limitRootOf(name));
    this.claims = new ShortLivedRows(LIMIT_CLAIMS_LAYOUT as RowLayout<string, Claims>, context);
    this.tickets = new ShortLivedRows(LIMIT_TICKET_LAYOUT, context);
    this.queued = new CachedRows(QUEUED_TICKET_LAYOUT, context, readAhead);
    this.meters = new CachedRows(LIMIT_METER_LAYOUT, context, readAhead);
    const { order } = this;
    this.nodes = context.tables.add(
      new ResidentTable(FAIR_QUEUE_NODE_LAYOUT, context, { onSet: order.setNode.bind(order) }),
    );
    this.blocks = context.tables.add(
      new ResidentTable(BLOCKED_LIMIT_LAYOUT, context, { onSet: order.setBlock.bind(order) }),
    );
    this.#invocations = invocations;
    this.#isLocal = isLocal;
  }

  /**
   * Returns a function that prefetches the rows of the calls that a limit admits next. The calls
   * are chosen now, while the log record that had the cache miss is still applied: undoing it marks
   * the limit paths as blocked again.
   */
  #readAhead(root: string): Load {
    const { ticketNames: positions, paths } = rowsForNextGrants(this, root, GRANTS_AHEAD);
    return async () => {
      const { table } = this.queued;
      await Promise.all([table.loadMissing(positions), this.meters.table.loadMissing(paths)]);
      const ids = positions
        .flatMap((name) => (table.isLoaded(name) && table.get(name)?.ticket.invocationId) || [])
        .filter(this.#isLocal);
      await Promise.all([this.#invocations.preload(ids), this.claims.table.loadMissing(ids)]);
    };
  }
}
