import { readdirSync } from "node:fs";
import {
  constants,
  PerformanceObserver,
  performance,
  type RecordableHistogram,
} from "node:perf_hooks";
import process from "node:process";
import { getHeapStatistics } from "node:v8";
import { operatingSystem } from "#async/operating-system";
import { measureLoopLag } from "./loop-lag.ts";
import type { MetricSample } from "./metric-family.ts";
import type { MetricRegistry } from "./registry.ts";

const NANOSECONDS = 1e-9;
const MAIN = "main";

/** Adds metrics about the process itself. Nearly all of them are read at scrape time. */
export function addProcessMetrics(registry: MetricRegistry, version: string): void {
  const read = (type: "counter" | "gauge", name: string, help: string, value: () => number): void =>
    registry.read(type, name, help).fromValue(value);

  read("gauge", "process_resident_memory_bytes", "Resident memory.", process.memoryUsage.rss);
  read(
    "gauge",
    "process_start_time_seconds",
    "Start of the process, since the epoch.",
    () => Math.round(performance.timeOrigin) / 1_000,
  );
  read("gauge", "process_open_fds", "Open file descriptors.", countOpenFiles);
  read("counter", "process_cpu_seconds_total", "Processor time, user and system.", () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  });
  // Export memory usage under the `jemalloc_` names, which Restate's dashboards read.
  read("gauge", "jemalloc_resident_bytes", "Resident memory.", process.memoryUsage.rss);
  read("gauge", "jemalloc_allocated_bytes", "Memory that the program uses.", () => {
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  });
  read(
    "gauge",
    "stet_heap_limit_bytes",
    "Memory of the program beyond which the process ends.",
    () => {
      return getHeapStatistics().heap_size_limit;
    },
  );
  registry
    .read("gauge", "build_info", "Version of this build.", ["version"])
    .from(() => [[[version], 1]]);
  addEventLoopMetrics(registry);
  addGarbageCollection(registry);
}

function addEventLoopMetrics(registry: MetricRegistry): void {
  const lag = measureLoopLag();
  // The sum and count of the lag samples from earlier scrapes. Quantiles restart at each scrape,
  // but the sum and count must keep growing.
  const past = { sum: 0, count: 0 };
  registry.observe({
    name: "restate_eventloop_lag_seconds",
    type: "summary",
    labels: ["thread"],
    help: "How long a thread was too busy to react; quantiles since the last scrape.",
    samples: () => lagSamples(lag, past),
  });
  let before = performance.eventLoopUtilization();
  registry
    .read(
      "gauge",
      "worker_busy_ratio",
      "Share of the time since the last scrape in which a thread was busy.",
      ["thread"],
    )
    .from(() => {
      const now = performance.eventLoopUtilization();
      const { utilization } = performance.eventLoopUtilization(now, before);
      before = now;
      return [[[MAIN], utilization]];
    });
}

function lagSamples(
  lag: RecordableHistogram,
  past: { sum: number; count: number },
): MetricSample[] {
  const thread = MAIN;
  const samples = [50, 90, 99, 100].map((percentile) => ({
    suffix: "",
    labels: { thread, quantile: `${percentile / 100}` },
    value: lag.percentile(percentile) * NANOSECONDS,
  }));
  if (lag.count > 0) {
    past.sum += lag.mean * lag.count * NANOSECONDS;
    past.count += lag.count;
  }
  lag.reset();
  return [
    ...samples,
    { suffix: "_sum", labels: { thread }, value: past.sum },
    { suffix: "_count", labels: { thread }, value: past.count },
  ];
}

const COLLECTION_KINDS: ReadonlyMap<unknown, string> = new Map([
  [constants.NODE_PERFORMANCE_GC_MINOR, "minor"],
  [constants.NODE_PERFORMANCE_GC_MAJOR, "major"],
  [constants.NODE_PERFORMANCE_GC_INCREMENTAL, "incremental"],
  [constants.NODE_PERFORMANCE_GC_WEAKCB, "weak-callbacks"],
]);

/**
 * Records GC pauses. There are about ten per second under load, and the runtime reports them in
 * batches.
 */
function addGarbageCollection(registry: MetricRegistry): void {
  const pauses = registry.summary("gc_pause_seconds", "Pauses for garbage collection.", [
    "thread",
    "kind",
  ]);
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { detail, duration } = entry as typeof entry & { readonly detail?: { kind?: unknown } };
      const kind = COLLECTION_KINDS.get(detail?.kind) ?? "other";
      pauses.with(MAIN, kind).observe(duration / 1_000);
    }
  });
  observer.observe({ entryTypes: ["gc"] });
}

function countOpenFiles(): number {
  try {
    return readdirSync(operatingSystem.openFilesFolder).length;
  } catch {
    return 0; // Some operating systems do not list open files.
  }
}
