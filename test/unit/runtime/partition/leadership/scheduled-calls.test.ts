// Method: a real registry, runner and partition. The calls of schedules stay in the outbox.
import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import {
  type InvocationRequest,
  SCHEDULE_RESULT_TYPE,
  type ScheduleDefinition,
  scheduleIdOf,
} from "#core/model/index";
import type { Command, Timer } from "#core/state-machine/index";
import { MemoryEngine } from "#engine";
import { ROOMY, repliesOf, TestPartition } from "#fixtures/partition";
import { bytes, requestId, schedule } from "#fixtures/partition-commands";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { ScheduleRunner } from "#runtime/partition/leadership/schedule-runner";
import { buildLogCommand, type CommandBuildContext } from "#runtime/partition/rpc/build-command";
import { SchemaRegistry } from "#runtime/schema/index";
import { Encryption } from "#security/encryption/encryption";
import { activateKeys, createKeyDocument, keyRingOf } from "#security/encryption/key-document";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../../integration/admin/admin-harness.ts";

type Metadata = Readonly<Record<string, string>>;
type Request = Parameters<typeof buildLogCommand>[0];

const MINUTE_MS = 60_000;
const JOIN = { "stet.singleton": "join" };
const TRIGGER = { kind: "trigger" } as const;

async function start(metadata: Metadata, { format = 6, isEncrypted = false } = {}) {
  const random = new CountingRandom();
  const registry = await SchemaRegistry.open({
    ...{ clock: new FakeClock(), random, documents: new MemoryDocuments(), logger: SILENT_LOGGER },
    ...{ defaults: STANDARD_SCHEMA_DEFAULTS, format: () => format, routingHeaders: [] },
  });
  const register = (changed: Metadata) => {
    const handlers = [{ name: "handle", type: undefined, options: {}, metadata: changed }];
    const service = { name: "Service", options: {}, metadata: {}, handlers };
    const services = [{ ...service, type: "virtual-object" }] as const;
    const versions = { minProtocolVersion: 5, maxProtocolVersion: 7, sdkVersion: "sdk/1" };
    const discovered = { ...versions, protocolMode: "bidi-stream", services } as const;
    const connection = { uri: "http://s/", httpVersion: "h2", additionalHeaders: [] } as const;
    const choices = { metadata: {}, isForced: true, isBreakingAllowed: true };
    return registry.registerDeployment({ ...connection, ...choices, discovered }, false);
  };
  await register(metadata);
  const partition = await TestPartition.open(ROOMY, new MemoryEngine(), () => false);
  const keys = () => keyRingOf(activateKeys(createKeyDocument("master", 0), true));
  const encryption = isEncrypted ? new Encryption(keys(), true) : undefined;
  const clock = { nowMs: () => partition.nowMs, monotonicMs: () => 0 };
  const calls: InvocationRequest[] = [];
  const timers = new Set<Timer & { kind: "schedule" }>();
  const apply = async (command: Command) => {
    const effects = await partition.apply(command);
    for (const effect of effects) {
      if (effect.kind === "set-timer" && effect.timer.kind === "schedule") timers.add(effect.timer);
      if (effect.kind !== "enqueue-outbox" || effect.message.kind !== "invoke") continue;
      calls.push(effect.message.request);
    }
    return repliesOf(effects);
  };
  const triggers = { lastMs: 0 };
  const build = async (request: Request) => {
    const read: CommandBuildContext["read"] = (question) => partition.read(question);
    const context = { read, schema: registry.view(), encryption, clock, format, triggers };
    const built = await buildLogCommand(request, context as unknown as CommandBuildContext);
    if (typeof built !== "function") throw new Error(built.reply.kind);
    return built({ requestId: requestId(1), deduplicationId: undefined });
  };
  const overtaking: Command[] = [];
  const runner = new ScheduleRunner({
    ...{ clock, scheduler: { after: () => expect.unreachable() }, store: partition.store },
    ...{ schema: () => registry.view(), encryption: () => encryption, format: () => format },
    async propose(command) {
      for (const each of [...overtaking.splice(0), command]) await apply(each);
      return true;
    },
    onError: (error) => expect.unreachable(`${error}`),
  });
  const pass = async (durationMs: number) => {
    partition.nowMs += durationMs;
    for (const timer of timers) {
      if (timer.timeMs > partition.nowMs) continue;
      timers.delete(timer);
      runner.run([timer]);
      await setImmediate();
    }
  };
  const status = async (name = "a") =>
    assertPresent(await partition.read((at) => at.schedules.get(scheduleIdOf(name))), name);
  const buildPut = (change: Partial<ScheduleDefinition>, input = "{}") => {
    const call = { ...schedule("a").call, key: "{due}", payload: bytes(input) };
    const plain = schedule("a", { call, ...change });
    const definition = encryption?.for(undefined).schedule(plain) ?? plain;
    return build({ kind: "put-schedule", definition, expected: undefined });
  };
  return {
    ...{ calls, register, apply, pass, status, buildPut, overtaking },
    put: async (...given: Parameters<typeof buildPut>) => apply(await buildPut(...given)),
    buildTrigger: () =>
      build({ kind: "change-schedule", scheduleId: scheduleIdOf("a"), change: TRIGGER }),
    /** Ends the calls of the schedule as they start. */
    async finishAll() {
      for (
        let { running, incarnation } = await status();
        running[0];
        { running } = await status()
      ) {
        const about = { targetId: scheduleIdOf("a"), completionId: running[0].number, incarnation };
        const result = { kind: "void" } as const;
        const notificationType = SCHEDULE_RESULT_TYPE;
        const message = { kind: "complete", ...about, notificationType, result } as const;
        const sequence = partition.store.appliedIndex + 1;
        await apply({ kind: "deliver", producer: 9, items: [{ sequence, message }] });
        await pass(1);
      }
    },
  };
}

