/** SQL over journals: the same calls on every server, then the same statements in turns. */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SERVICES } from "../deployment/services.ts";
import { Deployment, Generator } from "../helpers.ts";
import type { Options } from "../options.ts";
import { align, median, writeResults } from "../report.ts";
import { Server } from "../servers.ts";
import { type Journals, journalQueriesOn, repeatedQueriesOn } from "./journal-queries.ts";
import { call } from "./rows.ts";

/** Calls of each handler: steps leave 8 entries, `calls` 11, and 6 in its callees. */
const CALLS = { steps: 5_000, slowSteps: 5_000, calls: 1_000 };
const LONG_STEPS = 5_000;
const LARGE_BYTES = 500_000;
const SHORT_JOURNALS = 100;
const CLIENTS = 256;
const LOAD_TIMEOUT_MS = 60 * 60_000;
const DEPLOYMENT_PORT_OFFSET = 8;
const SERVER_PORTS = 3;
/** A statement is repeated for so long, since CPU time ticks in 10 ms. */
const TURN_MS = 300;
const IDLE_MS = 2_000;
const FORMATS = { JSON: "application/json", Arrow: "application/vnd.apache.arrow.stream" };

interface Subject {
  readonly server: Server;
  readonly journals: Journals;
}

/** Milliseconds for one answer. */
interface Figure {
  readonly timeMs: number;
  readonly cpuMs: number;
}

/** Fills every server with calls and asks it. */
export async function runJournals(options: Options, directory: string): Promise<readonly string[]> {
  const subjects: Subject[] = [];
  const servers: Server[] = [];
  try {
    for (const [index, target] of options.targets.entries()) {
      const folder = join(options.data ?? directory, `journals-${target}`);
      const kept = join(folder, "journals.json");
      const keepsData = existsSync(kept);
      // The first statements are measured without the index of an earlier run.
      rmSync(join(folder, "data", "bench", "sql"), { recursive: true, force: true });
      const portBase = options.portBase + index * SERVER_PORTS;
      const server = await Server.start({ target, directory: folder, portBase, keepsData });
      servers.push(server);
      if (!keepsData) writeFileSync(kept, JSON.stringify(await fill(server, options)));
      subjects.push({ server, journals: JSON.parse(readFileSync(kept, "utf8")) as Journals });
    }
    const lines = await measure(subjects, journalQueriesOn, options.rounds);
    // With an index, Stet keeps what it has read of all journals.
    for (const server of servers) await ask(server, "SELECT count(*) FROM sys_invocation", "*/*");
    lines.push(...(await measure(subjects, repeatedQueriesOn, options.rounds)));
    const heads = servers.flatMap(({ target }) => [`${target} ms`, "CPU"]);
    console.log(align([["", "", ...heads], ...lines]));
    console.log(`Written to ${writeResults("journals", { options, heads, lines })}`);
  } finally {
    for (const server of servers) await server.stop();
  }
  return [];
}

async function fill(server: Server, { portBase, scaleDivisor }: Options): Promise<Journals> {
  const generator = await Generator.start();
  const deployment = await Deployment.start("sdk", portBase + DEPLOYMENT_PORT_OFFSET);
  const invoke = async (handler: string, input: unknown): Promise<string> => {
    const url = `http://127.0.0.1:${server.ingressPort}/${SERVICES.bench}/${handler}`;
    const headers = { "content-type": "application/json" };
    const answer = await fetch(url, { method: "POST", headers, body: JSON.stringify(input) });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${server.target} refused: ${text}`);
    return answer.headers.get("x-restate-id") ?? "";
  };
  try {
    await server.register(deployment.port);
    for (const [handler, count] of Object.entries(CALLS)) {
      const total = Math.ceil(count / scaleDivisor);
      console.error(`${server.target}: ${total} calls of ${handler}`);
      const path = `/${SERVICES.bench}/${handler}`;
      const requests = { kind: "call", path, body: "null" } as const;
      const job = { requests, total, clients: CLIENTS, durationMs: LOAD_TIMEOUT_MS };
      await call(server, generator, job);
    }
    const short = Array.from({ length: SHORT_JOURNALS }, () => invoke("steps", null));
    return {
      short: await Promise.all(short),
      long: await invoke("wideSteps", LONG_STEPS),
      large: await invoke("plain", "payload ".repeat(LARGE_BYTES / 8)),
    };
  } finally {
    generator.stop();
    deployment.stop();
  }
}

/** A line for each statement and format, with the medians of each server. */
async function measure(
  subjects: readonly Subject[],
  queriesOn: typeof journalQueriesOn,
  rounds: number,
): Promise<string[][]> {
  const askers: { readonly server: Server; readonly sqls: string[]; idleShare: number }[] = [];
  let names: readonly string[] = [];
  for (const { server, journals } of subjects) {
    const queries = queriesOn(journals);
    names = queries.map(({ name }) => name);
    // The original answers later than it is healthy, when it starts on old data.
    await sleep(IDLE_MS);
    for (const { sql } of queries) await ask(server, sql, FORMATS.Arrow);
    askers.push({ server, sqls: queries.map(({ sql }) => sql), idleShare: 0 });
  }
  for (const asker of askers) {
    asker.idleShare = (await repeat(asker.server, () => sleep(IDLE_MS), 0)).cpuMs / IDLE_MS;
  }
  const lines: string[][] = [];
  for (const [index, name] of names.entries()) {
    console.error(name);
    for (const [format, accept] of Object.entries(FORMATS)) {
      const figures = askers.map((): Figure[] => []);
      for (let round = 0; round < rounds; round++) {
        for (const [place, { server, sqls, idleShare }] of askers.entries()) {
          const step = () => ask(server, sqls[index] ?? "", accept);
          figures[place]?.push(await repeat(server, step, idleShare));
        }
      }
      const medians = figures.flatMap((own) => [
        median(own.map(({ timeMs }) => timeMs)),
        median(own.map(({ cpuMs }) => cpuMs)),
      ]);
      lines.push([name, format, ...medians.map((value) => value.toFixed(1))]);
    }
  }
  return lines;
}

/** @param idleShare what the server uses of a core without queries, which is not counted */
async function repeat(server: Server, step: () => Promise<void>, idleShare: number) {
  const [startMs, startCpuMs] = [performance.now(), server.cpuMs];
  let count = 0;
  for (; performance.now() - startMs < TURN_MS; count++) await step();
  const timeMs = performance.now() - startMs;
  const cpuMs = server.cpuMs - startCpuMs - idleShare * timeMs;
  return { timeMs: timeMs / count, cpuMs: cpuMs / count };
}

/** Reads the answer to its end, uncompressed, and drops it. */
function ask(server: Server, query: string, accept: string): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const headers = { "content-type": "application/json", accept };
  const url = `http://127.0.0.1:${server.adminPort}/query`;
  const sent = request(url, { method: "POST", headers }, (answer) => {
    if (answer.statusCode !== 200) reject(new Error(`${server.target} refused: ${query}`));
    answer.on("error", reject).on("end", resolve).resume();
  });
  sent.on("error", reject).end(JSON.stringify({ query }));
  return promise;
}
