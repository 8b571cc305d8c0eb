/** A call of `stet.objects` is held until its answer is there, and so is all that follows it. */
import { expect, test } from "vitest";
import type { BuiltInCallResult } from "#runtime/invoker/index";
import { FakeNode } from "./fake-node.ts";
import { call, END, output, sleep } from "./messages.ts";

const PAGE: BuiltInCallResult = {
  kind: "answered",
  result: { kind: "success", value: Buffer.of(1) },
};
const list = (id: number) =>
  call({
    ...{ serviceName: "stet.objects", handlerName: "list" },
    ...{ invocationIdNotificationIdx: id, resultCompletionId: id + 1 },
  });

function start(countsAppliedReports = false) {
  const asked: PromiseWithResolvers<BuiltInCallResult>[] = [];
  const lookUp = () => {
    const each = Promise.withResolvers<BuiltInCallResult>();
    asked.push(each);
    return each.promise;
  };
  const builtIn = {
    objects: () => ({ lookUp }),
    streams: () => ({ problem: "not a stream" }),
    budgets: () => ({ problem: "not a stream" }),
  };
  const node = new FakeNode({ builtIn, countsAppliedReports });
  const id = node.invoke();
  node.stream.head();
  const answer = async (at: number, given = PAGE) => {
    asked[at]?.resolve(given);
    await new Promise(setImmediate);
  };
  const kinds = () =>
    node.events.map((event) => (event.kind === "command" ? event.command.kind : event.kind));
  return { node, id, asked, answer, kinds };
}

test("messages behind a list keep their order, wherever the chunks end", async () => {
  const bytes = Buffer.concat([list(1), sleep(3), list(4), output(), END]);
  for (let cut = 1; cut < bytes.length; cut++) {
    const { node, answer, kinds } = start();
    node.stream.send(bytes.subarray(0, cut));
    node.stream.send(bytes.subarray(cut));
    node.stream.end();
    expect([kinds(), node.stream.isReading]).toEqual([[], false]);

    await answer(0);
    expect(kinds()).toEqual(["pin", "built-in", "sleep"]);
    await answer(1);

    expect(kinds().slice(3)).toEqual(["built-in", "output", "end"]);
  }
});

test("a list begins when the commands before it are applied, and reading resumes after it", async () => {
  const { node, id, asked, answer } = start(true);
  node.stream.send(sleep(1), list(2));
  expect(asked).toHaveLength(0);

  node.invoker.reportApplied(id, 1);
  await answer(0);

  expect([asked.length, node.stream.isReading]).toEqual([1, true]);
});

test("a list does not take the report to its limits for that of its own commands", async () => {
  const { node, id, asked, kinds } = start(true);
  const grant = { index: 1, atMs: node.nowMs, askNumber: undefined, backOffOn: [] };
  node.invoker.grantLimits(id, 1, { ...grant, owesReport: true });
  node.pass(100);
  expect(kinds()).toEqual(["started"]);
  node.stream.send(sleep(1), list(2));

  node.invoker.reportApplied(id, 1);
  const early = asked.length;
  node.invoker.reportApplied(id, 1);

  expect([early, asked.length]).toEqual([0, 1]);
});

test("a list that cannot be made now fails the attempt, and nothing behind it is recorded", async () => {
  const { node, answer, kinds } = start();
  node.stream.send(list(1), output(), END);

  await answer(0, { notYet: "no leader" });

  expect([kinds(), node.stream.isReset]).toEqual([["fail-attempt"], true]);
});

test.each(["aborted", "cut"])("the list of an attempt that was %s is dropped", async (how) => {
  const { node, id, answer, kinds } = start();
  node.stream.send(list(1), output(), END);
  if (how === "aborted") node.invoker.abort(id);
  else node.stream.fail("CONNECTION_LOST");

  await answer(0);

  expect(kinds()).not.toContain("built-in");
});
