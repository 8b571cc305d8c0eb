// The client against a real broker: signing in, compression, transactions, limits.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Producer, stringSerializers } from "@platformatic/kafka";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { ProducerPool } from "#connectors/kafka/client/producer-pool";
import type { KafkaMessage, KafkaProperties } from "#connectors/kafka/index";
import type { CredentialDependencies } from "#platform/aws/index";
import { AddressRules, ProxyRules, proxySettingsOf } from "#platform/outbound/index";
import { REAL_TIME, startBroker, type TestBroker } from "./broker.ts";
import { type BrokerAddresses, certificatePath, USER } from "./broker-settings.ts";

let broker: TestBroker;
beforeAll(async () => {
  broker = await startBroker();
  await broker.createTopic("any");
});
afterAll(() => broker?.stop());

interface Sending {
  readonly port?: keyof BrokerAddresses;
  readonly properties?: KafkaProperties;
  readonly topic?: string;
  readonly messages?: readonly KafkaMessage[];
  readonly forbidden?: readonly string[];
}

async function send(sending: Sending): Promise<void> {
  const { port = "plain", topic = "any", messages = [{ value: "v" }], forbidden = [] } = sending;
  const sender = new ProducerPool({
    addresses: new AddressRules({ forbidden }),
    proxies: new ProxyRules(proxySettingsOf({})),
    trustSystem: () => undefined,
    aws: {} as CredentialDependencies,
    world: REAL_TIME,
  });
  const properties = { "bootstrap.servers": broker.addresses[port], ...sending.properties };
  const cluster = { name: "c", createdAtMs: 0, properties };
  await sender.send(cluster, topic, messages).finally(() => sender.close());
}

const valuesIn = async (topic: string) => (await broker.read(topic)).map(({ value }) => `${value}`);
const pem = (name: string) => readFileSync(certificatePath(name), "utf8");
const CA = { "ssl.ca.location": certificatePath("ca.crt") };
const LOGIN = { "sasl.username": USER.name, "sasl.password": USER.password };
const SASL = { "security.protocol": "SASL_PLAINTEXT", ...LOGIN };
const SASL_SSL = { "security.protocol": "SASL_SSL", ...CA };
const SSL = { "security.protocol": "ssl", ...CA };

test.each<[string, keyof BrokerAddresses, KafkaProperties]>([
  ["PLAIN over TLS", "saslTls", { ...SASL_SSL, ...LOGIN, "sasl.mechanisms": "PLAIN" }],
  ["SCRAM-SHA-256", "sasl", { ...SASL, "sasl.mechanism": "SCRAM-SHA-256" }],
  ["SCRAM-SHA-512", "saslTls", { ...SASL_SSL, ...LOGIN, "sasl.mechanism": "SCRAM-SHA-512" }],
  [
    "a login for Java",
    "saslTls",
    { ...SASL_SSL, "sasl.jaas.config": `M required username='alice' password="${USER.password}";` },
  ],
  [
    "a certificate in files",
    "tls",
    {
      ...SSL,
      "ssl.certificate.location": certificatePath("operator.crt"),
      "ssl.key.location": certificatePath("operator.key"),
    },
  ],
  [
    "a certificate in properties",
    "tls",
    {
      "security.protocol": "SSL",
      "ssl.ca.pem": pem("ca.crt").replaceAll("\n", "\\n"),
      "ssl.certificate.pem": pem("operator.crt"),
      "ssl.key.pem": pem("operator.key"),
    },
  ],
  [
    "an unsigned token",
    "sasl",
    {
      ...SASL,
      "sasl.mechanism": "OAUTHBEARER",
      "enable.sasl.oauthbearer.unsecure.jwt": "true",
      "sasl.oauthbearer.config": "principal=alice",
    },
  ],
])("signs in with %s", async (value, port, properties) => {
  await send({ port, properties, messages: [{ value }] });

  expect(await valuesIn("any")).toContain(value);
});

