import { ServerError } from "#core/errors/index";
import type { StreamAddress, StreamOutcome, StreamWrite } from "#core/model/index";
import type { StreamReadOptions, StreamService } from "#runtime/streams/stream-service";
import type { SimServer } from "../nodes/sim-server.ts";
import type { SimRandom } from "../sim-random.ts";
import type { SimWorld } from "../sim-world.ts";

/** Asks the streams of nodes, as the ports do for a client. */
export class StreamClient {
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #servers: readonly SimServer[];

  constructor(world: SimWorld, servers: readonly SimServer[]) {
    this.#world = world;
    this.#random = world.random.fork();
    this.#servers = servers;
  }

  /** Sends a write to a node, once; undefined if nobody knows what has become of it. */
  write(address: StreamAddress, write: StreamWrite, server = this.anyServer()) {
    return this.#ask(server, (streams) => streams.write(address, write));
  }

  /** Sends it until there is an answer, or so often. */
  async insist(address: StreamAddress, write: StreamWrite, tries = Number.POSITIVE_INFINITY) {
    let outcome: StreamOutcome | undefined;
    for (let i = 0; i < tries && outcome === undefined; i++)
      outcome = await this.write(address, write);
    return outcome;
  }

  read(server: SimServer, read: StreamReadOptions) {
    return this.#ask(server, (streams) => streams.read(read));
  }

  anyServer(): SimServer {
    return this.#random.pick(this.#servers);
  }

  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#world.after(delayMs, resolve);
    });
  }

  /** Undefined if the node is down, has no leader to ask, or takes too long. */
  async #ask<T>(
    { run }: SimServer,
    ask: (streams: StreamService) => Promise<T>,
  ): Promise<T | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<T | undefined>();
    const streams = run?.node?.streams;
    if (run === undefined || streams === undefined) {
      await this.pause(100);
      return undefined;
    }
    const lose = () => resolve(undefined);
    const timer = this.#world.after(this.#random.between(2_500, 10_000), lose);
    run.waiting.add(lose);
    run.process.after(0, () => {
      ask(streams).then(resolve, (error: unknown) => {
        const isPassing = error instanceof ServerError && PASSING.test(error.code);
        if (isPassing) this.#world.after(100, lose);
        else reject(error);
      });
    });
    return promise.finally(() => {
      timer.cancel();
      run.waiting.delete(lose);
    });
  }
}

/** Refusals that faults bring about. */
const PASSING = /^PARTITION_(UNAVAILABLE|OVERLOADED)$|^STORAGE_FULL$/;

/** The id of the writer in the answer to `open`. The ports take it from the token as well. */
export function writerIn(answer: unknown): string {
  const grant = (answer as { begin: string }).begin.split(".").at(-2) ?? "";
  return JSON.parse(`${Buffer.from(grant, "base64url")}`).writer;
}
