/**
 * The handler `fanOut` of every task. Over HTTP/1.1, each result replays the journal that waits for
 * it, so no journal may grow with the number of items. A long list is therefore split into parts,
 * which run one after the other as invocations of their own. A short part calls its items. It ends
 * when it has started the last one, and the next part attaches to those that still run.
 *
 * The sizes, names, keys and messages here are a stored format, which the console reads too.
 */
import * as restate from "@restatedev/restate-sdk/fetch";
import { JSON_SERDE, JSON_SERDES } from "#libraries/client/json-serde";
import { streamCall } from "#libraries/client/streamed-step";
import { hasNewestOrder } from "./order.ts";

const PART_ITEMS = 32;
const PARTS_MAX = 25;
const PROGRESS_STEPS = 200;
/** Escaping can double these two sums, which then still fit into one message. */
const VALUES_BYTES_MAX = 12 * 2 ** 20;
const ERRORS_BYTES_MAX = 3 * 2 ** 20;
const ERROR_BYTES_MAX = 1_000;
const EXPIRED = "not found. Unless the item threw this, its result expired: it may have succeeded";

type Running = readonly [index: number, invocationId: string];
/** The text is the JSON of a value or, with a code, the message of an error. */
type Outcome = readonly [index: number, text: string, code?: number];

export interface Part {
  readonly total: number;
  readonly concurrency: number;
  readonly progress: string | null;
  /** The invocation that has all items. It is null in that one's own input. */
  readonly root: string | null;
  /** The index of this part's first item. */
  readonly first: number;
  readonly failed: number;
  /** The size of the values that earlier parts have collected. */
  readonly bytes: number;
  readonly running: readonly Running[];
  /** Each item stays a JSON text, so that its task gets the caller's bytes. */
  readonly items: readonly string[];
}

interface PartResult extends Pick<Part, "running" | "bytes"> {
  readonly outcomes: readonly Outcome[];
}

export function callPart(context: restate.Context, service: string, part: Part) {
  const { root, first, running, total, failed, items } = part;
  return context.genericCall<Part, PartResult>({
    service,
    method: "fanOut",
    parameter: part,
    name: `fan-out: ${first - running.length} of ${total} done, ${failed} failed`,
    // With a key, Stet retains the result for an attach, whatever the retention of journals.
    ...(root !== null && { idempotencyKey: `${root}/${first}+${items.length}` }),
    ...JSON_SERDES,
  });
}

export async function runPart(
  context: restate.Context,
  service: string,
  given: Part,
): Promise<PartResult> {
  const part = { ...given, root: given.root ?? context.request().id };
  let size = Math.max(PART_ITEMS, part.concurrency);
  if (part.items.length <= size) return await new Pool(context, part).run(service);
  while (size * PARTS_MAX < part.items.length) size *= PARTS_MAX;
  const outcomes: Outcome[] = [];
  let { running, failed, bytes } = part;
  for (let start = 0; start < part.items.length; start += size) {
    const [first, items] = [part.first + start, part.items.slice(start, start + size)];
    const call = callPart(context, service, { ...part, first, failed, bytes, running, items });
    const result = await call.catch(async (error: unknown) => {
      await cancelItems(context, call, running);
      throw error;
    });
    outcomes.push(...result.outcomes);
    failed += result.outcomes.filter(([, , code]) => code !== undefined).length;
    ({ running, bytes } = result);
  }
  return { running, bytes, outcomes };
}

/**
 * A cancellation follows calls, so it misses the items of parts that have ended. The present part
 * may have ended just before it, and then knows which items run.
 */
async function cancelItems(
  context: restate.Context,
  call: restate.InvocationPromise<PartResult>,
  before: readonly Running[],
): Promise<void> {
  const { running } = await context
    .attach<PartResult>(await call.invocationId, JSON_SERDE)
    .catch(() => ({ running: before }));
  for (const [, id] of running) context.cancel(id as restate.InvocationId);
}

interface Slot {
  readonly id: string | Promise<string>;
  readonly ended: Promise<readonly [index: number, result: Uint8Array | restate.TerminalError]>;
}

