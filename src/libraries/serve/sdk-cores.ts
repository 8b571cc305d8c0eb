/**
 * Frees the SDK's core of an attempt when the SDK has ended its response.
 *
 * Each attempt has a core, a state machine in WebAssembly, which the SDK leaves to V8's next full
 * collection. Creating one takes time in proportion to those that are not freed yet: under load
 * they are thousands, and cost a third of a worker's CPU time.
 *
 * Users' code may outlive its attempt and still use the context. So a freed core gets methods that
 * answer as a core does after its stream has closed. All this relies on private parts of the
 * version that `fallback.ts` names.
 */
import { type Context, createEndpointHandler, service } from "@restatedev/restate-sdk";
import { requestInMemory } from "./memory-request.ts";

export interface SdkCore {
  free(): void;
  get_response_head(): unknown;
}

/** These are the protocol's messages for a call without input, each as its header and its body. */
const START_MESSAGE = ["0000000000000008", "0a01611201611801"];
const INPUT_MESSAGE = ["0400000000000002", "7200"];
/** The core throws plain objects. */
const CLOSED = { code: 500, message: "Connection closed" };

let watching: Promise<void> | undefined;
let closedPrototype: object | undefined;
let newestCore: SdkCore | undefined;

/** Lets `coreCreatedBy` see cores. If that fails, they are left to V8. */
export function watchCores(): Promise<void> {
  watching ??= runEmptyCall().then((core) => {
    if (core === undefined) return;
    const prototype: SdkCore = Object.getPrototypeOf(core);
    const names = Object.getOwnPropertyNames(prototype);
    closedPrototype = Object.fromEntries(names.map((name) => [name, closedMethod(name)]));
    const original = prototype.get_response_head;
    // The SDK calls this once for each new core, before its request handler returns.
    prototype.get_response_head = function (this: SdkCore) {
      newestCore = this;
      return original.call(this);
    };
  });
  return watching;
}

/** Calls `handle`, and returns the core of the attempt that it has started, if any. */
export function coreCreatedBy(handle: () => void): SdkCore | undefined {
  newestCore = undefined;
  handle();
  return newestCore;
}

export function freeCore(core: SdkCore): void {
  if (closedPrototype === undefined) return;
  try {
    core.free();
  } catch {
    // A wrong argument of the handler has left the core locked. Its response must still end.
  }
  Object.setPrototypeOf(core, closedPrototype);
}

function closedMethod(name: string): () => unknown {
  if (/^(notify_|propose_|take_output$|free$)/.test(name)) return () => undefined;
  if (name.startsWith("is_")) return () => false;
  if (name === "last_command_index") return () => -1;
  return () => {
    throw CLOSED;
  };
}

/** Returns the core of a call to a private endpoint, since the SDK does not export the class. */
async function runEmptyCall(): Promise<SdkCore | undefined> {
  let core: SdkCore | undefined;
  const run = async (context: Context) => {
    core = (context as { coreVm?: SdkCore }).coreVm;
  };
  const services = [service({ name: "Empty", handlers: { run } })];
  await requestInMemory(createEndpointHandler({ services, logger: () => {} }), {
    url: "/invoke/Empty/run",
    headers: { "content-type": "application/vnd.restate.invocation.v6" },
    body: [Buffer.from([...START_MESSAGE, ...INPUT_MESSAGE].join(""), "hex")],
  });
  return core;
}
