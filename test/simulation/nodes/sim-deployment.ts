import type { InvocationId } from "#core/model/index";
import { DISCOVERY_PATH, invocationContentType } from "#core/service-protocol/index";
import {
  type RequestStream,
  type StreamHandlers,
  sendGuarded,
  type Transport,
  TransportError,
  type TransportRequest,
} from "#runtime/invoker/transport/transport";
import type { SimRandom } from "../sim-random.ts";
import type { SimProcess, SimWorld } from "../sim-world.ts";

/** How the deployment and its connections behave; may be changed at any time. */
export interface DeploymentFaults {
  /** One in so many steps of a handler fails the attempt; 0 for none. */
  failOneIn: number;
  /** One in so many steps of a handler loses the connection; 0 for none. */
  cutOneIn: number;
  /** Virtual milliseconds that a step may take. */
  thinkMsMax: number;
  /** New requests are refused. */
  isDown: boolean;
  /** A proxy answers refused requests with this status. */
  proxyStatus?: number | undefined;
  /**
   * Data takes this long, and what a handler sends at one moment arrives as one piece. Without it,
   * each message arrives by itself, after a random time of up to 4 ms.
   */
  steadyDelayMs?: number;
}

/** The side of a stream on which the handler runs. */
export interface HandlerConnection {
  readonly request: TransportRequest;
  readonly version: number;
  /** Sends bytes; nothing happens when the connection is gone. */
  send(bytes: Uint8Array): void;
  /** Ends the response. */
  end(): void;
  /** Breaks the connection: both sides hear of it, each in its own time. */
  cut(): void;
}

/** Runs handlers. */
export interface HandlerRunner {
  onBytes(bytes: Uint8Array): void;
  /** The server has closed its half. */
  onHalfClosed(): void;
  /** Nobody is listening any more. */
  onLost(): void;
}

/** Makes what runs the handler of a request. */
export type StartHandler = (connection: HandlerConnection) => HandlerRunner;

/** Another server that nodes reach by HTTP, as for webhooks. */
export interface Receiver {
  readonly path: string;
  open(process: SimProcess, request: TransportRequest, handlers: StreamHandlers): RequestStream;
}

/** Further services below a path, which are registered as a deployment of their own. */
export interface Endpoint {
  readonly path: string;
  readonly manifest: Uint8Array;
  start(deployment: SimDeployment): StartHandler;
}

/** Milliseconds until the end of a connection is noticed, at most. */
const NOTICED_MS = 1_500;
const MANIFEST_HEADERS = new Map([
  ["content-type", "application/vnd.restate.endpointmanifest.v4+json"],
]);

/** A deployment that outlives all nodes, and its connections to them. */
export class SimDeployment {
  readonly faults: DeploymentFaults = { failOneIn: 0, cutOneIn: 0, thinkMsMax: 5, isDown: false };
  readonly world: SimWorld;
  readonly random: SimRandom;
  /** The machines that cannot connect, although the deployment is up. */
  readonly cutOff = new Set<number>();
  /** Requests for the path `/health` so far, with which nodes find out whether they reach it. */
  probeCount = 0;
  /** Attempts so far. */
  attemptCount = 0;
  /** Gets the requests to its path. */
  receiver: Receiver | undefined;
  /** Gets the requests below its path. */
  endpoint: Endpoint | undefined;
  readonly #usual: Endpoint;
  readonly #streams = new Map<SimProcess, Set<SimStream>>();

