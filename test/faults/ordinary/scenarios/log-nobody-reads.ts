import { execFileSync } from "node:child_process";
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { service, TerminalError } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

/** Failures whose texts fill a pipe, and what a node keeps for it, several times over. */
const FAILURES = 5;
const DEPLOYMENTS = 4;
const TEXT_CHARACTERS = 250_000;
/** A node logs five failures of a deployment in ten seconds, and only counts the others. */
const FAILURE_EVERY_MS = 750;

const failing = (number: number) =>
  service({
    name: `Failing${number}`,
    handlers: {
      fail: async () => {
        throw new Error("x".repeat(TEXT_CHARACTERS));
      },
      refuse: async () => {
        throw new TerminalError("No");
      },
    },
  });

/** The runtime prints warnings itself unless somebody else does. */
const WARNING_EVERY_SECOND =
  "--import=data:text/javascript,setInterval(()=>process.emitWarning('Careful'),1000).unref()";

/** A pipe that is open for reading, so that writers are not refused, but that nobody reads. */
function openPipe(path: string): number {
  execFileSync("mkfifo", [path]);
  return openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
}

/** Everything that is in a pipe now. */
function drain(pipe: number): string {
  const buffer = Buffer.alloc(1024 * 1024);
  let text = "";
  try {
    for (;;) text += buffer.toString("latin1", 0, readSync(pipe, buffer));
  } catch {
    return text; // Empty.
  }
}

export const scenario: Scenario = {
  says: "a log that nobody reads holds up nothing, and says later what is missing",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    const folder = mkdtempSync(join(tmpdir(), "stet-log-"));
    const pipe = openPipe(join(folder, "node-1.log"));
    stage.onClose(() => {
      closeSync(pipe);
      rmSync(folder, { recursive: true, force: true });
    });
    const node = await stage.node({ folder, settings: { NODE_OPTIONS: WARNING_EVERY_SECOND } });

    for (let number = 0; number < DEPLOYMENTS; number++) {
      await stage.register(node, await stage.serve(failing(number)));
      for (let i = 0; i < FAILURES; i++) await stage.call(node, `Failing${number}/fail/send`);
    }
    const hasDropped = async (): Promise<boolean> => {
      const metrics = await (await fetch(`${node.node}/metrics`)).text();
      return /^stet_log_lines_dropped_total\{.*\} [1-9]/m.test(metrics);
    };
    while (!(await hasDropped())) {
      await stage.call(node, "Failing0/fail/send");
      await sleep(FAILURE_EVERY_MS);
    }

    const answer = await stage.call(node, "Failing0/refuse");
    stage.check("calls are answered", answer.status === 500, answer);
    const health = await fetch(`${node.node}/health`);
    const text = await health.text();
    stage.check("/health says it", text.includes("LOG_LINES_DROPPED"), text);
    stage.check("and probes stay content", health.status === 200, health.status);

    let log = drain(pipe);
    while (!log.includes("Lines are missing here")) {
      log += drain(pipe);
      await sleep(10);
    }
    // The first ones may be among the missing lines.
    for (let looks = 0; looks < 3_000 && !log.includes("Careful"); looks++) {
      await sleep(10);
      log += drain(pipe);
    }
    stage.check("warnings of the runtime are among the lines", log.includes("Careful"));
    const lines = log.split("\n").slice(0, -1);
    const broken = lines.filter((line) => !(line.startsWith("{") && line.endsWith("}")));
    stage.check("the reader gets whole lines", broken.length === 0, broken[0]?.slice(0, 200));
  },
};
