/** Compares servers with payloads of real sizes and handlers of the official SDK. */
import { resolve } from "node:path";
import type { Options } from "../options.ts";
import { createMasterKey } from "../paired.ts";
import { writeResults } from "../report.ts";
import { formatMeasurements, type Measurement } from "./figures.ts";
import { RealWorkBench } from "./rounds.ts";

/** Prints and writes the figures of each workload; returns what failed. */
export async function runRealWork(options: Options, directory: string): Promise<string[]> {
  const { targets, nodeCount, baseline } = options;
  const environment = options.isEncrypted ? createMasterKey(directory) : {};
  const stet = { target: "stet", nodeCount, environment } as const;
  const measurements: Measurement[] = [];
  const errors: string[] = [];
  for (const workload of options.realWorkloads) {
    // Each workload gets new servers, so that their peak memory and compactions are its own.
    await using bench = await RealWorkBench.start(options.portBase);
    if (targets.includes("stet")) await bench.add("stet", stet);
    if (targets.includes("oracle")) await bench.add("oracle", { target: "oracle", nodeCount });
    if (baseline !== undefined) await bench.add("baseline", { ...stet, build: resolve(baseline) });
    const measured = await bench.measure({ ...options, workload });
    console.log(`${formatMeasurements(measured)}\n`);
    measurements.push(...measured);
    errors.push(...bench.errors);
  }
  console.log(`Written to ${writeResults("real-work", { options, measurements, errors })}`);
  return errors;
}
