/** What the console costs a server that keeps many invocations, and how soon its pages answer. */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { InvocationSummary } from "#core/api-types/lists";
import { Deployment, Generator } from "../helpers.ts";
import type { Options } from "../options.ts";
import { directoryBytes, queryCpuMs, queryPeakBytes } from "../process-usage.ts";
import { align, writeResults } from "../report.ts";
import { Server, type ServerOptions } from "../servers.ts";
import { call, PLAIN } from "../sql/rows.ts";
import { fillNode, type Subjects } from "./fill-node.ts";
import { ask, openConsoles } from "./open-consoles.ts";
import { Pages } from "./open-pages.ts";
import { inputOf } from "./stored-invocations.ts";
import { LIVE_VIEW, nowView, type View, viewsOf } from "./views.ts";

const INVOCATIONS = 1_000_000;
const CONSOLES = 10;
const SETTLE_MS = 5_000;
/** The longest time between two equal requests of a page. */
const MEASURE_MS = 30_000;
/** Ten clients that call a hundred times a second each. */
const PACED = { requests: PLAIN, clients: 10, everyMs: 10, durationMs: MEASURE_MS };
const FLAT_OUT = { requests: PLAIN, clients: 64, durationMs: 5_000 };
const TURN_CALLS = 2_000;
const TURNS_PER_QUESTION = 5;
/** Three rounds have so many calls that the index writes its file in them. */
const TURNS_PER_ROUND = 25;
const DEPLOYMENT_PORT_OFFSET = 7;
const MIB = 1024 * 1024;

interface Parties {
  readonly place: ServerOptions;
  readonly generator: Generator;
  readonly subjects: Subjects;
  readonly rounds: number;
  note(what: string, value: string): void;
}

/** Fills a server, opens its console; returns what failed. */
export async function runConsole(options: Options, directory: string): Promise<readonly string[]> {
  const { portBase, consoleParts, rounds } = options;
  const count = Math.ceil(INVOCATIONS / options.scaleDivisor);
  const generator = await Generator.start();
  const light = await Deployment.start("light", portBase + DEPLOYMENT_PORT_OFFSET);
  const shop = await Deployment.start("shop", portBase + DEPLOYMENT_PORT_OFFSET + 1);
  const figures: (readonly [what: string, value: string])[] = [];
  const note = (what: string, value: string): void => {
    figures.push([what, value]);
    console.error(`${what}  ${value}`);
  };
  try {
    const folder = join(options.data ?? directory, "console");
    const filled = { target: "stet", directory: folder, portBase } as const;
    const subjects = await fillNode(filled, { count, ports: [light.port, shop.port] });
    const parties = { place: { ...filled, keepsData: true }, generator, subjects, rounds, note };
    for (const part of consoleParts) {
      // The calls of these parts must not stay in the data that is kept.
      const isCopied = part === "consoles" || part === "calls";
      const place = { ...parties.place, directory: isCopied ? join(directory, part) : folder };
      if (isCopied) cpSync(folder, place.directory, { recursive: true });
      await PARTS[part]({ ...parties, place });
    }
  } finally {
    for (const each of [light, shop, generator]) each.stop();
  }
  console.log(align([[`${count} invocations`, ""], ...figures]));
  console.log(`\nWritten to ${writeResults("console", { count, figures })}`);
  return [];
}

const PARTS = {
  index: measureIndex,
  requests: measureRequests,
  pages: measurePages,
  consoles: measureConsoles,
  calls: measureCalls,
};

async function withServer(place: ServerOptions, use: (server: Server) => Promise<void>) {
  const server = await Server.start(place);
  try {
    await use(server);
  } finally {
    await server.stop();
  }
}

function adminOf({ adminPort }: Server): string {
  return `http://127.0.0.1:${adminPort}/`;
}

function indexIn({ directory }: ServerOptions): string {
  return join(directory, "data", "bench", "sql");
}

async function untilIndexed(server: Server): Promise<void> {
  for (;;) {
    const { text } = await ask(adminOf(server), { path: "stet/summary?wait=1s" });
    if ((JSON.parse(text) as InvocationSummary).indexing === null) return;
  }
}

async function timed(server: Server, work: () => Promise<unknown>): Promise<string> {
  const [startMs, cpuMs] = [performance.now(), server.cpuMs];
  await work();
  return `${(performance.now() - startMs).toFixed(0)} ms (${server.cpuMs - cpuMs} of CPU)`;
}

function askAll(server: Server, { asks }: View): Promise<unknown> {
  return Promise.all(asks.map((asked) => ask(adminOf(server), asked)));
}

/** How soon the first page has something, and everything: without an index, and after a restart. */
async function measureIndex({ place, subjects, note }: Parties): Promise<void> {
  rmSync(indexIn(place), { recursive: true, force: true });
  for (const when of ["without an index", "after a restart"]) {
    await withServer(place, async (server) => {
      note(`${when}: healthy`, `${server.startMs} ms`);
      note("  then the first page", await timed(server, () => askAll(server, nowView(subjects))));
      note("  then all runs in it", await timed(server, () => untilIndexed(server)));
      note("  memory", `${(server.residentBytes / MIB).toFixed(0)} MiB`);
    });
  }
  note("index on disk", `${(directoryBytes(indexIn(place)) / MIB).toFixed(0)} MiB`);
}

