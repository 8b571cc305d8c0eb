/** What pages show with grpcurl and protoc, run as it stands there. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import { delimiter, join } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import * as restate from "@restatedev/restate-sdk";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { startGreeter } from "#fixtures/sample/greeter";
import { registerSample } from "#fixtures/sample/registration";
import { readCodeBlocks } from "../../product/examples/code-blocks.ts";
import { commandsFor, withAddresses } from "../../product/examples/page-commands.ts";
import { BUILD_FOLDER } from "./programs.ts";

const ROOT = join(import.meta.dirname, "../../..");
const FOLDER = join(BUILD_FOLDER, "pages");
const TIMEOUT_MS = 30_000;
/** Stands for an id that only its owner knows. */
const SOME_INVOCATION = "inv_1…";

export const PAGE_COMMANDS: readonly string[] = commandsFor("make grpc");

/** The handler of `docs/contracts.md`. */
const orders = restate.object({
  name: "Orders",
  handlers: {
    placeOrder: async (_: restate.ObjectContext, { orderId }: { readonly orderId: string }) => ({
      orderId,
    }),
  },
});

/** Resolves with a line for what was run. @param interpreter a Python with `grpcio-tools` */
export async function runPages(interpreter: string): Promise<readonly string[]> {
  const node = await NodeProcess.start();
  try {
    await serveSamples(node);
    layOutFolder(interpreter);
    const path = [FOLDER, BUILD_FOLDER, join(ROOT, "node_modules", ".bin"), process.env["PATH"]];
    const env = { ...process.env, PATH: path.join(delimiter), STET_ADDRESS: node.node };
    const id = await startCall(node);
    for (const command of PAGE_COMMANDS) {
      const line = withAddresses(command, node).replaceAll(SOME_INVOCATION, id);
      await promisify(execFile)("sh", ["-c", line], { cwd: FOLDER, env, timeout: TIMEOUT_MS });
    }
  } finally {
    await node.dispose();
  }
  return [`commands: ${PAGE_COMMANDS.length}`];
}

async function serveSamples({ admin }: NodeProcess): Promise<void> {
  const [port = 0, ordersPort = 0] = await findFreePorts(2);
  await startGreeter(port, () => {});
  const handler = restate.createEndpointHandler({ services: [orders], logger: () => {} });
  await once(createServer(handler).listen(ordersPort, "127.0.0.1"), "listening");
  for (const each of [port, ordersPort]) {
    const refusal = await registerSample(admin, each);
    if (refusal !== undefined) throw new Error(refusal);
  }
}

/** What somebody has who follows the pages: the compiler, and the file of the contract. */
function layOutFolder(interpreter: string): void {
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(join(FOLDER, "protos"), { recursive: true });
  const compiler = join(FOLDER, "protoc");
  // Unlike the program, the package does not look where it is called.
  writeFileSync(compiler, `#!/bin/sh\nexec '${interpreter}' -m grpc_tools.protoc -I. "$@"\n`);
  chmodSync(compiler, 0o755);
  const contract = readCodeBlocks().find(
    ({ page, language }) => page === "docs/contracts.md" && language === "proto",
  );
  writeFileSync(join(FOLDER, "orders.proto"), contract?.text ?? "");
}

async function startCall({ ingress }: NodeProcess): Promise<string> {
  const response = await fetch(`${ingress}/Greeter/greet/send`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '"Ada"',
  });
  return ((await response.json()) as { readonly invocationId: string }).invocationId;
}
