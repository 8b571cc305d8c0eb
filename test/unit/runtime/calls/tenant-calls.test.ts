// What a tenant's call stores, and when. `integration/end-users/confinement.ts` has real tokens.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { shortHexHashOf } from "#core/model/flow/call-template";
import { eventServiceOf, type ManifestService } from "#core/model/index";
import { coordinatorIdOf } from "#core/state-machine/flow-control/tickets";
import { TestPartition } from "#fixtures/partition";
import { END, invoke, local, output, target } from "#fixtures/partition-commands";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { buildRetentionAndFlow } from "#runtime/calls/build-call";
import { withCallGroup } from "#runtime/calls/call-group";
import { invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import { findHandler } from "#runtime/calls/handler-cache";
import { resolveScheduleCallee } from "#runtime/calls/scheduled-call";
import { ALL_FLOW_FEATURES } from "#runtime/calls/scope-checks";
import { findTenantCallProblem } from "#runtime/calls/tenant-calls";
import { CallResolver } from "#runtime/invoker/execution/call-resolver";
import { SchemaRegistry } from "#runtime/schema/index";
import { admitCall, buildCallCommand } from "#runtime/submit/enter-call";
import {
  isLimitedToScopes,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";
import { stub } from "../../stub.ts";

const sources = { clock: new FakeClock(), random: new CountingRandom() };
const features = ALL_FLOW_FEATURES;
const HEX = "0123456789abcdef".repeat(2);
const ACCOUNT = "f".repeat(32);
const OF_ACME = { target: { service: "Caller", handler: "run", scope: "acme" }, tenant: "acme" };
const DECLARED = ["initech", "sms/*"].map((pattern) => ({ pattern, concurrency: 1 }));
const LIMITS = {
  ...{ model: "model/{scope}", forTenant: "model/{$.id}" },
  ...{ mail: "mail/{$.id}", own: "{scope}/slow" },
  ...{ vendor: "{$.id}", vendorOfScope: "{$.id}/{$.id}", account: `${ACCOUNT}/{scope}` },
};

async function register(format = 8) {
  const registry = await SchemaRegistry.open({
    ...sources,
    documents: new MemoryDocuments(),
    defaults: STANDARD_SCHEMA_DEFAULTS,
    format: () => format,
    routingHeaders: [],
    logger: SILENT_LOGGER,
  });
  const handlers = Object.entries(LIMITS).map(([name, limit]) => ({
    ...{ name, type: undefined, options: {}, metadata: { "stet.limit": limit } },
  }));
  const workflow = (name: string, metadata = {}): ManifestService => ({
    ...{ name, type: "workflow", options: {}, metadata },
    handlers: [{ name: "run", type: "workflow", options: {} }],
  });
  const rules = { "stet.rules": JSON.stringify(DECLARED) };
  const services: ManifestService[] = [
    { name: "Service", type: "service", options: {}, metadata: rules, handlers },
    {
      name: "Common",
      type: "service",
      options: {},
      metadata: { "stet.scope": "shared" },
      handlers,
    },
    ...[workflow("Shared", { "stet.scope": "shared" }), workflow("Plain")],
  ];
  const versions = { minProtocolVersion: 5, maxProtocolVersion: 7, sdkVersion: "sdk/1" };
  const connection = { uri: "http://shop/", httpVersion: "h2", additionalHeaders: [] } as const;
  const discovered = { ...versions, protocolMode: "bidi-stream", services } as const;
  const choices = { metadata: {}, isForced: true, isBreakingAllowed: true };
  await registry.registerDeployment({ ...connection, ...choices, discovered }, false);
  return registry.view();
}

async function flowOf(format: number, handler: string, scope: string) {
  const found = findHandler(await register(format), { service: "Service", handler });
  const entry = assertPresent(found, "it is registered");
  const entrance = { ...sources, features, limits: { scopes: [scope] } };
  const admitted = admitCall({ entry, key: undefined, scope, idempotencyKey: undefined }, entrance);
  const content = {
    ...{ wayIn: "http", mode: "call", contentType: "application/json" },
    ...{ payload: Buffer.from(JSON.stringify({ id: HEX })), headers: () => [], startMs: () => {} },
  };
  return buildCallCommand(admitted, stub(content), stub(entrance)).request.flow;
}

test.each([
  [8, "model", "acme", "acme", undefined, "model/acme"],
  [8, "model", "model", "model", "@model", "model/model"],
  [8, "model", "initech", "initech", undefined, "model/initech"],
  [8, "model", HEX, HEX, undefined, `model/${HEX}`],
  [8, "model", "sms", "sms", "@sms", "model/sms"],
  [7, "model", "sms", undefined, undefined, "model/sms"],
  [8, "forTenant", HEX, HEX, undefined, `model/${HEX}`],
  [8, "mail", "acme", "acme", undefined, `mail/${shortHexHashOf(HEX)}`],
  [8, "account", "acme", "acme", undefined, `${ACCOUNT}/acme`],
  [8, "own", "mail", "mail", "@mail", "@mail/slow"],
  [7, "own", "mail", undefined, undefined, "mail/slow"],
  [7, "mail", "acme", undefined, undefined, `mail/${HEX}`],
])("format %i stores a call of %s in %s", async (format, handler, scope, ...expected) => {
  const { tenant, scopeLevel, limit } = (await flowOf(format, handler, scope)) ?? {};

  expect([tenant, scopeLevel, limit]).toEqual(expected);
});

async function buildOutside(format: number, name: string, tenant?: string, id?: string) {
  const [service = "", handler = ""] = name.split("/");
  const entry = assertPresent(findHandler(await register(format), { service, handler }), name);
  const contents = { headers: [], payload: Buffer.from(JSON.stringify({ id })) };
  const call = {
    wayIn: "handler",
    target: entry.plainTarget,
    limitKey: undefined,
    tenant,
  } as const;
  return buildRetentionAndFlow(entry, { ...call, ...contents }, { hasIdempotencyKey: false });
}

test.each([
  ["Service/model", "beta", undefined, "model/beta"],
  ["Service/model", "", undefined, "model/_"],
  ["Service/model", undefined, undefined, "model/_"],
  ["Service/own", "sms", undefined, "@sms/slow"],
  ["Service/vendor", "beta", "acme", "refused"],
  ["Service/vendor", "", "acme", "refused"],
  ["Service/vendor", '["ada","users/ada"]', "acme", "refused"],
  ["Service/vendor", '["ada","users/ada"]', "sms", "sms"],
  ["Service/model", '["ada","users/ada"]', undefined, "model/_"],
  ["Service/forTenant", "", "acme", "refused"],
  ["Service/vendor", "beta", "initech", "refused"],
  ["Service/vendor", "beta", "beta", "beta"],
  ["Service/vendor", "beta", "sms", "sms"],
  ["Service/vendor", "beta", undefined, "_"],
  ["Service/vendor", "beta", "a@b", shortHexHashOf("a@b")],
  ["Service/vendor", undefined, "acme", "acme"],
  ["Common/vendor", "beta", "acme", "acme"],
  ["Service/forTenant", "beta", "acme", "refused"],
  ["Service/forTenant", "beta", "beta", "model/beta"],
  ["Service/vendorOfScope", "beta", "model", "refused"],
  ["Service/mail", "beta", "acme", "mail/acme"],
])("%s without a scope, for the tenant %j and the value %s: %s", async (name, tenant, id, path) => {
  const { flow, problem } = await buildOutside(8, name, tenant, id);

  expect(problem?.includes("another tenant's level") ? "refused" : flow?.limit).toBe(path);
});

test.each([
  [8, "Common/model", true],
  [7, "Common/model", undefined],
  [8, "Service/model", undefined],
])("format %i stores whether %s is shared", async (format, name, expected) => {
  expect((await buildOutside(format, name)).flow?.isShared).toBe(expected);
});

test.each<[TokenRestrictions | undefined, boolean]>([
  [undefined, false],
  [{ services: ["Chat"] }, false],
  [{ scopes: ["acme", "*"] }, false],
  [{ scopes: ["t-*"] }, true],
  [{ anyOf: [{ scopes: ["acme"] }, { services: ["Chat"] }] }, false],
  [{ anyOf: [{ scopes: ["acme"] }, { services: ["Other"] }, { keys: ["other"] }] }, true],
])("a token with the limits %j is a tenant's: %s", (limits, expected) => {
  expect(isLimitedToScopes(limits, { service: "Chat", key: "k", scope: "acme" })).toBe(expected);
});

test.each([
  ["model", "@model"],
  ["acme", undefined],
])("a schedule in the scope %s has its level, also without flow control", async (scope, level) => {
  const payload = new Uint8Array();
  const call = { service: "Plain", handler: "run", key: "7", scope, headers: [], payload };
  const schedule = {
    name: "nightly",
    call: { ...call, limitKey: undefined, dueMember: undefined },
  };

  const callee = resolveScheduleCallee({ schema: await register(), format: 8 }, schedule, 1);

  expect(callee?.flow?.scopeLevel).toBe(level);
});

test("a user without a scope keeps her singleton with new keys, and shares an object's", () => {
  const source = { flow: { group: { policy: { mode: "next" } } }, allowsWaits: () => true };
  const groupOf = (tenant: string | undefined, more = {}) => {
    const call = { target: target(), tenant, ...more };
    return withCallGroup(stub({ flow: {} }), stub(source), stub(call)).flow.group?.id;
  };
  const ada = '["ada","room"]';
  const inRoom = { target: { ...target(), key: "room" } };

  expect(groupOf(ada)).toBe(groupOf('["ada","new","room"]'));
  expect(new Set([ada, '["bob","room"]', undefined].map((each) => groupOf(each))).size).toBe(3);
  expect(groupOf(ada, inRoom)).toBe(groupOf(undefined, inRoom));
  // A singleton that she has started at the ingress before the upgrade may still run.
  expect(groupOf(ada, { user: "ada" })).toBe(groupOf(undefined, { user: "ada" }));
});

test("a tenant's handler sends events", () => {
  const events = { service: eventServiceOf("crm"), serviceType: "virtual-object" };

  expect(
    findTenantCallProblem(OF_ACME, stub(events), { scope: undefined, key: "7" }),
  ).toBeUndefined();
});

test("an attach by name finds the tenant's own call, or any of a shared service", async () => {
  const schema = await register();
  const resolver = new CallResolver({ ...sources, schema: () => schema, features });
  const resolve = (command: object) => resolver.resolve(stub(command), OF_ACME);
  const attach = (target: object) => resolve({ kind: "attach-invocation", target });
  const names = { service: "Service", handler: "mail", key: undefined, idempotencyKey: "once" };
  const named = { kind: "idempotent-request", ...names, scope: undefined } as const;
  const request = { ...names, key: "", headers: [], parameter: Buffer.from("{}") };

  const sent = resolve({ kind: "one-way-call", request, invokeTimeMs: 0 });

  const targetId = sent.ok && sent.command.kind === "one-way-call" && sent.command.call.calleeId;
  expect(targetId).toBe(invocationIdOfLookupKey(named));
  expect([
    attach(named),
    attach({ ...named, service: "Common" }),
    attach({ kind: "workflow", workflow: "Shared", key: "7" }),
    attach({ kind: "workflow", workflow: "Shared", key: "7", scope: "beta" }),
    attach({ kind: "workflow", workflow: "Plain", key: "7" }),
  ]).toMatchObject([
    { command: { targetId, tenant: "acme" } },
    ...[undefined, undefined, "acme", "acme"].map((tenant) => ({ command: { tenant } })),
  ]);
});

test("a scope with a level of its own waits under the rule for all scopes", async () => {
  const partition = await TestPartition.open();
  const rules = [
    { kind: "limit", pattern: "*", concurrency: 1 },
    { kind: "limit", pattern: "model", concurrency: 9 },
  ] as const;
  await partition.apply({ kind: "update-rules", rules });
  const [first, second, third] = [local("1"), local("2"), local("3")];
  const call = { target: target({ scope: "model" }), flow: { cost: [], scopeLevel: "@model" } };
  for (const id of [first, second, third]) await partition.apply(invoke(id, call));
  expect(await partition.status(third)).toBe("inboxed");

  await partition.apply({ kind: "kill-invocation", invocationId: second, requestId: undefined });
  await partition.attempt(first, output(), END);

  expect(await partition.status(third)).toBe("invoked");
  expect(coordinatorIdOf("@model/ada")).toBe(coordinatorIdOf("model"));
});

test.each([
  ["refuse", 1],
  ["join", 2],
])(
  "two tenants outside their scopes have singletons of the mode %s in %i groups",
  (mode, count) => {
    const source = { flow: { group: { policy: { mode } } }, allowsWaits: () => true };
    const ids = ["acme", "globex"].map((tenant) => {
      const call = { target: { service: "Service", handler: "run" }, tenant };
      return withCallGroup(stub({ flow: {} }), stub(source), stub(call)).flow.group?.id;
    });

    expect(new Set(ids).size).toBe(count);
  },
);
