// An older build changes documents of a newer one while a cluster is upgraded. Every object of them
// gets a field that this build does not know, and has to keep it.
import { beforeEach, describe, expect, test } from "vitest";
import { ContractRegistry } from "#api/contracts/index";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { RuleRegistry, SchemaRegistry } from "#runtime/schema/index";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

type Json = null | string | number | boolean | Json[] | { [name: string]: Json };

/** Adds a field to every object, apart from those whose names users choose. */
function withNewer(value: Json, name = ""): Json {
  if (Array.isArray(value)) return value.map((item) => withNewer(item, name));
  if (value === null || typeof value !== "object" || name === "metadata") return value;
  const entries = Object.entries(value).map(([key, item]) => [key, withNewer(item, key)]);
  return { ...Object.fromEntries(entries), newer: name };
}

/** Paths of the fields that were added. */
function pathsOf(value: Json, path = ""): string[] {
  if (value === null || typeof value !== "object") return [];
  return Object.entries(value).flatMap(([key, item]) =>
    key === "newer" ? [path] : pathsOf(item, `${path}/${key}`),
  );
}

let documents: MemoryDocuments;
const shared = { clock: new FakeClock(), random: new CountingRandom(), logger: SILENT_LOGGER };

beforeEach(() => {
  documents = new MemoryDocuments();
});

/** Where a document has fields of the newer build. */
async function newerIn(name: string): Promise<readonly string[]> {
  return pathsOf(await read(name)).sort();
}

async function read(name: string): Promise<Json> {
  const document = await documents.getLatest(name);
  return JSON.parse(Buffer.from(document?.contents ?? "null").toString());
}

/** Lets a newer build write a document, as this one did. */
async function renew(name: string): Promise<void> {
  const { version = 0 } = (await documents.getLatest(name)) ?? {};
  const contents = Buffer.from(JSON.stringify(withNewer(await read(name))));
  await documents.put(name, contents, version);
}

const deployment = (uri: string, isForced = false) => ({
  uri,
  httpVersion: "h2" as const,
  additionalHeaders: [],
  metadata: {},
  isForced,
  isBreakingAllowed: false,
  discovered: {
    protocolMode: "bidi-stream" as const,
    minProtocolVersion: 5,
    maxProtocolVersion: 7,
    sdkVersion: "s",
    services: [
      {
        name: "Greeter",
        type: "service" as const,
        options: {},
        handlers: [{ name: "greet", type: undefined, options: {} }],
      },
    ],
  },
});

describe("the registry", () => {
  const open = () =>
    SchemaRegistry.open({
      ...shared,
      documents,
      defaults: STANDARD_SCHEMA_DEFAULTS,
      routingHeaders: [],
      format: () => 3,
    });
  const ofDeployment = (path: string) => [
    path,
    `${path}/services/0`,
    `${path}/services/0/handlers/0`,
    `${path}/services/0/handlers/0/options`,
    `${path}/services/0/options`,
  ];

  test.each([
    ["modified", ["", ...ofDeployment("/deployments/0")]],
    ["removed", ["", ...ofDeployment("/removed/0")]],
  ])("keeps them when a deployment is %s", async (how, expected) => {
    const registry = await open();
    const { deployment: first } = await registry.registerDeployment(deployment("http://a/"), false);
    await renew("schema/registry");

    if (how === "removed") await registry.deleteDeployment(first.id);
    else await registry.modifyService("Greeter", { public: false });

    expect(await newerIn("schema/registry")).toEqual(expected);
  });

  test("keeps those of a deployment that moves, or is registered again", async () => {
    const registry = await open();
    const { deployment: first } = await registry.registerDeployment(deployment("http://a/"), false);
    await renew("schema/registry");

    const { isForced, isBreakingAllowed, metadata, ...moved } = deployment("http://b/");
    await registry.updateDeployment({ ...moved, id: first.id, isOverwriting: false }, false);
    await registry.registerDeployment(deployment("http://b/", true), false);

    expect(await newerIn("schema/registry")).toEqual(["", "/deployments/0"]);
  });
});

test("the rules keep them when one is changed", async () => {
  const rules = await RuleRegistry.open({ ...shared, documents, format: () => 3 });
  const rule = { pattern: "a", description: undefined, disabled: false };
  await rules.put([{ ...rule, concurrency: 1, precondition: { kind: "none" } }]);
  await renew("schema/rules");

  await rules.put([{ ...rule, concurrency: 2, precondition: { kind: "none" } }]);

  expect(await read("schema/rules")).toMatchObject({ rules: [{ concurrency: 2 }] });
  expect(await newerIn("schema/rules")).toEqual(["", "/rules/0"]);
});

test("the contracts keep them when another one is added", async () => {
  const contracts = await ContractRegistry.open({ documents, logger: SILENT_LOGGER });
  const contractOf = (service: string) => ({
    service,
    protobufService: service,
    revision: 1,
    updatedAtMs: 1,
    keys: {},
    keySettings: [],
    descriptorSet: "",
  });
  const add = (service: string) =>
    contracts.change((present) => ({
      contracts: [...present, contractOf(service)],
      result: undefined,
    }));
  await add("a");
  await renew("schema/contracts");

  await add("b");

  expect(await newerIn("schema/contracts")).toEqual(["", "/contracts/0", "/contracts/0/keys"]);
});
