// Deployments have documents of their own, so that a registration writes one and not all.

import { beforeEach, expect, test, vi } from "vitest";
import { Secret } from "#base/secret";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { DeploymentParser } from "#runtime/schema/deployment-parser";
import { type DeploymentRegistration, SchemaRegistry } from "#runtime/schema/index";
import {
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

class CountingDocuments extends MemoryDocuments {
  writtenBytes = 0;
  readBytes = 0;

  override async put(name: string, contents: Uint8Array, version: number) {
    this.writtenBytes += contents.length;
    return await super.put(name, contents, version);
  }

  override async get(name: string) {
    const document = await super.get(name);
    this.readBytes += document?.contents.length ?? 0;
    return document;
  }
}

let documents: CountingDocuments;
let drawn = 0;
const random = {
  nextBelow: () => 0,
  nextBytes: (count: number) => Buffer.alloc(count).fill(`${++drawn}.`),
};

beforeEach(() => {
  documents = new CountingDocuments();
});

const open = (format = 4) =>
  SchemaRegistry.open({
    documents,
    defaults: STANDARD_SCHEMA_DEFAULTS,
    routingHeaders: [],
    clock: new FakeClock(),
    random,
    logger: SILENT_LOGGER,
    format: () => format,
  });

function registration(number: number): DeploymentRegistration {
  const properties = Array.from({ length: 50 }, (_, i) => [
    `field${i}of${number}`,
    { type: "string" },
  ]);
  const jsonSchema = { properties: Object.fromEntries(properties) };
  const input = { required: true, contentType: "application/json", jsonSchema };
  const handlers = [{ name: "run", type: undefined, options: {}, input }];
  return {
    uri: `http://deployment-${number}/`,
    httpVersion: "h2",
    additionalHeaders: [],
    metadata: {},
    isForced: false,
    isBreakingAllowed: false,
    discovered: {
      protocolMode: "bidi-stream",
      minProtocolVersion: 5,
      maxProtocolVersion: 7,
      sdkVersion: "sdk/1",
      services: [{ name: `Service${number}`, type: "service", options: {}, handlers }],
    },
  };
}

async function register(registry: SchemaRegistry, from: number, to: number) {
  for (let i = from; i < to; i++) await registry.registerDeployment(registration(i), false);
}

const serviceNames = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, i) => `Service${from + i}`);

test("a registration writes and reads one deployment, however many there are", async () => {
  const [one, other] = [await open(), await open()];
  await register(one, 0, 10);
  const costs = async (from: number) => {
    documents.writtenBytes = 0;
    documents.readBytes = 0;
    await register(one, from, from + 10);
    await expect.poll(() => other.view().serviceNames().length).toBe(from + 10);
    return { written: documents.writtenBytes, read: documents.readBytes };
  };
  const few = await costs(10);
  await register(one, 20, 300);
  const many = await costs(300);

  // Each has a name in the registry.
  const names = 10 * 300 * 60;
  expect(many.written).toBeLessThan(few.written + names);
  expect(many.read).toBeLessThan(2 * few.read);
  expect(other.view().serviceNames()).toEqual(serviceNames(0, 310));
  expect(other.view().document).toEqual(one.view().document);
});

test("what is written before the upgrade is finished is one document, which moves out later", async () => {
  await register(await open(3), 0, 3);
  expect(documents.names).toEqual(["schema/registry"]);

  const upgraded = await open();
  expect(upgraded.view().serviceNames()).toEqual(serviceNames(0, 3));
  await register(upgraded, 3, 4);

  expect(documents.names).toHaveLength(5);
  expect((await open()).view().serviceNames()).toEqual(serviceNames(0, 4));
  // This node has not heard of the end of the upgrade yet.
  const late = await open(3);
  await register(late, 4, 5);
  expect((await open()).view().serviceNames()).toEqual(serviceNames(0, 5));
});

test("nothing is left of deployments that are replaced, removed, or lose a race", async () => {
  const [one, other] = [await open(), await open()];
  await register(one, 0, 2);
  const [first] = one.view().document.deployments;
  documents.beforePut = () => register(other, 5, 6);

  await one.registerDeployment({ ...registration(1), isForced: true }, false);
  await one.deleteDeployment(first?.id as never);
  await one.forgetRemoved(new Set([first?.id as never]));

  await expect.poll(() => documents.names.length).toBe(3);
  const again = await open();
  expect([...again.view().serviceNames()].sort()).toEqual(["Service1", "Service5"]);
});

test("a registration whose answer was lost keeps its deployment when another one follows", async () => {
  const [one, other] = [await open(), await open()];
  const put = documents.put.bind(documents);
  let isLost = false;
  documents.put = async (name, contents, version) => {
    const written = await put(name, contents, version);
    if (name !== "schema/registry" || isLost) return written;
    isLost = true;
    await register(other, 1, 2);
    // The write is asked for again, and the document is no longer what it made of it.
    return { isWritten: false, version: written.version + 1 };
  };

  await register(one, 0, 1);

  await register(await open(), 2, 3);
  expect((await open()).view().serviceNames()).toEqual(serviceNames(0, 3));
});

test("a release begins only once the upgrade is finished", async () => {
  const gradual = { ...registration(1), release: {} };

  await expect((await open(4)).registerDeployment(gradual, false)).rejects.toMatchObject({
    code: "UPGRADE_UNFINISHED",
  });
  await (await open(5)).registerDeployment(gradual, false);

  expect((await open(5)).view().document.releases).toHaveLength(1);
});

