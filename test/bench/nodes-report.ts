/** Prints a cluster's times and counts, and its ratios to one node and to other servers. */
import { COUNT_NAMES, type Counts, formatCounts } from "./counts.ts";
import { align, median } from "./report.ts";
import { AT_LEADER } from "./workloads.ts";

/** One measurement of one cluster. */
export interface NodesSample {
  /** Which server: `stet`, `oracle`, or `baseline` for another build. */
  readonly server: string;
  readonly nodes: number;
  readonly workload: string;
  readonly clients: number;
  /** An early sample is taken in the middle of the warm-up. */
  readonly phase: "early" | "warm";
  readonly round: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time per call, summed over all nodes. */
  readonly cpuUs: number;
  /** How busy everything but cluster, load and deployment kept the processors, in percent. */
  readonly othersPercent: number;
  /** The share of V8's helper threads in the CPU time. It shows whether the nodes still compile. */
  readonly helperPercent: number;
  /** Per call. Restate has none. */
  readonly counts: Counts | undefined;
}

type Measure = "perSecond" | "p50Ms" | "p99Ms" | "cpuUs" | "othersPercent" | "helperPercent";
type Row = Pick<NodesSample, "server" | "nodes" | "workload" | "clients">;

/** Compares a row with the one that differs from it by `beside`. */
interface Ratio {
  readonly measure: "perSecond" | "cpuUs";
  readonly beside: Partial<Row>;
  /** By workload, for three nodes of Stet: the least rate, or the most CPU time. */
  readonly goals?: Readonly<Record<string, number>>;
}

const GOAL_NODES = 3;
const RATIOS: readonly Ratio[] = [
  {
    measure: "perSecond",
    beside: { server: "oracle" },
    goals: { plain: 6.5, counter: 5.5, steps: 8, [AT_LEADER]: 7 },
  },
  {
    measure: "cpuUs",
    beside: { nodes: 1 },
    goals: { plain: 2.6, counter: 2.6, steps: 2.6, [AT_LEADER]: 2.3 },
  },
  { measure: "perSecond", beside: { nodes: 1 } },
  { measure: "perSecond", beside: { server: "baseline" } },
  { measure: "cpuUs", beside: { server: "baseline" } },
];

export function formatNodes(samples: readonly NodesSample[]): string {
  const tables = [timesOf(samples), countsOf(samples), ratiosOf(samples)];
  return tables.flatMap((table) => (table.length > 1 ? [align(table)] : [])).join("\n\n");
}

function timesOf(samples: readonly NodesSample[]): string[][] {
  const head = ["workload", "server", "clients", "calls/s", "p50 ms", "p99 ms", "CPU µs/call"];
  const rows = rowsOf(samples).map((row) => {
    const cell = (measure: Measure, digits = 0, phase: NodesSample["phase"] = "warm") =>
      format(median(pick(samples, row, phase).map((sample) => sample[measure])), digits);
    const warm = [cell("perSecond"), cell("p50Ms", 1), cell("p99Ms", 1), cell("cpuUs")];
    const early = [cell("perSecond", 0, "early"), cell("cpuUs", 0, "early")];
    return [...titleOf(row), ...warm, cell("helperPercent"), cell("othersPercent"), ...early];
  });
  return [[...head, "V8 %", "others %", "early calls/s", "early µs"], ...rows];
}

function countsOf(samples: readonly NodesSample[]): string[][] {
  const rows = rowsOf(samples).flatMap((row) => {
    const counts = pick(samples, row, "warm").flatMap((sample) => sample.counts ?? []);
    return counts.length === 0 ? [] : [[...titleOf(row), ...formatCounts(counts)]];
  });
  return [["per call", "server", "clients", ...COUNT_NAMES], ...rows];
}

function ratiosOf(samples: readonly NodesSample[]): string[][] {
  const rows = RATIOS.flatMap((ratio) =>
    rowsOf(samples).flatMap((row) => {
      const other = { ...row, ...ratio.beside };
      const isComparable = row.server === "stet" || other.server === row.server;
      if (!isComparable || labelOf(other) === labelOf(row)) return [];
      // Only a cluster of this build goes to the leaders. The others run the usual counter.
      if (row.workload === AT_LEADER) other.workload = "counter";
      const ratioIn = (phase: NodesSample["phase"]) =>
        medianRatio(pick(samples, row, phase), pick(samples, other, phase), ratio.measure);
      const warm = ratioIn("warm");
      if (Number.isNaN(warm)) return [];
      const unit = ratio.measure === "cpuUs" ? "CPU per call" : "calls/s";
      const title = [row.workload, `${unit}: ${labelOf(row)} / ${labelOf(other)}`];
      const figures = [String(row.clients), format(ratioIn("early"), 2), format(warm, 2)];
      return [[...title, ...figures, verdictOf(ratio, row, warm)]];
    }),
  );
  return [["workload", "ratio", "clients", "early", "warm", "wanted"], ...rows];
}

function verdictOf({ goals, measure }: Ratio, row: Row, value: number): string {
  const goal = goals?.[row.workload];
  if (goal === undefined || row.server !== "stet" || row.nodes !== GOAL_NODES) return "";
  const isReached = measure === "cpuUs" ? value <= goal : value >= goal;
  return `${goal.toFixed(1)}: ${isReached ? "reached" : "MISSED"}`;
}

/** Each ratio is taken within a round, so that other load on the machine affects both sides. */
function medianRatio(
  above: readonly NodesSample[],
  below: readonly NodesSample[],
  measure: Measure,
): number {
  return median(
    above.flatMap((sample) => {
      const other = below.find(({ round }) => round === sample.round);
      return other === undefined ? [] : [sample[measure] / other[measure]];
    }),
  );
}

function rowsOf(samples: readonly NodesSample[]): readonly Row[] {
  const rows = new Map<string, Row>();
  for (const { server, nodes, workload, clients } of samples) {
    const row = { server, nodes, workload, clients };
    rows.set(titleOf(row).join(), row);
  }
  return [...rows.values()];
}

function pick(samples: readonly NodesSample[], row: Row, phase: NodesSample["phase"]) {
  const title = titleOf(row).join();
  return samples.filter((sample) => sample.phase === phase && titleOf(sample).join() === title);
}

function titleOf(row: Row): string[] {
  return [row.workload, labelOf(row), String(row.clients)];
}

export function labelOf({ server, nodes }: Pick<Row, "server" | "nodes">): string {
  return `${nodes} x ${server}`;
}

function format(value: number, digits: number): string {
  return Number.isNaN(value) ? "-" : value.toFixed(digits);
}
