import { readFileSync } from "node:fs";
import process from "node:process";

const TICKS_PER_SECOND = 100;
/** Where the times of children are in `/proc/self/stat`, counted from behind the process's name. */
const CHILDREN_FIELDS = [13, 15] as const;

/** The CPU time of this process. On Linux it includes that of the children that have ended. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1_000_000;
  if (process.platform !== "linux") return own;
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)?.split(" ") ?? [];
  const ticks = fields.slice(...CHILDREN_FIELDS).map(Number);
  return ticks.reduce((sum, each) => sum + each / TICKS_PER_SECOND, own);
}
