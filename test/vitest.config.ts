import { availableParallelism } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { LongFirst } from "./long-first.ts";
import { SummaryReporter } from "./summary-reporter.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
/** Two also on two cores, where one would be left for vitest itself, which needs little. */
const WORKERS = Math.max(2, availableParallelism() - 1);

const ALL = ["test/integration/**/*.test.ts"];
/** With other systems, for `make connectors`; `README.md` names them. */
const CONNECTORS = [
  "test/integration/{aws,change-feed,events,introspection,outbox,tracing}/*.test.ts",
  "test/integration/{backups,encryption,marks,sign-on,snapshots}/*.test.ts",
  "test/integration/{cluster/outbox,manual/examples}.test.ts",
];
/** Much load, full disks, or nodes that act on their load: these need the whole machine. */
const ALONE = [
  "test/integration/{deploy,hardening}/*.test.ts",
  "test/integration/cluster/calls-at-home.test.ts",
  "test/integration/invoker-transport/own-http2-load.test.ts",
];
/**
 * Node strips the types of a module with WebAssembly, in each thread that a test starts. V8 keeps
 * one cache of compiled calls out of it for all threads, and may abort when two replace them at
 * once (`Check failed: jit_page.has_value()`): so they are never replaced.
 */
const NO_NEW_WRAPPERS = `--wasm-wrapper-tiering-budget=${2 ** 31 - 1}`;
/** Bounds for hangs, not for speed. `expect.poll` has that of `fixtures/eventually.ts`. */
const timeouts = {
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 50_000 } },
};

/** Real processes, disks and ports: one file at a time. */
const integration = { name: "integration", include: ALL, fileParallelism: false, ...timeouts };
/**
 * The Makefile runs the same files in less time. Nodes wait more than they work, so four files run
 * at once. Projects with the same `groupOrder` share their workers, and groups run in turn.
 */
const beside = { maxWorkers: 4, sequence: { groupOrder: 1 } };
const integrationInParts = [
  {
    name: "integration-beside",
    include: ALL,
    exclude: [...CONNECTORS, ...ALONE],
    // Each concurrent test starts a node, and the files beside it need the processor too.
    maxConcurrency: 3,
    ...beside,
  },
  { name: "connectors", include: CONNECTORS, ...beside },
  { name: "integration-alone", include: ALONE, maxWorkers: 1, sequence: { groupOrder: 2 } },
].map((part) => ({ ...part, ...timeouts }));
const isInParts = process.env["INTEGRATION"] === "in-parts";

export default defineConfig({
  root,
  test: {
    root,
    reporters: ["default", new SummaryReporter()],
    sequence: { sequencer: LongFirst },
    passWithNoTests: true,
    pool: "forks",
    env: {
      // No server that a test starts asks the metadata service of this machine for credentials.
      AWS_EC2_METADATA_DISABLED: "true",
      METADATA_SERVER_DETECTION: "none",
      // Workers, and the threads and programs that tests start, strip and compile a file once.
      NODE_COMPILE_CACHE: `${root}node_modules/.cache/compiled`,
    },
    execArgv: [NO_NEW_WRAPPERS],
    projects: [
      {
        extends: true,
        test: {
          name: "unit",
          include: ["test/{unit,simulation}/**/*.test.ts"],
          ...timeouts,
          // Some simulations compute for half a minute, and machines are shared.
          testTimeout: 180_000,
          setupFiles: ["test/unit/setup.ts"],
          // Node loads the modules itself. Vite would make each use of an import call a getter.
          // The price is that `vi.mock` does not work here.
          experimental: { viteModuleRunner: false, nodeLoader: false },
          // No I/O and no shared state, so files share a process: half of the run time.
          isolate: false,
          maxWorkers: WORKERS,
        },
      },
      { extends: true, test: { name: "tidy", include: ["test/tidy/**/*.test.ts"], ...timeouts } },
      // Need Java, and start a broker each.
      {
        extends: true,
        test: {
          ...integration,
          name: "kafka",
          include: ["test/compat/kafka/*.test.ts"],
          testTimeout: 180_000,
          hookTimeout: 300_000,
        },
      },
      // Need emulators, which `make stores` installs.
      {
        extends: true,
        test: { ...integration, name: "stores", include: ["test/compat/stores/*.test.ts"] },
      },
      {
        extends: true,
        test: {
          ...integration,
          name: "keycloak",
          include: ["test/compat/keycloak/*.test.ts"],
          hookTimeout: 600_000,
        },
      },
      ...(isInParts ? integrationInParts : [integration]).map((test) => ({
        extends: true as const,
        test,
      })),
    ],
  },
});
