import type { Scenario } from "../scenario.ts";

const CALLS = 10;
const ECHOES_MS = 100;

/** Below the largest message that both servers take by default. */
const CHARACTERS = 20_000_000;
const SHORT_CHARACTERS = 8_000_000;

export const scenario: Scenario = {
  says: "ten large answers at once all arrive, and small calls are served meanwhile",
  isComparable: true,
  isQuick: true,
  async run(stage) {
    const node = await stage.node();
    await stage.register(node, await stage.handlers());
    // Not behind those that make the large answers: what is measured is the server.
    await stage.register(node, await stage.handlers("Small"));
    await stage.call(node, "Small/echo", "warm");

    const characters = stage.isShort ? SHORT_CHARACTERS : CHARACTERS;
    let isOver = false;
    const large = Promise.all(
      Array.from({ length: CALLS }, () => stage.call(node, "Handlers/answer", characters)),
    ).finally(() => {
      isOver = true;
    });
    const echoes = [];
    while (!isOver) {
      echoes.push(await stage.call(node, "Small/echo", "small"));
      await new Promise((resolve) => setTimeout(resolve, ECHOES_MS));
    }
    const answers = await large;

    const isWhole = answers.map(({ text }) => text.length === characters + '""'.length);
    stage.check(
      "every answer is whole",
      isWhole.every(Boolean),
      answers.map((a) => a.status),
    );
    stage.check(
      "every small call is answered",
      echoes.every(({ status }) => status === 200),
      echoes.map(({ status }) => status),
    );
    stage.note("slowest large answer", Math.max(...answers.map(({ ms }) => ms)), "ms");
    stage.note("slowest small answer", Math.max(...echoes.map(({ ms }) => ms)), "ms");
  },
};
