/**
 * Everything that differs between operating systems. No other file checks the operating system or
 * reads `/proc`, except the launcher, which chooses the Node binary that runs this code.
 */
import { execFile, execFileSync } from "node:child_process";
import { constants, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { readdir, readFile, readlink } from "node:fs/promises";
import { getPriority, setPriority, type } from "node:os";
import process from "node:process";

export interface OperatingSystem {
  /** The reason why a node cannot run on this system, or undefined if it can. */
  readonly refusal: string | undefined;
  /** Whether `O_DSYNC` also flushes the drive's cache. Otherwise only `fdatasync` does. */
  readonly syncsWithWrite: boolean;
  /** Whether processes can share a port, and its connections (`SO_REUSEPORT`). */
  readonly sharesPorts: boolean;
  /** Whether a single file watcher covers a folder recursively. */
  readonly watchesTrees: boolean;
  /** Whether the trusted certificates are in files, and not in a keychain. */
  readonly hasCertificateFiles: boolean;
  /** The longest path of a Unix socket in bytes, without the terminating zero. */
  readonly socketPathBytesMax: number;
  /** A folder that has an entry for each open file of this process. */
  readonly openFilesFolder: string;
  /** Returns the limit of open files, or undefined if there is none or it is unknown. */
  openFilesMax(): number | undefined;
  /** Returns the memory limit of this process's container, or undefined if there is none. */
  memoryLimitBytes(): number | undefined;
  /**
   * Returns a process's resident memory, or undefined if the process has ended or the system has no
   * cheap way to read it.
   */
  residentBytesOf(processId: number): number | undefined;
  /**
   * Returns an id that changes with each boot of the machine. It is empty on systems where process
   * start times (`startOf`) already differ between boots.
   */
  bootId(): string;
  /**
   * Returns a process's start time, which distinguishes it from a later process with the same id.
   * The result is empty if the process has ended (even as a zombie), and undefined if it is
   * unknown.
   */
  startOf(processId: number): string | undefined;
  /**
   * Opens a second, non-blocking descriptor for a pipe or terminal. Returns undefined if that is
   * not possible.
   */
  reopenWithoutWaiting(descriptor: number): number | undefined;
  /** Lists the ports of `localhost` on which the wanted processes listen, as far as it can tell. */
  listeners(isWanted: ProcessFilter): Promise<readonly ListeningProcess[]>;
  /** Asks the system to kill this process first when memory runs out. */
  volunteerForKill(): void;
  /** Asks the system to leave the memory of this process out of core dumps. */
  hideMemoryFromDumps(): void;
  /** Adds to the nice value of this process's threads of this name, where threads have one. */
  lowerThreadPriority(name: string, niceness: number): void;
}

/** Index of the start time among the fields that follow the name in `/proc/PID/stat`. */
const START_TIME_FIELD = 19;
const PROGRAM_MS_MAX = 10_000;
const NICENESS_MAX = 19;

/** Linux. Without a mounted `/proc` it still works, but provides less information. */
export const LINUX: OperatingSystem = {
  refusal: undefined,
  syncsWithWrite: true,
  sharesPorts: true,
  watchesTrees: false,
  hasCertificateFiles: true,
  socketPathBytesMax: 107,
  openFilesFolder: "/proc/self/fd",
  openFilesMax: () => parseOpenFilesMax(readText("/proc/self/limits")),
  memoryLimitBytes() {
    // Without a memory limit, Node returns 0 or an impossibly large number.
    const limit = process.constrainedMemory();
    return limit > 0 && limit < Number.MAX_SAFE_INTEGER ? limit : undefined;
  },
  residentBytesOf(processId) {
    const [, kibibytes] = /^VmRSS:\s+(\d+) kB/m.exec(readText(`/proc/${processId}/status`)) ?? [];
    return kibibytes === undefined ? undefined : Number(kibibytes) * 1024;
  },
  bootId: () => readText("/proc/sys/kernel/random/boot_id").trim(),
  startOf(processId) {
    const stat = readText(`/proc/${processId}/stat`);
    // Split after the last ")": the command name in parentheses may itself contain spaces or ")".
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fields[0] === "Z" || fields[0] === "X" ? "" : (fields[START_TIME_FIELD] ?? "");
  },
  reopenWithoutWaiting(descriptor) {
    const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants;
    return attempt(() => openSync(`/proc/self/fd/${descriptor}`, O_WRONLY | O_NONBLOCK | O_NOCTTY));
  },
  listeners: listenersFromProc,
  volunteerForKill: () => attempt(() => writeFileSync("/proc/self/oom_score_adj", "1000")),
  hideMemoryFromDumps: () => attempt(() => writeFileSync("/proc/self/coredump_filter", "0")),
  lowerThreadPriority(name, niceness) {
    const ids = (attempt(() => readdirSync("/proc/self/task")) ?? []).map(Number);
    // The `/proc` of another PID namespace has ids that mean other processes in this one.
    if (!ids.includes(process.pid)) return;
    for (const id of ids) {
      if (readText(`/proc/self/task/${id}/comm`).trim() === name) lowerPriority(id, niceness);
    }
  },
};

let shellFilesMax: number | undefined;

/** The implementation for macOS and any other Unix except Linux. It needs `ps`, `sh` and `lsof`. */
export const OTHER_UNIX: OperatingSystem = {
  refusal: undefined,
  syncsWithWrite: false,
  sharesPorts: false,
  watchesTrees: true,
  hasCertificateFiles: false,
  socketPathBytesMax: 103,
  openFilesFolder: "/dev/fd",
  openFilesMax() {
    // Node raises its open-file limit at startup. A child shell inherits that limit, so read it
    // there.
    shellFilesMax ??= Number(attempt(() => run("/bin/sh", "-c", "ulimit -n")));
    return shellFilesMax || undefined;
  },
  memoryLimitBytes: () => undefined,
  residentBytesOf: () => undefined,
  bootId: () => "",
  startOf(processId) {
    const line = attempt(() =>
      run("/bin/ps", "-o", "stat=", "-o", "lstart=", "-p", `${processId}`),
    );
    if (line === undefined) return exists(processId) ? undefined : "";
    const [state = "", ...start] = line.split(/\s+/);
    return state.startsWith("Z") ? "" : start.join(" ");
  },
  reopenWithoutWaiting: () => undefined,
  listeners: listenersFromLsof,
  volunteerForKill: () => undefined,
  hideMemoryFromDumps: () => undefined,
  lowerThreadPriority: () => undefined,
};

/**
 * A node refuses to run on Windows, which cannot sync a folder and has no signal for a graceful
 * stop.
 */
const WINDOWS: OperatingSystem = {
  ...OTHER_UNIX,
  refusal: "A node of Stet does not run on Windows itself. Install and start it in WSL 2",
};

/**
 * The implementation for the current operating system. It is selected by `os.type()`, so that a
 * test can fake the system without breaking the loading of native packages.
 */
export const operatingSystem: OperatingSystem =
  { Linux: LINUX, Windows_NT: WINDOWS }[type()] ?? OTHER_UNIX;

/**
 * Sets the nice value of a process or thread to this much above ours. Nothing happens if it has
 * ended, or if the system does not allow the change.
 */
export function lowerPriority(id: number, niceness: number): void {
  attempt(() => setPriority(id, Math.min(NICENESS_MAX, getPriority() + niceness)));
}

/** Parses the soft limit of open files from the contents of `/proc/self/limits`. */
export function parseOpenFilesMax(limits: string): number | undefined {
  const match = /^Max open files\s+(\d+)\s/m.exec(limits);
  return match === null ? undefined : Number(match[1]);
}

/**
 * Runs a program with a fixed locale and time zone, so that its output does not depend on the
 * user's.
 */
function run(program: string, ...parameters: readonly string[]): string {
  return execFileSync(program, parameters, {
    env: { LC_ALL: "C", TZ: "UTC" },
    encoding: "latin1",
    stdio: ["ignore", "pipe", "ignore"],
    timeout: PROGRAM_MS_MAX,
  }).trim();
}

function exists(processId: number): boolean {
  try {
    return process.kill(processId, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

/** Returns a file's contents, or an empty string if it cannot be read. */
function readText(path: string): string {
  return attempt(() => readFileSync(path, "latin1")) ?? "";
}

function attempt<T>(step: () => T): T | undefined {
  try {
    return step();
  } catch {
    return undefined;
  }
}

interface ProcessInfo {
  readonly id: number;
  readonly groupId: number;
  /** The name of the program, which the system may have shortened. */
  readonly name: string;
  /** The working directory. */
  readonly folder: string;
}

interface ListeningProcess extends ProcessInfo {
  readonly port: number;
}

type ProcessFilter = (info: ProcessInfo) => boolean;

/** Matches a listening socket that `localhost` reaches, and captures its port and inode. */
const LISTENING =
  /^ *\d+: (?:0+|0*(?:FFFF0000)?0100007F|0+1000000):(\w+) \S+ 0A(?: +\S+){5} +(\d+)/gm;

// A process may end at any moment, or belong to another user.
const nothing = () => "";
const read = (path: string) => readFile(path, "utf8").catch(nothing);

async function listenersFromProc(isWanted: ProcessFilter): Promise<ListeningProcess[]> {
  const sockets = new Map<string, ProcessInfo>();
  for (const id of (await readdir("/proc").catch(() => [])).map(Number).filter(Boolean)) {
    const folder = await readlink(`/proc/${id}/cwd`).catch(nothing);
    if (folder === "") continue;
    const [, name = "", group] =
      /\((.*)\) \S+ \d+ (\d+)/s.exec(await read(`/proc/${id}/stat`)) ?? [];
    const info = { id, groupId: Number(group), name, folder };
    if (!isWanted(info)) continue;
    for (const file of await readdir(`/proc/${id}/fd`).catch(() => [])) {
      sockets.set(await readlink(`/proc/${id}/fd/${file}`).catch(nothing), info);
    }
  }
  if (sockets.size === 0) return [];
  const table = (await read("/proc/net/tcp")) + (await read("/proc/net/tcp6"));
  return [...table.matchAll(LISTENING)].flatMap(([, port = "", inode]) => {
    const info = sockets.get(`socket:[${inode}]`);
    return info === undefined ? [] : [{ ...info, port: Number.parseInt(port, 16) }];
  });
}

async function listenersFromLsof(isWanted: ProcessFilter): Promise<ListeningProcess[]> {
  const listeners = await lsof("-iTCP", "-sTCP:LISTEN");
  if (listeners.length === 0) return [];
  const folders = await lsof("-a", "-dcwd", `-p${listeners.map(({ id }) => id).join(",")}`);
  return listeners.flatMap(({ files, ...listener }) => {
    const info = {
      ...listener,
      folder: folders.find(({ id }) => id === listener.id)?.files[0] ?? "",
    };
    const ports = files.flatMap(
      (file) => /^(?:\*|127\.0\.0\.1|\[::1?\]):(\d+)$/.exec(file)?.[1] ?? [],
    );
    return isWanted(info) ? ports.map((port) => ({ ...info, port: Number(port) })) : [];
  });
}

/** Runs `lsof`, which prints one field in each line, after a letter that names the field. */
async function lsof(...selection: readonly string[]) {
  const output = await new Promise<string>((resolve) => {
    // Its exit code is 1 if it finds nothing.
    execFile("lsof", ["-nP", "-Fpgcn", ...selection], { timeout: PROGRAM_MS_MAX }, (_, text) =>
      resolve(text),
    );
  });
  return output
    .split(/^(?=p)/m)
    .filter(Boolean)
    .map((text) => {
      const field = (letter: string) =>
        text.split("\n").flatMap((line) => (line[0] === letter ? [line.slice(1)] : []));
      const [id, groupId] = [Number(field("p")[0]), Number(field("g")[0])];
      return { id, groupId, name: field("c")[0] ?? "", files: field("n") };
    });
}
