import assert from "node:assert/strict";
import { join } from "node:path";
import { Ledger, summarize } from "./calls/ledger.ts";
import { ask, type Port } from "./calls/port.ts";
import { untilReplicated } from "./calls/status.ts";
import { WORKER_URL } from "./calls/steps.ts";
import { askApi } from "./cluster/api.ts";
import { type Pod, Pods } from "./cluster/pods.ts";
import { note, quote, shell } from "./cluster/shell.ts";
import { LOGS } from "./folders.ts";
import type { Build } from "./host/builds.ts";
import { until } from "./until.ts";

/** By default, a single pod would reserve all of a small machine. */
export const SMALL = "--set resources.requests.cpu=200m,resources.requests.memory=256Mi";

export function chartOf({ folder }: Build): string {
  return quote(join(folder, "deploy/kubernetes/stet"));
}

/** The Helm release `stet` of one scenario, in a namespace that kubectl and Helm then use. */
export class Installation implements AsyncDisposable {
  readonly pods: Pods;
  readonly #namespace: string;
  readonly #path: string;

  private constructor(namespace: string) {
    this.#namespace = namespace;
    this.#path = `/api/v1/namespaces/${namespace}`;
    this.pods = new Pods(namespace, join(LOGS, namespace));
  }

  /** The namespace admits only pods that meet the given Pod Security Standard. */
  static async open(namespace: string, standard = "restricted"): Promise<Installation> {
    const labels = { "pod-security.kubernetes.io/enforce": standard };
    await askApi("POST", "/api/v1/namespaces", { metadata: { name: namespace, labels } });
    await shell(`kubectl config set-context --current --namespace ${namespace}`);
    return new Installation(namespace);
  }

  /** Installs three nodes. The chart of 0.6.0 has no Job, and leaves provisioning to its user. */
  async installThree(build: Build, flags = ""): Promise<Ledger> {
    note("installing three nodes");
    await shell(`helm install stet ${chartOf(build)} ${SMALL} --set replicaCount=3 ${flags}`);
    if ((await shell("kubectl get jobs --output name")) === "") {
      await until("stet-0 listens", () => fetch(`${this.portOf("stet-0", 5122).url}/health`));
      await this.stet("cluster provision --address http://localhost:5122 --replication 2 --yes");
    }
    await this.untilWhole(3);
    return await this.openLedger();
  }

  /** Registers the worker, and returns a ledger that calls through the Service. */
  async openLedger(): Promise<Ledger> {
    const admin = { url: `http://${await this.addressOf("stet-admin")}:9070` };
    await until("the worker is registered", () => ask(admin, "/deployments", { uri: WORKER_URL }));
    const ingress = { url: `http://${await this.addressOf("stet")}:8080` };
    await until("the Service answers", () => ask(ingress, "/Counter/first/add", 0));
    return new Ledger(ingress);
  }

  async addressOf(service: string): Promise<string> {
    const path = `${this.#path}/services/${service}`;
    return (await askApi<{ spec: { clusterIP: string } }>("GET", path)).spec.clusterIP;
  }

  portOf(pod: string, port: number): Port {
    return { url: `http://${this.pods.get(pod).address}:${port}` };
  }

  stet(words: string): Promise<string> {
    return shell(`kubectl exec stet-0 -- stet ${words}`);
  }

  async untilReady(count: number): Promise<void> {
    await until(`${count} pods are ready`, () => {
      const nodes = this.pods.nodes();
      return nodes.length === count && nodes.every(({ isReady }) => isReady);
    });
  }

  /** Waits until the pods of an open cluster are ready, and have three replicas of everything. */
  async untilWhole(count: number): Promise<void> {
    await this.untilReady(count);
    await untilReplicated(this.portOf("stet-0", 9070), count);
  }

  /** Resolves with the successor of a pod, once that is ready or meets another condition. */
  untilReplaced({ name, uid }: Pod, condition = (pod: Pod) => pod.isReady): Promise<Pod> {
    return until(`${name} is replaced`, () => {
      const pod = this.pods.get(name);
      return pod.uid !== uid && condition(pod) && pod;
    });
  }

