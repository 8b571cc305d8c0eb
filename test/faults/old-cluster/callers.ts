/** The calls of the first part, and what their callers feel. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Question } from "../crash/retrying-client.ts";
import { type CopyCounts, objectOf } from "./copy-rows.ts";
import { orderOf, type Site } from "./site.ts";

/** This prime spreads the calls over the objects, so that the caches seldom have one. */
const OBJECT_STRIDE = 7_919;
const CALLERS = 4;
const CALLER_PAUSE_MS = 100;

let callCount = 0;

/** Returns in turn a plain call, one with an idempotency key, and one to a tenant's object. */
export function nextCall(counts: CopyCounts): Question {
  const number = callCount++;
  const body = orderOf(`call-${number}`);
  if (number % 3 === 0) return { path: "/Orders/place", body };
  if (number % 3 === 1) return { path: "/Orders/place", body, idempotencyKey: body.id };
  const { scope, key } = objectOf(Math.floor(number / 3) * OBJECT_STRIDE, counts);
  return { path: `/restate/scope/${scope}/call/Customer/${key}/add`, body };
}

export interface Felt {
  readonly longestSeconds: number;
  readonly p99Ms: number;
  readonly errors: readonly string[];
}

/** Calls the first node without retries while `work` runs, and waits for the last answers. */
export async function callDuring(
  site: Site,
  counts: CopyCounts,
  work: () => Promise<unknown>,
): Promise<Felt> {
  const waitsMs: number[] = [];
  const errors: string[] = [];
  let isWorking = true;
  const callers = Array.from({ length: CALLERS }, async () => {
    while (isWorking) {
      const startMs = performance.now();
      await site.call(nextCall(counts), { node: 0 }).catch((error) => errors.push(String(error)));
      waitsMs.push(performance.now() - startMs);
      await sleep(CALLER_PAUSE_MS);
    }
  });
  try {
    await work();
  } finally {
    isWorking = false;
    await Promise.all(callers);
  }
  waitsMs.sort((left, right) => left - right);
  const at = (share: number) => waitsMs[Math.ceil(waitsMs.length * share) - 1] ?? Number.NaN;
  return { longestSeconds: at(1) / 1_000, p99Ms: at(0.99), errors };
}
