// No secret of the configuration is printed: not in a dump, a log or an error.
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { jsonWithSecretsRevealed } from "#base/secret";
import { dumpConfiguration, loadConfiguration } from "#platform/config/index";
import { KNOWN_KEYS } from "#platform/config/schema";

const FILE = `
join-token = "hush1"
tracing-endpoint = "otlp+https://me:hush2@collector/v1/traces?key=hush3"
tracing-headers = { x-tenant = "hush4" }
[ingress]
dial-in-secret = "hush5"
kafka-clusters = [{ name = "k", brokers = "k:1", "sasl.password" = "hush6" }]
[worker.invoker]
http-proxy = "http://me:hush7@proxy:1"
https-proxy = "me:hush8@proxy:2"
aws-assume-role-external-id = "hush9"
additional-request-headers = { x-team = "hush10" }
[worker.snapshots]
aws-secret-access-key = "hush11"
aws-session-token = "hush12"
[backup]
aws-secret-access-key = "hush13"
aws-session-token = "hush14"
[encryption]
master-key-command = ["vault", "--token=hush15"]
[identity-providers.company]
issuer = "https://login.example.com"
client-id = "stet"
client-secret = "hush16"
roles = { ops = "admin" }
`;

function load(file: string, environment = {}) {
  const readFile = () => file;
  return loadConfiguration({ configFile: "stet.toml", environment, hostName: "host", readFile });
}

test("secrets reach the node, and neither a dump nor a log", () => {
  const loaded = load(FILE);

  const dump = dumpConfiguration(loaded.values);

  expect(jsonWithSecretsRevealed(loaded.values).match(/hush\d+/g)).toHaveLength(16);
  expect(dump + JSON.stringify(loaded) + inspect(loaded, { depth: null })).not.toContain("hush");
  expect(dump).toContain('tracing-endpoint = "otlp+https://***@collector/v1/traces?***"');
  expect(dump).toContain('master-key-command = [ "vault", "***" ]');
  expect(dumpConfiguration(load(dump).values)).toBe(dump);
});

test("a dump that is used as the file gets a warning for each secret that it lacks", () => {
  const { values, notices } = load(FILE);

  const again = load(dumpConfiguration(values));

  const warned = again.notices.filter(({ message }) => message.includes("***"));
  const keys = [
    "ingress.dial-in-secret",
    "ingress.kafka-clusters",
    "encryption.master-key-command",
  ];
  expect(warned.map(({ key }) => key)).toEqual(expect.arrayContaining(keys));
  expect(JSON.stringify(notices)).not.toContain("***");
});

test("a dump keeps the container at Azure, which stands where other URLs have a user", () => {
  const line = 'destination = "az://backups@abc.blob.core.windows.net/p"';

  expect(dumpConfiguration(load(`[backup]\n${line}`).values)).toContain(line);
});

test("every setting whose name suggests a secret is tested above", () => {
  const suspects = [...KNOWN_KEYS.values()].filter(
    ({ key, accepted }) =>
      /(secret|password|-token|-key|request-headers|tracing-headers|proxy)$/.test(key) &&
      accepted !== "true or false",
  );

  const names = suspects.map(({ key }) => key.split(".").at(-1));

  expect(names.filter((name) => !FILE.includes(`\n${name} =`))).toEqual(["no-proxy"]);
});

test.each([
  ['[worker.invoker]\nhttp-proxy = "socks5://me:hush@proxy:1"', "http-proxy"],
  ['tracing-headers = { a = ["hush"] }', "tracing-headers"],
  ['join-token = ["hush"]', "join-token"],
  ['[backup]\ndestination = "ftp://me:hush@bucket"', "ftp://***@bucket"],
  ['[backup]\ndestination = "AccountName=abc;AccountKey=hush"', "AccountKey=***"],
  ['[backup]\ndestination = "BlobEndpoint=https://a;SharedAccessSignature=sig=hush"', "https://a"],
  ['join-token = "hush"\nnode-name = \nlocation = "a"', "line 2"],
])("the refusal of %j quotes no secret", (file, hint) => {
  expect(() => load(file)).toThrow(hint);
  expect(() => load(file)).not.toThrow("hush");
});

test.each([
  ["STET_INGRESS__DIAL_IN_SECRET", "[a]hush", "character 4"],
  ["STET_INGRESS__DIAL_IN_SECRET", "'hush", "character 1"],
  ["STET_TRACING_HEADERS", '{authorization: "hush"', "character 23"],
])("the refusal of %s=%s quotes no secret", (name, value, hint) => {
  const start = () => load('node-name = "a"', { [name]: value });
  expect(start).toThrow(hint);
  expect(start).not.toThrow("hush");
});

test("two spellings of a secret that differ are still noticed", () => {
  const environment = { STET_JOIN_TOKEN: "hush1", RESTATE_JOIN_TOKEN: "hush2" };

  const { notices } = load('node-name = "a"', environment);

  expect(notices).toMatchObject([{ message: expect.stringContaining("different values") }]);
});
