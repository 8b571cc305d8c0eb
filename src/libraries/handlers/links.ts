/** Approvals and callbacks: a handler waits until somebody uses a signed link. */
import { type Context, type Duration, RestatePromise } from "@restatedev/restate-sdk/fetch";
import { errorMessage } from "#base/error-message";
import { JSON_SERDE, JSON_SERDES } from "#libraries/client/json-serde";
import { type Operation, wait } from "#libraries/client/operation";
import { printDuration } from "./checks.ts";
import { TerminalError } from "./errors.ts";
import type { Job } from "./job.ts";
import { refuseUnknownIn } from "./order.ts";

/** A question with a link for each answer. Whoever has a link can give that answer. */
export interface ApprovalRequest<Choice extends string = string> {
  readonly title: string;
  readonly links: Readonly<Record<Choice, string>>;
  readonly expiresAt: string;
}

export type ApprovalOptions<Choice extends string> = {
  /** The heading of the page that a link opens. Stet shortens it to 200 bytes. */
  readonly title: string;
  /** The labels of the buttons, of up to 500 bytes each. */
  readonly choices: readonly [Choice, ...Choice[]];
  /** The links expire after this time, and the approval returns undefined. At most 366 days. */
  readonly timeout: Duration;
  /** Delivers the request outside Stet, for example by mail. It runs as a step. */
  readonly send?: NoInfer<(request: ApprovalRequest<Choice>) => unknown>;
  /**
   * Delivers the request with the context: by state, a send or `stream.append`. It runs again in
   * each replay, and must not await anything.
   */
  readonly show?: NoInfer<(request: ApprovalRequest<Choice>) => unknown>;
} & ({ readonly send: unknown } | { readonly show: unknown });

export interface CallbackOptions<T> {
  /** The URL expires after this time, and the callback returns undefined. At most 366 days. */
  readonly timeout: Duration;
  /** Gives the URL to the system that will POST its JSON there. It runs as a step. */
  readonly send: (url: string) => unknown;
  /** Checks the body. If it throws, the callback fails with a terminal error of the code 400. */
  readonly parse?: (body: unknown) => T;
  /** The largest body, up to 1 MiB. The default is 64 KiB. */
  readonly maxBytes?: number;
}

export function* approval<Choice extends string>(
  context: Context,
  { title, choices, timeout, send, show, ...others }: ApprovalOptions<Choice>,
  job?: Job,
): Operation<Choice | undefined> {
  refuseUnknownIn(context, others, "An approval", "title, choices, timeout, send, show");
  if ((send ?? show) === undefined || choices.length === 0) {
    throw new TypeError("An approval needs choices, and send or show");
  }
  const buttons = choices.map((choice) => ({ title, value: choice, button: choice }));
  const { urls, expiresAt, answered } = yield* createLinks(context, timeout, buttons);
  const links = Object.fromEntries(choices.map((choice, index) => [choice, urls[index]]));
  const request = { title, links, expiresAt } as ApprovalRequest<Choice>;
  const shown = show?.(request);
  // Nothing awaits an async `show`, so its failure would end the whole process.
  if (shown instanceof Promise) shown.catch((error) => context.console.error("show failed", error));
  if (send !== undefined) yield* deliver(job ?? context, "send the approval", () => send(request));
  const answer = yield* wait(answered);
  if (answer === undefined) return undefined;
  const choice = choices.find((each) => each === answer.value);
  if (choice !== undefined) return choice;
  throw new TerminalError("The approval was resolved with none of its choices", { errorCode: 400 });
}

export function* callback<T>(
  context: Context,
  { timeout, send, parse = (body) => body as T, maxBytes, ...others }: CallbackOptions<T>,
  job?: Job,
): Operation<T | undefined> {
  refuseUnknownIn(context, others, "A callback", "timeout, send, parse, maxBytes");
  const link = { from_body: true, max_bytes: maxBytes };
  const { urls, answered } = yield* createLinks(context, timeout, [link]);
  yield* deliver(job ?? context, "send the callback's URL", () => send(urls[0] as string));
  const answer = yield* wait(answered);
  try {
    return answer && parse(answer.value);
  } catch (error) {
    // A retry would parse the same body again.
    const message = `The body of the callback is wrong: ${errorMessage(error)}`;
    throw new TerminalError(message, { errorCode: 400 });
  }
}

/** Makes links to one new awakeable. `answered` has its value, or undefined after the timeout. */
function* createLinks(context: Context, timeout: Duration, links: readonly object[]) {
  const expiresIn = printDuration(timeout, "timeout");
  const { id, promise } = context.awakeable<unknown>(JSON_SERDE);
  const calls = links.map((link) =>
    context.genericCall<object, { url?: string; expires_at: string }>({
      service: "stet.links",
      method: "resolve",
      parameter: { awakeable: id, expires_in: expiresIn, ...link },
      ...JSON_SERDES,
    }),
  );
  const made = yield* wait(RestatePromise.all(calls));
  const urls = made.map(({ url }) => url ?? refuseWithoutAddress());
  // The sleep begins after the links were signed, so no link outlives the handler's wait.
  const late = context.sleep(timeout).map((_, failure) => failWith(failure));
  const value = promise.map((value, failure) => failWith(failure) ?? { value });
  return { urls, expiresAt: made[0]?.expires_at, answered: RestatePromise.race([value, late]) };
}

/** The step records nothing, since a mail client's result may be large, or no JSON. */
function deliver(runner: Job | Context, name: string, send: () => unknown): Operation<void> {
  return wait(
    (runner as Job).run<void>(name, async () => void (await send()), { serde: NO_RESULT }),
  );
}

const NO_RESULT = { serialize: () => new Uint8Array(), deserialize: () => undefined };

function failWith(failure: TerminalError | undefined): undefined {
  if (failure !== undefined) throw failure;
}

function refuseWithoutAddress(): never {
  const remedy = "Set streams.advertised-address, on nodes of version 0.5.0 or later";
  throw new TerminalError(`Stet has given a link no address. ${remedy}`);
}
