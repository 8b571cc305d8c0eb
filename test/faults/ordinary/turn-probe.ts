// Loaded into a node with `--import`: notes each turn of its event loop that takes much CPU time.
// Other programs on the machine delay a turn, but do not add to that.
import { appendFileSync } from "node:fs";
import process from "node:process";
import { isMainThread } from "node:worker_threads";

const NOTED_MS_MIN = 10;
const cpuMs = ({ user, system } = process.threadCpuUsage()) => (user + system) / 1_000;
let beforeMs = cpuMs();

if (isMainThread) {
  setInterval(() => {
    const tookMs = cpuMs() - beforeMs;
    if (tookMs > NOTED_MS_MIN) appendFileSync("turns.txt", `${Math.round(tookMs)}\n`);
    beforeMs = cpuMs();
  }, 1).unref();
}
