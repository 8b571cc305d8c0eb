import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Scenario } from "../scenario.ts";

const STET = fileURLToPath(new URL("../../../../src/cli/launcher.js", import.meta.url));
const POLL_MS = 200;
const CALLS = 20;

/** The first word of `stet cluster health`. */
function healthAt(address: string): string {
  try {
    const parameters = ["cluster", "health", "--address", address];
    return execFileSync(STET, parameters, { encoding: "utf8" }).trim();
  } catch (error) {
    return String((error as { readonly stdout?: string }).stdout);
  }
}

export const scenario: Scenario = {
  says: "a node that has lost its disk starts under its name, and has its copies again",
  isComparable: false,
  isQuick: false,
  async run(stage) {
    const nodes = await stage.cluster(3);
    const [first, , last] = nodes;
    if (first === undefined || last === undefined) throw new Error("Three nodes were started");
    await stage.register(first, await stage.handlers());
    const add = (i: number) => stage.call(first, `Tally/key-${i}/add`, 1);
    for (let i = 0; i < CALLS; i++) await add(i);
    while (healthAt(first.node) !== "healthy") await sleep(POLL_MS);

    await last.end("SIGKILL");
    rmSync(join(last.folder, "data"), { recursive: true });
    const startMs = performance.now();
    last.spawn();
    await last.whenReady();
    stage.note("until it answers", performance.now() - startMs, "ms");
    while (healthAt(first.node) !== "healthy") await sleep(POLL_MS);
    stage.note("until nothing is under-replicated", performance.now() - startMs, "ms");

    const answers = await Promise.all(Array.from({ length: CALLS }, (_, i) => add(i)));
    const texts = answers.map(({ text }) => text);
    stage.check(
      "nothing is lost",
      texts.every((text) => text === "2"),
      texts,
    );
  },
};
