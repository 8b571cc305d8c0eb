import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import type { AddCommandArguments } from "#cli/add-command";
import type { RunNodeOptions } from "#cli/backup/restored-node";
import type { ConnectArguments } from "#cli/connect-command";
import type { DevArguments, TemporaryNodeOptions } from "#cli/dev-command";
import type { NewCommandArguments } from "#cli/new-command";
import { printFailure } from "#cli/operator/command-io";
import { processTerminal } from "#cli/operator/terminal";
import type { ProgramOptions, ServerArguments } from "#cli/program";
import { createProgram, runProgram } from "#cli/program";
import type { TestServerArguments } from "#cli/test-server-command";
import { VERSION_WITH_REVISION } from "#platform/version";

/**
 * The key under which the compiled JavaScript is cached after a successful CLI command. Commands
 * that call the node port load more code, and so have a separate key.
 */
let kindOfCommand: "command" | "node-port-command" = "command";

/** The start options for a node that a CLI command starts internally. */
const PLAIN_START = {
  dumpConfiguration: false,
  production: false,
  lostNodes: [],
  trustsClock: false,
  machinePart: undefined,
};

/** Under `npm run`, one Ctrl-C arrives twice within this time: from the terminal, and from npm. */
const SAME_SIGNAL_MS = 200;

/** True if a command has run a node. The process then exits explicitly, as in `runServer`. */
let hasRunNode = false;

const options: ProgramOptions = {
  version: VERSION_WITH_REVISION,
  runServer,
  connect,
  develop,
  create,
  add,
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
  // Print the failure here, because Node would print the source line, and the bundle is one huge
  // line.
  (error) => process.exit(printFailure(processTerminal(), error, false)),
);

/**
 * Runs a node, and then exits the process. The server's code is loaded on demand, so that other
 * commands and `--version` start without it.
 */
async function runServer(request: ServerArguments): Promise<void> {
  const { serve } = await import("./serve.ts");
  // Exit explicitly, because native modules may keep the process alive or busy forever.
  process.exit(await serve(request));
}

async function runNode({ configFile, flags, ...companion }: RunNodeOptions): Promise<0 | 1> {
  const { serve } = await import("./serve.ts");
  hasRunNode = true;
  return await serve({ ...PLAIN_START, configFile, flags }, companion);
}

async function connect(request: ConnectArguments): Promise<void> {
  const { connectHandlers } = await import("#libraries/endpoint/connect");
  const { grpcProxyRules, trustSystemCertificates } = await import("#platform/outbound/index");
  const { escapeMessage } = await import("#base/display-text");
  trustSystemCertificates(process.env);
  const proxies = grpcProxyRules(process.env);
  const [stop, hurry] = [new AbortController(), new AbortController()];
  let stoppedAtMs: number | undefined;
  const onSignal = (): void => {
    stoppedAtMs ??= performance.now();
    (performance.now() - stoppedAtMs > SAME_SIGNAL_MS ? hurry : stop).abort();
  };
  process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
  const print = (line: string): void => {
    process.stdout.write(`${escapeMessage(line)}\n`);
  };
  const warn = (line: string): void => {
    process.stderr.write(`${escapeMessage(line)}\n`);
  };
  const signals = { signal: stop.signal, hurry: hurry.signal };
  process.exit(await connectHandlers({ ...request, ...signals, proxies, print, warn }));
}

/**
 * Returns the flags of a standalone development node. Its temporary data folder is deleted when the
 * process exits, unless it is retained.
 */
function flagsOf({ usesRandomPorts, usesUnixSockets, isRetained }: TemporaryNodeOptions) {
  const folder = mkdtempSync(join(tmpdir(), "stet-dev-"));
  process.stderr.write(`Data: ${folder}\n`);
  if (!isRetained) process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  return {
    "base-dir": folder,
    ...(usesRandomPorts ? { "use-random-ports": true } : {}),
    ...(usesUnixSockets ? { "listen-mode": "unix" } : {}),
  };
}

async function develop(request: DevArguments): Promise<void> {
  const { runDevSession: run } = await import("#cli/dev/develop");
  const { serve } = await import("./serve.ts");
  const { configFile, temporaryNode } = request;
  const flags = temporaryNode === undefined ? {} : flagsOf(temporaryNode);
  const { findSettingsFile } = await import("#cli/dev/project-files");
  const own = temporaryNode ? undefined : findSettingsFile(process.cwd(), process.env);
  const node = { ...PLAIN_START, configFile: configFile ?? own, flags };
  // SIGHUP means that the user has closed the terminal, so stop the node.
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

async function create(request: NewCommandArguments): Promise<void> {
  const { createProject } = await import("#cli/project/create-project");
  const write = (text: string): void => void process.stdout.write(text);
  const { env: environment } = process;
  process.exitCode = createProject({ ...request, installs: request.install, environment, write });
}

async function add(request: AddCommandArguments): Promise<void> {
  const { runAddCommand } = await import("#cli/project/add-library");
  // Ctrl-C ends the package manager. This process has to outlive it, and restore the app's files.
  process.on("SIGINT", () => {}).on("SIGTERM", () => {});
  const { terminal, variables: environment } = options.operators;
  process.exitCode = runAddCommand({ ...request, environment, terminal });
}

async function serveTests(request: TestServerArguments): Promise<void> {
  const { runStandaloneTestServer: run } = await import("#libraries/testing/serve-tests");
  await run(request, (line) => void process.stdout.write(`${line}\n`));
  process.exit(0);
}

/**
 * Opens the transport with which a command calls a node port. Its code is loaded on demand, because
 * help output and usage errors need no connection.
 */
async function openCalls(options: { readonly connectTimeoutMs: number }) {
  kindOfCommand = "node-port-command";
  const { openOperatorTransport } = await import("#cli/operator/operator-calls");
  const { createToolLinkSecurity } = await import("#security/tls/tool-security");
  return openOperatorTransport({ ...options, security: createToolLinkSecurity(process.env) });
}
