import { rmSync } from "node:fs";
import process from "node:process";
import { systemScheduler } from "#async/timers";
import { systemClock, systemRandom } from "#cluster";
import { openRocksDbEngine } from "#engine";
import { CrashSuspects, createTransport } from "#runtime/invoker/index";
import { createProcessReader } from "./health/process-conditions.ts";
import { createLoadMeter } from "./metrics/load-meter.ts";
import { SystemPorts } from "./ports/system-ports.ts";
import type { NodeWorld } from "./world.ts";

/** The real clocks, disks and network of the machine that this process runs on. */
export const systemWorld: NodeWorld = {
  clock: systemClock,
  scheduler: systemScheduler,
  random: systemRandom,
  cluster: { busyShare: createLoadMeter() },
  openEngine: openRocksDbEngine,
  scratch: {
    openEngine: openRocksDbEngine,
    remove: (folder) => rmSync(folder, { recursive: true, force: true }),
  },
  openSuspects: (folder) => new CrashSuspects(folder),
  connect: createTransport,
  watchProcess: createProcessReader,
  openPorts: (options) => new SystemPorts(options),
  end: () => process.exit(1),
};
