/** Fills a node with much of everything that readers can ask for. */

import * as restate from "@restatedev/restate-sdk";
import type { NodeProcess } from "#fixtures/node-process";
import { padWithNoise } from "#fixtures/noise";
import type { Stage } from "./stage.ts";

/** Ids of invocations that cost the most to look at. */
export interface MuchData {
  readonly longJournal: string;
  readonly largeJournal: string;
  readonly waiting: string;
}

const ORDERS = 30_000;
const LONG_STEPS = 100_000;
const WAITING = { count: 100, steps: 2_000 };
const LARGE = { count: 300, bytes: 1024 * 1024 };
const SCHEDULES = { count: 1_000, bytes: 100 * 1024 };
const AT_ONCE = 16;

type Context = restate.ObjectContext;

const orders = restate.object({
  name: "Orders",
  handlers: {
    /** Keeps its input, and fails with an error that a pattern can be placed in many ways. */
    put: async (context: Context, value: string): Promise<void> => {
      context.set("value", value);
      throw new restate.TerminalError(`${"e".repeat(250)} ${context.key}`);
    },
    /** Sends so many orders. */
    spread: async (context: Context, count: number): Promise<void> => {
      for (let at = 0; at < count; at++) {
        const order = context.objectSendClient(orders, `${context.key}-${at}`);
        order.put(`order ${context.key}-${at} ${"e".repeat(1_000)}`);
      }
    },
    /** Writes a journal, and as many values; then it may wait for ever. */
    write: async (context: Context, { steps = 0, bytes = 1, waits = false }): Promise<void> => {
      for (let at = 0; at < steps; at++) context.set(`value-${at}`, padWithNoise("", bytes));
      if (waits) await context.awakeable().promise;
    },
  },
});

export const MUCH_DATA_SERVICES: Parameters<Stage["serve"]> = [orders];

export async function fillWithMuch(stage: Stage, node: NodeProcess): Promise<MuchData> {
  const post = async (url: string, body: unknown): Promise<string> => {
    const { status, text } = await stage.ask(url, body, { timeoutMs: 900_000 });
    if (status < 200 || status > 299) throw new Error(`${url} answered ${status}: ${text}`);
    return text;
  };
  const send = async (key: string, input: object): Promise<string> =>
    JSON.parse(await post(`${node.ingress}/Orders/${key}/write/send`, input)).invocationId;
  const finish = async (key: string, input: object): Promise<string> => {
    const id = await send(key, input);
    // It has its turn after the first one.
    await post(`${node.ingress}/Orders/${key}/write`, {});
    return id;
  };
  await times(ORDERS / 1_000, (at) => post(`${node.ingress}/Orders/${at}/spread`, 1_000));
  const longJournal = await finish("long", { steps: LONG_STEPS });
  const largeJournal = await finish("large", { steps: LARGE.count, bytes: LARGE.bytes });
  const json = padWithNoise("", SCHEDULES.bytes);
  await times(SCHEDULES.count, (at) => {
    const schedule = { name: `s${at}`, call: "Orders/due/put", json, cron: "0 0 1 1 *" };
    return post(`${node.admin}/stet/schedules`, schedule);
  });
  await times(WAITING.count, (at) => send(`wait-${at}`, { steps: WAITING.steps, waits: true }));
  const waiting = await send("waiting", { steps: LONG_STEPS, waits: true });
  const query = `SELECT count(*) FILTER (WHERE status = 'completed') >= ${ORDERS}
    AND sum(journal_size) FILTER (WHERE status <> 'completed') >
      ${LONG_STEPS + WAITING.count * WAITING.steps} AS done FROM sys_invocation`;
  const headers = { accept: "application/json" };
  while (!(await stage.ask(`${node.admin}/query`, { query }, { headers })).text.includes("true")) {
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
  return { longJournal, largeJournal, waiting };
}

async function times(count: number, step: (at: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await step(next++);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
}