  constructor(
    world: SimWorld,
    manifest: unknown,
    start: (deployment: SimDeployment) => StartHandler,
  ) {
    this.world = world;
    this.random = world.random.fork();
    this.#usual = {
      path: "/",
      manifest: new TextEncoder().encode(JSON.stringify(manifest)),
      start,
    };
  }

  /** Transport of a run of a node. */
  transport(process: SimProcess, machine = 0): Transport {
    const streams = this.#streams.get(process) ?? new Set<SimStream>();
    this.#streams.set(process, streams);
    return {
      open: (request, handlers) => {
        const { endpoint = this.#usual } = this;
        const { manifest, start } = request.path.startsWith(endpoint.path) ? endpoint : this.#usual;
        if (request.path.endsWith(DISCOVERY_PATH))
          return this.#describe(process, handlers, manifest);
        const isRefused = this.faults.isDown || this.cutOff.has(machine);
        if (request.path.endsWith("/health")) {
          this.probeCount++;
          return this.#describe(process, handlers, isRefused ? undefined : new Uint8Array(0));
        }
        const { receiver } = this;
        if (request.path === receiver?.path) return receiver.open(process, request, handlers);
        this.attemptCount++;
        if (isRefused && this.faults.proxyStatus)
          return this.#describe(process, handlers, undefined);
        const stream = new SimStream({ deployment: this, process, request, handlers });
        streams.add(stream);
        stream.onOver = () => streams.delete(stream);
        stream.open(isRefused ? undefined : start(this));
        return stream;
      },
      close: async () => undefined,
      stats: () => ({
        connections: 1,
        connecting: 0,
        streamsActive: streams.size,
        streamsQueued: 0,
        connectionsOpenedTotal: 1,
      }),
    };
  }

  /** Answers with a body, all at once. Without one, it refuses the connection. */
  #describe(
    process: SimProcess,
    handlers: StreamHandlers,
    body: Uint8Array | undefined,
  ): RequestStream {
    const answer = process.after(this.random.nextBelow(40) / 10, () => {
      const { proxyStatus } = this.faults;
      if (body === undefined && proxyStatus === undefined)
        return handlers.onError(
          new TransportError("CONNECT_FAILED", "simulated", { retrySafe: true }),
        );
      handlers.onHead((body === undefined && proxyStatus) || 200, MANIFEST_HEADERS);
      if (body !== undefined) handlers.onData(body);
      handlers.onEnd();
    });
    return {
      bufferedBytes: 0,
      write: () => true,
      end: () => undefined,
      reset: () => answer.cancel(),
      pauseReading: () => undefined,
      resumeReading: () => undefined,
    };
  }

  /** A process has ended: handlers notice after a while, and go on until then. */
  processEnded(process: SimProcess): void {
    for (const stream of this.#streams.get(process) ?? []) stream.loseServer();
    this.#streams.delete(process);
  }

  /** Ends the process of the handlers with all its connections, and starts it again. */
  crash(downMs: number): void {
    this.faults.isDown = true;
    for (const streams of this.#streams.values()) for (const stream of streams) stream.crash();
    this.world.after(downMs, () => Object.assign(this.faults, { isDown: false }));
  }

  /** Waits in a handler. */
  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.world.after(delayMs, resolve);
    });
  }
}

interface StreamParts {
  readonly deployment: SimDeployment;
  readonly process: SimProcess;
  readonly request: TransportRequest;
  readonly handlers: StreamHandlers;
}

/** One stream: bytes arrive in order in each direction, after a while. */
class SimStream implements RequestStream {
  readonly bufferedBytes = 0;
  onOver: (() => void) | undefined;
  readonly #parts: StreamParts;
  #runner: HandlerRunner | undefined;
  #toHandler: (() => void)[] = [];
  /** These wait for the guard of the request, after a freeze of its node. */
  #held: (() => void)[] = [];
  #toServer: (() => void)[] = [];
  /** The server does not want to hear any more. */
  #isServerGone = false;
  #isHandlerGone = false;
  #isReading = true;
  /** The piece of the response to which the handler can still add. */
  #openPiece: Uint8Array[] | undefined;

  constructor(parts: StreamParts) {
    this.#parts = parts;
  }

