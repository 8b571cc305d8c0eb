/** What the home of a limit costs while very many tickets wait: its state machine and its store. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import process from "node:process";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import {
  ALL_LEVEL_BITS,
  coordinatorIdOf,
  type TicketMessage,
} from "#core/state-machine/flow-control/tickets";
import { apply, type Command, type Effect } from "#core/state-machine/index";
import { openRocksDbEngine } from "#engine";
import { limitRule } from "#fixtures/limit-partitions";
import { PARTITION_ID, RELEASED } from "#fixtures/partition";
import { remote } from "#fixtures/partition-commands";
import { prefetchRowsForCommands } from "#runtime/partition/read-ahead";
import { createCacheBudgets } from "#runtime/partition-store/cache/cache-budgets";
import { PartitionStore, StoreFlusher } from "#runtime/partition-store/index";

const MESSAGES_PER_RECORD = 100;
const RECORDS_PER_FLUSH = 20;
const GRANTS = 100_000;

const { values } = parseArgs({
  options: {
    tickets: { type: "string", default: "1000000" },
    keys: { type: "string", default: "10000" },
    help: { type: "boolean" },
  },
});
if (values.help === true) {
  console.log("Usage: node test/bench/limit-queue.ts [--tickets 1000000] [--keys 10000]");
  process.exit(0);
}

const directory = mkdtempSync(`${tmpdir()}/stet-limit-queue-`);
const engine = await openRocksDbEngine(directory);
const options = { engine, partitionId: PARTITION_ID, budgets: createCacheBudgets(), ...RELEASED };
const store = await PartitionStore.open({ ...options, isLocal: () => false });
const flusher = new StoreFlusher(engine);
flusher.add(store);
const granted: Extract<TicketMessage, { kind: "grant-ticket" }>[] = [];
let sequence = 0;

async function applyCommand(command: Command): Promise<void> {
  const logIndex = store.appliedIndex + 1;
  const effects: Effect[] = [];
  try {
    const position = { logIndex, epoch: 1 };
    apply(store, { timeMs: 10 * logIndex, command }, { position, effects });
  } catch (error) {
    store.rollBackRecord();
    const missing = store.missingOf(error);
    if (missing === undefined) throw error;
    const loads = [missing.load(), prefetchRowsForCommands([command], store)];
    return Promise.all(loads).then(() => applyCommand(command));
  }
  store.commitRecord(logIndex);
  for (const effect of effects) {
    const message = effect.kind === "enqueue-outbox" ? effect.message : undefined;
    if (message?.kind === "grant-ticket") granted.push(message);
  }
  if (logIndex % RECORDS_PER_FLUSH === 0) await flusher.flush();
}

function deliver(messages: readonly TicketMessage[]): Promise<void> {
  const items = messages.map((message) => ({ sequence: ++sequence, message }));
  return applyCommand({ kind: "deliver", producer: 0, items });
}

function ask(number: number): TicketMessage {
  const path = `model/key-${number % Number(values.keys)}`;
  const needs = { slotLevels: ALL_LEVEL_BITS, charge: [["calls", 1]], kind: "new" } as const;
  const ticket = { invocationId: remote(`${number}`), number, path, priority: 3, ...needs };
  const how = { isForced: false, wantsReceipt: false, isRepeated: false };
  return { kind: "ask-ticket", targetId: coordinatorIdOf(path), ticket, ...how };
}

function release({ targetId: invocationId, number, path }: (typeof granted)[0]): TicketMessage {
  const end = { hasStarted: true, ends: true, outcome: undefined, settlements: [] };
  return {
    kind: "report-ticket",
    targetId: coordinatorIdOf(path),
    invocationId,
    number,
    path,
    ...end,
  };
}

async function measure(name: string, count: number, step: () => Promise<void>): Promise<void> {
  const before = process.cpuUsage();
  for (let done = 0; done < count; done += MESSAGES_PER_RECORD) await step();
  const { user, system } = process.cpuUsage(before);
  runInNewContext("gc")();
  const heap = Math.round(process.memoryUsage().heapUsed / 1e6);
  const each = ((user + system) / count).toFixed(1);
  const waiting = store.limits.order.waitingAt("model");
  console.log(`${name}: ${each} µs of CPU each; ${waiting} wait, in a heap of ${heap} MB`);
}

setFlagsFromString("--expose-gc");
const rates = [{ unit: "calls", count: 10_000_000, periodMs: 60_000 }];
const budgets = [{ unit: "calls", count: 10_000_000, per: "day" as const, offsets: [] }];
const rules = [
  limitRule("model", { concurrency: 1_000, rates }),
  limitRule("model/*", { budgets }),
];
await applyCommand({ kind: "update-rules", rules });
let asked = 0;
for (let quarter = 0; quarter < 4; quarter++) {
  await measure("ask", Number(values.tickets) / 4, () =>
    deliver(Array.from({ length: MESSAGES_PER_RECORD }, () => ask(asked++))),
  );
}
await measure("release and grant", Math.min(GRANTS, asked / 2), () =>
  deliver(granted.splice(0, MESSAGES_PER_RECORD).map(release)),
);
await engine.close();
rmSync(directory, { recursive: true });
