/** One connection to a node, or to a load balancer in front of several. */
import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import process from "node:process";
import { type Client, Metadata } from "@grpc/grpc-js";
import { backoffMs } from "#async/backoff";
import { sleep } from "#async/sleep";
import { systemScheduler } from "#async/timers";
import { loadProtobufCodecs } from "#core/messages/message";
import { type KnownNodes, knownNodesMessage } from "#runtime/invoker/index";
import { describeLinkFailure } from "./link-failure.ts";
import type { LinkOptions } from "./link-options.ts";
import type { LocalHandlerMonitor } from "./local-handlers.ts";
import { LocalRequestForwarder } from "./local-request.ts";
import { createNodeGrpcClient, RECONNECT_BACKOFF } from "./node-client.ts";
import type { NodeRoute } from "./node-route.ts";
import { type DialInRequestConsumer, DialInStreamPool } from "./offered-streams.ts";
import { ResponsePieceOpener } from "./piece-opener.ts";
import { ResponseSender } from "./response-sender.ts";

const PATH = "/stet.deployment.v1.DialIn/Follow";
/** A server that accepts the connection and sends nothing for this long is not a working node. */
const FIRST_ANSWER_MS = 10_000;
/**
 * The link times out if no update of the member list arrives for this long. Nodes send one at least
 * every 20 seconds.
 */
const SILENCE_MS = 50_000;

/**
 * Identifies this process to the nodes, which balance requests among processes and show this name.
 * The random part tells apart containers that have the same host name and process id.
 */
const PROCESS = [
  hostname()
    .replaceAll(/[^!-~]/g, "?")
    .slice(0, 64),
  process.pid,
  randomBytes(3).toString("hex"),
].join("/");

export interface LinkOwner {
  /** The cluster that the node must belong to, or undefined to accept any cluster. */
  readonly cluster?: string | undefined;
  /** Called when the link's reached nodes, its list of members or its health change. */
  onChange(link: NodeLink): void;
}

/**
 * Subscribes to a node's list of cluster members, and accepts requests while that subscription
 * works.
 */
export class NodeLink {
  readonly route: NodeRoute;
  readonly #owner: LinkOwner;
  readonly #client: Client;
  readonly #metadata = new Metadata();
  readonly #opener: ResponsePieceOpener;
  readonly #streams: DialInStreamPool;
  #known: KnownNodes | undefined;
  #problem: string | undefined;
  #isOffering: boolean;
  #isClosed = false;
  #following: { cancel(): void } | undefined;

  constructor(
    route: NodeRoute,
    handlers: LocalHandlerMonitor,
    options: LinkOptions,
    owner: LinkOwner,
  ) {
    this.route = route;
    this.#isOffering = handlers.areAvailable;
    this.#owner = owner;
    this.#client = createNodeGrpcClient(route);
    this.#metadata.set("stet-name", options.name);
    this.#metadata.set("stet-process", PROCESS);
    if (options.secret !== undefined) this.#metadata.set("stet-secret", options.secret);
    this.#opener = new ResponsePieceOpener(route, this.#metadata);
    this.#streams = new DialInStreamPool(
      this.#client,
      this.#metadata,
      (stream, name) => {
        const answer = new ResponseSender(stream, (signal) => this.#opener.open(name, signal));
        return new LocalRequestForwarder(stream, answer, handlers, options);
      },
      () => owner.onChange(this),
    );
    void this.#run();
  }

  /** The node's latest list of cluster members, or undefined while the node is not reached. */
  get known(): KnownNodes | undefined {
    return this.#known;
  }

  /** The reason why the node is not reached. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** True once the link has found out which node it reaches, or has failed. */
  get isSettled(): boolean {
    if (this.#problem !== undefined) return true;
    return this.#known !== undefined && (this.#streams.isSettled || !this.#isOffering);
  }

  get isFull(): boolean {
    return this.#streams.isFull;
  }

  get starvedNodeIds(): readonly number[] {
    return this.#streams.starvedNodeIds;
  }

  hasIdleStreamAt(nodeId: number): boolean {
    return this.#streams.hasIdleStreamAt(nodeId);
  }

  get isBusy(): boolean {
    return this.#streams.isBusy;
  }

  get calls(): readonly DialInRequestConsumer[] {
    return this.#streams.calls;
  }

  /** The nodes that can send requests over this link. */
  get nodeIds(): readonly number[] {
    if (this.#known === undefined) return [];
    const nodeIds = [...this.#streams.nodeIds];
    return nodeIds.length > 0 ? nodeIds : [this.#known.nodeId];
  }

  /**
   * Starts or stops accepting requests. The link accepts none while the handlers are unavailable.
   */
  offer(isOffering: boolean): void {
    this.#isOffering = isOffering;
    if (!isOffering) this.#streams.stop();
    else if (this.#known !== undefined) this.#streams.start();
  }

  /** Stops accepting requests. The connection closes when the last request in flight ends. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#following?.cancel();
    await this.#streams.drain();
    this.#client.close();
    this.#opener.closeConnection();
  }

  async #run(): Promise<void> {
    await loadProtobufCodecs();
    let retries = 0;
    while (!this.#isClosed) {
      const { hasAnswered, problem } = await this.#follow();
      if (this.#isClosed) return;
      // If the node had responded on the stream that just ended, reconnect without reporting it as
      // lost, since proxies sometimes end healthy streams.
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
        const { cluster } = this.#owner;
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
        resolve({
          hasAnswered,
          problem: problem ?? describeLinkFailure(code, details, this.route),
        });
      });
    });
  }

  #take(known: KnownNodes): void {
    this.#known = known;
    this.#problem = undefined;
    if (this.#isOffering) this.#streams.start();
    this.#owner.onChange(this);
  }

  #lose(problem: string): void {
    this.#known = undefined;
    this.#problem = problem;
    this.#streams.stop();
    this.#owner.onChange(this);
  }
}
