// Runs the examples that its arguments name. `run.ts` starts it in a network of its own.
import { spawn } from "node:child_process";
import { closeSync, globSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { delimiter, dirname, join, relative } from "node:path";
import process from "node:process";
import { findFreePorts } from "../../fixtures/free-ports.ts";
import { NodeProcess } from "../../fixtures/node-process.ts";
import { EXAMPLES, type Example, FOLDER, LIBRARY_FOLDER, LIBRARY_WHEEL, ROOT } from "./examples.ts";
import { MockServices } from "./mock-services.ts";
import { runScenario } from "./scenario.ts";

const LOG_TAIL_CHARACTERS = 3_000;
const NO_TELEMETRY = {
  DO_NOT_TRACK: "1",
  OTEL_SDK_DISABLED: "true",
  OPENAI_AGENTS_DISABLE_TRACING: "1",
  LANGSMITH_TRACING: "false",
  DENO_NO_UPDATE_CHECK: "1",
  npm_config_update_notifier: "false",
};
/** Since no install script has run, the runtimes are still in the packages for this platform. */
const PROGRAM_FOLDERS = [
  ".venv/bin",
  "node_modules/@{oven,cloudflare}/*/bin",
  "node_modules/@deno/*",
];

/** Starts an example in a process group, and returns a function that kills the group. */
function start(example: Example, port: number, mockUrl: string, logFile: string) {
  const folders = globSync(PROGRAM_FOLDERS.map((pattern) => join(FOLDER, pattern)));
  // The example inherits no other variable, so it sees no real API key.
  const env = {
    ...NO_TELEMETRY,
    PATH: [...folders, dirname(process.execPath), process.env["PATH"]].join(delimiter),
    HOME: join(FOLDER, "home"),
    NO_COLOR: "1",
    PYTHONPATH: LIBRARY_WHEEL,
    PORT: String(port),
    SHOP_URL: `${mockUrl}/shop`,
    OPENAI_BASE_URL: `${mockUrl}/openai`,
    OPENAI_API_KEY: "mock",
    GOOGLE_GEMINI_BASE_URL: `${mockUrl}/gemini`,
    GOOGLE_API_KEY: "mock",
  };
  const command = `${example.command.replace("9080", "$PORT")} ${example.portOption ?? ""}`;
  const log = openSync(logFile, "w");
  const child = spawn("sh", ["-c", command], {
    cwd: example.usesLibrary ? LIBRARY_FOLDER : FOLDER,
    env,
    stdio: ["ignore", log, log],
    detached: true,
  });
  closeSync(log);
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  const kill = (): void => {
    process.off("exit", kill);
    if (child.pid !== undefined && isRunning()) process.kill(-child.pid, "SIGKILL");
  };
  process.on("exit", kill);
  return { isRunning, kill };
}

async function passes(example: Example): Promise<boolean> {
  const startMs = performance.now();
  const report = (step: string) => console.log(`        ${example.name}: ${step}`);
  const [port = 0] = await findFreePorts(1);
  const logFile = join(FOLDER, `${example.name}.log`);
  const mock = await MockServices.start();
  // By default, a handler that waits is suspended only after a minute.
  const node = await NodeProcess.start({ settings: { WORKER__INVOKER__INACTIVITY_TIMEOUT: "3s" } });
  const { isRunning, kill } = start(example, port, mock.url, logFile);
  try {
    await runScenario({ example, port, isRunning, node, mock, report });
    console.log(`ok      ${example.name}, ${Math.round((performance.now() - startMs) / 1_000)} s`);
    return true;
  } catch (error) {
    writeFileSync(join(FOLDER, `${example.name}-node.log`), node.log);
    console.log(`FAILED  ${example.name}: ${(error as Error).message}`);
    console.log(`Requests: ${mock.requests.join(", ")}\nThe end of ${relative(ROOT, logFile)}:`);
    console.log(readFileSync(logFile, "utf8").slice(-LOG_TAIL_CHARACTERS));
    return false;
  } finally {
    kill();
    mock.close();
    await node.dispose();
  }
}

if (Object.keys(networkInterfaces()).join() !== "lo") {
  throw new Error("This network has more than loopback: run make frameworks");
}
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
const chosen = EXAMPLES.filter(({ name }) => process.argv.slice(2).includes(name));
let failed = 0;
for (const example of chosen) if (!(await passes(example))) failed += 1;
console.log(`${chosen.length - failed} passed, ${failed} failed`);
process.exit(failed === 0 ? 0 : 1);
