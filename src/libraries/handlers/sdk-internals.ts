/**
 * Everything that this folder uses of the SDK's private parts. The SDK waits for each promise in a
 * loop of its own, and two of those fail side by side. So `takeOver` replaces that method on one
 * context, and shows its journal's writes to the caller. No other file may do either.
 */
import {
  type JournalValueCodec,
  RestateError,
  RestatePromise,
  type Serde,
} from "@restatedev/restate-sdk/fetch";
import { RetryableError, TerminalError } from "./errors.ts";

/** The tests run with this version. `sdk-check.ts` tries any other when a process starts. */
export const SDK_VERSION = "1.18.4";

/** The handles of results in the SDK's core, as a tree of combinators. */
export type Future = { readonly Single: number } | { readonly [combinator: string]: Future[] };

export interface SdkPromise {
  /** Returns null once the promise needs nothing more from the journal. */
  unresolvedFuture(): Future | null;
  /** Takes the results that the core has read. It reads no further ones. */
  tryComplete(): Promise<void>;
  tryCancel(): void;
}

interface Core {
  do_progress(future: Future): string | { readonly ExecuteRun?: number };
  is_completed(handle: number): boolean;
  notify_error(message: string, stack: string): void;
  propose_run_completion_failure(handle: number, failure: object): void;
  propose_run_completion_failure_transient_with_delay_override(...parameters: unknown[]): void;
}

interface Executor {
  doProgress(promise: SdkPromise): Promise<void>;
  errorCallback(error: unknown): void;
  readonly outputPump: { awaitNextProgress(): Promise<void> };
  readonly runClosuresTracker: { executeRun(handle: number): void };
  readonly externalProgressChannel: { awaitNext(): Promise<void>; signal(): void };
}

interface PrivateContext {
  coreVm: Core;
  readonly promisesExecutor: Executor;
  abortAttempt(error: unknown, ...others: unknown[]): void;
  isProcessing(): boolean;
}

const PROMISE_METHODS = ["unresolvedFuture", "tryComplete", "tryCancel"];
const CONTEXT_METHODS = [
  "abortAttempt",
  ...["do_progress", "is_completed", "notify_error", "sys_run", "sys_end"].map(
    (name) => `coreVm.${name}`,
  ),
  "coreVm.sys_sleep",
  "coreVm.sys_write_output_failure",
  "coreVm.propose_run_completion_failure",
  "coreVm.propose_run_completion_failure_transient",
  "isProcessing",
  "promisesExecutor.doProgress",
  "promisesExecutor.errorCallback",
  "promisesExecutor.outputPump.awaitNextProgress",
  "promisesExecutor.runClosuresTracker.executeRun",
  "promisesExecutor.externalProgressChannel.awaitNext",
  "promisesExecutor.externalProgressChannel.signal",
].map((path) => path.split("."));

/** These writes give the handler nothing to await. */
const ONE_WAY = /^sys_(set_state|clear_|send|complete_(awakeable|signal)|cancel)/;
/** These methods of the core take a terminal error as their last parameter. */
const FINAL_FAILURES = new Set(["sys_write_output_failure", "propose_run_completion_failure"]);
const CODE_MAX = 65_535;
/** This key of an error's metadata marks it for `readTransient`, which removes it. */
const BY_POLICY = "stet.by-policy";

/** Something that a handler does with its context. A mere await has no member. */
export interface Use {
  readonly isOneWay?: boolean;
  readonly isEnd?: boolean;
}

/** The failure of a run, which may end the attempt. */
export interface Retry {
  readonly message: string;
  /** Fails the attempt, with this text after the message. */
  report(more: string): void;
  /** Records the failure as terminal instead. */
  giveUp(): void;
}

/** What the SDK does with a context, as far as the loop has to know. */
export interface SdkListener {
  onAwait(promise: SdkPromise): void;
  /**
   * Returns the error that forbids a write, if there is one. The SDK then writes nothing, and gives
   * the handler a promise that never ends.
   */
  refuseWrite(use: Use): Error | undefined;
  /** The handler has announced a run whose result the journal lacks. */
  onRun(handle: number): void;
  onRunEnd(handle: number, retry?: Retry): void;
}

