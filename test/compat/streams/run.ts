// `make stream-clients`: clients of others and the library for pages read through faults.
import process from "node:process";
import { parseArgs } from "node:util";
import { chromium } from "playwright-core";
import { FRUGAL_FLAGS, findChromium } from "#fixtures/chromium";
import { findFreePorts } from "#fixtures/free-ports";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { TestCluster } from "../../faults/failover/cluster.ts";
import { createNetwork } from "../../faults/failover/network.ts";
import { checkChat } from "./chat.ts";
import { checkClients } from "./clients.ts";
import { install, killAll, startNginx } from "./stage.ts";

const HELP = `Usage: node test/compat/streams/run.ts [options]

Starts three nodes behind nginx with default settings. The Durable Streams clients for JavaScript
and Python, Chromium's EventSource, follow, and the AI SDK's useChat read answers while they are
reloaded, and while handlers and nodes are killed. Steps also get the 429 of the AI SDK and of the
clients of OpenAI and Anthropic. Logs and pictures go to .build/streams.

Options:
  --only clients|chat   run one of the two checks
  --no-install          use the packages and copies of the last run
  --help                print this text

Exit code: 0 when everything holds, 1 otherwise, 2 on wrong usage.
`;
const CHECKS = { clients: checkClients, chat: checkChat };
const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function main(): Promise<number> {
  const flag = { type: "boolean" } as const;
  const options = { only: { type: "string" }, "no-install": flag, help: flag } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help) {
    print(HELP);
    return 0;
  }
  const checks = Object.entries(CHECKS).filter(([name]) => name === (values.only ?? name));
  if (checks.length === 0) throw new UsageError("--only knows clients and chat");
  if (!values["no-install"]) await install();
  const browser = await chromium.launch({ executablePath: findChromium(), args: FRUGAL_FLAGS });
  const network = await createNetwork(3);
  const size = { nodeCount: 3, partitionCount: 1 };
  const cluster = await TestCluster.start({ target: "stet", network, ...size });
  try {
    const [port = 0, pagesPort = 0] = await findFreePorts(2);
    await startNginx(cluster, port, pagesPort);
    const urls = { url: `http://127.0.0.1:${port}`, pagesUrl: `http://127.0.0.1:${pagesPort}` };
    for (const [name, check] of checks) {
      await check({ cluster, browser, ...urls }, (line) => print(`${name}: ${line}`));
    }
    print(`${checks.length} passed, 0 failed`);
    return 0;
  } catch (error) {
    print(`FAILED: ${(error as Error).stack}`);
    return 1;
  } finally {
    await browser.close();
    await killAll();
    await cluster.dispose();
  }
}

process.exit(await explainUsage(main));
