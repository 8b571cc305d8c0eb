import { setTimeout as sleep } from "node:timers/promises";
import type { Scenario } from "../scenario.ts";

const CALLERS = 60;
const CHARACTERS = 2_000_000;
/** Callers come one after the other, so that some meet a deployment that is full. */
const APART_MS = 3;

export const scenario: Scenario = {
  says: "sixty callers get their large answers, though the deployment refuses streams meanwhile",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const node = await stage.node({
      settings: {
        DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "3",
        DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS: "kill",
      },
    });
    await stage.register(node, await stage.handlers());

    const rounds = stage.isShort ? 1 : 3;
    const answers = await Promise.all(
      Array.from({ length: CALLERS }, async (_, index) => {
        await sleep(index * APART_MS);
        const own = [];
        for (let round = 0; round < rounds; round++) {
          own.push(await stage.call(node, "Handlers/answer", CHARACTERS));
        }
        return own;
      }),
    );

    const poor = answers.flat().filter(({ text }) => text.length !== CHARACTERS + '""'.length);
    stage.check(
      "every answer is whole",
      poor.length === 0,
      poor.map(({ status, text }) => `${status} ${text.slice(0, 100)}`),
    );
    stage.note("slowest answer", Math.max(...answers.flat().map(({ ms }) => ms)), "ms");
  },
};
