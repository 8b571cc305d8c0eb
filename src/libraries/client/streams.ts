/** Implements `streamOf`: a handler's calls of the built-in service `stet.streams`. */
import { runAlone, wait } from "./operation.ts";
import { RETRY_OPTIONS, warnOfUnknown } from "./options.ts";
import type { HandlerStream, RunStep, StreamContext, StreamOptions } from "./stream-types.ts";
import { streamCall, streamedStep } from "./streamed-step.ts";

/** The name of the streamed step that each context is running. */
const running = new WeakMap<StreamContext, string>();

/**
 * Returns a handler's access to the stream with a name such as `chat/7`, or `@acme/chat/7` in a
 * scope.
 */
export function streamOf<Message = unknown>(
  context: StreamContext,
  stream: string,
  options: StreamOptions = {},
): HandlerStream<Message> {
  warnOfUnknown(options, "streamOf", "url");
  const { url } = options;
  const call = <T>(method: string, parameter?: object) =>
    context.genericCall<object, T>(streamCall(stream, method, parameter));
  return {
    run: async (name, action, { reset, keep, ...retries } = {}) => {
      warnOfUnknown(retries, "A streamed step", `keep, reset, ${RETRY_OPTIONS}`);
      // The SDK would fail the attempt with an error that does not say why.
      const other = running.get(context);
      if (other !== undefined) {
        const advice = "await one after the other, or run each in an invocation of its own";
        throw new TypeError(`The streamed step "${name}" cannot run beside "${other}": ${advice}`);
      }
      running.set(context, name);
      const run: RunStep = (step, write, serde) =>
        wait(context.run(step, () => write(0), { ...retries, serde }));
      try {
        const step = { context, stream, url, name, action, run };
        return await runAlone(streamedStep(step, { reset, keep }));
      } finally {
        running.delete(context);
      }
    },
    append: (...messages) => call("append", messages),
    create: (settings) => call("create", settings),
    close: () => call("close"),
    delete: async () => void (await call("delete")),
    read: (offset) => call("read", { offset }),
    share: (grant) => call("share", grant),
  };
}
