// The order of the calls of one object key, of which some wait in groups.

import { expect, test } from "vitest";
import type { FlowMetadataTexts } from "#core/model/flow/flow-metadata";
import type { InvocationRequest } from "#core/model/index";
import { KEY_GROUPS_MAX } from "#core/state-machine/groups/grouped-calls";
import { groupedCall } from "#fixtures/grouped-calls";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import type { TestPartition } from "#fixtures/partition";
import { command, END, KEPT, objectTarget, output, target } from "#fixtures/partition-commands";
import { GroupCluster, idOf } from "./group-cluster.ts";

const HANDLERS = {
  add: { batch: "max-wait=1m" },
  remove: { batch: "max-wait=1m" },
  save: { debounce: "quiet=1m" },
  field: { debounce: "quiet=1m", group: "{key}/{$[0]}" },
  sync: { singleton: "next" },
  watch: { singleton: "replace" },
  crawl: { singleton: "join" },
  plain: {},
} satisfies Readonly<Record<string, FlowMetadataTexts>>;

/** A word is a handler and an item, perhaps with the handler that sends it: `add:1@cron`. */
function requestOf(word: string, index: number): InvocationRequest {
  const [handler = "", item, sender] = word.split(/[:@]/);
  const to = { ...objectTarget(), handler: handler.replace("-now", "") };
  const texts = HANDLERS[handler as keyof typeof HANDLERS] ?? {};
  const invokedBy = sender && { kind: "service", invocationId: idOf(sender), target: target() };
  const change = { target: to, ...(invokedBy && { invokedBy }) } as Partial<InvocationRequest>;
  return groupedCall(idOf(`${index}`), texts, `[${item}]`, change);
}

/** Makes calls, and returns the inputs in the order of their runs. A dash stands for a minute. */
async function runsOf(words: string, isOneRecord: boolean): Promise<string> {
  const cluster = await GroupCluster.start(1);
  const requests = words.split(" ").map(requestOf);
  const items = requests.map((request, index) => {
    return { sequence: index + 1, message: { kind: "invoke", request, sink: undefined } } as const;
  });
  for (const each of isOneRecord ? [items] : items.map((item) => [item])) {
    const partition = cluster.plain.partitions[0] as TestPartition;
    await cluster.apply(partition, { kind: "deliver", producer: 9, items: each });
  }
  return finish(cluster);
}

async function finish(cluster: GroupCluster): Promise<string> {
  const runs: string[] = [];
  while ((await cluster.unfinished()).length > 0) {
    const [input = "-"] = await cluster.inputs();
    runs.push(input);
    await (input === "-" ? cluster.advance(60_000) : cluster.finishAll());
  }
  expect(await cluster.leftovers()).toEqual([]);
  return runs.join(" ");
}

test.each([
  ["add:1 add:2 plain:3 add:4", "[1,2] [3] - [4]"],
  ["add:1 remove:2 add:3 add:4 plain:5", "[1] [2] [3,4] [5]"],
  ["add:1@a plain:2@b", "[1] [2]"],
  ["save:1 save:2 plain:3", "[2] [3]"],
  ["save:1@a save:2@b plain:3@a", "[2] [3]"],
  // An exclusive handler that sends a debounced call to its own object is the usual case.
  ["save:1@a plain:2 save:3@b plain:4", "[2] [4] - [3]"],
  // A new version of the handler has no debounce.
  ["save:1@a save-now:2@b", "[1] [2]"],
  ["field:1 field:2 field:1 plain:3", "[1] [2] [3]"],
  ["crawl:1 crawl:2@0 crawl:3@0 crawl:9", "[1] [2] [3]"],
  ["sync:1 plain:2", "[1] [2]"],
  ["sync:1 sync:2 sync:3 plain:4 sync:5", "[1] [3] [4] [5]"],
  ["sync:1 sync:2@a plain:3 sync:4@b", "[1] [3] [4]"],
])("%s runs as %s", async (words, expected) => {
  expect([await runsOf(words, false), await runsOf(words, true)]).toEqual([expected, expected]);
});

test("a shared handler and another key leave a batch open", async () => {
  const cluster = await GroupCluster.start(1);
  await cluster.submit(requestOf("add:1", 0));

  await cluster.call("shared", {}, "2", { target: objectTarget("k", "shared") });
  await cluster.call("other", {}, "3", { target: objectTarget("other") });

  expect(await cluster.inputs()).toEqual(["2", "3"]);
});

