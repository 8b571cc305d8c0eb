/** Asks the kernel which nodes have had no rest, to judge a report of saturated cores. */
import { readFileSync } from "node:fs";
import { nodePids } from "#fixtures/machine-nodes";
import { namesOn, type Site } from "./site.ts";

/** Health reports a saturated core after a minute. */
const WINDOW_MS = 60_000;
/** Health counts the waits of a main thread for the disk as work, and the kernel does not. */
const RUNNABLE_SHARE_MIN = 0.9;

interface Sample {
  readonly atMs: number;
  readonly runnableMs: number;
}

export class SaturationWatch {
  readonly #site: Site;
  readonly #samples = new Map<number, Sample[]>();
  /** The share of the last minute in which a node has run or waited for a core, by its name. */
  readonly shares = new Map<string, number>();

  constructor(site: Site) {
    this.#site = site;
  }

  sample(): void {
    for (const node of this.#site.cluster.nodes) {
      const names = namesOn(node);
      for (const [at, pid] of nodePids(node.process).entries()) this.#sample(`${names[at]}`, pid);
    }
  }

  /** Returns true if the problem is a saturated core, and each node that it names has one. */
  confirms(problem: string): boolean {
    const names = [...problem.matchAll(/\("([^"]+)"\)/g)].map(([, name]) => `${name}`);
    const isSaturated = (name: string) => (this.shares.get(name) ?? 0) >= RUNNABLE_SHARE_MIN;
    return /saturated its CPU core/.test(problem) && names.length > 0 && names.every(isSaturated);
  }

  #sample(name: string, pid: number): void {
    const [runNs, waitNs] = readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ");
    const now = { atMs: Date.now(), runnableMs: (Number(runNs) + Number(waitNs)) / 1e6 };
    const samples = [...(this.#samples.get(pid) ?? []), now];
    this.#samples.set(pid, samples);
    const before = samples.findLast(({ atMs }) => now.atMs - atMs >= WINDOW_MS);
    if (before === undefined) return;
    const share = (now.runnableMs - before.runnableMs) / (now.atMs - before.atMs);
    this.shares.set(name, share);
  }
}
