import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeRequest } from "#cli/backup/restored-node";
import type { ConnectRequest } from "#cli/connect-command";
import type { DevRequest, LoneNode } from "#cli/dev-command";
import type { NewRequest } from "#cli/new-command";
import { printFailure } from "#cli/operator/speaker";
import { processTerminal } from "#cli/operator/terminal";
import type { ProgramOptions, ServerRequest } from "#cli/program";
import { createProgram, runProgram } from "#cli/program";
import type { TestServerRequest } from "#cli/test-server-command";
import { BUILD } from "#platform/version";

/** What this run adds to the code that is kept compiled, if it is a command that succeeds. */
let kindOfCommand: "command" | "node-port-command" = "command";

/** What a node is asked for that a command runs for its own ends. */
const PLAIN_START = {
  dumpConfiguration: false,
  production: false,
  lostNodes: [],
  machinePart: undefined,
};

/** Then the process is ended, as in `runServer`. */
let hasRunNode = false;

const options: ProgramOptions = {
  version: BUILD,
  runServer,
  connect,
  develop,
  create,
  serveTests,
  operators: {
    terminal: processTerminal(),
    variables: process.env,
    openCalls,
    runNode,
    mayAskInstance: true,
    onExit: (exitCode) => {
      process.exitCode = exitCode;
      if (hasRunNode) process.exit();
      if (exitCode === 0) import.meta.keepCompiled?.(kindOfCommand);
    },
    pause: async (durationMs) => {
      await sleep(durationMs);
    },
    monotonicMs: () => performance.now(),
    awaitInterrupt: () => {
      const { promise: happened, resolve } = Promise.withResolvers<"interrupted">();
      const listener = () => resolve("interrupted");
      process.once("SIGINT", listener);
      return { happened, forget: () => void process.off("SIGINT", listener) };
    },
  },
};
const words = process.argv.slice(2);
void runProgram(createProgram(options, words[0]), words).then(
  (exitCode) => {
    if (exitCode !== undefined) process.exitCode = exitCode;
    if (exitCode === 0) import.meta.keepCompiled?.("help");
  },
  // Node would print the line of the bundle in which it happened, which is the whole program.
  (error) => process.exit(printFailure(processTerminal(), error, false)),
);

/** Loaded on demand: other commands, and `--version`, start without the server's code. */
async function runServer(request: ServerRequest): Promise<void> {
  const { serve } = await import("./serve.ts");
  // Ends here whatever is still open: native parts may keep a process alive, or busy, for ever.
  process.exit(await serve(request));
}

async function runNode({ configFile, flags, ...companion }: NodeRequest): Promise<0 | 1> {
  const { serve } = await import("./serve.ts");
  hasRunNode = true;
  return await serve({ ...PLAIN_START, configFile, flags }, companion);
}

async function connect(request: ConnectRequest): Promise<void> {
  const { connectHandlers } = await import("#libraries/endpoint/connect");
  const { grpcProxyRules, trustSystemCertificates } = await import("#platform/outbound/index");
  trustSystemCertificates(process.env);
  const proxies = grpcProxyRules(process.env);
  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => stop.abort());
  const print = (line: string): void => {
    process.stdout.write(`${line}\n`);
  };
  const warn = (line: string): void => {
    process.stderr.write(`${line}\n`);
  };
  process.exit(await connectHandlers({ ...request, proxies, print, warn, signal: stop.signal }));
}

/** Gives a node a folder of its own, deleted with the end of this process. */
function flagsOf({ usesRandomPorts, usesUnixSockets, isRetained }: LoneNode) {
  const folder = mkdtempSync(join(tmpdir(), "stet-dev-"));
  process.stderr.write(`Data: ${folder}\n`);
  if (!isRetained) process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  return {
    "base-dir": folder,
    ...(usesRandomPorts ? { "use-random-ports": true } : {}),
    ...(usesUnixSockets ? { "listen-mode": "unix" } : {}),
  };
}

async function develop(request: DevRequest): Promise<void> {
  const { develop: run } = await import("#cli/dev/develop");
  const { serve } = await import("./serve.ts");
  const { configFile, lone } = request;
  const flags = lone === undefined ? {} : flagsOf(lone);
  const node = { ...PLAIN_START, configFile, flags };
  // The user has closed the terminal: stop.
  process.once("SIGHUP", () => process.kill(process.pid, "SIGTERM"));
  const exitCode = await run({
    ...request,
    folder: process.cwd(),
    environment: process.env,
    isTerminal: process.stdout.isTTY,
    write: (text) => void process.stdout.write(text),
    now: () => new Date(),
    serve: (companion) => serve(node, companion),
  });
  process.exit(exitCode);
}

async function create(request: NewRequest): Promise<void> {
  const { createProject } = await import("#cli/dev/create-project");
  const write = (text: string): void => void process.stdout.write(text);
  const { env: environment } = process;
  process.exitCode = createProject({ ...request, installs: request.install, environment, write });
}

async function serveTests(request: TestServerRequest): Promise<void> {
  const { serveTests: run } = await import("#libraries/testing/serve-tests");
  await run(request, (line) => void process.stdout.write(`${line}\n`));
  process.exit(0);
}

/** Loaded on demand: help and mistakes need no connection. */
async function openCalls(options: { readonly connectTimeoutMs: number }) {
  kindOfCommand = "node-port-command";
  const { openOperatorCalls } = await import("#cli/operator/operator-calls");
  const { toolSecurity } = await import("#security/tls/tool-security");
  return openOperatorCalls({ ...options, security: toolSecurity(process.env) });
}
