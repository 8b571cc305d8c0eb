/** Calls `onError`, also for an input that the SDK refuses before the handler starts. */
import type { HooksProvider, Request } from "@restatedev/restate-sdk/fetch";
import { shortScheduler } from "#async/timers";
import { TerminalError } from "./errors.ts";
import type { JobOptions } from "./job-options.ts";

const REPORT_MS_MAX = 5_000;
const started = new WeakSet<Request>();

/** Neither an error of the hook nor its silence changes the job. */
export async function callHook(hook: () => unknown, { id, target }: Request): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = shortScheduler.after(REPORT_MS_MAX, resolve);
  try {
    await Promise.race([hook(), promise]);
  } catch (problem) {
    // biome-ignore lint/suspicious/noConsole: the library has no other log here
    console.warn("%s", `[stet] ${target} ${id}: onError has failed`, problem);
  }
  timer.cancel();
}

/** From here on, the job reports its errors itself. */
export function noteStart(request: Request): void {
  started.add(request);
}

/** Returns a hook of the SDK, since nothing else of the library runs for a refused input. */
export function reportingRefusals(onError: NonNullable<JobOptions["onError"]>): HooksProvider {
  return ({ request }) => ({
    interceptor: {
      handler: (next) =>
        next().catch(async (error: unknown) => {
          const isRefusal = !started.has(request) && error instanceof TerminalError;
          if (!isRefusal || request.attemptHeaders.has("stet-replay-check")) throw error;
          const { service, handler } = request.target;
          const names = { invocationId: request.id, service, handler, step: undefined };
          await callHook(() => onError(error, { ...names, attempt: 1, isFinal: true }), request);
          throw error;
        }),
    },
  });
}
