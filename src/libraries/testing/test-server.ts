import type {
  Service,
  ServiceDefinitionFrom,
  VirtualObject,
  VirtualObjectDefinitionFrom,
} from "@restatedev/restate-sdk";
import type { Ingress, IngressClient } from "@restatedev/restate-sdk-clients";
import { createTransport } from "#runtime/invoker/index";
import { createScanner } from "#runtime/partition/index";
import type {
  ContainerSetup,
  StateProxy,
  TestServerOptions,
  TimeControl,
  UntypedState,
} from "./api.ts";
import { realNowMs, replaceDate, restoreDate } from "./handler-clock.ts";
import { interfere } from "./interrupted-transport.ts";
import { connectTo, OWN_SERVICES } from "./own-services.ts";
import { RestateContainer } from "./restate-container.ts";
import { shiftTimes } from "./shifted-times.ts";
import { ServerState } from "./state-proxy.ts";
import { stayAwake } from "./stay-awake.ts";
import { TestMachine } from "./test-machine.ts";
import { TestTime } from "./test-time.ts";
import { ServerTime } from "./time-control.ts";

const CLIENTS = "@restatedev/restate-sdk-clients";

/** A whole server inside a test: it keeps everything in memory, and its time is in your hands. */
export class TestServer {
  readonly time: TimeControl;
  readonly #machine: TestMachine;
  readonly #ingress: Ingress | undefined;
  readonly #close: () => Promise<void>;

  private constructor(
    machine: TestMachine,
    parts: {
      readonly time: TestTime;
      readonly ingress: Ingress | undefined;
      readonly close: () => Promise<void>;
    },
  ) {
    this.#machine = machine;
    this.time = new ServerTime(parts.time, machine);
    this.#ingress = parts.ingress;
    this.#close = parts.close;
  }

  /**
   * Starts a server, and registers the services.
   *
   * @param container as the option of that name, over which it wins
   */
  static start(options: TestServerOptions, container = options.container): Promise<TestServer> {
    return stayAwake(() => TestServer.#start(options, container?.()));
  }

  static async #start(options: TestServerOptions, container?: ContainerSetup): Promise<TestServer> {
    const { services = [], deployments = [], fates, ports } = options;
    const setup = new RestateContainer().withEnvironment(container?.settings ?? {});
    if (options.alwaysReplay === true) setup.alwaysReplay();
    if (options.disableRetries === true) setup.disableRetries();
    const { settings } = setup.withEnvironment(options.settings ?? {});
    const time = new TestTime();
    const closers: (() => Promise<void> | void)[] = [() => time.close()];
    const close = async (): Promise<void> => {
      for (const each of closers.splice(0).reverse()) await each();
    };
    try {
      const uris = [...deployments];
      const aheadMs = (): number => time.nowMs() - realNowMs();
      let connect = interfere(createTransport, {
        rewrite: (frame) => shiftTimes(frame, aheadMs()),
      });
      if (services.length > 0) {
        replaceDate();
        closers.push(restoreDate);
        connect = await connectTo({ ...options, services }, { clock: time, create: connect });
        uris.push(OWN_SERVICES);
      }
      if (fates !== undefined) connect = interfere(connect, { decide: fates });
      const machine = new TestMachine(settings, { time, connect, ports, log: container?.log });
      closers.push(() => machine.close());
      await machine.start();
      const { addresses } = machine.node;
      for (const uri of uris) await register(addresses.admin, uri);
      const clients = await import(CLIENTS).catch(() => undefined);
      const ingress = clients?.connect({ url: addresses.ingress });
      return new TestServer(machine, { time, ingress, close });
    } catch (error) {
      await close();
      throw error;
    }
  }

  /** Address for calls. */
  baseUrl(): string {
    return withoutSlash(this.#machine.node.addresses.ingress);
  }

  adminAPIBaseUrl(): string {
    return withoutSlash(this.#machine.node.addresses.admin);
  }

  /** The client of the SDK, connected: for workflows, sends and awakeables. */
  get ingress(): Ingress {
    if (this.#ingress !== undefined) return this.#ingress;
    throw new Error(`Clients need their package: npm install --save-dev ${CLIENTS}`);
  }

  /** Calls the handlers of a service, or of the object with a key. */
  client<D>(service: ServiceDefinitionFrom<D>): IngressClient<Service<D>>;
  client<D>(object: VirtualObjectDefinitionFrom<D>, key: string): IngressClient<VirtualObject<D>>;
  client(definition: { readonly name: string }, key?: string): unknown {
    return key === undefined
      ? this.ingress.serviceClient(definition)
      : this.ingress.objectClient(definition, key);
  }

  /** The state of an object or workflow. */
  stateOf<TState extends object = UntypedState>(
    { name: service }: { readonly name: string },
    key: string,
  ): StateProxy<TState> {
    const scanner = () => createScanner(this.#machine.node.partitions);
    const adminUrl = this.#machine.node.addresses.admin;
    const state: unknown = new ServerState({ scanner, adminUrl, service, key });
    return state as StateProxy<TState>;
  }

  /** Ends the server, and starts it again: running handlers are interrupted, and continue. */
  restart(): Promise<void> {
    return stayAwake(() => this.#machine.restart());
  }

  /** Lets `await using server = …` stop it. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Stops server and services; safe to call more than once. */
  stop(): Promise<void> {
    this.time.run();
    return stayAwake(this.#close);
  }
}

async function register(adminUrl: string, uri: string): Promise<void> {
  const response = await fetch(new URL("deployments", adminUrl), {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ uri }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`Services at ${uri} cannot be registered: ${text}`);
}

function withoutSlash(url: string): string {
  return url.replace(/\/$/, "");
}