export interface Sdk {
  /** Reads the journal up to the first result that is awaited. It lists the runs that may start. */
  progress(futures: Future[], runs: Set<number>): "completed" | "cancelled" | "waiting";
  isCompleted(handle: number): boolean;
  isSleep(handle: number): boolean;
  isReplaying(): boolean;
  startRun(handle: number): void;
  flush(): Promise<void>;
  /** Resolves when input has arrived, a run has ended, or `wake` was called. */
  nextEvent(): Promise<void>;
  wake(): void;
  failAttempt(error: unknown): void;
}

/** @throws TypeError if the SDK's promises lack a method that the loop calls */
export function requirePromiseMethods(): void {
  const paths = PROMISE_METHODS.map((name) => [name]);
  requireMethods(RestatePromise.resolve(undefined), paths);
}

/** Returns true for a test's stand-in. Libraries of mocks make each of its members a function. */
export function isMock(context: object): boolean {
  const { coreVm, promisesExecutor } = context as Partial<PrivateContext>;
  return typeof coreVm !== "object" && typeof promisesExecutor !== "object";
}

/** @throws TypeError if the context is not that of a supported SDK */
export function takeOver(given: object, listener: SdkListener): Sdk {
  requireMethods(given, CONTEXT_METHODS);
  const context = given as PrivateContext;
  const { coreVm: core, promisesExecutor: executor, abortAttempt } = context;
  const sleeps = new Set<number>();
  let refusal: Error | undefined;
  executor.doProgress = async (promise) => listener.onAwait(promise);
  context.abortAttempt = (error, ...others) => {
    if (error !== refusal) abortAttempt.call(context, error, ...others);
  };
  const write = (name: string, call: () => unknown) => {
    const isEnd = name === "sys_end" || name.startsWith("sys_write_output");
    const error = listener.refuseWrite({ isOneWay: ONE_WAY.test(name), isEnd });
    refusal = error ?? refusal;
    if (error !== undefined) throw error;
    const result = call() as { readonly handle: number; readonly replayed: boolean };
    if (name === "sys_sleep") sleeps.add(result as unknown as number);
    if (name === "sys_run" && !result.replayed) listener.onRun(result.handle);
    return result;
  };
  context.coreVm = new Proxy(core, {
    get(_, name: string) {
      const member: unknown = Reflect.get(core, name);
      if (typeof member !== "function") return member;
      return (...parameters: unknown[]) => {
        if (FINAL_FAILURES.has(name)) parameters.push(recordable(parameters.pop() as SdkFailure));
        const call = (): unknown => member.apply(core, parameters);
        if (name.startsWith("sys_")) return write(name, call);
        if (!name.startsWith("propose_run_completion")) return call();
        const handle = parameters[0] as number;
        if (!name.includes("transient")) {
          listener.onRunEnd(handle);
          return call();
        }
        const { failure, isOnlyAttempt, report } = readTransient(core, name, parameters);
        const giveUp = () => core.propose_run_completion_failure(handle, failure);
        const retry = isOnlyAttempt ? undefined : { message: failure.message, report, giveUp };
        listener.onRunEnd(handle, retry);
        return isOnlyAttempt ? report("") : undefined;
      };
    },
  });
  return {
    progress(futures, runs) {
      const future = futures.length === 1 ? (futures[0] as Future) : { FirstCompleted: futures };
      for (;;) {
        const answer = core.do_progress(future);
        if (answer === "AnyCompleted") return "completed";
        if (answer === "CancelSignalReceived") return "cancelled";
        if (answer === "WaitExternalProgress") return "waiting";
        if (typeof answer === "string" || answer.ExecuteRun === undefined)
          throw unknownSdkError(`its core answers ${JSON.stringify(answer)}`);
        runs.add(answer.ExecuteRun);
      }
    },
    isCompleted: (handle) => core.is_completed(handle),
    isReplaying: () => !context.isProcessing(),
    isSleep: (handle) => sleeps.has(handle),
    startRun: (handle) => executor.runClosuresTracker.executeRun(handle),
    flush: () => executor.outputPump.awaitNextProgress(),
    nextEvent: () => executor.externalProgressChannel.awaitNext(),
    wake: () => executor.externalProgressChannel.signal(),
    failAttempt: (error) => executor.errorCallback(error),
  };
}

