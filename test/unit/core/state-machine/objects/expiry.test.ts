import { afterEach, expect, test } from "vitest";
import type { FlowMetadataTexts } from "#core/model/flow/flow-metadata";
import { failureOf, type InvocationId, splitServiceInstanceKey } from "#core/model/index";
import { EXPIRY_HANDLERS_MAX } from "#core/state-machine/objects/expiry";
import { groupedCall } from "#fixtures/grouped-calls";
import { limitRule, WAIT_RULE } from "#fixtures/limit-partitions";
import { listsOf, type NoteSettings, noteRule, ObjectPartition } from "#fixtures/object-partition";
import { CRAMPED, effectsOf, START_MS, TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  invoke,
  KEPT,
  local,
  objectTarget,
  output,
  PIN,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { PlainCluster } from "../../../backup/resize/plain-cluster.ts";

const K = "acme/Note/k";
const PERIOD = 100_000;
const HANDLED = { afterMs: PERIOD, handler: "expiring" };

let notes: ObjectPartition;
afterEach(() => assertPartitionInvariants(notes.partition));

/** The object `K` is written at the start. */
async function begin(settings: NoteSettings = { afterMs: PERIOD }): Promise<void> {
  notes = new ObjectPartition(await TestPartition.open(CRAMPED));
  await notes.set(settings);
  await notes.write(K, { status: "open", other: 1 });
}

/** Expects that the object has its turn after exactly this time: it goes, or its handler starts. */
async function expectTurnIn(durationMs: number): Promise<void> {
  const isUntouched = async () => (await notes.has(K)) && (await notes.owner(K)) === undefined;
  await notes.pass(durationMs - 1);
  const before = await isUntouched();
  await notes.pass(1);
  expect([before, await isUntouched()]).toEqual([true, false]);
}

test("an idle object leaves the state and the index, and is counted", async () => {
  await begin({ afterMs: PERIOD, index: "status" });

  const effects = await notes.pass(PERIOD);

  const { objects } = await listsOf([notes], "status").list("Note", "all-scopes", {});
  expect([await notes.has(K), objects]).toEqual([false, []]);
  expect(effectsOf(effects, "object-expired")).toHaveLength(1);
});

async function callInGroup(texts: FlowMetadataTexts): Promise<void> {
  const to = { ...objectTarget(), ...splitServiceInstanceKey(K) };
  const { flow } = groupedCall(local("later"), texts, "1", { target: to });
  const group = flow?.group && { ...flow.group, id: local("home") };
  await notes.apply(invoke(local("later"), { target: to, flow: { cost: [], group } }));
}

test.each([
  ["of its key", { debounce: "quiet=1h" }, { afterMs: PERIOD }],
  ["over several keys", { debounce: "quiet=1h", group: "all" }, { afterMs: PERIOD }],
  ["of its key, and spares it the handler", { debounce: "quiet=1h" }, HANDLED],
])("a call that waits in a group %s keeps an object in use", async (_, texts, settings) => {
  await begin(settings);
  await notes.apply({ kind: "update-rules", rules: [noteRule(settings), WAIT_RULE] });
  await callInGroup(texts);

  await notes.pass(PERIOD);
  expect([await notes.has(K), await notes.owner(K)]).toEqual([true, undefined]);

  const invocationId = local("later");
  await notes.apply({ kind: "cancel-invocation", invocationId, requestId: undefined });
  await expectTurnIn(PERIOD / 10);
});

test("an object that has expired leaves memory with the next write", async () => {
  notes = new ObjectPartition(await TestPartition.open());
  await notes.set({ afterMs: PERIOD });
  await notes.write(K, { status: "open" });

  await notes.pass(PERIOD);
  await notes.partition.flush();

  // Only what is in memory can be answered at once.
  const answer = notes.partition.store.readStored((state) => state.objects.stateValues(K).size);
  expect(answer).toBeInstanceOf(Promise);
  expect(await answer).toBe(0);
});

test.each<[string, () => Promise<unknown>, number]>([
  ["a call that only reads", () => notes.write(K), PERIOD - 10],
  ["a value that is set", () => notes.write(K, { other: 1 }), PERIOD],
  ["a value that is cleared", () => notes.write(K, { other: undefined }), PERIOD],
  ["a state that is made anew", () => notes.write(K, "clear-all", { other: 2 }), PERIOD],
  ["an operator's change", () => notes.patch(K, { other: 2 }), PERIOD],
  ["a longer duration", () => notes.set({ afterMs: 2 * PERIOD }), 2 * PERIOD - 10],
  ["a shorter duration", () => notes.set({ afterMs: 1_000 }), 1_000 - 10],
  ["a new index", () => notes.set({ afterMs: PERIOD, index: "other" }), PERIOD - 10],
])("idleness counts from the last write, after %s", async (_name, act, leftMs) => {
  await begin();
  await notes.pass(10);

  await act();

  await expectTurnIn(leftMs);
});

test("a write by a leader whose clock is behind does not make the object older", async () => {
  await begin();
  notes.partition.nowMs -= 5_000;

  await notes.write(K, { other: 2 });

  await expectTurnIn(PERIOD + 5_000);
});

test.each([{}, { afterMs: PERIOD }])(
  "idleness counts from a new expiry, after %j",
  async (first) => {
    await begin(first);
    await notes.set({});
    await notes.pass(10 * PERIOD);

    await notes.set({ afterMs: PERIOD });

    await expectTurnIn(PERIOD);
  },
);

test("a step that names an object too early, twice or without its handler removes nothing", async () => {
  await begin();
  const due = [0, START_MS, START_MS].map((timeMs) => ({ timeMs, instance: K, callId: undefined }));
  const step = { kind: "expire", service: "Note", due, callee: undefined } as const;

  await notes.apply({ kind: "tend-objects", step });
  await notes.set(HANDLED);
  notes.partition.nowMs += PERIOD;
  await notes.apply({ kind: "tend-objects", step });

  expect(await notes.has(K)).toBe(true);
});

test("an object stays while a call holds it or waits for it, and goes soon after", async () => {
  await begin();
  await notes.call(K);
  await notes.call(K);

  await notes.pass(PERIOD);
  await notes.end(K);
  await notes.pass(PERIOD);
  await notes.end(K);

  await expectTurnIn((2 * PERIOD) / 10);
});

test("the handler runs in the object's scope, and the object goes when it ends", async () => {
  await begin(HANDLED);

  const [started] = effectsOf(await notes.pass(PERIOD), "invoke");
  const wasThere = await notes.has(K);
  await notes.end(K);

  expect(started?.target).toMatchObject({ scope: "acme", key: "k", handler: "expiring" });
  expect([wasThere, await notes.has(K)]).toEqual([true, false]);
});

const FAILED = command({
  kind: "output",
  result: { kind: "failure", failure: failureOf(409, "not yet") },
});

test.each<[string, () => Promise<unknown>]>([
  ["writes", () => notes.attempt(K, PIN, ...notes.changesOf({ other: 1 }), output(), END)],
  ["fails", () => notes.attempt(K, PIN, FAILED, END)],
  [
    "is killed",
    async () => {
      const invocationId = (await notes.owner(K)) as InvocationId;
      await notes.apply({ kind: "kill-invocation", invocationId, requestId: undefined });
    },
  ],
  [
    "is cancelled, and returns all the same",
    async () => {
      const invocationId = (await notes.owner(K)) as InvocationId;
      await notes.apply({ kind: "cancel-invocation", invocationId, requestId: undefined });
      await notes.end(K);
    },
  ],
  [
    "has a call waiting behind it",
    async () => {
      await notes.call(K);
      await notes.end(K);
      await notes.end(K);
    },
  ],
  [
    "has an operator's change waiting behind it",
    async () => {
      await notes.patch(K, { other: 2 });
      await notes.end(K);
    },
  ],
])("an object stays for another period if its handler %s", async (_name, act) => {
  await begin(HANDLED);
  await notes.pass(PERIOD);

  await act();

  await expectTurnIn(PERIOD);
});

test("a handler that has written keeps its object, however long it runs after that", async () => {
  await begin(HANDLED);
  await notes.pass(PERIOD);
  await notes.attempt(K, PIN, ...notes.changesOf({ other: 2 }));
  await notes.pass(2 * PERIOD);

  await notes.attempt(K, output(), END);

  expect(await notes.has(K)).toBe(true);
});

test("a handler keeps its object by a write while the service has no expiry", async () => {
  await begin(HANDLED);
  await notes.pass(PERIOD);
  await notes.set({});
  await notes.attempt(K, PIN, ...notes.changesOf({ other: 2 }));
  await notes.set(HANDLED);
  await notes.pass(PERIOD);

  await notes.attempt(K, output(), END);

  expect(await notes.has(K)).toBe(true);
});

test("an operator's restart of a handler removes nothing", async () => {
  await begin(HANDLED);
  await notes.pass(PERIOD);
  const invocationId = (await notes.owner(K)) as InvocationId;
  await notes.attempt(K, PIN, FAILED, END);
  const ids = { invocationId, newInvocationId: local("again"), requestId: undefined };
  const how = { from: 0, pinChange: { kind: "keep" }, retention: KEPT } as const;
  await notes.apply({ kind: "restart-invocation", ...ids, ...how });

  await notes.end(K);

  await expectTurnIn(PERIOD);
});

test.each([{}, { ...HANDLED, afterMs: 2 * PERIOD }, { ...HANDLED, handler: "archive" }])(
  "an object stays if the settings become %j while its handler runs",
  async (settings) => {
    await begin(HANDLED);
    await notes.pass(PERIOD);
    await notes.set(settings);

    await notes.end(K);

    expect(await notes.has(K)).toBe(true);
  },
);

test("only so many handlers run at a time, and the other objects get a later turn", async () => {
  await begin(HANDLED);
  for (let i = 0; i < EXPIRY_HANDLERS_MAX; i++) await notes.write(`/Note/${i}`, { other: i });

  expect(effectsOf(await notes.pass(PERIOD), "invoke")).toHaveLength(EXPIRY_HANDLERS_MAX);
  await notes.end("/Note/0");

  await expectTurnIn(PERIOD / 10);
});

async function letExpiryWait(): Promise<PlainCluster> {
  const cluster = await PlainCluster.empty(1);
  notes = new ObjectPartition(cluster.partitions[0] as TestPartition);
  const rules = [noteRule(HANDLED), limitRule("model", { concurrency: 1 }), WAIT_RULE];
  await notes.apply({ kind: "update-rules", rules });
  await notes.walk();
  await notes.write(K, { status: "open" });
  const flow = { limit: "model", cost: [] };
  await notes.apply(invoke(local("holder"), { flow }));
  await notes.pass(PERIOD, flow);
  const expiring = (await notes.owner(K)) as InvocationId;
  expect(await notes.partition.status(expiring)).toBe("inboxed");
  return cluster;
}

test("a call in a group ends a handler of expiry that waits for its limit", async () => {
  await letExpiryWait();

  await callInGroup({ debounce: "quiet=1h" });

  expect([await notes.has(K), await notes.owner(K)]).toEqual([true, undefined]);
});

test("a call replaces a handler of expiry that waits for its limit, also after a resize", async () => {
  const cluster = await letExpiryWait();

  notes.partition = (await cluster.resized(1)).partitions[0] as TestPartition;

  expect([await notes.call(K)]).toEqual([await notes.owner(K)]);
});
