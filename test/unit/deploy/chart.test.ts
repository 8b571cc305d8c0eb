import { describe, expect, test } from "vitest";
import { loadConfiguration } from "#platform/config/load";
import { COMMANDS } from "../../../deploy/packages/image.ts";
import type { YamlMap } from "../../fixtures/deploy/chart.ts";
import { containerOf, renderChart, variablesOf } from "../../fixtures/deploy/chart.ts";
import { readDeployFile } from "../../fixtures/deploy/files.ts";
import { findStubborn } from "../../fixtures/deploy/overrides.ts";

const one = renderChart();
const three = renderChart({ replicaCount: 3 });

function manifest(chart: ReturnType<typeof renderChart>, name: string): YamlMap {
  const found = chart.manifests.get(name);
  if (found === undefined) throw new Error(`no ${name} in ${[...chart.manifests.keys()]}`);
  return found;
}

interface PodSpec {
  readonly containers: readonly {
    readonly image: string;
    readonly env: readonly { readonly name: string; readonly value?: string }[];
    readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
    readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
    readonly [field: string]: unknown;
  }[];
  readonly volumes: readonly YamlMap[];
  readonly [field: string]: unknown;
}

function setOf(chart: ReturnType<typeof renderChart>) {
  const { spec } = manifest(chart, "StatefulSet/stet") as unknown as {
    readonly spec: {
      readonly template: { readonly spec: PodSpec };
      readonly [field: string]: unknown;
    };
  };
  const pod = spec.template.spec;
  const [container] = pod.containers;
  if (container === undefined) throw new Error("no container");
  return { spec, pod, container };
}

/** The environment as the first pod sees it. */
function environmentOf(chart: ReturnType<typeof renderChart>): Record<string, string> {
  return variablesOf(containerOf(chart, "StatefulSet"));
}

function load(environment: Record<string, string>) {
  return loadConfiguration({ environment, hostName: "host", readFile: () => "" });
}

