// Kafka clusters by configuration, API and command; none of this needs a broker.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { runBuilt } from "#fixtures/run-built";
import { askAdmin, startShop } from "../../fixtures/outbox-shop.ts";

const folder = mkdtempSync(join(tmpdir(), "stet-kafka-clusters-"));
/** In place of a broker: hangs up at once. */
const deaf = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
await once(deaf, "listening");
const { port } = deaf.address() as AddressInfo;
const BROKERS = { "bootstrap.servers": `127.0.0.1:${port}` };
let node: NodeProcess;

function save(name: string, text: string): string {
  writeFileSync(join(folder, name), text, { mode: 0o600 });
  return join(folder, name);
}

const configuration = save(
  "stet.toml",
  `[[ingress.kafka-clusters]]
   name = "configured"
   brokers = ["PLAINTEXT://127.0.0.1:${port}", "localhost:${port}"]
   "security.protocol" = "SASL_SSL"
   sasl.password = "hunter2"`,
);

beforeAll(async () => {
  const key = save("master.key", randomBytes(32).toString("base64"));
  const settings = { ENCRYPTION__MASTER_KEY_FILE: key };
  node = await NodeProcess.start({ flags: ["--config-file", configuration], settings });
});
afterAll(async () => {
  await node?.dispose();
  deaf.close();
  rmSync(folder, { recursive: true });
});

async function call(method: string, path: string, body?: object) {
  const response = await fetch(`${node.admin}/kafka-clusters${path}`, {
    method,
    ...(body && { headers: { "content-type": "application/json" }, body: JSON.stringify(body) }),
  });
  return [response.status, await response.text()] as const;
}

async function stet(...words: string[]): Promise<string> {
  const editor = "sed -i s/127.0.0.1:1/127.0.0.1:3/";
  const env = { RESTATE_ADMIN_URL: node.admin, VISUAL: editor };
  const { exitCode, stdout, stderr } = await runBuilt(words, { env });
  expect(exitCode, stderr).toBe(0);
  return stdout + stderr;
}

test("a configured cluster is shown without its secret, and cannot be changed", async () => {
  const [, shown] = await call("GET", "/configured");
  const changes = [
    await call("POST", "", { name: "configured", properties: BROKERS }),
    await call("PATCH", "/configured", { properties: BROKERS }),
    await call("DELETE", "/configured"),
  ];
  const dump = await stet("server", "--config-file", configuration, "--dump-config");

  expect(JSON.parse(shown).properties).toEqual({
    "metadata.broker.list": `PLAINTEXT://127.0.0.1:${port},localhost:${port}`,
    "security.protocol": "SASL_SSL",
    "sasl.password": "***",
  });
  expect(changes.map(([status]) => status)).toEqual([409, 409, 409]);
  expect(dump).toContain('"sasl.password" = "***"');
});

test.each([
  [{}, "must contain either 'bootstrap.servers' or 'metadata.broker.list'"],
  [{ "bootstrap.servers": "user:hunter2@a:1" }, "has 'a:1', which is not host:port"],
  [{ ...BROKERS, "sasl.mechanisms": "GSSAPI" }, "Stet supports plain, scram-sha-256"],
  [{ ...BROKERS, "session.timeout.ms": "45s" }, "a whole number from 1000"],
  [{ ...BROKERS, "sasl.password": "***" }, "give the secret itself"],
])("the properties %j are refused", async (properties, reason) => {
  const answer = await call("POST", "", { name: "bad", properties });

  expect(answer).toEqual([400, expect.stringContaining(reason)]);
});

test("the commands create, change, show and delete a cluster, and never show a secret", async () => {
  const file = save("client.properties", "\uFEFFbootstrap.servers=127.0.0.1:1\r\nacks=1\r\n");

  const created = await stet("kc", "create", "c", "-f", file, "sasl.password=hunter2");
  const [again] = await call("POST", "", { name: "c", properties: BROKERS });
  await stet("kc", "patch", "c", "--set", "security.protocol=sasl_ssl", "--unset", "acks");
  await stet("kc", "edit", "c");
  const described = JSON.parse(await stet("kc", "describe", "c", "--json"));
  await stet("kc", "delete", "c", "--yes");

  expect(created).toContain("acks has no effect: Stet always waits for all in-sync replicas");
  expect(created).toContain("sasl.password has no effect: security.protocol is plaintext");
  expect(again).toBe(409);
  expect(described.properties).toEqual({
    "bootstrap.servers": "127.0.0.1:3",
    "security.protocol": "sasl_ssl",
    "sasl.password": "***",
  });
  expect((await call("GET", "/c"))[0]).toBe(404);
  expect(created + node.log).not.toContain("hunter2");
});

test("a subscription hides the same secrets, names no files of the node, and keeps its TLS", async () => {
  const shop = await startShop();
  onTestFinished(shop.close);
  await askAdmin(node, "POST", "/deployments", { uri: shop.uri });
  const wanted = { source: "kafka://configured/t", sink: "service://Mailer/send" };
  const subscribe = (options: object) =>
    askAdmin(node, "POST", "/subscriptions", { ...wanted, options });

  const created = await subscribe({
    "basic.auth.user.info": "ada:hunter2",
    "sasl.username": "ada",
  });
  await askAdmin(node, "DELETE", `/subscriptions/${created.json.id}`);

  expect(created.json.options).toMatchObject({
    "basic.auth.user.info": "***",
    "sasl.username": "***",
  });
  const files = ["ssl.key.location", "ssl.ca.location", "sasl.oauthbearer.config"];
  const tls = ["enable.ssl.certificate.verification", "ssl.ca.pem"];
  for (const name of [...files, ...tls]) {
    expect((await subscribe({ [name]: configuration })).text).toContain(
      `${name} belongs to the cluster`,
    );
  }
  const sasl = { "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "a", "sasl.password": "b" };
  const properties = { ...BROKERS, ...sasl, "security.protocol": "SASL_PLAINTEXT" };
  await askAdmin(node, "POST", "/kafka-clusters", { name: "scram", properties });
  const plain = { source: "kafka://scram/t", options: { "sasl.mechanisms": "PLAIN" } };
  const answers = [
    await subscribe({ "security.protocol": "SASL_PLAINTEXT" }),
    await askAdmin(node, "POST", "/subscriptions", { ...wanted, ...plain }),
    await subscribe({ "security.protocol": "sasl_ssl", "sasl.username": "ada" }),
  ];
  await askAdmin(node, "DELETE", `/subscriptions/${answers[2]?.json.id}`);
  await askAdmin(node, "DELETE", "/kafka-clusters/scram");
  expect(answers.map(({ text }) => /([\w.]+) belongs to the cluster/.exec(text)?.[1])).toEqual([
    "security.protocol",
    "sasl.mechanism",
    undefined,
  ]);
});

test.each([
  ["The event destination 'out'", "PUT", "/stet/events/destinations/out"],
  ["The change feed", "PATCH", "/stet/change-feed"],
])("%s keeps its cluster from being deleted without force", async (writer, method, path) => {
  await call("POST", "", { name: "used", properties: BROKERS });
  await askAdmin(node, method, path, { kafka: { cluster: "used", topic: "t" } });

  const refused = await call("DELETE", "/used");
  const [forced] = await call("DELETE", "/used?force=true");
  await askAdmin(node, "DELETE", path);

  expect(refused).toEqual([409, expect.stringContaining(writer)]);
  expect(forced).toBe(202);
});
