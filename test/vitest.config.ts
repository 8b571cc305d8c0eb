import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { SLOTS_MAX } from "./file-slots.ts";
import { LongFirst } from "./long-first.ts";
import { LOOPBACK_WORKERS } from "./loopback-workers.ts";
import { SHARED_WORKERS } from "./shared-workers.ts";
import { SummaryReporter } from "./summary-reporter.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
/** Two also on two cores, where one would be left for vitest itself, which needs little. */
const WORKERS = Math.max(2, availableParallelism() - 1);

/** The files of `make test` and of `make simulation`. */
const WITHOUT_IO = {
  unit: ["test/unit/**/*.test.ts", "test/simulation/*/**/*.test.ts"],
  simulation: ["test/simulation/*.test.ts"],
};

const ALL = ["test/integration/**/*.test.ts"];
/** With other systems, for `make connectors`; `README.md` names them. */
const CONNECTORS = [
  "test/integration/{aws,change-feed,events,introspection,outbox,tracing}/*.test.ts",
  "test/integration/{backups,encryption,marks,sign-on,snapshots}/*.test.ts",
  "test/integration/{cluster/outbox,manual/examples}.test.ts",
];
/** CI has no time for these, so the gate runs them as `make integration-long`. */
const LONG = [
  "attempts/long-steps",
  "change-feed/failover",
  "cli/dev",
  "cluster/failed-reads/failed-reads",
  "cluster/ingestion",
  "cluster/linearizability",
  "cluster/outbox",
  "cluster/power-loss-clock",
  "cluster/replace-nodes",
  "deploy/chart-pods",
  "deployments/dial-in",
  "deployments/dial-in-cluster",
  "events/failover",
  "fan-out/fan-out",
  "faults/crash",
  "faults/ordinary-{2,3}",
  "ingress/ingest-process",
  "introspection/sql-index-random",
  "marks/marks",
  "mount/python-hosts",
  "node/call-budgets",
  "outbox/outbox",
  "parallel/programs",
  "snapshots/beside-original",
  "streams/protocol-three-nodes",
  "tls/change-over",
  "tls/first-cluster",
  "tooling/mutants",
  "tooling/oracle-isolation",
  "tooling/release",
  "ui/fan-outs",
  "waits/standstills",
].map((name) => `test/integration/${name}.test.ts`);
/** The files that each value of `INTEGRATION` takes, and those of them that it leaves out. */
const CHOICES: Readonly<Record<string, readonly [include: string[], exclude: string[]]>> = {
  core: [ALL, CONNECTORS],
  connectors: [CONNECTORS, []],
  short: [ALL, LONG],
  long: [LONG, []],
};
/** Much load, full disks, or nodes that act on their load or have seconds to stop. */
const ALONE = [
  "test/integration/{deploy/local-cluster,hardening/*}.test.ts",
  "test/integration/{cluster/calls-at-home,upgrade/rolling-restart}.test.ts",
  "test/integration/invoker-transport/own-http2-load.test.ts",
];
/**
 * Node strips the types of a module with WebAssembly, in each thread that a test starts. V8 keeps
 * one cache of compiled calls out of it for all threads, and may abort when two replace them at
 * once (`Check failed: jit_page.has_value()`): so they are never replaced.
 */
const NO_NEW_WRAPPERS = `--wasm-wrapper-tiering-budget=${2 ** 31 - 1}`;
/**
 * A worker holds all sources, and V8 would mark them again whenever a test has used some large
 * buffers or the worker has waited for a while. With these flags it waits until the heap has grown.
 */
const FEW_COLLECTIONS = [
  "--initial-old-space-size=384",
  "--no-memory-reducer",
  "--external-memory-accounted-in-global-limit",
  "--min-semi-space-size=32",
  // Other workers use the other cores, so helping threads would only wait for each other.
  "--no-parallel-scavenge",
];
/** Most code of a test runs too briefly to repay its optimization at V8's default thresholds. */
const LATE_OPTIMIZATION = [
  "--invocation-count-for-maglev=1600",
  "--invocation-count-for-turbofan=15000",
];
/** With huge pages for `malloc`, a worker has about half as many page faults. */
const HUGE_PAGES = { GLIBC_TUNABLES: "glibc.malloc.hugetlb=1" };
/** Bounds for hangs, not for speed. `expect.poll` has that of `fixtures/eventually.ts`. */
const timeouts = {
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 50_000 } },
};

/** Node loads the modules itself. Vite would make each use of an import call a getter. */
const withoutVite = { experimental: { viteModuleRunner: false, nodeLoader: false } };

/** Marks a file that replaces modules, or that changes or measures its whole process. */
const NEEDS_OWN_PROCESS = [
  ...["vi.mock(", "syncBuiltinESMExports", "setDefaultCACertificates", "setFlagsFromString"],
  ...["memoryUsage", "queryObjects", "getActiveResourcesInfo", "SERVICE_SETTINGS as"],
];