export interface SdkFailure {
  readonly code: number;
  readonly message: string;
  readonly metadata: readonly { readonly key: string; readonly value: string }[];
}

/** An error may have another protocol's code, such as -32602 or "ENOENT", which breaks the core. */
function recordable({ code, message, metadata }: SdkFailure): SdkFailure {
  return {
    code: Number.isInteger(code) && code >= 0 && code <= CODE_MAX ? code : 500,
    message,
    metadata: metadata.map(({ key, value }) => ({ key, value: String(value) })),
  };
}

/** Makes the SDK write a failed result as one Error message, which has this as its stack trace. */
export function failByError(given: object, stackOf: (failure: SdkFailure) => string): void {
  const context = given as PrivateContext;
  const core = context.coreVm;
  const replaced: Record<string | symbol, unknown> = {
    sys_write_output_failure(failure: SdkFailure) {
      replaced["sys_end"] = () => undefined;
      core.notify_error(failure.message, stackOf(recordable(failure)));
    },
  };
  context.coreVm = new Proxy(core, { get: (_, name) => replaced[name] ?? Reflect.get(core, name) });
}

/** The option `asTerminalError` can make any error terminal. */
export function isTerminal(context: object, error: unknown): boolean {
  const { asTerminalError } = context as { asTerminalError?(error: unknown): TerminalError };
  return error instanceof TerminalError || asTerminalError?.(error) !== undefined;
}

/** The SDK's build for workerd does not export `PauseError`. */
export function isPause(error: unknown): boolean {
  return error instanceof RestateError && error.name === "PauseError";
}

/** The options of the endpoint can set both, and nothing public tells a handler of those. */
export function codecsOf(context: object) {
  return context as { defaultSerde: Serde<unknown>; journalValueCodec: JournalValueCodec };
}

export function handlesOf(future: Future): number[] {
  const [part] = Object.values<number | Future[]>(future);
  return typeof part === "number" ? [part] : (part ?? []).flatMap(handlesOf);
}

/** Returns an error that leaves the delay to the handler's policy, whatever the step's options. */
export function retryByPolicy(message: string): RetryableError {
  return new RetryableError(message, { metadata: { [BY_POLICY]: "" } });
}

/**
 * Reads the parameters of a run's failure that may be retried. The SDK passes the failure as an
 * object, and before 1.18 as a message and a stack trace.
 */
function readTransient(core: Core, name: string, parameters: unknown[]) {
  const given = parameters[1] as SdkFailure | string;
  const isText = typeof given === "string";
  const whole = recordable(isText ? { code: 500, message: given, metadata: [] } : given);
  const failure = { ...whole, metadata: whole.metadata.filter(({ key }) => key !== BY_POLICY) };
  const [duration, policy, attemptsMax] = parameters.slice(isText ? 3 : 2);
  const bounds = policy as { max_attempts?: number; max_duration?: number } | undefined;
  const report = (more: string) => {
    const message = failure.message + more;
    const sent = isText ? message : { ...given, ...failure, message };
    if (failure.metadata.length === whole.metadata.length)
      return Reflect.get(core, name).apply(core, parameters.with(1, sent));
    // From 1.18, the SDK would request the step's own delay.
    const maxMs = bounds?.max_duration === undefined ? undefined : BigInt(bounds.max_duration);
    const all = [parameters[0], sent, duration, undefined, undefined, maxMs];
    return core.propose_run_completion_failure_transient_with_delay_override(...all);
  };
  // The core makes the failure of a run's only attempt terminal.
  return { failure, report, isOnlyAttempt: (bounds?.max_attempts ?? attemptsMax) === 1 };
}

function requireMethods(owner: object, paths: readonly (readonly string[])[]): void {
  for (const path of paths) {
    let member: unknown = owner;
    for (const name of path) member = (member as Record<string, unknown> | undefined)?.[name];
    if (typeof member !== "function") throw unknownSdkError(`it has no ${path.join(".")}`);
  }
}

export function unknownSdkError(problem: string): TypeError {
  return new TypeError(
    `stet-library does not know this version of @restatedev/restate-sdk: ${problem}. ` +
      `Install version ${SDK_VERSION}, or update stet-library`,
  );
}
