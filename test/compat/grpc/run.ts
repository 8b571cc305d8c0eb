/** Calls the sample services with gRPC clients that others wrote. */
import process from "node:process";
import { isDeepStrictEqual, parseArgs } from "node:util";
import { closingLines } from "#fixtures/closing-lines";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { startGreeter } from "../../fixtures/sample/greeter.ts";
import { registerSample } from "../../fixtures/sample/registration.ts";
import { CLIENTS, type Client } from "./clients.ts";
import { startOrders } from "./contract/orders.ts";
import { setContract } from "./contract/registration.ts";

const NAMES = CLIENTS.map(({ name }) => name).join(",");
const HELP = `Usage: node test/compat/grpc/run.ts [options]

Starts a node with the sample services, and calls them with gRPC clients that others wrote, over
reflection and with generated code. What they need is downloaded to .build/grpc.

Options:
  --client A,B   clients to run (default: ${NAMES})
  --help         print this text

Exit code: 0 when every client was answered as it should be, 1 otherwise, 2 on wrong usage. A client
whose toolchain is not here is skipped, and named.
`;

async function main(): Promise<number> {
  const chosen = readClients();
  const [port = 0, ordersPort = 0] = await findFreePorts(2);
  await startGreeter(port, () => {});
  await startOrders(ordersPort);
  const node = await NodeProcess.start();
  try {
    for (const each of [port, ordersPort]) {
      const refusal = await registerSample(node.admin, each);
      if (refusal !== undefined) throw new Error(`The sample was refused: ${refusal}`);
    }
    await setContract(node.node);
    return await runAll(chosen, new URL(node.ingress).host);
  } finally {
    await node.dispose();
  }
}

function readClients(): readonly Client[] {
  const options = {
    client: { type: "string", default: NAMES },
    help: { type: "boolean", default: false },
  } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help) {
    process.stdout.write(HELP);
    process.exit(0);
  }
  return values.client.split(",").map((name) => {
    const client = CLIENTS.find((each) => each.name === name);
    if (client !== undefined) return client;
    throw new UsageError(`--client knows ${NAMES}, and not "${name}"`);
  });
}

async function runAll(clients: readonly Client[], address: string): Promise<number> {
  let passed = 0;
  let failed = 0;
  const skipped: string[] = [];
  for (const client of clients) {
    const { name, needs, expects } = client;
    const said = await client.run(address).catch((error: Error & { code?: unknown }) => {
      return error.code === "ENOENT" ? undefined : [error.message];
    });
    const isRight = isDeepStrictEqual(said, expects);
    if (said === undefined) skipped.push(`${name} (no ${needs} here)`);
    else if (isRight) passed += 1;
    else failed += 1;
    const outcome = said === undefined ? "skipped" : isRight ? "ok" : "FAILED";
    print(`${outcome.padEnd(7)} ${name}: ${said?.join("; ") ?? `there is no ${needs} here`}`);
    if (outcome === "FAILED") print(`        expected: ${expects.join("; ")}`);
  }
  process.stdout.write(closingLines({ passed, failed }, skipped));
  return failed === 0 ? 0 : 1;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

process.exit(await explainUsage(main));
