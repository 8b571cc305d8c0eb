import { setTimeout as sleep } from "node:timers/promises";
import { type Context, service } from "@restatedev/restate-sdk";
import type { Scenario } from "../scenario.ts";

/** Longer than a timer of the platform holds. */
const YEARS = "3650 days";
const WATCHED_MS = 2_000;
/** Log lines that a start, a failure and a stop may take. */
const LINES_MAX = 200;

const PATIENT = [
  "DEFAULT_RETRY_POLICY__INITIAL_INTERVAL",
  "DEFAULT_RETRY_POLICY__MAX_INTERVAL",
  "SHUTDOWN_TIMEOUT",
  "WORKER__CLEANUP_INTERVAL",
  "WORKER__INVOKER__ABORT_TIMEOUT",
  "WORKER__INVOKER__INACTIVITY_TIMEOUT",
];

export const scenario: Scenario = {
  says: "an interval of ten years is one, and not a thousandth of a second",
  isComparable: false,
  isQuick: true,
  async run(stage) {
    let attempts = 0;
    const patient = service({
      name: "Patient",
      handlers: {
        fail: async (_context: Context): Promise<void> => {
          attempts++;
          throw new Error("Not today");
        },
        wait: async (context: Context): Promise<string> => {
          await context.sleep(WATCHED_MS / 2);
          return "waited";
        },
      },
    });
    const node = await stage.node({
      settings: Object.fromEntries(PATIENT.map((name) => [name, YEARS])),
    });
    await stage.register(node, await stage.serve(patient));

    await stage.call(node, "Patient/fail/send");
    const waited = await stage.call(node, "Patient/wait");
    while (attempts === 0) await sleep(10);
    await sleep(WATCHED_MS);
    await node.end();
    const lines = node.log.split("\n").length;

    stage.check("a call is answered", waited.text === '"waited"', waited);
    stage.check("one attempt of the failing call is made", attempts === 1, attempts);
    stage.check("the log is short", lines <= LINES_MAX, lines);
    stage.check("the stop is a graceful one", node.exitCode === 0, node.exitCode);
  },
};
