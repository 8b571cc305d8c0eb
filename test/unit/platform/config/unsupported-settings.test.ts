// A setting of Restate is kept, or the node says that it is not.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { loadConfiguration } from "#platform/config/index";
import { KNOWN_KEYS } from "#platform/config/schema";

function load(file: string, environment: Record<string, string> = {}) {
  const readFile = () => `# stet.toml\n${file}`;
  return loadConfiguration({ configFile: "stet.toml", environment, hostName: "h", readFile });
}

const unkeptOf = (...given: Parameters<typeof load>) =>
  load(...given).notices.flatMap(({ weakens, message }) => (weakens ? message : []));

test("what Restate 1.8 prints with --dump-config starts, and loses nothing", () => {
  const path = new URL("../../../fixtures/restate-settings/dump-1.8.toml", import.meta.url);
  const { notices } = load(readFileSync(path, "utf8"));

  const warnings = notices.filter(({ level }) => level === "warn");
  expect(warnings.filter(({ message }) => !message.includes("former spelling"))).toEqual([]);
});

test("so do the keys that only the default file in the manual of 1.7 has", () => {
  const file = `
    tracing-filter = "info"
    connect-timeout = "10s"
    request-compression-threshold = "4.0 MiB"
    rocksdb-high-priority-bg-threads = 2
    experimental-kafka-batch-ingestion = false
    experimental-shuffler-batch-ingestion = false
    http-keep-alive-options = { interval = "40s", timeout = "20s" }
    worker.storage.rocksdb-disable-wal = true
    worker.invoker.in-memory-queue-length-limit = 66049
    worker.snapshots.enable-cleanup = true
    admin.disable-cluster-controller = false
    bifrost.replicated-loglet.log-server-rpc-timeout = "2s"
    bifrost.replicated-loglet.sequencer-retry-policy.type = "exponential"
    bifrost.replicated-loglet.log-server-retry-policy.type = "exponential"
    metadata-server.rocksdb-disable-wal = false
    networking.http2-adaptive-window = true
    log-server.rocksdb-disable-wal = false
    log-server.writer-batch-commit-count = 5000
    log-server.incoming-network-queue-length = 1000`;

  expect(unkeptOf(file)).toEqual([]);
});

test.each([
  ["worker.snapshots.enable-cleanup", "true", "false", "old snapshots are deleted"],
  ["worker.durability-mode", "balanced", "snapshot-only", "backup.continuous"],
  ["bifrost.record-size-limit", "33554432", "1 MiB", "networking.message-size-limit"],
  ["hlc-max-drift", "5000ms", "1s", "CLOCKS_DIFFER"],
  ["worker.invoker.per-invocation-memory-limit", "32 MiB", "1 MiB", "more memory"],
])("%s is harmless with %s, and is not kept with %s", (key, harmless, other, text) => {
  const variable = `RESTATE_${key.replaceAll(".", "__").replaceAll("-", "_").toUpperCase()}`;

  expect(unkeptOf(`${key} = "${harmless}"`)).toEqual([]);
  expect(unkeptOf(`${key} = "${other}"`)).toEqual([expect.stringContaining(text)]);
  expect(unkeptOf(`${key} = "${other}"`, { [variable]: harmless })).toEqual([]);
});

test.each([
  ['rate = "100/s"', '--rate 100/1s"'],
  ['rate = "6000/min"\ncapacity = 50', '--rate 6000/1m --burst 50"'],
  ['rate = "10/hour"', '--rate 10/1h"'],
  ['rate = "fast"', '--rate COUNT/1s"'],
])("throttling with %j gets one warning, with the rule", (table, rule) => {
  expect(unkeptOf(`[worker.invoker.invocation-throttling]\n${table}`)).toEqual([
    expect.stringContaining(`"stet rules set starts ${rule}`),
  ]);
});

test("a former key weakens nothing once its successor is set", () => {
  const former = "admin.default-partition-replication = 2";

  expect(unkeptOf(former)).toHaveLength(1);
  expect(unkeptOf(`${former}\ndefault-replication = 2`)).toEqual([]);
});

test("another metadata store is refused with advice, unless a variable overrides it", () => {
  const file = "metadata-client.type = 'etcd'";

  expect(() => load(file)).toThrow(/is not supported: .* "metadata-client.addresses"/);
  expect(() => load(file, { RESTATE_METADATA_CLIENT__TYPE: "replicated" })).not.toThrow();
});

test("a variable sets one entry of any table", () => {
  const file = "[identity-providers.work]\nissuer = 'https://id.example'\nclient-id = 'a'";
  const { tls, identityProviders } = load(file, {
    STET_TLS__TOOL_ROLES__PROMETHEUS: "metrics",
    STET_IDENTITY_PROVIDERS__WORK__REQUIRED_CLAIMS__HD: "example.com",
  }).configuration;

  expect(tls.toolRoles).toEqual({ prometheus: "metrics" });
  expect(identityProviders[0]?.requiredClaims).toEqual({ hd: ["example.com"] });
  expect([...KNOWN_KEYS.values()].flatMap(({ key, isTable }) => (isTable ? key : []))).toEqual([
    "tracing-headers",
    "admin.certificate-roles",
    "worker.invoker.additional-request-headers",
    "tls.tool-roles",
    "identity-providers.company.required-claims",
    "identity-providers.company.roles",
  ]);
});

test.each([
  'meta.rest-address = "0.0.0.0:9070"',
  'meta.rest-address = "[::]:9070"',
  'meta.rest-address = "127.0.0.1:9071"\nbind-ip = "127.0.0.1"\nadmin.bind-port = 9071',
  'worker.ingress.bind-address = "0.0.0.0:8080"',
  'worker.ingress.bind-address = "0.0.0.0:8081"\ningress.bind-port = 8081',
  'worker.ingress-grpc.bind-address = "0.0.0.0:8080"',
  'meta.proxy-uri = ""',
  'worker.invoker.proxy-uri = ""',
])("the former key in %j changes nothing, and is accepted", (file) => {
  const others = file.split("\n").slice(1).join("\n");

  expect(load(file).configuration).toEqual(load(others).configuration);
  expect(load(file).notices.map(({ level }) => level)).toEqual(["info"]);
});

test.each([
  ['meta.rest-address = "127.0.0.1:9070"', "admin.bind-address"],
  ['meta.rest-address = "0.0.0.0:8080"', "admin.bind-address"],
  ['meta.rest-address = "anywhere"', "admin.bind-address"],
  ['worker.ingress.bind-address = "0.0.0.0:9090"', "ingress.bind-address"],
  ['worker.invoker.proxy-uri = "http://proxy:3128"', "worker.invoker.http-proxy"],
])("%s would change something, and is refused", (file, successor) => {
  expect(() => load(file)).toThrow(`Set "${successor}" instead`);
});
