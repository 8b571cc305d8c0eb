// What the chart renders over the life of a release, and for the values that protect it.
import { describe, expect, test } from "vitest";
import {
  type ClusterState,
  containerOf,
  renderChart,
  variablesOf,
  type YamlMap,
} from "#fixtures/deploy/chart";
import { loadConfiguration } from "#platform/config/load";

function settingsOf(values: YamlMap, pod = "stet-0") {
  const environment = variablesOf(containerOf(renderChart(values), "StatefulSet"), pod);
  return loadConfiguration({ environment, hostName: "host", readFile: () => "" }).values;
}

const claims = (...names: string[]) => ({
  "PersistentVolumeClaim/": { items: names.map((name) => ({ metadata: { name } })) },
});
const upgrade = (objects: Record<string, YamlMap> = {}) => ({ isUpgrade: true, objects });

describe("the Job that creates the cluster", () => {
  const made = (time: string) => ({ annotations: {}, creationTimestamp: `2026-01-31T${time}Z` });
  const set = { metadata: made("10:00:00"), spec: { replicas: 1 } };
  const claim = "PersistentVolumeClaim/storage-stet-0";
  const stuck = (changes: Record<string, YamlMap> = {}) =>
    upgrade({
      "ConfigMap/stet-provision": { data: { job: "first" } },
      "Job/first": { status: { active: 1 } },
      "StatefulSet/stet": set,
      [claim]: { metadata: made("10:01:00") },
      ...changes,
    });

  test.each<[string, boolean, ClusterState]>([
    ["an installation", true, {}],
    ["an installation beside the next volume", false, { objects: claims("storage-stet-1") }],
    ["one beside a later volume", false, { objects: claims("storage-stet-12", "storage-stet-0") }],
    ["one beside others", true, { objects: claims("storage-stet-0", "storage-stet-2-1", "db") }],
    ["an upgrade from 0.6.0", false, upgrade()],
    ["an upgrade after a failed installation", true, stuck()],
    ["an upgrade after its success", false, stuck({ "Job/first": { status: { succeeded: 1 } } })],
    ["an upgrade after it was deleted", false, stuck({ "Job/first": {} })],
    ["an upgrade without a volume", false, stuck({ [claim]: {} })],
    ["an upgrade on a later volume", false, stuck({ [claim]: { metadata: made("10:01:01") } })],
    [
      "an upgrade of ready pods",
      false,
      stuck({ "StatefulSet/stet": { ...set, status: { readyReplicas: 1 } } }),
    ],
  ])("in %s has a permit: %s", (_, expected, state) => {
    const chart = renderChart({}, "stet", state);

    expect(containerOf(chart, "Job") !== undefined).toBe(expected);
    expect(chart.manifests.get("ConfigMap/stet-provision")?.["data"]).toEqual({
      job: expected ? expect.stringMatching(/^stet-provision-/) : "",
    });
    expect(chart.notes.includes("stet cluster provision")).toBe(!expected);
  });

  test.each<YamlMap>([
    { config: "auto-provision = true" },
    { config: '[metadata-client]\ntype = "replicated"\naddresses = ["http://other:5122"]' },
    { config: '[tls]\ncert-file = "node.crt"' },
    { env: [{ name: "RESTATE_METADATA_CLIENT__ADDRESSES", value: '["http://other:5122"]' }] },
    { extraArgs: ["--join-token", "any"] },
  ])("gives way to %j", (values) => {
    const presets = [1, 3].map((replicaCount) => settingsOf({ ...values, replicaCount }));

    expect(containerOf(renderChart(values), "Job")).toBeUndefined();
    expect(presets.map((each) => each["auto-provision"])).toEqual([true, false]);
    expect(presets[0]?.["default-replication"]).toMatchObject({ nodeCopies: 2 });
  });

  test.each<YamlMap>([
    { extraArgs: ["--join-token", "any"] },
    { env: [{ name: "STET_AUTO_PROVISION", value: "true" }] },
    { env: [{ name: "RESTATE_ALLOW_BOOTSTRAP", value: "true" }] },
  ])("gives way only to the first pod, and not to those that kubectl scale adds: %j", (values) => {
    const pods = ["stet-0", "stet-1-0", "stet-1", "stet-10", "stet-0-2"];

    const creators = pods.filter((pod) => settingsOf(values, pod)["auto-provision"] !== false);

    expect(creators).toEqual(["stet-0", "stet-1-0"]);
  });

  test("gives way to manualProvision, but not to a comment or SSL_CERT_FILE", () => {
    const env = [{ name: "SSL_CERT_FILE", value: "/ca.crt" }];
    expect(containerOf(renderChart({ env }), "Job")).toBeDefined();
    expect(containerOf(renderChart({ manualProvision: true }), "Job")).toBeUndefined();
    expect(containerOf(renderChart({ config: "# auto-provision = true" }), "Job")).toBeDefined();
  });
});

