/**
 * Frees the SDK's core of an attempt when the SDK has ended its response.
 *
 * Each attempt has a core, a state machine in WebAssembly, which the SDK leaves to V8's next full
 * collection. Creating one takes time in proportion to those that are not freed yet: under load
 * they are thousands, and cost a third of a worker's CPU time.
 *
 * Users' code may outlive its attempt and still use the context. The SDK puts every core into one
 * final state when its stream closes, so the wrapper of a freed core points to a shared core in
 * that state. All this relies on private parts of the version that `fallback.ts` names.
 */
import { type Context, createEndpointHandler, service } from "@restatedev/restate-sdk";
import { requestInMemory } from "./memory-request.ts";

export interface SdkCore {
  __wbg_ptr: number;
  free(): void;
  get_response_head(): unknown;
  notify_error(message: string, stack: string): void;
  take_output(): unknown;
}

/** These are the protocol's messages for a call without input, each as its header and its body. */
const START_MESSAGE = ["0000000000000008", "0a01611201611801"];
const INPUT_MESSAGE = ["0400000000000002", "7200"];
const CLOSED = "Connection closed";

let watching: Promise<void> | undefined;
let closedCore: SdkCore | undefined;
let newestCore: SdkCore | undefined;

/** Lets `coreCreatedBy` see cores. If that fails, they are left to V8. */
export function watchCores(): Promise<void> {
  watching ??= runEmptyCall().then((core) => {
    if (typeof core?.__wbg_ptr !== "number") return;
    core.notify_error(CLOSED, CLOSED);
    core.take_output();
    closedCore = core;
    const prototype: SdkCore = Object.getPrototypeOf(core);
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
  if (closedCore === undefined || core.__wbg_ptr === closedCore.__wbg_ptr) return;
  core.free();
  core.__wbg_ptr = closedCore.__wbg_ptr;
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
