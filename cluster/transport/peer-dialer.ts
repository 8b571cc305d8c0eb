import type { ScheduledCall } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { DialDeadline } from "./dial-deadline.ts";
import {
  type DialedStreamEvents,
  type DialOptions,
  dialNodeStream,
  type NodeStream,
  normalizeDialAddress,
} from "./grpc.ts";
import { createHello, findHelloMismatch, type Hello, type LinkPurpose } from "./hello.ts";
import type { SharedLinkDependencies } from "./link-environment.ts";
import { DialedRaftStream } from "./raft-stream.ts";

/** The outbound streams to a peer. Each has a separate connection. */
export interface PeerStreams {
  readonly raft: NodeStream;
  /** Only a peer that takes no calls on the Raft stream has this one. */
  readonly calls: NodeStream | undefined;
}

export interface PeerDialerEvents {
  /** Returns an error if the node that responded is not the expected peer, else `undefined`. */
  check(hello: Hello): ClusterError | undefined;
  onOpen(streams: PeerStreams): void;
  onCalls(bytes: Uint8Array): void;
  /** Called when an open connection has broken or was dropped. */
  onLost(error: ClusterError): void;
  /** Called when a connection attempt has failed. The next attempt follows after a delay. */
  onFailed(error: ClusterError): void;
}

const DELAY_MS_MIN = 50;
const DELAY_MS_MAX = 1000;
const DELAY_GROWTH = 1.5;

type Dial = (options: DialOptions, events: DialedStreamEvents) => NodeStream;

/**
 * Keeps the streams to one peer open.
 *
 * | state   | on                    | next                                   |
 * |---------|-----------------------|----------------------------------------|
 * | waiting | delay over, `hurry`   | dialing                                |
 * | dialing | the greetings fit     | open                                   |
 * | dialing | an end, the deadline  | waiting                                |
 * | open    | an end of either      | dialing                                |
 * | open    | `reset`               | waiting                                |
 * | any     | `close`               | closed                                 |
 */
export class PeerDialer {
  readonly #environment: SharedLinkDependencies;
  readonly #events: PeerDialerEvents;
  readonly #nodeId: number;
  #deadline: DialDeadline;
  #error: string | undefined;
  #address: string;
  #state: "waiting" | "dialing" | "open" | "closed" = "waiting";
  #streams = new Map<LinkPurpose, NodeStream>();
  #timer: ScheduledCall | undefined;
  #failures = 0;
  /** The number of the current attempt, used to ignore late events of earlier attempts. */
  #attempt = 0;

  constructor(
    environment: SharedLinkDependencies,
    target: { readonly nodeId: number; readonly address: string },
    events: PeerDialerEvents,
  ) {
    this.#environment = environment;
    this.#nodeId = target.nodeId;
    this.#address = target.address;
    this.#events = events;
    this.#deadline = new DialDeadline(environment);
  }

  /** Why the last attempt failed. Undefined once an attempt has succeeded. */
  get error(): string | undefined {
    return this.#error;
  }

  /** The round trip that the last successful attempt has seen. */
  get greetingMs(): number {
    return this.#deadline.greetingMs;
  }

