/** What a scenario works with: servers, deployments, calls; all of it ends with the scenario. */
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { createEndpointHandler } from "@restatedev/restate-sdk";
import { ForkedProcess } from "#fixtures/forked-process";
import type { NodeProcess, NodeProcessOptions, Target } from "#fixtures/node-process";
import { createNetwork } from "../failover/network.ts";
import { Harness } from "../harness.ts";
import type { Check, Reading } from "./scenario.ts";

type Services = Parameters<typeof createEndpointHandler>[0]["services"];

/** An answer, read to its end. */
export interface Answer {
  readonly status: number;
  readonly text: string;
  readonly ms: number;
}

/** How a call differs from a plain one. */
export interface CallOptions {
  readonly headers?: Readonly<Record<string, string>>;
  /** Gives up after that; the status is then 0 and the text says why. */
  readonly timeoutMs?: number;
}

const HANDLERS = fileURLToPath(new URL("./handlers.ts", import.meta.url));
const CALL_TIMEOUT_MS = 120_000;

/** One run of one scenario with one kind of server. */
export class Stage extends Harness {
  readonly target: Target;
  /** The short form, which CI runs, makes fewer and smaller calls. */
  readonly isShort: boolean;
  readonly checks: Check[] = [];
  readonly readings: Reading[] = [];

  constructor(target: Target, isShort: boolean) {
    super("stet-ordinary");
    this.target = target;
    this.isShort = isShort;
  }

  override node(options: NodeProcessOptions = {}): Promise<NodeProcess> {
    return super.node({ target: this.target, ...options });
  }

  /** Starts a cluster, and resolves when all its nodes answer. */
  async cluster(
    count: number,
    settings: Readonly<Record<string, string>> = {},
  ): Promise<readonly NodeProcess[]> {
    const members = Array.from({ length: count }, (_, index) => ({
      name: `node-${index + 1}`,
      settings: { DEFAULT_REPLICATION: String(Math.floor(count / 2) + 1), ...settings },
    }));
    const nodes = await this.startMembers(await createNetwork(count), members);
    await Promise.all(nodes.map((node) => node.whenReady()));
    return nodes;
  }

  /** Serves services of the official SDK in this process. Returns the address. */
  async serve(...services: Services): Promise<string> {
    const server = createServer(createEndpointHandler({ services, logger: () => {} }));
    await once(server.listen(0, "127.0.0.1"), "listening");
    this.onClose(() => server.close());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /**
   * Serves `handlers.ts` in a process of its own, for what keeps a processor busy.
   *
   * @param echo name of a service that only echoes, to serve instead
   */
  async handlers(echo?: string): Promise<string> {
    const child = new ForkedProcess<number>(HANDLERS, { isQuiet: true });
    this.onClose(() => child.kill());
    const port = await (echo === undefined ? child.start() : child.start(echo));
    return `http://127.0.0.1:${port}`;
  }

  /** Makes a deployment known. */
  async register(node: NodeProcess, uri: string): Promise<void> {
    const answer = await this.ask(`${node.admin}/deployments`, { uri });
    if (answer.status >= 300) throw new Error(`${node.target} refused ${uri}: ${answer.text}`);
  }

  /** Calls a handler, such as `Handlers/echo`. */
  call(
    node: NodeProcess,
    path: string,
    body?: unknown,
    options: CallOptions = {},
  ): Promise<Answer> {
    return this.ask(`${node.ingress}/${path}`, body, options);
  }

  /** Posts JSON. A request that fails returns status 0 instead of throwing. */
  async ask(url: string, body?: unknown, options: CallOptions = {}): Promise<Answer> {
    const startedMs = performance.now();
    const end = (status: number, text: string): Answer => {
      return { status, text, ms: performance.now() - startedMs };
    };
    try {
      const response = await fetch(url, {
        method: "POST",
        headers: {
          ...(body === undefined ? {} : { "content-type": "application/json" }),
          ...options.headers,
        },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
        signal: AbortSignal.timeout(options.timeoutMs ?? CALL_TIMEOUT_MS),
      });
      return end(response.status, await response.text());
    } catch (error) {
      const { message, cause } = error as Error;
      return end(0, cause === undefined ? message : `${message}: ${String(cause)}`);
    }
  }

  /** Says that something had to hold, and what was seen. */
  check(what: string, isHeld: boolean, detail: unknown = ""): void {
    const text = typeof detail === "string" ? detail : JSON.stringify(detail);
    this.checks.push({ what, isHeld, detail: text });
  }

  /** Notes a measured value, for people to compare. */
  note(what: string, value: number, unit: string): void {
    this.readings.push({ what, value, unit });
  }
}
