/** Detects when the process runs short of disk space, memory, file descriptors or CPU. */
import { readdir, statfs } from "node:fs/promises";
import { performance } from "node:perf_hooks";
import process from "node:process";
import { getHeapStatistics } from "node:v8";
import { operatingSystem } from "#async/operating-system";
import type { Conditions } from "#core/conditions/condition-table";
import { autoNodeCount, type MachineSize, readMachineSize } from "../supervisor/auto-threads.ts";

/** Resource usage and limits of the process. A field is undefined if the OS does not report it. */
export interface ProcessReadings {
  readonly disk: { readonly freeBytes: number; readonly totalBytes: number } | undefined;
  readonly memory: readonly { readonly name: string; readonly share: number }[];
  readonly openFiles: { readonly count: number; readonly max: number } | undefined;
  /** Event loop utilization since the previous reading, from 0 to 1. */
  readonly busyShare: number;
  readonly machine?: MachineSize | undefined;
}

const GIB = 1024 ** 3;
const MIB = 1024 ** 2;
/** Disk space is low when less than this share, and less than `FREE_BYTES_ENOUGH`, is free. */
const FREE_SHARE_MIN = 0.1;
const FREE_BYTES_ENOUGH = 10 * GIB;
const MEMORY_SHARE_MAX = 0.9;
const FILES_SHARE_MAX = 0.9;
const BUSY_SHARE_MAX = 0.97;

/**
 * Reports a condition for each resource that is nearly used up, and clears those of the other
 * resources.
 * @param nodeCount the number of nodes that this machine runs
 */
export function reportProcessConditions(
  conditions: Conditions,
  readings: ProcessReadings,
  nodeCount: number,
): void {
  const { disk, memory, openFiles, busyShare, machine } = readings;
  const isFull =
    disk !== undefined &&
    disk.freeBytes < Math.min(FREE_BYTES_ENOUGH, disk.totalBytes * FREE_SHARE_MIN);
  const spaceLeft = `${Math.floor((disk?.freeBytes ?? 0) / MIB)} MiB are left`;
  conditions.replace("DISK_SPACE_LOW", isFull ? [{ detail: spaceLeft }] : []);
  const fullest = memory.find(({ share }) => share > MEMORY_SHARE_MAX);
  const memoryUsed = fullest && `${Math.floor(fullest.share * 100)} % of ${fullest.name}`;
  conditions.replace("MEMORY_LOW", memoryUsed === undefined ? [] : [{ detail: memoryUsed }]);
  const areFilesShort =
    openFiles !== undefined && openFiles.count > openFiles.max * FILES_SHARE_MAX;
  const filesUsed = `${openFiles?.count} of ${openFiles?.max}`;
  conditions.replace("FILES_LOW", areFilesShort ? [{ detail: filesUsed }] : []);
  const isBusy = busyShare > BUSY_SHARE_MAX;
  conditions.replace("PROCESSOR_BUSY", isBusy ? [adviseThreads(machine, nodeCount)] : []);
}

/** The advice follows from the machine's size. Other programs may be using its cores. */
function adviseThreads(machine: MachineSize | undefined, nodeCount: number): { detail?: string } {
  const fitting = machine && autoNodeCount(machine);
  if (fitting === undefined || fitting <= nodeCount) return {};
  const capacity = `its machine has cores and memory for ${fitting} nodes, but runs ${nodeCount}`;
  return { detail: `${capacity}; set worker.threads = ${fitting} to use them` };
}

/**
 * Returns a function that reads the resource usage. Each call covers the time since the previous
 * call.
 * @param queryBytes memory of the query process, which counts against the same limit
 */
export function createProcessReader(
  dataDirectory: string,
  queryBytes: () => number,
): () => Promise<ProcessReadings> {
  let before = performance.eventLoopUtilization();
  const filesMax = operatingSystem.openFilesMax();
  const machine = readMachineSize();
  return async () => {
    const now = performance.eventLoopUtilization();
    const { utilization: busyShare } = performance.eventLoopUtilization(now, before);
    before = now;
    const [disk, openFiles] = await Promise.all([readDisk(dataDirectory), countFiles(filesMax)]);
    return { disk, openFiles, busyShare, memory: readMemory(queryBytes()), machine };
  };
}

function readMemory(queryBytes: number): ProcessReadings["memory"] {
  const heap = getHeapStatistics();
  const limit = operatingSystem.memoryLimitBytes();
  const usedBytes = process.memoryUsage.rss() + queryBytes;
  return [
    { name: "the heap", share: heap.used_heap_size / heap.heap_size_limit },
    ...(limit !== undefined ? [{ name: "the memory limit", share: usedBytes / limit }] : []),
  ];
}

async function readDisk(directory: string): Promise<ProcessReadings["disk"]> {
  try {
    const { bavail, blocks, bsize } = await statfs(directory);
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    return undefined; // Some file systems do not report their size.
  }
}

async function countFiles(max: number | undefined): Promise<ProcessReadings["openFiles"]> {
  if (max === undefined) return undefined;
  try {
    return { count: (await readdir(operatingSystem.openFilesFolder)).length, max };
  } catch {
    return undefined; // Some operating systems do not list open files.
  }
}
