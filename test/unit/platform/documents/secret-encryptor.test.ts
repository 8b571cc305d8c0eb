// The secrets of documents in each stored form, and on their way to the newest.
import { inspect } from "node:util";
import { gunzipSync, gzipSync } from "node:zlib";
import { beforeEach, expect, test } from "vitest";
import { jsonWithSecretsRevealed, Secret } from "#base/secret";
import { KafkaClusterRegistry } from "#connectors/kafka/index";
import { SubscriptionRegistry } from "#connectors/subscriptions/subscription-registry";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { SecretEncryptor } from "#platform/documents/secret-encryptor";
import { revealUri, SchemaRegistry } from "#runtime/schema/index";
import { Encryption } from "#security/encryption/encryption";
import { createKeyDocument, keyRingOf } from "#security/encryption/key-document";
import {
  FakeClock,
  SILENT_LOGGER as logger,
  MemoryDocuments,
} from "../../../integration/admin/admin-harness.ts";

const encryption = new Encryption(keyRingOf(createKeyDocument("master", 0)), true);
const URI = "http://shop/?code=hush-query";
const ALL = ["hush-header", "hush-kafka", "hush-query", "hush-role", "hush-table"];
let documents: MemoryDocuments;
let drawn = 0;

beforeEach(() => {
  documents = new MemoryDocuments();
});

async function start(format: number, encrypts: boolean) {
  const cipher = () => (encrypts ? encryption.secrets : undefined);
  const secrets = new SecretEncryptor({ cipher, format: () => format });
  const parts = { documents, secrets, logger, clock: new FakeClock() };
  const registry = await SchemaRegistry.open({
    ...parts,
    defaults: STANDARD_SCHEMA_DEFAULTS,
    routingHeaders: [],
    random: { nextBelow: () => 0, nextBytes: (count) => Buffer.alloc(count, `${++drawn}.`) },
    format: () => format,
  });
  const kafka = await KafkaClusterRegistry.open({ ...parts, configured: [] });
  const subscriptions = await SubscriptionRegistry.open(documents, "1", logger, secrets);
  const view = () => [registry.view().document, kafka.list(), subscriptions.view()];
  return { secrets, registry, kafka, subscriptions, view };
}

type Node = Awaited<ReturnType<typeof start>>;

async function register({ registry }: Node, uri: string, header: string, role?: string) {
  const { deployment } = await registry.registerDeployment(
    {
      ...{ uri, httpVersion: "h2", metadata: {}, isForced: false, isBreakingAllowed: false },
      additionalHeaders: [["authorization", new Secret(header)]],
      lambda: role === undefined ? undefined : { assumeRoleArn: new Secret(role) },
      discovered: {
        ...{ protocolMode: "bidi-stream", minProtocolVersion: 5, maxProtocolVersion: 7 },
        ...{ sdkVersion: undefined, services: [] },
      },
    },
    false,
  );
  return deployment.id;
}

async function fill(node: Node): Promise<void> {
  await register(node, URI, "hush-header");
  await node.registry.deleteDeployment(await register(node, "arn:gone", "", "hush-role"));
  await node.kafka.create("k", { "bootstrap.servers": "k:1", "sasl.password": "hush-kafka" });
  const subscription = { id: "sub_1", options: { password: new Secret("hush-table") } };
  await node.subscriptions.change(() => ({ epoch: 1, subscriptions: [subscription as never] }));
}

async function stored(): Promise<string> {
  const read = async (name: string) => {
    const { contents = Buffer.of() } = (await documents.get(name)) ?? {};
    return Buffer.from(contents[0] === 0x1f ? gunzipSync(contents) : contents).toString();
  };
  return (await Promise.all(documents.names.map(read))).join("\n");
}

const secretsIn = (text: string) => [...new Set(text.match(/hush-\w+/g))].sort();

test.each([
  { format: 4, encrypts: false, plain: ALL },
  { format: 5, encrypts: false, plain: ALL },
  { format: 4, encrypts: true, plain: ["hush-header", "hush-query", "hush-role"] },
  { format: 5, encrypts: true, plain: [] },
])("secrets of format $format, encrypted: $encrypts", async ({ format, encrypts, plain }) => {
  const before = await start(format, encrypts);
  await fill(before);
  await before.secrets.renew();
  expect(secretsIn(await stored())).toEqual(plain);
  // The release before knows neither.
  expect(/"(encrypted|secretUri)":/.test(await stored())).toBe(plain.length === 0);

  await (await start(5, true)).secrets.renew();

  const after = await stored();
  expect([secretsIn(after), after.includes("sealed:")]).toEqual([[], false]);
  const restarted = await start(5, true);
  await restarted.secrets.renew();
  expect(await stored()).toBe(after);
  expect(secretsIn(jsonWithSecretsRevealed(restarted.view()))).toEqual(ALL);
  expect(restarted.registry.view().document.deployments.map(revealUri)).toEqual([URI]);
  const views = [before.view(), restarted.view()];
  expect(secretsIn(JSON.stringify(views) + inspect(views, { depth: null }))).toEqual([]);
});

test("a node that has not heard of format 5 leaves encrypted secrets encrypted", async () => {
  await fill(await start(5, true));
  const late = await start(4, true);

  await late.registry.deleteDeployments(late.registry.view().document.deployments.map((d) => d.id));

  expect(secretsIn(await stored())).toEqual([]);
  expect(secretsIn(jsonWithSecretsRevealed((await start(5, true)).view()))).toEqual(ALL);
});

test.each([4, 5])(
  "with format %i, a secret that is a stolen ciphertext stays one",
  async (format) => {
    const stolen = encryption.secrets.encryptAsText("hush-other");
    const node = await start(format, true);
    await register(node, "http://mine/", stolen);
    await node.kafka.create("k", { "bootstrap.servers": "k:1", "sasl.password": stolen });

    await (await start(5, true)).secrets.renew();

    expect(jsonWithSecretsRevealed((await start(5, true)).view()).split(stolen)).toHaveLength(3);
  },
);

test("a document that a failed registration has left with its secrets is removed", async () => {
  await fill(await start(5, true));
  const left = { id: "dp_1", uri: "http://left/", additionalHeaders: [["a", "hush-left"]] };
  await documents.put("schema/deployments/dp_1~a.1", gzipSync(JSON.stringify(left)), 0);

  await (await start(5, true)).secrets.renew();

  expect(secretsIn(await stored())).toEqual([]);
  expect(secretsIn(jsonWithSecretsRevealed((await start(5, true)).view()))).toEqual(ALL);
});

test("a registration under way survives when its document is taken for a leftover", async () => {
  const [late, current] = [await start(4, true), await start(5, true)];
  documents.beforePut = () => current.secrets.renew();

  await register(late, URI, "hush-header");

  await expect.poll(() => current.registry.view().document.deployments).toHaveLength(1);
  await current.secrets.renew();
  expect(secretsIn(await stored())).toEqual([]);
  expect((await start(5, true)).registry.view().document.deployments.map(revealUri)).toEqual([URI]);
});
