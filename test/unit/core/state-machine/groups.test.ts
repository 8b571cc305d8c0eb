// Debounce, batches and singletons, with calls and groups in different partitions.

import { describe, expect, test } from "vitest";
import { BATCH_BYTES_MAX, GROUP_CALLS_MAX } from "#core/model/index";
import { groupedCall } from "#fixtures/grouped-calls";
import { KEPT, objectTarget, target, workflowTarget } from "#fixtures/partition-commands";
import { GroupCluster, idOf } from "./group-cluster.ts";

const DEBOUNCE = { debounce: "quiet=5s, max-wait=12s" };
const BATCH = { batch: "max=4, max-wait=2s" };

async function called(names: string, texts: object): Promise<GroupCluster> {
  const cluster = await GroupCluster.start();
  for (const name of names) await cluster.call(name, texts);
  return cluster;
}

const answersOf = (cluster: GroupCluster, names: string) =>
  [...names].map((name) => cluster.answerOf(name));

describe("debounce", () => {
  test("the last call runs after the quiet time, and each call keeps its result", async () => {
    const cluster = await called("a", DEBOUNCE);
    await cluster.advance(4_999);
    await cluster.call("b", DEBOUNCE);
    await cluster.advance(4_999);
    expect(await cluster.inputs()).toEqual([]);

    await cluster.advance(1);
    expect(await cluster.inputs()).toEqual(['"b"']);
    await cluster.finishAll();
    await cluster.call("a", DEBOUNCE);

    expect(answersOf(cluster, "ab")).toEqual(['"b" and "b"', '"b"']);
    expect(await cluster.leftovers()).toEqual([]);
  });

  test("calls that never pause run after max-wait", async () => {
    const cluster = await GroupCluster.start();
    for (const name of "abc") {
      await cluster.call(name, DEBOUNCE);
      await cluster.advance(4_000);
    }
    expect(await cluster.inputs()).toEqual(['"c"']);
  });

  test("a delayed call enters its group when its time has come", async () => {
    const cluster = await GroupCluster.start();
    await cluster.call("a", DEBOUNCE, '"a"', { executionTimeMs: cluster.nowMs + 1_000 });
    await cluster.call("b", DEBOUNCE);
    await cluster.advance(1_000);
    await cluster.advance(5_000);
    expect(await cluster.inputs()).toEqual(['"a"']);
  });

  test("the call before runs if the last is cancelled while it waits for its key", async () => {
    const cluster = await GroupCluster.start(1);
    const ofKey = { target: objectTarget() };
    await cluster.call("holder", {}, "0", ofKey);
    for (const name of "ab") await cluster.call(name, DEBOUNCE, `"${name}"`, ofKey);
    await cluster.advance(5_000);

    await cluster.stop("cancel-invocation", idOf("b"));
    await cluster.finishAll();
    await cluster.finishAll();

    expect(answersOf(cluster, "ab")).toEqual(['"a"', "409 canceled"]);
    expect(await cluster.leftovers()).toEqual([]);
  });
});

