// From the metadata stet.scope to the scopes of calls.
import { expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import { serviceTypeOfSink } from "#connectors/subscriptions/sink";
import type { StreamRecord } from "#connectors/subscriptions/source";
import { requestOfRecord } from "#connectors/subscriptions/source-call";
import type { ManifestService } from "#core/model/index";
import type { WireCommand } from "#core/service-protocol/index";
import { schedule } from "#fixtures/partition-commands";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { findInvalidFlowMetadata } from "#node/partition-rules";
import { invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import { HandlerCache } from "#runtime/calls/handler-cache";
import { resolveScheduleCallee } from "#runtime/calls/scheduled-call";
import { ALL_FLOW_FEATURES } from "#runtime/calls/scope-checks";
import { CallResolver } from "#runtime/invoker/execution/call-resolver";
import { SchemaRegistry, SchemaSnapshot } from "#runtime/schema/index";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

const sources = { clock: new FakeClock(), random: new CountingRandom() };
const features = ALL_FLOW_FEATURES;
const ACME = { target: { service: "Caller", handler: "run", scope: "acme" } };
const CONFINED = { inherits: true, isRequired: true, isConfined: true };
const SEND: WireCommand = {
  kind: "one-way-call",
  request: {
    ...{ service: "Service", handler: "handle", key: "", parameter: new Uint8Array(), headers: [] },
    ...{ idempotencyKey: undefined, scope: undefined, limitKey: undefined },
  },
  invocationIdCompletionId: 1,
  invokeTimeMs: 0,
};

async function register(rule: string, { format = 6, isOnHandler = false } = {}) {
  const registry = await SchemaRegistry.open({
    ...sources,
    documents: new MemoryDocuments(),
    defaults: STANDARD_SCHEMA_DEFAULTS,
    format: () => format,
    routingHeaders: [],
    logger: SILENT_LOGGER,
  });
  const metadata = { "stet.scope": rule };
  const handlers = [
    { name: "handle", type: undefined, options: {}, ...(isOnHandler && { metadata }) },
  ];
  const services: ManifestService[] = [
    { name: "Service", type: "service", options: {}, metadata, handlers },
  ];
  const versions = { minProtocolVersion: 5, maxProtocolVersion: 7, sdkVersion: "sdk/1" };
  const connection = { uri: "http://shop/", httpVersion: "h2", additionalHeaders: [] } as const;
  const discovered = { ...versions, protocolMode: "bidi-stream", services } as const;
  const choices = { metadata: {}, isForced: true, isBreakingAllowed: true };
  await registry.registerDeployment({ ...connection, ...choices, discovered }, false);
  return registry.view();
}

/** As an earlier build has stored it. */
async function stored(rule: string, allowsFlow: boolean, allowsConfined = () => true) {
  const { document } = await register("inherit");
  const deployments = document.deployments.map((deployment) => ({
    ...deployment,
    services: deployment.services.map((each) => ({ ...each, metadata: { "stet.scope": rule } })),
  }));
  const facts = { allowsFlow: () => allowsFlow, allowsConfined };
  return new SchemaSnapshot({ ...document, deployments }, 1, STANDARD_SCHEMA_DEFAULTS, facts);
}

function resolve(schema: SchemaSnapshot, command: WireCommand) {
  return new CallResolver({ ...sources, schema: () => schema, features }).resolve(command, ACME);
}

test.each(["", "require", "Required", "inherit required", "inherit,", "confine"])(
  "the value %j is refused at registration",
  async (rule) => {
    await expect(register(rule)).rejects.toMatchObject({
      code: "SERVICE_DEFINITION_INVALID",
      message: expect.stringContaining("stet.scope of the service Service is wrong"),
    });
  },
);

test("the metadata is refused on a handler, and before an upgrade is finished", async () => {
  await expect(register("inherit", { isOnHandler: true })).rejects.toThrow(
    "belongs on its service",
  );
  const early = register("required,inherit", { format: 4 });
  await expect(early).rejects.toMatchObject({ code: "UPGRADE_UNFINISHED" });
});

test("stored metadata applies only if it is right, and once the upgrade is finished", async () => {
  const schemas = [
    await stored("inherit, required", true),
    await stored("inherit, required", false),
    await stored("inherit, always", true),
  ];
  expect(schemas.map((schema) => resolve(schema, SEND))).toMatchObject(
    ["acme", undefined, undefined].map((scope) => ({ command: { call: { target: { scope } } } })),
  );
  expect(schemas.map((schema) => findInvalidFlowMetadata(schema).length)).toEqual([0, 0, 1]);
});

test("confined is refused until the cluster has format 6, and the other values are not", async () => {
  await expect(register("confined", { format: 5 })).rejects.toMatchObject({
    code: "UPGRADE_UNFINISHED",
    message: expect.stringContaining('Service can use stet.scope = "confined" after'),
  });
  await expect(register("inherit, required", { format: 5 })).resolves.toBeDefined();
});

test.each(["confined", "required, confined"])("%s implies inherit and required", async (rule) => {
  expect((await register(rule)).resolveHandler("Service", "handle")?.scopeRule).toEqual(CONFINED);
});

test("confined from an earlier build acts when the upgrade is finished, and not before", async () => {
  let isFinished = false;
  const schema = await stored("confined", true, () => isFinished);
  const resolver = new CallResolver({ ...sources, schema: () => schema, features });
  const { id } = assertPresent(schema.document.deployments[0], "it is registered");
  const look = () => [
    resolver.resolve(SEND, ACME),
    schema.forAcceptedCalls.resolvePinnedHandler(id, "Service", "handle")?.scopeRule,
  ];

  const before = look();
  isFinished = true;

  const sentTo = (scope?: string) => ({ command: { call: { target: { scope } } } });
  expect(before).toMatchObject([sentTo(undefined), undefined]);
  expect(look()).toMatchObject([sentTo("acme"), CONFINED]);
});

test("a send without a required scope fails its attempt, and is not lost", async () => {
  expect(resolve(await register("required"), SEND)).toMatchObject({
    ok: false,
    refusal: { kind: "precondition", reason: expect.stringContaining("requires a scope") },
  });
});

test.each([
  ["inherit", undefined, "acme"],
  ["inherit", "beta", "beta"],
  ["required", undefined, undefined],
])("with %s, an attach in the scope %s looks in %s", async (rule, scope, expected) => {
  const names = { service: "Service", handler: "handle", key: undefined, idempotencyKey: "i" };
  const target = { kind: "idempotent-request", ...names, scope } as const;
  const attach = { kind: "attach-invocation", target, completionId: 1 } as const;
  expect(resolve(await register(rule), attach)).toMatchObject({
    command: { targetId: invocationIdOfLookupKey({ ...target, scope: expected }) },
  });
});

test("a schedule from before the rule is told that it lacks its scope", async () => {
  const { name, call } = schedule("report");
  const [schema, early] = [await register("required"), await stored("required", false)];
  expect([
    resolveScheduleCallee({ schema, format: 6 }, { name, call }, 0)?.lacksScope,
    resolveScheduleCallee({ schema, format: 6 }, { name, call: { ...call, scope: "acme" } }, 0)
      ?.lacksScope,
    resolveScheduleCallee({ schema: early, format: 4 }, { name, call }, 0)?.lacksScope,
  ]).toEqual([true, undefined, undefined]);
});

test("a record without a required scope is poison, and a source without scopes is refused", async () => {
  const schema = await register("required");
  const cache = new HandlerCache(() => schema);
  const service = assertPresent(cache.service("Service"), "it is registered");
  const entry = assertPresent(cache.handler(service, "handle"), "it is registered");
  const enter = (scope?: string) => {
    const record = { offset: 0, headers: [], payload: new Uint8Array(), key: undefined, scope };
    const call = { subscriptionId: "sub", entry, record: record as StreamRecord, isChosen: true };
    return requestOfRecord(
      { ...call, wayIn: "outbox" },
      { ...sources, features, recordBytesMax: 100 },
    );
  };

  expect(enter("acme").target.scope).toBe("acme");
  expect(enter).toThrow(expect.objectContaining({ code: "SCOPE_REQUIRED", isRetryable: false }));
  expect(serviceTypeOfSink("service://Service/handle", schema, true)).toBe("service");
  expect(() => serviceTypeOfSink("service://Service/handle", schema, false)).toThrow(
    "requires a scope",
  );
});
