/** Makes packages, installs them where no repository is, and uses them as the README begins. */
import { statSync } from "node:fs";
import { relative } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { findFreePorts } from "#fixtures/free-ports";
import { startGreeter } from "#fixtures/sample/greeter";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { type Architecture, ROOT, removeParts } from "../../../deploy/packages/places.ts";
import { EVERYWHERE, KINDS, type Kind } from "./kinds.ts";
import { HERE } from "./root-folder.ts";

const NAMES = KINDS.map(({ name }) => name).join(",");
const HELP = `Usage: node test/product/packages/run.ts [options]

Makes packages, which lie in .build/packages then. Installs each into an empty folder, starts a node
with it, calls handlers, restarts it, calls them again, and removes it. "emulated" is the archive
for another processor, "service" the Debian package in a system that boots, "engine" the image in
Podman; what this machine lacks for them is named. "library" and "wheel" are stet-library for npm
and pip, from their files. "templates" runs the tests of each project of stet new.
"production" runs docs/production.md in a system that boots.

Options:
  --only A,B   kinds of packages (default: ${NAMES})
  --here       for the processor of this machine alone
  --untried    only make them
  --help       print this text

Exit code: 0 when all work, 1 otherwise, 2 on wrong usage.
`;

async function main(): Promise<number> {
  const { kinds, architectures, isUntried } = readOptions();
  const counts = { passed: 0, failed: 0, skipped: 0 };
  try {
    const tried = kinds.filter((kind) => {
      const reason = isUntried ? undefined : kind.whyUntried?.();
      if (reason === undefined) return true;
      counts.skipped += 1;
      print(`SKIPPED 1: the package ${kind.name}: ${reason}`);
      return false;
    });
    const paths = new Set<string>();
    for (const { make } of tried) {
      for (const path of await make(architectures)) {
        if (!paths.has(path)) announce(path);
        paths.add(path);
      }
    }
    if (isUntried) return 0;
    const [port = 0] = await findFreePorts(1);
    await startGreeter(port, () => {});
    for (const kind of tried) {
      const startMs = performance.now();
      const problem = await kind.tryOut(port).then(
        () => undefined,
        (error: Error) => error.message,
      );
      const seconds = ((performance.now() - startMs) / 1_000).toFixed(0);
      counts[problem === undefined ? "passed" : "failed"] += 1;
      const outcome = problem === undefined ? "ok    " : "FAILED";
      print(`${outcome}  ${kind.name}, ${seconds} s${problem ? `: ${problem}` : ""}`);
    }
  } finally {
    removeParts();
  }
  const { passed, failed, skipped } = counts;
  print(`${passed} passed, ${failed} failed${skipped === 0 ? "" : `, ${skipped} skipped`}`);
  return failed === 0 ? 0 : 1;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

function announce(path: string): void {
  const found = statSync(path);
  const size = found.isFile() ? `  ${(found.size / 1_000_000).toFixed(2)} MB` : "";
  print(relative(ROOT, path) + size);
}

interface Options {
  readonly kinds: readonly Kind[];
  readonly architectures: readonly Architecture[];
  readonly isUntried: boolean;
}

function readOptions(): Options {
  const options = {
    only: { type: "string", default: NAMES },
    here: { type: "boolean", default: false },
    untried: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help) {
    process.stdout.write(HELP);
    process.exit(0);
  }
  const kinds = values.only.split(",").map((name) => {
    const kind = KINDS.find((each) => each.name === name);
    if (kind !== undefined) return kind;
    throw new UsageError(`--only knows ${NAMES}, and not "${name}"`);
  });
  const architectures = values.here ? [HERE] : EVERYWHERE;
  const isChosen = ({ isForOthers = false }: Kind) => !(values.here && isForOthers);
  return { kinds: kinds.filter(isChosen), architectures, isUntried: values.untried };
}

process.exit(await explainUsage(main));
