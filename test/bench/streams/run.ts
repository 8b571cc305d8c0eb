/** How long a token takes from its writer to its readers, and what it costs one node. */
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { NodeProcess } from "#fixtures/node-process";
import { cpuMs, residentBytes } from "../process-usage.ts";
import { type Following, follow, token, Writer } from "./clients.ts";

interface Load {
  readonly streams: number;
  /** Of each stream. */
  readonly readers: number;
  /** Over all streams. */
  readonly appendsPerSecond: number;
  readonly tokensPerAppend: number;
}

const LOADS: Readonly<Record<string, Load>> = {
  "warm-up": { streams: 200, readers: 1, appendsPerSecond: 4_000, tokensPerAppend: 1 },
  alone: { streams: 1, readers: 1, appendsPerSecond: 100, tokensPerAppend: 1 },
  chats: { streams: 50, readers: 1, appendsPerSecond: 2_500, tokensPerAppend: 1 },
  batched: { streams: 200, readers: 1, appendsPerSecond: 2_000, tokensPerAppend: 5 },
  audience: { streams: 1, readers: 5_000, appendsPerSecond: 50, tokensPerAppend: 1 },
  many: { streams: 5_000, readers: 1, appendsPerSecond: 5_000, tokensPerAppend: 1 },
};
/** Of the readers of one stream, only each of so many notes its delays. */
const SAMPLE_STEP = 100;
const CONNECTING_MAX = 250;

const { values: options } = parseArgs({
  options: {
    seconds: { type: "string", default: "5" },
    loads: { type: "string", default: Object.keys(LOADS).join(",") },
    /** A folder for the CPU profile of the node. */
    profile: { type: "string" },
    help: { type: "boolean" },
  },
});

async function connectReaders(port: number, names: string[], load: Load, delaysMs: number[]) {
  const wanted = names.flatMap((name) =>
    Array.from({ length: load.readers }, (_, i) => ({ name, notes: i % SAMPLE_STEP === 0 })),
  );
  const readers: Following[] = [];
  while (wanted.length > 0) {
    const connecting = wanted
      .splice(0, CONNECTING_MAX)
      .map(({ name, notes }) => follow(port, name, notes ? delaysMs : undefined));
    readers.push(...(await Promise.all(connecting)));
  }
  return readers;
}

async function measure(node: NodeProcess, title: string, load: Load) {
  const port = Number(new URL(node.ingress).port);
  const writer = new Writer(port);
  const names = Array.from({ length: load.streams }, (_, i) => `${title}/${i}`);
  for (const name of names) writer.send("PUT", name, "");
  await writer.idle();
  const delaysMs: number[] = [];
  const readers = await connectReaders(port, names, load, delaysMs);

  const appends = load.appendsPerSecond * Number(options.seconds);
  const [startMs, startCpuMs] = [performance.now(), cpuMs(node.pid)];
  for (let sent = 0; sent < appends; await sleep(1)) {
    const due = Math.min(appends, ((performance.now() - startMs) * load.appendsPerSecond) / 1_000);
    for (; sent < due; sent++) {
      const tokens = Array.from({ length: load.tokensPerAppend }, token);
      writer.send("POST", names[sent % names.length] as string, `[${tokens.join(",")}]`);
    }
  }
  await writer.idle();
  const [tookMs, usedMs] = [performance.now() - startMs, cpuMs(node.pid) - startCpuMs];
  const residentMiB = Math.round(residentBytes(node.pid) / 2 ** 20);

  for (const name of names) writer.send("POST", name, "", true);
  await Promise.all([writer.idle(), ...readers.map(({ closed }) => closed)]);
  writer.close();
  const tokens = appends * load.tokensPerAppend;
  const expected = tokens * Math.ceil(load.readers / SAMPLE_STEP);
  if (delaysMs.length !== expected) throw new Error(`${delaysMs.length} of ${expected} arrived`);
  delaysMs.sort((left, right) => left - right);
  const delayAt = (share: number) => Number(delaysMs[Math.floor(expected * share)]?.toFixed(1));
  return {
    streams: load.streams,
    readers: readers.length,
    "tokens/s": Math.round((tokens * 1_000) / tookMs),
    "p50 ms": delayAt(0.5),
    "p99 ms": delayAt(0.99),
    "CPU µs/token": Math.round((usedMs * 1_000) / tokens),
    cores: Number((usedMs / tookMs).toFixed(2)),
    MiB: residentMiB,
  };
}

if (options.help === true) {
  console.log(`Options: --seconds 5, --loads ${options.loads}, --profile FOLDER`);
} else {
  const profiles = options.profile && `--cpu-prof --cpu-prof-dir=${options.profile}`;
  const node = await NodeProcess.start({ settings: profiles ? { NODE_OPTIONS: profiles } : {} });
  try {
    const results: Record<string, object> = {};
    for (const title of options.loads.split(",")) {
      const load = LOADS[title];
      if (load === undefined) throw new Error(`The loads are ${Object.keys(LOADS).join(", ")}`);
      results[title] = await measure(node, title, load);
    }
    console.table(results);
    await node.end();
  } finally {
    await node.dispose();
  }
}
