// What the removal of deployments keeps of expiry and scopes.
import { beforeEach, expect, test } from "vitest";
import { assertPresent } from "#base/assert";
import type { ManifestService } from "#core/model/index";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { SchemaRegistry } from "#runtime/schema/index";
import { objectSettingText } from "#runtime/schema/object-settings";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

let registry: SchemaRegistry;

beforeEach(async () => {
  registry = await SchemaRegistry.open({
    clock: new FakeClock(),
    random: new CountingRandom(),
    documents: new MemoryDocuments(),
    defaults: STANDARD_SCHEMA_DEFAULTS,
    format: () => 5,
    routingHeaders: [],
    logger: SILENT_LOGGER,
  });
});

async function register(host: string, change: Partial<ManifestService> = {}) {
  const handlers = [{ name: "say", type: change.type ? undefined : "exclusive", options: {} }];
  const service = { name: "Chat", type: "virtual-object", options: {}, handlers, ...change };
  const services = [service as ManifestService];
  const versions = { minProtocolVersion: 5, maxProtocolVersion: 7, sdkVersion: "sdk/1" };
  const connection = { uri: `http://${host}/`, httpVersion: "h2", additionalHeaders: [] } as const;
  const discovered = { ...versions, protocolMode: "bidi-stream", services } as const;
  const choices = { metadata: {}, isForced: true, isBreakingAllowed: true };
  const registration = { ...connection, ...choices, discovered };
  return (await registry.registerDeployment(registration, false)).deployment.id;
}

const after = (text: string) => ({ metadata: { "stet.expires-after": text } });

function expiryText(): string | undefined {
  const { service } = assertPresent(registry.view().latestRevision("Chat"), "it is registered");
  return objectSettingText(service, "expires_after");
}

test("a removal of several deployments keeps the longer time, whatever lies between", async () => {
  await register("one", after("1d"));
  const between = await register("two");
  const latest = await register("three", after("30d"));

  await registry.deleteDeployments([latest, between]);

  expect(expiryText()).toBe("30d");
});

test("a deployment that is replaced by one without the service keeps the longer time", async () => {
  await register("one", after("1d"));
  await register("two", after("30d"));

  await register("two", { name: "Other" });

  expect(expiryText()).toBe("30d");
});

test("an operator's time outlasts a revision of another type that is removed again", async () => {
  await register("one", after("1d"));
  await registry.modifyService("Chat", { expires_after: "never" });

  await registry.deleteDeployment(await register("two", { type: "service" }));

  expect(expiryText()).toBe("never");
});

test("calls that finish on a removed deployment keep its rule about scopes", async () => {
  const id = await register("one", { metadata: { "stet.scope": "inherit", team: "support" } });

  await registry.deleteDeployment(id);

  const { forAcceptedCalls, document } = registry.view();
  expect(forAcceptedCalls.resolvePinnedHandler(id, "Chat", "say")?.scopeRule?.inherits).toBe(true);
  expect(document.removed[0]?.services[0]?.metadata).not.toHaveProperty("team");
});

test("an accepted call finds the newest deployment that still has its handler", async () => {
  const find = (name: string) =>
    registry.view().forAcceptedCalls.resolveHandler("Chat", name)?.deploymentId;
  const [first, second] = [await register("one"), await register("two")];
  await register("three", { handlers: [{ name: "ask", type: "exclusive", options: {} }] });
  expect(["say", "shout", "say"].map(find)).toEqual([second, undefined, second]);

  await registry.deleteDeployment(second);

  expect(find("say")).toBe(first);
});

test("the time that a rollback has kept ends with a deployment that asks for more", async () => {
  await register("one", after("1d"));
  await registry.deleteDeployment(await register("two", after("30d")));

  await register("three", after("2d"));
  expect(expiryText()).toBe("30d");
  await register("four", after("90d"));
  expect(expiryText()).toBe("90d");
});

test("a kept time that an operator sets again is the operator's", async () => {
  await register("one", after("1d"));
  await registry.deleteDeployment(await register("two", after("30d")));
  await registry.modifyService("Chat", { expires_after: "30d" });

  await register("three", after("90d"));

  expect(expiryText()).toBe("30d");
});
