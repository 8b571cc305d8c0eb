/** A real Prometheus scrapes the pods, and evaluates the alerts of `deploy/monitoring`. */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { until } from "../until.ts";
import type { Pods } from "./pods.ts";
import { note, startDaemon, writeConfig } from "./shell.ts";

/** These alerts say that this machine is busy or full, whatever the scenario does. */
const ABOUT_THE_MACHINE = /^Stet(DiskSlow|DiskSpaceLow|NodeOverloaded|ProcessorBusy)$/;
const TARGETS = "/run/prometheus/targets.json";

export class Alerts implements Disposable {
  readonly #prometheus: ChildProcess;

  constructor(checkout: string, pods: Pods) {
    // Debian's Prometheus cannot ask Kubernetes for its targets.
    const writeTargets = () => {
      const targets = pods.nodes().flatMap(({ address }) => (address ? `${address}:5122` : []));
      writeConfig(TARGETS, [{ targets }]);
    };
    writeTargets();
    pods.listeners.add(writeTargets);
    const file = writeConfig("/run/prometheus/config.json", {
      global: { scrape_interval: "5s", evaluation_interval: "5s" },
      rule_files: [join(checkout, "deploy/monitoring/*alerts.yaml")],
      scrape_configs: [{ job_name: "stet", file_sd_configs: [{ files: [TARGETS] }] }],
    });
    const flags = { "config.file": file, "storage.tsdb.path": "/run/prometheus/data" };
    this.#prometheus = startDaemon(["prometheus"], flags);
  }

  async untilScraped(podCount: number): Promise<void> {
    const thrice = "up == 1 and sum_over_time(up[1m]) >= 3";
    await until("all pods are scraped", async () => (await query(thrice)).length === podCount);
    const { groups } = await ask<{ groups: unknown[] }>("rules");
    assert.notEqual(groups.length, 0, "Prometheus has found no rules");
  }

  async assertNoneFired(): Promise<void> {
    const fired = await query(
      'count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[2h]))',
    );
    const names = fired.map(({ metric }) => metric.alertname);
    note(`alerts that fired: ${names.join(", ") || "none"}`);
    const others = names.filter((name) => !ABOUT_THE_MACHINE.test(name));
    assert.deepEqual(others, [], `Alerts have fired: ${others}`);
  }

  [Symbol.dispose](): void {
    this.#prometheus.kill();
  }
}

async function query(expression: string) {
  const path = `query?query=${encodeURIComponent(expression)}`;
  return (await ask<{ result: { metric: { alertname: string } }[] }>(path)).result;
}

async function ask<T>(path: string): Promise<T> {
  const response = await fetch(`http://127.0.0.1:9090/api/v1/${path}`);
  return ((await response.json()) as { data: T }).data;
}
