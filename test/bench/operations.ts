/** One operation on many invocations, beside callers that have nothing to do with them. */
import { setTimeout as sleep } from "node:timers/promises";
import type { BulkOperationBody, BulkOperationStatus } from "#core/api-types/bulk";
import { SERVICES } from "./deployment/services.ts";
import type { Generator } from "./helpers.ts";
import type { JobResult, Requests } from "./load/jobs.ts";
import type { Server } from "./servers.ts";

interface Parties {
  readonly server: Server;
  readonly generator: Generator;
}

const OTHERS = 4;
/** Between two calls of one of them: they are no load test. */
const OTHERS_EVERY_MS = 4;
const OTHERS_MS = 8_000;
const PACES = [200, 1_000, 5_000];
const PLAIN: Requests = { kind: "call", path: `/${SERVICES.bench}/plain`, body: "null" };
const LOOK_MS = 200;
const INDEX_LOOK_MS = 500;

/** Figures with their names, of cancelling what waits for its time, at several paces. */
export async function measureOperations(
  parties: Parties,
  total: number,
): Promise<readonly (readonly [string, string])[]> {
  const figures: [string, string][] = [];
  const show = `scheduled service:${SERVICES.bench}`;
  const indexMs = await buildIndex(parties);
  figures.push([`index of ${total} invocations`, `${indexMs} ms`]);
  const usual = await callBeside(parties);
  figures.push(["other calls, usually", latencyOf(usual)]);
  for (const perSecond of PACES) {
    const isLast = perSecond === PACES.at(-1);
    const before = { cpuMs: parties.server.cpuMs, atMs: performance.now() };
    const body: BulkOperationBody = { verb: "cancel", show, per_second: perSecond };
    let operation = await ask<BulkOperationStatus>(parties, "POST", "", body);
    const others = await callBeside(parties);
    const residentBytes = parties.server.residentBytes;
    operation = isLast
      ? await whenOver(parties, operation.id)
      : await ask<BulkOperationStatus>(parties, "DELETE", `/${operation.id}`);
    const seconds = (performance.now() - before.atMs) / 1_000;
    const cpuMs = parties.server.cpuMs - before.cpuMs;
    const what = `cancelling ${operation.changed}, ${perSecond} per second asked for`;
    const megabytes = (residentBytes / 2 ** 20).toFixed(0);
    figures.push(
      [`${what}: pace`, `${(operation.tried / seconds).toFixed(0)} per second`],
      [`${what}: CPU`, `${((cpuMs / seconds) * 0.1).toFixed(0)} % of a core, others included`],
      [`${what}: resident`, `${megabytes} MB`],
      [`${what}: other calls`, latencyOf(others)],
    );
    if (operation.changed !== operation.tried) throw new Error(JSON.stringify(operation.refusals));
  }
  return figures;
}

function latencyOf({ p50Ms, p99Ms }: JobResult): string {
  return `p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms`;
}

async function callBeside({ server, generator }: Parties): Promise<JobResult> {
  const result = await generator.run({
    ports: [server.ingressPort],
    serverPids: [server.pid],
    clients: OTHERS,
    requests: PLAIN,
    warmupMs: 0,
    durationMs: OTHERS_MS,
    everyMs: OTHERS_EVERY_MS,
  });
  if (result.errors > 0) throw new Error(`Calls fail: ${result.firstError}`);
  return result;
}

/** The first question builds it. */
async function buildIndex({ server }: Parties): Promise<number> {
  const startMs = performance.now();
  for (;;) {
    const response = await fetch(`http://127.0.0.1:${server.adminPort}/stet/invocations?limit=1`);
    const { indexing } = (await response.json()) as { readonly indexing: object | null };
    if (indexing === null) return Math.round(performance.now() - startMs);
    await sleep(INDEX_LOOK_MS);
  }
}

async function whenOver(parties: Parties, id: string): Promise<BulkOperationStatus> {
  for (;;) {
    const operation = await ask<BulkOperationStatus>(parties, "GET", `/${id}`);
    if (operation.ended_at !== null) return operation;
    await sleep(LOOK_MS);
  }
}

async function ask<Answer>(
  { server }: Parties,
  method: string,
  path: string,
  body?: object,
): Promise<Answer> {
  const response = await fetch(`http://127.0.0.1:${server.adminPort}/stet/operations${path}`, {
    method,
    headers: { "content-type": "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`Operations are refused: ${text}`);
  return JSON.parse(text) as Answer;
}