  /** kubectl can wait for ever if it deletes several pods whose successors have the same names. */
  async deletePods(names: readonly string[]): Promise<void> {
    const before = names.map((name) => this.pods.get(name));
    await shell(`kubectl delete pod ${names.join(" ")} --wait=false`);
    for (const pod of before) await this.untilReplaced(pod, () => true);
  }

  /** Resolves with the first match in the log of the pod that now has this name. */
  untilLogged(name: string, pattern: RegExp): Promise<string> {
    return until(`${name} logs ${pattern}`, () => {
      const { uid } = this.pods.get(name);
      const lines = this.pods.logged.flatMap(({ pod, line }) => (pod.uid === uid ? line : []));
      return pattern.exec(lines.join("\n"))?.[0] ?? false;
    });
  }

  /** Starts an upgrade, and waits until the first pod that it replaces has failed twice. */
  async breakLastPod(chartAndValues: string): Promise<void> {
    const last = this.pods.get("stet-2");
    await shell(`helm upgrade stet ${chartAndValues} --reuse-values`);
    await this.untilReplaced(last, ({ restarts }) => restarts >= 2);
  }

  /** Resolves with whether the disruption budget has admitted the eviction. */
  evict(name: string, { isDryRun = false } = {}): Promise<boolean> {
    const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name } };
    const path = `${this.#path}/pods/${name}/eviction${isDryRun ? "?dryRun=All" : ""}`;
    return askApi("POST", path, eviction).then(
      () => true,
      (error: Error) => (/disruption budget/.test(error.message) ? false : Promise.reject(error)),
    );
  }

  /** Acts as the drain of a host with a local disk. The claim lasts as long as its pod. */
  async evictWithVolume(name: string): Promise<void> {
    await askApi("DELETE", `${this.#path}/persistentvolumeclaims/storage-${name}`);
    await until(`the budget admits the eviction of ${name}`, () => this.evict(name));
  }

  /**
   * A pod is in service from its first readiness to its deletion, since a probe can time out on a
   * busy machine.
   *
   * @throws Error if two pods are out of service at any moment of the action
   */
  async oneAtATime(action: () => Promise<unknown>): Promise<void> {
    const served = new Set(this.pods.nodes().map(({ uid }) => uid));
    const count = served.size;
    let fewest = count;
    const look = () => {
      const staying = this.pods.nodes().filter(({ isDeleted }) => !isDeleted);
      for (const { uid, isReady } of staying) if (isReady) served.add(uid);
      fewest = Math.min(fewest, staying.filter(({ uid }) => served.has(uid)).length);
    };
    this.pods.listeners.add(look);
    await action().finally(() => this.pods.listeners.delete(look));
    assert.ok(fewest >= count - 1, `Only ${fewest} of ${count} pods were in service`);
  }

  /** Runs commands that replace all pods, and waits for the last. */
  async roll(commands: string): Promise<void> {
    const before = this.pods.nodes();
    await this.oneAtATime(async () => {
      await shell(commands);
      for (const pod of before.reverse()) await this.untilReplaced(pod);
    });
  }

  assertUntouched(pods: readonly Pod[]): void {
    for (const { name, uid, restarts } of pods) {
      const now = this.pods.get(name);
      assert.ok(now.uid === uid && now.restarts === restarts, `${name} has restarted`);
    }
  }

  assertNoCrash(): void {
    const again = this.pods.logged.find(({ pod }) => pod.restarts > 0 && /-\d$/.test(pod.name));
    assert.ok(again === undefined, `${again?.pod.name} has crashed`);
  }

  assertNoErrorLogged(): void {
    const lines = this.pods.logged.map(({ pod, line }) => `${pod.name}: ${line}`);
    const has = (level: string) => lines.filter((line) => line.includes(`"level":"${level}"`));
    assert.notEqual(has("INFO").length, 0, "The logs have no levels");
    assert.ok(has("ERROR").length === 0, `Nodes have logged errors: ${summarize(has("ERROR"))}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const report = quote(join(LOGS, this.#namespace, "events.log"));
    await shell(`kubectl get pods,pvc,events --output wide >${report}
      kubectl delete statefulsets,deployments,jobs,pods --all --now --wait=false`);
    await until("the scenario's pods are gone", () => this.pods.all().length === 0);
  }
}
