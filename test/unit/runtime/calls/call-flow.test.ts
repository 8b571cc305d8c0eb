// From the metadata of a service to the flow control of its calls.
import { describe, expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { requestOfRecord } from "#connectors/subscriptions/source-call";
import {
  type Header,
  type ManifestService,
  UNLIMITED_CONCURRENCY,
  UNREADABLE_COST,
} from "#core/model/index";
import type { CallRequest } from "#core/service-protocol/index";
import { schedule } from "#fixtures/partition-commands";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { findInvalidFlowMetadata, limitRulesFromMetadata } from "#node/partition-rules";
import { readUsedUnits } from "#runtime/calls/call-flow";
import { HandlerCache } from "#runtime/calls/handler-cache";
import { resolveScheduleCallee } from "#runtime/calls/scheduled-call";
import { ALL_FLOW_FEATURES } from "#runtime/calls/scope-checks";
import { planAttempt } from "#runtime/invoker/execution/attempt-plan";
import { CallResolver } from "#runtime/invoker/execution/call-resolver";
import type { AttemptInput } from "#runtime/invoker/index";
import { type RuleDocument, SchemaRegistry, SchemaSnapshot } from "#runtime/schema/index";
import { Encryption } from "#security/encryption/encryption";
import { activateKeys, createKeyDocument, keyRingOf } from "#security/encryption/key-document";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

type Metadata = Readonly<Record<string, string>>;

const json = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
const NO_RULES = { rules: [] } as unknown as RuleDocument;
const TOKENS = { "stet.limit": "openai/{$.tenant}", "stet.cost": "tokens={$.max}, images=2" };

async function start(format = 5) {
  const sources = { clock: new FakeClock(), random: new CountingRandom() };
  const unreadable: object[] = [];
  const registry = await SchemaRegistry.open({
    ...sources,
    onUnreadable: (value) => void unreadable.push(value),
    documents: new MemoryDocuments(),
    defaults: STANDARD_SCHEMA_DEFAULTS,
    format: () => format,
    routingHeaders: [],
    logger: SILENT_LOGGER,
  });
  const register = (ofHandler: Metadata, ofService: Metadata = {}, name = "Model") => {
    const handlers = [{ name: "ask", type: undefined, options: {}, metadata: ofHandler }];
    const services: ManifestService[] = [
      { name, type: "virtual-object", options: {}, metadata: ofService, handlers },
    ];
    const versions = { minProtocolVersion: 5, maxProtocolVersion: 7, sdkVersion: "sdk/1" };
    const connection = { uri: "http://model/", httpVersion: "h2", additionalHeaders: [] } as const;
    const discovered = { ...versions, protocolMode: "bidi-stream", services } as const;
    const choices = { metadata: {}, isForced: true, isBreakingAllowed: true };
    return registry.registerDeployment({ ...connection, ...choices, discovered }, false);
  };
  const schema = () => registry.view();
  const resolver = new CallResolver({ ...sources, schema, features: ALL_FLOW_FEATURES });
  /** With a time, it is a send. */
  const resolve = (change: Partial<CallRequest>, invokeTimeMs?: number) => {
    const unset = { idempotencyKey: undefined, scope: undefined, limitKey: undefined };
    const target = { service: "Model", handler: "ask", key: "k1" };
    const request = { ...unset, ...target, parameter: json({}), headers: [], ...change };
    const common = { request, invocationIdCompletionId: 1 };
    const resolved = resolver.resolve(
      invokeTimeMs === undefined
        ? { kind: "call", ...common, completionId: 2 }
        : { kind: "one-way-call", ...common, invokeTimeMs },
      { target: { service: "Agent", handler: "ask", scope: undefined } },
    );
    if (resolved.ok === undefined) throw new Error("These calls need no lookup");
    return resolved.ok ? resolved.command : resolved.refusal;
  };
  const flowOf = (parameter: Uint8Array, headers: readonly Header[] = []) => {
    const command = resolve({ parameter, headers });
    if (command.kind !== "call") throw new Error(JSON.stringify(command));
    return command.call.flow;
  };
  const permit = (handler: string, parameter: unknown, invokeTimeMs?: number) =>
    resolve({ service: "stet.limits", key: "", handler, parameter: json(parameter) }, invokeTimeMs);
  return { registry, register, resolve, flowOf, permit, unreadable };
}

describe("a call", () => {
  test("gets limit and cost from its input, its key and its headers", async () => {
    const { register, flowOf } = await start();
    await register({ ...TOKENS, "stet.limit": "openai/t-{$.ids[1]}/{key}.{header.X-Plan}" });

    expect(flowOf(json({ ids: [1, 2], max: 40 }), [["x-PLAN", "gold"]])).toEqual({
      limit: "openai/t-2/k1.gold",
      cost: [
        ["tokens", 40],
        ["images", 2],
      ],
    });
  });

  test("has _ for a missing value, and a hash for one that does not fit", async () => {
    const { register, flowOf } = await start();
    await register({ "stet.limit": "openai/{$.tenant}" });
    const limitOf = (text: string) => flowOf(Buffer.from(text))?.limit;

    for (const text of ["{}", '{"tenant":null}', '{"tenant":""}', "[]", "no JSON", ""]) {
      expect(limitOf(text)).toBe("openai/_");
    }
    const hashed = ["a/b", "*", "é", "x".repeat(37)].map((tenant) =>
      limitOf(JSON.stringify({ tenant })),
    );
    for (const limit of hashed) expect(limit).toMatch(/^openai\/[0-9a-f]{32}$/);
    expect(new Set(hashed).size).toBe(hashed.length);
    expect(limitOf('{ "tenant": 9007199254740993 }')).toBe("openai/9007199254740993");
  });

  test("has the priority of its handler, else of its header, else none", async () => {
    const { register, flowOf, resolve } = await start();
    const urgent: Header[] = [["Stet-Priority", "1"]];
    await register({});
    expect(flowOf(json({}))).toBeUndefined();
    expect(flowOf(json({}), urgent)).toEqual({ cost: [], priority: 1 });
    const headers: Header[] = [["stet-priority", "6"]];
    expect(resolve({ headers })).toMatchObject({ request: { kind: "invalid" } });
    expect(resolve({ headers }, 0)).toMatchObject({ documentedCode: "RT0017" });

    await register({ "stet.priority": "4" }, { "stet.priority": "5" });
    expect(flowOf(json({}), urgent)?.priority).toBe(4);
  });

  test.each([undefined, -1, 1.5, "many", 2 ** 53, [1]])("cannot cost %j", async (max) => {
    const { register, resolve } = await start();
    await register(TOKENS);
    const parameter = json({ max });

    expect(resolve({ parameter })).toMatchObject({
      kind: "permit",
      request: { kind: "invalid", problem: expect.stringContaining("{$.max} is ") },
      completionId: 2,
    });
    expect(resolve({ parameter }, 0)).toMatchObject({ documentedCode: "RT0017" });
  });

  test("for a batch is refused before it is accepted, unless its input is a list", async () => {
    const { register, registry, resolve } = await start();
    await register({ "stet.batch": "max-wait=1s" });
    const handlers = new HandlerCache(() => registry.view());
    const service = assertPresent(handlers.service("Model"), "it is registered");
    const entry = assertPresent(handlers.handler(service, "ask"), "it is registered");
    const sources = { clock: new FakeClock(), random: new CountingRandom() };
    const entrance = { ...sources, features: ALL_FLOW_FEATURES, recordBytesMax: 100 };
    const read = (payload: Uint8Array) => {
      const record = { offset: 0, key: "k1", headers: [], payload };
      const call = { subscriptionId: "sub_1", entry, record, isChosen: true };
      return requestOfRecord({ ...call, wayIn: "kafka" }, entrance);
    };

    expect(read(json([])).flow?.group?.items).toBe(0);
    expect(() => read(json({}))).toThrow("must be a JSON list");
    expect(resolve({ parameter: json([1]) }, 0)).toMatchObject({ kind: "one-way-call" });
    expect(resolve({}, 0)).toMatchObject({ documentedCode: "RT0017" });
    expect(resolve({})).toMatchObject({ request: { kind: "invalid" } });
  });

  test.each([
    ['{"usage": {"total": 7}, "images": 0}', "tokens,7 images,0", []],
    ['{"usage": {"total": "1.2e3"}, "images": 2.0, "p": NaN}', "tokens,1200 images,2", []],
    ['{"usage": {"total": 0.2}}', "tokens,1", ["{images} is missing"]],
    ['{"usage": {"total": -1}, "images": 1}', "images,1", ["{$.usage.total} is no whole number"]],
    ["secret", "", ["total} is in a payload that is not JSON", "{images} is in a payload"]],
  ])("with the result %s has used %s, and reports the rest", async (result, units, reports) => {
    const { register, registry } = await start();
    await register({ "stet.used": "tokens={$.usage.total}, images={images}" });
    const template = registry.view().resolveHandler("Model", "ask")?.flow?.used ?? [];
    const reported: string[] = [];

    const used = readUsedUnits(template, [Buffer.from(result)], (_, detail) =>
      reported.push(detail),
    );

    expect(used.join(" ")).toBe(units);
    expect(reported).toEqual(reports.map((text) => expect.stringContaining(text)));
  });

  test("in a batch has used what the parts of all calls say together", async () => {
    const { register, registry } = await start();
    await register({ "stet.batch": "max-wait=1s", "stet.used": "tokens={$[0].n}" });
    const input = { target: { service: "Model", handler: "ask" }, group: { parts: [1, 2] } };

    const planned = planAttempt(input as unknown as AttemptInput, registry.view(), 7);

    const result = Buffer.from('[{"n": 100}, {"n": 20}, {"n": 3}]');
    expect(planned.ok && planned.plan.used?.(result)).toEqual([["tokens", 120]]);
  });

  test("takes {scope} from its address for a limit, and from its input for an amount", async () => {
    const { register, resolve } = await start();
    const amount = "tokens={scope}";
    await register({ "stet.limit": "model/{scope}", "stet.cost": amount, "stet.used": amount });

    expect(resolve({ scope: "acme", parameter: json({ scope: 7 }) })).toMatchObject({
      call: { flow: { limit: "model/acme", cost: [["tokens", 7]] } },
    });
  });

  test("has the group that the released build gives it, so both can share one", async () => {
    const { register, flowOf } = await start();
    await register({ "stet.singleton": "join", "stet.group": "u-{$.a}{$.b}{key}" });

    expect(flowOf(json({ a: 7, b: { c: [1.5] } }))?.group?.id).toBe(
      "inv_18AhBhFgB90O2nb0OFEEsvCXPepV7QftVi",
    );
  });
});

describe("a call for a permit", () => {
  test("asks for a limit, or gives the permit back", async () => {
    const { permit } = await start();

    expect(permit("acquire", { limit: "a/b@c", cost: { tokens: 4 }, priority: 2 })).toMatchObject({
      request: { limit: expect.stringMatching(/^a\/\w{32}$/), cost: [["tokens", 4]], priority: 2 },
      completionId: 2,
    });
    expect(permit("release", { permit: "p", used: { tokens: 1 } }, 0)).toMatchObject({
      request: { kind: "release", permit: "p", used: [["tokens", 1]] },
      completionId: undefined,
    });
  });

  test.each([
    ["secret", {}, "only the handlers acquire, release and budgets"],
    ["acquire", "secret", "send JSON like"],
    ["acquire", { limit: "a", secret: 1 }, "send JSON like"],
    ["acquire", { limit: "a/b/c/secret" }, "1 to 3 parts"],
    ["acquire", { limit: "a secret" }, "the first part"],
    ["acquire", { limit: "a", cost: { secret: -1 } }, "whole numbers"],
    ["acquire", { limit: "a", cost: { "a secret": 1 } }, "a wrong unit"],
    ["acquire", { limit: "a", priority: "secret" }, "from 1 (urgent) to 5"],
    ["acquire", { limit: "a", max_wait: "secret" }, "from 1ms to 365d"],
    ["acquire", { limit: "a", max_wait: 30 }, 'like "30s"'],
    ["acquire", { limit: "a", free_on_backoff: "secret" }, "true or false"],
    ["acquire", { limit: "a" }, "a send gets no answer", 0],
    ["release", { used: {} }, "with the permit"],
    ["release", { permit: "secret" }, "with a delay", Number.MAX_SAFE_INTEGER],
  ])("is invalid: %s %j", async (handler, parameter, reason, timeMs?: number) => {
    const command = (await start()).permit(handler, parameter, timeMs);

    expect(command).toHaveProperty("request.problem", expect.stringContaining(reason));
    expect(JSON.stringify(command)).not.toContain("secret");
  });
});

describe("registration", () => {
  test.each([
    ["limit", "a/b/c/d", "at most 3 parts"],
    ["limit", "a//b", "cannot be empty"],
    ["limit", "open ai", "outside the allowed set"],
    ["limit", "a/{$.b", "braces"],
    ["limit", "a/{}", "is no field"],
    ["cost", "tokens", "is no amount"],
    ["cost", "tokens=-1", "is no amount"],
    ["cost", "calls=2", "every start"],
    ["cost", "Tokens=2", "lowercase"],
    ["cost", "a=1, a=2", "twice"],
    ["used", "tokens={header.used}", "from the result"],
    ["concurrency", "0", "from 1 to"],
    ["rate", "0/1m", "never let a call go"],
    ["priority", "high", "from 1 (urgent)"],
  ])("refuses stet.%s = %s", async (field, text, reason) => {
    const refused = (await start()).register({ [`stet.${field}`]: text });

    await expect(refused).rejects.toThrow(`stet.${field} of the handler Model/ask is wrong: `);
    await expect(refused).rejects.toThrow(reason);
  });

  test("refuses a short form beside a limit, and the name of the service for permits", async () => {
    const { register } = await start();

    await expect(register(TOKENS, { "stet.rate": "5/s" })).rejects.toThrow(
      "stet.rate of the service Model is wrong: it cannot go with stet.limit",
    );
    await expect(register({}, {}, "stet.limits")).rejects.toThrow("reserved name");
  });

  test("makes rules of short forms, unless an operator has one of that name", async () => {
    const { register, registry, flowOf } = await start();
    await register({ "stet.rate": "5/s, 9tokens/1m" }, { "stet.concurrency": "2" });

    expect(flowOf(json({}))?.limit).toBe("Model/ask");
    const rates = [{ count: 5, periodMs: 1_000 }, { unit: "tokens" }];
    const ofHandler = { pattern: "Model/ask", concurrency: UNLIMITED_CONCURRENCY, flow: { rates } };
    expect(limitRulesFromMetadata(NO_RULES, registry.view())).toMatchObject([
      { pattern: "Model", concurrency: 2 },
      ofHandler,
    ]);
    const book = { rules: [{ pattern: "Model" }] } as unknown as RuleDocument;
    expect(limitRulesFromMetadata(book, registry.view())).toMatchObject([ofHandler]);

    await register({}, { "stet.concurrency": "2" }, "L".repeat(50));
    expect(limitRulesFromMetadata(NO_RULES, registry.view())[0]?.pattern).toMatch(/^L{27}-\w{8}$/);
  });

  test("can be overridden by an operator", async () => {
    const { register, registry, flowOf } = await start();
    await register({ ...TOKENS, "stet.priority": "1" });

    await registry.modifyService("Model", { limit: "other/{key}", cost: "" });

    expect(flowOf(json({}))).toEqual({ limit: "other/k1", cost: [], priority: 1 });
    await expect(registry.modifyService("Model", { rate: "5/s" })).rejects.toThrow("cannot go");
    await registry.modifyService("Model", { rate: "5/s", limit: "" });
    expect(flowOf(json({}))?.limit).toBe("Model");
  });

  test("by an earlier build may be wrong, and then has no effect", async () => {
    const { register, registry } = await start();
    const { deployment } = await register({ "stet.priority": "2" });
    const metadata = { "stet.limit": "{", "stet.rate": "fast" };
    const services = deployment.services.map((service) => ({ ...service, metadata }));
    const document = { deployments: [{ ...deployment, services }], removed: [] };

    const schema = new SchemaSnapshot(document, 1, registry.view().defaults);

    expect(schema.resolveHandler("Model", "ask")?.flow).toEqual({ cost: [], priority: 2 });
    expect(limitRulesFromMetadata(NO_RULES, schema)).toEqual([]);
    expect(findInvalidFlowMetadata(schema)[0]?.detail).toContain("stet.limit of the service Model");
  });
});

test("nothing of this is stored before the upgrade is finished", async () => {
  const { register, registry, flowOf, permit } = await start(4);
  const early = { code: "UPGRADE_UNFINISHED" };

  await expect(register(TOKENS)).rejects.toMatchObject(early);
  await register({});
  await expect(registry.modifyService("Model", { rate: "5/s" })).rejects.toMatchObject(early);
  expect(flowOf(json({}), [["stet-priority", "1"]])).toBeUndefined();
  expect(permit("acquire", { limit: "a" })).toMatchObject({ documentedCode: "RT0018" });
});

test("a release that is sent frees its permit whatever it says of its use", async () => {
  const { permit, unreadable } = await start();
  const release = (tokens: unknown, sentAtMs?: number) =>
    permit("release", { permit: "p", used: { tokens } }, sentAtMs);

  expect(release(1.5, 0)).toMatchObject({ request: { used: [["tokens", 2]] } });
  expect(release(null, 0)).toMatchObject({ request: { kind: "release", used: [] } });
  expect(release(null)).toMatchObject({ request: { kind: "invalid" } });
  expect(permit("release", { permit: "p", usage: {} }, 0)).toMatchObject({
    request: { kind: "release" },
  });
  permit("release", {}, 0);
  const reported = { service: "Agent", handler: "ask", metadata: "stet.limits" };
  expect(unreadable).toMatchObject([reported, reported, reported]);
});

test("acquire takes max_wait once the upgrade is finished", async () => {
  const [before, after] = [await start(5), await start(6)];
  const request = { limit: "a", max_wait: "1m30s" };

  expect(before.permit("acquire", request)).toMatchObject({ documentedCode: "RT0018" });
  expect(after.permit("acquire", request)).toMatchObject({ request: { maxWaitMs: 90_000 } });
});

test("acquire ignores free_on_backoff until the upgrade is finished", async () => {
  const [before, after] = [await start(5), await start(6)];
  const request = { limit: "a", free_on_backoff: true };

  expect([before, after].map(({ permit }) => permit("acquire", request))).toMatchObject([
    { request: { kind: "acquire", freesOnBackOff: undefined } },
    { request: { kind: "acquire", freesOnBackOff: true } },
  ]);
});

test("in format 5, the call of a schedule says that it asks its scope first", async () => {
  const { register, registry } = await start();
  await register({ "stet.limit": "openai" });
  const call = { ...schedule("a").call, service: "Model", handler: "ask", key: "k" };
  const flowIn = (scope: string) =>
    resolveScheduleCallee(
      { schema: registry.view(), format: 5 },
      { name: "a", call: { ...call, scope } },
      0,
    )?.flow;

  expect(flowIn("tenant")).toMatchObject({ limit: "openai", isScopeFirst: true });
});

test("a schedule with a damaged input does not stop the leader of its partition", async () => {
  const { register, registry } = await start();
  await register({ "stet.cost": "tokens={$.max}" });
  const encryption = new Encryption(
    keyRingOf(activateKeys(createKeyDocument("master", 0), true)),
    true,
  );
  const call = { ...schedule("a").call, service: "Model", handler: "ask", key: "k" };
  const sources = { schema: registry.view(), encryption, format: 6 };
  const costOf = (payload: Uint8Array) =>
    resolveScheduleCallee(sources, { name: "a", call: { ...call, payload } }, 0)?.flow?.cost;
  const whole = encryption.for(undefined).value(json({ max: 7 }));

  expect(costOf(whole)).toEqual([["tokens", 7]]);
  expect(costOf(whole.slice(0, -1))).toEqual([["tokens", UNREADABLE_COST]]);
});
