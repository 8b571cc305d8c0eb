// `make web-apps`: installs the shops of `docs/examples`, and uses them in Chromium.
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { findChromium } from "#fixtures/chromium";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { packForNpm } from "../../../deploy/packages/npm-package.ts";
import { OUTPUT, ROOT, removeParts, VERSION } from "../../../deploy/packages/places.ts";
import { check, print, report, summarize, unpackStet } from "../agent/checks.ts";
import { commandsOf } from "../agent/readme.ts";
import { APART, whyNoNetwork } from "../newcomer/own-network.ts";
import { copyProject } from "./machine.ts";
import { SHOPS } from "./shops.ts";

const HELP = `Usage: node test/product/web-apps/run.ts [options]

Installs the shops of docs/examples outside the checkout, from the built packages, and uses them in
Chromium. In development, they run under "stet dev" through a hot reload, and so does the first job
of docs/web-apps.md. In production, they run against a protected node that signs, through a killed
app and three deploys of docs/production.md. Pictures and logs go to .build/web-apps.

Options:
  --only TEXT   only the runs with this in their name: nextjs-manual, nextjs-development,
                nextjs-production, and the same three for fastapi, whose manual is that of Django
  --packed      take the package for npm that "make packages" has left
  --help        print this text

Exit code: 0 when everything holds, 1 otherwise, 2 on wrong usage.
`;
const STAGES = ["manual", "development", "production"];
const PICTURES = join(ROOT, ".build", "web-apps");
/** Somebody who has tried a shop inside the checkout has left these. */
const LEFTOVERS = ["node_modules", ".next", ".venv", ".stet", ".env", "shop.db"];

async function play(
  name: string,
  stages: readonly string[],
  work: string,
  env: NodeJS.ProcessEnv,
): Promise<void> {
  const installed = join(work, `shop-${name}`);
  const filter = (path: string) => !LEFTOVERS.includes(basename(path));
  cpSync(join(ROOT, "docs", "examples", `shop-${name}`), installed, { recursive: true, filter });
  // A visit has no network, so it cannot install the framework that the manual assumes.
  const needsDjango = stages.includes("manual") && SHOPS[name]?.heading === "Django";
  const more = needsDjango ? [".venv/bin/pip install django==5.2.20"] : [];
  for (const command of [...commandsOf(installed, "Install it"), ...more]) {
    if (!(await check(command, ["sh", "-c", command], { cwd: installed, env }, `${name}: `)))
      return;
  }
  const visits = stages.map(async (stage) => {
    const cwd = join(work, `${name}-${stage}`, "release-1");
    await copyProject(installed, cwd);
    const visit = [process.execPath, join(import.meta.dirname, "visit.ts"), name, stage, PICTURES];
    await check(
      "the visit ends",
      ["unshare", ...APART, ...visit],
      { cwd, env },
      `${name}-${stage}: `,
    );
  });
  await Promise.all(visits);
}

async function main(): Promise<number> {
  const flag = { type: "boolean", default: false } as const;
  const only = { type: "string", default: "" } as const;
  const { values } = readFlags(() => parseArgs({ options: { only, packed: flag, help: flag } }));
  if (values.help) {
    print(HELP);
    return 0;
  }
  const stagesOf = (name: string) =>
    STAGES.filter((stage) => `${name}-${stage}`.includes(values.only));
  const names = Object.keys(SHOPS).filter((name) => stagesOf(name).length > 0);
  if (names.length === 0) throw new UsageError(`No run has "${values.only}" in its name`);
  const work = mkdtempSync(join(tmpdir(), "stet-web-apps-"));
  try {
    findChromium();
    const reason = whyNoNetwork();
    if (reason !== undefined) throw new Error(reason);
    print(`Installing the shops in ${work}`);
    mkdirSync(PICTURES, { recursive: true });
    const tarball = values.packed ? join(OUTPUT, `stet-${VERSION}.tgz`) : await packForNpm();
    const env = { ...(await unpackStet(tarball, work)), NEXT_TELEMETRY_DISABLED: "1" };
    await Promise.all(names.map((name) => play(name, stagesOf(name), work, env)));
  } catch (error) {
    report("web-apps", (error as Error).message);
  } finally {
    rmSync(work, { recursive: true });
    removeParts();
  }
  return summarize();
}

process.exit(await explainUsage(main));
