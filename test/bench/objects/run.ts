// Lists and expiry beside a million objects, and what they add to a write: `make objects-bench`.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import {
  describeExpiryForecast,
  type ExpiryForecast,
  sumExpiryForecastPages,
} from "#core/api-types/expiry";
import { openRocksDbEngine } from "#engine";
import { findFreePorts } from "#fixtures/free-ports";
import { COUNT_KEY, SERVICES } from "../deployment/services.ts";
import { Deployment, Generator } from "../helpers.ts";
import type { JobResult } from "../load/jobs.ts";
import { peakBytes } from "../process-usage.ts";
import { Server } from "../servers.ts";
import { measureLists } from "./measure-lists.ts";
import { storeObjects, TENANT_OBJECTS } from "./stored-objects.ts";

const { values: options } = parseArgs({
  options: {
    objects: { type: "string", default: "1000000" },
    /** Rounds with expiry, each after one without. */
    rounds: { type: "string", default: "5" },
    "write-rounds": { type: "string", default: "3" },
    "port-base": { type: "string", default: "24600" },
    "expire-all": { type: "boolean", default: false },
    "old-objects": { type: "boolean", default: false },
    "only-expiry": { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});
if (options.help) {
  console.log(`Usage: make objects-bench ARGS="…"
  --objects N       objects in the store (1000000)
  --rounds N        rounds with expiry (5)
  --write-rounds N  rounds that measure a write (3)
  --expire-all      only let all objects expire; fail if the node's memory keeps growing
  --only-expiry     leave out the writes and the lists
  --old-objects     objects of data format 5, which take a scan each to expire
  --port-base N     the first of three ports (24600)`);
  process.exit(0);
}
const COUNT = Number(options.objects);
const IDLE_MS = 60 * 24 * 60 * 60_000;
const ROUND_MS = 4_000;
/** After this many expired objects, the caches and write buffers of the store are full. */
const WARM_OBJECTS = 150_000;
const GROWTH_MIB_MAX = 100;
/** Expiry counts as stuck after this many rounds without an expired object. */
const IDLE_ROUNDS_MAX = 30;
const EXPIRY = `stet/services/${SERVICES.counter}/expiry`;
const SETTINGS = {
  plain: { expires_after: "", index: "" },
  "with an expiry": { expires_after: "100d", index: "" },
  "with an index": { expires_after: "", index: COUNT_KEY },
};

const directory = mkdtempSync(join(tmpdir(), "stet-objects-"));
const place = { target: "stet", directory, portBase: Number(options["port-base"]) } as const;
const [deploymentPort = 0] = await findFreePorts(1);
const deployment = await Deployment.start("light", deploymentPort);
const generator = await Generator.start();
let server = await Server.start(place);

async function admin<T>(path: string, changes?: object): Promise<T> {
  const headers = { "content-type": "application/json" };
  const request = changes && { method: "PATCH", headers, body: JSON.stringify(changes) };
  const response = await fetch(`http://127.0.0.1:${server.adminPort}/${path}`, request);
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  return (await response.json()) as T;
}

async function forecast(expires_after: string): Promise<ExpiryForecast> {
  const read = (query: Record<string, string>) =>
    admin<ExpiryForecast>(`${EXPIRY}?${new URLSearchParams(query)}`);
  return sumExpiryForecastPages(await read({ expires_after }), read);
}

async function configure(changes: object): Promise<void> {
  await admin(`services/${SERVICES.counter}`, changes);
  while ((await forecast("never")).is_walking) await sleep(200);
}

/** Writes to 10,000 objects of the same service. */
async function call(job: { clients: number; durationMs: number; everyMs?: number }) {
  const common = { ports: [server.ingressPort], serverPids: [server.pid], warmupMs: 300 };
  const requests = { kind: "count", ledger: "objects" } as const;
  const result = await generator.run({ ...common, ...job, requests });
  if (result.errors > 0) throw new Error(result.firstError);
  return result;
}

function median(numbers: readonly number[]): number {
  return numbers.toSorted((left, right) => left - right)[Math.floor(numbers.length / 2)] ?? 0;
}

async function measureWrites(): Promise<void> {
  const costs = new Map(Object.keys(SETTINGS).map((name) => [name, [] as number[]]));
  for (let round = 0; round < Number(options["write-rounds"]); round++) {
    // Every key gets its state, and the code is compiled.
    if (round === 0) await call({ clients: 32, durationMs: 8_000 });
    for (const [name, settings] of Object.entries(SETTINGS)) {
      await configure(settings);
      const { serverCpuMs, answers } = await call({ clients: 32, durationMs: 1_500 });
      costs.get(name)?.push((serverCpuMs * 1_000) / answers);
    }
  }
  const plain = costs.get("plain") ?? [];
  for (const [name, all] of plain.length === 0 ? [] : costs) {
    const ratio = median(all.map((each, round) => each / (plain[round] ?? 0))).toFixed(2);
    console.log(`a call that writes, ${name}: ${median(all).toFixed(0)} µs of CPU, ${ratio} times`);
  }
}

async function expiredCount(): Promise<number> {
  const text = await (await fetch(`http://127.0.0.1:${place.portBase + 2}/metrics`)).text();
  return Number(/^stet_objects_expired_total\S* (\S+)$/m.exec(text)?.[1] ?? 0);
}

/** All objects are due in every second round: a longer time stops their expiry in between. */
async function measureExpiry(): Promise<void> {
  const startMs = performance.now();
  console.log(describeExpiryForecast(await forecast("30d")));
  console.log(`counted in ${((performance.now() - startMs) / 1_000).toFixed(1)} s`);
  const load = { clients: 8, everyMs: 16, durationMs: ROUND_MS };
  await call({ clients: 32, durationMs: 2 * ROUND_MS });
  const print = ({ p50Ms, p99Ms }: JobResult) =>
    `p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms, ${memory()}`;
  const ratios: number[] = [];
  for (let round = 0, before = 0; round < Number(options.rounds); round++) {
    const calm = await call(load);
    console.log(`without expiry: ${print(calm)}`);
    await admin(`services/${SERVICES.counter}`, { expires_after: "30d" });
    const busy = await call(load);
    await admin(`services/${SERVICES.counter}`, { expires_after: "100d" });
    const expired = await expiredCount();
    const perSecond = (expired - before) / (busy.seconds + 0.3);
    console.log(`with expiry:    ${print(busy)}; ${Math.round(perSecond)} objects a second`);
    before = expired;
    // The round in which they run out does not count.
    if (expired >= COUNT) break;
    ratios.push(busy.p99Ms / calm.p99Ms);
  }
  console.log(`p99 with expiry: ${median(ratios).toFixed(2)} times, median of ${ratios.length}`);
}

/** What expiry costs is clearer on a node that does nothing else. */
async function measureAlone(): Promise<void> {
  const [before, startCpuMs] = [await expiredCount(), server.cpuMs];
  await admin(`services/${SERVICES.counter}`, { expires_after: "30d" });
  for (let round = 1; round <= Number(options.rounds); round++) {
    await sleep(ROUND_MS);
    const count = (await expiredCount()) - before;
    if (before + count >= COUNT) return;
    const perSecond = Math.round((count * 1_000) / (round * ROUND_MS));
    const cpuUs = Math.round(((server.cpuMs - startCpuMs) * 1_000) / count);
    console.log(
      `without calls: ${perSecond} objects a second, ${cpuUs} µs of CPU each, ${memory()}`,
    );
  }
}

/** @throws Error if the peak of the node's memory keeps rising, or if expiry stops */
async function expireAll(): Promise<void> {
  await admin(`services/${SERVICES.counter}`, { expires_after: "30d" });
  const peakMib = () => Math.round(peakBytes(server.pid) / 2 ** 20);
  let warmMib = 0;
  for (let count = 0, idleRounds = 0; count < COUNT;) {
    await sleep(ROUND_MS);
    const before = count;
    count = await expiredCount();
    idleRounds = count === before ? idleRounds + 1 : 0;
    if (idleRounds > IDLE_ROUNDS_MAX) throw new Error(`Expiry has stopped at ${count} objects`);
    if (before < WARM_OBJECTS) warmMib = peakMib();
    console.log(`${count} of ${COUNT} have expired: ${memory()}, at most ${peakMib()} MiB`);
  }
  const growthMib = peakMib() - warmMib;
  if (growthMib <= GROWTH_MIB_MAX) return;
  throw new Error(`The node has grown by ${growthMib} MiB after the first ${WARM_OBJECTS} objects`);
}

function memory(): string {
  return `${Math.round(server.residentBytes / 2 ** 20)} MiB`;
}

try {
  await server.register(deploymentPort);
  const expiresAll = options["expire-all"];
  const measuresAll = !expiresAll && !options["only-expiry"];
  if (measuresAll) await measureWrites();
  await configure({ expires_after: "100d", index: COUNT_KEY });
  await server.stop();
  console.log(`Writing ${COUNT} objects into the store, ${TENANT_OBJECTS} for each tenant`);
  const engine = await openRocksDbEngine(join(directory, "data", "bench", "db"));
  await storeObjects(engine, COUNT, {
    writtenAtMs: Date.now() - IDLE_MS,
    listsKeys: !options["old-objects"],
  });
  if (measuresAll) await measureLists(engine, Math.floor(COUNT / TENANT_OBJECTS));
  await engine.close();
  server = await Server.start({ ...place, keepsData: true });
  if (expiresAll) await expireAll();
  else {
    await measureExpiry();
    await measureAlone();
  }
} finally {
  await server.stop();
  generator.stop();
  deployment.stop();
  rmSync(directory, { recursive: true, force: true });
}
