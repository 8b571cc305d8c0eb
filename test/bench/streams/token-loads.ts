/** Tokens at a fixed rate: how long each takes to its readers, and what it costs one node. */
import { performance } from "node:perf_hooks";
import type { NodeProcess } from "#fixtures/node-process";
import { cpuMs, residentBytes } from "../process-usage.ts";
import { atRate, type Following, follow, token, Writer } from "./clients.ts";

export interface Load {
  readonly streams: number;
  /** Of each stream. */
  readonly readers: number;
  /** Over all streams. */
  readonly appendsPerSecond: number;
  readonly tokensPerAppend: number;
}

export const LOADS = {
  "warm-up": { streams: 200, readers: 1, appendsPerSecond: 4_000, tokensPerAppend: 1 },
  alone: { streams: 1, readers: 1, appendsPerSecond: 100, tokensPerAppend: 1 },
  chats: { streams: 50, readers: 1, appendsPerSecond: 2_500, tokensPerAppend: 1 },
  batched: { streams: 200, readers: 1, appendsPerSecond: 2_000, tokensPerAppend: 5 },
  audience: { streams: 1, readers: 5_000, appendsPerSecond: 50, tokensPerAppend: 1 },
  many: { streams: 5_000, readers: 1, appendsPerSecond: 5_000, tokensPerAppend: 1 },
} satisfies Record<string, Load>;
/** Of the readers of one stream, only each of so many notes its delays. */
const SAMPLE_STEP = 100;
const CONNECTING_MAX = 250;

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

/** @param title begins the names of the streams, which must be new */
export async function measureLoad(node: NodeProcess, title: string, load: Load, seconds: number) {
  const port = Number(new URL(node.ingress).port);
  const writer = new Writer(port);
  const names = Array.from({ length: load.streams }, (_, i) => `${title}/${i}`);
  for (const name of names) writer.send("PUT", name, "");
  await writer.idle();
  const delaysMs: number[] = [];
  const readers = await connectReaders(port, names, load, delaysMs);

  const appends = load.appendsPerSecond * seconds;
  const [startMs, startCpuMs] = [performance.now(), cpuMs(node.pid)];
  await atRate(load.appendsPerSecond, appends, (index) => {
    const tokens = Array.from({ length: load.tokensPerAppend }, token);
    writer.send("POST", names[index % names.length] as string, `[${tokens.join(",")}]`);
  });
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