describe("singletons", () => {
  test.each([
    ["join", ['"a"', '"a"', '"a"']],
    // A call that comes late is not answered by a run that began before it.
    ["next", ['"a"', '"c"', '"c"']],
    ["replace", ['"a"', "409 canceled", '"c"']],
    [
      "refuse",
      ['"a"', expect.stringMatching(`^409 .*${idOf("a")}`), expect.stringMatching("^409")],
    ],
  ])("%s", async (singleton, answers) => {
    const cluster = await called("abc", { singleton });
    expect(await cluster.inputs()).toEqual(['"a"']);
    const signals = (await cluster.plain.of(idOf("a")).journal(idOf("a"))).slice(1);
    expect(signals).toEqual(singleton === "replace" ? ["+Signal"] : []);

    await cluster.finishAll();
    await cluster.finishAll();

    expect(answersOf(cluster, "abc")).toEqual(answers);
    expect(await cluster.leftovers()).toEqual([]);
  });

  test("a refusal does not use up the id of a call", async () => {
    const cluster = await called("ab", { singleton: "refuse" });
    await cluster.finishAll();
    await cluster.call("b", { singleton: "refuse" });
    expect(await cluster.inputs()).toEqual(['"b"']);
  });

  test("a restart waits for the unfinished call", async () => {
    const cluster = await GroupCluster.start(1);
    for (const name of "ab") await cluster.call(name, { singleton: "next" });
    await cluster.finishAll();
    const ids = { invocationId: idOf("a"), newInvocationId: idOf("again"), requestId: undefined };
    const how = { from: 0, pinChange: { kind: "keep" }, retention: KEPT } as const;
    await cluster.apply(cluster.plain.of(idOf("a")), {
      kind: "restart-invocation",
      ...ids,
      ...how,
    });
    expect(await cluster.inputs()).toEqual(['"b"']);
    await cluster.finishAll();
    expect(await cluster.inputs()).toEqual(['"a"']);
  });

  test("a group goes on after a restore has lost the end of its call", async () => {
    const cluster = await called("a", { singleton: "next" });
    await cluster.finish(idOf("a"), "1");
    const partition = cluster.plain.of(idOf("a"));
    const upTo = partition.store.outbox.numbers.outboxSequence;
    await partition.apply({ kind: "truncate-outbox", upTo });
    await cluster.call("b", { singleton: "next" });
    expect(await cluster.inputs()).toEqual([]);

    await cluster.advance(60_000);
    await cluster.call("c", { singleton: "next" });
    expect(await cluster.inputs()).toEqual(['"c"']);
  });

  test("a full group refuses further calls, and answers its own over several records", async () => {
    const cluster = await GroupCluster.start(1);
    for (let i = 0; i < GROUP_CALLS_MAX + 2; i++) await cluster.call(`${i}`, { singleton: "join" });
    expect(cluster.answerOf(`${GROUP_CALLS_MAX + 1}`)).toMatch(/^429 1000 calls already wait/);

    await cluster.finish(idOf("0"), "1");
    expect(cluster.answers.size).toBeLessThan(100);
    await cluster.settle();
    expect(cluster.answers.size).toBe(GROUP_CALLS_MAX + 2);
  });
});

test("a full group keeps the newest call for its next run", async () => {
  const cluster = await GroupCluster.start(1);
  for (let i = 0; i < GROUP_CALLS_MAX + 2; i++) await cluster.call(`${i}`, { singleton: "next" });
  await cluster.finishAll();
  expect(cluster.answerOf("1")).toMatch(/^429/);
  expect(await cluster.inputs()).toEqual([`"${GROUP_CALLS_MAX + 1}"`]);
});