describe("an upgrade", () => {
  const over = (replicas: number, annotations: YamlMap) => (values: YamlMap) => () => {
    const set = { metadata: { annotations }, spec: { replicas } };
    return renderChart(values, "stet", upgrade({ "StatefulSet/stet": set }));
  };

  test("that forgets replicaCount deletes no volume", () => {
    const storage = { retention: { whenScaled: "Delete" } };

    expect(over(2, {})({ storage })).toThrow("would delete volumes");
    expect(over(1, {})({ storage })).not.toThrow();
    expect(over(2, {})({})).not.toThrow();
    expect(over(5, {})({ storage, replicaCount: 3 })).not.toThrow();
  });

  test.each(["Delete", "Retain"])("warns of whenScaled only if it deletes: %s", (whenScaled) => {
    const { notes } = over(3, {})({ replicaCount: 3, storage: { retention: { whenScaled } } })();

    expect(notes.includes("each shrink deletes volumes")).toBe(whenScaled === "Delete");
  });

  test("turns TLS off only with tls.remove", () => {
    const render = over(1, { "stet/tls-secret": "own" });

    expect(render({})).toThrow("would turn TLS off");
    expect(render({ tls: { secretName: "own" } })).not.toThrow();
    expect(render({ tls: { remove: true } })).not.toThrow();
  });

  test.each<YamlMap>([{ "stet.toml": "good" }, { "stet.toml": "bad", abc: "good" }])(
    "keeps the first pod's file out of %j",
    (data) => {
      const state = upgrade({
        "Pod/stet-0": { metadata: { annotations: { "checksum/config": "abc" } } },
        "ConfigMap/stet-config": { data },
      });

      const { manifests } = renderChart({ config: "new" }, "stet", state);

      expect(manifests.get("ConfigMap/stet-config")?.["data"]).toEqual({
        abc: "good",
        "stet.toml": "new\n",
      });
    },
  );

  test("keeps the generated certificate, which helm template cannot", () => {
    const values = { tls: { generate: true } };
    const data = { "tls.crt": "first" };
    const state = upgrade({ "ConfigMap/": { items: [] }, "Secret/stet-tls": { data } });

    expect(renderChart(values, "stet", state).manifests.get("Secret/stet-tls")).toMatchObject({
      data,
    });
    expect(() => renderChart(values)).toThrow("Name a secret in tls.secretName");
  });

  test("needs none of the sections that the values of 0.6.0 lack", () => {
    const sections = "tls requestIdentity backup restore networkPolicy prometheusRule".split(" ");

    const chart = renderChart(Object.fromEntries(sections.map((name) => [name, null])));

    expect(chart.manifests).toEqual(renderChart().manifests);
  });
});

test("an installation needs TLS if it finds the volumes of a protected cluster", () => {
  const after =
    (first: YamlMap, ...names: string[]) =>
    () => {
      const key = "ConfigMap/stet-provision";
      const permit = renderChart(first).manifests.get(key) ?? {};
      return renderChart({}, "stet", { objects: { ...claims(...names), [key]: permit } });
    };

  expect(after({ tls: { secretName: "own" } }, "storage-stet-0")).toThrow("would turn TLS off");
  expect(after({ tls: { secretName: "own" } })).not.toThrow();
  expect(after({}, "storage-stet-0")).not.toThrow();
});

test("probes, the monitor and the notes follow tls", () => {
  const chart = renderChart({ tls: { secretName: "own" }, serviceMonitor: { enabled: true } });

  expect(containerOf(chart, "StatefulSet")).toMatchObject({
    readinessProbe: { httpGet: { scheme: "HTTPS", port: "ingress" } },
  });
  const tlsConfig = {
    ca: { secret: { name: "own" } },
    serverName: "stet-0.stet-cluster.default.svc",
  };
  expect(chart.manifests.get("ServiceMonitor/stet")?.["spec"]).toMatchObject({
    endpoints: [{ tlsConfig, authorization: { credentials: { name: "stet-metrics" } } }],
  });
  expect(chart.notes).toContain("https://stet.default:8080");
});

test("the values for protection, backups and a restore become settings", () => {
  const settings = settingsOf({
    tls: { secretName: "own" },
    requestIdentity: { secretName: "key" },
    backup: { destination: "s3://new", continuous: true },
    restore: { from: "s3://old", backup: "nightly" },
  });

  expect(settings).toMatchObject({
    "require-protection": true,
    tls: { "allowed-subject-names": ["*.stet-cluster.default.svc"] },
    ingress: { "require-token": true, "require-tls": true },
    backup: { destination: "s3://new", continuous: true },
    worker: {
      invoker: { "request-identity-private-key-pem-file": "/etc/stet-identity/identity.pem" },
      snapshots: { restore: "paused", "restore-from": "s3://old", "restore-backup": "nightly" },
    },
  });
  expect(() => renderChart({ restore: { backup: "nightly" } })).toThrow("need restore.from");
});

test("the server gets its digest and flags", () => {
  const chart = renderChart({
    image: { tag: "1", digest: "sha256:a" },
    extraArgs: ["--production"],
  });

  expect(containerOf(chart, "StatefulSet")).toMatchObject({
    image: "stet:1@sha256:a",
    args: ["server", "--production"],
  });
});

test("the network policy opens the admin and node ports only to those that the values name", () => {
  const from = [{ podSelector: { matchLabels: { app: "mine" } } }];
  const rulesOf = (networkPolicy: YamlMap) => {
    const spec = renderChart({ networkPolicy }).manifests.get("NetworkPolicy/stet")?.["spec"];
    return (spec as { ingress: YamlMap[] }).ingress.slice(1);
  };

  expect(rulesOf({ enabled: true })).toEqual([{ ports: [{ port: 8080 }] }]);
  expect(rulesOf({ enabled: true, ingressFrom: from, adminFrom: from, metricsFrom: from })).toEqual(
    [8080, 9070, 5122].map((port) => ({ ports: [{ port }], from })),
  );
});

test("the rules have the alerts of both files", () => {
  const { manifests } = renderChart({ prometheusRule: { enabled: true } });

  expect(JSON.stringify(manifests.get("PrometheusRule/stet"))).toMatch(
    /StetStorageFull.*StetNodeDown/,
  );
});
