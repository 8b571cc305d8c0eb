/** The calls of `stet.streams`, and steps that write drafts. */
import { DraftWriter, FinalRefusal } from "./draft-writer.ts";
import type {
  Draft,
  HandlerStream,
  StreamContext,
  StreamedStepOptions,
  StreamOptions,
} from "./stream-types.ts";

/** What the journal has of a streamed step. */
type Written<T> =
  | { readonly result: T; readonly draft: string; readonly messages: number }
  | { readonly refusal: string; readonly hasBegun: boolean };

type Call = <T>(method: string, parameter?: object) => Promise<T>;

export const JSON_SERDE = {
  contentType: "application/json",
  serialize: (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value)),
  deserialize: <T>(bytes: Uint8Array): T => JSON.parse(new TextDecoder().decode(bytes)) as T,
};

/** No stream has this offset, so a read from it changes nothing and never waits. */
const NO_OFFSET = "9000000000000000_0000000000000000";

/** The name of the streamed step that an attempt runs. */
const running = new WeakMap<StreamContext, string>();

/** The stream of a name, such as `chat/7`, or `@acme/chat/7` in a scope. */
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

/** The SDK fails an attempt that awaits twice at a time, and its error does not say why. */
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
      // A cancelled call still opens its writer. After a refusal, the open writer is another one.
      if (isCancelled(error)) await call("abandon");
      throw error;
    },
  );
  // The SDK does not stop a step that is cancelled, and the handler may go on for long.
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
    if ("refusal" in written) return await failForGood(context, name, written.refusal);
  } catch (error) {
    ending.abort(error);
    await call("abandon");
    throw error;
  }
  await call("commit", { draft: written.draft, messages: written.messages });
  return written.result;
}

/**
 * A restart from a prefix opens its writer again, and runs the step without waiting for that.
 * The stream answers any later call only after it has heard of the writer.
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
    // This also fails if the action has answered an abort with half a result.
    await writer.flush();
    return { result, draft, messages: writer.count };
  } catch (error) {
    const cause: unknown = writer.signal.aborted ? writer.signal.reason : error;
    // Another run would pay the model again, and get the same refusal.
    if (!(cause instanceof FinalRefusal)) throw cause;
    return { refusal: cause.message, hasBegun: draft !== undefined };
  } finally {
    writer.end();
  }
}

/** The SDK knows terminal errors by their class. It makes one when a step has no retry left. */
function failForGood(context: StreamContext, name: string, message: string): Promise<never> {
  const fail = () => Promise.reject(new Error(message));
  return context.run<never>(`${name}: refused`, fail, { maxRetryAttempts: 1 });
}
