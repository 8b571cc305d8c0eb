/** A node with a day of a shop: most runs are written into its store, and the latest are called. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Plan } from "../deployment/shop.ts";
import { Server, type ServerOptions } from "../servers.ts";
import { HANDLERS, inputOf, SHOPS, storeInvocations } from "./stored-invocations.ts";

/** Runs that pages show. */
export interface Subjects {
  readonly ended: string;
  /** Of 10,000 steps. */
  readonly long: string;
  /** Of the key `BUSY_KEY`, with its queue. */
  readonly holder: string;
  readonly queued: string;
}

export const BUSY_KEY = "wholesale";
/** Of a server with default settings. */
const PARTITIONS = 12;
const DAY_MS = 24 * 3_600_000;
const CLIENTS = 16;
const LONG_STEPS = 10_000;
/** Of a million runs, so many do each of these. */
const CALLED = { ended: 2_000, failing: 300, waiting: 3_000, delayed: 5_000, queued: 5_000 };

/** Leaves a folder as it is that an earlier run has filled. */
export async function fillNode(
  place: ServerOptions,
  { count, ports }: { readonly count: number; readonly ports: readonly number[] },
): Promise<Subjects> {
  const mark = join(place.directory, "subjects.json");
  if (existsSync(mark)) return JSON.parse(readFileSync(mark, "utf8"));
  console.error(`Filling a node with ${count} runs`);
  const empty = await Server.start(place);
  try {
    for (const port of ports) await empty.register(port);
  } finally {
    await empty.stop();
  }
  const directory = join(place.directory, "data", "bench", "db");
  const times = { nowMs: Date.now(), spanMs: DAY_MS };
  await storeInvocations({ directory, partitionCount: PARTITIONS, count, ...times });
  const server = await Server.start({ ...place, keepsData: true });
  try {
    const subjects = await callShops(server, count);
    writeFileSync(mark, JSON.stringify(subjects));
    return subjects;
  } finally {
    await server.stop();
  }
}

async function callShops({ ingressPort }: Server, count: number): Promise<Subjects> {
  let place = count;
  const call = async (path: string, plan: Omit<Plan, "order"> = {}): Promise<string> => {
    const answer = await fetch(`http://127.0.0.1:${ingressPort}/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ ...JSON.parse(inputOf(place++).toString()), ...plan }),
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${path}: ${text}`);
    return answer.headers.get("x-restate-id") ?? "";
  };
  const repeat = async (kind: keyof typeof CALLED, one: (index: number) => Promise<unknown>) => {
    let left = Math.ceil((CALLED[kind] * count) / 1_000_000);
    const client = async (): Promise<void> => {
      while (left-- > 0) await one(left);
    };
    await Promise.all(Array.from({ length: CLIENTS }, client));
  };
  const target = (index: number): string => {
    const key = index % 2 === 1 ? `/guest-${place}` : "";
    return `Shop${index % SHOPS}${key}/${HANDLERS[Math.floor(index / SHOPS) % HANDLERS.length]}`;
  };
  const holder = await call(`Shop1/${BUSY_KEY}/create/send`, { plan: "wait" });
  await repeat("queued", () => call(`Shop1/${BUSY_KEY}/update/send`));
  const queued = await call(`Shop1/${BUSY_KEY}/update/send`);
  await repeat("failing", () => call("Shop2/settle/send", { plan: "fail" }));
  await repeat("waiting", (n) => call(`${target(n)}/send`, { plan: n % 3 ? "wait" : "sleep" }));
  await repeat("delayed", (n) => call(`${target(n)}/send?delay=${10_000 + 10 * n}s`));
  await repeat("ended", (n) => call(n % 2 === 0 ? "Shop0/create" : target(n)));
  const long = await call("Shop4/settle", { steps: LONG_STEPS });
  return { ended: await call("Shop0/create"), long, holder, queued };
}
