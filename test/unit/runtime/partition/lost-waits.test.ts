// The search for those who wait in vain, while calls and answers are on their way.
import { describe, expect, test } from "vitest";
import { COMMAND_TYPES, type InvocationId, invocationIdFromBytes } from "#core/model/index";
import { TestPartition } from "#fixtures/partition";
import { invoke, local, PIN, suspend, target, workflowTarget } from "#fixtures/partition-commands";
import { invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import type {
  InspectedPartition,
  InspectionRequest,
  InspectorClient,
} from "#runtime/partition/index";
import { inspectWaitEdges } from "#runtime/partition/leadership/wait-edges";
import { findLostWaits } from "#runtime/partition/lost-waits/find-lost-waits";
import { WAIT_INSPECTORS } from "#runtime/partition/lost-waits/inspectors";
import { LostWaitsCache } from "#runtime/partition/lost-waits/lost-waits";
import { readCallWaitsPage } from "#runtime/partition/lost-waits/pending-waits";
import type { CallWait } from "#runtime/partition/lost-waits/wait";
import { stub } from "../../stub.ts";

const WAIT: CallWait = {
  callerId: "inv_caller" as InvocationId,
  incarnation: 7,
  journalLength: 3,
  completionId: 1,
  calleeId: "inv_callee" as InvocationId,
};
/** Where a call, and then its answer, can be; in this order. */
const PLACES = ["caller's outbox", "callee", "callee's outbox", "caller's journal"] as const;
type Place = (typeof PLACES)[number] | "nowhere";

/** The caller is in partition 0, the callee in partition 1. */
function inspectionOf(placeAt: (question: number) => Place): InspectorClient & {
  readonly asked: string[];
} {
  const asked: string[] = [];
  const answer = ({ partitionId, name }: InspectionRequest): readonly CallWait[] => {
    const place = placeAt(asked.length);
    asked.push(`${name} ${partitionId}`);
    const isOpen = place !== "caller's journal";
    if (name === "waits.page") return partitionId === 0 && isOpen ? [WAIT] : [];
    if (name === "waits.open") return isOpen ? [WAIT] : [];
    if (name === "waits.unknown") return place === "callee" ? [] : [WAIT];
    const outbox = partitionId === 0 ? "caller's outbox" : "callee's outbox";
    return place === outbox ? [] : [WAIT];
  };
  return {
    asked,
    allPartitionIds: [0, 1],
    partitionIds: [],
    partitionOf: (id) => (id === WAIT.callerId ? 0 : 1),
    partitionOfKey: () => 0,
    inspect: async (request) => Buffer.from(JSON.stringify({ waits: answer(request) })),
  };
}

async function found(inspection: InspectorClient): Promise<readonly string[]> {
  const ids: string[] = [];
  for await (const id of findLostWaits(inspection, () => undefined)) ids.push(id);
  return ids;
}

/** All ways to go through the places while so many questions are answered. */
function* journeys(questions: number, from = 0): Generator<readonly Place[]> {
  if (questions === 0) yield [];
  else {
    for (let next = from; next < PLACES.length; next++) {
      for (const rest of journeys(questions - 1, next)) yield [PLACES[next] as Place, ...rest];
    }
  }
}

describe("a wait is", () => {
  test("lost when nothing is left of the call, nor of its answer", async () => {
    const inspection = inspectionOf(() => "nowhere");

    expect(await found(inspection)).toEqual([WAIT.callerId]);

    expect(inspection.asked).toHaveLength(7);
  });

  test("never taken for lost, whenever the call and its answer move on", async () => {
    for (const places of journeys(7)) {
      const inspection = inspectionOf((question) => places[question] ?? "caller's journal");
      expect(await found(inspection), places.join()).toEqual([]);
    }
  });
});

describe("those who ask", () => {
  const forever = new Promise(() => undefined);

  test("share one search, and are told the same until it is old", async () => {
    let nowMs = 0;
    const inspection = inspectionOf(() => "nowhere");
    const lostWaits = new LostWaitsCache({ inspection, clock: { monotonicMs: () => nowMs } });

    const answers = await Promise.all([lostWaits.find(forever), lostWaits.find(forever)]);
    await lostWaits.find(forever);

    expect(answers.map(({ ids, part }) => [[...ids], part])).toEqual([
      [[WAIT.callerId], 1],
      [[WAIT.callerId], 1],
    ]);
    expect(inspection.asked).toHaveLength(7);
    nowMs = 60_000;
    await lostWaits.find(forever);
    expect(inspection.asked).toHaveLength(14);
  });

  test("are told how far a long search is", async () => {
    const inspection = inspectionOf(() => "nowhere");
    const { promise: gate, resolve: open } = Promise.withResolvers<void>();
    const inspect = inspection.inspect;
    const slow = {
      ...inspection,
      inspect: async (request: InspectionRequest) => {
        const { after } = request.request as { readonly after?: InvocationId };
        if (after !== undefined) await gate;
        if (request.name !== "waits.page" || after !== undefined) return inspect(request);
        // In the middle of all keys.
        const next = invocationIdFromBytes(new Uint8Array(24).fill(0x80, 0, 1));
        return Buffer.from(JSON.stringify({ waits: [], next }));
      },
    };
    const lostWaits = new LostWaitsCache({ inspection: slow, clock: { monotonicMs: () => 0 } });
    const soon = new Promise((resolve) => setImmediate(() => setImmediate(resolve)));

    expect(await lostWaits.find(soon)).toMatchObject({ part: 0.5 });

    open();
    expect(await lostWaits.find(forever)).toMatchObject({ part: 1 });
  });

  test("learn that a partition does not answer, and the next ones ask again", async () => {
    const inspection = inspectionOf(() => "nowhere");
    let isReachable = false;
    const inspect = inspection.inspect;
    const failing = {
      ...inspection,
      inspect: async (request: InspectionRequest) => {
        if (!isReachable) throw new Error("gone");
        return inspect(request);
      },
    };
    const lostWaits = new LostWaitsCache({ inspection: failing, clock: { monotonicMs: () => 0 } });
    await expect(lostWaits.find(forever)).rejects.toThrow("gone");

    isReachable = true;

    expect(await lostWaits.find(forever)).toMatchObject({ part: 1 });
  });
});

test.each(["acme", undefined])(
  "an attach by name waits for the run in the scope %s",
  async (scope) => {
    const partition = await TestPartition.open(undefined, undefined, () => true);
    const runIn = (within?: string) =>
      invocationIdOfLookupKey({ kind: "workflow", workflow: "W", key: "k", scope: within });
    for (const within of ["acme", undefined]) {
      const run = { ...workflowTarget(), service: "W", scope: within };
      await partition.apply(invoke(runIn(within), { target: run }));
    }
    const id = local("caller");
    await partition.apply(invoke(id, { target: target({ scope: "acme" }) }));
    // The workflow W with the key k and no scope, for the completion 1.
    const body = Buffer.from("22060a015712016b5801", "hex");
    const command = { kind: "attach-invocation", targetId: runIn(scope), completionId: 1 } as const;
    const type = COMMAND_TYPES.attachInvocation;
    const attach = { kind: "command", type, body, requiresAck: false, command } as const;
    await partition.attempt(id, PIN, attach, suspend(1));

    const { waits } = await readCallWaitsPage(await partition.tables(), undefined);

    expect(waits).toMatchObject([{ callerId: id, calleeId: runIn(scope) }]);
  },
);

describe("a tenant's attach by idempotency key, from outside its scope,", () => {
  const named = { service: "S", handler: "h", key: undefined, idempotencyKey: "i" };
  const idIn = (scope?: string) =>
    invocationIdOfLookupKey({ kind: "idempotent-request", ...named, scope });
  const id = local("caller");

  /** Unless `isDelivered`, the attach leaves the partition and is lost. */
  async function attachTo(targetId: InvocationId, isDelivered: boolean) {
    const partition = await TestPartition.open(
      undefined,
      undefined,
      (it) => isDelivered || it === id,
    );
    if (isDelivered) await partition.apply(invoke(targetId));
    await partition.apply(invoke(id, { flow: { cost: [], tenant: "acme" } }));
    // This is `named` without a scope, for the completion 1.
    const body = Buffer.from("1a090a01531a01682201695801", "hex");
    const command = { kind: "attach-invocation", targetId, completionId: 1 } as const;
    const type = COMMAND_TYPES.attachInvocation;
    const attach = { kind: "command", type, body, requiresAck: false, command } as const;
    await partition.attempt(id, PIN, attach, suspend(1));
    const { store } = partition;
    await partition.apply({ kind: "truncate-outbox", upTo: store.outbox.numbers.outboxSequence });
    const inspected: InspectedPartition = stub({
      readStored: store.readStored.bind(store),
      tables: () => partition.tables(),
      attemptOf: () => undefined,
    });
    const inspect = async ({ name, request }: InspectionRequest) =>
      Buffer.from(JSON.stringify(await WAIT_INSPECTORS.get(name)?.(inspected, request)));
    return {
      lost: await found(stub({ allPartitionIds: [0], partitionOf: () => 0, inspect })),
      edges: await inspectWaitEdges(inspected, { ids: [id], offset: 0 }),
    };
  }

  test.each([
    ["the inherited scope", idIn("acme")],
    ["the key without a scope", idIn()],
  ])("is followed to %s, and is lost only without it", async (_, targetId) => {
    const edges = [{ id, next: expect.arrayContaining([targetId]) }];

    expect(await attachTo(targetId, true)).toMatchObject({ lost: [], edges });
    expect((await attachTo(targetId, false)).lost).toEqual([id]);
  });
});
