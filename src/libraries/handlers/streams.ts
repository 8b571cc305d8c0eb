/** A handler's access to a stream. */
import type { Context, Duration, RestatePromise } from "@restatedev/restate-sdk/fetch";
import { JSON_SERDE } from "#libraries/client/json-serde";
import { type Operation, wait } from "#libraries/client/operation";
import type {
  Draft,
  RunStep,
  StreamEnd,
  StreamedStepOptions,
  StreamPage,
} from "#libraries/client/stream-types";
import { streamCall, streamedStep } from "#libraries/client/streamed-step";
import { watched } from "./branches.ts";
import { printDuration } from "./checks.ts";
import { TerminalError } from "./errors.ts";
import { refuseUnknownIn } from "./order.ts";
import { sorting } from "./provider-errors.ts";
import type { NameIfDated, Recorded } from "./recorded.ts";
import { encodeStepResult, warnIfEmptied } from "./results.ts";
import type { Scheduler } from "./scheduler.ts";
import { limitedStep, type StepOptions } from "./steps.ts";

type DraftOptions = Pick<StreamedStepOptions, "keep" | "reset">;

export interface StreamSettings {
  /** Closes the stream when this invocation ends, whatever its outcome. */
  readonly closeWithHandler?: boolean;
  /** The stream expires when it has not been used for this long. */
  readonly ttl?: Duration;
  readonly expiresAt?: Date;
  /** Stet trims older messages beyond this size. */
  readonly maxBytes?: number;
}

export interface ShareOptions {
  /** The default is `read`. */
  readonly access?: "read" | "append";
  /** The default is an hour. */
  readonly expiresIn?: Duration;
}

/** The address of a stream, with a token that is valid for this stream alone. */
export interface SharedStream<Message = unknown> {
  readonly url: string;
  /** The URL without Stet's address. */
  readonly path: string;
  readonly expiresAt: string;
  /** Carries the type of the messages to a page's `follow`. It has no value. */
  readonly "~message"?: Message;
}

/** If Stet refuses an operation of a stream, it throws the SDK's terminal error. */
export interface Stream<Message> {
  /**
   * Runs a step whose messages readers get at once. If the step runs again, Stet retracts the
   * messages of the earlier run. A stream has one such step at a time. The result is recorded as
   * JSON.
   */
  run<T, Unit extends string = never>(
    name: NameIfDated<T>,
    action: (draft: Required<Draft<Message>>) => T | Promise<T>,
    options?: StepOptions<T, Unit> & DraftOptions,
  ): Promise<Recorded<T>>;
  /** The same, for a result without a `Date`. */
  run<T, Unit extends string = never>(
    name: string,
    action: (draft: Required<Draft<Message>>) => T | Promise<T>,
    options?: StepOptions<T, Unit> & DraftOptions,
  ): Promise<T>;
  /** Appends messages exactly once. Each call is a journal entry, so use `run` for tokens. */
  append(...messages: [Message, ...Message[]]): Promise<StreamEnd>;
  /** Creates the stream, or changes its settings. */
  create(settings?: StreamSettings): Promise<StreamEnd>;
  /** Returns an address from which a page can follow the stream, and creates the stream. */
  share(options?: ShareOptions): Promise<SharedStream<Message>>;
  /**
   * Returns all messages so far, or those after an offset, without those of failed runs. They
   * become part of the journal. With `orNone`, a stream that is gone or no longer has the offset
   * gives none instead of an error.
   */
  messages(offset?: string, options?: { readonly orNone?: boolean }): Promise<Message[]>;
  /**
   * Returns a page of the messages after an offset, or from the start, and waits if there are none.
   * This is a promise of the SDK, so that it can have a timeout.
   */
  read(offset?: string): RestatePromise<StreamPage<Message>>;
  close(): Promise<StreamEnd>;
  delete(): Promise<void>;
}

export function openStream<Message>(
  context: Context,
  scheduler: Scheduler,
  stream: string,
): Stream<Message> {
  const call = <T>(method: string, parameter?: object) => {
    scheduler.requireUsable(`stream.${method}`);
    return context.genericCall<object, T>(streamCall(stream, method, parameter));
  };
  const tracked = <T>(method: string, parameter?: object) =>
    scheduler.track(call<T>(method, parameter));
  return {
    run(name: string, action: (draft: Required<Draft<Message>>) => unknown, given?: object) {
      const { keep, reset, ...options }: DraftOptions = given ?? {};
      const write = async (draft: Required<Draft<Message>>) => {
        const wrapped = { name, action: scheduler.around(name, action) };
        const result = await sorting(context, wrapped, options)(draft);
        warnIfEmptied(name, result);
        encodeStepResult(name, () => JSON_SERDE.serialize([result]));
        return result;
      };
      const step = { context, stream, name, action: write };
      const draft = { keep: keep || undefined, reset };
      const watch = scheduler.rounds?.branches.watch(name, true);
      const create = (run: RunStep) => streamedStep({ ...step, run: watched(run, watch) }, draft);
      return scheduler.step<never>(
        limitedStep(context, scheduler, options, create, "keep, reset"),
        options,
      );
    },
    append: (...messages) => tracked("append", messages),
    create({ closeWithHandler, ttl, expiresAt, maxBytes, ...others } = {}) {
      refuseUnknownIn(
        context,
        others,
        "stream.create",
        "closeWithHandler, ttl, expiresAt, maxBytes",
      );
      return tracked("create", {
        close_with_caller: closeWithHandler,
        ttl: printDuration(ttl, "ttl"),
        expires_at: expiresAt,
        max_bytes: maxBytes,
      });
    },
    share({ access, expiresIn, ...others } = {}) {
      refuseUnknownIn(context, others, "stream.share", "access, expiresIn");
      const parameter = { access, expires_in: printDuration(expiresIn, "expiresIn") };
      type Answer = Omit<SharedStream, "expiresAt"> & { readonly expires_at: string };
      const shared = call<Answer>("share", parameter).map((answer, failure) => {
        if (answer === undefined) throw failure;
        return { url: answer.url, path: answer.path, expiresAt: answer.expires_at };
      });
      return scheduler.track(shared);
    },
    messages(offset, { orNone, ...others } = {}) {
      refuseUnknownIn(context, others, "stream.messages", "orNone");
      const all = readAll<Message>(context, stream, offset);
      return scheduler.schedule(orNone === true ? noneIfGone(all) : all);
    },
    read: (offset) => call("read", { offset }),
    close: () => tracked("close"),
    delete: () => tracked("delete"),
  };
}

function* noneIfGone<Message>(read: Operation<Message[]>): Operation<Message[]> {
  try {
    return yield* read;
  } catch (error) {
    if (error instanceof TerminalError && [404, 410].includes(error.code)) return [];
    throw error;
  }
}

function* readAll<Message>(
  context: Context,
  stream: string,
  start: string | undefined,
): Operation<Message[]> {
  const pages: Message[][] = [];
  for (let offset = start; ;) {
    const call = streamCall(stream, "read", { offset, wait: false });
    const page = yield* wait(context.genericCall<object, StreamPage<Message>>(call));
    pages.push(page.messages);
    if (page.closed || page.offset === offset) return pages.flat();
    offset = page.offset;
  }
}
