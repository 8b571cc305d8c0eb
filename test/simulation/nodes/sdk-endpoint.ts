/** Runs services of the real SDK in a simulated deployment, under virtual time. */
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { shortScheduler, systemScheduler } from "#async/timers";
import type { SimWorld } from "../sim-world.ts";
import type { HandlerConnection, HandlerRunner, SimDeployment } from "./sim-deployment.ts";
import type { SimServer } from "./sim-server.ts";

/** What the SDK's `createEndpointHandler` returns. */
type FetchHandler = (request: Request) => Promise<Response>;

const ORIGIN = "http://handlers";
const FOLDERS_OF_FRAME = /^( +at .*?)(?:file:)?\/.*\//gm;

export async function discover(serve: FetchHandler): Promise<Uint8Array> {
  const headers = { accept: "application/vnd.restate.endpointmanifest.v4+json" };
  const response = await serve(new Request(`${ORIGIN}/discover`, { headers }));
  return new Uint8Array(await response.arrayBuffer());
}

/** Passes the bytes of one attempt to the SDK and back. */
export class SdkAttempt implements HandlerRunner {
  readonly #deployment: SimDeployment;
  readonly #connection: HandlerConnection;
  readonly #lost = new AbortController();
  /** A request that is collected would no longer follow its signal. */
  readonly #request: Request;
  #input: ReadableStreamDefaultController<Uint8Array> | undefined;

  constructor(deployment: SimDeployment, connection: HandlerConnection, serve: FetchHandler) {
    [this.#deployment, this.#connection] = [deployment, connection];
    const { path, staticHeaders = [], headers } = connection.request;
    this.#request = new Request(ORIGIN + path, {
      ...{ method: "POST", duplex: "half", signal: this.#lost.signal },
      headers: Object.fromEntries([...staticHeaders, ...headers]),
      body: new ReadableStream({
        start: (input) => {
          this.#input = input;
        },
      }),
    });
    void this.#respond(serve);
  }

  onBytes(bytes: Uint8Array): void {
    this.#input?.enqueue(bytes);
  }

  onHalfClosed(): void {
    this.#input?.close();
    this.#input = undefined;
  }

  onLost(): void {
    this.#lost.abort();
    this.onHalfClosed();
  }

  async #respond(serve: FetchHandler): Promise<void> {
    const { random, faults } = this.#deployment;
    for await (const bytes of (await serve(this.#request)).body ?? []) {
      if (this.#lost.signal.aborted) continue;
      if (faults.cutOneIn === 0 || !random.oneIn(faults.cutOneIn)) this.#connection.send(bytes);
      else {
        this.#connection.cut();
        this.onLost();
      }
    }
    this.#connection.end();
  }
}

/**
 * While some work lasts, the clock, the timers and the `fetch` of the SDK and the library belong
 * to the simulation. So both run unchanged, and a run still follows from its seed.
 */
export async function withVirtualRuntime<T>(
  world: SimWorld,
  servers: () => readonly SimServer[],
  work: () => Promise<T>,
): Promise<T> {
  const setImmediate = () => new Promise<void>((resolve) => world.after(0, resolve));
  const { prepareStackTrace: format } = Error;
  // Failures carry stack traces into messages and logs, whose sizes must not depend on the path.
  const prepareStackTrace = (error: Error, sites: NodeJS.CallSite[]) =>
    `${format(error, sites)}`.replace(FOLDERS_OF_FRAME, "$1");
  const restorers = [
    replace(Error, { prepareStackTrace }),
    replace(timers, { setImmediate }),
    replace(Date, { now: () => world.wallMs }),
    replace(systemScheduler, { after: world.after.bind(world) }),
    replace(shortScheduler, { after: world.after.bind(world) }),
    replace(globalThis, { fetch: (url: string, init: RequestInit) => post(servers(), url, init) }),
  ];
  try {
    return await work();
  } finally {
    for (const restore of restorers) restore();
  }
}

/** Replaces members of an object, and returns a function that puts the old ones back. */
function replace(owner: object, members: object): () => void {
  const old = Object.keys(members).map((name) => [name, Reflect.get(owner, name)]);
  const use = (some: object): void => {
    Object.assign(owner, some);
    syncBuiltinESMExports();
  };
  use(members);
  return () => use(Object.fromEntries(old));
}

/** Only the machine that the URL names can answer. */
async function post(servers: readonly SimServer[], url: string, init: RequestInit) {
  const { origin, pathname, search } = new URL(url);
  const server = servers.find(({ run, isOpen }) => isOpen && run?.ports.ingressUrl === origin);
  const aborted = Promise.withResolvers<undefined>();
  init.signal?.throwIfAborted();
  init.signal?.addEventListener("abort", () => aborted.resolve(undefined));
  const asking = server?.ask({
    ...{ port: "ingress", method: "POST", path: pathname + search },
    ...{ headers: init.headers as Record<string, string>, body: Buffer.from(init.body as string) },
  });
  const answer = await Promise.race([asking, aborted.promise]);
  if (answer === undefined) throw new TypeError("fetch failed");
  const { status, body } = answer;
  return new Response(body.length === 0 ? null : Buffer.from(body), { status });
}
