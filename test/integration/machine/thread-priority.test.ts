// Method: `ps` lists the threads of a real node. Needs the built server.
import { execFileSync } from "node:child_process";
import { getPriority } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { PATIENTLY } from "#fixtures/webhooks";

function listThreads(pid: number | undefined): string[] {
  const words = ["-L", "-o", "comm=,ni=", "-p", `${pid}`];
  const lines = execFileSync("ps", words, { encoding: "utf8" }).trim().split("\n");
  const wanted = lines.filter((line) => /^(node-|libuv|rocksdb)/.test(line));
  return [...new Set(wanted.map((line) => line.replace(/ +/, " ")))].sort();
}

test.runIf(process.platform === "linux")(
  "V8's threads yield to the event loop, and those of the store do not",
  async () => {
    const node = await NodeProcess.start();
    onTestFinished(() => node.dispose());
    const [usual, lower] = [getPriority(), Math.min(19, getPriority() + 10)];

    await expect
      .poll(() => listThreads(node.pid), PATIENTLY)
      .toEqual([
        `libuv-worker ${usual}`,
        `node-MainThread ${usual}`,
        `node-V8Worker ${lower}`,
        `rocksdb:high ${usual}`,
        `rocksdb:low ${usual}`,
      ]);
  },
);