describe("the chart's nodes", () => {
  test("start together, are upgraded one by one, and have time to hand leaderships over", () => {
    const { spec, pod } = setOf(three);

    expect(spec).toMatchObject({
      replicas: 3,
      serviceName: "stet-cluster",
      podManagementPolicy: "Parallel",
      updateStrategy: { type: "RollingUpdate" },
    });
    expect(pod["terminationGracePeriodSeconds"]).toBe(75);
    const { shutdownTimeoutMs } = load({}).configuration.node;
    const { lifecycle } = setOf(three).container as unknown as {
      readonly lifecycle: { readonly preStop: { readonly exec: { readonly command: string[] } } };
    };
    const [command, seconds] = lifecycle.preStop.exec.command;
    expect(command).toBe("sleep");
    expect(COMMANDS).toContain(command);
    expect(75_000).toBeGreaterThan(shutdownTimeoutMs + 1_000 * Number(seconds));
  });

  test.each([
    ...["61s", "10m", "1h 30m", "2h30m15s", "10 minutes", "1d", "PT1H30M", "00:10:09", "120000ms"],
  ])("get 15 s more than a shutdown-timeout of %s", (value) => {
    const { shutdownTimeoutMs } = load({ STET_SHUTDOWN_TIMEOUT: value }).configuration.node;
    const charts = [
      renderChart({ config: `location = "a1.b"\nshutdown-timeout = "${value}" # or 9h\n` }),
      renderChart({ env: [{ name: "STET_SHUTDOWN_TIMEOUT", value }] }),
      renderChart({ env: [{ name: "RESTATE_SHUTDOWN_GRACE_PERIOD", value }] }),
    ];

    for (const chart of charts) {
      expect(setOf(chart).pod["terminationGracePeriodSeconds"]).toBe(shutdownTimeoutMs / 1e3 + 15);
      expect(chart.notes).not.toContain("may kill");
    }
  });

  test.each([0, 90])("keep a grace period of %i s, with a warning if it is short", (seconds) => {
    const config = 'shutdown-timeout = "10m"';
    const chart = renderChart({ config, terminationGracePeriodSeconds: seconds });

    expect(setOf(chart).pod["terminationGracePeriodSeconds"]).toBe(seconds);
    expect(chart.notes).toContain("may kill");
  });

  test("run without privileges, on a file system that they cannot write to", () => {
    const { pod, container } = setOf(one);

    expect(pod["securityContext"]).toMatchObject({ runAsNonRoot: true, runAsUser: 1000 });
    expect(container["securityContext"]).toEqual({
      readOnlyRootFilesystem: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
    });
    expect(container.volumeMounts).toEqual([
      { name: "storage", mountPath: "/var/lib/stet" },
      { name: "tmp", mountPath: "/tmp" },
    ]);
  });

  test("get no variables for services, whose names begin like those of the configuration", () => {
    expect(setOf(one).pod["enableServiceLinks"]).toBe(false);
  });

  test("are probed where the server answers", () => {
    const { container } = setOf(one);

    expect(container.ports).toEqual([
      { name: "ingress", containerPort: 8080 },
      { name: "admin", containerPort: 9070 },
      { name: "node", containerPort: 5122 },
    ]);
    expect(container["startupProbe"]).toMatchObject({ httpGet: { path: "/health", port: "node" } });
    expect(container["readinessProbe"]).toMatchObject({
      httpGet: {
        path: "/restate/health",
        port: "ingress",
        httpHeaders: [{ name: "stet-probe", value: "ready" }],
      },
    });
    expect(container["livenessProbe"]).toBeUndefined();
    const { node, ingress, admin } = load(environmentOf(one)).configuration;
    expect([ingress.listener.port, admin.listener.port, node.listener.port]).toEqual([
      8_080, 9_070, 5_122,
    ]);
  });

  test("of a cluster find each other and wait to be provisioned", () => {
    const { configuration, notices } = load(environmentOf(three));

    expect(notices).toEqual([]);
    expect(configuration.node).toMatchObject({
      nodeName: "stet-0",
      clusterName: "stet",
      autoProvision: false,
      defaultReplication: { nodeCopies: 2, zoneCopies: 1 },
      seedAddresses: [0, 1, 2].map((i) => `http://stet-${i}.stet-cluster:5122`),
    });
    expect(configuration.node.listener.advertisedAddress).toBe("http://stet-0.stet-cluster:5122");
  });

  test("let every setting of the user override those of the chart", () => {
    const chart = renderChart({ replicaCount: 3, requireProtection: true });

    expect(load(environmentOf(chart)).configuration.tls.isProtectionRequired).toBe(true);
    expect([chart, one].flatMap((each) => findStubborn(environmentOf(each)))).toEqual([]);
  });

  test("have hours for a restore before their probe ends them", () => {
    const probe = setOf(one).container["startupProbe"] as Record<string, number>;

    expect(Number(probe["periodSeconds"]) * Number(probe["failureThreshold"])).toBe(24 * 3_600);
  });

  test("do not restart when the cluster grows", () => {
    const five = setOf(renderChart({ replicaCount: 5 }));

    expect({ ...five.spec, replicas: 3 }).toEqual(setOf(three).spec);
    expect({ ...five.spec, replicas: 1 }).toEqual(setOf(one).spec);
  });

  test("read a configuration file and restart when it changes", () => {
    const config = 'location = "eu.a"\n[raft]\ntick-interval = "50ms"\n';
    const chart = renderChart({ config });

    expect(manifest(chart, "ConfigMap/stet-config")["data"]).toEqual({ "stet.toml": config });
    expect(environmentOf(chart)["STET_CONFIG"]).toBe("/etc/stet/stet.toml");
    expect(setOf(chart).container.volumeMounts).toContainEqual({
      name: "stet-config",
      mountPath: "/etc/stet",
      readOnly: true,
    });
    const changed = renderChart({ config: `${config}pre-vote = true\n` });
    expect(setOf(changed).spec.template).not.toEqual(setOf(chart).spec.template);
    expect(one.manifests.has("ConfigMap/stet-config")).toBe(false);
  });

  test("take values that people set", () => {
    const chart = renderChart({
      image: { repository: "images.example/stet", tag: "1.2.3" },
      env: [{ name: "STET_LOCATION", value: "eu.a" }],
      tolerations: [{ key: "dedicated", operator: "Exists" }],
      storage: { storageClassName: "fast", size: "1Ti" },
    });
    const { spec, pod, container } = setOf(chart);

    expect(container.image).toBe("images.example/stet:1.2.3");
    expect(container.env).toContainEqual({ name: "STET_LOCATION", value: "eu.a" });
    expect(pod["tolerations"]).toEqual([{ key: "dedicated", operator: "Exists" }]);
    expect(spec["volumeClaimTemplates"]).toMatchObject([
      { spec: { storageClassName: "fast", resources: { requests: { storage: "1Ti" } } } },
    ]);
  });
});

describe("the chart's services", () => {
  test("name nodes before they are ready, and clients see only ready ones", () => {
    expect(manifest(one, "Service/stet-cluster")["spec"]).toMatchObject({
      clusterIP: "None",
      publishNotReadyAddresses: true,
      ports: [
        { name: "node", port: 5122, targetPort: "node" },
        { name: "admin", port: 9070, targetPort: "admin" },
      ],
    });
    const { ports, ...client } = manifest(one, "Service/stet")["spec"] as YamlMap;
    expect((ports as YamlMap[]).map(({ name, port }) => [name, port])).toEqual([
      ["ingress", 8080],
      ["admin", 9070],
      ["node", 5122],
    ]);
    expect(client).not.toHaveProperty("publishNotReadyAddresses");
  });

  test.each(["LoadBalancer", "NodePort"])("of type %s publish the ingress alone", (type) => {
    const chart = renderChart({ service: { type } });
    const services = [...chart.manifests]
      .filter(([name]) => name.startsWith("Service/"))
      .map(([name, { spec }]) => {
        const { type, ports } = spec as unknown as { type: string; ports: { port: number }[] };
        return [name, type, ports.map(({ port }) => port)];
      });

    expect(services).toEqual([
      ["Service/stet-cluster", "ClusterIP", [5122, 9070]],
      ["Service/stet", type, [8080]],
      ["Service/stet-admin", "ClusterIP", [9070, 5122]],
    ]);
    expect(chart.notes).toContain("http://stet-admin.default:9070");
  });

  test("select the pods of their release alone", () => {
    const chart = renderChart({}, "orders");
    const { spec } = manifest(chart, "StatefulSet/orders") as { spec: YamlMap };
    const { metadata } = spec["template"] as { metadata: { labels: YamlMap } };

    for (const name of ["Service/orders", "Service/orders-cluster"]) {
      const { selector } = manifest(chart, name)["spec"] as { selector: YamlMap };
      expect(selector["app.kubernetes.io/instance"]).toBe("orders");
      expect(metadata.labels).toMatchObject(selector);
    }
  });
});

