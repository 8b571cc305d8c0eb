import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { LambdaThrottle } from "#runtime/invoker/transport/lambda/throttle";

function setUp() {
  const pauses: { readonly delayMs: number; readonly run: () => void }[] = [];
  const after = (delayMs: number, run: () => void) => {
    pauses.push({ delayMs, run });
    return { cancel: () => undefined };
  };
  const throttle = new LambdaThrottle({ after }, () => 1);
  const heard: string[] = [];
  const enter = (name: string, wasRefused = false, signal = new AbortController().signal) =>
    void throttle.enter(signal, wasRefused).then(
      () => heard.push(name),
      (error: Error) => heard.push(`${name}: ${error.message}`),
    );
  const news = () => turn().then(() => heard.splice(0));
  return { throttle, pauses, enter, news };
}

test("after a refusal, a call starts when another ends, the refused one first", async () => {
  const { throttle, enter, news } = setUp();
  enter("a");
  enter("b");
  throttle.leave(true);
  enter("c");
  enter("b again", true);
  const before = await news();

  throttle.leave(false);

  expect([before, await news()]).toEqual([["a", "b"], ["b again"]]);
});

test("calls do not wait for a long one: more are tried after each pause, then all", async () => {
  const { throttle, pauses, enter, news } = setUp();
  for (const name of ["long", "refused"]) enter(name);
  throttle.leave(true);
  for (const name of ["a", "b"]) enter(name);
  await news();

  const rounds = [];
  for (const { run } of pauses) {
    run();
    rounds.push(await news());
  }
  for (const name of ["c", "d", "e"]) enter(name);

  expect([...rounds, await news()]).toEqual([["a"], ["b"], [], ["c", "d", "e"]]);
});

test("pauses double up to 2 s while every call is refused", () => {
  const { throttle, pauses, enter } = setUp();
  enter("a");

  for (let round = 0; round < 7; round++) {
    throttle.leave(true);
    enter("a", true);
    pauses.at(-1)?.run();
  }

  expect(pauses.map(({ delayMs }) => delayMs)).toEqual([50, 100, 200, 400, 800, 1600, 2000, 2000]);
});

test("waiting calls leave when they are abandoned, or when Lambda takes none at all", async () => {
  const { throttle, enter, news } = setUp();
  const abandon = new AbortController();
  enter("a");
  throttle.leave(true);
  enter("b", false, abandon.signal);
  enter("c");

  abandon.abort(new Error("abandoned"));
  throttle.giveUp(new Error("throttled"));

  expect(await news()).toEqual(["a", "b: abandoned", "c: throttled"]);
});
