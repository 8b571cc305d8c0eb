/**
 * Implements `streamOf`: calls of the built-in service `stet.streams`, and steps that write drafts.
 */
import { DraftWriter, FinalRefusal } from "./draft-writer.ts";
import type {
  Draft,
  HandlerStream,
  StreamContext,
  StreamedStepOptions,
  StreamOptions,
} from "./stream-types.ts";

/** The journaled result of a streamed step. */
type Written<T> =
  | { readonly result: T; readonly draft: string; readonly messages: number }
  | { readonly refusal: string; readonly hasBegun: boolean };

type Call = <T>(method: string, parameter?: object) => Promise<T>;

export const JSON_SERDE = {
  contentType: "application/json",
  serialize: (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value)),
  deserialize: <T>(bytes: Uint8Array): T => JSON.parse(new TextDecoder().decode(bytes)) as T,
};

/** An offset that no stream has. A read from it returns at once, and changes nothing. */
const NO_OFFSET = "9000000000000000_0000000000000000";

/** The name of the streamed step that each context is running. */
const running = new WeakMap<StreamContext, string>();

/**
 * Returns a handler's access to the stream with a name such as `chat/7`, or `@acme/chat/7` in a
 * scope.
 */
export function streamOf<Message = unknown>(
  context: StreamContext,
  name: string,
  { url }: StreamOptions = {},
): HandlerStream<Message> {
  const serdes = { inputSerde: JSON_SERDE, outputSerde: JSON_SERDE };
  const call: Call = <T>(method: string, parameter = {}) => {
    const target = { service: "stet.streams", key: name, method };
    return context.genericCall<object, T>({ ...target, parameter, ...serdes });
  };
  return {
    run: async (step, action, options = {}) =>
      runAlone({ context, call, url: checkUrl(url), name: step, action }, options),
    append: (...messages) => call("append", messages),
    create: (settings) => call("create", settings),
    close: () => call("close"),
    delete: async () => void (await call("delete")),
    read: (offset) => call("read", { offset }),
    share: (grant) => call("share", grant),
  };
}

function checkUrl(url: string | undefined): string {
  if (url !== undefined && /^https?:\/\/[^@?#]+$/.test(url) && URL.canParse(url)) {
    return url.replace(/\/+$/, "");
  }
  const example = 'streamOf(context, name, { url: "http://localhost:8080" })';
  throw new TypeError(`A streamed step needs the address of Stet, as in ${example}`);
}

interface Step<Message, T> {
  readonly context: StreamContext;
  readonly call: Call;
  readonly url: string;
  readonly name: string;
  action(draft: Draft<Message>): Promise<T>;
}

/**
 * Runs a streamed step, and rejects a second concurrent step. The SDK would fail such an attempt
 * with an error that does not say why.
 */
async function runAlone<Message, T>(
  step: Step<Message, T>,
  options: StreamedStepOptions,
): Promise<T> {
  const { context, name } = step;
  const other = running.get(context);
  if (other !== undefined) {
    const advice = "await one after the other, or run each in an invocation of its own";
    throw new TypeError(`The streamed step "${name}" cannot run beside "${other}": ${advice}`);
  }
  running.set(context, name);
  try {
    return await runStep(step, options);
  } finally {
    running.delete(context);
  }
}

async function runStep<Message, T>(
  step: Step<Message, T>,
  { reset, keep, ...retries }: StreamedStepOptions,
): Promise<T> {
  const { context, call, name } = step;
  const { begin } = await call<{ begin: string }>("open", { reset, keep }).catch(
    async (error: Error) => {
      // If `open` was cancelled, the stream has still opened this step's writer, so abandon it. If
      // `open` was refused, do nothing: an open writer would belong to another step.
      if (isCancelled(error)) await call("abandon");
      throw error;
    },
  );
  // Use our own abort signal, since the SDK does not abort a cancelled step, and the handler may
  // keep running for a long time.
  const ending = new AbortController();
  const signal = AbortSignal.any([ending.signal, context.request().attemptCompletedSignal]);
  let written: Written<T>;
  try {
    const options = { ...retries, serde: JSON_SERDE };
    const write = () =>
      context.run<Written<T>>(name, () => writeDraft(step, begin, signal), options);
    written = await write();
    if ("refusal" in written && !written.hasBegun) {
      await untilWriterIsKnown(call);
      written = await write();
    }
    if ("refusal" in written) return await failTerminally(context, name, written.refusal);
  } catch (error) {
    ending.abort(error);
    await call("abandon");
    throw error;
  }
  await call("commit", { draft: written.draft, messages: written.messages });
  return written.result;
}

/**
 * Waits until the stream has opened this step's writer, by sending a dummy read that the stream
 * answers only afterwards. This is needed when an invocation is restarted from a journal prefix:
 * its step may run before the writer has been reopened.
 */
async function untilWriterIsKnown(call: Call): Promise<void> {
  await call("read", { offset: NO_OFFSET }).catch((error: Error) => {
    if (isCancelled(error)) throw error;
  });
}

function isCancelled(error: Error): boolean {
  return error.name === "CancelledError";
}

async function writeDraft<Message, T>(
  { url, action }: Step<Message, T>,
  begin: string,
  signal: AbortSignal,
): Promise<Written<T>> {
  const writer = new DraftWriter(url, signal);
  let draft: string | undefined;
  try {
    draft = await writer.begin(begin);
    const result = await action(writer);
    // `flush` also throws after an abort, in case the action has caught the abort and returned a
    // partial result.
    await writer.flush();
    return { result, draft, messages: writer.count };
  } catch (error) {
    const cause: unknown = writer.signal.aborted ? writer.signal.reason : error;
    // Record a final refusal as the result. A retry would repeat costly work, and be refused again.
    if (!(cause instanceof FinalRefusal)) throw cause;
    return { refusal: cause.message, hasBegun: draft !== undefined };
  } finally {
    writer.end();
  }
}

/**
 * Throws a terminal error. The SDK recognises those by their class, which is not imported here, but
 * creates one when a step has no retries left.
 */
function failTerminally(context: StreamContext, name: string, message: string): Promise<never> {
  const fail = () => Promise.reject(new Error(message));
  return context.run<never>(`${name}: refused`, fail, { maxRetryAttempts: 1 });
}
