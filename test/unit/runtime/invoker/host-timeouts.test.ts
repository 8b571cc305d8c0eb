// What the invoker makes of keep-alive frames, and of the ways in which hosts end a response.
import { expect, test } from "vitest";
import { adviceForAttempt } from "#core/errors/index";
import { FakeNode, type FakeStream, message } from "./fake-node.ts";
import { END, error, output, run } from "./messages.ts";
import { failureOf, kindsOf } from "./observations.ts";

const KEEP_ALIVE = Buffer.from("ffff000000000000", "hex");
const AWAITING = message(6, Buffer.from("0a030a0101", "hex"));

function started(): FakeNode {
  const node = new FakeNode();
  node.invoke();
  return node;
}

test("keep-alive frames between messages are not recorded", () => {
  const node = started();

  node.stream.head();
  node.stream.send(KEEP_ALIVE, output(), KEEP_ALIVE, END);

  expect(kindsOf(node.events)).toEqual(["pin", "command", "end"]);
});

test("keep-alive frames put off neither the inactivity timeout nor the abort timeout", () => {
  const node = started();
  node.stream.head();
  const keepAlive = (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      node.stream.send(KEEP_ALIVE);
      node.pass(1_000);
    }
    return [node.stream.isEnded, kindsOf(node.events)];
  };

  expect([59, 1, 604, 1].map(keepAlive)).toEqual([
    [false, []],
    [true, []],
    [true, []],
    [true, ["fail-attempt"]],
  ]);
  expect(failureOf(node).documentedCode).toBe("RT0001");
});

type Ending = (stream: FakeStream) => void;
const close: Ending = (stream) => stream.fail("CONNECTION_LOST");
const after =
  (last: Uint8Array, ending: Ending): Ending =>
  (stream) => {
    stream.head();
    stream.send(last);
    ending(stream);
  };

test.each<[string, number, boolean, Ending]>([
  ["status 504", 60, true, (stream) => stream.answer(504)],
  ["status 524", 100, true, (stream) => stream.answer(524)],
  ["status 502", 30, true, (stream) => stream.answer(502)],
  ["a close before the head", 7, true, close],
  ["a close in a step", 30, true, after(run(1), close)],
  ["an end in a step", 30, true, after(run(1), (stream) => stream.end())],
  ["a close before the head", 6.999, false, close],
  ["a close in a wait", 30, false, after(AWAITING, close)],
  ["a failure to connect", 30, false, (stream) => stream.fail("CONNECT_FAILED")],
  ["a handler's error", 30, false, after(error({ code: 500, message: "unknown" }), () => {})],
])("%s after %d s names a timeout: %s", (_, seconds, isNamed, end) => {
  const node = started();
  node.pass(seconds * 1_000);

  end(node.stream);

  const { documentedCode, message: text } = failureOf(node);
  expect(/timeout.* after (\d+) s$/.exec(text)?.[1]).toBe(isNamed ? `${seconds}` : undefined);
  expect(adviceForAttempt(documentedCode, text)?.includes("proxy_read_timeout")).toBe(isNamed);
});
