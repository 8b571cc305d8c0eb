/** Counts the work of nodes of Stet. Unlike times, counts depend little on the machine. */
import { writeCalls } from "./process-usage.ts";

/** A running node. */
export interface CountedNode {
  readonly pid: number;
  /** Host and port of its `/metrics`. */
  readonly address: string;
}

/** Each count is the sum of the series that match. */
const SERIES = {
  records: /^restate_partition_apply_command_duration_seconds_count\b/,
  "Raft messages": /^stet_peer_messages_total\{.*direction="sent"/,
  "peer calls": /^stet_peer_calls_total\b/,
  forwards: /^stet_partition_forwards_sent_total\b/,
  "log writes": /^restate_raft_fsync_duration_seconds_count\b/,
  "store writes": /^stet_store_write_duration_seconds_count\b/,
  "rows written": /^restate_rocksdb_number_keys_written_total\b/,
  "rows read": /^restate_rocksdb_number_keys_read_total\b/,
};

type CountName = "write syscalls" | keyof typeof SERIES;

/** A count is NaN if no node has its series, as a single node has none for its peers. */
export type Counts = Readonly<Record<CountName, number>>;

export const COUNT_NAMES = ["write syscalls", ...Object.keys(SERIES)] as readonly CountName[];

/** Reads what the nodes have done since they started, all together. */
export async function readCounts(nodes: readonly CountedNode[]): Promise<Counts> {
  const lines = (await Promise.all(nodes.map(({ address }) => readMetrics(address)))).flat();
  return countsOf((name) => {
    if (name === "write syscalls") return sum(nodes.map(({ pid }) => writeCalls(pid)));
    return sumSeries(lines, SERIES[name]);
  });
}

/** Reads how many bytes the nodes have written to their logs, and handed to RocksDB. */
export async function readWrittenBytes(addresses: readonly string[]) {
  const lines = (await Promise.all(addresses.map(readMetrics))).flat();
  return {
    log: sumSeries(lines, /^restate_log_server_store_bytes_total\b/),
    store: sumSeries(lines, /^restate_rocksdb_bytes_written_total\b/),
  };
}

export function countsPerCall(before: Counts, after: Counts, calls: number): Counts {
  return countsOf((name) => (after[name] - before[name]) / calls);
}

/** Returns the mean of each count, as cells in the order of `COUNT_NAMES`. */
export function formatCounts(samples: readonly Counts[]): readonly string[] {
  return COUNT_NAMES.map((name) => {
    const mean = sum(samples.map((counts) => counts[name])) / samples.length;
    return Number.isNaN(mean) ? "-" : mean.toFixed(2);
  });
}

async function readMetrics(address: string): Promise<readonly string[]> {
  const answer = await fetch(`http://${address}/metrics`);
  if (!answer.ok) throw new Error(`${address} has no metrics: ${await answer.text()}`);
  return (await answer.text()).split("\n");
}

function sumSeries(lines: readonly string[], pattern: RegExp): number {
  const series = lines.filter((line) => pattern.test(line));
  if (series.length === 0) return Number.NaN;
  return sum(series.map((line) => Number(line.slice(line.lastIndexOf(" ")))));
}

function countsOf(read: (name: CountName) => number): Counts {
  return Object.fromEntries(COUNT_NAMES.map((name) => [name, read(name)])) as Counts;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
