import type { NodeRpcServiceName } from "#base/service-table";

/** A call as its handler sees it. */
export interface IncomingCall {
  /**
   * Runs the callback once if the caller gives up, times out or disconnects. The response is then
   * dropped. Replaces an earlier callback.
   */
  onAbandoned(callback: () => void): void;
  /**
   * Registers a backpressure hook, with which a handler can slow down. If the response has to wait
   * for capacity, `hold` is called with its size, and the function that `hold` returns is called
   * when the wait ends. Absent if responses never wait.
   */
  whileWaiting?(hold: (bytes: number) => () => void): void;
}

/**
 * Handles the calls of one service on this node. Payloads are opaque.
 *
 * A handler may take any amount of time. The payload is a view into a larger buffer, so a handler
 * that keeps a small part for long should copy it. An error's `code` and `details` reach the caller
 * unchanged. An error without a code arrives with the code `INTERNAL`. The response must never
 * change, since the transport does not copy a large one.
 *
 * @param fromNode node id of the caller; 0 for tools and for nodes that are not members yet
 */
export type NodeCallHandler = (
  payload: Uint8Array,
  fromNode: number,
  call: IncomingCall,
) => Promise<Uint8Array>;

export interface NodeCallOptions {
  /**
   * Milliseconds after which the call fails with `CALL_TIMED_OUT`. Without it there is no deadline,
   * but the call fails with `NODE_UNREACHABLE` as soon as the connection to the node is lost. The
   * transport adds a few of the round trips that it measures, so choose it as for a local network.
   */
  readonly timeoutMs?: number | undefined;
  /** Cancels the call, which fails with `CALL_ABANDONED`. The handler is notified. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Cancels the call when this upstream caller abandons its own call. It is far cheaper than a
   * signal.
   */
  readonly caller?: Pick<IncomingCall, "onAbandoned"> | undefined;
}

/** Request and reply between nodes, by service name. */
export interface NodeCalls {
  /** Registers the handler of a service. Registering a name twice is a bug. */
  register(service: NodeRpcServiceName, handler: NodeCallHandler): void;
  /**
   * Calls a service on a node, which may be this node.
   *
   * The handler runs at most once per call. After `NODE_UNREACHABLE`, `CALL_TIMED_OUT` and
   * `CALL_ABANDONED` it is unknown whether it ran.
   *
   * @param payload must never change, since it may still be queued when the call has failed
   * @throws ClusterError `NODE_UNREACHABLE`, `SERVICE_UNKNOWN`, `CALLER_REFUSED`, `CALL_TIMED_OUT`,
   *   `CALL_ABANDONED`, or `OVERLOADED` (too much is queued for the node, and the handler did not
   *   run). The handler's own error arrives as `ClusterError` if it has a cluster error code, else
   *   as `RemoteCallError`.
   */
  call(
    target: { readonly nodeId: number; readonly service: string },
    payload: Uint8Array,
    options: NodeCallOptions,
  ): Promise<Uint8Array>;
}

/**
 * Calls to nodes whose id is unknown, by address. Tools use them, and nodes that join through a
 * seed address.
 */
export interface NodeCallsByAddress {
  /**
   * Calls a service on whichever node answers at an address (`host:port`, or with `http://`).
   *
   * The connection is kept for a while. A target that belongs to another cluster refuses.
   *
   * @throws ClusterError like `NodeCalls.call`, or `CLUSTER_MISMATCH`, `PROTOCOL_MISMATCH`
   */
  callAddress(
    target: { readonly address: string; readonly service: string },
    payload: Uint8Array,
    options: NodeCallOptions & { readonly timeoutMs: number },
  ): Promise<Uint8Array>;
}

/** An error that a handler on another node threw, with a code that is not a cluster error code. */
export class RemoteCallError extends Error {
  override readonly name = "RemoteCallError";
  readonly code: string;
  readonly details: Readonly<Record<string, unknown>>;

  constructor(code: string, message: string, details: Readonly<Record<string, unknown>>) {
    super(message);
    this.code = code;
    this.details = details;
  }
}
