/** Runs `h2spec`, which others wrote, against the HTTP/2 server of the ingress. */
import { spawn } from "node:child_process";
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { TestIngress } from "../../integration/ingress/support.ts";
import { defaultReply } from "../../unit/api/ingress/support.ts";

const USAGE = `Usage: node test/compat/http2/run.ts [options] [h2spec arguments]

Runs h2spec against the HTTP/2 server of the ingress. Needs h2spec, or Go to build it.

Options:
  --server own|node   which server (default: own)
  --help              print this text

Environment:
  H2SPEC              path of h2spec (default: built with "go tool")

Exit code: 0 when all holds but what is known, 1 otherwise, 2 on wrong usage.`;

/** The file `go.mod` pins the newest version that is published as a Go module. */
const GO_TOOL = ["-C", import.meta.dirname, "tool", "h2spec"];
/** The port speaks HTTP/1, too: what does not begin like HTTP/2 gets an answer of HTTP/1. */
const KNOWN = new Set(["Sends invalid connection preface"]);
const FAILURE = /^\s*× \d+: (.*)$/gm;
const TOTAL = /\d+ tests, (\d+) passed, (\d+) skipped/;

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
  // The checks of flow control need a response with a body.
  const result = { kind: "success", value: Buffer.from('"Hello, h2spec"') } as const;
  ingress.partitions.reply = (request) => {
    const reply = defaultReply(request);
    return reply.kind === "result" ? { ...reply, result } : reply;
  };
  try {
    // A handler's route reads the whole request first. Others may answer before a bad frame comes.
    const target = ["-h", "127.0.0.1", "-p", String(ingress.port), "-P", "/Echo/echo"];
    return report(await run([...target, "-o", "2", ...positionals]));
  } finally {
    await ingress.ingress.close();
  }
}

/** Resolves with what h2spec printed. */
function run(args: readonly string[]): Promise<string> {
  const path = process.env["H2SPEC"];
  const [command, before] = path === undefined ? ["go", GO_TOOL] : [path, []];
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
  process.stdout.write(`${total[1]} passed, ${unknown.length} failed, ${total[2]} skipped\n`);
  return unknown.length === 0 ? 0 : 1;
}

process.exit(await explainUsage(main));
