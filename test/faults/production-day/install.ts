/** Takes from a built checkout what its users get: server, libraries, manual and chart. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { parseYaml } from "#fixtures/deploy/yaml";
import { UsageError } from "#fixtures/usage-error";
import type { Probe } from "./balancer.ts";

export const REPOSITORY = join(import.meta.dirname, "../../..");
/** `make` installs the SDK for Python and Hypercorn here, before the run loses the network. */
const PYTHON_TOOLS = join(REPOSITORY, ".build/python/tools/bin");

export interface Installation {
  /** The folder of the server, which a later build does not change. */
  readonly build: string;
  /** The folder of the handlers, with the libraries beside them. */
  readonly app: string;
  readonly pythonEnvironment: Readonly<Record<string, string>>;
  /** The shell command of the manual that serves `app.py` at 127.0.0.1:9080. */
  readonly pythonCommand: string;
  /** False for a release before the role `end-user`, whose day has no tokens. */
  readonly hasEndUsers: boolean;
  /** False for a release whose library has no `heartbeat`. */
  readonly hasHeartbeats: boolean;
  readonly hasFanOut: boolean;
  readonly hasOnFailure: boolean;
  /** False for a release whose library retries a prompt that can never succeed. */
  readonly sortsErrors: boolean;
  /** False for a release that has no `serve`, and whose `stet connect` does not drain. */
  readonly hasServe: boolean;
  /** False for a release that ignores declared schedules. */
  readonly hasSchedules: boolean;
  /** False for a release in which a tenant's call can leave its tenant. */
  readonly confinesTenants: boolean;
  /** False for a release that keeps the timers of ended calls, and has no `remove --drained`. */
  readonly cleansUp: boolean;
  readonly probes: { readonly startup: Probe; readonly readiness: Probe };
}

/** @throws UsageError if something has not been built or installed */
export function install(checkout: string, folder: string): Installation {
  const [build, app] = [join(folder, "build"), join(folder, "app")];
  find(checkout, ".build/stet.mjs");
  for (const file of globSync("{*.mjs,compiled-*}", { cwd: join(checkout, ".build") })) {
    cpSync(join(checkout, ".build", file), join(build, file));
  }
  symlinkSync(join(checkout, "node_modules"), join(folder, "node_modules"));
  cpSync(join(import.meta.dirname, "app"), app, { recursive: true });
  const library = join(app, "node_modules/stet-library");
  mkdirSync(library, { recursive: true });
  const archive = find(checkout, ".build/library/*.tgz");
  execFileSync("tar", ["-xzf", archive, "-C", library, "--strip-components=1", "--no-same-owner"]);
  // The package of the server has the library that serves handlers over gRPC.
  cpSync(join(checkout, "package.json"), join(app, "node_modules/stet/package.json"));
  symlinkSync(build, join(app, "node_modules/stet/.build"));
  if (!existsSync(join(PYTHON_TOOLS, "hypercorn"))) {
    throw new UsageError(`Hypercorn is missing in ${PYTHON_TOOLS}: run make production-day`);
  }
  const pythonEnvironment = {
    PATH: `${PYTHON_TOOLS}:${process.env["PATH"]}`,
    PYTHONPATH: find(checkout, ".build/library/*.whl"),
  };
  const pythonCommand = readPythonCommand(checkout);
  const hasEndUsers = checkout === REPOSITORY || listsEndUsers(build);
  const libraryHas = (word: string): boolean =>
    checkout === REPOSITORY ||
    globSync("docs/{,reference/}library.md", { cwd: checkout }).some((page) =>
      readFileSync(join(checkout, page)).includes(word),
    );
  return {
    ...{ build, app, pythonEnvironment, pythonCommand, hasEndUsers },
    hasHeartbeats: libraryHas("heartbeat"),
    hasFanOut: libraryHas("fanOut"),
    hasOnFailure: existsSync(join(checkout, "docs/failures.md")),
    hasSchedules: libraryHas("schedules-in-code"),
    sortsErrors: libraryHas("ProviderError"),
    confinesTenants:
      checkout === REPOSITORY ||
      readFileSync(join(checkout, "docs/errors.md")).includes("TENANT_MESSAGE_DROPPED"),
    cleansUp:
      checkout === REPOSITORY ||
      readFileSync(join(checkout, "docs/errors.md")).includes("--drained"),
    hasServe: existsSync(join(checkout, "docs/workers.md")),
    probes: readProbes(checkout),
  };
}

function listsEndUsers(build: string): boolean {
  const command = [join(build, "stet.mjs"), "access", "create", "--help"];
  return execFileSync(process.execPath, command).includes("end-user");
}

function find(checkout: string, pattern: string): string {
  const [file] = globSync(pattern, { cwd: checkout });
  if (file === undefined) throw new UsageError(`${checkout} has no ${pattern}: run make build`);
  return join(checkout, file);
}

function readPythonCommand(checkout: string): string {
  const manual = readFileSync(join(checkout, "docs/services.md"), "utf8");
  const [command] = /\bhypercorn --.*127\.0\.0\.1:9080.* greeter:app\b.*/.exec(manual) ?? [];
  if (command === undefined) throw new Error("docs/services.md has no command that serves Python");
  return command.replace("greeter:app", "app:app");
}

function readProbes(checkout: string): Installation["probes"] {
  const text = readFileSync(join(checkout, "deploy/kubernetes/stet/values.yaml"), "utf8");
  const values = parseYaml(text)[0] as unknown as Record<`${string}Probe`, Probe | undefined>;
  const { startupProbe: startup, readinessProbe: readiness, livenessProbe } = values;
  if (!startup?.httpGet || !readiness?.httpGet || Object.keys(livenessProbe ?? {}).length > 0) {
    throw new Error("The chart has other kinds of probes than balancer.ts can run");
  }
  return { startup, readiness };
}
