import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "#fixtures/node-process";
import type { Scenario } from "../scenario.ts";

/** Longer than one question to another node may take. */
const ALONE_MS = 15_000;

export const scenario: Scenario = {
  says: "a node whose companions are down waits for them, says so, and then works",
  isComparable: true,
  isQuick: false,
  async run(stage) {
    const nodes = await stage.cluster(3);
    const [first, ...others] = nodes as [NodeProcess, ...NodeProcess[]];
    await stage.register(first, await stage.handlers());
    await stage.call(first, "Tally/ada/add", 41);
    await Promise.all(nodes.map((node) => node.end("SIGKILL")));

    first.spawn();
    await sleep(ALONE_MS);
    stage.check("it does not give up", first.isRunning, first.log.slice(-1_000));
    if (stage.target === "stet") {
      const health = await (await fetch(`${first.node}/health`)).text();
      const isSaid = /PARTITION_WITHOUT_LEADER|START_WAITS/.test(health);
      stage.check("/health says what it waits for", isSaid, health);
    }
    for (const node of others) node.spawn();
    await Promise.all(nodes.map((node) => node.whenReady()));
    const answer = await stage.call(first, "Tally/ada/add", 1);
    stage.check("it works when they are back", answer.text === "42", answer);
  },
};