test("a deployment with Google ID tokens is stored only once the upgrade is finished", async () => {
  const googleAuth = { audience: "https://shop.test", serviceAccount: "a@b" };
  const old = await open(5);
  const { id } = (await old.registerDeployment(registration(1), false)).deployment;
  const change = { ...registration(1), googleAuth, id, isOverwriting: false };
  const imported = { ...change, createdAtMs: 0, revisions: new Map() };

  const refusal = { code: "UPGRADE_UNFINISHED" };
  await expect(old.registerDeployment(change, false)).rejects.toMatchObject(refusal);
  await expect(old.updateDeployment(change, false)).rejects.toMatchObject(refusal);
  await expect(old.importDeployment(imported)).rejects.toMatchObject(refusal);
  await (await open(6)).updateDeployment(change, false);

  expect((await open(6)).view().deployment(id)?.googleAuth).toEqual(googleAuth);
});

test("a Lambda function is stored only once the upgrade is finished", async () => {
  const uri = "arn:aws:lambda:eu-west-1:123456789012:function:shop:1";
  const function1 = { ...registration(1), uri, lambda: { assumeRoleArn: new Secret("role") } };
  const old = await open(3);
  const { id } = (await old.registerDeployment(registration(1), false)).deployment;
  const update = { ...function1, id, isOverwriting: false };

  const refusal = { code: "UPGRADE_UNFINISHED" };
  await expect(old.registerDeployment(function1, false)).rejects.toMatchObject(refusal);
  await expect(old.updateDeployment(update, false)).rejects.toMatchObject(refusal);
  await (await open(4)).updateDeployment(update, false);

  const stored = (await open(4)).view().deployment(id);
  expect([stored?.uri, stored?.lambda?.assumeRoleArn?.reveal()]).toEqual([uri, "role"]);
});

/** A version of one service, with a handler `same` of 40 kB and a small handler `own`. */
function version(number: number): DeploymentRegistration {
  const { discovered, ...rest } = registration(number);
  const handlers = [
    { name: "same", type: undefined, options: {}, documentation: "x".repeat(40_000) },
    { name: "own", type: undefined, options: {}, documentation: `of ${number}` },
  ];
  const services = [{ name: "Shop", type: "service", options: {}, handlers }] as const;
  return { ...rest, discovered: { ...discovered, services } };
}

const handlersOf = (registry: SchemaRegistry) =>
  registry.view().document.deployments.flatMap(({ services }) => services[0]?.handlers ?? []);

test("versions share their equal handlers, on the writer, on another node and after a start", async () => {
  const [writer, other] = [await open(), await open()];
  for (const number of [0, 1, 2]) await writer.registerDeployment(version(number), false);
  await other.refresh();

  for (const registry of [writer, other, await open()]) {
    const handlers = handlersOf(registry);
    expect(new Set(handlers).size).toBe(4);
    expect(handlers.map(({ documentation = "" }) => documentation.slice(0, 4)).join()).toBe(
      "xxxx,of 0,xxxx,of 1,xxxx,of 2",
    );
    // The first use counts in full, and each repetition with a quarter.
    expect(Math.floor((await registry.weight()) / 5_000)).toBe(12);
  }
});

test("a node forgets the handlers of deployments that are gone", async () => {
  const [writer, other] = [await open(), await open()];
  const { id } = (await writer.registerDeployment(version(0), false)).deployment;
  await other.refresh();
  const before = [handlersOf(writer)[0], handlersOf(other)[0]];
  await writer.deleteDeployment(id);
  await other.refresh();

  await writer.registerDeployment(version(1), false);
  await other.refresh();

  expect(handlersOf(writer)[0]).not.toBe(before[0]);
  expect(handlersOf(other)[0]).not.toBe(before[1]);
});

test("a removal never raises the size that counts, and each deployment counts", async () => {
  const registry = await open();
  await register(registry, 10, 12);
  for (const number of [0, 1, 2]) await registry.registerDeployment(version(number), false);

  for (const { id } of registry.view().document.deployments) {
    const before = await registry.weight();
    await registry.deleteDeployment(id);
    expect(await registry.weight()).toBeLessThanOrEqual(before);
  }

  expect(Math.floor((await registry.weight()) / 2_048)).toBe(5);
});

test("a start parses and prints the handlers of an unchanged service only once", async () => {
  const writer = await open();
  for (const [index, number] of [0, 1, 0, 0, 1, 0].entries()) {
    await writer.registerDeployment({ ...registration(number), uri: `http://v${index}/` }, false);
  }
  using parse = vi.spyOn(JSON, "parse");
  using stringify = vi.spyOn(JSON, "stringify");

  const started = await open();

  const count = (texts: readonly unknown[]) => texts.join().split("field0of0").length - 1;
  expect(count(parse.mock.calls.map(([text]) => text))).toBe(1);
  // The parser prints the list, and the sharing prints its handler.
  expect(count(stringify.mock.results.map(({ value }) => value))).toBe(2);
  expect(started.view().document).toEqual(writer.view().document);
});

test("the parser is not misled by contents that look like a known service", () => {
  const known = { name: "A", handlers: [{ name: "run" }] };
  const parser = new DeploymentParser();

  for (const services of [
    [known],
    [{ name: "B", handlers: [{ name: "run", example: known }] }, known],
    [{ name: "B", metadata: { name: "A", text: JSON.stringify(known) }, handlers: [] }, known],
    [{ name: "A", 'my"handlers': known.handlers, handlers: [] }],
    [{ name: "A", handlers: [{ name: "fly" }] }],
    [{ name: "A", handlers: [{ name: "fly" }, { name: "run" }] }],
  ]) {
    expect(parser.parse(JSON.stringify({ services }))).toEqual({ services });
  }
});