test("the oldest group of a key runs early when too many are open", async () => {
  const cluster = await GroupCluster.start(1);
  for (let i = 0; i < KEY_GROUPS_MAX; i++) await cluster.submit(requestOf(`field:${i}`, i));
  expect(await cluster.inputs()).toEqual([]);

  await cluster.submit(requestOf(`field:${KEY_GROUPS_MAX}`, KEY_GROUPS_MAX));

  expect(await cluster.inputs()).toEqual(["[0]"]);
});

/** Makes calls of one key, each under the name of its item, and leaves them where they are. */
async function submit(cluster: GroupCluster, words: string): Promise<void> {
  for (const word of words.split(" ")) {
    await cluster.submit(requestOf(word, Number(word.split(/[:@]/)[1])));
  }
}

test("a plain call does not pass a debounce whose timer is late", async () => {
  const cluster = await GroupCluster.start(1);
  await submit(cluster, "save:1");
  cluster.nowMs += 60_001;

  await submit(cluster, "save:2 plain:3");

  expect(await finish(cluster)).toBe("[1] [2] [3]");
});

test("a restart runs before the newer call that waits", async () => {
  const cluster = await GroupCluster.start(1);
  await submit(cluster, "save:1");
  await finish(cluster);
  await submit(cluster, "save:2");
  const ids = { invocationId: idOf("1"), newInvocationId: idOf("again"), requestId: undefined };
  const how = { from: 0, pinChange: { kind: "keep" }, retention: KEPT } as const;

  await cluster.apply(cluster.plain.of(idOf("1")), { kind: "restart-invocation", ...ids, ...how });

  expect(await finish(cluster)).toBe("[1] - [2]");
});

test("a singleton knows its next run after a plain call has made that queue", async () => {
  const cluster = await GroupCluster.start(1);
  await submit(cluster, "watch:1 watch:2 plain:3");
  await cluster.finishAll();

  await submit(cluster, "watch:4");

  expect((await cluster.plain.of(idOf("2")).journal(idOf("2"))).slice(1)).toEqual(["+Signal"]);
});

test("a chain of join goes on after a plain call, and each call gets the page it joined", async () => {
  const cluster = await GroupCluster.start(1);
  const send = (word: string, index: number) => {
    const request = requestOf(word, index);
    const command = { kind: "invoke", request, mode: "send", requestId: undefined } as const;
    return cluster.apply(cluster.plain.of(request.id), command);
  };
  await submit(cluster, "crawl:1 crawl:8");
  await send("crawl:2@1", 2);
  await send("plain:7@1", 7);
  await cluster.finishAll();

  await submit(cluster, "crawl:9");
  await send("crawl:3@2", 3);

  expect(await finish(cluster)).toBe("[2] [7] [3]");
  expect([cluster.answerOf("8"), cluster.answerOf("9")]).toEqual(["[1]", "[2]"]);
});

test.each([
  [{ singleton: "join" }, target()],
  [{ singleton: "refuse" }, target()],
  [{ singleton: "join", group: "{key}" }, objectTarget()],
  [{ singleton: "join" }, objectTarget()],
])("with %j, each page runs that a run sends just before its end", async (texts, to) => {
  const cluster = await GroupCluster.start(1);
  const send = (name: string, how: FlowMetadataTexts, handler = to.handler) => {
    const request = groupedCall(idOf(name), how, name, { target: { ...to, handler } });
    const call = { ...request, calleeId: request.id };
    const numbers = { invocationIdCompletionId: Number(name), invokeTimeMs: 0 };
    return command({ kind: "one-way-call", call, ...numbers });
  };
  await cluster.call("1", texts, "1", { target: to });
  const sends = [send("2", texts), send("3", texts), send("9", {}, "note"), send("4", texts)];

  await cluster.attempt(idOf("1"), ...sends, output(), END);

  expect((await finish(cluster)).replace(/9 | 9/, "")).toBe("2 3 4");
});

test.each([undefined, "{key}/a"])("a singleton named %s outlasts the upgrade", async (group) => {
  const cluster = await GroupCluster.start(1, []);
  const texts = { singleton: "refuse", ...(group && { group }) };
  const call = (name: string, allowsWaits: boolean) =>
    cluster.submit(groupedCall(idOf(name), texts, name, { target: objectTarget(), allowsWaits }));
  await call("1", false);
  await cluster.plain.applyEverywhere({ kind: "update-rules", rules: [WAIT_RULE] });

  await call("2", true);

  expect(await finish(cluster)).toBe("1");
});