function needsOwnProcess(file: string): boolean {
  const text = readFileSync(root + file, "utf8");
  return NEEDS_OWN_PROCESS.some((mark) => text.includes(mark));
}

function find(patterns: string[], exclude: string[] = []): string[] {
  return globSync(patterns, { cwd: root, exclude });
}

/**
 * The projects of `integration/`. The Makefile names its choice of files in `INTEGRATION`. Nodes
 * wait more than they work, so several files run at once; without a choice, one runs at a time.
 */
function integrationProjects(choice: string | undefined) {
  const [include, exclude] = CHOICES[choice ?? "all"] ?? [ALL, []];
  const chosen = find(include, exclude);
  const alone = find(ALONE).filter((file) => chosen.includes(file));
  const others = chosen.filter((file) => !alone.includes(file));
  const apart = others.filter(needsOwnProcess);
  // Projects with the same `groupOrder` run together, and groups run in turn.
  const beside = {
    maxWorkers: choice === undefined ? 1 : SLOTS_MAX,
    pool: SHARED_WORKERS,
    // Each concurrent test starts a node, and the files beside it need the processor too.
    maxConcurrency: 3,
    sequence: { groupOrder: 2 },
  };
  return [
    {
      name: "integration",
      include: others.filter((file) => !apart.includes(file)),
      ...beside,
      ...withoutVite,
      // A single worker would get all files at once, whatever they leave running.
      isolate: choice === undefined,
    },
    // With Vite, which `vi.mock` needs. Node loads the server's sources, so mocks miss those.
    {
      name: "integration-apart",
      include: apart,
      server: { deps: { external: [new RegExp(`^${RegExp.escape(root)}(src|cluster)/`)] } },
      ...beside,
    },
    {
      name: "integration-alone",
      include: alone,
      ...withoutVite,
      maxWorkers: 1,
      isolate: false,
      sequence: { groupOrder: 1 },
    },
  ].map((project) => ({
    extends: true as const,
    test: { ...project, ...timeouts, env: HUGE_PAGES, setupFiles: ["test/integration/setup.ts"] },
  }));
}

export default defineConfig({
  root,
  test: {
    root,
    reporters: ["default", new SummaryReporter()],
    sequence: { sequencer: LongFirst },
    pool: "forks",
    env: {
      // No server that a test starts asks the metadata service of this machine for credentials.
      AWS_EC2_METADATA_DISABLED: "true",
      METADATA_SERVER_DETECTION: "none",
      // Workers, and the threads and programs that tests start, strip and compile a file once.
      NODE_COMPILE_CACHE: `${root}node_modules/.cache/compiled`,
    },
    execArgv: [NO_NEW_WRAPPERS, ...FEW_COLLECTIONS, ...LATE_OPTIMIZATION],
    projects: [
      ...Object.entries(WITHOUT_IO).map(([name, include]) => ({
        extends: true as const,
        test: {
          name,
          include,
          ...timeouts,
          // Some simulations compute for half a minute, and machines are shared.
          testTimeout: 500_000,
          setupFiles: ["test/unit/setup.ts"],
          ...withoutVite,
          // No I/O and no shared state, so files share a process: half of the run time.
          isolate: false,
          maxWorkers: WORKERS,
          env: HUGE_PAGES,
          // Copying Node's own code to huge pages repays only in workers that run this long.
          execArgv: ["--use-largepages=silent"],
        },
      })),
      {
        extends: true,
        test: {
          name: "tidy",
          // One run may have several kinds, and a group allows only one number of workers.
          sequence: { groupOrder: 3 },
          include: ["test/tidy/**/*.test.ts"],
          setupFiles: ["test/tidy/setup.ts"],
          ...timeouts,
          ...withoutVite,
          isolate: false,
        },
      },
      // Need Java, and start a broker each.
      {
        extends: true,
        test: {
          ...timeouts,
          fileParallelism: false,
          ...withoutVite,
          name: "kafka",
          pool: LOOPBACK_WORKERS,
          globalSetup: ["test/compat/kafka/global-setup.ts"],
          include: ["test/compat/kafka/*.test.ts"],
          testTimeout: 180_000,
          hookTimeout: 300_000,
        },
      },
      // These need servers that their targets install. Keycloak is fetched by its tests.
      ...["stores", "keycloak", "import"].map((name) => ({
        extends: true as const,
        test: {
          ...timeouts,
          fileParallelism: false,
          name,
          pool: name === "keycloak" ? "forks" : LOOPBACK_WORKERS,
          include: [`test/compat/${name}/*.test.ts`],
          hookTimeout: 600_000,
          setupFiles: ["test/integration/setup.ts"],
        },
      })),
      ...integrationProjects(process.env["INTEGRATION"]),
    ],
  },
});
