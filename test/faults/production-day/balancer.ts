/** Balances connections as a Service of Kubernetes does, and runs probes as a kubelet does. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterNode } from "../failover/cluster.ts";

/** A probe of the chart. */
export interface Probe {
  readonly httpGet: {
    readonly path: string;
    readonly port: "ingress" | "admin" | "node";
    readonly httpHeaders?: readonly { readonly name: string; readonly value: string }[];
  };
  readonly initialDelaySeconds?: number;
  readonly periodSeconds?: number;
  readonly timeoutSeconds?: number;
  readonly failureThreshold?: number;
  readonly successThreshold?: number;
}

const KUBERNETES_DEFAULTS = {
  initialDelaySeconds: 0,
  periodSeconds: 10,
  timeoutSeconds: 1,
  failureThreshold: 3,
  successThreshold: 1,
};

/** Leads each new connection to a random one of `targets` (`host:port`). It tries no second one. */
export async function balance(port: number, targets: () => readonly string[]): Promise<void> {
  const options = { allowHalfOpen: true, noDelay: true };
  const server = createServer(options, (client) => {
    const ready = targets();
    const [host, targetPort] = ready[Math.floor(Math.random() * ready.length)]?.split(":") ?? [];
    if (host === undefined) return void client.resetAndDestroy();
    const target = connect({ ...options, host, port: Number(targetPort) });
    client.on("error", () => target.destroy());
    target.on("error", () => client.destroyed || client.resetAndDestroy());
    client.pipe(target).pipe(client);
  });
  await once(server.listen({ port, host: "0.0.0.0", backlog: 4_096 }), "listening");
}

/** Tells whether a node is ready. Only its probes decide that, as when its machine has died. */
export class Readiness {
  isReady = false;
  readonly node: ClusterNode;

  constructor(node: ClusterNode, startup: Probe, readiness: Probe) {
    this.node = node;
    void this.#watch(
      { ...KUBERNETES_DEFAULTS, ...startup },
      { ...KUBERNETES_DEFAULTS, ...readiness },
    );
  }

  async #watch(startup: Required<Probe>, readiness: Required<Probe>): Promise<never> {
    for (;;) {
      const { pid } = this.node.process;
      const isDelayOver = sleep(readiness.initialDelaySeconds * 1_000);
      this.isReady = false;
      await sleep(startup.initialDelaySeconds * 1_000);
      while (!(await this.#passes(startup))) await sleep(startup.periodSeconds * 1_000);
      await isDelayOver;
      // A new process is a new container, whose probes begin again.
      for (let contrary = 0; this.node.process.pid === pid;) {
        const period = sleep(readiness.periodSeconds * 1_000);
        contrary = (await this.#passes(readiness)) === this.isReady ? 0 : contrary + 1;
        if (contrary >= (this.isReady ? readiness.failureThreshold : readiness.successThreshold)) {
          [this.isReady, contrary] = [!this.isReady, 0];
        }
        await period;
      }
    }
  }

  async #passes({ httpGet, timeoutSeconds }: Required<Probe>): Promise<boolean> {
    const url = `http://${this.node.addresses[httpGet.port]}${httpGet.path}`;
    const signal = AbortSignal.timeout(timeoutSeconds * 1_000);
    const headers = Object.fromEntries((httpGet.httpHeaders ?? []).map((h) => [h.name, h.value]));
    const answer = await fetch(url, { signal, headers }).catch(() => undefined);
    await answer?.body?.cancel();
    return answer !== undefined && answer.status < 400;
  }
}
