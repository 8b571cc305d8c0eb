/** One connection to a node, or to a load balancer in front of several. */
import { randomUUID } from "node:crypto";
import { type Client, Metadata } from "@grpc/grpc-js";
import { backoffMs } from "#async/backoff";
import { sleep } from "#async/sleep";
import { systemScheduler } from "#async/timers";
import { loadMessages } from "#core/messages/message";
import { type KnownNodes, knownNodesMessage } from "#runtime/invoker/index";
import { AnswerSender } from "./answer-sender.ts";
import { describeFailure } from "./link-failure.ts";
import type { LinkOptions } from "./link-options.ts";
import type { LocalHandlers } from "./local-handlers.ts";
import { LocalRequest } from "./local-request.ts";
import { createClient, RECONNECT_BACKOFF } from "./node-client.ts";
import type { NodeWay } from "./node-way.ts";
import { OfferedStreams } from "./offered-streams.ts";
import { PieceOpener } from "./piece-opener.ts";

const PATH = "/stet.deployment.v1.DialIn/Follow";
/** A server that accepts the connection and says nothing is no node that works. */
const FIRST_ANSWER_MS = 10_000;
/** Nodes repeat themselves every 20 seconds. */
const SILENCE_MS = 50_000;

/** Nodes share requests out among the processes of a name. */
const PROCESS = randomUUID();

export interface LinkKeeper {
  /** Must a cluster be this one? Undefined if any will do. */
  readonly cluster?: string | undefined;
  /** Something has changed: whom it reaches, what it knows, whether it works. */
  onChange(link: NodeLink): void;
}

/** Follows what the node tells of the cluster, and takes requests while it does. */
export class NodeLink {
  readonly way: NodeWay;
  readonly #keeper: LinkKeeper;
  readonly #client: Client;
  readonly #metadata = new Metadata();
  readonly #streams: OfferedStreams;
  #known: KnownNodes | undefined;
  #problem: string | undefined;
  #isOffering: boolean;
  #isClosed = false;
  #following: { cancel(): void } | undefined;

  constructor(way: NodeWay, handlers: LocalHandlers, options: LinkOptions, keeper: LinkKeeper) {
    this.way = way;
    this.#isOffering = handlers.areThere;
    this.#keeper = keeper;
    this.#client = createClient(way);
    this.#metadata.set("stet-name", options.name);
    this.#metadata.set("stet-process", PROCESS);
    if (options.secret !== undefined) this.#metadata.set("stet-secret", options.secret);
    const opener = new PieceOpener(way, this.#metadata);
    this.#streams = new OfferedStreams(
      this.#client,
      this.#metadata,
      (stream, name) => {
        const answer = new AnswerSender(stream, (signal) => opener.open(name, signal));
        return new LocalRequest(stream, answer, handlers, options);
      },
      () => keeper.onChange(this),
    );
    void this.#run();
  }

  /** What the node tells; undefined while it is not reached. */
  get known(): KnownNodes | undefined {
    return this.#known;
  }

  /** Why it is not reached. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** True once it is known where it leads, or that it does not. */
  get isSettled(): boolean {
    if (this.#problem !== undefined) return true;
    return this.#known !== undefined && (this.#streams.isSettled || !this.#isOffering);
  }

  get isFull(): boolean {
    return this.#streams.isFull;
  }

  get isBusy(): boolean {
    return this.#streams.isBusy;
  }

  /** Nodes that can hand requests over here. */
  get nodeIds(): readonly number[] {
    if (this.#known === undefined) return [];
    const nodeIds = [...this.#streams.nodeIds];
    return nodeIds.length > 0 ? nodeIds : [this.#known.nodeId];
  }

  /** Whether to take requests: not while no handlers are there. */
  offer(isOffering: boolean): void {
    this.#isOffering = isOffering;
    if (!isOffering) this.#streams.stop();
    else if (this.#known !== undefined) this.#streams.start();
  }

  /** Takes no more requests; the connection ends with the last one that is under way. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#streams.stop();
    this.#following?.cancel();
    // Calls that have begun go on.
    this.#client.close();
  }

  async #run(): Promise<void> {
    await loadMessages();
    let retries = 0;
    while (!this.#isClosed) {
      const { hasAnswered, problem } = await this.#follow();
      if (this.#isClosed) return;
      // Proxies end healthy streams at times, so a node that has answered does not count as lost.
      if (hasAnswered) retries = 0;
      else this.#lose(problem);
      await sleep(systemScheduler, backoffMs(RECONNECT_BACKOFF, retries++));
    }
  }

  /** Resolves when the node stops sending updates. */
  #follow(): Promise<{ readonly hasAnswered: boolean; readonly problem: string }> {
    return new Promise((resolve) => {
      let hasAnswered = false;
      let problem: string | undefined;
      const stream = this.#client.makeServerStreamRequest(
        PATH,
        () => Buffer.alloc(0),
        knownNodesMessage.decode,
        undefined,
        this.#metadata,
      );
      this.#following = stream;
      const giveUp = (text: string): void => {
        problem = text;
        stream.cancel();
      };
      let silence = setTimeout(giveUp, FIRST_ANSWER_MS, "it does not answer");
      stream.on("data", (known: KnownNodes) => {
        clearTimeout(silence);
        silence = setTimeout(giveUp, SILENCE_MS, "it does not answer any more");
        const { cluster } = this.#keeper;
        if (this.#isClosed) return stream.cancel();
        if (cluster !== undefined && cluster !== known.cluster) {
          return giveUp("a node of another cluster answers there");
        }
        hasAnswered = true;
        this.#take(known);
      });
      stream.on("error", () => undefined);
      stream.on("status", ({ code, details }) => {
        clearTimeout(silence);
        resolve({ hasAnswered, problem: problem ?? describeFailure(code, details, this.way) });
      });
    });
  }

  #take(known: KnownNodes): void {
    this.#known = known;
    this.#problem = undefined;
    if (this.#isOffering) this.#streams.start();
    this.#keeper.onChange(this);
  }

  #lose(problem: string): void {
    this.#known = undefined;
    this.#problem = problem;
    this.#streams.stop();
    this.#keeper.onChange(this);
  }
}
