/** What is in `deploy/` for Kubernetes and Compose, read by the programs that it is for. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { isDeepStrictEqual, parseArgs, promisify } from "node:util";
import { renderChart, type YamlMap } from "#fixtures/deploy/chart";
import { explainUsage, readFlags } from "#fixtures/usage-error";
import { commandsFor } from "../examples/page-commands.ts";
import { CASES } from "./cases.ts";

const USAGE = `Usage: node test/product/manifests/run.ts

Helm checks and renders the chart of deploy/kubernetes with several values, and what validates
objects in an API server of Kubernetes reads every manifest. The library of Compose loads the file
of deploy/compose. All of it is built with Go; without Go it is skipped.

Exit code: 0 when all is well, 1 otherwise, 2 on wrong usage.
`;

const ROOT = join(import.meta.dirname, "../../..");
const CHART = join(ROOT, "deploy", "kubernetes", "stet");
const BUILT = join(ROOT, ".build", "manifests");
/** As `go/go.mod` has it. */
const KUBERNETES = "1.37.3";
const OUTPUT_BYTES_MAX = 10_000_000;

async function main(): Promise<number> {
  const { values } = readFlags(() => parseArgs({ options: { help: { type: "boolean" } } }));
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  if (!(await hasGo())) {
    print("skipped: there is no Go, which builds Helm and the rest");
    print("0 passed, 0 failed, 1 skipped");
    return 0;
  }
  mkdirSync(BUILT, { recursive: true });
  const sources = join(import.meta.dirname, "go");
  const packages = ["helm.sh/helm/v3/cmd/helm", "."];
  await run("go", ["-C", sources, "build", "-o", `${BUILT}/`, ...packages]);
  const checks = [
    ...CASES.map(({ name, values }) => [`chart, ${name}`, () => checkChart(name, values)] as const),
    ...commandsFor("make manifests").map(
      (command) => [command.replace(/\s+/g, " "), () => checkCompose(command)] as const,
    ),
  ];
  let failed = 0;
  for (const [name, check] of checks) {
    const problem = await check().then(
      () => undefined,
      (error: Error & { stderr?: string }) => error.stderr || error.message,
    );
    if (problem !== undefined) failed += 1;
    print(problem === undefined ? `ok      ${name}` : `FAILED  ${name}: ${problem}`);
  }
  print(`${checks.length - failed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function hasGo(): Promise<boolean> {
  return run("go", ["version"]).then(
    () => true,
    () => false,
  );
}

async function run(program: string, words: readonly string[], input = ""): Promise<string> {
  const running = promisify(execFile)(program, words, {
    cwd: ROOT,
    maxBuffer: OUTPUT_BYTES_MAX,
    // Nothing here asks a cluster, whichever one this machine may know.
    env: { ...process.env, KUBECONFIG: "/dev/null" },
  });
  // Who reads nothing may have ended before.
  running.child.stdin?.on("error", () => undefined).end(input);
  return (await running).stdout;
}

/** Helm that is built from its module knows of no Kubernetes. */
const helm = (...words: readonly string[]) =>
  run(join(BUILT, "helm"), [...words, "--kube-version", KUBERNETES]);

/** @throws Error unless Helm and Kubernetes have nothing to complain about */
async function checkChart(name: string, values: YamlMap): Promise<void> {
  const file = join(BUILT, `${name.replaceAll(/\W+/g, "-")}.json`);
  writeFileSync(file, JSON.stringify(values));
  await helm("lint", "--strict", "--quiet", "--values", file, CHART);
  const rendered = await readManifests(await helm("template", "stet", CHART, "--values", file));
  // Tests of the chart render it without Helm.
  const own = [...renderChart(values).manifests.values()].map((each) =>
    parseWithoutHash(JSON.stringify(each)),
  );
  const other = own.find((manifest) => !rendered.some((each) => isDeepStrictEqual(each, manifest)));
  if (other === undefined && own.length === rendered.length) return;
  throw new Error(`renderChart makes something else of it: ${JSON.stringify(other)}`);
}

async function readManifests(text: string): Promise<readonly unknown[]> {
  const found = await run(join(BUILT, "manifests"), ["kubernetes"], text);
  return found.trim().split("\n").map(parseWithoutHash);
}

/** The Job's name has a hash of its text, which the two renderers format differently. */
function parseWithoutHash(json: string): unknown {
  return JSON.parse(json.replaceAll(/-provision-[0-9a-f]{8}/g, "-provision-hash"));
}

/** What a page shows, as far as it goes without an engine. */
async function checkCompose(command: string): Promise<void> {
  const words = command.split(/\s+/).slice(2);
  const options = { file: { type: "string" }, profile: { type: "string" } } as const;
  const { values } = parseArgs({ args: words, options, strict: false });
  const { file, profile } = values;
  const chosen = profile === undefined ? [] : [String(profile)];
  const services = await run(join(BUILT, "manifests"), ["compose", String(file), ...chosen]);
  if (services.includes("prometheus") !== chosen.includes("monitoring")) {
    throw new Error(`there are these services: ${services}`);
  }
}

process.exit(await explainUsage(main));
