/** Measures how long an order takes at a light load: alone, and beside large payloads. */
import { Deployment } from "../helpers.ts";
import type { RealRequests, Traffic } from "../load/jobs.ts";
import type { Options } from "../options.ts";
import { align, writeResults } from "../report.ts";
import { formatFigure } from "./figures.ts";
import { RealWorkBench } from "./rounds.ts";
import { chooseServers } from "./run-real-work.ts";

const DOCUMENTS_PORT_OFFSET = 9;
const PERCENTILES = [50, 90, 99];
/** Chats and documents are warmed only briefly, since they would leave compactions behind. */
const BRIEF_MS = 1_000;

interface Series {
  readonly server: string;
  readonly mix: "alone" | "beside";
  readonly latenciesMs: number[];
}

/** Prints and writes the percentiles; returns what failed. */
export async function runLatency(options: Options, directory: string): Promise<string[]> {
  const { portBase, rounds, seconds } = options;
  await using bench = await RealWorkBench.start(portBase);
  const documents = await Deployment.start("large-documents", portBase + DOCUMENTS_PORT_OFFSET);
  using _ = { [Symbol.dispose]: () => documents.stop() };
  const all: Series[] = [];
  for (const [server, choice] of chooseServers(options, directory)) {
    const cluster = await bench.add(server, choice);
    await cluster.register(`http://127.0.0.1:${documents.port}`);
    for (const mix of ["alone", "beside"] as const) all.push({ server, mix, latenciesMs: [] });
  }
  for (const workload of ["chat", "large-document"] as const) {
    await bench.warmUp({ ...options, workload, fixedLoadMs: BRIEF_MS });
  }
  await bench.warmUp({ ...options, workload: "order" });
  for (let round = 0; round < rounds; round++) {
    for (const series of round % 2 === 0 ? all : all.toReversed()) {
      console.error(`Round ${round + 1}: ${series.server}, ${series.mix}`);
      const job = { ...trafficOf(series), durationMs: seconds * 1_000 };
      series.latenciesMs.push(...(await bench.runPaced(series.server, job)));
    }
  }
  const { errors } = bench;
  console.log(formatSeries(all));
  console.log(`Written to ${writeResults("latency", { options, series: all, errors })}`);
  return errors;
}

function trafficOf({ server, mix }: Series) {
  const at = (workload: RealRequests["workload"], perSecond: number): Traffic => ({
    requests: { kind: "real", workload, isIncompressible: false, ledger: server },
    perSecond,
  });
  const large = [at("chat", 5), { ...at("large-document", 0.5), isEven: true }];
  return { measured: at("order", 40), beside: mix === "alone" ? [] : large };
}

function formatSeries(all: readonly Series[]): string {
  const at = ({ latenciesMs }: Series, percent: number) =>
    Float64Array.from(latenciesMs).sort()[Math.ceil((latenciesMs.length * percent) / 100) - 1] ??
    Number.NaN;
  const rows = [["orders", "server", ...PERCENTILES.map((percent) => `p${percent} ms`), "count"]];
  for (const each of all) {
    const cells = PERCENTILES.map((percent) => formatFigure(at(each, percent)));
    rows.push([each.mix, each.server, ...cells, String(each.latenciesMs.length)]);
  }
  for (const above of all) {
    for (const below of all.filter((each) => each !== above)) {
      const cells = PERCENTILES.map((each) => formatFigure(at(above, each) / at(below, each)));
      if (above.server === below.server && above.mix === "beside") {
        rows.push(["beside / alone", above.server, ...cells]);
      } else if (above.server === "stet" && above.mix === below.mix) {
        rows.push([above.mix, `stet / ${below.server}`, ...cells]);
      }
    }
  }
  return align(rows);
}
