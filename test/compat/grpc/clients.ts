/** Clients that others wrote: how each is prepared, and how it says what it was answered. */
import { delimiter, join } from "node:path";
import { runBrowser } from "./browser-client.ts";
import { runGo } from "./go-client.ts";
import { PAGE_COMMANDS, runPages } from "./pages.ts";
import { BUILD_FOLDER, installed, linesOf, protos, run } from "./programs.ts";

const HERE = import.meta.dirname;
const GRPCURL = "github.com/fullstorydev/grpcurl/cmd/grpcurl@v1.9.4";
const GHZ = "github.com/bojand/ghz/cmd/ghz@v0.93.0";
const LOAD_CALLS = 20_000;

/** One client; says a line for each fact that it found. */
export interface Client {
  readonly name: string;
  /** Program that it cannot do without. */
  readonly needs: string;
  /** What it has to say. */
  readonly expects: readonly string[];
  /** @param address of the ingress, as host:port */
  run(address: string): Promise<readonly string[]>;
}

/** What clients of the sample say that call it all. */
const FACTS = [
  "greeting: Hello Ada",
  "count: 5",
  "by name: 12",
  "without a key: INVALID_ARGUMENT",
] as const;

/** What clients with generated code say of `contract/orders.proto` as well. */
const CONTRACT_FACTS = [
  ...FACTS,
  "order: 9007199254740995 STATE_OPEN",
  "cancelled",
  "unknown order: NOT_FOUND",
];

const PAGE_FACTS = [
  ...FACTS.slice(0, -1),
  "without a key: InvalidArgument",
  "id: inv_",
  "stream: SERVING",
  "stream as text: SERVING",
];

/** All of them. */
export const CLIENTS: readonly Client[] = [
  { name: "grpcurl", needs: "go", expects: FACTS, run: runGrpcurl },
  { name: "go", needs: "go", expects: CONTRACT_FACTS, run: runGo },
  { name: "python", needs: "python3", expects: CONTRACT_FACTS, run: runPython },
  { name: "java", needs: "mvn", expects: [...CONTRACT_FACTS, "connection: READY"], run: runJava },
  { name: "browser", needs: "chromium", expects: PAGE_FACTS, run: runBrowser },
  { name: "pages", needs: "go", expects: [`commands: ${PAGE_COMMANDS.length}`], run: showPages },
  { name: "ghz", needs: "go", expects: [`OK: ${LOAD_CALLS}`], run: runGhz },
];

/** As in the README: no file describes the services. */
async function runGrpcurl(address: string): Promise<readonly string[]> {
  const program = await installed("grpcurl", GRPCURL);
  const ask = async (data: unknown, method: string, ...flags: string[]): Promise<unknown> => {
    const words = ["-plaintext", ...flags, "-d", JSON.stringify(data), address, method];
    return JSON.parse(await run(program, words));
  };
  const key = "grpcurl";
  const greeting = await ask("Ada", "Greeter/greet");
  const count = await ask(5, "Counter/add", "-H", `stet-key: ${key}`);
  const call = { target: { service: "Counter", key, handler: "add" }, input: { json: 7 } };
  const result = (await ask(call, "stet.ingress.v1.Ingress/Call")) as {
    readonly output: { readonly json: number };
  };
  const refusal = await ask(1, "Counter/add").catch(String);
  return [
    `greeting: ${String(greeting).split(",")[0]}`,
    `count: ${count}`,
    `by name: ${result.output.json}`,
    `without a key: ${/Code: InvalidArgument/.test(String(refusal)) ? "INVALID_ARGUMENT" : refusal}`,
  ];
}

/** Resolves with a Python that has the packages of clients. */
async function preparePython(): Promise<string> {
  const folder = join(BUILD_FOLDER, "python");
  const interpreter = join(folder, "bin", "python");
  await run("python3", ["-m", "venv", folder]);
  const requirements = join(HERE, "python", "requirements.txt");
  await run(interpreter, ["-m", "pip", "install", "--quiet", "--requirement", requirements]);
  return interpreter;
}

async function showPages(): Promise<readonly string[]> {
  await installed("grpcurl", GRPCURL);
  return await runPages(await preparePython());
}

async function runPython(address: string): Promise<readonly string[]> {
  const folder = join(BUILD_FOLDER, "python");
  const interpreter = await preparePython();
  const files = ["sample.proto", "ingress.proto", "orders.proto"];
  const outputs = [`-I${protos()}`, `--python_out=${folder}`, `--grpc_python_out=${folder}`];
  await run(interpreter, ["-m", "grpc_tools.protoc", ...outputs, ...files]);
  const client = [join(HERE, "python", "client.py"), address];
  return linesOf(await run(interpreter, client, { PYTHONPATH: folder }));
}

async function runJava(address: string): Promise<readonly string[]> {
  const folder = join(BUILD_FOLDER, "java");
  const places = [`-Dfolder=${folder}`, `-Dprotos=${protos()}`];
  const pom = join(HERE, "java", "pom.xml");
  await run("mvn", ["--batch-mode", "--quiet", "--file", pom, ...places, "package"]);
  const classPath = [join(folder, "classes"), join(folder, "libraries", "*")].join(delimiter);
  return linesOf(await run("java", ["-cp", classPath, "client.Main", address]));
}

/** Many calls over many connections; all have to succeed. */
async function runGhz(address: string): Promise<readonly string[]> {
  const program = await installed("ghz", GHZ);
  const load = ["-n", String(LOAD_CALLS), "-c", "50", "--connections", "5", "-O", "json"];
  const call = ["--call", "Counter.add", "-m", '{"stet-key": "ghz"}', "-d", "1"];
  const report = JSON.parse(await run(program, ["--insecure", ...load, ...call, address])) as {
    readonly statusCodeDistribution: Readonly<Record<string, number>>;
  };
  return Object.entries(report.statusCodeDistribution).map(([code, count]) => `${code}: ${count}`);
}
