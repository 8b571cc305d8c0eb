// Method: records are applied directly, and the messages of a lost history are left out.
import { expect, test } from "vitest";
import type { TicketMessage } from "#core/state-machine/flow-control/tickets";
import type { Effect } from "#core/state-machine/index";
import { MemoryEngine } from "#engine";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { effectsOf, ROOMY, TestPartition } from "#fixtures/partition";
import {
  END,
  invoke,
  KEPT,
  local,
  objectTarget,
  output,
  target,
} from "#fixtures/partition-commands";
import { rulesFromDocument } from "#node/partition-rules";
import { TABLES } from "#runtime/partition-store/keys";

const RULES = [limitRule("m", { concurrency: 1, maxWaiting: 1, dropsOldest: true })];
const FLOW = { limit: "m", cost: [] };

const repeat = (world: LimitPartitions, ...names: string[]) =>
  world.apply({ kind: "wake-limits", idle: [], claimants: names.map(local) });

test("repeats change nothing where both sides agree", async () => {
  const world = await LimitPartitions.open(RULES);
  for (const name of "ab") await world.call(name, FLOW);

  await repeat(world, "a", "b", "unknown");

  expect(world.started).toEqual(["a"]);
  for (const name of "ab") await world.attempt(name, output(), END);
  expect(await world.leftRows()).toEqual([]);
});

test("a home that has lost a grant counts its slot again", async () => {
  const world = await LimitPartitions.open(RULES);
  const [ask] = effectsOf(
    await world.calls.apply(invoke(local("a"), { flow: FLOW })),
    "enqueue-outbox",
  );
  const number = ask?.message.kind === "ask-ticket" ? ask.message.ticket.number : 0;
  const grant = { targetId: local("a"), number, path: "m", grantedMs: world.nowMs };
  const message: TicketMessage = { kind: "grant-ticket", ...grant };
  await world.calls.apply({ kind: "deliver", producer: 9, items: [{ sequence: 1, message }] });

  await repeat(world, "a");
  await world.call("b", FLOW);

  expect(await world.calls.status(local("b"))).toBe("inboxed");
  await world.attempt("a", output(), END);
  expect(world.started).toEqual(["b"]);
});

test("a partition that was set back gives no number of its lost history again", async () => {
  const numbers = new Set<number>();
  for (const laterMs of [0, 1]) {
    const { calls } = await LimitPartitions.open(RULES);
    calls.nowMs += laterMs;
    await calls.apply(invoke(local("a"), { flow: FLOW }));
    const claims = await calls.read((state) => state.limits.claims.get(local("a")));
    numbers.add(claims?.awaited ?? 0);
  }
  expect(numbers.size).toBe(2);
});

test("a restart that is killed while it waits for its key leaves no permit", async () => {
  const world = await LimitPartitions.open(RULES);
  await world.call("a", undefined, { target: objectTarget() });
  await world.attempt("a", output(), END);
  await world.call("b", undefined, { target: objectTarget() });
  await world.apply({
    kind: "restart-invocation",
    ...{ invocationId: local("a"), newInvocationId: local("c"), requestId: undefined },
    ...{ from: 0, pinChange: { kind: "keep" }, retention: KEPT },
    permits: [{ name: "p", path: "m", cost: [], priority: 3, completionId: undefined }],
  });
  expect(await world.leftRows()).toHaveLength(1);

  await world.apply({ kind: "kill-invocation", invocationId: local("c"), requestId: undefined });

  expect(await world.leftRows()).toEqual([]);
});

test("calls wait in the old queue without tickets until an upgrade is finished", async () => {
  let format = 4;
  const formats = { format: () => format };
  const partition = await TestPartition.open(ROOMY, new MemoryEngine(), () => true, formats);
  const rule = { pattern: "s", concurrency: 1, disabled: false, version: 1, lastModifiedMs: 0 };
  const book = { version: 1, rules: [rule], pausedQueues: [] };
  const follow = () =>
    partition.apply({ kind: "update-rules", rules: rulesFromDocument(book, { format, nowMs: 0 }) });
  const rowsOf = async (...tables: number[]) =>
    (await partition.dump()).filter((row) => tables.includes(Number.parseInt(row.slice(4, 6), 16)));
  const { claims, ticket, queuedTicket, meter, turnNode, block, limitWaiter, slots } = TABLES;
  const newRows = () => rowsOf(claims, ticket, queuedTicket, meter, turnNode, block);
  const names = ["a0", "a1", "a2", "a3", "a4", "b0", "b1"];
  await follow();
  for (const name of names) {
    await partition.apply(
      invoke(local(name), { target: target({ scope: "s" }), limitKey: name[0] }),
    );
  }
  await partition.attempt(local("a0"), output(), END);
  expect(partition.store.rules()).toEqual([{ kind: "limit", pattern: "s", concurrency: 1 }]);
  expect(await newRows()).toEqual([]);
  expect(await rowsOf(limitWaiter)).toHaveLength(5);

  format = 5;
  await follow();

  expect(await rowsOf(limitWaiter)).toEqual([]);
  const order: string[] = [];
  for (let running: string | undefined = "a1"; running !== undefined;) {
    order.push(running);
    const effects: readonly Effect[] = await partition.attempt(local(running), output(), END);
    const started = effectsOf(effects, "invoke");
    expect(started.length).toBeLessThan(2);
    running = names.find((name) => local(name) === started[0]?.invocationId);
  }
  expect(order).toEqual(["a1", "a2", "b0", "a3", "b1", "a4"]);
  expect([...(await newRows()), ...(await rowsOf(slots))]).toEqual([]);
});
