/** Turns the rounds of a real workload into figures and ratios. */
import { align } from "../report.ts";

/** A server has one turn in each round. The costs are sums over its nodes. */
export interface Turn {
  readonly calls: number;
  readonly seconds: number;
  readonly serverCpuMs: number;
  readonly handlerCpuMs: number;
  readonly diskBytes: number;
  readonly peerBytes: number;
  readonly othersPercent: number;
}

export interface Measurement {
  readonly workload: string;
  readonly server: string;
  readonly turns: readonly Turn[];
  readonly peakBytes: number;
}

/** The figures come from sums, since a median would drop the rounds with a compaction. */
export function figuresOf({ turns, peakBytes }: Measurement) {
  const sum = (name: keyof Turn) => turns.reduce((total, turn) => total + turn[name], 0);
  const calls = sum("calls");
  return {
    "calls/s": calls / sum("seconds"),
    "CPU ms/call": sum("serverCpuMs") / calls,
    "handler ms/call": sum("handlerCpuMs") / calls,
    "disk kB/call": sum("diskBytes") / calls / 1e3,
    "peers kB/call": sum("peerBytes") / calls / 1e3,
    "peak MB": peakBytes / 1e6,
  };
}

/** Formats the servers of one workload, and the ratio of Stet to each of the others. */
export function formatMeasurements(measurements: readonly Measurement[]): string {
  const [first] = measurements;
  if (first === undefined) throw new Error("No server was measured");
  const valuesOf = (each: Measurement) => Object.values(figuresOf(each));
  const rows = [["workload", "server", ...Object.keys(figuresOf(first))]];
  const addRow = (name: string, values: readonly number[]) =>
    rows.push([first.workload, name, ...values.map(formatFigure)]);
  for (const each of measurements) addRow(each.server, valuesOf(each));
  const stet = measurements.find(({ server }) => server === "stet");
  if (stet === undefined) return align(rows);
  for (const other of measurements.filter((each) => each !== stet)) {
    const ratios = valuesOf(stet).map((value, at) => value / (valuesOf(other)[at] as number));
    addRow(`stet / ${other.server}`, ratios);
  }
  return align(rows);
}

export function formatFigure(value: number): string {
  return Number.isFinite(value) ? value.toFixed(value < 100 ? 2 : 0) : "-";
}
