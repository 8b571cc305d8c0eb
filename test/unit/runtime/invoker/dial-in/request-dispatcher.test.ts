import { expect, test } from "vitest";
import { DialInExchange } from "#runtime/invoker/dial-in/exchange";
import { RequestDispatcher } from "#runtime/invoker/dial-in/request-dispatcher";

const NEVER = new AbortController().signal;

function exchange(): DialInExchange {
  const handlers = { onHead() {}, onData() {}, onEnd() {}, onError() {} };
  return new DialInExchange({ method: "POST", path: "/", headers: [] }, handlers, () => {});
}

/** A line with streams of some processes, and the order in which these are given requests. */
function lineWith(streams: Readonly<Record<string, number>>) {
  const line = new RequestDispatcher();
  const turns: string[] = [];
  const wait = async (process: string, signal = NEVER): Promise<void> => {
    if ((await line.take(process, signal)) !== undefined) turns.push(process);
  };
  for (const [process, count] of Object.entries(streams)) {
    for (let index = 0; index < count; index++) void wait(process);
  }
  return { line, turns, wait };
}

test("requests that come at once are shared by all processes, whoever has come first", async () => {
  const { line, turns } = lineWith({ a: 4, b: 4 });

  const given = Array.from({ length: 6 }, () => line.give(exchange()));
  await Promise.resolve();

  expect(given).toEqual(Array(6).fill(true));
  expect(turns.toSorted()).toEqual(["a", "a", "a", "b", "b", "b"]);
});

test("a process that has refused a request is not the next to be asked", async () => {
  const { line, turns } = lineWith({ a: 4, b: 4 });

  for (let index = 0; index < 3; index++) {
    line.give(exchange());
    await Promise.resolve();
    line.release(turns.at(-1) ?? "");
  }

  expect(turns).toEqual(["a", "b", "a"]);
});

test("a request finds nobody when all streams are taken, or have left", async () => {
  const { line, turns, wait } = lineWith({ a: 1 });
  const leaving = new AbortController();
  void wait("b", leaving.signal);
  leaving.abort();

  expect([line.give(exchange()), line.give(exchange())]).toEqual([true, false]);
  await Promise.resolve();
  expect([turns, line.isBusy]).toEqual([["a"], true]);
  line.release("a");
  expect(line.isBusy).toBe(false);
});

test("a process whose calls fail gets no more, and all are listed", async () => {
  const { line, turns } = lineWith({ a: 9, b: 9 });

  for (let index = 0; index < 8; index++) {
    const given = exchange();
    line.give(given);
    await Promise.resolve();
    if (turns.at(-1) !== "a") continue;
    given.noteOutcome("The pool is exhausted");
    line.release("a");
  }

  expect(turns.join("")).toBe("abbbbbbb");
  expect(line.workers()).toMatchObject([
    { name: "a", state: "sick", openCalls: 0, failures: 1, lastFailure: "The pool is exhausted" },
    { name: "b", state: "new", openCalls: 7, failures: 0 },
  ]);
});

test("a process without an idle stream gets no request, and stays until its last has ended", () => {
  const { line } = lineWith({ a: 1, b: 3 });
  expect([1, 2, 3, 4].map(() => line.give(exchange()))).toEqual([true, true, true, true]);

  for (const process of ["a", "b"]) line.release(process);
  void line.take("c", NEVER);

  expect([line.isBusy, line.workers()]).toMatchObject([
    true,
    [{ name: "b", openCalls: 2 }, { name: "c" }],
  ]);
});