test("signs in with a token of an identity provider", async () => {
  const asked: (string | undefined)[] = [];
  const claims = [{ alg: "none" }, { sub: "alice", exp: Date.now() / 1_000 + 600 }];
  const parts = claims.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  const provider = createServer(({ headers }, response) => {
    asked.push(headers.authorization);
    response.end(JSON.stringify({ access_token: `${parts.join(".")}.`, expires_in: 600 }));
  });
  await once(provider.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void provider.close());
  const { port } = provider.address() as AddressInfo;
  const properties = {
    ...SASL_SSL,
    "sasl.mechanism": "OAUTHBEARER",
    "sasl.oauthbearer.method": "oidc",
    "sasl.oauthbearer.token.endpoint.url": `http://127.0.0.1:${port}/token`,
    "sasl.oauthbearer.client.id": "id",
    "sasl.oauthbearer.client.secret": "secret",
  };

  await send({ port: "saslTls", properties });

  expect(asked).toEqual([`Basic ${btoa("id:secret")}`]);
});

test.each<[string, Sending]>([
  ["check the user name", { port: "sasl", properties: { ...SASL, "sasl.password": "wrong" } }],
  ["check security.protocol", { port: "sasl" }],
  ["name its authority", { port: "tls", properties: { "security.protocol": "ssl" } }],
  ["cannot be read on this node", { properties: { ...SSL, "ssl.ca.location": "no-such-file" } }],
  ["The topic 'none' does not exist", { topic: "none" }],
  ["may not connect to 127.0.0.1", { forbidden: ["127.0.0.0/8"] }],
])("a failure says: %s", async (words, sending) => {
  await expect(send(sending)).rejects.toMatchObject({
    code: "KAFKA_UNAVAILABLE",
    message: expect.stringContaining(words),
  });
});

test.each([
  ["gzip", "snappy"],
  ["snappy", "lz4"],
  ["lz4", "zstd"],
  ["zstd", "gzip"],
])("the broker reads our %s, and we read its %s", async (ours, its) => {
  await broker.createTopic(ours, { settings: { "compression.type": its } });
  const values = Array.from({ length: 300 }, (_none, index) => `${index} `.repeat(1_000));
  const messages = values.map((value) => ({ value }));

  await send({ topic: ours, properties: { "compression.type": ours }, messages });

  expect(await valuesIn(ours)).toEqual(values);
});

test("keys choose the partition as in Java, and null differs from empty", async () => {
  await broker.createTopic("keys", { partitions: 10 });
  // Java's murmur2 of these is -973932308 and -790332482.
  const messages = [
    { key: "21", value: null, headers: { h: "x" } },
    { key: "foobar", value: "" },
  ];

  await send({ topic: "keys", messages });

  expect(await broker.read("keys")).toMatchObject([
    { partition: 0, value: null, headers: [[Buffer.from("h"), Buffer.from("x")]] },
    { partition: 6, value: Buffer.alloc(0) },
  ]);
});

test("batches are split to fit a topic's limit, and a larger message is refused", async () => {
  await broker.createTopic("small", { settings: { "max.message.bytes": "2000" } });
  const values = [..."abcdefg"].map((letter) => letter.repeat(900));

  await send({ topic: "small", messages: values.map((value) => ({ value })) });
  const large = send({ topic: "small", messages: [{ value: "x".repeat(2_000) }] });

  await expect(large).rejects.toMatchObject({ code: "KAFKA_MESSAGE_REFUSED" });
  expect(await valuesIn("small")).toEqual(values);
});

test("records of aborted and open transactions are not read", async () => {
  const topic = "transactions";
  await broker.createTopic(topic);
  const producer = new Producer({
    clientId: "tests",
    bootstrapBrokers: [broker.address],
    serializers: stringSerializers,
    idempotent: true,
    transactionalId: "t",
    retries: 100,
    retryDelay: 200,
  });
  onTestFinished(() => producer.close(true));

  for (const value of [
    "commit 1",
    "abort 2",
    "commit 3",
    "abort 4",
    "abort 5",
    "commit 6",
    "open",
  ]) {
    const transaction = await producer.beginTransaction();
    await transaction.send({ messages: [{ topic, value }] });
    if (value !== "open")
      await (value.startsWith("commit") ? transaction.commit() : transaction.abort());
  }

  expect(await valuesIn(topic)).toEqual(["commit 1", "commit 3", "commit 6"]);
});
