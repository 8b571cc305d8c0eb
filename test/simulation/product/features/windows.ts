/**
 * When a debounce or batch runs, and for which calls. A client sends with random gaps and notes the
 * times, between which `quiet`, `max-wait` and `max` have to place each run.
 */
import type { Handler } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";
import type { Run } from "../run.ts";
import { expectEqual, perRun, playScenes, post, sendCall } from "../scene.ts";

interface Window {
  readonly metadata: Readonly<Record<string, string>>;
  readonly quietMs: number;
  readonly itemsMax: number;
}

const MAX_WAIT_MS = 2_000;
const NONE = Number.POSITIVE_INFINITY;
const WINDOWS: Readonly<Record<string, Window>> = {
  debounce: {
    metadata: { "stet.debounce": "quiet=1s, max-wait=2s" },
    ...{ quietMs: 1_000, itemsMax: NONE },
  },
  batch: { metadata: { "stet.batch": "max=6, max-wait=2s" }, quietMs: NONE, itemsMax: 6 },
  quietBatch: {
    metadata: { "stet.batch": "max=6, quiet=1s, max-wait=2s" },
    ...{ quietMs: 1_000, itemsMax: 6 },
  },
};
/** These calls come steadily for longer than `max-wait`, and fill no batch. */
const STEADY = { calls: 5, gapMs: 750 };
const RANDOM_CALLS = 6;
/** A run that is due reaches its handler within this time, also if its leader moves. */
const LATE_MS_MAX = 1_000;

/** An item names its call, and its place in that call's list. */
type Item = `${number}.${number}`;

interface Sent {
  readonly items: readonly Item[];
  /** The call has reached Stet between these times. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly result: Promise<string>;
}

interface Start {
  readonly handler: string;
  readonly items: readonly Item[];
  readonly atMs: number;
}

/** By invocation, since one may have several attempts. */
const startsOf = perRun(() => new Map<string, Start>());

export const WINDOWS_OF_GROUPS: Feature = {
  name: "windows",
  oneIn: 4,
  prepare(plan) {
    for (const [name, { metadata }] of Object.entries(WINDOWS)) {
      for (const service of ["Windows", "Carts"]) plan.addHandler(service, name, metadata);
    }
    plan.addHandler("Windows", "short", { "stet.batch": "max=2, max-wait=1h" });
  },
  handlers: (run) => ({
    ...Object.fromEntries(
      Object.keys(WINDOWS).flatMap((name) =>
        ["Windows", "Carts"].map((service) => [`${service}/${name}`, echo(run, name)]),
      ),
    ),
    "Windows/short": async () => ["one item for two"],
  }),
  probe: (run) =>
    playScenes(run, [
      ...Object.entries(WINDOWS).map(([name, window]) => watch(run, name, window)),
      breakListRules(run),
    ]),
};

function echo(run: Run, handler: string): Handler {
  return async ({ invocationId }, items) => {
    const start = { handler, items: items as Item[], atMs: run.world.nowMs };
    if (!startsOf(run).has(invocationId)) startsOf(run).set(invocationId, start);
    return items;
  };
}

async function sendAll(run: Run, handler: string): Promise<Sent[]> {
  const { random, world } = run;
  const route = random.pick([`Windows/${handler}`, `Carts/window-${handler}/${handler}`]);
  const sent: Sent[] = [];
  for (let call = 0; call < STEADY.calls + RANDOM_CALLS; call++) {
    const isSteady = call < STEADY.calls;
    const length = isSteady ? 1 : random.pick([1, 2, 4, 4, 7]);
    const items = Array.from({ length }, (_, at): Item => `${call}.${at}`);
    const fromMs = world.nowMs;
    const { ended } = await sendCall(run, route, items);
    sent.push({ items, fromMs, toMs: world.nowMs, result: ended.then(({ text }) => text) });
    await run.pause(isSteady ? STEADY.gapMs : random.pick([300, 300, 750, 1_300]));
  }
  return sent;
}

async function watch(run: Run, handler: string, { quietMs, itemsMax }: Window): Promise<void> {
  const waiting = await sendAll(run, handler);
  await Promise.all(waiting.map(({ result }) => result));
  const starts = [...startsOf(run).values()].filter((start) => start.handler === handler);
  const lastCallOf = ({ items }: Start) => Number.parseInt(`${items.at(-1)}`, 10);
  let served = 0;
  for (const start of starts.sort((left, right) => lastCallOf(left) - lastCallOf(right))) {
    const calls = waiting.splice(0, lastCallOf(start) + 1 - served);
    served += calls.length;
    const [first, last] = [calls[0], calls.at(-1)];
    const what = `The ${handler} of ${start.items}`;
    if (first === undefined || last === undefined) throw new Error(`${what} runs twice`);
    const isBatch = itemsMax !== NONE;
    expectEqual(what, start.items, isBatch ? calls.flatMap(({ items }) => items) : last.items);
    for (const { items, result } of calls) {
      expectEqual(
        `The result of ${items}`,
        await result,
        JSON.stringify(isBatch ? items : last.items),
      );
    }
    const { length } = start.items;
    if (calls.length > 1 && length > itemsMax) throw new Error(`${what} is too long`);
    const isFull = length >= itemsMax || length + (waiting[0]?.items.length ?? 0) > itemsMax;
    const dueMs = (end: "fromMs" | "toMs") =>
      Math.min(first[end] + MAX_WAIT_MS, last[end] + quietMs);
    // Stet counts whole milliseconds.
    const fromMs = isFull ? last.fromMs : dueMs("fromMs") - 1;
    const toMs = (length >= itemsMax ? last.toMs : dueMs("toMs")) + LATE_MS_MAX;
    if (start.atMs >= fromMs && start.atMs <= toMs) continue;
    throw new Error(`${what} runs at ${start.atMs}, and not from ${fromMs} to ${toMs}`);
  }
  expectEqual(`Calls of the ${handler} without a run`, waiting.length, 0);
}

/** A batch takes only lists, and has to return one item for each. */
async function breakListRules(run: Run): Promise<void> {
  const calls = ["no list", [1], [2]].map((json) => post(run, "call/Windows/short", json));
  const statuses = (await Promise.all(calls)).map(({ status }) => status);
  expectEqual("A text, and two calls with one result", statuses, [400, 500, 500]);
}
