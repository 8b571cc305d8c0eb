import { setTimeout as sleep } from "node:timers/promises";
import { runStet } from "../run-stet.ts";
import type { Scenario } from "../scenario.ts";

const CODE = "CLUSTERS_OF_ONE_NAME";
const POLL_MS = 100;

export const scenario: Scenario = {
  says: "a node that is told to find nodes of another cluster of the same name says so loudly",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const one = await stage.node({ name: "node-1" });
    const other = await stage.node({ name: "node-2" });
    await other.end();
    other.spawn({ METADATA_CLIENT__ADDRESSES: JSON.stringify([one.node]) });
    await other.whenReady();

    const read = async () => await (await fetch(`${other.node}/health`)).text();
    while (!(await read()).includes(CODE)) await sleep(POLL_MS);
    const health = await runStet(other, "cluster", "health");
    const isSaid = health.exitCode === 1 && health.text.includes("Decide which cluster to keep");
    stage.check("the command says so, and what to do", isSaid, health.text);
    stage.check("so does the log", other.log.includes(CODE), other.log.slice(-500));
  },
};
