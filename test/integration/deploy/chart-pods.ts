import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import process from "node:process";
import { issueCertificate } from "#fixtures/company-certificates";
import {
  containerOf,
  type RenderedChart,
  renderChart,
  variablesOf,
  type YamlMap,
} from "#fixtures/deploy/chart";
import { findServerPorts, type ServerPorts } from "#fixtures/free-ports";
import { outputOf } from "#fixtures/run-built";
import { STET, StetProcess } from "#fixtures/stet-process";

const PODS_MAX = 5;

/**
 * Runs the containers of a release as processes, with their rendered variables and commands. A port
 * of localhost stands for each pod's name, and a temporary folder for the volumes.
 */
export class ChartPods {
  readonly #folder = mkdtempSync(join(tmpdir(), "stet-pods-"));
  readonly #running = new Set<StetProcess>();
  readonly #chart: RenderedChart;
  readonly #ports: readonly ServerPorts[];

  static async install(values: YamlMap): Promise<ChartPods> {
    const pods = new ChartPods(renderChart(values), await findServerPorts(PODS_MAX));
    const authority = await issueCertificate("authority", { isAuthority: true });
    const { cert, key } = await issueCertificate("localhost", { by: authority });
    writeFileSync(join(pods.#folder, "ca.crt"), authority.cert);
    writeFileSync(join(pods.#folder, "tls.crt"), cert);
    writeFileSync(join(pods.#folder, "tls.key"), key.export({ type: "pkcs8", format: "pem" }));
    symlinkSync(STET, join(pods.#folder, "stet"));
    return pods;
  }

  private constructor(chart: RenderedChart, ports: readonly ServerPorts[]) {
    this.#chart = chart;
    this.#ports = ports;
  }

  portsOf(pod: number): ServerPorts {
    return this.#ports[pod] as ServerPorts;
  }

  start(pod: number): StetProcess {
    const [ingress, admin, node] = this.portsOf(pod);
    const environment = {
      ...this.#variablesOf("StatefulSet", `stet-${pod}`),
      TMPDIR: mkdtempSync(join(this.#folder, "tmp-")),
      STET_BIND_ADDRESS: `127.0.0.1:${node}`,
      STET_ADMIN__BIND_ADDRESS: `127.0.0.1:${admin}`,
      STET_INGRESS__BIND_ADDRESS: `127.0.0.1:${ingress}`,
    };
    return this.#keep(new StetProcess(["server"], { environment, command: [STET] }));
  }

  /** Runs the Job that creates the cluster, or the pod of `helm test`. */
  run(kind: "Job" | "Pod", permit = "given"): StetProcess {
    const [first, second] = [this.portsOf(0)[2], this.portsOf(1)[2]];
    const command = (containerOf(this.#chart, kind)?.command ?? []).map((word) =>
      word
        .replace("$NAME-$1.$DOMAIN:5122", () => `localhost:$((${first} + ${second - first} * $1))`)
        .replace("$NAME-admin:5122", `localhost:${first}`),
    );
    const PATH = [this.#folder, process.env["PATH"]].join(delimiter);
    const environment = { ...this.#variablesOf(kind, permit), PATH };
    return this.#keep(new StetProcess([], { environment, command }));
  }

  /** Runs a command as `kubectl exec` does. */
  exec(pod: number, words: string): Promise<string> {
    const RESTATE_ADMIN_URL = `http://localhost:${this.portsOf(pod)[1]}`;
    const env = { RESTATE_ADMIN_URL, ...this.#variablesOf("StatefulSet", `stet-${pod}`) };
    return outputOf(words.split(" "), { env });
  }

  loseVolume(pod: number): void {
    rmSync(join(this.#folder, `stet-${pod}`), { recursive: true });
  }

  async killAll(): Promise<void> {
    await Promise.allSettled([...this.#running].map((each) => each.end("SIGKILL")));
  }

  async close(): Promise<void> {
    await this.killAll();
    rmSync(this.#folder, { recursive: true });
  }

  #keep(started: StetProcess): StetProcess {
    this.#running.add(started);
    void started.whenEnded().then(() => this.#running.delete(started));
    return started;
  }

  #variablesOf(kind: "StatefulSet" | "Job" | "Pod", provided: string): Record<string, string> {
    const text = JSON.stringify(variablesOf(containerOf(this.#chart, kind), provided))
      .replaceAll(/stet-(\d)\.[\w.-]+:(\d+)/g, (_, pod: string, port: string) => {
        return `localhost:${this.portsOf(Number(pod))[port === "5122" ? 2 : 0]}`;
      })
      .replaceAll("*.stet-cluster.default.svc", "localhost")
      .replaceAll("/etc/stet-tls", this.#folder)
      .replaceAll("/var/lib/stet", join(this.#folder, provided));
    return JSON.parse(text);
  }
}
