// `make add-to-app`: takes apps from `stet add` through CI and a container file.
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { print, report, summarize } from "../agent/checks.ts";
import { MANAGERS, tryManager } from "./managers.ts";
import { APPS, tryNewApp } from "./new-apps.ts";

const NAMES = [...Object.keys(MANAGERS), ...Object.keys(APPS)];
const HELP = `Usage: node test/product/add-to-app/run.ts [options]

With each package manager, "stet add" updates an older library, changes nothing in a second run,
and restores the app after a failure. Then a new app in Next.js and one in Django follow
docs/web-apps.md and docs/ci-and-containers.md: the commands of the CI job run in a fresh clone,
those of the container file in a fresh folder, and a job runs from there. The CI job builds the last
commit of this checkout.

Options:
  --only A,B   runs (default: ${NAMES.join(",")})
  --built      give the CI job the stet of this checkout, instead of its step "Install Stet"
  --help       print this text

Exit code: 0 when everything holds, 1 otherwise, 2 on wrong usage.
`;

async function main(): Promise<number> {
  const flag = { type: "boolean", default: false } as const;
  const only = { type: "string", default: NAMES.join(",") } as const;
  const { values } = readFlags(() => parseArgs({ options: { only, built: flag, help: flag } }));
  if (values.help) {
    print(HELP);
    return 0;
  }
  const names = values.only.split(",");
  const unknown = names.find((name) => !NAMES.includes(name));
  if (unknown !== undefined) throw new UsageError(`--only knows ${NAMES}, and not "${unknown}"`);
  const all = mkdtempSync(join(tmpdir(), "stet-add-"));
  try {
    for (const name of names) {
      const work = join(all, name);
      mkdirSync(work);
      const [manager, app] = [MANAGERS[name], APPS[name]];
      try {
        if (manager !== undefined) await tryManager(manager, work);
        if (app !== undefined) await tryNewApp(app, work, values.built);
        report(name);
      } catch (error) {
        report(name, (error as Error).message);
      }
    }
  } finally {
    rmSync(all, { recursive: true });
  }
  return summarize();
}

process.exit(await explainUsage(main));