  get address(): string {
    return this.#address;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** True before the first connection attempt, and after `retire`. */
  get isUnused(): boolean {
    return this.#state === "waiting" && this.#timer === undefined;
  }

  get isDialing(): boolean {
    return this.#state === "dialing";
  }

  /**
   * Connects immediately instead of after the backoff delay. Does nothing if already connecting or
   * connected.
   */
  hurry(): void {
    if (this.#state !== "waiting") return;
    this.#timer?.cancel();
    this.#failures = 0;
    this.#dial();
  }

  /** Changes the peer's address, and reconnects if the dialer is in use. */
  moveTo(address: string): void {
    if (normalizeDialAddress(address) === normalizeDialAddress(this.#address)) return;
    this.#address = address;
    if (!this.isUnused) this.restart();
  }

  /** Drops the connection and reconnects immediately. */
  restart(): void {
    if (this.#state === "closed") return;
    this.reset();
    this.hurry();
  }

  /**
   * Starts over after failed attempts, since the peer has restarted. The attempt under way may wait
   * for the peer's old address, with a deadline that has grown while the peer was away.
   */
  forgetFailures(): void {
    if (this.#error === undefined || this.isUnused) return;
    this.reset();
    this.#deadline = new DialDeadline(this.#environment);
    this.hurry();
  }

  /** Drops the connection; the next attempt follows after a delay. */
  reset(): void {
    if (this.#state === "closed" || this.#state === "waiting") return;
    const wasOpen = this.#state === "open";
    this.#drop();
    this.#wait();
    if (wasOpen) this.#events.onLost(unreachableError(this.#address, "the connection was dropped"));
  }

  /** Closes the connection and returns to the unused state. `hurry` opens it again. */
  retire(): void {
    this.#drop();
    this.#state = "waiting";
    this.#timer = undefined;
    this.#failures = 0;
  }

  /** Drops the connection permanently. */
  close(): void {
    this.#drop();
    this.#state = "closed";
  }

  #dial(): void {
    this.#state = "dialing";
    this.#attempt++;
    this.#deadline.start((reason) => this.#end(unreachableError(this.#address, reason)));
    const { clock } = this.#environment;
    this.#open("raft", (options, events) => new DialedRaftStream(options, events, clock));
  }

  #open(purpose: LinkPurpose, dial: Dial): void {
    const attempt = this.#attempt;
    const hello = createHello(this.#environment.identity(), this.#nodeId);
    const { security, hosts } = this.#environment;
    const { addressMs } = this.#deadline;
    const stream = dial(
      { address: this.#address, purpose, hello, security, hosts, addressMs },
      {
        onStep: (step) => {
          if (attempt === this.#attempt) this.#deadline.step(step);
        },
        onOpen: (answer) => {
          if (attempt === this.#attempt) this.#greet(purpose, answer);
        },
        onMessage: (bytes) => {
          if (attempt === this.#attempt) this.#events.onCalls(bytes);
        },
        onEnd: (error) => {
          if (attempt === this.#attempt) this.#end(error);
        },
      },
    );
    this.#streams.set(purpose, stream);
  }

  /** Opens the second stream, which a peer of an earlier version needs. */
  async #openCalls(attempt: number): Promise<void> {
    try {
      const grpc = await this.#environment.grpc();
      if (attempt !== this.#attempt) return;
      this.#open("calls", (options, events) => dialNodeStream(grpc, options, events));
    } catch (cause) {
      if (attempt === this.#attempt) this.#end(unreachableError(this.#address, String(cause)));
    }
  }

  #greet(purpose: LinkPurpose, hello: Hello): void {
    const own = this.#environment.identity();
    const attempt = this.#attempt;
    const mismatch = findHelloMismatch(own, hello, purpose) ?? this.#events.check(hello);
    if (attempt !== this.#attempt) return;
    if (mismatch !== undefined) {
      const { code, message } = mismatch;
      const fields = { address: this.#address, nodeId: this.#nodeId, code, reason: message };
      const key = `answers ${this.#address} ${code}`;
      this.#environment.warnings.warn(
        key,
        "A different node answered at the peer's address",
        fields,
      );
      this.#end(unreachableError(this.#address, mismatch.message));
      return;
    }
    this.#environment.hosts.noteReported(hello.sightings ?? []);
    if (purpose === "raft" && !hello.sharesStream) {
      void this.#openCalls(attempt);
      return;
    }
    this.#deadline.succeed();
    this.#error = undefined;
    this.#state = "open";
    this.#failures = 0;
    this.#events.onOpen({
      raft: this.#streams.get("raft") as NodeStream,
      calls: this.#streams.get("calls"),
    });
  }

  #end(error: ClusterError): void {
    const wasOpen = this.#state === "open";
    this.#drop();
    if (wasOpen) {
      this.#dial();
      this.#events.onLost(error);
    } else {
      const isRefusal = error.code !== "NODE_UNREACHABLE";
      this.#error = isRefusal ? `Refused at ${this.#address}: ${error.message}` : error.message;
      this.#wait();
      this.#events.onFailed(error);
    }
  }

  #wait(): void {
    this.#state = "waiting";
    const delayMs = Math.min(DELAY_MS_MIN * DELAY_GROWTH ** this.#failures++, DELAY_MS_MAX);
    // Add up to 20 % of jitter, so that nodes that lost their connection do not retry in lockstep.
    const jitterMs = this.#environment.random.nextBelow(Math.ceil(delayMs / 5));
    this.#timer = this.#environment.scheduler.after(delayMs + jitterMs, () => this.#dial());
  }

  #drop(): void {
    this.#attempt++;
    this.#timer?.cancel();
    this.#deadline.cancel();
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    for (const stream of streams) stream.destroy();
  }
}

/** Creates the `NODE_UNREACHABLE` error for a node or address. */
export function unreachableError(target: string, reason: string): ClusterError {
  return new ClusterError("NODE_UNREACHABLE", `No connection to ${target}: ${reason}`, {
    details: { target },
  });
}
