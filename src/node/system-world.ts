import { existsSync, readdirSync, renameSync, rmSync, statfsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { syncDirectory } from "#async/sync-directory";
import { systemScheduler } from "#async/timers";
import { systemClock, systemRandom } from "#cluster";
import { precompress } from "#compression";
import { openRocksDbEngine } from "#engine";
import { CrashSuspects, createTransport } from "#runtime/invoker/index";
import { createProcessReader } from "./health/process-conditions.ts";
import { createLoadMeter } from "./metrics/load-meter.ts";
import { SystemPorts } from "./ports/system-ports.ts";
import type { NodeWorld } from "./world.ts";

const removeFolder = (path: string) => rmSync(path, { recursive: true, force: true });

/** The real clocks, disks and network of the machine that this process runs on. */
export const systemWorld: NodeWorld = {
  clock: systemClock,
  scheduler: systemScheduler,
  random: systemRandom,
  cluster: { busyShare: createLoadMeter() },
  openEngine: openRocksDbEngine,
  storeFolders: {
    hasFolder: existsSync,
    renameFolder(from, to) {
      renameSync(from, to);
      syncDirectory(dirname(to));
    },
    removeFolder,
    spaceOf(path) {
      // A compaction may delete a file meanwhile.
      const sizeOf = (name: string) => statSync(join(path, name), { throwIfNoEntry: false })?.size;
      // RocksDB's text logs are not copied, and may be much longer than the space that they take.
      const names = readdirSync(path).filter((name) => !name.startsWith("LOG"));
      const usedBytes = names.reduce((sum, name) => sum + (sizeOf(name) ?? 0), 0);
      const { bavail, bsize, blocks } = statfsSync(path);
      // Some file systems do not report their free space.
      return { usedBytes, freeBytes: blocks > 0 ? bavail * bsize : Number.POSITIVE_INFINITY };
    },
  },
  scratch: { openEngine: openRocksDbEngine, remove: removeFolder },
  openSuspects: (folder) => new CrashSuspects(folder),
  connect: createTransport,
  watchProcess: createProcessReader,
  precompress,
  openPorts: (options) => new SystemPorts(options),
  end: () => process.exit(1),
};
