/** The processes beside the servers: the load generator and the deployments. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ForkedProcess } from "#fixtures/forked-process";
import type { Arrivals, DeploymentReport, DeploymentRequest } from "./deployment/services.ts";
import type {
  AnyJob,
  AnyResult,
  CheckJob,
  CheckResult,
  GeneratorReport,
  Job,
  JobResult,
  MixedJob,
  MixedResult,
  PacedJob,
  PacedResult,
} from "./load/jobs.ts";

const ARRIVAL_TIMEOUT_MS = 60_000;
const POLL_MS = 25;

/** Kinds of deployments. */
export type DeploymentKind = "light" | "sdk" | "sdk-grpc" | "agent";

/** The process that sends requests. */
export class Generator {
  readonly #child: ForkedProcess<GeneratorReport>;

  private constructor(child: ForkedProcess<GeneratorReport>) {
    this.#child = child;
  }

  static async start(): Promise<Generator> {
    const child = new ForkedProcess<GeneratorReport>(
      join(import.meta.dirname, "load", "generator.ts"),
    );
    await child.start();
    return new Generator(child);
  }

  get pid(): number {
    return this.#child.pid;
  }

  run(job: Omit<Job, "kind">): Promise<JobResult> {
    return this.#ask<JobResult>({ kind: "job", ...job });
  }

  runPaced(job: Omit<PacedJob, "kind">): Promise<PacedResult> {
    return this.#ask<PacedResult>({ kind: "paced", ...job });
  }

  check(job: Omit<CheckJob, "kind">): Promise<CheckResult> {
    return this.#ask<CheckResult>({ kind: "check", ...job });
  }

  /** Opens the connections of a mixed job, which `runMixed` then runs. */
  prepareMixed(job: Omit<MixedJob, "kind">): Promise<undefined> {
    return this.#ask<undefined>({ kind: "mixed", ...job });
  }

  runMixed(): Promise<MixedResult> {
    return this.#ask<MixedResult>({ kind: "start" });
  }

  stop(): void {
    void this.#child.kill();
  }

  async #ask<Result extends AnyResult>(job: AnyJob): Promise<Result> {
    const report = await this.#child.ask(job);
    if (report.kind === "result") return report.result as Result;
    throw new Error(report.kind === "failed" ? report.message : "The generator started again");
  }
}

/** A process that serves handlers. */
export class Deployment {
  readonly port: number;
  readonly #child: ForkedProcess<DeploymentReport>;

  private constructor(child: ForkedProcess<DeploymentReport>, port: number) {
    this.#child = child;
    this.port = port;
  }

  static async start(
    kind: DeploymentKind | "shop" | "limits" | "real-work" | "large-documents",
    port: number,
  ): Promise<Deployment> {
    const child = new ForkedProcess<DeploymentReport>(
      join(import.meta.dirname, "deployment", `${kind}.ts`),
    );
    await child.start(String(port));
    return new Deployment(child, port);
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** How many attempts have arrived, and when, since the last `resetArrivals`. */
  readArrivals(): Promise<Arrivals> {
    return this.#ask({ kind: "readArrivals" });
  }

  resetArrivals(): Promise<Arrivals> {
    return this.#ask({ kind: "resetArrivals" });
  }

  /** False if fewer than `wanted` attempts have arrived after a minute. */
  async waitForArrivals(wanted: number): Promise<boolean> {
    const giveUpAtMs = Date.now() + ARRIVAL_TIMEOUT_MS;
    for (;;) {
      const { count } = await this.readArrivals();
      if (count >= wanted) return true;
      if (Date.now() > giveUpAtMs) return false;
      await sleep(POLL_MS);
    }
  }

  stop(): void {
    void this.#child.kill();
  }

  async #ask(request: DeploymentRequest): Promise<Arrivals> {
    const report = await this.#child.ask(request);
    if (report.kind !== "arrivals") throw new Error(`Unexpected answer: ${report.kind}`);
    return report.arrivals;
  }
}