describe("the chart's options", () => {
  test("a disruption budget is there at any size that it cannot block, and can be turned off", () => {
    expect(manifest(three, "PodDisruptionBudget/stet")["spec"]).toMatchObject({
      maxUnavailable: 1,
      selector: { matchLabels: { "app.kubernetes.io/instance": "stet" } },
    });
    expect(one.manifests.has("PodDisruptionBudget/stet")).toBe(true);
    const podDisruptionBudget = { minAvailable: 2 };
    const strict = [2, 3].map((replicaCount) => renderChart({ replicaCount, podDisruptionBudget }));
    expect(strict.map((each) => each.manifests.has("PodDisruptionBudget/stet"))).toEqual([
      false,
      true,
    ]);
    expect(strict[1]?.files.get("disruption-budget.yaml")).not.toContain("maxUnavailable");
    const without = renderChart({ replicaCount: 3, podDisruptionBudget: null });
    expect(without.manifests.has("PodDisruptionBudget/stet")).toBe(false);
  });

  test("a service monitor scrapes every node once", () => {
    const chart = renderChart({ serviceMonitor: { enabled: true, labels: { release: "p" } } });
    const monitor = manifest(chart, "ServiceMonitor/stet");
    const { endpoints, selector } = monitor["spec"] as {
      endpoints: YamlMap[];
      selector: { matchLabels: YamlMap };
    };

    expect(endpoints).toEqual([
      { port: "node", path: "/metrics", interval: "15s", honorLabels: true },
    ]);
    expect(monitor["spec"]).toMatchObject({ jobLabel: "app.kubernetes.io/name" });
    const { labels } = manifest(chart, "Service/stet-cluster")["metadata"] as { labels: YamlMap };
    expect(readDeployFile("monitoring/alerts.yaml")).toContain(
      `up{job="${labels["app.kubernetes.io/name"]}"} == 0`,
    );
    const selected = ["Service/stet", "Service/stet-admin", "Service/stet-cluster"].filter(
      (name) => {
        const { labels } = manifest(chart, name)["metadata"] as { labels: YamlMap };
        return Object.entries(selector.matchLabels).every(([key, value]) => labels[key] === value);
      },
    );
    expect(selected).toEqual(["Service/stet-cluster"]);
    expect(one.manifests.has("ServiceMonitor/stet")).toBe(false);
  });

  test("a service monitor of a protected cluster uses TLS, and a token that the nodes accept", () => {
    const tlsConfig = { ca: { secret: { name: "m", key: "ca.crt" } }, serverName: "localhost" };
    const serviceMonitor = { enabled: true, tlsConfig, token: { secretName: "m" } };
    const chart = renderChart({ serviceMonitor });

    const authorization = { type: "Bearer", credentials: { name: "m", key: "token" } };
    expect(manifest(chart, "ServiceMonitor/stet")["spec"]).toMatchObject({
      endpoints: [{ port: "node", scheme: "https", tlsConfig, authorization }],
    });
    expect(load(environmentOf(chart)).configuration.telemetry.metricsRequireToken).toBe(true);
    expect(load(environmentOf(one)).configuration.telemetry.metricsRequireToken).toBe(false);
  });

  test("the port of streams can be published while the ingress stays inside", () => {
    const service = { type: "LoadBalancer", port: 443 };
    const advertisedAddress = "https://streams.example.com";
    const chart = renderChart({ streams: { enabled: true, advertisedAddress, service } });

    expect(manifest(chart, "Service/stet-streams")["spec"]).toMatchObject({
      type: "LoadBalancer",
      ports: [{ port: 443, targetPort: "streams" }],
    });
    expect(manifest(chart, "Service/stet")["spec"]).toMatchObject({ type: "ClusterIP" });
    expect(setOf(chart).container.ports).toContainEqual({ name: "streams", containerPort: 8081 });
    const streams = JSON.stringify(load(environmentOf(chart)).configuration.streams);
    expect(streams).toContain('"port":8081');
    expect(streams).toContain(advertisedAddress);
    expect(one.manifests.has("Service/stet-streams")).toBe(false);
  });
});
