import { setTimeout as sleep } from "node:timers/promises";
import { startDelayProxy } from "#fixtures/delay-proxy";
import type { Scenario } from "../scenario.ts";

const CALLS = 40;
const CHARACTERS = 200_000;
const ONE_WAY_MS = 20;
const FEW = CALLS / 4;
/** For a server that opens no further connections; well below the time that a call may take. */
const HELD_MS_MAX = 15_000;

export const scenario: Scenario = {
  says: "a deployment in the next region, 40 ms away, takes forty requests of 200 kB at once",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const node = await stage.node();
    const near = new URL(await stage.handlers());
    const path = await startDelayProxy({ targetPort: Number(near.port), oneWayMs: ONE_WAY_MS });
    stage.onClose(() => path.stop());
    await stage.register(node, `http://127.0.0.1:${path.port}`);
    const value = "x".repeat(CHARACTERS);
    const callAll = () =>
      Promise.all(Array.from({ length: CALLS }, () => stage.call(node, "Handlers/echo", value)));
    const startedAtMs = performance.now();

    const answers = await callAll();

    stage.note("all forty", performance.now() - startedAtMs, "ms");
    // A busy node starts them so far apart that few connections are enough. Held, they overlap.
    const release = path.hold();
    const held = callAll();
    const endMs = performance.now() + HELD_MS_MAX;
    while (path.acceptedCount <= FEW && performance.now() < endMs) await sleep(ONE_WAY_MS);
    const connections = path.acceptedCount;
    release();
    answers.push(...(await held));
    stage.check(
      "every answer is whole",
      answers.every(({ text }) => text === JSON.stringify(value)),
      answers.map(({ status }) => status),
    );
    stage.check("they do not share one connection", connections > FEW, connections);
  },
};
