/** Notices when the process runs out of what the machine gives it. */
import { readdir, statfs } from "node:fs/promises";
import { performance } from "node:perf_hooks";
import process from "node:process";
import { getHeapStatistics } from "node:v8";
import { operatingSystem } from "#async/operating-system";
import type { Conditions } from "#core/conditions/condition-table";

/** What the process has, and what it uses. Fields are missing where the system does not tell. */
export interface ProcessReadings {
  readonly disk: { readonly freeBytes: number; readonly totalBytes: number } | undefined;
  readonly memory: readonly { readonly name: string; readonly share: number }[];
  readonly openFiles: { readonly count: number; readonly max: number } | undefined;
  /** Share of the time since the last look in which there was work to do. */
  readonly busyShare: number;
}

const GIB = 1024 ** 3;
const MIB = 1024 ** 2;
/** Less than this share of a disk is little, unless it is very much. */
const FREE_SHARE_MIN = 0.1;
const FREE_BYTES_ENOUGH = 10 * GIB;
const MEMORY_SHARE_MAX = 0.9;
const FILES_SHARE_MAX = 0.9;
const BUSY_SHARE_MAX = 0.97;

/** Says which readings are bad. */
export function reportProcess(conditions: Conditions, readings: ProcessReadings): void {
  const { disk, memory, openFiles, busyShare } = readings;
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
  conditions.replace("PROCESSOR_BUSY", busyShare > BUSY_SHARE_MAX ? [{}] : []);
}

/**
 * Reads what the system tells; each call covers the time since the last one.
 *
 * @param queryBytes memory of the query process, which counts against the same limit
 */
export function createProcessReader(
  dataDirectory: string,
  queryBytes: () => number,
): () => Promise<ProcessReadings> {
  let before = performance.eventLoopUtilization();
  const filesMax = operatingSystem.openFilesMax();
  return async () => {
    const now = performance.eventLoopUtilization();
    const { utilization: busyShare } = performance.eventLoopUtilization(now, before);
    before = now;
    const [disk, openFiles] = await Promise.all([readDisk(dataDirectory), countFiles(filesMax)]);
    return { disk, openFiles, busyShare, memory: readMemory(queryBytes()) };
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
    return undefined; // Not every file system tells.
  }
}

async function countFiles(max: number | undefined): Promise<ProcessReadings["openFiles"]> {
  if (max === undefined) return undefined;
  try {
    return { count: (await readdir(operatingSystem.openFilesFolder)).length, max };
  } catch {
    return undefined; // Not every system tells.
  }
}
