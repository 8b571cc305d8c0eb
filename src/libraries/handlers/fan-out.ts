/** The caller's side of a fan-out. `fan-out-parts.ts` does the work. */
import type { Context, ServiceDefinition } from "@restatedev/restate-sdk/fetch";
import { utf8Length } from "#base/utf8";
import type { StreamEnd } from "#libraries/client/stream-types";
import { streamCall } from "#libraries/client/streamed-step";
import { TerminalError } from "./errors.ts";
import { callPart } from "./fan-out-parts.ts";
import { refuseUnknownIn } from "./order.ts";

const ITEMS_MAX = 20_000;
const ITEMS_BYTES_MAX = 8 * 2 ** 20;
const CONCURRENCY_MAX = 200;
const CONCURRENCY = 10;

/** The work for one item of a fan-out. Serve it like any other service. */
export type Task<Item, Value> = ServiceDefinition<string, unknown> & {
  /** Marks a task, and carries its types. */
  readonly "~task": { readonly run?: (item: Item) => Value };
};

export interface FanOutOptions {
  /** How many items are unfinished at a time, up to 200. The default is 10. */
  readonly concurrency?: number;
  /** The name of a stream that gets `Progress` messages, and closes when the fan-out ends. */
  readonly progress?: string;
}

export interface Progress {
  readonly total: number;
  /** The items that have ended, including those that have failed. */
  readonly done: number;
  readonly failed: number;
}

export type ItemResult<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly error: { readonly code: number; readonly message: string } };

export async function fanOut<Value>(
  context: Context,
  task: Task<never, unknown>,
  given: readonly unknown[],
  options: FanOutOptions = {},
): Promise<ItemResult<Value>[]> {
  const { concurrency, progress = null, ...others } = { concurrency: CONCURRENCY, ...options };
  refuseUnknownIn(context, others, "fanOut", "concurrency, progress");
  if (task?.["~task"] === undefined) throw new TypeError("fanOut needs the result of stet.task");
  const list = Array.isArray(given) ? [...given] : given;
  // The stream opens first, so that its readers also learn of a refusal.
  if (progress !== null) await openProgress(context, progress);
  try {
    if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > CONCURRENCY_MAX) {
      throw refusal(`needs a concurrency from 1 to ${CONCURRENCY_MAX}, not ${concurrency}`);
    }
    const items = encodeItems(list);
    if (progress !== null) await reportStart(context, progress, items.length);
    const start = { root: null, first: 0, failed: 0, bytes: 0, running: [] };
    const part = { total: items.length, concurrency, progress, ...start, items };
    const { outcomes } = await callPart(context, task.name, part);
    return outcomes
      .toSorted(([a], [b]) => a - b)
      .map(([, text, code]) =>
        code === undefined
          ? { ok: true, value: text === "" ? undefined : JSON.parse(text) }
          : { ok: false, error: { code, message: text } },
      );
  } finally {
    if (progress !== null) context.genericSend(streamCall(progress, "close"));
  }
}

async function openProgress(context: Context, name: string): Promise<void> {
  // A task that is not confined would take such a name for a stream of another tenant.
  if (name.startsWith("@")) throw refusal('needs a stream whose name does not begin with "@"');
  const create = streamCall(name, "create", { close_with_caller: true });
  const { closed } = await context.genericCall<object, StreamEnd>(create);
  if (closed) throw refusal(`cannot write to the closed stream ${name}. Give each its own stream`);
}

/**
 * Writes the first message, and checks that the task will continue the same stream. A task writes
 * in its caller's scope, where a caller without `stet.scope` has no streams.
 */
async function reportStart(context: Context, name: string, total: number): Promise<void> {
  const append = streamCall(name, "append", [{ total, done: 0, failed: 0 }]);
  const { offset } = await context.genericCall<object, StreamEnd>(append);
  const { scope } = context.request();
  if (!scope) return;
  try {
    await context.genericCall(streamCall(`@${scope}/${name}`, "read", { offset, wait: false }));
  } catch (error) {
    if (!(error instanceof TerminalError) || ![404, 410].includes(error.code)) throw error;
    const remedy = 'Give the calling service the scope "inherit"';
    throw refusal(`in a scope cannot write its progress to a stream outside it. ${remedy}`);
  }
}

function encodeItems(items: readonly unknown[]): string[] {
  if (!Array.isArray(items)) throw refusal("needs a list of items");
  if (items.length > ITEMS_MAX) {
    const remedy = "Put several into one item";
    throw refusal(`can have ${ITEMS_MAX} items, not ${items.length}. ${remedy}`, 413);
  }
  let bytes = 0;
  return items.map((item, index) => {
    let text: string;
    try {
      text = JSON.stringify(item) ?? "";
    } catch (error) {
      throw refusal(`cannot write item ${index} as JSON: ${(error as Error).message}`);
    }
    bytes += utf8Length(text);
    if (bytes <= ITEMS_BYTES_MAX) return text;
    throw refusal("can have 8 MiB of items. Store them, and pass their ids", 413);
  });
}

function refusal(problem: string, errorCode = 400): TerminalError {
  return new TerminalError(`A fan-out ${problem}`, { errorCode });
}
