/** Compares servers with payloads of real sizes and handlers of the official SDK. */
import { resolve } from "node:path";
import type { Options } from "../options.ts";
import { createMasterKey } from "../paired.ts";
import { writeResults } from "../report.ts";
import { formatMeasurements, type Measurement } from "./figures.ts";
import { RealWorkBench, type ServerChoice } from "./rounds.ts";

const COLD_LOAD_MS = 8_000;

/** Returns the servers that the options ask for, by name. */
export function chooseServers(options: Options, directory: string): Map<string, ServerChoice> {
  const { targets, nodeCount, baseline } = options;
  const environment = options.isEncrypted ? createMasterKey(directory) : {};
  const stet = { target: "stet", nodeCount, environment } as const;
  const servers = new Map<string, ServerChoice>();
  if (targets.includes("stet")) servers.set("stet", stet);
  if (targets.includes("oracle")) servers.set("oracle", { target: "oracle", nodeCount });
  if (baseline !== undefined) servers.set("baseline", { ...stet, build: resolve(baseline) });
  return servers;
}

/** Prints and writes the figures of each workload; returns what failed. */
export async function runRealWork(options: Options, directory: string): Promise<string[]> {
  const servers = chooseServers(options, directory);
  const fixedLoadMs = options.isCold ? COLD_LOAD_MS : undefined;
  const measurements: Measurement[] = [];
  const errors: string[] = [];
  for (const workload of options.realWorkloads) {
    // Each workload gets new servers, so that their peak memory and compactions are its own.
    await using bench = await RealWorkBench.start(options.portBase);
    for (const [server, choice] of servers) await bench.add(server, choice);
    const measured = await bench.measure({ ...options, workload, fixedLoadMs });
    console.log(`${formatMeasurements(measured)}\n`);
    measurements.push(...measured);
    errors.push(...bench.errors);
  }
  console.log(`Written to ${writeResults("real-work", { options, measurements, errors })}`);
  return errors;
}
