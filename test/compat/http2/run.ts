/** Runs `h2spec`, which others wrote, against the HTTP/2 server of the ingress. */
import { spawn } from "node:child_process";
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { TestIngress } from "../../integration/ingress/support.ts";

const USAGE = `Usage: node test/compat/http2/run.ts [options] [h2spec arguments]

Runs h2spec against the HTTP/2 server of the ingress. Needs h2spec, or Go to build it.

Options:
  --server own|node   which server (default: own)
  --help              print this text

Environment:
  H2SPEC              path of h2spec (default: built with "go run")

Exit code: 0 when all holds but what is known, 1 otherwise, 2 on wrong usage.`;

const H2SPEC_PACKAGE = "github.com/summerwind/h2spec/cmd/h2spec@v2.6.0";
/** The port speaks HTTP/1, too: what does not begin like HTTP/2 gets an answer of HTTP/1. */
const KNOWN = new Set(["Sends invalid connection preface"]);
const FAILURE = /^\s*× \d+: (.*)$/gm;
const TOTAL = /(\d+) tests, (\d+) passed/;

async function main(): Promise<number> {
  const options = {
    server: { type: "string", default: "own" },
    help: { type: "boolean" },
  } as const;
  const { values, positionals } = readFlags(() => parseArgs({ options, allowPositionals: true }));
  if (values.help === true) {
    process.stdout.write(`${USAGE}\n`);
    return 0;
  }
  const { server } = values;
  if (server !== "own" && server !== "node") {
    throw new UsageError(`--server is own or node, not "${server}"`);
  }
  const ingress = await new TestIngress({ http2: server }).start();
  try {
    const target = ["-h", "127.0.0.1", "-p", String(ingress.port), "-P", "/restate/health"];
    return report(await run([...target, "-o", "2", ...positionals]));
  } finally {
    await ingress.ingress.close();
  }
}

/** Resolves with what h2spec printed. */
function run(args: readonly string[]): Promise<string> {
  const path = process.env["H2SPEC"];
  const [command, before] = path === undefined ? ["go", ["run", H2SPEC_PACKAGE]] : [path, []];
  const child = spawn(command, [...before, ...args], { stdio: ["ignore", "pipe", "inherit"] });
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  let text = "";
  child.stdout.on("data", (chunk: Buffer) => {
    text += chunk.toString();
    process.stdout.write(chunk);
  });
  child.on("error", (error) => reject(new Error(`Cannot run ${command}: ${error.message}`)));
  child.on("close", () => resolve(text));
  return promise;
}

function report(text: string): number {
  const total = TOTAL.exec(text);
  if (total === null) {
    process.stderr.write("h2spec gave no result. H2SPEC=path takes one that is here.\n");
    return 1;
  }
  const failures = new Set([...text.matchAll(FAILURE)].map(([, name]) => (name ?? "").trim()));
  const unknown = [...failures].filter((name) => !KNOWN.has(name));
  const passed = Number(total[1]) - unknown.length;
  process.stdout.write(`${passed} passed, ${unknown.length} failed\n`);
  return unknown.length === 0 ? 0 : 1;
}

process.exit(await explainUsage(main));