  open(start: StartHandler | undefined): void {
    const { deployment, request } = this.#parts;
    const { world } = deployment;
    if (start === undefined) {
      this.#isHandlerGone = true;
      this.#sendToServer(() => this.#failAtServer("CONNECT_FAILED"));
      return;
    }
    const version = Number(request.staticHeaders?.[0]?.[1].slice(-1));
    this.#pass(
      this.#toHandler,
      (run) => world.after(this.#delayMs(), run),
      () => {
        this.#runner = start({
          request,
          version,
          send: (bytes) => this.#sendData(bytes),
          end: () => this.#endResponse(),
          cut: () => this.#cut(),
        });
        const headers = new Map([["content-type", invocationContentType(version)]]);
        const isLeaving = deployment.faults.cutOneIn > 0 && deployment.attemptCount % 5 === 0;
        this.#sendToServer(() => {
          this.#parts.handlers.onHead(200, headers);
          // While connections break, some workers also announce that they leave.
          if (isLeaving) this.#parts.handlers.onLeaving?.();
        });
      },
    );
  }

  write(data: Uint8Array | readonly Uint8Array[]): boolean {
    const parts = data instanceof Uint8Array ? [data] : data;
    const bytes = new Uint8Array(Buffer.concat(parts));
    this.#sendToHandler(() => this.#runner?.onBytes(bytes));
    return true;
  }

  end(): void {
    this.#sendToHandler(() => this.#runner?.onHalfClosed());
  }

  reset(): void {
    this.#held = [];
    if (this.#isServerGone) return;
    this.#isServerGone = true;
    this.#loseHandler(this.#delayMs());
  }

  pauseReading(): void {
    this.#isReading = false;
  }

  resumeReading(): void {
    this.#isReading = true;
    this.#parts.process.after(0, () => this.#drainToServer());
  }

  /** The process of the server has ended. */
  loseServer(): void {
    this.#isServerGone = true;
    this.#loseHandler(this.#parts.deployment.random.nextBelow(NOTICED_MS));
  }

  #endResponse(): void {
    if (this.#isHandlerGone) return;
    this.#isHandlerGone = true;
    this.#sendToServer(() => {
      this.#isServerGone = true;
      this.#parts.handlers.onEnd();
    });
    this.onOver?.();
  }

  /** The process of the handler has ended, and its system closes the connection immediately. */
  crash(): void {
    if (this.#isHandlerGone) return;
    this.#runner?.onLost();
    this.#cut(3);
  }

  #cut(noticedMs = NOTICED_MS): void {
    const { process, deployment } = this.#parts;
    const { random } = deployment;
    this.#isHandlerGone = true;
    this.#toHandler = [];
    process.after(random.nextBelow(noticedMs), () => this.#failAtServer("CONNECTION_LOST"));
    this.onOver?.();
  }

  #failAtServer(code: "CONNECTION_LOST" | "CONNECT_FAILED"): void {
    if (this.#isServerGone) return;
    this.#isServerGone = true;
    const retrySafe = code === "CONNECT_FAILED";
    this.#parts.handlers.onError(new TransportError(code, "simulated", { retrySafe }));
  }

  #loseHandler(delayMs: number): void {
    this.#parts.deployment.world.after(delayMs, () => {
      this.onOver?.();
      if (this.#isHandlerGone) return;
      this.#isHandlerGone = true;
      this.#runner?.onLost();
    });
  }

  #sendToHandler(run: () => void): void {
    const { world } = this.#parts.deployment;
    if (this.#held.push(run) > 1) return;
    sendGuarded(this.#parts.request.whenSendable, () => {
      for (const each of this.#held.splice(0))
        this.#pass(this.#toHandler, (next) => world.after(this.#delayMs(), next), each);
    });
  }

  /** Each event delivers whatever is first, so nothing overtakes. */
  #pass(queue: (() => void)[], schedule: (run: () => void) => void, run: () => void): void {
    queue.push(run);
    schedule(() => {
      const next = queue.shift();
      if (!this.#isHandlerGone) next?.();
    });
  }

  #sendData(bytes: Uint8Array): void {
    const { deployment, handlers } = this.#parts;
    if (deployment.faults.steadyDelayMs === undefined) {
      this.#sendToServer(() => handlers.onData(bytes));
      return;
    }
    if (this.#openPiece === undefined) {
      const piece: Uint8Array[] = [];
      this.#openPiece = piece;
      deployment.world.after(0, () => {
        this.#openPiece = undefined;
      });
      this.#sendToServer(() => handlers.onData(new Uint8Array(Buffer.concat(piece))));
    }
    this.#openPiece.push(bytes);
  }

  #sendToServer(run: () => void): void {
    this.#toServer.push(run);
    this.#parts.process.after(this.#delayMs(), () => this.#deliverToServer());
  }

  #deliverToServer(): void {
    if (!this.#isReading) return;
    const next = this.#toServer.shift();
    if (!this.#isServerGone) next?.();
  }

  #drainToServer(): void {
    while (this.#isReading && this.#toServer.length > 0) this.#deliverToServer();
  }

  #delayMs(): number {
    const { faults, random } = this.#parts.deployment;
    return faults.steadyDelayMs ?? random.nextBelow(40) / 10;
  }
}

/** A path `/invoke/<service>/<handler>` in parts. */
export function targetOfPath(path: string): { readonly service: string; readonly handler: string } {
  const [service, handler] = path.split("/").slice(-2);
  return { service: service ?? "", handler: handler ?? "" };
}

/** Names a run of a handler in messages. */
export function nameOf(id: InvocationId, service: string, handler: string): string {
  return `${service}/${handler} ${id}`;
}
