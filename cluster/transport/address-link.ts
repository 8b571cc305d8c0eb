import type { ScheduledCall } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { CallClient } from "./call-client.ts";
import { dialNodeStream, type NodeStream, normalizeDialAddress } from "./grpc.ts";
import { createHello, findHelloMismatch, type Hello } from "./hello.ts";
import type { SharedLinkDependencies } from "./link-environment.ts";
import type { NodeCallOptions } from "./node-calls.ts";
import { unreachableError } from "./peer-dialer.ts";

/** Time after which an unused connection by address is closed. */
const IDLE_MS = 5000;
/**
 * The most open connections to nodes that are known only by their address. Calls to further
 * addresses are refused.
 */
const LINKS_MAX = 64;

/** Connections to nodes of which only the address is known. */
export class ConnectionsByAddress {
  readonly #environment: SharedLinkDependencies;
  readonly #links = new Map<string, AddressLink>();

  constructor(environment: SharedLinkDependencies) {
    this.#environment = environment;
  }

  call(
    { address, service }: { readonly address: string; readonly service: string },
    payload: Uint8Array,
    options: NodeCallOptions,
  ): Promise<Uint8Array> {
    const target = normalizeDialAddress(address);
    let link = this.#links.get(target);
    if (link === undefined) {
      if (this.#links.size >= LINKS_MAX) {
        const text = `Calls to ${LINKS_MAX} addresses are under way already`;
        return Promise.reject(new ClusterError("OVERLOADED", text, { details: { address } }));
      }
      link = new AddressLink(this.#environment, target, () => this.#links.delete(target));
      this.#links.set(target, link);
    }
    return link.call(service, payload, options);
  }

  close(makeError: () => Error): void {
    for (const link of [...this.#links.values()]) link.end(makeError);
  }
}

/** A connection to one address. It does not reconnect when it ends. */
class AddressLink {
  readonly #environment: SharedLinkDependencies;
  readonly #address: string;
  readonly #onEnd: () => void;
  readonly #calls: CallClient;
  #stream: NodeStream | undefined;
  #timer: ScheduledCall | undefined;
  #isEnded = false;

  constructor(environment: SharedLinkDependencies, address: string, onEnd: () => void) {
    const { scheduler, defer, settings } = environment;
    this.#environment = environment;
    this.#address = address;
    this.#onEnd = onEnd;
    this.#calls = new CallClient({ node: address, scheduler, defer, limits: settings });
    this.#connect();
  }

  async call(service: string, payload: Uint8Array, options: NodeCallOptions): Promise<Uint8Array> {
    try {
      return await this.#calls.call(service, payload, options);
    } finally {
      this.#watchIdle();
    }
  }

  end(makeError: () => Error): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#timer?.cancel();
    this.#stream?.destroy();
    this.#onEnd();
    this.#calls.fail(makeError);
  }

  #connect(): void {
    const { scheduler, settings } = this.#environment;
    this.#timer = scheduler.after(settings.connectMs, () => {
      this.end(() =>
        unreachableError(this.#address, `no greeting within ${settings.connectMs} ms`),
      );
    });
    this.#environment.grpc().then(
      (grpc) => {
        if (this.#isEnded) return;
        const hello = createHello(this.#environment.identity(), 0);
        this.#stream = dialNodeStream(
          grpc,
          { address: this.#address, purpose: "calls", hello, security: this.#environment.security },
          {
            onOpen: (answer) => this.#greet(answer),
            onMessage: (bytes) => this.#receive(bytes),
            onEnd: (error) => this.end(() => error),
          },
        );
      },
      (cause: unknown) => this.end(() => unreachableError(this.#address, String(cause))),
    );
  }

  #greet(hello: Hello): void {
    const mismatch = findHelloMismatch(this.#environment.identity(), hello, "calls");
    if (mismatch !== undefined) {
      this.end(() => mismatch);
      return;
    }
    this.#timer?.cancel();
    if (this.#stream !== undefined) this.#calls.attach(this.#stream);
  }

  #receive(bytes: Uint8Array): void {
    try {
      this.#calls.receive(bytes);
    } catch (error) {
      this.end(() => error as Error);
    }
  }

  #watchIdle(): void {
    if (this.#isEnded || this.#calls.pendingCount > 0) return;
    this.#timer?.cancel();
    this.#timer = this.#environment.scheduler.after(IDLE_MS, () => {
      if (this.#calls.pendingCount === 0) this.end(() => unreachableError(this.#address, "unused"));
    });
  }
}
