// Configurations that were written for earlier releases of Restate.
import { expect, test } from "vitest";
import { loadConfiguration } from "#platform/config/index";

function load(file: string, environment: Record<string, string> = {}) {
  const readFile = () => `# stet.toml\n${file}`;
  return loadConfiguration({ configFile: "stet.toml", environment, hostName: "h", readFile });
}

function warningsOf(...given: Parameters<typeof load>): string[] {
  return load(...given).notices.flatMap(({ level, message }) => (level === "warn" ? message : []));
}

const variableOf = (key: string) =>
  `RESTATE_${key.replaceAll(".", "__").replaceAll("-", "_").toUpperCase()}`;

test.each([
  "histogram-inactivity-timeout",
  "admin.log-trim-interval",
  "admin.query-engine.memory-limit",
  "bifrost.replicated-loglet.default-nodeset-size",
  "bifrost.replicated-loglet.sequencer_retry_policy.type",
  "common.experimental_enable_vqueues",
  "common.experimental-kafka-batch-ingestion",
  "log-server.always-commit-in-background",
  "metadata-store.bind-address",
  "metadata-store.request-queue-length",
  "metadata-store.rocksdb-memory-ratio",
  "observability.log.format",
  "tokio_runtime.worker_threads",
  "worker.rocksdb-disable-wal",
  "worker.storage.rocksdb-batch-wal-flushes",
  "worker.invoker.disable-eager-state",
  "worker.invoker.experimental-features-propose-events",
  "worker.invoker.http-keep-alive-options.interval",
])("%s changes nothing and gets a warning, in the file and as a variable", (key) => {
  const expected = [expect.stringContaining("has no effect")];

  expect(warningsOf(`${key} = false`)).toEqual(expected);
  expect(warningsOf("", { [variableOf(key)]: "false" })).toEqual(expected);
  expect(load(`${key} = false`).values).toEqual(load("").values);
});

test.each([
  "admin.log-trim-intervall",
  "common.base-dir",
  "common.experimental-enable-vqueus",
  "metadata-store.bind-adress",
  "observability.log.formats",
  "worker.rocksdb-disable-wall",
  "worker.invoker.http-keep-alive-options.intervals",
  "tls.require_client_auth",
  "networking.tls.mode",
  "log-server.read-only",
])("%s is refused", (key) => {
  expect(() => load(`${key} = true`)).toThrow(`Unknown key "${key}"`);
});

test.each([
  ["admin.default-partition-replication = 2", "default-replication = 2", "only one copy"],
  ["bifrost.replicated-loglet.default-log-replication = 2", "default-replication = 2", "one copy"],
  ["metadata-store-client.addresses = ['a']", "metadata-client.address = 'a'", "of its own"],
  ["worker.invoker.retry-policy.type = 'none'", "default-retry-policy.max-attempts = 1", "paused"],
  ["worker.invoker.abort_timeout = '1m'", "worker.invoker.abort-timeout = '1m'", "abort-timeout"],
  ["aws_profile = 'shop'", "worker.invoker.aws-profile = 'shop'", '"worker.invoker.aws-profile"'],
])("the warning about %s says what is at stake until %s is set", (former, successor, risk) => {
  expect(warningsOf(former)).toEqual([expect.stringMatching(`${risk}.* instead$`)]);
  expect(warningsOf(`${former}\n${successor}`)[0]).toMatch(/replaces it$/);
});

test.each([
  ["worker.storage_rocksdb.path", "base-dir", "/data"],
  ["meta.rest_address", "admin.bind-address", "127.0.0.1:9070"],
  ["worker.ingress_grpc.bind_address", "ingress.bind-address", "127.0.0.1:8080"],
  ["worker.invoker.proxy_uri", "worker.invoker.http-proxy", "http://127.0.0.1:3128"],
])("%s stops the start until the user sets %s", (key, successor, value) => {
  const preset = { [variableOf(successor).replace("RESTATE", "STET_PRESET")]: value };

  expect(() => load(`${key} = "${value}"`, preset)).toThrow(`Set "${successor}" instead`);
  expect(() => load("", { [variableOf(key)]: value })).toThrow(`Set "${successor}" instead`);
  expect(warningsOf(`${key} = "${value}"\n${successor} = "${value}"`)).toHaveLength(1);
});

test("the local log, which was the default until 1.3, is accepted", () => {
  expect(warningsOf("bifrost.default-provider = 'local'")).toEqual([
    expect.stringContaining("one kind of log"),
  ]);
});

test("a single node with the roles for the local log hears why it will wait", () => {
  const roles = "roles = ['worker', 'admin', 'metadata-store']";

  expect(warningsOf(roles)).toContainEqual(expect.stringContaining("add log-server"));
  expect(warningsOf(`${roles}\nmetadata-client.addresses = ['a']`).join()).not.toContain(
    "log-server",
  );
});
