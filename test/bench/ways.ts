/** What a call costs the server by the way it comes in, and by the way to the handler. */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { Producer } from "../faults/crash/ingestion/producer.ts";
import { SERVICES } from "./deployment/services.ts";
import { Deployment, Generator } from "./helpers.ts";
import { callOverHttp2, type Http2Request } from "./load/http2-load.ts";
import type { Options } from "./options.ts";
import { cpuMs } from "./process-usage.ts";
import { align, writeResults } from "./report.ts";
import { Server } from "./servers.ts";

const CLIENTS = 32;
const CALLS = 10_000;
const RECORDS = 20_000;
const ALONE = 2_000;
/** Counts how many have begun: what a send costs is over only then. */
const COUNTED = `/${SERVICES.bench}/timer/send`;
const PLAIN = `/${SERVICES.bench}/plain`;
const JSON_TYPE = { "content-type": "application/json" };
const HTTP2: Http2Request = {
  headers: { ":path": PLAIN, ...JSON_TYPE },
  body: Buffer.from("null"),
};
/** A `google.protobuf.Value` that is null, in a frame. */
const GRPC: Http2Request = {
  headers: { ":path": PLAIN, "content-type": "application/grpc", te: "trailers" },
  body: Buffer.from([0, 0, 0, 0, 2, 8, 0]),
};
const STET = join(import.meta.dirname, "../../node_modules/.bin/stet");

/** Something that is done so often, and how. */
interface Way {
  readonly what: string;
  readonly count: number;
  readonly run: () => Promise<unknown>;
  /** Has to begin as many. */
  readonly light?: Deployment;
}

/** Measures all in turns; prints and writes the figures; returns what failed. */
export async function runWays(options: Options, directory: string): Promise<string[]> {
  const { portBase, rounds } = options;
  const generator = await Generator.start();
  const light = await Deployment.start("light", portBase + 4);
  const sdk = await Deployment.start("sdk", portBase + 5);
  const sdkGrpc = await Deployment.start("sdk-grpc", portBase + 6);
  const environment = { INGRESS__DIAL_IN_SECRET: "bench" };
  const server = await Server.start({ target: "stet", directory, portBase, environment });
  let connector: ChildProcess | undefined;
  try {
    const call = (clients: number, total: number, path = PLAIN) =>
      generator.run({
        ports: [server.ingressPort],
        serverPids: [server.pid],
        clients,
        requests: { kind: "call", path, body: "null" },
        warmupMs: 0,
        durationMs: 600_000,
        total,
      });
    const load = { total: CALLS, clients: CLIENTS };
    await server.register(light.port);
    const ingress: readonly Way[] = [
      { what: "calls over HTTP/1.1", count: CALLS, run: () => call(CLIENTS, CALLS) },
      {
        what: "calls over HTTP/2",
        count: CALLS,
        run: () => callOverHttp2(server.ingressPort, HTTP2, load),
      },
      {
        what: "calls over gRPC",
        count: CALLS,
        run: () => callOverHttp2(server.ingressPort, GRPC, load),
      },
      { what: "sends, one by one", count: ALONE, run: () => call(1, ALONE, COUNTED), light },
      { what: "sends, 128 at once", count: RECORDS, run: () => call(128, RECORDS, COUNTED), light },
      { what: "sends in one stream", count: RECORDS, run: () => ingest(server), light },
    ];
    const rows = [...(await measure(server, ingress, rounds))];
    const through = (what: string): Way => ({
      what: `handlers ${what}`,
      count: CALLS,
      run: () => call(CLIENTS, CALLS),
    });
    await server.register(sdk.port);
    rows.push(...(await measure(server, [through("over HTTP/2")], rounds)));
    await server.register(sdkGrpc.port, "grpc");
    rows.push(...(await measure(server, [through("over gRPC")], rounds)));
    connector = spawn(
      STET,
      [
        "connect",
        `http://127.0.0.1:${sdk.port}`,
        ...["--to", `127.0.0.1:${server.ingressPort}`, "--secret", "bench", "--name", "bench"],
        ...["--admin", `http://127.0.0.1:${server.adminPort}`, "--force"],
      ],
      { stdio: ["ignore", "pipe", "inherit"] },
    );
    await new Promise((resolve) => connector?.stdout?.once("data", resolve));
    rows.push(...(await measure(server, [through("that dialled in")], rounds)));
    const base = { calls: rows[0], sends: rows[3], handlers: rows[6] };
    const table = rows.map((row) => {
      const [kind = ""] = row.what.split(/[ ,]/);
      const ratio = row.cpuUs / (base[kind as keyof typeof base]?.cpuUs ?? Number.NaN);
      const cpu = `${row.cpuUs.toFixed(0)} µs`;
      return [row.what, `${row.perSecond.toFixed(0)}/s`, cpu, `${ratio.toFixed(2)} ×`];
    });
    console.log(align([["", "speed", "CPU of each", "beside the first"], ...table]));
    console.log(`\nWritten to ${writeResults("ways", { rows })}`);
    return [];
  } finally {
    connector?.kill();
    await server.stop();
    for (const child of [light, sdk, sdkGrpc, generator]) child.stop();
  }
}

interface Row {
  readonly what: string;
  readonly perSecond: number;
  readonly cpuUs: number;
}

/** Medians of some rounds; the first warms up, and does not count. */
async function measure(
  server: Server,
  ways: readonly Way[],
  rounds: number,
): Promise<readonly Row[]> {
  const samples = ways.map((): Row[] => []);
  for (let round = 0; round <= rounds; round++) {
    for (const [index, { what, count, run, light }] of ways.entries()) {
      await light?.resetArrivals();
      const startMs = performance.now();
      const before = cpuMs(server.pid);
      await run();
      const perSecond = (count * 1_000) / (performance.now() - startMs);
      if (light !== undefined && !(await light.waitForArrivals(count))) {
        throw new Error(`${what}: not all have begun`);
      }
      const row = { what, perSecond, cpuUs: ((cpuMs(server.pid) - before) * 1_000) / count };
      if (round > 0) samples[index]?.push(row);
    }
  }
  return samples.map((rows) => {
    const median = (of: (row: Row) => number): number =>
      rows.map(of).sort((left, right) => left - right)[rows.length >> 1] ?? Number.NaN;
    const { what = "" } = rows[0] ?? {};
    return { what, perSecond: median((row) => row.perSecond), cpuUs: median((row) => row.cpuUs) };
  });
}

let producers = 0;

function ingest(server: Server): Promise<void> {
  const target = { service: SERVICES.bench, handler: "timer" };
  return new Producer({
    name: `bench-${++producers}`,
    recordCount: RECORDS,
    callOf: () => ({ target, input: { json: { nullValue: 0 } } }),
    nextAddress: () => `127.0.0.1:${server.ingressPort}`,
    onRefused: (refused) => {
      throw new Error(`A record is refused: ${JSON.stringify(refused)}`);
    },
  }).run();
}
