/**
 * Decides whether the library can work with the installed SDK. It runs two calls in memory, which
 * use each private part of `sdk-internals.ts` as the loop does.
 */
import * as restate from "@restatedev/restate-sdk/fetch";
import { shortScheduler } from "#async/timers";
import { errorMessage } from "#base/error-message";
import {
  codecsOf,
  type Future,
  failByError,
  handlesOf,
  isTerminal,
  type Retry,
  requirePromiseMethods,
  SDK_VERSION,
  type Sdk,
  type SdkListener,
  type SdkPromise,
  takeOver,
  type Use,
  unknownSdkError,
} from "./sdk-internals.ts";

const TIMEOUT_MS = 30_000;
/** Other events, such as the end of the input, may come before the end of a run. */
const EVENTS_MAX = 5;
const END = "the end of the check";
/** This is a journal, as the protocol's messages: a call without input, whose run "a" gave 7. */
const JOURNAL = [
  "0000000000000008 0a01611201611803",
  "0400000000000002 7200",
  "0411000000000005 5801620161",
  "8011000000000007 08012a030a0137",
];

let hasBegun = false;
let refusal: unknown;

/**
 * Its first call starts the check, whose failure is an unhandled rejection, so that a process ends
 * at its start. If the process lives on, each later call throws that error.
 */
export function requireKnownSdk(): void {
  if (refusal !== undefined) throw refusal;
  if (hasBegun) return;
  requirePromiseMethods();
  hasBegun = true;
  void checkUnlessTested().catch((error: unknown) => {
    refusal = error;
    throw error;
  });
}

async function checkUnlessTested(): Promise<void> {
  // Neither workerd at its start nor jsdom can serve a request. Each call still checks the members.
  if (globalThis.navigator?.userAgent === "Cloudflare-Workers" || !("Request" in globalThis))
    return;
  // The SDK does not export its version, but names it in each response.
  const { headers } = await request("/health", async () => undefined);
  if (!headers.get("x-restate-server")?.endsWith(`/${SDK_VERSION}`)) await checkSdk();
}

/** @throws TypeError that names what the SDK does differently, and a version that works */
export async function checkSdk(): Promise<void> {
  for (const script of [runSteps, failAttempt]) {
    const probe = new Probe();
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    const timer = shortScheduler.after(TIMEOUT_MS, () => resolve(""));
    const run = async (context: restate.Context) => {
      await script(context, takeOver(context, probe), probe);
    };
    const stop = (error: unknown) => {
      if (errorMessage(error) !== END) reject(error);
      throw error;
    };
    request("/invoke/Check/run", (context) => run(context).catch(stop))
      .then((response) => response.text())
      .then(resolve, reject);
    try {
      probe.expect((await promise).includes(`${END}!`), "end a call");
    } catch (error) {
      const message = errorMessage(error);
      throw message.startsWith("stet-library") ? error : unknownSdkError(message);
    } finally {
      timer.cancel();
    }
  }
}

function request(path: string, run: (context: restate.Context) => Promise<void>) {
  const asTerminalError = (error: unknown) =>
    error instanceof RangeError ? new restate.TerminalError(END) : undefined;
  const service = restate.service({
    name: "Check",
    handlers: { run },
    options: { asTerminalError },
  });
  const handler = restate.createEndpointHandler({ services: [service], logger: () => undefined });
  const bytes = JOURNAL.join("").match(/\w\w/g) ?? [];
  const body = Uint8Array.from(bytes, (byte) => Number.parseInt(byte, 16));
  const headers = { "content-type": "application/vnd.restate.invocation.v6" };
  return handler(new Request(`http://localhost${path}`, { method: "POST", headers, body }));
}

/** Stands in for the loop, and notes what the SDK tells it. */
class Probe implements SdkListener {
  awaited: SdkPromise | undefined;
  lastUse: Use = {};
  refusal: Error | undefined;
  readonly announced = new Set<number>();
  readonly ends = new Map<number, Retry | undefined>();

  onAwait(promise: SdkPromise): void {
    this.awaited = promise;
  }

  refuseWrite(use: Use): Error | undefined {
    this.lastUse = use;
    return this.refusal;
  }

  onRun(handle: number): void {
    this.announced.add(handle);
  }

  onRunEnd(handle: number, retry?: Retry): void {
    this.ends.set(handle, retry);
  }

  expect(holds: boolean, action: string): void {
    if (!holds) throw unknownSdkError(`it does not ${action} as expected`);
  }

  /** Awaits a promise of the SDK, which has to come here instead of waiting by itself. */
  watch(given: Promise<unknown>) {
    const outcome = given.catch((error: unknown) => error);
    const promise = given as unknown as SdkPromise;
    this.expect(this.awaited === promise, "wait for a promise");
    const future = promise.unresolvedFuture() as Future;
    return { promise, outcome, future, handle: handlesOf(future)[0] as number };
  }
}

async function runSteps(context: restate.Context, sdk: Sdk, probe: Probe): Promise<void> {
  const { defaultSerde, journalValueCodec } = codecsOf(context);
  probe.expect(defaultSerde === restate.serde.json && !!journalValueCodec, "keep its codecs");
  probe.expect(isTerminal(context, new RangeError(END)), "keep asTerminalError");
  probe.expect(sdk.isReplaying(), "report a replay");
  const old = probe.watch(context.run("a", () => 0));
  const progress = sdk.progress([old.future], new Set());
  probe.expect(progress === "completed" && sdk.isCompleted(old.handle), "read a journal");
  await old.promise.tryComplete();
  probe.expect(old.promise.unresolvedFuture() === null, "complete a promise");
  probe.expect((await old.outcome) === 7 && probe.announced.size === 0, "replay a run");

  const fail = () => Promise.reject(new Error("failed"));
  for (const options of [{ maxRetryAttempts: 1 }, {}]) {
    const { future, handle } = probe.watch(context.run("b", fail, options));
    const due = new Set<number>();
    probe.expect(sdk.progress([future], due) === "waiting" && due.has(handle), "ask for a run");
    probe.expect(probe.announced.has(handle) && !sdk.isReplaying(), "announce a run");
    sdk.startRun(handle);
    for (let left = EVENTS_MAX; left > 0 && !probe.ends.has(handle); left--) await sdk.nextEvent();
    const retry = probe.ends.get(handle);
    const message = "maxRetryAttempts" in options ? undefined : "failed";
    probe.expect(probe.ends.has(handle) && retry?.message === message, "report a failed run");
    retry?.giveUp();
  }

  const sleep = probe.watch(context.sleep(1));
  probe.expect(sdk.isSleep(sleep.handle) && !sdk.isCompleted(sleep.handle), "start a sleep");
  sleep.promise.tryCancel();
  probe.expect((await sleep.outcome) instanceof restate.CancelledError, "cancel a promise");
  context.genericSend({ service: "Check", method: "run", parameter: new Uint8Array() });
  probe.expect(probe.lastUse.isOneWay === true, "name its writes");
  await sdk.flush();
  failByError(context, ({ message }) => `${message}!`);
  throw new restate.TerminalError(END);
}

/** A refused write must leave the attempt open, so that the loop can end it with its own error. */
async function failAttempt(context: restate.Context, sdk: Sdk, probe: Probe): Promise<void> {
  probe.refusal = new Error("refused");
  void context.sleep(1);
  const event = sdk.nextEvent();
  sdk.wake();
  await event;
  sdk.failAttempt(new Error(`${END}!`));
  await new Promise(() => undefined);
}
