/** Records of one Kafka partition for a debounce, a batch and singletons. */
import type { Handler } from "../../nodes/sim-attempt.ts";
import type { SimKafka } from "../../nodes/sim-kafka.ts";
import { type Plan, TRAFFIC_MS } from "../plan.ts";
import { RECOVERY_MS, type Run } from "../run.ts";

const GROUPS = {
  edit: { "stet.debounce": "quiet=200ms" },
  count: { "stet.batch": "max=3, max-wait=200ms" },
  sync: { "stet.singleton": "refuse" },
  index: { "stet.singleton": "next" },
  draw: { "stet.singleton": "replace" },
};
const NEWEST_WINS = ["edit", "index", "draw"];
const NUMBERS = [1, 2, 3, 4, 5, 6];

/** Each handler has a topic of its name. */
export const GROUPED_SINKS = Object.keys(GROUPS).map((name) => [name, `Records/${name}`]);

/** The input of each invocation, by handler and id, since an invocation may have many attempts. */
const inputs = new WeakMap<Run, Map<string, Map<string, readonly number[]>>>();

export function declareGroupedRecords(plan: Plan): void {
  for (const [name, metadata] of Object.entries(GROUPS)) plan.addHandler("Records", name, metadata);
}

export function groupedRecordHandlers(run: Run): Readonly<Record<string, Handler>> {
  const byHandler = new Map(Object.keys(GROUPS).map((name) => [name, new Map()]));
  inputs.set(run, byHandler);
  const noting = (name: string): Handler => {
    return async ({ invocationId }, input) => void byHandler.get(name)?.set(invocationId, input);
  };
  return Object.fromEntries(GROUPED_SINKS.map(([name = "", route]) => [route, noting(name)]));
}

/** Writes all records at one moment, so that their calls race to their groups. */
export function writeGroupedRecords({ world }: Run, broker: ReturnType<SimKafka["addBroker"]>) {
  for (const name of Object.keys(GROUPS)) {
    broker.createTopic(name, 1);
    const log = broker.topics.get(name)?.logs[0];
    const recordOf = (n: number) => ({ key: "k", value: `[${n}]`, timestampMs: world.wallMs });
    world.after(TRAFFIC_MS, () => log?.append(NUMBERS.map(recordOf)));
  }
}

export async function checkGroupedRecords(run: Run): Promise<void> {
  const runsOf = (name: string) => [...(inputs.get(run)?.get(name)?.values() ?? [])];
  const hasRunLast = (name: string) => runsOf(name).flat().includes(NUMBERS.length);
  const hasRunAll = (name: string) => new Set(runsOf(name).flat()).size === NUMBERS.length;
  const isDone = () => NEWEST_WINS.every(hasRunLast) && hasRunAll("count") && hasRunAll("sync");
  await run.until(isDone, "the records for groups have run", RECOVERY_MS);
  // A restored cluster reads the records again.
  if (run.isRestored) return;
  for (const name of ["index", "draw"]) {
    const ran = runsOf(name).flat();
    if (ran.some((n, i) => n <= (ran[i - 1] ?? 0))) throw new Error(`${name} has run for ${ran}`);
  }
  const isInOrder = (list: readonly number[]) => list.every((n, i) => n === (list[0] ?? 0) + i);
  const [batches, singles] = [runsOf("count"), runsOf("sync").flat()];
  if (batches.flat().length > NUMBERS.length || !batches.every(isInOrder) || !isInOrder(singles))
    throw new Error(`Records have run as ${JSON.stringify({ batches, singles })}`);
}