/** Runs the items of a short part, and reports the progress of the whole fan-out. */
class Pool {
  readonly #context: restate.Context;
  readonly #part: Part;
  readonly #slots = new Map<number, Slot>();
  readonly #outcomes: Outcome[] = [];
  #failed: number;
  #bytes: number;
  #lastAppend: Promise<unknown> | undefined;

  constructor(context: restate.Context, part: Part) {
    this.#context = context;
    this.#part = part;
    this.#failed = part.failed;
    this.#bytes = part.bytes;
  }

  async run(service: string): Promise<PartResult> {
    const { root, first, items, total, concurrency } = this.#part;
    for (const [index, id] of this.#part.running) {
      this.#add(index, id, this.#context.attach(id as restate.InvocationId, restate.serde.binary));
    }
    for (const [offset, item] of items.entries()) {
      if (this.#slots.size === concurrency) await this.#takeOutcome();
      const index = first + offset;
      const call = this.#context.genericCall<Uint8Array, Uint8Array>({
        service,
        method: "item",
        parameter: new TextEncoder().encode(item),
        name: `item ${index}`,
        idempotencyKey: `${root}/${index}`,
      });
      this.#add(index, call.invocationId, call);
    }
    while (first + items.length === total && this.#slots.size > 0) await this.#takeOutcome();
    const running: Running[] = [];
    for (const [index, { id }] of this.#slots) running.push([index, await id]);
    // The next part's messages must not overtake these. A closed stream stops no work.
    await this.#lastAppend?.catch(requireFailure);
    return { running, bytes: this.#bytes, outcomes: this.#outcomes };
  }

  #add(index: number, id: Slot["id"], result: Promise<Uint8Array>): void {
    const ended = result.then(
      (bytes) => [index, bytes] as const,
      (error: unknown) => [index, requireFailure(error)] as const,
    );
    // A cancellation rejects every slot, and only one of them is reported.
    ended.catch(() => undefined);
    this.#slots.set(index, { id, ended });
  }

  #outcomeOf(index: number, result: Uint8Array | restate.TerminalError): Outcome {
    if (result instanceof restate.TerminalError) {
      const isAttached = index < this.#part.first;
      const isGone = isAttached && result.code === 404 && result.message === "not found";
      if (isGone && hasNewestOrder(this.#context)) return [index, EXPIRED, 404];
      const size = Math.min(ERROR_BYTES_MAX, Math.floor(ERRORS_BYTES_MAX / this.#part.total));
      const { read } = new TextEncoder().encodeInto(result.message, new Uint8Array(size));
      return [index, result.message.slice(0, read), result.code];
    }
    const size = result.length;
    if (this.#bytes + size > VALUES_BYTES_MAX) {
      const problem = `The item has run, but with its ${size} bytes, all values exceed 12 MiB`;
      return [index, `${problem}. Store them, and return their addresses`, 413];
    }
    this.#bytes += size;
    return [index, new TextDecoder().decode(result)];
  }

  async #takeOutcome(): Promise<void> {
    const ended = await Promise.race(Array.from(this.#slots.values(), (slot) => slot.ended));
    const outcome = this.#outcomeOf(...ended);
    const [index, , code] = outcome;
    this.#slots.delete(index);
    this.#outcomes.push(outcome);
    if (code !== undefined) this.#failed++;
    this.#report();
  }

  /** Each of the last items gets a message, since the slow ones end there. */
  #report(): void {
    const { progress, total, first, running } = this.#part;
    const done = first - running.length + this.#outcomes.length;
    const step = Math.max(1, Math.ceil(total / PROGRESS_STEPS));
    if (progress === null || (done % step !== 0 && total - done >= step)) return;
    const messages = [{ total, done, failed: this.#failed }];
    this.#lastAppend = this.#context.genericCall(streamCall(progress, "append", messages));
  }
}

/** Returns the failure of a callee, and throws the cancellation of this invocation. */
function requireFailure(error: unknown): restate.TerminalError {
  const isFailure = error instanceof restate.TerminalError;
  if (!isFailure || error instanceof restate.CancelledError) throw error;
  return error;
}
