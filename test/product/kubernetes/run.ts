/** Prepares programs and images, runs `inside.ts` in namespaces of its own, and cleans up. */
import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { join, resolve } from "node:path";
import process from "node:process";
import { closingLines } from "#fixtures/closing-lines";
import { UsageError, wholeNumber } from "#fixtures/usage-error";
import { ROOT } from "../../../deploy/packages/places.ts";
import { oneOf, print, readCommand, runMain } from "../../faults/command.ts";
import { findCommit } from "../../faults/upgrade/old-build.ts";
import { LAST_RELEASE } from "../../release/plan.ts";
import { CONDA, DEBIAN, LOGS, STATE } from "./folders.ts";
import { buildCommit, buildDockerfile, describeBuild, makeImage } from "./host/builds.ts";
import { createCgroups, removeCgroups } from "./host/cgroups.ts";
import { CONTAINED, catchInterruptions, exitOf } from "./host/contained.ts";
import { fetchPrograms, findObstacle } from "./host/programs.ts";
import { type Plan, SCENARIO_NAMES, SUMMARIES } from "./plan.ts";

const EXIT_INTERRUPTED = 130;
const HELP = `Usage: make kubernetes [ARGS="options"]

Starts a Kubernetes of one node without a route out, installs the image and the chart, and acts as
an operator does, under steady calls. It never uses your KUBECONFIG or your Docker. It needs Linux
with cgroups v1, root and micromamba. Logs stay in .build/kubernetes/logs.

Scenarios:
${SCENARIO_NAMES.map((name) => `  ${name.padEnd(10)} ${SUMMARIES[name]}`).join("\n")}

Options:
  --only A,B         scenarios (default: all)
  --build DIR|REV    take image, chart and guide from another checkout or a revision
  --from REV         the revision that "upgrade" starts with (default: ${LAST_RELEASE})
  --same-image       use the checkout's last images, as after a change of the chart alone
  --megabytes N      the data of each node in "hosts" (default: 48)
  --copy-seconds N   a thin link makes a copy of that data take this long (default: 60)
  --help             print this text

Exit code: 0 when no scenario fails, 1 otherwise, 2 on wrong usage, 130 after Ctrl-C.
`;

function readOptions() {
  const values = readCommand(HELP, {
    only: { type: "string", default: SCENARIO_NAMES.join(",") },
    build: { type: "string", default: ROOT },
    from: { type: "string", default: LAST_RELEASE },
    "same-image": { type: "boolean", default: false },
    megabytes: { type: "string", default: "48" },
    "copy-seconds": { type: "string", default: "60" },
  });
  const chosen = values.only.split(",").map((name) => oneOf("--only", name, SCENARIO_NAMES));
  const folder = resolve(values.build);
  return {
    // Docker changes the packet filter, so it comes last.
    scenarios: [...new Set(chosen)].sort(
      (a, b) => Number(a === "compose") - Number(b === "compose"),
    ),
    folder,
    commit: existsSync(join(folder, "Makefile")) ? undefined : findCommit(values.build),
    previousCommit: chosen.includes("upgrade") ? findCommit(values.from) : undefined,
    isSameImage: values["same-image"],
    megabytes: wholeNumber("--megabytes", values.megabytes, 1),
    copySeconds: wholeNumber("--copy-seconds", values["copy-seconds"], 1),
  };
}

async function prepare(options: ReturnType<typeof readOptions>): Promise<Plan> {
  const { scenarios, folder, commit, previousCommit, megabytes, copySeconds } = options;
  await fetchPrograms();
  const build = commit === undefined ? describeBuild(folder) : await buildCommit(commit);
  const mayReuse = commit !== undefined || options.isSameImage;
  const lacks = (archive: string) => !(mayReuse && existsSync(archive));
  if (scenarios.some((name) => name !== "compose") && lacks(build.archive))
    await makeImage(build.folder);
  const previous = previousCommit === undefined ? undefined : await buildCommit(previousCommit);
  if (scenarios.includes("compose") && lacks(build.dockerfileArchive)) await buildDockerfile(build);
  return { scenarios, build, previous, megabytes, copySeconds };
}

/** No variable of the caller gets inside, so no program finds the caller's cluster or proxy. */
function runInside(plan: Plan): Promise<number> {
  const folders = [`${CONDA}/bin`, `${DEBIAN}/usr/bin`, `${DEBIAN}/usr/sbin`, process.env["PATH"]];
  const env = { PATH: folders.join(":"), HOME: STATE, TMPDIR: STATE };
  const enter = 'while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; exec "$@"';
  const namespaces = [...CONTAINED, "--net", "--uts", "--ipc", "--cgroup"];
  const isolate = ["bash", join(import.meta.dirname, "cluster", "isolate.sh")];
  const inside = [process.execPath, join(import.meta.dirname, "inside.ts"), JSON.stringify(plan)];
  const words = [enter, "bash", ...createCgroups(), "--", ...namespaces, ...isolate, ...inside];
  // In a session of its own, the cluster does not get the terminal's Ctrl-C.
  const options = { env, cwd: STATE, detached: true };
  return exitOf(spawn("bash", ["-ec", ...words], { ...options, stdio: ["ignore", 1, 2] }));
}

/** The lock is an abstract socket, which ends with its process. */
async function lockCheckout(): Promise<void> {
  const lock = createServer().listen(`\0stet-kubernetes-${hash("sha1", STATE)}`);
  await once(lock, "listening").catch(() => {
    throw new UsageError("Another make kubernetes runs in this checkout. Wait for its end.");
  });
}

async function cleanUp(): Promise<void> {
  await removeCgroups();
  rmSync(STATE, { recursive: true, force: true, maxRetries: 5 });
}

async function main(): Promise<number> {
  const options = readOptions();
  const obstacle = findObstacle();
  if (obstacle !== undefined) {
    const reasons = options.scenarios.map(() => `make kubernetes: ${obstacle}`);
    process.stdout.write(closingLines({ passed: 0, failed: 0 }, reasons));
    return 0;
  }
  await lockCheckout();
  const interruption = catchInterruptions();
  await cleanUp();
  rmSync(LOGS, { recursive: true, force: true });
  for (const folder of [LOGS, STATE]) mkdirSync(folder, { recursive: true });
  try {
    return await runInside(await prepare(options));
  } catch (error) {
    if (!interruption.aborted) throw error;
  } finally {
    await cleanUp();
  }
  print("Interrupted. The cluster is gone.");
  return EXIT_INTERRUPTED;
}

process.exit(await runMain(main));
