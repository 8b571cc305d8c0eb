import { availableParallelism } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { SummaryReporter } from "./summary-reporter.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
/** Two also on two cores, where one would be left for vitest itself, which needs little. */
const WORKERS = Math.max(2, availableParallelism() - 1);

const ALL = ["test/integration/**/*.test.ts"];
/** Several nodes, much load or full disks: these need the machine for themselves. */
const ALONE = [
  "test/integration/cluster/{nodes,transport}/*.test.ts",
  "test/integration/cluster/*.test.ts",
  "test/integration/{deploy,hardening,upgrade}/*.test.ts",
  "test/integration/invoker-transport/own-http2-load.test.ts",
  "test/integration/ordinary.test.ts",
];
/**
 * Node strips the types of a module with WebAssembly, in each thread that a test starts. V8 keeps
 * one cache of compiled calls out of it for all threads, and may abort when two replace them at
 * once (`Check failed: jit_page.has_value()`): so they are never replaced.
 */
const NO_NEW_WRAPPERS = `--wasm-wrapper-tiering-budget=${2 ** 31 - 1}`;
const timeouts = { testTimeout: 60_000, hookTimeout: 60_000 };

/** Real processes, disks and ports: one file at a time. */
const integration = { name: "integration", include: ALL, fileParallelism: false, ...timeouts };
/**
 * All of them in less time, as `make integration` asks: nodes wait more than they work, so that two
 * files at once take little more than one.
 */
const integrationInTwoParts = [
  { name: "integration-beside", include: ALL, exclude: ALONE, maxWorkers: 2, ...timeouts },
  { ...integration, name: "integration-alone", include: ALONE },
];
const isInTwoParts = process.env["INTEGRATION"] === "in-two-parts";

export default defineConfig({
  root,
  test: {
    root,
    reporters: ["default", new SummaryReporter()],
    passWithNoTests: true,
    pool: "forks",
    // No server that a test starts asks the metadata service of this machine for credentials.
    env: { AWS_EC2_METADATA_DISABLED: "true" },
    execArgv: [NO_NEW_WRAPPERS],
    projects: [
      {
        extends: true,
        test: {
          name: "unit",
          include: ["test/{unit,scenario,replay,sim,simulation}/**/*.test.ts"],
          // Pure computation, but some of it long, and machines are shared.
          testTimeout: 60_000,
          // No I/O and no shared state, so files share a process: half of the run time.
          isolate: false,
          maxWorkers: WORKERS,
        },
      },
      { extends: true, test: { name: "tidy", include: ["test/tidy/**/*.test.ts"] } },
      // Need Java, and start a broker each.
      {
        extends: true,
        test: {
          ...integration,
          name: "kafka",
          include: ["test/kafka/*.test.ts"],
          testTimeout: 180_000,
          hookTimeout: 300_000,
        },
      },
      ...(isInTwoParts ? integrationInTwoParts : [integration]).map((test) => ({
        extends: true as const,
        test,
      })),
    ],
  },
});
