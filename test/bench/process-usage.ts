/** What a process has used of the machine, read from /proc. */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { queryPids } from "#fixtures/machine-nodes";

/** Kernel ticks per second in /proc: fixed on Linux. */
const TICKS_PER_SECOND = 100;
/** Unit of `Stats.blocks`. */
const BLOCK_BYTES = 512;
const UTIME = 11;
const CSTIME = 14;

/** CPU time of a process with all its threads and its query process, in milliseconds. */
export function cpuMs(pid: number): number {
  return ownCpuMs(pid) + queryCpuMs(pid);
}

/** CPU time of the query process of a node. */
export function queryCpuMs(pid: number): number {
  return sumOf(queryPids(pid), ownCpuMs);
}

/** With that of the processes that it has started, once they have ended. */
function ownCpuMs(pid: number): number {
  const text = readFileSync(`/proc/${pid}/stat`, "utf8");
  // The name, in parentheses, may contain anything.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  const ticks = fields.slice(UTIME, CSTIME + 1).reduce((sum, each) => sum + Number(each), 0);
  return (ticks * 1000) / TICKS_PER_SECOND;
}

/** A process that has just ended counts for nothing. */
function sumOf(pids: readonly number[], read: (pid: number) => number): number {
  return pids.reduce((sum, pid) => {
    try {
      return sum + read(pid);
    } catch {
      return sum;
    }
  }, 0);
}

/** CPU time of several processes together, in milliseconds. */
export function totalCpuMs(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + cpuMs(pid), 0);
}

/**
 * Begins to watch V8's helper threads, which compile and collect garbage. The function returns
 * their share in the CPU time of the processes since then.
 */
export function watchHelperThreads(pids: readonly number[]): () => number {
  const [helpersMs, allMs] = [helperThreadsCpuMs(pids), totalCpuMs(pids)];
  return () => (helperThreadsCpuMs(pids) - helpersMs) / (totalCpuMs(pids) - allMs);
}

function helperThreadsCpuMs(pids: readonly number[]): number {
  const threadMs = (pid: number, thread: number): number => {
    const read = (file: string) => readFileSync(`/proc/${pid}/task/${thread}/${file}`, "utf8");
    return read("comm").includes("V8Worker") ? Number.parseInt(read("schedstat"), 10) / 1e6 : 0;
  };
  return pids.reduce((sum, pid) => {
    const threads = readdirSync(`/proc/${pid}/task`).map(Number);
    const ms = sumOf(threads, (thread) => threadMs(pid, thread));
    return sum + ms;
  }, 0);
}

/** System calls by which a process has written: to sockets, to files, and to wake a thread. */
export function writeCalls(pid: number): number {
  return Number(/^syscw: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

/** Counts the system calls by which a process has read. */
export function readCalls(pid: number): number {
  return Number(/^syscr: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

/** Counts how often the threads of a process have gone to sleep, and so had to be woken. */
export function wakeUps(pid: number): number {
  return sumOf(readdirSync(`/proc/${pid}/task`).map(Number), (thread) => {
    const status = readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8");
    return Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(status)?.[1]);
  });
}

/**
 * Begins to watch the machine; the function ends it and says how busy processes other than `pids`
 * kept the processors, in percent of all of them.
 */
export function watchOthers(pids: readonly number[]): () => number {
  const readOthersMs = (): number => machineCpuMs() - totalCpuMs(pids);
  const startMs = performance.now();
  const startOthersMs = readOthersMs();
  return () => {
    const availableMs = (performance.now() - startMs) * cpus().length;
    return (Math.max(readOthersMs() - startOthersMs, 0) / availableMs) * 100;
  };
}

/** CPU time that all processors of the machine have spent on anything, in milliseconds. */
export function machineCpuMs(): number {
  const text = readFileSync("/proc/stat", "utf8");
  const [, user, nice, system, , , irq, softirq, steal] = text.slice(0, 200).split(/\s+/);
  const ticks = [user, nice, system, irq, softirq, steal].reduce((sum, n) => sum + Number(n), 0);
  return (ticks * 1000) / TICKS_PER_SECOND;
}

/**
 * Syncs, and returns the bytes that the whole machine has written to its disks. The counter of a
 * process would overstate small writes: it grows by a whole folio of the page cache for each.
 */
export function machineDiskBytes(): number {
  execFileSync("sync");
  return Number(/^pgpgout (\d+)/m.exec(readFileSync("/proc/vmstat", "utf8"))?.[1]) * 1024;
}

/** Resident memory of a process and its query process, in bytes. */
export function residentBytes(pid: number): number {
  return sumOf([pid, ...queryPids(pid)], ownResidentBytes);
}

/** Of one process alone; 0 if it has ended. */
export function ownResidentBytes(pid: number): number {
  return sumOf([pid], (each) => statusBytes(each, /^VmRSS:\s+(\d+) kB/m));
}

/** The most that each of the two has had. */
export function peakBytes(pid: number): number {
  return sumOf([pid], ownPeakBytes) + queryPeakBytes(pid);
}

/** The most that the query process of a node has had. */
export function queryPeakBytes(pid: number): number {
  return sumOf(queryPids(pid), ownPeakBytes);
}

function ownPeakBytes(pid: number): number {
  return statusBytes(pid, /^VmHWM:\s+(\d+) kB/m);
}

function statusBytes(pid: number, line: RegExp): number {
  return Number(line.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0) * 1024;
}

/** Bytes that the files of a folder take on the disk. */
export function directoryBytes(directory: string): number {
  let bytes = 0;
  for (const name of readdirSync(directory, { recursive: true, encoding: "utf8" })) {
    // Files come and go while a server runs.
    bytes +=
      (statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0) * BLOCK_BYTES;
  }
  return bytes;
}