/** All requests of each page at once: the first time since the start, and again after a call. */
function measureRequests({ place, subjects, generator, note }: Parties): Promise<void> {
  return withServer(place, async (server) => {
    await untilIndexed(server);
    await sleep(SETTLE_MS);
    for (const view of viewsOf(subjects)) {
      const first = await timed(server, () => askAll(server, view));
      await call(server, generator, { ...FLAT_OUT, clients: 1, total: 1 });
      note(view.name, `${first}, again ${await timed(server, () => askAll(server, view))}`);
    }
    note("memory", `${(server.residentBytes / MIB).toFixed(0)} MiB`);
  });
}

/** Each page the first time since the start, from its address to its answer. */
function measurePages({ place, subjects, note }: Parties): Promise<void> {
  return withServer(place, async (server) => {
    await untilIndexed(server);
    const pages = await Pages.start(`${adminOf(server)}ui/`);
    try {
      // A browser takes longer for its first window.
      await (await pages.open({ path: "views", answer: "main h1" })).page.close();
      for (const view of viewsOf(subjects)) {
        const { page, tookMs } = await pages.open(view);
        await page.close();
        note(`in Chromium: ${view.name}`, `${tookMs.toFixed(0)} ms`);
      }
    } finally {
      await pages.close();
    }
  });
}

/** CPU of the server with and without consoles, at rest and while it is called. */
function measureConsoles({ place, subjects, generator, note }: Parties): Promise<void> {
  const ten = (view: View) => Array.from({ length: CONSOLES }, () => view);
  const kinds = (isResting: boolean) => ({
    "first pages": ten(nowView(subjects, isResting)),
    "live views": ten(LIVE_VIEW),
    "different pages": viewsOf(subjects).slice(0, CONSOLES),
  });
  return withServer(place, async (server) => {
    await untilIndexed(server);
    const loads = {
      "at rest": (durationMs: number) => sleep(durationMs),
      "beside calls": (durationMs: number) => call(server, generator, { ...PACED, durationMs }),
    };
    for (const [when, load] of Object.entries(loads)) {
      const measure = async (): Promise<readonly number[]> => {
        const used = () => [server.cpuMs, queryCpuMs(server.pid)];
        // The index takes in all calls sooner or later, whether pages are open or not.
        const catchUp = () => ask(adminOf(server), { path: "stet/invocations?show=until:30d" });
        await load(SETTLE_MS);
        await catchUp();
        const before = used();
        await load(MEASURE_MS);
        await catchUp();
        return used().map((ms, index) => ((ms - (before[index] ?? 0)) * 1_000) / MEASURE_MS);
      };
      const print = ([all = 0, thread = 0]: readonly number[]) =>
        `${all.toFixed(0)} ms of CPU per second, ${thread.toFixed(0)} of them in the query process`;
      await load(SETTLE_MS);
      note(`no console ${when}`, print(await measure()));
      for (const [kind, views] of Object.entries(kinds(when === "at rest"))) {
        const close = openConsoles(adminOf(server), views);
        const during = await measure();
        note(`${CONSOLES} ${kind} ${when}`, `${print(during)}; ${close()[0]} answers each`);
      }
    }
  });
}

/**
 * What it costs calls with an order as their input that the index follows them. Two copies of the
 * node take short turns, so that both meet the same other load, and a dashboard asks one of them.
 */
async function measureCalls({ place, generator, rounds, note }: Parties): Promise<void> {
  const requests = { ...PLAIN, body: inputOf(0).toString() };
  const job = { ...FLAT_OUT, requests, total: TURN_CALLS, durationMs: MEASURE_MS };
  const other = { ...place, directory: `${place.directory}-plain`, portBase: place.portBase + 3 };
  rmSync(indexIn(place), { recursive: true, force: true });
  cpSync(place.directory, other.directory, { recursive: true });
  const compare = async (plain: Server, indexed: Server, what: string): Promise<void> => {
    const servers = [plain, indexed];
    const takeTurns = async (count: number): Promise<void> => {
      for (let turn = 1; turn <= count; turn++) {
        for (const each of turn % 2 ? servers : servers.toReversed())
          await call(each, generator, job);
        if (turn % TURNS_PER_QUESTION === 0) await untilIndexed(indexed);
      }
    };
    note(`index ${what}`, await timed(indexed, () => untilIndexed(indexed)));
    await takeTurns(2 * TURNS_PER_QUESTION);
    const used = () => [plain.cpuMs, indexed.cpuMs, queryCpuMs(indexed.pid)];
    const before = used();
    const turns = Math.ceil(rounds) * TURNS_PER_ROUND;
    await takeTurns(turns);
    const [without = 0, all = 0, query = 0] = used().map(
      (ms, index) => (1_000 * (ms - (before[index] ?? 0))) / (turns * TURN_CALLS),
    );
    const micros = `${all.toFixed(0)} µs, ${query.toFixed(0)} of them in the query process`;
    note("  CPU per call", `${micros}; ${without.toFixed(0)} µs without an index`);
    note("  ratio", (all / without).toFixed(2));
    note(
      "  memory of the query process",
      `${(queryPeakBytes(indexed.pid) / MIB).toFixed(0)} MiB at most`,
    );
  };
  for (const isSearched of [true, false]) {
    const environment = { ADMIN__DISABLE_PAYLOAD_SEARCH: `${!isSearched}` };
    const what = `${isSearched ? "with" : "without"} payloads`;
    await withServer(other, (plain) =>
      withServer({ ...place, environment }, (indexed) => compare(plain, indexed, what)),
    );
  }
}