describe("batches", () => {
  async function gathered(...lists: string[]): Promise<GroupCluster> {
    const cluster = await GroupCluster.start();
    for (const [i, list] of lists.entries()) await cluster.call("abcde"[i] as string, BATCH, list);
    return cluster;
  }

  test("with quiet, a burst has one run and no input is dropped", async () => {
    const cluster = await GroupCluster.start();
    for (const name of "abc") {
      await cluster.call(name, { batch: "quiet=5s" }, `["${name}"]`);
      await cluster.advance(4_000);
    }
    await cluster.advance(1_000);
    expect(await cluster.inputs()).toEqual(['["a","b","c"]']);
  });

  test("a list is never divided, and a full batch runs at once", async () => {
    const cluster = await gathered("[1,2]", "[3]", "[4,5]", "[6,7]", "[1,2,3,4,5]");
    expect(await cluster.inputs()).toEqual(["[1,2,3,4,5]", "[1,2,3]", "[4,5,6,7]"]);
    await cluster.finishAll();
    expect(answersOf(cluster, "abcde")).toEqual(["[1,2]", "[3]", "[4,5]", "[6,7]", "[1,2,3,4,5]"]);
    expect(await cluster.leftovers()).toEqual([]);
  });

  test("bytes fill a batch, too", async () => {
    const half = `["${"x".repeat(BATCH_BYTES_MAX / 2)}"]`;
    const cluster = await gathered(half, half);
    expect((await cluster.inputs()).map(({ length }) => length)).toEqual([half.length]);
  });

  const wrong = expect.stringMatching(/^500 .* one item for each of its 3/);
  test.each([
    [
      ' [ "],\\"", {"a":[1,2]} ,12345678901234567890 ]\n',
      ['["],\\"", {"a":[1,2]} ]', "[]", "[12345678901234567890]"],
    ],
    ["", ["", "", ""]],
    ["null", ["null", "null", "null"]],
    ["[1,2]", [wrong, wrong, wrong]],
    ["[1,2,3,4]", [wrong, wrong, wrong]],
    ["[]", [wrong, wrong, wrong]],
    ['"abc"', [wrong, wrong, wrong]],
  ])("the result %j", async (result, answers) => {
    const cluster = await gathered(" [1, 2]\n", "[ ]", "[3]");
    await cluster.advance(2_000);
    expect(await cluster.inputs()).toEqual(["[1, 2,3]"]);
    await cluster.finishAll(result);
    expect(answersOf(cluster, "abc")).toEqual(answers);
  });

  test.each(["", "{}", "[1", "\ufeff[1]"])("the input %j fails alone", async (input) => {
    const cluster = await gathered("[1]", input);
    await cluster.advance(2_000);
    await cluster.finishAll();
    expect(answersOf(cluster, "ab")).toEqual(["[1]", expect.stringMatching(/^400 .*JSON list/)]);
  });

  test("a cancelled call takes its items along, and a killed batch fails its calls", async () => {
    const cluster = await gathered("[1]", "[2]");
    await cluster.stop("cancel-invocation", idOf("a"));
    await cluster.settle();
    await cluster.advance(2_000);
    expect(await cluster.inputs()).toEqual(["[2]"]);
    for (const id of (await cluster.running()).keys()) await cluster.stop("kill-invocation", id);
    await cluster.settle();
    expect(answersOf(cluster, "ab")).toEqual(["409 canceled", "409 killed"]);
    expect(await cluster.leftovers()).toEqual([]);
  });
});

describe("which calls are one group", () => {
  const single = { singleton: "join" };
  const named = { ...single, group: "{$.a}{$.b}" };
  const [x, y] = [objectTarget("x"), objectTarget("y")];
  test.each([
    ["two scopes", named, [target({ scope: "x" }), target({ scope: "y" })], 2],
    ["two handlers", named, [target(), target({ handler: "other" })], 2],
    ["two keys", single, [x, y], 2],
    ["two keys with one name", named, [x, y], 1],
    ["two keys of a batch", { ...BATCH, group: "all" }, [x, y], 2],
    ["two runs of a workflow", single, [workflowTarget("x"), workflowTarget("y")], 1],
  ])("%s", (_, texts, targets, count) => {
    const input = "batch" in texts ? "[]" : '{"a": 1, "b": 2}';
    const calls = targets.map((to) => groupedCall(idOf("a"), texts, input, { target: to }));
    expect(new Set(calls.flatMap(({ flow }) => flow?.group?.id ?? [])).size).toBe(count);
  });

  test("values that would make the same text are different groups", () => {
    const inputs = ['{"a":1,"b":23}', '{"a":12,"b":3}', '{"b":3,"a":12,"c":0}'];
    const ids = inputs.map((input) => groupedCall(idOf("a"), named, input).flow?.group?.id);
    expect(ids.map((id) => ids.indexOf(id))).toEqual([0, 1, 1]);
  });
});

test.each([
  [['["ada"]', '["ada"]', '["bob"]', undefined], false, ["[0,1]", "[2]", "[3]"]],
  [['["ada"]', '["ada"]', '["bob"]', undefined], true, ["[0,1,2,3]"]],
  [["acme", undefined, "acme", undefined], false, ["[0,1,2,3]"]],
])("calls of %j, if shared is %s, make the batches %j", async (tenants, isShared, batches) => {
  const cluster = await GroupCluster.start();

  for (const [at, tenant] of tenants.entries()) {
    const flow = { cost: [], tenant, isShared };
    await cluster.call(`call ${at}`, { batch: "max=4, max-wait=1s" }, `[${at}]`, { flow });
  }

  expect((await cluster.inputs()).toSorted()).toEqual(batches);
});
