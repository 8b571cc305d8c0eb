/** SQL over many retained invocations: the same calls and the same statements on every server. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Deployment, Generator } from "../helpers.ts";
import type { Options } from "../options.ts";
import { align, median, writeResults } from "../report.ts";
import type { Server } from "../servers.ts";
import { type Query, queriesOn } from "./queries.ts";
import { call, type Names, PLAIN, startWithRows } from "./rows.ts";

const INVOCATIONS = 100_000;
const ROUNDS = 5;
const ANSWER_TIMEOUT_MS = 10 * 60_000;
const DEPLOYMENT_PORT_OFFSET = 8;
const SERVER_PORTS = 3;
const IDS = 250;
/** Between two calls of a client, with statements beside them and without. */
const CALL_EVERY_MS = 10;
const CALLING_MS = 5_000;
const CALLING_ROUNDS = 3;

/** How long a statement took on one server. */
interface Figure {
  readonly query: string;
  readonly milliseconds: readonly number[];
  readonly rows: number;
}

/** What was measured of one server. */
interface Measured {
  readonly target: string;
  /** Time to the first answer, which builds an index. */
  readonly firstMs: number;
  readonly figures: readonly Figure[];
  readonly p99Ms: { readonly alone: number; readonly asked: number };
  readonly residentMb: number;
}

/** Fills every server with calls and asks it; returns what failed. */
export async function runSql(options: Options, directory: string): Promise<readonly string[]> {
  const errors: string[] = [];
  const count = Math.ceil(INVOCATIONS / options.scaleDivisor);
  const generator = await Generator.start();
  const deployment = await Deployment.start("light", options.portBase + DEPLOYMENT_PORT_OFFSET);
  const measured: Measured[] = [];
  try {
    for (const [index, target] of options.targets.entries()) {
      const portBase = options.portBase + index * SERVER_PORTS;
      const place = { target, directory: join(options.data ?? directory, target), portBase };
      const isKept = options.data !== undefined;
      // Beside the original, both have the same rows.
      const isWritten = isKept && !options.targets.includes("oracle");
      const source = { deployment, generator, count, isWritten, isKept };
      const { server, names } = await startWithRows(place, source);
      try {
        if (target === "oracle") await whenComplete(server, count);
        const parties = { server, generator, errors, callsPerSecond: options.callsPerSecond };
        measured.push(await measure(parties, names));
      } finally {
        await server.stop();
      }
    }
  } finally {
    generator.stop();
    deployment.stop();
  }
  print(measured, count);
  console.log(`Written to ${writeResults("sql", { options, count, measured, errors })}`);
  return errors;
}

interface Parties {
  readonly server: Server;
  readonly generator: Generator;
  readonly errors: string[];
  readonly callsPerSecond: number;
}

async function measure(parties: Parties, names: Names): Promise<Measured> {
  const { server, generator, errors, callsPerSecond } = parties;
  const startMs = performance.now();
  const rows = await askFirst(server, `SELECT id FROM sys_invocation LIMIT ${IDS}`);
  const firstMs = performance.now() - startMs;
  console.error(`${server.target}: first answer after ${(firstMs / 1_000).toFixed(1)} s`);
  const subjects = { ...names, ids: rows.map(({ id }) => String(id)) };
  const figures: Figure[] = [];
  for (const query of queriesOn(subjects)) {
    try {
      figures.push(await time(server, query));
    } catch (error) {
      errors.push(`${server.target}, ${query.name}: ${(error as Error).message}`);
    }
  }
  const job = {
    requests: PLAIN,
    clients: Math.ceil((callsPerSecond * CALL_EVERY_MS) / 1_000),
    everyMs: CALL_EVERY_MS,
    durationMs: CALLING_MS,
  };
  const [alone, beside] = [[], []] as [number[], number[]];
  // The machine has moods: both take turns.
  for (let round = 0; round < CALLING_ROUNDS; round++) {
    alone.push((await call(server, generator, job)).p99Ms);
    const asking = new AbortController();
    const asked = askAgain(server, queriesOn(subjects), asking.signal);
    beside.push((await call(server, generator, job)).p99Ms);
    asking.abort();
    await asked;
  }
  return {
    target: server.target,
    firstMs,
    figures,
    p99Ms: { alone: median(alone), asked: median(beside) },
    residentMb: server.residentBytes / 2 ** 20,
  };
}

/** The partitions of the original answer one after the other when it has started on old data. */
async function whenComplete(server: Server, count: number): Promise<void> {
  for (let found = 0; found < count;) {
    await sleep(1_000);
    const answer = await ask(server, "SELECT count(*) AS n FROM sys_invocation").catch(() => null);
    found = Number(answer?.rows[0]?.["n"] ?? 0);
  }
}

/** Asks until there is an answer: an index may take minutes. */
async function askFirst(server: Server, sql: string) {
  for (;;) {
    try {
      return (await ask(server, sql)).rows;
    } catch (error) {
      if (!(error as Error).message.includes("ask again")) throw error;
    }
  }
}

async function time(server: Server, { name, sql }: Query): Promise<Figure> {
  const milliseconds: number[] = [];
  let rows = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const answer = await ask(server, sql);
    milliseconds.push(answer.milliseconds);
    rows = answer.rows.length;
  }
  return { query: name, milliseconds, rows };
}

async function ask(server: Server, sql: string) {
  const startMs = performance.now();
  const answer = await fetch(`http://127.0.0.1:${server.adminPort}/query`, {
    method: "POST",
    headers: { "content-type": "application/json", accept: "application/json" },
    body: JSON.stringify({ query: sql }),
    signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS),
  });
  const text = await answer.text();
  if (!answer.ok) throw new Error(text.slice(0, 300));
  const { rows } = JSON.parse(text) as { readonly rows: readonly Record<string, unknown>[] };
  return { milliseconds: performance.now() - startMs, rows };
}

/** Asks one after the other until told to stop. */
async function askAgain(server: Server, queries: readonly Query[], signal: AbortSignal) {
  while (!signal.aborted) {
    for (const { sql } of queries) {
      if (signal.aborted) return;
      // Those that fail are named above.
      await ask(server, sql).catch(() => undefined);
    }
  }
}

function print(measured: readonly Measured[], count: number): void {
  const names = measured[0]?.figures.map(({ query }) => query) ?? [];
  const figureOf = ({ figures }: Measured, name: string) => {
    const found = figures.find(({ query }) => query === name);
    return found === undefined ? "failed" : median(found.milliseconds).toFixed(1);
  };
  const lines = names.map((name) => [name, "ms", ...measured.map((each) => figureOf(each, name))]);
  console.log(
    align([
      [`${count} invocations`, "", ...measured.map(({ target }) => target)],
      ...lines,
      ["first answer", "s", ...measured.map(({ firstMs }) => (firstMs / 1_000).toFixed(1))],
      ["p99 of calls", "ms", ...measured.map(({ p99Ms }) => p99Ms.alone.toFixed(1))],
      ["p99 while asked", "ms", ...measured.map(({ p99Ms }) => p99Ms.asked.toFixed(1))],
      ["resident", "MB", ...measured.map(({ residentMb }) => residentMb.toFixed(0))],
    ]),
  );
}