const groupsOf = (calls: readonly InvocationRequest[]) =>
  new Set(calls.map(({ flow }) => assertPresent(flow?.group, "it has a group").id)).size;

describe.each([
  ["key", JOIN, false],
  ["header", { ...JOIN, "stet.group": "{header.stet-due}" }, false],
  ["encrypted input", { ...JOIN, "stet.group": "{$.due}" }, true],
])("each due time has a group of its own by its %s", (_, metadata, isEncrypted) => {
  test.each(["allow", "queue-all"] as const)("with the overlap %s", async (overlap) => {
    const world = await start(metadata, { isEncrypted });
    await world.put({ overlap });
    for (let i = 0; i < 4; i++) await world.pass(MINUTE_MS);
    await world.finishAll();

    const keys = world.calls.map(({ target }) => target.key);
    expect([groupsOf(world.calls), keys]).toEqual([4, keys.toSorted()]);
  });

  test("when missed times are caught up with", async () => {
    const world = await start(metadata, { isEncrypted });
    await world.put({ catchUp: "all" });
    await world.pass(5 * MINUTE_MS);
    await world.finishAll();

    expect(groupsOf(world.calls)).toBe(5);
  });

  test("when triggers are on their way together", async () => {
    const world = await start(metadata, { isEncrypted });
    await world.put({ overlap: "allow" });
    const triggers = [await world.buildTrigger(), await world.buildTrigger()];
    for (const each of triggers) await world.apply(each);

    expect(groupsOf(world.calls)).toBe(2);
  });
});

test.each([
  [1, JOIN, 6],
  [2, { ...JOIN, "stet.group": "{header.stet-schedule}" }, 6],
  [2, { ...JOIN, "stet.group": "{header.stet-schedule}" }, 5],
])(
  "two schedules with one key are %i groups by %o in format %i",
  async (count, metadata, format) => {
    const world = await start(metadata, { format });
    for (const name of ["a", "b"]) await world.put({ name });
    await world.pass(MINUTE_MS);

    expect([world.calls.length, groupsOf(world.calls)]).toEqual([2, count]);
  },
);

test("format 5 starts waiting calls without the leader, and stores nothing new", async () => {
  const world = await start(JOIN, { format: 5 });
  await world.put({ overlap: "queue-all" });
  for (let i = 0; i < 2; i++) await world.pass(MINUTE_MS);
  await world.finishAll();

  expect(groupsOf(world.calls)).toBe(2);
  expect(Object.keys((await world.status()).callee ?? {})).toEqual(["target", "retention", "flow"]);
});

test("a waiting call has the metadata and the input of the moment when it starts", async () => {
  const world = await start({});
  await world.put({ overlap: "queue-one" });
  for (let i = 0; i < 2; i++) await world.pass(MINUTE_MS);
  await world.register({ "stet.limit": "model", "stet.cost": "tokens={$.max}" });
  world.overtaking.push(await world.buildPut({ overlap: "queue-one" }, '{"max":7}'));
  await world.finishAll();

  const flow = { limit: "model", cost: [["tokens", 7]] };
  expect(world.calls).toMatchObject([{ flow: undefined }, { flow }]);
});

test("a trigger that a change has overtaken makes no call", async () => {
  const world = await start(JOIN);
  await world.put({});
  const trigger = await world.buildTrigger();
  await world.put({}, '{"max":7}');

  expect(await world.apply(trigger)).toMatchObject([{ reason: "differs" }]);
  expect(world.calls).toEqual([]);
});

test.each([
  [{ "stet.limit": "model", "stet.cost": "tokens={$.max}" }, /^\[400\] the cost .* \{\$\.max\}/],
  [{ "stet.batch": "max-wait=2s" }, /^\[400\] .*list/],
])("a call that %o cannot take fails with its reason", async (metadata, reason) => {
  const world = await start(metadata);
  await world.put({});
  await world.pass(MINUTE_MS);

  expect(await world.apply(await world.buildTrigger())).toMatchObject([{ reason: "invalid-call" }]);
  const failed = { outcome: "failed", reason: expect.stringMatching(reason) };
  expect([world.calls, (await world.status()).results]).toMatchObject([[], [failed, failed]]);
});
