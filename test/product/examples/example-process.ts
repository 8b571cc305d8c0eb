/** An example that serves, registered at a node. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { runShownCommands, type ShownNode } from "./shown-commands.ts";

/** How an example is started. */
export interface Example {
  /** The source with the commands that show it. */
  readonly file: string;
  readonly program: string;
  readonly parameters: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

const START_TIMEOUT_MS = 120_000;
const LOOK_MS = 50;

/** Starts an example and does what it shows. @throws Error if something else comes out */
export async function proveExample(example: Example, node: ShownNode, port: number): Promise<void> {
  await withExample(example, node, port, () => runShownCommands(example.file, node));
}

/** Does something while an example serves. @throws Error of it, with the output of the example */
export async function withExample(
  { program, parameters, environment }: Example,
  node: ShownNode,
  port: number,
  act: () => Promise<void>,
): Promise<void> {
  const env = { ...process.env, ...environment, PORT: String(port), INGRESS_URL: node.ingress };
  const example = spawn(program, [...parameters], { env, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [example.stdout, example.stderr]) {
    stream.on("data", (chunk: Buffer) => {
      output += chunk.toString();
    });
  }
  try {
    await register(example, node, port);
    await act();
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${output.slice(-3_000)}`);
  } finally {
    const ended = example.exitCode === null ? once(example, "exit") : undefined;
    example.kill("SIGKILL");
    await ended;
  }
}

async function register(example: ChildProcess, { admin }: ShownNode, port: number): Promise<void> {
  const giveUpAtMs = performance.now() + START_TIMEOUT_MS;
  for (;;) {
    const response = await fetch(`${admin}/deployments`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ uri: `http://127.0.0.1:${port}`, force: true }),
    });
    if (response.ok) return;
    const reason = await response.text();
    if (example.exitCode !== null || performance.now() > giveUpAtMs) {
      throw new Error(`It does not serve: ${reason}`);
    }
    await sleep(LOOK_MS);
  }
}
