import type { Clock } from "#base/clock";
import { type InvocationId, SOURCE_ORDER_LIMITS } from "#core/model/index";

interface AdmittedRecord {
  readonly id: InvocationId;
  readonly offset: number;
  readonly chainMs: number;
}

interface NodeRecords {
  senderCount: number;
  /** The records of all senders, oldest first. */
  readonly records: Map<string, { readonly record: AdmittedRecord; readonly untilMs: number }>;
}

/** Most records that a node remembers, for all its senders together. */
const RECENT_MAX = 50_000;
/**
 * How long an admitted record is remembered: half the time that a call group's coordinator waits
 * for a record's predecessor to arrive.
 */
const RECENT_MS = SOURCE_ORDER_LIMITS.waitMs / 2;

const nodes = new WeakMap<object, NodeRecords>();

/**
 * Remembers the last ingested record that one sender has admitted to each call group, so that the
 * next record can wait for it and keep its order. Once it is forgotten, the next record does not
 * wait. All senders of a node share one size limit.
 */
export class RecentRecords {
  readonly #records: NodeRecords["records"];
  readonly #prefix: string;
  readonly #clock: Clock;

  /** @param node an object that is the same for all senders of a node, such as its partitions */
  constructor(node: object, clock: Clock) {
    const shared = nodes.get(node) ?? { senderCount: 0, records: new Map() };
    nodes.set(node, shared);
    this.#records = shared.records;
    this.#prefix = `${shared.senderCount++}/`;
    this.#clock = clock;
  }

  get(key: string | undefined): AdmittedRecord | undefined {
    const found = key === undefined ? undefined : this.#records.get(this.#prefix + key);
    return found && this.#clock.monotonicMs() < found.untilMs ? found.record : undefined;
  }

  set(key: string, record: AdmittedRecord): void {
    const records = this.#records;
    const name = this.#prefix + key;
    records.delete(name);
    records.set(name, { record, untilMs: this.#clock.monotonicMs() + RECENT_MS });
    if (records.size <= RECENT_MAX) return;
    // Evict a tenth at a time, which keeps the search for the oldest entry short.
    for (const oldest of records.keys().take(RECENT_MAX / 10)) records.delete(oldest);
  }
}
