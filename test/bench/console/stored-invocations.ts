/** Fills the store of a node that does not run with invocations, as its partitions would have. */
import { bool, bytes, encode, field, message } from "#base/wire-codec";
import {
  COMMAND_TYPES,
  type DeploymentId,
  encodeInput,
  failureOf,
  type InvocationStatus,
  type JournalEntry,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { journalChunkCodec, statusCodec } from "#core/records/row-codec";
import { openRocksDbEngine, WriteBatch } from "#engine";
import { uniformPartitionOfKey, uniformPartitionOfKeyHalves } from "#partitioning";
import { encodeStatusWithJournal, instancePartitionKey } from "#runtime/partition-store/index";
import { concat, instancePrefix, TABLES, tablePrefix } from "#runtime/partition-store/keys";

/** What is stored, and where. */
export interface StoredOptions {
  /** Folder of the store. */
  readonly directory: string;
  readonly partitionCount: number;
  readonly count: number;
  /** Time of the newest. */
  readonly nowMs: number;
  /** The others are spread over this time before it; a week if absent. */
  readonly spanMs?: number;
  readonly onProgress?: (count: number) => void;
}

/** Names that the rows have. */
export const STORED_SUBJECTS = { service: "Shop0", object: "Shop1", key: "customer-77" } as const;

const WEEK_MS = 7 * 24 * 3_600_000;
const DAY_MS = 24 * 3_600_000;
const BATCH_ROWS = 5_000;
/** Those with an odd number are objects. */
export const SHOPS = 20;
export const HANDLERS = ["create", "update", "cancel", "notify", "settle"] as const;
const CUSTOMERS = 100_000;
const ERRORS = [
  "card was declined by the bank",
  "the address is not known to the carrier",
  "stock is lower than the order",
] as const;
const outputCodec = message({ value: field(14, message({ content: field(1, bytes) })) });
const instanceCodec = message({ hasRows: field(2, bool) });
const DEPLOYMENT = "dp_11g9KeTt9QRX0yEDfSfm1Kp" as DeploymentId;

/** One in 66 has not ended, and one in 50 of the others has failed. */
export async function storeInvocations(options: StoredOptions): Promise<void> {
  const { directory, partitionCount, count, nowMs, spanMs = WEEK_MS, onProgress } = options;
  const engine = await openRocksDbEngine(directory);
  const id = new Uint8Array(24);
  const view = new DataView(id.buffer);
  for (let stored = 0; stored < count;) {
    const batch = new WriteBatch();
    for (; batch.count < BATCH_ROWS && stored < count; stored++) {
      for (let at = 0; at < id.length; at += 4) view.setUint32(at, mixed(stored * 8 + at));
      const partitionId = uniformPartitionOfKeyHalves(
        view.getUint32(0),
        view.getUint32(4),
        partitionCount,
      );
      const createdAtMs = Math.floor(nowMs - (spanMs * (count - stored)) / count);
      const key = new Uint8Array(27);
      key.set(tablePrefix(partitionId, TABLES.invocation));
      key.set(id, 3);
      const status = statusOf(stored, createdAtMs);
      const entries = journalOf(stored, status);
      putState(batch, status, partitionCount);
      // Those that took long have their journal in rows of its own.
      if (status.kind === "completed" && stored % 4 > 0) {
        batch.put(key, encodeStatusWithJournal(status, entries));
        continue;
      }
      batch.put(key, encode(statusCodec, status));
      const journal = concat(tablePrefix(partitionId, TABLES.journal), id, new Uint8Array(4));
      batch.put(journal, encode(journalChunkCodec, { entries }));
    }
    await engine.write(batch);
    onProgress?.(stored);
  }
  await engine.flush();
  await engine.close();
}

function journalOf(index: number, status: InvocationStatus): readonly JournalEntry[] {
  const body = encodeInput([], inputOf(index));
  const input = { type: COMMAND_TYPES.input, body, appendedAtMs: status.metadata.createdAtMs };
  if (status.kind !== "completed") return [input];
  const output = encode(outputCodec, { value: { content: resultOf(index) } });
  return [input, { type: COMMAND_TYPES.output, body: output, appendedAtMs: status.completedAtMs }];
}

/** Each object that was called has a state. */
function putState(batch: WriteBatch, { metadata }: InvocationStatus, partitionCount: number): void {
  if (metadata.target.key === undefined) return;
  const instance = serviceInstanceKeyOf(metadata.target);
  const partitionId = uniformPartitionOfKey(instancePartitionKey(instance), partitionCount);
  const keyIn = (table: number) => instancePrefix(tablePrefix(partitionId, table), instance);
  batch.put(keyIn(TABLES.instance), encode(instanceCodec, { hasRows: true }));
  batch.put(concat(keyIn(TABLES.state), Buffer.from("orders")), Buffer.from("1"));
}

function resultOf(index: number): Uint8Array {
  const receipt = mixed(index + 1).toString(36);
  return Buffer.from(JSON.stringify({ receipt, state: "accepted", total: index % 18_000 }));
}

/** An order of some 300 bytes; its number is 7,000,000 more than its place. */
export function inputOf(index: number): Buffer {
  const word = (place: number) => mixed(index * 8 + place).toString(36);
  const items = [1, 2].map((place) => {
    return { sku: `item-${mixed(index + place) % 5_000}`, count: place, price: index % 9_000 };
  });
  const customer = { name: `${word(1)} ${word(2)}`, email: `${word(3)}@example.com` };
  const address = { street: `${word(4)} street ${index % 200}`, city: word(5), country: "DE" };
  const order = { order: 7_000_000 + index, customer, address, items, token: word(6) + word(7) };
  return Buffer.from(JSON.stringify(order));
}

/** The same number for the same place, and no pattern. */
function mixed(place: number): number {
  let bits = Math.imul(place ^ 0x9e3779b9, 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35) ^ Math.floor(place / 7);
  bits = Math.imul(bits ^ (bits >>> 16), 0x27d4eb2f);
  return (bits ^ (bits >>> 15)) >>> 0;
}

function statusOf(index: number, createdAtMs: number): InvocationStatus {
  const service = index % SHOPS;
  const isObject = service % 2 === 1;
  const runningAtMs = createdAtMs + 2;
  const metadata = {
    target: {
      serviceType: isObject ? "virtual-object" : "service",
      handlerType: isObject ? "exclusive" : "shared",
      service: `Shop${service}`,
      handler: HANDLERS[(index >> 3) % HANDLERS.length] ?? "create",
      key: isObject ? `customer-${mixed(index) % CUSTOMERS}` : undefined,
      scope: undefined,
    },
    idempotencyKey: undefined,
    limitKey: undefined,
    retention: { completionMs: 30 * DAY_MS, journalMs: DAY_MS },
    invokedBy: { kind: "ingress" },
    traceParent: undefined,
    restartedFrom: undefined,
    createdAtMs,
    incarnation: 0,
    randomSeed: undefined,
    executionTimeMs: undefined,
  } as const;
  const pin = { deploymentId: DEPLOYMENT, protocolVersion: 6 };
  if (index % 66 === 65) {
    const journal = {
      length: 1,
      commandCount: 1,
      outputIndex: undefined,
      eventCount: 0,
      lastEvent: undefined,
    };
    const live = { metadata, sinks: [], modifiedAtMs: runningAtMs, journal, pin, runningAtMs };
    return { kind: "paused", ...live, inboxedAtMs: undefined };
  }
  const durationMs = 5 + (mixed(index) % 400);
  const completedAtMs = runningAtMs + durationMs;
  const hasFailed = index % 50 === 7;
  return {
    kind: "completed",
    metadata,
    modifiedAtMs: completedAtMs,
    completedAtMs,
    result: hasFailed
      ? { kind: "failure", failure: failureOf(500, ERRORS[index % ERRORS.length] ?? "") }
      : { kind: "success", value: resultOf(index) },
    pin,
    journalLength: 2,
    commandCount: 2,
    eventCount: 0,
    inboxedAtMs: undefined,
    runningAtMs,
  };
}
