// `make mcp`: the official conformance scenarios and clients of MCP use handlers as tools.
import { execFile } from "node:child_process";
import { delimiter, join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { findServerPorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { explainUsage, readFlags } from "#fixtures/usage-error";
import { TestCluster } from "../../faults/failover/cluster.ts";
import { createNetwork } from "../../faults/failover/network.ts";
import { effects, invocations, offerTools } from "./tools.ts";

const HELP = `Usage: node test/compat/mcp/run.ts [options]

Runs the official conformance scenarios against one node. The official clients for TypeScript and
Python, the AI SDK and OpenAI Agents each make a call of 130 s and repeat it; its handler has to run
once. Meanwhile, one of three other nodes is killed while it waits for a call, and another one has
to return the result. "make mcp" installs the suite and the clients.

Options:
  --short   a call of 8 s, without OpenAI Agents and the three nodes
  --help    print this text

Exit code: 0 when everything holds, 1 otherwise, 2 on wrong usage.
`;
const SCENARIOS = [
  ...["server-initialize", "tools-list", "tools-call-simple-text", "tools-call-error"],
  ...["http-header-validation", "dns-rebinding-protection"],
];
const CLIENTS = join(import.meta.dirname, "clients");
const PACKAGES = ["python", "agents"].map((name) =>
  join(import.meta.dirname, "../../../.build/mcp", name),
);
const PATIENCE_MS = 300_000;
const counts = { passed: 0, failed: 0 };
const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function run(program: string, ...words: readonly string[]): Promise<string> {
  const own = { PYTHONPATH: PACKAGES.join(delimiter), OPENAI_AGENTS_DISABLE_TRACING: "1" };
  const options = {
    cwd: CLIENTS,
    env: { PATH: process.env["PATH"], ...own },
    timeout: PATIENCE_MS,
  };
  return (await promisify(execFile)(program, words, options)).stdout;
}

async function check(name: string, work: () => Promise<string>): Promise<void> {
  try {
    print(`ok ${name}: ${await work()}`);
    counts.passed++;
  } catch (error) {
    print(
      `FAILED ${name}: ${(error as Error).message}${(error as { stdout?: string }).stdout ?? ""}`,
    );
    counts.failed++;
  }
}

function summaryOf(scenario: string, all: string): string {
  const output = all.split("\n#### ").find((part) => part.startsWith(`${scenario}\n`));
  if (output === undefined) throw new Error(`The scenario has not run: ${all}`);
  const summary = /Passed: ([1-9]\d*)\/\1, 0 failed, 0 warnings/.exec(output)?.[0];
  if (summary === undefined) throw new Error(output);
  return summary;
}

/** Throws unless each client gets its own result, from a handler that has run once. */
async function callSlowly(url: string, seconds: number, ...names: string[]): Promise<string> {
  const isPython = names[0] === "python" || names[0] === "agents";
  const [program, file] = isPython ? ["python3", "client.py"] : [process.execPath, "client.js"];
  const output = await run(program, file, url, `${seconds}`, ...names);
  const answers = output
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const reports = names.map((name) => {
    const { text, waits } = answers.find((answer) => answer.name === name) ?? {};
    const runs = [invocations.get(name)?.size, effects.filter((each) => each === name).length];
    if (text === `done for ${name}` && `${runs}` === "1,1") return `${name} waited ${waits} times`;
    throw new Error(`${name} got "${text}", from ${runs[0]} invocations with ${runs[1]} effects`);
  });
  return reports.join(", ");
}

async function killWaitingNode(): Promise<string> {
  const size = { nodeCount: 3, partitionCount: 3 };
  const cluster = await TestCluster.start({
    target: "stet",
    network: await createNetwork(3),
    ...size,
  });
  try {
    const [first, second] = cluster.nodes.map(
      ({ addresses }) => `http://${addresses.ingress}/stet.mcp`,
    );
    await offerTools(`http://${cluster.nodes[0]?.addresses.admin}`);
    const [name, seconds] = ["client/three nodes", 20];
    let hasEnded = false;
    const cut = callSlowly(`${first}?first=50s`, seconds, name)
      .catch(() => undefined)
      .finally(() => (hasEnded = true));
    while (!invocations.has(name) && !hasEnded) await sleep(100);
    await cluster.kill(0);
    if ((await cut) !== undefined || !invocations.has(name)) throw new Error("No call was cut off");
    return await callSlowly(`${second}`, seconds, name);
  } finally {
    await cluster.dispose();
  }
}

async function main(): Promise<number> {
  const flag = { type: "boolean" } as const;
  const { values } = readFlags(() => parseArgs({ options: { short: flag, help: flag } }));
  if (values.help) {
    print(HELP);
    return 0;
  }
  const [ports = []] = await findServerPorts(1);
  // The scenario on DNS rebinding expects that the server's own origin is allowed.
  const origins = { STET_INGRESS__MCP_ORIGINS: `http://127.0.0.1:${ports[0]}` };
  const node = await NodeProcess.start({
    ports,
    settings: { ...origins, DEFAULT_NUM_PARTITIONS: "2" },
  });
  try {
    await offerTools(node.admin);
    const [url, seconds] = [`${node.ingress}/stet.mcp`, values.short ? 8 : 130];
    const groups = [["sdk", "client", "ai-sdk"], ["python"], ...(values.short ? [] : [["agents"]])];
    print(`The clients make calls of ${seconds} s, while the scenarios run`);
    const calls = groups.map((names) => check("clients", () => callSlowly(url, seconds, ...names)));
    const suite = run(process.execPath, "conformance.js", url, ...SCENARIOS);
    for (const name of SCENARIOS) await check(name, async () => summaryOf(name, await suite));
    if (!values.short) await check("a killed node", killWaitingNode);
    await Promise.all(calls);
  } finally {
    await node.dispose();
  }
  print(`${counts.passed} passed, ${counts.failed} failed`);
  return counts.failed === 0 ? 0 : 1;
}

process.exit(await explainUsage(main));
